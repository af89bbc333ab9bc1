//! Types by their names in SQL, and those names with modifiers, as `format_type` writes them. Pure.

use super::builtin::Names;
use crate::types::kinds::{MODIFIER_BEGIN, precision_and_scale};

/// Names in the catalogue with those in SQL. The first one of a type is written, and all are read.
const SQL_NAMES: [(&str, &str); 20] = [
    ("bool", "boolean"),
    ("int2", "smallint"),
    ("int4", "integer"),
    ("int4", "int"),
    ("int8", "bigint"),
    ("float4", "real"),
    ("float8", "double precision"),
    ("float8", "float"),
    ("numeric", "numeric"),
    ("numeric", "decimal"),
    ("bpchar", "character"),
    ("bpchar", "char"),
    ("varchar", "character varying"),
    ("varbit", "bit varying"),
    ("char", "\"char\""),
    ("any", "\"any\""),
    ("time", "time without time zone"),
    ("timetz", "time with time zone"),
    ("timestamp", "timestamp without time zone"),
    ("timestamptz", "timestamp with time zone"),
];

/// The id of a type as SQL writes it, such as `numeric(12, 2)[]`.
pub(super) fn parse(types: &Names, text: &str) -> Option<i32> {
    let text = text.trim().to_lowercase();
    let scalar = text.trim_end_matches("[]");
    let (before, modifier) = scalar.split_once('(').unwrap_or((scalar, ")"));
    let words: Vec<&str> = before.split_whitespace().chain(modifier.split_once(')')?.1.split_whitespace()).collect();
    let written = words.join(" ");
    let written = written.strip_prefix("pg_catalog.").unwrap_or(&written);
    let name = SQL_NAMES.iter().find(|(_, sql)| *sql == written).map_or(written.trim_matches('"'), |(name, _)| name);
    if scalar == text { types.id(name) } else { types.id(&format!("_{name}")) }
}

/// The name of a type in SQL; `None` for an unknown id.
pub(super) fn format(types: &Names, id: i32, modifier: Option<i32>) -> Option<String> {
    let name = types.name(id)?;
    let (name, brackets) = name.strip_prefix('_').map_or((name, ""), |element| (element, "[]"));
    let sql = SQL_NAMES.iter().find(|(known, _)| *known == name).map_or(name, |(_, sql)| sql);
    let scalar = match (name, modifier) {
        // `character` alone would mean a length of 1.
        ("bpchar", Some(..0)) => name.to_owned(),
        ("bpchar" | "varchar", Some(modifier @ MODIFIER_BEGIN..)) => format!("{sql}({})", modifier - MODIFIER_BEGIN),
        ("numeric", Some(modifier)) => precision_and_scale(modifier)
            .map_or_else(|| sql.to_owned(), |(precision, scale)| format!("{sql}({precision},{scale})")),
        ("time" | "timetz" | "timestamp" | "timestamptz", Some(digits @ 0..)) => {
            sql.replacen(' ', &format!("({digits}) "), 1)
        }
        ("bit" | "varbit", Some(length @ 0..)) => format!("{sql}({length})"),
        _ => sql.to_owned(),
    };
    Some(scalar + brackets)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::builtin::Builtin;

    #[test]
    fn types_are_written_as_postgresql_writes_them_and_read_again() {
        let types = Builtin::load().unwrap().types;
        for (id, modifier, text) in [
            (20, None, "bigint"),
            (1_700, Some(786_438), "numeric(12,2)"),
            (1_184, Some(2), "timestamp(2) with time zone"),
            (1_042, Some(-1), "bpchar"),
            (1_042, None, "character"),
            (1_015, Some(9), "character varying(5)[]"),
            (18, Some(-1), "\"char\""),
        ] {
            assert_eq!(format(&types, id, modifier).as_deref(), Some(text));
            assert_eq!(parse(&types, text), Some(id), "{text}");
        }
        assert_eq!((parse(&types, "pg_catalog.INT4"), parse(&types, "nothing")), (Some(23), None));
    }
}
