//! Entries of the Delta log: reading one, and creating one if it is not there. Edge.
//!
//! Entries are read with a reader of our own that skips actions it does not know; what it keeps is what conflict
//! checks need.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use delta_kernel::actions::{Metadata, Protocol};
use deltalake_core::kernel::{Add, AddCDCFile, CommitInfo, DeletionVectorDescriptor, Remove, Transaction};
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use lake_engine_base::commit_gate::CommitGate;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Stores, if_there};
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{GetOptions, GetRange, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use url::Url;

use super::change::RESTORE;
use super::damage::DAMAGED;
use super::files::FileKey;
use super::publication::{MARKER, Marker};
use super::table::Snapshot;

/// The key in `commitInfo` that tells our own commit from one like it.
pub(super) const COMMIT_ID: &str = "lakeCommitId";
/// The operation in `commitInfo` of a commit that has a transaction and no rows, so that nobody else has the transaction.
pub(super) const FENCE: &str = "FENCE";

/// An entry that prepares a publication is padded to this size, so that the listing of a log says whether one may be in it.
pub(super) const PREPARE_BYTES: u64 = 1_531;

/// The key in the `commitInfo` of a published entry with the timestamp that it was staged with.
pub(super) const STAGED_AT: &str = "lakeStagedAt";

/// The domain in which the log keeps the highest number of a row, and its name there.
pub(super) const ROW_TRACKING: &str = "delta.rowTracking";
const ROW_ID_MARK: &str = "rowIdHighWaterMark";
/// Enough for what nearly every entry says before it names its files.
const HEAD_BYTES: u64 = 64 << 10;
/// Entries that are read at once.
const ENTRIES_AT_ONCE: usize = 16;

/// One commit, as far as others care.
#[derive(Debug, Default)]
pub(super) struct Entry {
    pub(super) adds: Vec<Add>,
    pub(super) removes: Vec<Remove>,
    /// Files of the change data feed: where there are some, they say what became of each row.
    pub(super) changes: Vec<AddCDCFile>,
    pub(super) txns: Vec<Transaction>,
    /// The metadata that the table has from here on, as it is written.
    pub(super) metadata: Option<Value>,
    pub(super) changes_protocol: bool,
    pub(super) commit_id: Option<String>,
    pub(super) is_fence: bool,
    /// `isBlindAppend`, which not every writer states. Without it, an operation such as MERGE says that it is false.
    pub(super) is_blind: Option<bool>,
    /// Set when it prepares a publication.
    pub(super) marker: Option<Marker>,
    /// Set for a RESTORE, by whichever program.
    pub(super) restore: Option<Restore>,
    /// What the writer tells of its commit, by Spark's names.
    pub(super) metrics: BTreeMap<String, u64>,
    /// When it was made, in tables whose log says so itself.
    pub(super) timestamp_ms: Option<i64>,
    /// When it was made by its writer's clock, which may be wrong.
    pub(super) written_at_ms: Option<i64>,
    /// The same before a publication gave it its own timestamp.
    pub(super) staged_at_ms: Option<i64>,
    /// The highest number of a row so far, when it gives out some.
    pub(super) highest_row_id: Option<i64>,
}

/// What a RESTORE says of itself.
#[derive(Debug, Clone, Copy)]
pub(super) struct Restore {
    /// `None` when it names a timestamp.
    pub(super) target: Option<i64>,
    pub(super) read_version: Option<i64>,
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
    pub(super) fn has(&self, (app_id, version): &(String, i64)) -> bool {
        self.txns.iter().any(|txn| txn.app_id == *app_id && txn.version == *version)
    }

    /// The files that it takes out.
    pub(super) fn removed(&self) -> impl Iterator<Item = FileKey> {
        self.removes.iter().map(|file| FileKey::new(file.path.clone(), file.deletion_vector.as_ref()))
    }

    /// Whether the table has other rows by it, not only other files.
    pub(super) fn changes_rows(&self) -> bool {
        self.adds.iter().any(|add| add.data_change) || self.removes.iter().any(|remove| remove.data_change)
    }
}

/// What became of an attempt to create an entry.
#[derive(Debug)]
pub(super) enum Put {
    /// It is there, and it is ours.
    Written,
    /// Something was there before.
    Exists,
    /// Unknown: it may be there now, later or never.
    Doubtful(EngineError),
}

/// Path of an entry below the table's root.
pub(super) fn entry_path(version: i64) -> Path {
    Path::from(format!("_delta_log/{version:020}.json"))
}

/// The entry of `version`, or `None` when there is none.
pub(super) async fn read(root: &dyn ObjectStore, version: i64) -> Result<Option<Entry>> {
    Ok(read_with_time(root, version).await?.map(|(entry, _)| entry))
}

/// As [`read`], with the time of the entry's file in milliseconds.
pub(super) async fn read_with_time(root: &dyn ObjectStore, version: i64) -> Result<Option<(Entry, i64)>> {
    let path = entry_path(version);
    let Some(found) = if_there(root.get(&path).await)? else { return Ok(None) };
    let written_ms = found.meta.last_modified.timestamp_millis();
    parse(&found.bytes().await?)
        .map(|entry| Some((entry, written_ms)))
        .map_err(|error| error.within(format!("the table's log is damaged: '{path}'")))
}

/// The file of an entry and what it begins with: all of its first line, which is its `commitInfo`. `None` when there is none.
pub(super) async fn beginning(table: &Snapshot, version: i64) -> Result<Option<(ObjectMeta, Bytes)>> {
    let (root, path) = (table.stores().rooted(table.location())?, entry_path(version));
    let options = GetOptions { range: Some(GetRange::Bounded(0..HEAD_BYTES)), ..GetOptions::default() };
    let Some(found) = if_there(root.get_opts(&path, options).await)? else { return Ok(None) };
    let (file, head) = (found.meta.clone(), found.bytes().await?);
    if file.size <= HEAD_BYTES || head.contains(&b'\n') {
        return Ok(Some((file, head)));
    }
    // It names the condition of a DELETE, for example, and that may be long.
    Ok(Some((file, root.get(&path).await?.bytes().await?)))
}

/// The entries of these versions of a table, in their order; `None` for one that is not there.
pub(super) fn entries(
    table: &Snapshot,
    versions: RangeInclusive<i64>,
) -> BoxStream<'static, Result<(i64, Option<Entry>)>> {
    let table = table.clone();
    let look = move |version: i64| {
        let table = table.clone();
        async move {
            let root = table.stores().rooted(table.location())?;
            Ok::<_, EngineError>((version, read(root.as_ref(), version).await?))
        }
    };
    stream::iter(versions).map(look).buffered(ENTRIES_AT_ONCE).boxed()
}

/// The last of the entries of `versions` that is wanted, by its version; they are read down to one that is not there.
pub(super) async fn last(
    table: &Snapshot,
    versions: RangeInclusive<i64>,
    is_wanted: impl Fn(i64, &Entry) -> bool,
) -> Result<Option<(i64, Entry)>> {
    let root = table.stores().rooted(table.location())?;
    for version in versions.rev() {
        let Some(entry) = read(root.as_ref(), version).await? else { break };
        if is_wanted(version, &entry) {
            return Ok(Some((version, entry)));
        }
    }
    Ok(None)
}

/// The actions in the bytes of one entry.
///
/// # Errors
/// `internal` (code `delta-log`) naming the line that is none.
pub(super) fn parse(bytes: &[u8]) -> Result<Entry> {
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
            "remove" => self.removes.push(serde_json::from_value(value)?),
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
pub(super) fn highest_row_id(configuration: &str) -> Option<i64> {
    serde_json::from_str::<Value>(configuration).ok()?.get(ROW_ID_MARK)?.as_i64()
}

/// Numbers, which are written as text, as Spark does, or as numbers.
fn metrics(written: &Value) -> BTreeMap<String, u64> {
    let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok());
    let numbers = written.as_object().into_iter().flatten();
    numbers.filter_map(|(name, value)| Some((name.clone(), number(value)?))).collect()
}

/// `number` is the line's, and the only one: the parser counts lines of its own.
pub(super) fn damaged(number: u32, error: &serde_json::Error) -> EngineError {
    let said = error.to_string();
    let said = said.rsplit_once(" at line ").map_or(said.as_str(), |(said, _)| said);
    let column = match error.column() {
        0 => String::new(),
        column => format!(", column {column},"),
    };
    EngineError::new(ErrorClass::Internal, DAMAGED, format!("line {number}{column} is not an action of Delta: {said}"))
}

/// Creates the entry of `version` unless one is there: the atomic step of every commit.
pub(super) async fn put(root: &dyn ObjectStore, version: i64, body: Bytes) -> Put {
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
pub(super) async fn put_or_stage(stores: &Stores, location: &Url, version: i64, body: Bytes) -> Result<Put> {
    let Some(staged) = stores.staged() else { return Ok(put(stores.rooted(location)?.as_ref(), version, body).await) };
    let is_new = staged.append(location, version, String::from_utf8_lossy(&body).into_owned()).await?;
    Ok(if is_new { Put::Written } else { Put::Exists })
}

/// The actions of one entry, in the order they are written.
#[derive(Debug, Clone, Default)]
pub(super) struct Draft {
    pub(super) info: CommitInfo,
    pub(super) protocol: Option<Protocol>,
    pub(super) metadata: Option<Metadata>,
    pub(super) txns: Vec<Transaction>,
    /// The highest number of a row, when the entry gives out some.
    pub(super) highest_row_id: Option<i64>,
    pub(super) removes: Vec<Removal>,
    pub(super) adds: Vec<Add>,
    /// Removed files that stay with other deletion vectors.
    pub(super) returns: Vec<Return>,
    /// What becomes of each row, for readers of the table's change data feed.
    pub(super) feed: Vec<AddCDCFile>,
}

/// The `remove` action. delta-rs' own would spell the path anew, and a file whose path is spelled otherwise than when it
/// was added stays in the table for most readers.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Removal {
    pub(super) path: String,
    pub(super) data_change: bool,
    pub(super) deletion_timestamp: i64,
    pub(super) extended_file_metadata: bool,
    pub(super) partition_values: BTreeMap<String, Option<String>>,
    pub(super) size: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) tags: Option<BTreeMap<String, Option<String>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) deletion_vector: Option<DeletionVectorDescriptor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) base_row_id: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) default_row_commit_version: Option<i64>,
}

/// The `add` action of a file that was there before, with its path spelled as in [`Removal`]. Its rows keep their numbers.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Return {
    pub(super) path: String,
    pub(super) partition_values: BTreeMap<String, Option<String>>,
    pub(super) size: u64,
    pub(super) modification_time: i64,
    pub(super) data_change: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) stats: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) tags: Option<BTreeMap<String, Option<String>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) deletion_vector: Option<DeletionVectorDescriptor>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) base_row_id: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) default_row_commit_version: Option<i64>,
}

impl Draft {
    /// One JSON object per line.
    pub(super) fn encode(&self) -> Result<Bytes> {
        let mut body = Vec::new();
        let domain = self.highest_row_id.map(|highest| {
            let configuration = json!({ ROW_ID_MARK: highest }).to_string();
            json!({ "domain": ROW_TRACKING, "configuration": configuration, "removed": false })
        });
        lines(&mut body, "commitInfo", [&self.info])?;
        lines(&mut body, "protocol", &self.protocol)?;
        lines(&mut body, "metaData", &self.metadata)?;
        lines(&mut body, "txn", &self.txns)?;
        lines(&mut body, "domainMetadata", &domain)?;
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
