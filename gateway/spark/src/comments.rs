//! Definitions of views in the words of Spark's SQL and not of our parser, in which comments are statements of their own. Pure.

use std::ops::Range;

use super::reader::Reader;
use super::words::{joined, name, unquoted};

/// A CREATE VIEW or ALTER VIEW in our parser's words without comments, and the statements that add them. Comments become spaces, so
/// that all else keeps its place.
pub(super) fn apart(text: &str) -> (String, Vec<String>) {
    let mut statement = Reader::of(text);
    if let Some(altered) = altered(&mut statement) {
        return (altered, Vec::new());
    }
    let Created { left_out, then } = created(Reader::of(text)).unwrap_or_default();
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

/// `ALTER VIEW v RENAME TO w` in other words.
fn altered(statement: &mut Reader<'_>) -> Option<String> {
    let is_view = statement.take_all(&["alter", "view"]);
    let old = joined(statement.name().filter(|_| is_view)?, ".");
    let is_renamed = statement.take_all(&["rename", "to"]);
    let new = joined(statement.name().filter(|_| is_renamed)?, ".");
    Some(format!("ALTER TABLE {old} RENAME TO {new}"))
}

#[derive(Debug, Default)]
struct Created {
    left_out: Vec<Range<usize>>,
    then: Vec<String>,
}

fn created(mut statement: Reader<'_>) -> Option<Created> {
    if !statement.take("create") {
        return None;
    }
    if statement.take("or") {
        statement.take("replace");
    }
    if !statement.take("view") {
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
                    None => format!("VIEW {table}"),
                };
                found.then.push(format!("COMMENT ON {place} IS {}", text.text));
            }
            _ if depth > 0 => {}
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
                "create or replace view v (`a` comment 'one, two', b) comment 'all' as select 1 comment, 2",
                "create or replace view v (`a` , b) as select 1 comment, 2",
                vec!["COMMENT ON COLUMN `v`.`a` IS 'one, two'", "COMMENT ON VIEW `v` IS 'all'"],
            ),
            ("alter view gold.v rename to gold.w", "ALTER TABLE `gold`.`v` RENAME TO `gold`.`w`", vec![]),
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
            "create table t (a int comment 'x') using delta",
            "alter table t rename to u",
            "create temporary view v as select 1",
            "create",
        ] {
            assert_eq!(apart(text), (text.to_owned(), Vec::new()));
        }
    }
}
