//! Statements of Spark that our parser does not have, or whose answers have other columns there. Pure.

pub(super) use lake_engine_warehouse::matches_pattern as fits;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::TableName;

use super::cache_commands::CacheCommand;
use super::part::Asked;
use super::reader::Reader;
use super::settings::SettingCommand;
use super::tables::by_path;
use super::words::{Word, joined, listed_in, name, unquoted, words};

/// What Spark calls the schema of tables without one.
pub(super) const DEFAULT: &str = "default";
/// The schema of global temporary views. Only their session sees them.
pub(super) const GLOBAL: &str = "global_temp";

/// What one statement is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Statement {
    Shown(Shown),
    Set(SettingCommand),
    Cache(CacheCommand),
    Schema(String),
    /// For the engine.
    Other(String),
}

/// What SHOW and DESCRIBE ask for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Shown {
    Schemas {
        pattern: Option<String>,
    },
    Tables(Within),
    TablesAtLength(Within),
    Views(Within),
    Columns(Vec<String>),
    /// With the columns of a PARTITION clause, and their values in SQL.
    Partitions(Vec<String>, Vec<(String, String)>),
    Properties {
        table: Vec<String>,
        key: Option<String>,
    },
    Table {
        table: Vec<String>,
        is_extended: bool,
    },
    /// The columns of a query.
    Query(String),
    Schema(String),
    Known(Asked),
    /// The statement that makes a table.
    Definition(Vec<String>),
}

/// Tables of a schema, or of that of the session, whose names fit a pattern.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Within {
    pub(super) schema: Option<String>,
    pub(super) pattern: Option<String>,
}

/// What `text` is.
pub(super) fn read(text: &str) -> Statement {
    let mut statement = Reader::of(text);
    while statement.tokens.last().is_some_and(|word| word.is(";")) {
        statement.tokens.pop();
    }
    if let Some(command) = SettingCommand::parse(text, &statement.tokens) {
        return Statement::Set(command);
    }
    if let Some(command) = CacheCommand::parse(text, &statement.tokens) {
        return Statement::Cache(command);
    }
    let shown = match statement.first() {
        Some("show") => show(&mut statement),
        Some("describe" | "desc") => describe(text, &mut statement),
        Some("use") => {
            let _ = statement.take("schema") || statement.take("database") || statement.take("namespace");
            match statement.name().as_deref() {
                Some([.., schema]) if statement.is_at_end() => return Statement::Schema(schema.to_lowercase()),
                _ => None,
            }
        }
        Some("insert") => return Statement::Other(with_missing(text, &statement.tokens)),
        _ => None,
    };
    shown.filter(|_| statement.is_at_end()).map_or_else(|| other(text), Statement::Shown)
}

fn other(text: &str) -> Statement {
    Statement::Other(text.to_owned())
}

/// The name of the temporary view that `text` makes, if it makes one.
pub(super) fn temporary_view(text: &str) -> Option<String> {
    temporary(text, "view").map(|(view, _)| view)
}

/// The name of the temporary `view` or `table` that `text` makes, and whether one that is there stays as it is.
pub(super) fn temporary(text: &str, kind: &str) -> Option<(String, bool)> {
    let mut statement = Reader::of(text);
    let is_made = statement.take("create") && (!statement.take("or") || statement.take("replace"));
    let is_global = is_made && statement.take("global") && kind == "view";
    let is_made = is_made && (statement.take("temporary") || statement.take("temp")) && statement.take(kind);
    let stays = is_made && statement.take("if") && statement.take("not") && statement.take("exists");
    let mut parts = statement.name().filter(|_| is_made)?;
    if is_global {
        parts = vec![GLOBAL.to_owned(), parts.pop()?];
    }
    Some((global(&parts).or_else(|| parts.pop())?, stays))
}

/// The view that `text` drops, if it drops one by its name alone, or a global one.
pub(super) fn dropped_view(text: &str) -> Option<String> {
    dropped(text, "view")
}

/// The same for a `view` or a `table`.
pub(super) fn dropped(text: &str, kind: &str) -> Option<String> {
    let mut statement = Reader::of(text);
    let is_dropped = statement.take("drop") && statement.take(kind);
    if is_dropped && statement.take("if") {
        statement.take("exists");
    }
    let mut parts = statement.name().filter(|_| is_dropped)?;
    if parts.len() == 1 { parts.pop() } else { global(&parts) }
}

/// What a session would call the temporary view of an ALTER, and the rest of that statement.
pub(super) fn altered(text: &str) -> Option<(String, Reader<'_>)> {
    let mut statement = Reader::of(text);
    let is_altered = statement.take("alter") && (statement.take("view") || statement.take("table"));
    statement.take_all(&["if", "exists"]);
    let mut parts = statement.name().filter(|_| is_altered)?;
    Some((if parts.len() == 1 { parts.pop() } else { global(&parts) }?, statement))
}

/// What a session calls a global temporary view, if these parts name one.
fn global(parts: &[String]) -> Option<String> {
    let [.., schema, view] = parts else { return None };
    schema.eq_ignore_ascii_case(GLOBAL).then(|| format!("{GLOBAL}.{view}"))
}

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

/// The parts of a name such as `` gold.`my table` ``; `None` for what is no name.
pub(super) fn parts(text: &str) -> Option<Vec<String>> {
    let mut name = Reader::of(text);
    name.name().filter(|_| name.is_at_end())
}

/// Columns as `createDataFrame` takes them in one text, `a int, b array<string> not null`, as a query without rows.
pub(super) fn columns_of(text: &str) -> Option<String> {
    let words = words(text);
    let columns: Option<Vec<String>> = listed_in(&words).into_iter().map(|words| column(text, words)).collect();
    Some(format!("SELECT {} LIMIT 0", columns?.join(", ")))
}

fn column(text: &str, words: &[Word<'_>]) -> Option<String> {
    let (column, kind) = words.split_first()?;
    let kind = match kind {
        [colon, kind @ ..] if colon.is(":") => kind,
        kind => kind,
    };
    let is_end = |pair: &[Word<'_>]| matches!(pair, [one, other] if one.is("not") && other.is("null"));
    let kind = kind.get(..kind.windows(2).position(is_end).unwrap_or(kind.len()))?;
    let (first, last) = (kind.first()?, kind.last()?);
    Some(format!("CAST(NULL AS {}) AS {}", text.get(first.start..last.end())?, name(&unquoted(column.text))))
}

fn show(statement: &mut Reader<'_>) -> Option<Shown> {
    if statement.take("databases") || statement.take("schemas") || statement.take("namespaces") {
        // There is one catalogue.
        let _ = statement.place();
        return Some(Shown::Schemas { pattern: statement.pattern() });
    }
    if statement.take("tables") {
        return Some(Shown::Tables(within(statement)));
    }
    if statement.take("views") {
        return Some(Shown::Views(within(statement)));
    }
    if statement.take("table") {
        return statement.take("extended").then(|| Shown::TablesAtLength(within(statement)));
    }
    if statement.take("columns") {
        let _ = statement.take("in") || statement.take("from");
        let mut table = statement.name()?;
        if table.len() == 1
            && let Some(schema) = within(statement).schema
        {
            table.insert(0, schema);
        }
        return Some(Shown::Columns(table));
    }
    if statement.take("create") {
        return statement.take("table").then(|| statement.name()).flatten().map(Shown::Definition);
    }
    if statement.take("partitions") {
        return Some(Shown::Partitions(statement.name()?, partition_values(statement)?));
    }
    if statement.take("tblproperties") {
        let table = statement.name()?;
        let key = if statement.take("(") { Some(property(statement)?) } else { None };
        return Some(Shown::Properties { table, key });
    }
    None
}

fn partition_values(statement: &mut Reader<'_>) -> Option<Vec<(String, String)>> {
    let (has_clause, mut values) = (statement.take_all(&["partition", "("]), Vec::new());
    while has_clause && !statement.take(")") {
        let (column, mut value) = (statement.part().filter(|_| statement.take("="))?, String::new());
        while let Some(word) = statement.take_if(|word| !word.is(",") && !word.is(")")) {
            value.push_str(word.text);
        }
        values.push((column, value));
        statement.take(",");
    }
    Some(values)
}

fn within(statement: &mut Reader<'_>) -> Within {
    Within { schema: statement.place(), pattern: statement.pattern() }
}

fn property(statement: &mut Reader<'_>) -> Option<String> {
    let key = statement.text().or_else(|| statement.name().map(|parts| parts.join(".")))?;
    statement.take(")").then_some(key)
}

/// The name in SQL of the table that comes next, by its name or by its path as a string.
fn table_or_path(statement: &mut Reader<'_>) -> Option<String> {
    statement.text().map(|path| by_path(&path)).or_else(|| Some(joined(statement.name()?, ".")))
}

fn describe(text: &str, statement: &mut Reader<'_>) -> Option<Shown> {
    let first = match statement.rest() {
        [word, first, ..] if word.is("query") && is_query(first) => Some(*first),
        [first, _, ..] if is_query(first) && !first.is("table") => Some(*first),
        _ => None,
    };
    if let Some(first) = first {
        statement.at = statement.tokens.len();
        return Some(Shown::Query(text.get(first.start..)?.to_owned()));
    }
    if statement.take("database") || statement.take("schema") || statement.take("namespace") {
        statement.take("extended");
        return statement.name()?.pop().map(|schema| Shown::Schema(schema.to_lowercase()));
    }
    // A table may have the name of what is asked for.
    if statement.tokens.len() > statement.at + 1 {
        if statement.take("history") {
            let table = table_or_path(statement)?;
            let most = if statement.take("limit") { Some(statement.part()?.parse().ok()?) } else { None };
            return Some(Shown::Known(Asked::History { table, most }));
        }
        if statement.take("detail") {
            return table_or_path(statement).map(|table| Shown::Known(Asked::Detail(table)));
        }
    }
    statement.take("table");
    let is_extended = statement.take("extended") || statement.take("formatted");
    Some(Shown::Table { table: statement.name()?, is_extended })
}

/// Whether tables that Spark keeps can have this format. Here all are Delta tables, which read and write the same.
pub(super) fn is_format(word: &str) -> bool {
    ["delta", "iceberg", "parquet", "csv", "json", "orc", "text"].iter().any(|format| word.eq_ignore_ascii_case(format))
}

/// Whether a text is a query, by its first word. WITH and FROM may also stand before a change.
pub(super) fn begins_query(text: &str) -> bool {
    let words = words(text);
    let begins_change = |three: &[Word<'_>]| {
        let [close, verb, next] = three else { return false };
        (verb.is("insert") && (next.is("into") || next.is("overwrite") || next.is("with")))
            || close.is(")")
                && ((verb.is("merge") && (next.is("into") || next.is("with")))
                    || (verb.is("delete") && next.is("from"))
                    || (verb.is("update") && words.iter().any(|word| word.is("set"))))
    };
    let is_change = |first: &Word<'_>| (first.is("with") || first.is("from")) && words.windows(3).any(begins_change);
    words.first().is_some_and(|first| is_query(first) && !is_change(first))
}

fn is_query(word: &Word<'_>) -> bool {
    ["(", "select", "with", "values", "from", "table"].iter().any(|first| word.is(first))
}

/// dbt writes a missing value of a seed as the text None, in a cast to the type of its column. Only text can be None.
fn with_missing(text: &str, words: &[Word<'_>]) -> String {
    let mut written = text.to_owned();
    for five in words.windows(5).rev() {
        if let [cast, open, value, and, kind] = five
            && (cast.is("cast") && open.is("(") && value.text == "'None'" && and.is("as"))
            && !["string", "varchar", "char"].iter().any(|text| kind.is(text))
        {
            written.replace_range(value.start..value.end(), "NULL");
        }
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(parts: &[&str]) -> Vec<String> {
        parts.iter().map(|part| (*part).to_owned()).collect()
    }

    #[test]
    fn what_dbt_sends_is_read() {
        let gold = Some("gold".to_owned());
        let every = Some("*".to_owned());
        for (text, expected) in [
            ("/* {\"app\": \"dbt\"} */\n show databases", Shown::Schemas { pattern: None }),
            (
                "show table extended in Gold like '*'",
                Shown::TablesAtLength(Within { schema: gold.clone(), pattern: every.clone() }),
            ),
            ("SHOW TABLES IN gold LIKE '*';", Shown::Tables(Within { schema: gold, pattern: every })),
            ("show views", Shown::Views(Within::default())),
            ("show create table gold.t", Shown::Definition(names(&["gold", "t"]))),
            ("describe extended `gold`.`t`", Shown::Table { table: names(&["gold", "t"]), is_extended: true }),
            ("desc t", Shown::Table { table: names(&["t"]), is_extended: false }),
            ("show tblproperties gold.t", Shown::Properties { table: names(&["gold", "t"]), key: None }),
            ("show columns in t in gold", Shown::Columns(names(&["gold", "t"]))),
            ("describe database gold", Shown::Schema("gold".to_owned())),
            (
                "describe history gold.t limit 3",
                Shown::Known(Asked::History { table: "`gold`.`t`".to_owned(), most: Some(3) }),
            ),
            ("describe history", Shown::Table { table: names(&["history"]), is_extended: false }),
        ] {
            assert_eq!(read(text), Statement::Shown(expected), "{text}");
        }
        let setting = SettingCommand::Set("spark.sql.sources.partitionOverwriteMode".to_owned(), "DYNAMIC".to_owned());
        assert_eq!(read("set spark.sql.sources.partitionOverwriteMode = DYNAMIC\n"), Statement::Set(setting));
        assert_eq!(read("use Gold"), Statement::Schema("gold".to_owned()));
    }

    #[test]
    fn all_else_is_for_the_engine_as_it_is() {
        for text in [
            "insert into t select 1",
            "insert overwrite t partition (d = 1) select 1",
            "select 1",
            "show functions",
            "set time zone 'UTC'",
            "create view v as select 1",
            "describe",
            "",
        ] {
            assert_eq!(read(text), other(text), "{text}");
        }
    }

    #[test]
    fn a_missing_value_of_a_seed_is_null() {
        let text = "insert into t values (cast('None' as string), cast('None' as double)), (cast('None' as varchar(9)), 'None')";
        let expected =
            "insert into t values (cast('None' as string), cast(NULL as double)), (cast('None' as varchar(9)), 'None')";
        assert_eq!(read(text), other(expected));
    }

    #[test]
    fn columns_in_one_text_become_a_query() {
        let text = "a int, `b c`: map<string, decimal(10, 2)> not null";
        let expected = "SELECT CAST(NULL AS int) AS `a`, CAST(NULL AS map<string, decimal(10, 2)>) AS `b c` LIMIT 0";
        assert_eq!(columns_of(text).as_deref(), Some(expected));
        assert_eq!((columns_of("int"), columns_of("a int,"), columns_of("")), (None, None, None));
    }

    #[test]
    fn a_temporary_view_is_known_by_its_name() {
        for text in
            ["create or replace temporary view `t__dbt_tmp` as select 1", "CREATE TEMP VIEW t__dbt_tmp AS SELECT 1"]
        {
            assert_eq!(temporary_view(text).as_deref(), Some("t__dbt_tmp"), "{text}");
        }
        assert_eq!(temporary_view("create view v as select 1"), None);
        assert_eq!(temporary("create temp table if not exists t as select 1", "table"), Some(("t".to_owned(), true)));
        assert_eq!(dropped_view("drop view if exists v").as_deref(), Some("v"));
        assert_eq!(dropped_view("drop view Global_Temp.`v`").as_deref(), Some("global_temp.v"));
        assert_eq!(temporary_view("create temp view global_temp.v as select 1").as_deref(), Some("global_temp.v"));
        assert_eq!((dropped_view("drop view gold.v"), dropped_view("drop table v")), (None, None));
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
        assert_eq!(parts("`a.b`.c"), Some(names(&["a.b", "c"])));
        assert_eq!(parts("a b"), None);
    }
}
