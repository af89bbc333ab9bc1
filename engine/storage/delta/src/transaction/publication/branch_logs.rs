//! Turns the logs of a branch into staged logs. Pure.
//!
//! A branch numbers its versions as production would. A publication puts an entry of its own first, and makes a new table without
//! rows. So entries get other versions, and what they say that they have read is renumbered with them.

use std::collections::BTreeSet;

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::StagedLog;
use lake_proto::ErrorClass;
use serde_json::{Value, json};
use url::Url;

use super::decision::damaged;
use super::entries::{ABORT, PREPARE, PREPARED, edit, published_key, renumbered, reserved, transaction};
use super::rebase::cursor_table;
use crate::log::entry::{COMMIT_ID, ENGINE, parse};

/// Transactions by which a writer only knows its own commit again. They would conflict with each statement in production.
const WRITERS: [&str; 2] = ["lake/sql", "lake/maintain"];

/// What a branch has committed to one table.
pub(super) struct BranchLog {
    pub(super) location: Url,
    pub(super) table_id: String,
    pub(super) first_version: i64,
    pub(super) entries: Vec<String>,
}

/// A log without what only the branch has needed.
struct Stripped {
    log: BranchLog,
    /// Version 0 of a new table.
    creation: Option<String>,
    /// The staged version that has the rows of each version of the branch.
    versions: Vec<i64>,
}

/// The staged logs, each after those whose new rows it has read. The last entry of each has the transaction `marker`,
/// with the number of its entries.
///
/// # Errors
/// `conflict` (code `branch-conflict`) when tables read the new rows of each other.
pub(super) fn staged_logs(logs: Vec<BranchLog>, marker: &str, now_ms: i64) -> Result<Vec<StagedLog>> {
    let tables = in_order(logs.into_iter().map(|log| strip(log, now_ms)).collect::<Result<_>>()?)?;
    let mut staged = Vec::with_capacity(tables.len());
    for Stripped { log, creation, .. } in &tables {
        let mut entries = Vec::from_iter(creation.clone());
        entries.push(String::from_utf8_lossy(&reserved(&log.table_id, now_ms).encode()?).into_owned());
        for (index, entry) in log.entries.iter().enumerate() {
            let mut entry = renumbered(&with_commit_id(entry, &format!("{marker}.{index}"))?, |read, version| {
                let table = tables.iter().find(|table| read.is(&table.log.table_id, &table.log.location));
                table.map_or(version, |table| table.staged_version(version))
            })?;
            if index + 1 == log.entries.len() {
                entry.push_str(&format!(
                    "{}\n",
                    transaction(marker, i64::try_from(log.entries.len()).unwrap_or(i64::MAX))
                ));
            }
            entries.push(entry);
        }
        staged.push(StagedLog { location: log.location.clone(), first_version: log.first_version, entries });
    }
    Ok(staged)
}

impl Stripped {
    fn staged_version(&self, version: i64) -> i64 {
        let index = usize::try_from(version.saturating_sub(self.log.first_version)).ok();
        index.and_then(|index| self.versions.get(index)).copied().unwrap_or(version)
    }
}

fn strip(mut log: BranchLog, now_ms: i64) -> Result<Stripped> {
    let (reserved, mut creation, mut versions) = (log.first_version.max(1), None, Vec::new());
    let mut next_version = reserved + 1;
    for (entry, version) in std::mem::take(&mut log.entries).into_iter().zip(log.first_version..) {
        let mut lines = Vec::new();
        for line in entry.lines() {
            if !is_bookkeeping(line)? {
                lines.push(line);
            }
        }
        if version == 0 {
            let is_definition = |line: &mut &str| has_action(line, "protocol") || has_action(line, "metaData");
            let definition: Vec<&str> = lines.extract_if(.., is_definition).collect();
            let said = json!({ "commitInfo": {
                "timestamp": now_ms, "operation": "CREATE TABLE", "operationParameters": {}, "isBlindAppend": true, "engineInfo": ENGINE,
            } });
            let said = said.to_string();
            // Without rows the entry's own description fits.
            let said = lines.pop_if(|line| has_action(line, "commitInfo")).unwrap_or(&said);
            creation = Some(text(std::iter::once(said).chain(definition)));
        }
        if !is_placeholder(&lines)? {
            log.entries.push(text(lines));
            next_version += 1;
        }
        versions.push(if log.entries.is_empty() { reserved - 1 } else { next_version - 1 });
    }
    Ok(Stripped { log, creation, versions })
}

/// Whether the line is a transaction that means nothing outside the branch.
fn is_bookkeeping(line: &str) -> Result<bool> {
    if !has_action(line, "txn") {
        return Ok(false);
    }
    let action: Value = serde_json::from_str(line).map_err(damaged)?;
    let id = action.pointer("/txn/appId").and_then(Value::as_str).unwrap_or_default();
    // A job may be called `published`, too.
    let is_published = id.strip_prefix(&published_key("")).is_some_and(|table| uuid::Uuid::parse_str(table).is_ok());
    Ok(id == PREPARED || WRITERS.contains(&id) || is_published)
}

/// Whether the entry has nothing, or has only prepared or freed its table for a publication on the branch.
fn is_placeholder(lines: &[&str]) -> Result<bool> {
    let [line] = lines else { return Ok(lines.is_empty()) };
    let action: Value = serde_json::from_str(line).map_err(damaged)?;
    let operation = action.pointer("/commitInfo/operation").and_then(Value::as_str);
    Ok(operation.is_some_and(|operation| [PREPARE, ABORT].contains(&operation)))
}

/// A publication is repeatable by the ids of its commits.
fn with_commit_id(entry: &str, id: &str) -> Result<String> {
    edit(entry, |action| {
        if let Some(Value::Object(said)) = action.get_mut("commitInfo") {
            said.entry(COMMIT_ID).or_insert_with(|| json!(id));
        }
    })
}

fn in_order(tables: Vec<Stripped>) -> Result<Vec<Stripped>> {
    let mut waiting = Vec::with_capacity(tables.len());
    for table in tables {
        let mut inputs = BTreeSet::new();
        for entry in &table.log.entries {
            let transactions = parse(entry.as_bytes())?.txns;
            inputs.extend(transactions.iter().filter_map(|txn| cursor_table(&txn.app_id)).map(str::to_owned));
        }
        waiting.push((table, inputs));
    }
    let mut ordered = Vec::with_capacity(waiting.len());
    while !waiting.is_empty() {
        let left: BTreeSet<String> = waiting.iter().map(|(table, _)| table.log.table_id.clone()).collect();
        let before = ordered.len();
        ordered.extend(waiting.extract_if(.., |(_, inputs)| inputs.is_disjoint(&left)).map(|(table, _)| table));
        if ordered.len() == before {
            let tables = Vec::from_iter(waiting.iter().map(|(table, _)| table.log.location.as_str())).join(", ");
            let message = format!(
                "tables that read the new rows of each other cannot be published: {tables}; run their jobs in production"
            );
            return Err(EngineError::new(ErrorClass::Conflict, "branch-conflict", message));
        }
    }
    Ok(ordered)
}

/// Entries of a branch are ours, and have one action without spaces in each line.
fn has_action(line: &str, action: &str) -> bool {
    line.strip_prefix("{\"").and_then(|rest| rest.strip_prefix(action)).is_some_and(|rest| rest.starts_with('"'))
}

fn text<'a>(lines: impl IntoIterator<Item = &'a str>) -> String {
    lines.into_iter().flat_map(|line| [line, "\n"]).collect()
}
