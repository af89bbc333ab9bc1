//! What the commits of a table say of themselves, for people and for those who keep the table in order. Edge: reads the log.

use std::collections::BTreeMap;

use deltalake_core::kernel::Add;
use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use lake_proto::pyspark::RunLabel;
use object_store::ObjectMeta;
use object_store::path::Path;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::entries::beginning;
use super::table::Snapshot;
use crate::log::files::LiveFile;
use crate::log::listing::{Log, LogFile};
use crate::log::mentions::Transaction;
use crate::log::paths::decoded;
pub use crate::log::replay::Removed;

/// A commit, as its entry describes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Description {
    pub version: i64,
    /// In milliseconds since the epoch: the time by which older versions are found.
    pub committed_at_ms: i64,
    pub operation: Option<String>,
    /// What its writer has noted: for ours, the run.
    pub note: Option<String>,
    /// The run of the PySpark program that has made it.
    pub program: Option<RunLabel>,
    /// The program that wrote it.
    pub engine: Option<String>,
    pub transactions: Vec<(String, i64)>,
    pub metrics: BTreeMap<String, u64>,
    /// Files that it added and removed; `None` when they are too many to be counted here.
    pub files: Option<(u64, u64)>,
}

impl Description {
    /// Whether a version of this program has made it.
    pub fn is_ours(&self) -> bool {
        self.engine.as_deref().is_some_and(|engine| engine.starts_with("lake/"))
    }
}

/// What the table's log consists of.
///
/// # Errors
/// The store's class.
pub async fn log_of(table: &Snapshot) -> Result<Log> {
    let root = table.stores().rooted(table.location())?;
    let file = |file: ObjectMeta| async move { Ok(LogFile::of(file)) };
    let files = root.list(Some(&Path::from("_delta_log"))).try_filter_map(file);
    Ok(Log::new(files.try_collect().await?))
}

/// What an entry has in a line, as far as it is described.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Line {
    commit_info: Option<History>,
    txn: Option<Transaction>,
    add: Option<IgnoredAny>,
    remove: Option<IgnoredAny>,
}

/// The commit `version` of the table; `None` when the log has no entry of it any more.
///
/// # Errors
/// The store's class.
pub async fn describe(table: &Snapshot, version: i64) -> Result<Option<Description>> {
    let Some((file, bytes)) = beginning(table, version).await? else { return Ok(None) };
    let is_whole = bytes.len() as u64 == file.size;
    Ok(Some(described(version, &bytes, file.last_modified.timestamp_millis(), is_whole)))
}

/// The same with the whole `commitInfo`, which is null for an entry without one.
///
/// # Errors
/// The store's class.
pub async fn describe_in_full(table: &Snapshot, version: i64) -> Result<Option<(Description, Value)>> {
    let Some((file, bytes)) = beginning(table, version).await? else { return Ok(None) };
    let description =
        described(version, &bytes, file.last_modified.timestamp_millis(), bytes.len() as u64 == file.size);
    let in_line = |line: &[u8]| serde_json::from_slice::<BTreeMap<String, Value>>(line).ok()?.remove("commitInfo");
    let commit_info = bytes.split(|byte| *byte == b'\n').find_map(in_line).unwrap_or_default();
    Ok(Some((description, commit_info)))
}

/// What the beginning of an entry says. Lines that say something else are passed over, as the one that is cut is.
fn described(version: i64, head: &[u8], written_at_ms: i64, is_whole: bool) -> Description {
    let mut found = Description { version, committed_at_ms: written_at_ms, ..Description::default() };
    let (mut added, mut removed) = (0, 0);
    for line in head.split(|byte| *byte == b'\n') {
        let Ok(line) = serde_json::from_slice::<Line>(line) else { continue };
        added += u64::from(line.add.is_some());
        removed += u64::from(line.remove.is_some());
        found.transactions.extend(line.txn.map(|txn| (txn.app_id, txn.version)));
        let Some(info) = line.commit_info else { continue };
        found.committed_at_ms = info.in_commit_ms.unwrap_or(written_at_ms);
        found.operation = Some(info.operation).filter(|operation| !operation.is_empty());
        (found.note, found.program, found.engine) = (info.note, info.program, info.engine);
        let metrics = info.metrics.into_iter();
        found.metrics = metrics.filter_map(|(name, value)| Some((name, value.parse().ok()?))).collect();
    }
    found.files = is_whole.then_some((added, removed));
    found
}

/// The action that brings a file of an earlier version into the table again.
pub(crate) fn add_again(file: &LiveFile) -> Add {
    Add {
        path: decoded(&file.path),
        partition_values: file.partition_values.clone().into_iter().collect(),
        size: i64::try_from(file.size).unwrap_or(i64::MAX),
        modification_time: file.modified_ms,
        data_change: true,
        stats: file.stats.clone(),
        tags: file.tags.clone().map(|tags| tags.into_iter().collect()),
        deletion_vector: file.deletion_vector.clone(),
        base_row_id: file.base_row_id,
        default_row_commit_version: file.row_version,
        clustering_provider: None,
    }
}

/// What the table's history says of a commit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct History {
    #[serde(rename = "timestamp")]
    pub committed_at_ms: u64,
    /// The time that counts in tables whose entries say it.
    #[serde(rename = "inCommitTimestamp")]
    pub(crate) in_commit_ms: Option<i64>,
    /// What its writer has noted: for ours, the run.
    #[serde(rename = "userMetadata")]
    pub note: Option<String>,
    /// The run of the PySpark program that has made it.
    #[serde(rename = "lakeProgram")]
    pub program: Option<RunLabel>,
    /// The program that wrote it.
    #[serde(rename = "engineInfo")]
    pub engine: Option<String>,
    pub operation: String,
    #[serde(rename = "operationMetrics", deserialize_with = "texts")]
    pub metrics: BTreeMap<String, String>,
}

/// The first line of an entry.
#[derive(Deserialize)]
struct FirstLine {
    #[serde(rename = "commitInfo")]
    said: History,
}

/// Metrics as texts, as Spark writes them; others write numbers.
fn texts<'de, D: Deserializer<'de>>(metrics: D) -> Result<BTreeMap<String, String>, D::Error> {
    let text = |value| match value {
        Value::String(text) => text,
        other => other.to_string(),
    };
    let metrics = BTreeMap::<String, Value>::deserialize(metrics)?;
    Ok(metrics.into_iter().map(|(name, value)| (name, text(value))).collect())
}

/// What the table's history says of its commit `version`.
///
/// # Errors
/// The store's class; `internal` when the entry does not begin with what it should.
pub async fn history(table: &Snapshot, version: i64) -> Result<History> {
    let missing = || {
        let message = format!("the log of table '{}' has no entry of version {version}", table.location());
        EngineError::not_found("object-not-found", message)
    };
    let (_, bytes) = beginning(table, version).await?.ok_or_else(missing)?;
    let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let first = serde_json::from_slice::<FirstLine>(line).map_err(|error| {
        EngineError::internal(format!("entry {version} of table '{}' has no commitInfo: {error}", table.location()))
    })?;
    Ok(first.said)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_described_by_what_its_entry_begins_with() {
        let text = concat!(
            r#"{"commitInfo":{"timestamp":5,"operation":"WRITE","userMetadata":"app-1","operationMetrics":{"numOutputRows":"7","x":"y"}}}"#,
            "\n",
            r#"{"txn":{"appId":"lake/daily/a.b","version":3}}"#,
            "\n",
            r#"{"remove":{"path":"f","dataChange":true}}"#,
            "\n",
            r#"{"add":{"path":"g"}}"#,
            "\n",
            r#"{"add":{"pa"#,
        );
        let found = described(4, text.as_bytes(), 9, true);
        let expected = Description {
            program: None,
            version: 4,
            committed_at_ms: 9,
            operation: Some("WRITE".to_owned()),
            note: Some("app-1".to_owned()),
            engine: None,
            transactions: vec![("lake/daily/a.b".to_owned(), 3)],
            metrics: [("numOutputRows".to_owned(), 7)].into(),
            files: Some((1, 1)),
        };
        assert_eq!(found, expected);
        assert_eq!(described(4, text.as_bytes(), 9, false).files, None);
        let text = br#"{"commitInfo":{"timestamp":5,"inCommitTimestamp":6}}"#;
        assert_eq!(described(0, text, 9, true).committed_at_ms, 6);
        for (engine, expected) in [(crate::log::entry::ENGINE, true), ("Apache-Spark/4.0.0 Delta-Lake/4.0.0", false)] {
            let text = format!(r#"{{"commitInfo":{{"engineInfo":"{engine}"}}}}"#);
            assert_eq!(described(0, text.as_bytes(), 9, true).is_ours(), expected, "{engine}");
        }
    }
}
