//! Names with dots in a text of SQL, and what stands around them. Pure.

use std::ops::Range;

use lake_proto::Fault;

use super::catalogs::{Catalog, Catalogs, only_read, refused};
use crate::reader::Reader;
use crate::tables::by_path;
use crate::words::{Word, joined, name, unquoted};

/// Words after which a name is that of a table which is read.
const BEFORE_SOURCES: [&str; 3] = ["from", "join", "using"];
/// Words after which it is that of a table in any role.
const BEFORE_TABLES: [&str; 14] = [
    "into",
    "table",
    "update",
    "overwrite",
    "exists",
    "optimize",
    "vacuum",
    "restore",
    "history",
    "detail",
    "describe",
    "desc",
    "extended",
    "tblproperties",
];
/// Words that end a list of tables after FROM, and so are no alias.
const CLAUSES: [&str; 27] = [
    "where",
    "group",
    "order",
    "limit",
    "offset",
    "having",
    "window",
    "qualify",
    "union",
    "intersect",
    "except",
    "minus",
    "select",
    "sort",
    "cluster",
    "distribute",
    "lateral",
    "when",
    "set",
    "on",
    "using",
    "join",
    "left",
    "right",
    "full",
    "inner",
    "cross",
];
/// Functions in whose parentheses FROM stands before a value.
const CALLS_WITH_FROM: [&str; 5] = ["extract", "trim", "substring", "substr", "overlay"];
const MORE_KEYWORDS: [&str; 6] = ["natural", "semi", "anti", "pivot", "unpivot", "tablesample"];

/// A name of several parts.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct DottedName {
    pub(crate) parts: Vec<String>,
    pub(crate) place: Range<usize>,
    pub(crate) role: Role,
    /// `VERSION AS OF …` or `TIMESTAMP AS OF …` behind it, and where that ends.
    pub(crate) as_of: Option<(AsOf, usize)>,
    pub(crate) has_alias: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Source,
    /// A table that is changed or described.
    Table,
    /// A column, most likely.
    Other,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum AsOf {
    Version(String),
    Timestamp(String),
}

/// All of a text, in their order.
pub(crate) fn dotted_names(text: &str) -> Vec<DottedName> {
    let (mut reader, mut found) = (Reader::of(text), Vec::new());
    // For each open parenthesis, whether a comma comes before a table there.
    let mut in_from = vec![false];
    let mut in_call = Vec::new();
    while let Some(word) = reader.peek() {
        let earlier = |back: usize| reader.at.checked_sub(back).and_then(|at| reader.tokens.get(at)).copied();
        let role = role(earlier(2), earlier(1), in_from.last() == Some(&true));
        let role = if in_call.last() == Some(&true) { Role::Other } else { role };
        if word.is("(") {
            in_call.push(earlier(1).is_some_and(|function| CALLS_WITH_FROM.iter().any(|known| function.is(known))));
        } else if word.is(")") {
            in_call.pop();
        }
        let start = reader.at;
        let Some(parts) = reader.name().filter(|parts| parts.len() > 1) else {
            reader.at = start + 1;
            match in_from.last_mut() {
                _ if word.is("(") => in_from.push(false),
                _ if word.is(")") => drop(in_from.pop()),
                Some(is_in) if word.is("from") || word.is("join") => *is_in = true,
                Some(is_in) if CLAUSES.iter().take(19).any(|clause| word.is(clause)) => *is_in = false,
                _ => {}
            }
            continue;
        };
        let end = reader.tokens.get(reader.at - 1).map_or(text.len(), Word::end);
        let as_of = as_of(&mut reader);
        let is_keyword = |next: Word<'_>| CLAUSES.iter().chain(&MORE_KEYWORDS).any(|keyword| next.is(keyword));
        let is_name =
            |next: Word<'_>| next.text.starts_with(|first: char| first.is_alphabetic() || "_`".contains(first));
        let has_alias = reader.peek().is_some_and(|next| is_name(next) && !is_keyword(next));
        found.push(DottedName { parts, place: word.start..end, role, as_of, has_alias });
    }
    found
}

fn role(before_last: Option<Word<'_>>, last: Option<Word<'_>>, is_in_from: bool) -> Role {
    let Some(last) = last else { return Role::Table };
    if last.is("from") && before_last.is_some_and(|word| word.is("delete"))
        || BEFORE_TABLES.iter().any(|word| last.is(word))
    {
        Role::Table
    } else if last.is("from") && before_last.is_some_and(|word| word.is("distinct")) {
        Role::Other
    } else if BEFORE_SOURCES.iter().any(|word| last.is(word)) || (last.is(",") && is_in_from) {
        Role::Source
    } else {
        Role::Other
    }
}

fn as_of(reader: &mut Reader<'_>) -> Option<(AsOf, usize)> {
    let start = reader.at;
    reader.take("for");
    let is_version = reader.take("version") || reader.take("system_version");
    let is_timestamp = !is_version && (reader.take("timestamp") || reader.take("system_time"));
    if (is_version || is_timestamp) && reader.take_all(&["as", "of"]) {
        reader.take("timestamp");
        let is_negative = reader.take("-");
        if let Some(word) =
            reader.take_if(|word| word.text.starts_with(|first: char| first.is_ascii_digit() || "'\"".contains(first)))
        {
            let value = format!("{}{}", if is_negative { "-" } else { "" }, unquoted(word.text));
            return Some((if is_version { AsOf::Version(value) } else { AsOf::Timestamp(value) }, word.end()));
        }
    }
    reader.at = start;
    None
}

impl Catalogs {
    /// The text with paths for the tables of Hadoop catalogues; `None` when it names none.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for a table of a REST catalogue, since those that are read have been lent by now.
    pub(crate) fn with_paths(&self, text: &str) -> Result<Option<String>, Fault> {
        if self.is_empty() {
            return Ok(None);
        }
        let (names, mut written) = (dotted_names(text), None::<String>);
        let is_aliased = |word: &str| {
            ["select", "from", "with", "(", "insert", "create", "merge", "delete", "update", "explain"]
                .iter()
                .any(|first| word.eq_ignore_ascii_case(first))
        };
        let takes_aliases = Reader::of(text).peek().is_some_and(|first| is_aliased(first.text));
        for found in names.iter().rev() {
            let [catalog, .., last] = found.parts.as_slice() else { continue };
            let (place, replacement) = match (self.get(catalog), found.role) {
                (Some(Catalog::Rest(_)), Role::Source | Role::Table) => return Err(only_read(catalog)),
                (Some(Catalog::Refused), Role::Source | Role::Table) => return Err(refused(catalog)),
                (Some(Catalog::Folder(_) | Catalog::Rest(_)), Role::Other) => {
                    // The table before a column has the alias of its last part.
                    let is_table =
                        |table: &&DottedName| table.role != Role::Other && found.parts.starts_with(&table.parts);
                    match names.iter().find(is_table).and_then(|table| found.parts.get(table.parts.len() - 1..)) {
                        Some(parts) => (found.place.clone(), joined(parts, ".")),
                        None if found.parts.len() > 2 => {
                            return Err(crate::problem::unsupported(
                                &format!("the name {} at this place", found.parts.join(".")),
                                "tables of this catalogue are read, written, created, altered and dropped",
                            ));
                        }
                        None => continue,
                    }
                }
                (Some(Catalog::Folder(_)), role) => {
                    let path = by_path(&self.folder(&found.parts)?.unwrap_or_default());
                    let end = found.as_of.as_ref().map_or(found.place.end, |(_, end)| *end);
                    let as_of = text.get(found.place.end..end).unwrap_or_default();
                    let is_changed = role == Role::Table && is_dml_target(text, found);
                    let needs_alias = takes_aliases && (role == Role::Source || is_changed) && !found.has_alias;
                    let alias = if needs_alias { format!(" AS {}", name(last)) } else { String::new() };
                    (found.place.start..end, format!("{path}{as_of}{alias}"))
                }
                (Some(Catalog::Warehouse | Catalog::Refused) | None, _) => continue,
            };
            written.get_or_insert_with(|| text.to_owned()).replace_range(place, &replacement);
        }
        Ok(written)
    }
}

/// Whether it is the table of MERGE, UPDATE or DELETE.
fn is_dml_target(text: &str, found: &DottedName) -> bool {
    let mut head = Reader::of(text.get(..found.place.start).unwrap_or_default());
    (head.take_all(&["merge", "into"]) || head.take("update") || head.take_all(&["delete", "from"])) && head.is_at_end()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_of_a_hadoop_catalogue_become_paths_and_keep_their_last_name() {
        let settings = [("c", "org.apache.iceberg.spark.SparkCatalog"), ("c.type", "hadoop"), ("c.warehouse", "/w")];
        let settings = settings.map(|(key, value)| (format!("spark.sql.catalog.{key}"), value.to_owned())).into();
        let catalogs = Catalogs::new(&settings, Some("file:///lake"));
        for (text, expected) in [
            (
                "SELECT c.db.t.x, c.y FROM c.db.t, c.db.u v WHERE 'c.db.t' > ''",
                "SELECT `t`.`x`, c.y FROM delta.`/w/db/t` AS `t`, delta.`/w/db/u` v WHERE 'c.db.t' > ''",
            ),
            (
                "INSERT INTO c.t SELECT * FROM c.db.t VERSION AS OF 3",
                "INSERT INTO delta.`/w/t` SELECT * FROM delta.`/w/db/t` VERSION AS OF 3 AS `t`",
            ),
            ("UPDATE c.db.t SET x = t.y", "UPDATE delta.`/w/db/t` AS `t` SET x = t.y"),
            ("c.db.t", "delta.`/w/db/t`"),
        ] {
            assert_eq!(catalogs.with_paths(text).unwrap().unwrap(), expected);
        }
        assert_eq!(catalogs.with_paths("SELECT c.x, extract(year FROM c.x) FROM db.t c").unwrap(), None);
    }
}
