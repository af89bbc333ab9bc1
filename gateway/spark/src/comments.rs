//! Definitions in the words of Spark's SQL and not of our parser, in which comments and properties are statements of their own.
//! Pure.

use std::ops::Range;

use lake_engine_sql::token_cursor::TokenCursor;

use super::reader::Reader;
use super::words::{Word, joined, listed_in, literal, name, unquoted};

/// A CREATE or ALTER in our parser's words without comments and properties, and the statements that add them. The format of a table
/// goes, too, because all have the same. In a CREATE they become spaces, so that all else keeps its place.
pub(super) fn apart(text: &str) -> (String, Vec<String>) {
    let mut statement = Reader::of(text);
    if let Some(altered) = altered(text, &mut statement) {
        return (altered, Vec::new());
    }
    let Created { left_out, then } = created(text, Reader::of(text)).unwrap_or_default();
    (without(text, left_out), then)
}

/// The text with spaces in the place of some parts.
fn without(text: &str, left_out: impl IntoIterator<Item = Range<usize>>) -> String {
    let mut text = text.to_owned();
    for range in left_out {
        let spaces = " ".repeat(range.len());
        text.replace_range(range, &spaces);
    }
    text
}

/// The same CREATE without IF NOT EXISTS, if it has that.
pub(super) fn unconditional(text: &str) -> Option<String> {
    let mut statement = Reader::of(text);
    if !statement.take("create") || !(statement.take("table") || statement.take("view")) {
        return None;
    }
    let condition = statement.at..statement.at + 3;
    if !["if", "not", "exists"].iter().all(|word| statement.take(word)) {
        return None;
    }
    Some(without(text, statement.tokens.get(condition)?.iter().map(|word| word.start..word.end())))
}

/// `ALTER TABLE t CHANGE COLUMN a COMMENT 'text'`, `ALTER TABLE t ADD COLUMNS (a INT, b INT)`, constraints, and new names of views
/// in other words.
fn altered(text: &str, statement: &mut Reader<'_>) -> Option<String> {
    if !statement.take("alter") {
        return None;
    }
    let is_view = statement.take("view");
    if !is_view && !statement.take("table") {
        return None;
    }
    let table = joined(statement.name()?, ".");
    if is_view {
        let is_renamed = statement.take("rename") && statement.take("to");
        let new = joined(statement.name().filter(|_| is_renamed)?, ".");
        return Some(format!("ALTER TABLE {table} RENAME TO {new}"));
    }
    if statement.take("add") {
        if statement.take("constraint") {
            let constraint = statement.part()?;
            let condition = if statement.take("check") { inside(text, statement)? } else { return None };
            return Some(constrained(&table, &constraint, condition));
        }
        return if statement.take("columns") { added(text, &table, statement) } else { None };
    }
    if !statement.take("change") && !statement.take("alter") {
        return None;
    }
    statement.take("column");
    let column = statement.part()?;
    if statement.take("set") && statement.take("not") && statement.take("null") {
        let condition = format!("{} IS NOT NULL", name(&column));
        return Some(constrained(&table, &format!("{column}_not_null"), &condition));
    }
    if !statement.take("comment") {
        return None;
    }
    let comment = statement.tokens.get(statement.at).filter(|word| word.text.starts_with(['\'', '"']))?;
    let is_last = statement.tokens.iter().skip(statement.at + 1).all(|word| word.is(";"));
    is_last.then(|| format!("COMMENT ON COLUMN {table}.{} IS {}", name(&column), comment.text))
}

/// A constraint as Delta Lake keeps it.
fn constrained(table: &str, constraint: &str, condition: &str) -> String {
    let key = literal(&format!("delta.constraints.{}", constraint.to_lowercase()));
    format!("ALTER TABLE {table} SET TBLPROPERTIES ({key} = {})", literal(condition))
}

/// What stands in the parentheses that come next, which are read then.
fn inside<'a>(text: &'a str, statement: &mut Reader<'_>) -> Option<&'a str> {
    let open = statement.tokens.get(statement.at).filter(|word| word.is("("))?.end();
    let mut depth = 0_usize;
    while let Some(word) = statement.take_next() {
        match word.text {
            "(" => depth += 1,
            ")" if depth == 1 => return text.get(open..word.start).map(str::trim),
            ")" => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    None
}

fn added(text: &str, table: &str, statement: &Reader<'_>) -> Option<String> {
    let columns = statement.tokens.get(statement.at..)?;
    let columns = match columns {
        [open, columns @ .., close] if open.is("(") && close.is(")") => columns,
        [open, columns @ .., close, end] if open.is("(") && close.is(")") && end.is(";") => columns,
        columns => columns,
    };
    let one = |column: &[Word<'_>]| {
        let (first, last) = (column.first()?, column.last()?);
        Some(format!("ADD COLUMN {}", text.get(first.start..last.end())?))
    };
    let columns: Option<Vec<String>> = listed_in(columns).into_iter().map(one).collect();
    Some(format!("ALTER TABLE {table} {}", columns?.join(", ")))
}

#[derive(Debug, Default)]
struct Created {
    left_out: Vec<Range<usize>>,
    then: Vec<String>,
}

fn created(whole: &str, mut statement: Reader<'_>) -> Option<Created> {
    if !statement.take("create") {
        return None;
    }
    if statement.take("or") {
        statement.take("replace");
    }
    let kind = if statement.take("table") { "TABLE" } else { "VIEW" };
    if kind == "VIEW" && !statement.take("view") {
        return None;
    }
    if statement.take("if") {
        let _ = statement.take("not") && statement.take("exists");
    }
    let table = joined(statement.name()?, ".");
    let (columns, mut column, mut depth) = (statement.at, statement.at, 0_usize);
    let (mut is_column, mut found) = (false, Created::default());
    for (at, word) in statement.tokens.iter().enumerate().skip(columns) {
        let next = statement.tokens.get(at + 1);
        let text = next.filter(|next| next.text.starts_with(['\'', '"']));
        match (word.text, text) {
            ("(" | "<", _) => {
                depth += 1;
                if depth == 1 {
                    // The columns stand behind the name.
                    (is_column, column) = (at == columns, at + 1);
                }
            }
            (")" | ">", _) => depth = depth.saturating_sub(1),
            (",", _) if depth == 1 => column = at + 1,
            (_, Some(text)) if word.is("comment") && (depth == 0 || (depth == 1 && is_column)) => {
                found.left_out.push(word.start..text.end());
                let place = match statement.tokens.get(column).filter(|_| depth == 1) {
                    Some(column) => format!("COLUMN {table}.{}", name(&unquoted(column.text))),
                    None => format!("{kind} {table}"),
                };
                found.then.push(format!("COMMENT ON {place} IS {}", text.text));
            }
            _ if depth > 0 => {}
            _ if kind == "TABLE" && word.is("tblproperties") => {
                let mut rest = Reader(TokenCursor { tokens: statement.tokens.clone(), at: at + 1 });
                let properties = inside(whole, &mut rest)?;
                let end = rest.tokens.get(rest.at.saturating_sub(1))?.end();
                found.left_out.push(word.start..end);
                found.then.push(format!("ALTER TABLE {table} SET TBLPROPERTIES ({properties})"));
            }
            _ if kind == "TABLE" && word.is("using") && next.is_some_and(|next| is_format(next.text)) => {
                found.left_out.extend(next.map(|next| word.start..next.end()));
            }
            _ if word.is("as") || word.is("select") => break,
            _ => {}
        }
    }
    Some(found)
}

/// Whether tables that Spark keeps can have this format. Here all are Delta tables, which read and write the same.
pub(super) fn is_format(word: &str) -> bool {
    ["delta", "parquet", "csv", "json", "orc", "text"].iter().any(|format| word.eq_ignore_ascii_case(format))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_of_what_dbt_makes_follow_it() {
        for (text, expected, comments) in [
            (
                "create or replace table gold.t using delta partitioned by (d) comment 'it\\'s' as select 'using delta' as d",
                "create or replace table gold.t partitioned by (d) as select 'using delta' as d",
                vec!["COMMENT ON TABLE `gold`.`t` IS 'it\\'s'"],
            ),
            (
                "create or replace view v (`a` comment 'one, two', b) comment 'all' as select 1 comment, 2",
                "create or replace view v (`a` , b) as select 1 comment, 2",
                vec!["COMMENT ON COLUMN `v`.`a` IS 'one, two'", "COMMENT ON VIEW `v` IS 'all'"],
            ),
            (
                "create table t (a map<string, int> comment 'x', b int)",
                "create table t (a map<string, int> , b int)",
                vec!["COMMENT ON COLUMN `t`.`a` IS 'x'"],
            ),
            (
                "create table t using parquet tblproperties ('a.b' = 'c (d)') as select 1 as a",
                "create table t as select 1 as a",
                vec!["ALTER TABLE `t` SET TBLPROPERTIES ('a.b' = 'c (d)')"],
            ),
            (
                "alter table t add constraint small check (a < 2 and (b > 1));",
                "ALTER TABLE `t` SET TBLPROPERTIES ('delta.constraints.small' = 'a < 2 and (b > 1)')",
                vec![],
            ),
            (
                "alter table t change column a set not null ;",
                "ALTER TABLE `t` SET TBLPROPERTIES ('delta.constraints.a_not_null' = '`a` IS NOT NULL')",
                vec![],
            ),
            ("alter view gold.v rename to gold.w", "ALTER TABLE `gold`.`v` RENAME TO `gold`.`w`", vec![]),
            ("alter table t change column `a` comment 'x';", "COMMENT ON COLUMN `t`.`a` IS 'x'", vec![]),
            (
                "alter table t add columns (`a` decimal(10, 2), b int);",
                "ALTER TABLE `t` ADD COLUMN `a` decimal(10, 2), ADD COLUMN b int",
                vec![],
            ),
        ] {
            let (found, then) = apart(text);
            assert_eq!(found.split_whitespace().collect::<Vec<_>>().join(" "), expected);
            assert_eq!(then, comments, "{text}");
        }
    }

    #[test]
    fn a_condition_is_left_out_and_all_else_keeps_its_place() {
        for (text, expected) in [
            ("create table if not exists t (a int)", Some("create table               t (a int)")),
            ("CREATE VIEW IF\nNOT EXISTS v AS SELECT 1", Some("CREATE VIEW   \n           v AS SELECT 1")),
            ("create table if (a int)", None),
            ("create table t as select 'if not exists' as a", None),
            ("merge into t using u on true", None),
        ] {
            assert_eq!(unconditional(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn all_else_stays_as_it_is() {
        for text in [
            "create schema s comment 'x'",
            "alter table t rename to u",
            "create temporary view v as select 1",
            "create",
        ] {
            assert_eq!(apart(text), (text.to_owned(), Vec::new()));
        }
    }
}
