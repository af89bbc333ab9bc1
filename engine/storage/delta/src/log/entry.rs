//! Entries of the Delta log: reading one, and creating one if it is not there. Edge.
//!
//! Entries are read with a reader of our own that skips actions it does not know; what it keeps is what conflict
//! checks need.

use std::collections::BTreeMap;

use bytes::Bytes;
use chrono::{DateTime, Utc};
use delta_kernel::actions::{Metadata, Protocol};
use deltalake_core::kernel::{Add, AddCDCFile, CommitInfo, Remove, Transaction};
use lake_engine_base::commit_gate::CommitGate;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Stores, if_there};
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use url::Url;

use super::files::{FileKey, Removal, Return};
use super::marker::{MARKER, Marker};

/// The operation of a commit that brings back an older version.
pub const RESTORE: &str = "RESTORE";
/// Code of a log that is damaged.
pub(crate) const DAMAGED: &str = "delta-log";
/// How commits name their writer.
pub(crate) const ENGINE: &str = concat!("lake/", env!("CARGO_PKG_VERSION"));

/// The key in `commitInfo` that tells our own commit from one like it.
pub(crate) const COMMIT_ID: &str = "lakeCommitId";
/// The operation in `commitInfo` of a commit that has a transaction and no rows, so that nobody else has the transaction.
pub(crate) const FENCE: &str = "FENCE";

/// An entry that prepares a publication is padded to this size, so that the listing of a log says whether one may be in it.
pub(crate) const PREPARE_BYTES: u64 = 1_531;

/// The key in the `commitInfo` of a published entry with the timestamp that it was staged with.
pub(crate) const STAGED_AT: &str = "lakeStagedAt";

/// The domain in which the log keeps the highest number of a row, and its name there.
pub(crate) const ROW_TRACKING: &str = "delta.rowTracking";
const ROW_ID_MARK: &str = "rowIdHighWaterMark";
/// The domain with the columns of liquid clustering.
pub(crate) const CLUSTERING_DOMAIN: &str = "delta.clustering";

/// One commit, as far as others care.
#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(crate) adds: Vec<Add>,
    pub(crate) removes: Vec<Remove>,
    /// For each of `removes`, how many of `adds` stand before it.
    pub(crate) adds_before: Vec<usize>,
    /// Files of the change data feed: where there are some, they say what became of each row.
    pub(crate) changes: Vec<AddCDCFile>,
    pub(crate) txns: Vec<Transaction>,
    /// The metadata that the table has from here on, as it is written.
    pub(crate) metadata: Option<Value>,
    pub(crate) changes_protocol: bool,
    pub(crate) commit_id: Option<String>,
    pub(crate) is_fence: bool,
    /// `isBlindAppend`, which not every writer states. Without it, an operation such as MERGE says that it is false.
    pub(crate) is_blind: Option<bool>,
    /// Set when it prepares a publication.
    pub(crate) marker: Option<Marker>,
    /// Set for a RESTORE, by whichever program.
    pub(crate) restore: Option<Restore>,
    /// What the writer tells of its commit, by Spark's names.
    pub(crate) metrics: BTreeMap<String, u64>,
    /// When it was made, in tables whose log says so itself.
    pub(crate) timestamp_ms: Option<i64>,
    /// When it was made by its writer's clock, which may be wrong.
    pub(crate) written_at_ms: Option<i64>,
    /// The same before a publication gave it its own timestamp.
    pub(crate) staged_at_ms: Option<i64>,
    /// The highest number of a row so far, when it gives out some.
    pub(crate) highest_row_id: Option<i64>,
}

/// What a RESTORE says of itself.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Restore {
    /// `None` when it names a timestamp.
    pub(crate) target: Option<i64>,
    pub(crate) read_version: Option<i64>,
}

impl Restore {
    fn from_commit_info(info: &Value) -> Option<Self> {
        let number =
            |path: &str| info.pointer(path).and_then(|value| value.as_i64().or_else(|| value.as_str()?.parse().ok()));
        (info.get("operation")?.as_str()? == RESTORE)
            .then(|| Self { target: number("/operationParameters/version"), read_version: number("/readVersion") })
    }
}

impl Entry {
    /// Whether it has this transaction.
    pub(crate) fn has(&self, (app_id, version): &(String, i64)) -> bool {
        self.txns.iter().any(|txn| txn.app_id == *app_id && txn.version == *version)
    }

    /// The files that it takes out.
    pub(crate) fn removed(&self) -> impl Iterator<Item = FileKey> {
        self.removes.iter().map(|file| FileKey::new(file.path.clone(), file.deletion_vector.as_ref()))
    }

    /// Whether the table has other rows by it, not only other files.
    pub(crate) fn changes_rows(&self) -> bool {
        self.adds.iter().any(|add| add.data_change) || self.removes.iter().any(|remove| remove.data_change)
    }
}

/// What became of an attempt to create an entry.
#[derive(Debug)]
pub(crate) enum Put {
    /// It is there, and it is ours.
    Written,
    /// Something was there before.
    Exists,
    /// Unknown: it may be there now, later or never.
    Doubtful(EngineError),
}

/// Path of an entry below the table's root.
pub(crate) fn entry_path(version: i64) -> Path {
    Path::from(format!("_delta_log/{version:020}.json"))
}

/// The entry of `version`, or `None` when there is none.
pub(crate) async fn read(root: &dyn ObjectStore, version: i64) -> Result<Option<Entry>> {
    Ok(read_with_time(root, version).await?.map(|(entry, _)| entry))
}

/// As [`read`], with the time of the entry's file in milliseconds.
pub(crate) async fn read_with_time(root: &dyn ObjectStore, version: i64) -> Result<Option<(Entry, i64)>> {
    let path = entry_path(version);
    let Some(found) = if_there(root.get(&path).await)? else { return Ok(None) };
    let written_ms = found.meta.last_modified.timestamp_millis();
    parse(&found.bytes().await?)
        .map(|entry| Some((entry, written_ms)))
        .map_err(|error| error.within(format!("the table's log is damaged: '{path}'")))
}

/// The actions in the bytes of one entry.
///
/// # Errors
/// `internal` (code `delta-log`) naming the line that is none.
pub(crate) fn parse(bytes: &[u8]) -> Result<Entry> {
    let mut entry = Entry::default();
    for (line, number) in bytes.split(|byte| *byte == b'\n').zip(1..) {
        if line.trim_ascii().is_empty() {
            continue;
        }
        let action: Map<String, Value> = serde_json::from_slice(line).map_err(|error| damaged(number, &error))?;
        for (key, value) in action {
            entry.take(&key, value).map_err(|error| damaged(number, &error))?;
        }
    }
    Ok(entry)
}

impl Entry {
    fn take(&mut self, key: &str, value: Value) -> Result<(), serde_json::Error> {
        match key {
            "add" => self.adds.push(serde_json::from_value(value)?),
            "remove" => {
                self.removes.push(serde_json::from_value(value)?);
                self.adds_before.push(self.adds.len());
            }
            "cdc" => self.changes.push(serde_json::from_value(value)?),
            "txn" => self.txns.push(serde_json::from_value(value)?),
            "metaData" => self.metadata = Some(value),
            "protocol" => self.changes_protocol = true,
            "commitInfo" => {
                self.commit_id = value.get(COMMIT_ID).and_then(Value::as_str).map(str::to_owned);
                let operation = value.get("operation").and_then(Value::as_str);
                self.is_fence = operation == Some(FENCE);
                let has_read_rows = !matches!(operation, None | Some("WRITE" | "STREAMING UPDATE"))
                    || value.pointer("/operationParameters/mode").is_some_and(|mode| mode == "Overwrite");
                self.is_blind = value.get("isBlindAppend").and_then(Value::as_bool).or(has_read_rows.then_some(false));
                self.marker = value.get(MARKER).and_then(|marker| Marker::deserialize(marker).ok());
                self.restore = Restore::from_commit_info(&value);
                self.metrics = value.get("operationMetrics").map(metrics).unwrap_or_default();
                self.timestamp_ms = value.get("inCommitTimestamp").and_then(Value::as_i64);
                self.staged_at_ms = value.get(STAGED_AT).and_then(Value::as_i64);
                self.written_at_ms = value.get("timestamp").and_then(Value::as_i64);
            }
            "domainMetadata" if value.get("domain").and_then(Value::as_str) == Some(ROW_TRACKING) => {
                self.highest_row_id = value.get("configuration").and_then(Value::as_str).and_then(highest_row_id);
            }
            _ => {}
        }
        Ok(())
    }
}

/// The highest number of a row in the configuration of [`ROW_TRACKING`].
pub(crate) fn highest_row_id(configuration: &str) -> Option<i64> {
    serde_json::from_str::<Value>(configuration).ok()?.get(ROW_ID_MARK)?.as_i64()
}

/// Numbers, which are written as text, as Spark does, or as numbers.
fn metrics(written: &Value) -> BTreeMap<String, u64> {
    let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
    let numbers = written.as_object().into_iter().flatten();
    numbers.filter_map(|(name, value)| Some((name.clone(), number(value)?))).collect()
}

/// `number` is the line's, and the only one: the parser counts lines of its own.
pub(crate) fn damaged(number: u32, error: &serde_json::Error) -> EngineError {
    let said = error.to_string();
    let said = said.rsplit_once(" at line ").map_or(said.as_str(), |(said, _)| said);
    let column = match error.column() {
        0 => String::new(),
        column => format!(", column {column},"),
    };
    EngineError::new(ErrorClass::Internal, DAMAGED, format!("line {number}{column} is not an action of Delta: {said}"))
}

/// Creates the entry of `version` unless one is there: the atomic step of every commit.
pub(crate) async fn put(root: &dyn ObjectStore, version: i64, body: Bytes) -> Put {
    let _in_flight = match CommitGate::current().pass() {
        Ok(guard) => guard,
        Err(cancelled) => return Put::Doubtful(cancelled),
    };
    let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
    match root.put_opts(&entry_path(version), body.into(), options).await {
        Ok(_) => Put::Written,
        Err(object_store::Error::AlreadyExists { .. } | object_store::Error::Precondition { .. }) => Put::Exists,
        Err(error) => Put::Doubtful(error.into()),
    }
}

/// As [`put`] for the table at `location`; stores that stage commits keep the entry to themselves.
pub(crate) async fn put_or_stage(stores: &Stores, location: &Url, version: i64, body: Bytes) -> Result<Put> {
    let Some(staged) = stores.staged() else { return Ok(put(stores.rooted(location)?.as_ref(), version, body).await) };
    let is_new = staged.append(location, version, String::from_utf8_lossy(&body).into_owned()).await?;
    Ok(if is_new { Put::Written } else { Put::Exists })
}

/// The actions of one entry, in the order they are written.
#[derive(Debug, Clone, Default)]
pub(crate) struct Draft {
    pub(crate) info: CommitInfo,
    pub(crate) protocol: Option<Protocol>,
    pub(crate) metadata: Option<Metadata>,
    pub(crate) txns: Vec<Transaction>,
    /// The highest number of a row, when the entry gives out some.
    pub(crate) highest_row_id: Option<i64>,
    /// The configuration of [`CLUSTERING_DOMAIN`].
    pub(crate) clustering: Option<Value>,
    /// Whether it is the first with an in-commit timestamp after some without.
    pub(crate) enables_timestamps: bool,
    pub(crate) removes: Vec<Removal>,
    pub(crate) adds: Vec<Add>,
    /// Removed files that stay with other deletion vectors.
    pub(crate) returns: Vec<Return>,
    /// What becomes of each row, for readers of the table's change data feed.
    pub(crate) feed: Vec<AddCDCFile>,
}

impl Draft {
    /// One JSON object per line.
    pub(crate) fn encode(&self) -> Result<Bytes> {
        let mut body = Vec::new();
        let row_ids = self.highest_row_id.map(|highest| json!({ ROW_ID_MARK: highest }));
        let domains = [(ROW_TRACKING, &row_ids), (CLUSTERING_DOMAIN, &self.clustering)];
        let domains = domains.into_iter().filter_map(|(domain, configuration)| {
            Some(json!({ "domain": domain, "configuration": configuration.as_ref()?.to_string(), "removed": false }))
        });
        lines(&mut body, "commitInfo", [&self.info])?;
        lines(&mut body, "protocol", &self.protocol)?;
        lines(&mut body, "metaData", self.metadata.as_ref().map(crate::schema::metadata::logged).transpose()?)?;
        lines(&mut body, "txn", &self.txns)?;
        lines(&mut body, "domainMetadata", domains)?;
        lines(&mut body, "remove", &self.removes)?;
        lines(&mut body, "add", &self.adds)?;
        lines(&mut body, "add", &self.returns)?;
        lines(&mut body, "cdc", &self.feed)?;
        Ok(body.into())
    }
}

fn lines<A: Serialize>(body: &mut Vec<u8>, key: &str, actions: impl IntoIterator<Item = A>) -> Result<()> {
    for action in actions {
        let encoded = serde_json::to_string(&action).map_err(|error| EngineError::internal(error.to_string()))?;
        body.extend_from_slice(format!("{{\"{key}\":{encoded}}}\n").as_bytes());
    }
    Ok(())
}

/// By what an entry of a log is known again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mark {
    pub(crate) written: DateTime<Utc>,
    pub(crate) size: u64,
    tag: Option<String>,
}

pub(crate) async fn find(root: &dyn ObjectStore, version: i64) -> Result<Option<Mark>> {
    let found = if_there(root.head(&entry_path(version)).await)?;
    Ok(found.map(|found| Mark { written: found.last_modified, size: found.size, tag: found.e_tag }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_actions_are_skipped_and_known_ones_counted() {
        let text = concat!(
            r#"{"commitInfo":{"operation":"WRITE","lakeCommitId":"x","operationMetrics":{"numFiles":"2","n":7,"x":"y"}}}"#,
            "\n",
            r#"{"txn":{"appId":"a","version":3}}"#,
            "\n",
            r#"{"add":{"path":"p=a%20b/f","partitionValues":{"p":"a b"},"size":1,"modificationTime":1,"dataChange":true}}"#,
            "\n",
            r#"{"somethingNew":{"k":1}}"#,
            "\n",
            r#"{"remove":{"path":"g","dataChange":true}}"#,
        );
        let entry = parse(text.as_bytes()).unwrap();
        assert_eq!(entry.commit_id.as_deref(), Some("x"));
        assert_eq!(entry.adds[0].path, "p=a b/f");
        assert_eq!((entry.removes.len(), entry.txns[0].version), (1, 3));
        assert!(entry.has(&("a".to_owned(), 3)) && !entry.has(&("a".to_owned(), 4)) && !entry.is_fence);
        assert_eq!(entry.metrics, BTreeMap::from([("numFiles".to_owned(), 2), ("n".to_owned(), 7)]));
    }

    #[test]
    fn a_line_that_is_no_action_is_named_with_its_number() {
        for (text, place) in [
            ("{not json", "line 1, column 2, is not"),
            ("{\"txn\":{\"appId\":\"a\",\"version\":3}}\n\n{\"add\":", "line 3, column 7, is not"),
            ("{\"somethingNew\":{}}\n{\"add\":5}", "line 2 is not"),
        ] {
            let error = parse(text.as_bytes()).unwrap_err();
            assert_eq!((error.class(), error.code()), (ErrorClass::Internal, DAMAGED));
            assert!(error.to_string().starts_with(place) && !error.to_string().contains(" at line "), "{error}");
        }
    }
}
