//! What Spark calls schemas, tables and temporary views. Pure.

pub(super) use lake_engine_warehouse::matches_pattern as fits;
pub(super) use lake_engine_warehouse::spark::DEFAULT;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::TableName;
pub(super) use lake_syntax::GLOBAL_TEMP as GLOBAL;
use lake_syntax::{ColumnType, quote_name, split_name};

/// A table by the parts of its name, for a session whose schema is `schema`.
pub(super) fn table(parts: &[String], schema: &str) -> TableName {
    let part = |from_end: usize| parts.iter().rev().nth(from_end).map(|part| part.to_lowercase());
    let schema = part(1).unwrap_or_else(|| schema.to_owned());
    TableName { schema: root_schema(&schema).to_owned(), table: part(0).unwrap_or_default() }
}

/// The schema as entries of a warehouse have it: tables right below its root have none.
pub(super) fn root_schema(schema: &str) -> &str {
    if schema.eq_ignore_ascii_case(DEFAULT) || schema.eq_ignore_ascii_case(PUBLIC) { "" } else { schema }
}

/// Whether tables that Spark keeps can have this format. Here all are Delta tables, which read and write the same.
pub(super) fn is_format(word: &str) -> bool {
    ["delta", "iceberg", "parquet", "csv", "json", "orc", "text"].iter().any(|format| word.eq_ignore_ascii_case(format))
}

/// What a session would call the temporary view with this name; `None` for a name that none can have.
pub(super) fn view_key(name: &[String]) -> Option<String> {
    match name {
        [view] => Some(view.clone()),
        [.., schema, view] if schema.eq_ignore_ascii_case(GLOBAL) => Some(format!("{GLOBAL}.{view}")),
        _ => None,
    }
}

/// The name that a program gives to a view, without its backticks.
pub(super) fn unquoted(name: &str) -> String {
    split_name(name).filter(|parts| parts.len() == 1).map_or_else(|| name.to_owned(), |parts| parts.concat())
}

/// Names as they stand in SQL, with `mark` between them: `.` for the parts of one name.
pub(super) fn joined(names: impl IntoIterator<Item = impl AsRef<str>>, mark: &str) -> String {
    names.into_iter().map(|part| quote_name(part.as_ref())).collect::<Vec<_>>().join(mark)
}

/// Columns as `createDataFrame` takes them in one text, `a int, b array<string> not null`, as a query without rows.
pub(super) fn columns_of(text: &str) -> Option<String> {
    let mut items = Vec::new();
    for column in lake_syntax::parse_columns(text).ok()? {
        let (ColumnType::Tree(_, data_type), None, None) = (column.data_type, column.default, column.generated) else {
            return None;
        };
        items.push(format!("CAST(NULL AS {data_type}) AS {}", quote_name(&column.name)));
    }
    Some(format!("SELECT {} LIMIT 0", items.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(parts: &[&str]) -> Vec<String> {
        parts.iter().map(|part| (*part).to_owned()).collect()
    }

    #[test]
    fn columns_in_one_text_become_a_query() {
        let text = "a int, `b c`: map<string, decimal(10, 2)> not null";
        let expected = "SELECT CAST(NULL AS int) AS `a`, CAST(NULL AS map<string, decimal(10, 2)>) AS `b c` LIMIT 0";
        assert_eq!(columns_of(text).as_deref(), Some(expected));
        assert_eq!((columns_of("int"), columns_of("a int,"), columns_of("")), (None, None, None));
    }

    #[test]
    fn a_pattern_has_stars_and_alternatives() {
        for (text, pattern, expected) in [
            ("sales", "*", true),
            ("sales", "SAL*", true),
            ("sales", "*les", true),
            ("sales", "s*l*s", true),
            ("sales", "sale", false),
            ("sales", "x|sales", true),
            ("sales", "*x", false),
            ("a_a_b", "*a_b", true),
            ("ab", "a*x", false),
        ] {
            assert_eq!(fits(text, Some(pattern)), expected, "{text} {pattern}");
        }
        assert!(fits("sales", None));
    }

    #[test]
    fn a_table_without_a_schema_is_in_that_of_the_session() {
        assert_eq!(table(&names(&["Sales"]), "gold").to_string(), "gold.sales");
        assert_eq!(table(&names(&["spark_catalog", "gold", "sales"]), "public").to_string(), "gold.sales");
        assert_eq!(table(&names(&["default", "sales"]), "gold").to_string(), "sales");
        assert_eq!(split_name("`a.b`.c"), Some(names(&["a.b", "c"])));
        assert_eq!(split_name("a b"), None);
    }

    #[test]
    fn a_temporary_view_has_no_schema_unless_it_is_global() {
        assert_eq!(view_key(&names(&["Global_Temp", "v"])).as_deref(), Some("global_temp.v"));
        assert_eq!([view_key(&names(&["v"])), view_key(&names(&["gold", "v"]))], [Some("v".to_owned()), None]);
    }
}
