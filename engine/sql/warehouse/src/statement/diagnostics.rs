//! The position of an error in its statement, and the table that a wrong name may have meant. Pure.

use datafusion::common::utils::datafusion_strsim::levenshtein;
use datafusion::error::DataFusionError;
use lake_engine_base::{EngineError, places};
use lake_engine_tables::catalog::{Outside, named};
use lake_job::TableName;

use super::bound::PUBLIC;
use crate::{Entry, EntryKind};

/// Names that a message lists.
const SHOWN: usize = 10;

/// The place that a message begins with, line and column in the statement, 1-based, and the rest of the message.
pub fn place(message: &str) -> Option<((u32, u32), &str)> {
    let (line, rest) = message.split_once(':')?;
    let (column, rest) = rest.split_once(": ")?;
    Some(((line.parse().ok()?, column.parse().ok()?), rest))
}

/// The error with its place in the statement, where that is known.
pub(crate) fn located(error: DataFusionError) -> EngineError {
    let position = places::sql_position(&error);
    at(position, error.into())
}

pub(crate) fn at(position: Option<(u32, u32)>, error: EngineError) -> EngineError {
    match position {
        Some((line, column)) => error.within(format!("{line}:{column}")),
        None => error,
    }
}

/// The sentence about a table that is not there.
pub(crate) fn no_table(wanted: &str, entries: &[Entry]) -> String {
    let problem = format!("there is no table '{wanted}'");
    if Outside::location(&named(wanted)).is_some() {
        return format!(
            "{problem}: the path does not exist or is not a Delta table; expected a folder with _delta_log"
        );
    }
    if entries.is_empty() {
        return format!("{problem}: create it first, or check the location of the warehouse, which is empty");
    }
    match closest(wanted, entries) {
        Some(name) => format!("{problem}; did you mean '{name}'?"),
        None => {
            let mut names: Vec<String> = entries.iter().take(SHOWN).map(|entry| entry.name.to_string()).collect();
            if entries.len() > SHOWN {
                names.push(format!("and {} more", entries.len() - SHOWN));
            }
            format!("{problem}: expected one of {}", names.join(", "))
        }
    }
}

/// The table of the same name in another schema, or the one whose name needs the fewest changes, at most a third of it.
fn closest<'a>(wanted: &str, entries: &'a [Entry]) -> Option<&'a TableName> {
    let wanted = wanted.to_lowercase().replace(['"', '`'], "");
    let wanted = wanted.strip_prefix(PUBLIC).and_then(|rest| rest.strip_prefix('.')).unwrap_or(&wanted);
    let table = wanted.rsplit('.').next().unwrap_or(wanted);
    // Of two, a table is meant rather than a view.
    let elsewhere = entries.iter().filter(|entry| entry.name.table == table);
    if let Some(entry) = elsewhere.min_by_key(|entry| entry.kind == EntryKind::View) {
        return Some(&entry.name);
    }
    let has_schema = wanted.contains('.');
    let distance = |name: &TableName| {
        if has_schema { levenshtein(wanted, &name.to_string()) } else { levenshtein(table, &name.table) }
    };
    let name = entries.iter().map(|entry| &entry.name).min_by_key(|name| distance(name))?;
    let length = wanted.chars().count();
    (distance(name) * 3 <= length.max(3)).then_some(name)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::Schema;

    use super::*;

    #[test]
    fn a_message_begins_with_its_place_or_has_none() {
        assert_eq!(
            place("2:17: there is no column 'a': expected b"),
            Some(((2, 17), "there is no column 'a': expected b"))
        );
        for message in ["there is no table a: b", "2:x: y", ""] {
            assert_eq!(place(message), None, "{message}");
        }
    }

    #[test]
    fn the_table_that_was_meant_is_named() {
        let entry = |schema: &str, table: &str| Entry {
            name: TableName { schema: schema.to_owned(), table: table.to_owned() },
            kind: EntryKind::Table,
            columns: Arc::new(Schema::empty()),
            comment: None,
            location: String::new(),
        };
        let entries = [entry("gold", "sales"), entry("silver", "customers")];
        for (wanted, expected) in [
            ("gold.slaes", "did you mean 'gold.sales'?"),
            ("Sales", "did you mean 'gold.sales'?"),
            ("bronze.sales", "did you mean 'gold.sales'?"),
            ("custmers", "did you mean 'silver.customers'?"),
            ("nothing.like_it", "expected one of gold.sales, silver.customers"),
        ] {
            let message = no_table(wanted, &entries);
            assert!(
                message.starts_with(&format!("there is no table '{wanted}'")) && message.ends_with(expected),
                "{message}"
            );
        }
        assert!(no_table("a", &[]).contains("which is empty"));
    }
}
