//! The entries that a publication writes, made of the staged ones. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use deltalake_core::kernel::CommitInfo;
use lake_engine_base::{EngineError, Result};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use url::Url;

use super::decision::{PreparedTable, damaged};
use super::rebase::{Placement, cursor_table};
use crate::log::entry::{Draft, ENGINE, PREPARE_BYTES, STAGED_AT};
use crate::log::marker::{MARKER, Marker};
use crate::snapshot::read_versions::READS;

/// The operation of the entry without rows that comes before a table's part of a publication.
pub(super) const PREPARE: &str = "PREPARE PUBLISH";
/// That of the entry that follows it when nothing is published.
pub(super) const ABORT: &str = "ABORT PUBLISH";
/// The transaction that has the version of a prepared entry until the last entry of its publication sets it to none.
pub(super) const PREPARED: &str = "lake/prepared";
/// The key in the `commitInfo` of a reserved entry that has the id of its table.
pub(super) const TABLE_ID: &str = "lakeTableId";

/// The transaction with the version at which a table was prepared for the last publication that it shares with this one.
pub(super) fn published_key(table_id: &str) -> String {
    format!("lake/published/{table_id}")
}

/// Binds a prepared table to its entries: the record is in another table, which others may be allowed to write.
pub(super) fn digest(entries: &[String]) -> String {
    let mut hash = Sha256::new();
    for entry in entries {
        hash.update(Sha256::digest(entry));
    }
    hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The entry without rows that keeps a version free for the prepared one.
pub(super) fn reserved(table_id: &str, now_ms: i64) -> Draft {
    let info = CommitInfo {
        timestamp: Some(now_ms),
        operation: Some(PREPARE.to_owned()),
        operation_parameters: Some(Default::default()),
        is_blind_append: Some(true),
        engine_info: Some(ENGINE.to_owned()),
        user_name: lake_engine_base::author::current(),
        info: [(TABLE_ID.to_owned(), json!(table_id))].into(),
        ..CommitInfo::default()
    };
    Draft { info, ..Draft::default() }
}

/// The entry that takes the place of the `reserved` one, as `version`.
///
/// # Errors
/// `invalid-job` (code `object-path`) when the marker does not fit.
pub(super) fn prepare(reserved: &str, marker: &Marker, version: i64, now_ms: i64) -> Result<Bytes> {
    let padded = |padding: usize| {
        let mut action: Value = serde_json::from_str(reserved).map_err(damaged)?;
        if let Some(Value::Object(info)) = action.get_mut("commitInfo") {
            info.insert("timestamp".to_owned(), json!(now_ms));
            info.insert(MARKER.to_owned(), json!(marker));
            info.insert("padding".to_owned(), json!(" ".repeat(padding)));
        }
        Ok::<_, EngineError>(format!("{action}\n{}\n", transaction(PREPARED, version)))
    };
    let missing = PREPARE_BYTES.checked_sub(padded(0)?.len() as u64).and_then(|bytes| usize::try_from(bytes).ok());
    let missing = missing.ok_or_else(|| {
        let location = &marker.publication.location;
        EngineError::invalid(
            "object-path",
            format!("'{location}' is too long for a table that is published with others"),
        )
    })?;
    Ok(padded(missing)?.into())
}

/// The entry that frees a table after an abort.
pub(super) fn release(now_ms: i64) -> Bytes {
    let info = json!({ "timestamp": now_ms, "operation": ABORT, "operationParameters": {}, "isBlindAppend": true, "engineInfo": ENGINE });
    format!("{}\n{}\n", json!({ "commitInfo": info }), transaction(PREPARED, -1)).into()
}

/// A staged entry with the versions that the tables which it has read have got in the end.
pub(super) fn rebased(entry: &str, placements: &[Placement]) -> Result<String> {
    if placements.iter().all(Placement::is_as_staged) {
        return Ok(entry.to_owned());
    }
    renumbered(entry, |table, staged| {
        let placement = placements.iter().find(|placement| table.is(&placement.table_id, &placement.location));
        placement.map_or(staged, |placement| placement.version(staged))
    })
}

/// How an entry names a table that it has read.
#[derive(Clone, Copy)]
pub(super) enum TableReference<'a> {
    Id(&'a str),
    Location(&'a str),
}

impl TableReference<'_> {
    pub(super) fn is(self, id: &str, location: &Url) -> bool {
        match self {
            Self::Id(named) => named == id,
            Self::Location(named) => named == location.as_str(),
        }
    }
}

/// An entry with other numbers for the versions that it has read.
pub(super) fn renumbered(entry: &str, renumber: impl Fn(TableReference<'_>, i64) -> i64) -> Result<String> {
    edit(entry, |action| {
        let id = action.pointer("/txn/appId").and_then(Value::as_str).and_then(cursor_table).map(str::to_owned);
        if let Some(id) = id
            && let Some(version) = action.pointer_mut("/txn/version")
        {
            *version = json!(version.as_i64().map(|read| renumber(TableReference::Id(&id), read)));
        }
        if let Some(metric) = action.pointer_mut(&format!("/commitInfo/operationMetrics/{READS}"))
            && let Some(Ok(mut reads)) = metric.as_str().map(serde_json::from_str::<Vec<(String, i64)>>)
        {
            for (location, version) in &mut reads {
                *version = renumber(TableReference::Location(location), *version);
            }
            *metric = json!(json!(reads).to_string());
        }
    })
}

/// What the last entry of each table ends with: it frees the table, and tells readers how far the others must be.
pub(super) fn closing(tables: &[PreparedTable]) -> String {
    let prepared: BTreeMap<String, i64> =
        tables.iter().map(|table| (published_key(&table.table_id), table.prepared)).collect();
    let all = prepared.iter().map(|(id, version)| (id.as_str(), *version)).chain([(PREPARED, -1)]);
    all.map(|(id, version)| format!("{}\n", transaction(id, version))).collect()
}

/// A staged entry of one run as one of another, which has taken it over: `txn` is its transaction, and `run_id` its name.
///
/// # Errors
/// `internal` when it is no entry.
pub fn relabel(entry: &str, txn: &(String, i64), run_id: &str) -> Result<String> {
    edit(entry, |action| {
        if let Some(note) = action.pointer_mut("/commitInfo/userMetadata") {
            *note = json!(run_id);
        }
        if action.pointer("/txn/appId").and_then(Value::as_str) == Some(&txn.0)
            && let Some(version) = action.pointer_mut("/txn/version")
        {
            *version = json!(txn.1);
        }
    })
}

/// A staged entry with the timestamp of its publication. Other programs count the retention of a removed file from its
/// tombstone, and find versions by the timestamps of their commits.
pub(super) fn restamped(entry: &str, now_ms: i64) -> Result<String> {
    edit_actions(entry, &["commitInfo", "remove"], |action| {
        if let Some(Value::Object(info)) = action.get_mut("commitInfo")
            && let Some(staged_at) = info.get("timestamp").cloned()
        {
            info.entry(STAGED_AT).or_insert(staged_at);
        }
        for pointer in ["/commitInfo/timestamp", "/remove/deletionTimestamp"] {
            if let Some(timestamp) = action.pointer_mut(pointer) {
                *timestamp = json!(now_ms);
            }
        }
    })
}

/// Changes `commitInfo` and transactions. The lines of files stay as they are spelled.
pub(super) fn edit(entry: &str, change: impl Fn(&mut Value)) -> Result<String> {
    edit_actions(entry, &["commitInfo", "txn"], change)
}

fn edit_actions(entry: &str, kinds: &[&str], change: impl Fn(&mut Value)) -> Result<String> {
    let mut edited = String::with_capacity(entry.len());
    for line in entry.lines() {
        if line.split('"').nth(1).is_some_and(|kind| kinds.contains(&kind)) {
            let mut action: Value = serde_json::from_str(line).map_err(damaged)?;
            change(&mut action);
            edited.push_str(&action.to_string());
        } else {
            edited.push_str(line);
        }
        edited.push('\n');
    }
    Ok(edited)
}

pub(super) fn transaction(id: &str, version: i64) -> Value {
    json!({ "txn": { "appId": id, "version": version } })
}
