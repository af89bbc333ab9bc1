//! Removes what has expired of a table's log: entries, checkpoints and their companions that no version needs which the table
//! wants to keep. Edge.
//!
//! As Spark does it: after a checkpoint, unless `delta.enableExpiredLogCleanup` is off, and by whole days of
//! `delta.logRetentionDuration`, so that most checkpoints have nothing to do. The log stays whole from the oldest version
//! on that is pinned, or at which a branch has forked.

use std::collections::BTreeSet;
use std::time::Duration;

use arrow::array::AsArray;
use arrow::compute::cast;
use arrow::datatypes::DataType;
use bytes::Bytes;
use chrono::Utc;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::if_there;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use serde::Deserialize;

use crate::log::damage::has_cut;
use crate::log::entry::entry_path;
use crate::log::listing::{Kind, Log, LogFile};
use crate::snapshot::ledger::log_of;
use crate::snapshot::table::Snapshot;
use crate::snapshot::{branching, pins};

const DAY_MS: i64 = 24 * 60 * 60 * 1000;
/// Files that are removed with one request.
const BATCH: usize = 1000;
/// Files that are removed after one checkpoint, because a step waits for it. The next one goes on.
const MOST_FILES: usize = 10_000;
/// Checkpoints that name further files have little else in them. A step waits while they are read.
const MOST_CHECKPOINTS: usize = 1000;
const MOST_BYTES: u64 = 256 << 20;
const SIDECARS: &str = "_delta_log/_sidecars";
/// After so many checkpoints the log is looked through anyway: one clean-up may have left files for the next.
const LOOK_EVERY: i64 = 50;

/// Whether something may have expired since the checkpoint before that of `version`, which was `interval` versions earlier. A look
/// through the log takes longer with each of its files, and the writer waits for it.
///
/// # Errors
/// The store's class.
pub(crate) async fn is_due(table: &Snapshot, version: i64, interval: i64) -> Result<bool> {
    let Some(kept) = table.keeps_log() else { return Ok(false) };
    if version % interval.saturating_mul(LOOK_EVERY) < interval {
        return Ok(true);
    }
    let root = table.stores().rooted(table.location())?;
    let last = if_there(root.head(&entry_path(version - interval)).await)?;
    let now_ms = Utc::now().timestamp_millis();
    Ok(last.is_none_or(|last| expired_until(kept, last.last_modified.timestamp_millis()) < expired_until(kept, now_ms)))
}

/// At this time, what was written before that moment has expired. The moment changes once a day.
fn expired_until(kept: Duration, now_ms: i64) -> i64 {
    let kept_ms = i64::try_from(kept.as_millis()).unwrap_or(i64::MAX);
    now_ms.saturating_sub(kept_ms).div_euclid(DAY_MS).saturating_mul(DAY_MS)
}

/// Removes what the table does not want to keep of its log; a number of files.
///
/// # Errors
/// The store's class. What was removed by then is not needed in any case.
pub(crate) async fn remove_expired(table: &Snapshot) -> Result<usize> {
    let Some(kept) = table.keeps_log() else { return Ok(0) };
    let moment_ms = expired_until(kept, Utc::now().timestamp_millis());
    let root = table.stores().rooted(table.location())?;
    // Nothing has expired while the first entry has not, and a job that keeps running fills a young log quickly.
    let first = if_there(root.head(&entry_path(0)).await)?;
    if first.is_some_and(|first| first.last_modified.timestamp_millis() > moment_ms) {
        return Ok(0);
    }
    let log = oldest_files(table, root.as_ref(), moment_ms).await?;
    let pinned = Box::pin(pins::all(table)).await?.first().map(|(_, version)| *version);
    let forks = Box::pin(branching::forks(table)).await?;
    let bases = forks.iter().map(|fork| fork.first_version - 1).filter(|version| *version >= 0);
    let mut expired: Vec<&LogFile> = log.expired(moment_ms, bases.chain(pinned).min());
    let last = expired.last().map(|file| file.version);
    if let Some(last) = last
        && !Box::pin(is_whole(root.as_ref(), log.checkpoint_after(last))).await?
    {
        // The versions behind it are read from the files before it, until a later checkpoint is old enough.
        return Ok(0);
    }
    expired.truncate(MOST_FILES);
    let paths: Vec<Path> = expired.iter().map(|file| file.path.clone()).collect();
    let mut count = remove_objects(root.as_ref(), paths).await?;
    if expired.iter().any(|file| matches!(file.kind, Kind::Checkpoint { .. })) {
        count += remove_sidecars(table, root.as_ref(), moment_ms).await?;
    }
    Ok(count)
}

/// Whether these files of a checkpoint are there, and none is cut off.
async fn is_whole(root: &dyn ObjectStore, paths: Vec<Path>) -> Result<bool> {
    let mut files = Vec::with_capacity(paths.len());
    for path in paths {
        let Some(found) = if_there(root.head(&path).await)? else { return Ok(false) };
        files.push((path, found.size));
    }
    Ok(!has_cut(root, &files).await?)
}

/// The files of the log up to the first commit after this moment, where the store lists them in order; else all.
async fn oldest_files(table: &Snapshot, root: &dyn ObjectStore, moment_ms: i64) -> Result<Log> {
    let mut listed = root.list(Some(&Path::from("_delta_log")));
    let (mut files, mut last) = (Vec::new(), Path::default());
    let mut is_in_order = table.location().scheme() != "file";
    while let Some(file) = listed.try_next().await? {
        is_in_order &= last <= file.location;
        last = file.location.clone();
        let Some(file) = LogFile::of(file) else { continue };
        let is_later = file.kind == Kind::Entry && file.modified_ms > moment_ms;
        files.push(file);
        if is_in_order && is_later {
            break;
        }
    }
    Ok(Log::new(files))
}

/// Removes the further files of checkpoints that none names which is still there.
async fn remove_sidecars(table: &Snapshot, root: &dyn ObjectStore, moment_ms: i64) -> Result<usize> {
    let listed: Vec<ObjectMeta> = root.list(Some(&Path::from(SIDECARS))).try_collect().await?;
    let is_old = |file: &ObjectMeta| file.last_modified.timestamp_millis() < moment_ms;
    let mut old: Vec<Path> = listed.into_iter().filter(is_old).map(|file| file.location).collect();
    if old.is_empty() {
        return Ok(0);
    }
    let mut named = BTreeSet::new();
    let (log, mut read) = (log_of(table).await?, 0_u64);
    let too_many = || tracing::debug!(table = %table.location(), "too many checkpoints to look for what they name");
    if log.checkpoint_files().count() > MOST_CHECKPOINTS {
        too_many();
        return Ok(0);
    }
    for checkpoint in log.checkpoint_files() {
        // Another clean-up was faster.
        let Some(found) = if_there(root.get(&checkpoint.path).await)? else { continue };
        read = read.saturating_add(found.meta.size);
        if read > MOST_BYTES {
            too_many();
            return Ok(0);
        }
        let is_json = checkpoint.path.extension() == Some("json");
        let bytes = found.bytes().await?;
        let names = tokio::task::spawn_blocking(move || if is_json { of_json(&bytes) } else { of_parquet(bytes) });
        named.extend(names.await.map_err(|error| EngineError::internal(error.to_string()))??);
    }
    old.retain(|path| path.filename().is_some_and(|name| !named.contains(name)));
    remove_objects(root, old).await
}

/// The names of the further files of a checkpoint.
fn of_json(checkpoint: &[u8]) -> Result<Vec<String>> {
    #[derive(Deserialize)]
    struct Line {
        sidecar: Option<Sidecar>,
    }
    #[derive(Deserialize)]
    struct Sidecar {
        path: String,
    }
    let mut names = Vec::new();
    for line in checkpoint.split(|byte| *byte == b'\n').filter(|line| !line.trim_ascii().is_empty()) {
        let line: Line = serde_json::from_slice(line)
            .map_err(|error| EngineError::internal(format!("a checkpoint does not parse: {error}")))?;
        names.extend(line.sidecar.map(|sidecar| file_name(&sidecar.path)));
    }
    Ok(names)
}

fn of_parquet(checkpoint: Bytes) -> Result<Vec<String>> {
    let reader = ParquetRecordBatchReaderBuilder::try_new(checkpoint)?;
    let mask = ProjectionMask::columns(reader.parquet_schema(), ["sidecar.path"]);
    let mut names = Vec::new();
    for batch in reader.with_projection(mask).build()? {
        let batch = batch?;
        let sidecars = batch.column_by_name("sidecar").and_then(|column| column.as_struct_opt());
        let Some(paths) = sidecars.and_then(|sidecars| sidecars.column_by_name("path")) else { continue };
        let paths = cast(paths, &DataType::Utf8)?;
        names.extend(paths.as_string::<i32>().iter().flatten().map(file_name));
    }
    Ok(names)
}

fn file_name(path: &str) -> String {
    path.rsplit('/').next().unwrap_or_default().to_owned()
}

/// Removes files, in batches of which each is done before the next begins: what stays after a fault is the end of the log.
///
/// # Errors
/// The store's class. That others were faster is no fault.
pub async fn remove_objects(root: &dyn ObjectStore, paths: Vec<Path>) -> Result<usize> {
    for batch in paths.chunks(BATCH) {
        let batch: Vec<_> = batch.iter().cloned().map(Ok).collect();
        let mut removed = root.delete_stream(stream::iter(batch).boxed());
        while let Some(outcome) = removed.next().await {
            if_there(outcome)?;
        }
    }
    Ok(paths.len())
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;
    use std::time::SystemTime;

    use arrow::array::{ArrayRef, StringArray, StructArray};
    use arrow::datatypes::{Field, Schema};
    use arrow::record_batch::RecordBatch;
    use parquet::arrow::ArrowWriter;

    use super::*;
    use crate::tests::{Lake, lake};
    use crate::{DeltaTable, NewTable, checkpoint_if_due};

    const ROWS: &str = "SELECT value AS n FROM generate_series(1, 10)";

    /// A table with so many commits after its first one, each `days` older than the next, and the last one of today.
    async fn aged(lake: &Lake, properties: &[(&str, &str)], commits: i64, days: u64) -> Snapshot {
        let new = NewTable {
            name: "t".to_owned(),
            schema: Arc::new(Schema::new(vec![Field::new("n", DataType::Int64, true)])),
            partition_by: Vec::new(),
            properties: properties.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect(),
        };
        let mut table = DeltaTable::create(&lake.stores, &lake.location("t"), &new).await.unwrap();
        for version in 1..=commits {
            table = lake.append("t", version, ROWS).await;
            if version < commits {
                checkpoint_if_due(&table, version).await;
            }
        }
        for version in 0..=commits {
            let file = lake.path("t").join(format!("_delta_log/{version:020}.json"));
            let age = Duration::from_secs(u64::try_from(commits - version).unwrap() * days * 86_400);
            fs::File::options().append(true).open(file).unwrap().set_modified(SystemTime::now() - age).unwrap();
        }
        table
    }

    fn names(lake: &Lake) -> Vec<String> {
        let files = fs::read_dir(lake.path("t/_delta_log")).unwrap();
        let mut names: Vec<String> = files.map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
        names.retain(|name| !name.starts_with('_'));
        names.sort();
        names
    }

    #[tokio::test]
    async fn a_checkpoint_takes_away_what_has_expired_before_the_one_that_kept_versions_need() {
        let lake = lake(1);
        let keeps_a_week = [("delta.checkpointInterval", "2"), ("delta.logRetentionDuration", "interval 7 days")];
        let table = aged(&lake, &keeps_a_week, 8, 3).await;
        let before = names(&lake);
        assert!(is_due(&table, 8, 2).await.unwrap());
        assert!(checkpoint_if_due(&table, 8).await);
        let after = names(&lake);
        // A week ago, the table had version 5, which takes the checkpoint of version 4.
        assert_eq!(after[0], "00000000000000000004.checkpoint.parquet", "{before:?}");
        assert_eq!(after.iter().filter(|name| name.ends_with(".json")).count(), 5, "{after:?}");
        assert_eq!(log_of(&table).await.unwrap().oldest(), Some(4));
        assert_eq!(lake.query(&table.as_of(5).await.unwrap(), "SELECT count(*) FROM t").await, ["50"]);
        assert_eq!(lake.query(&lake.open("t").await, "SELECT count(*) FROM t").await, ["80"]);
        assert_eq!(remove_expired(&table).await.unwrap(), 0, "a repeat");
    }

    #[tokio::test]
    async fn nothing_expires_in_favour_of_a_checkpoint_that_is_cut_off() {
        let lake = lake(1);
        let keeps_a_week = [("delta.checkpointInterval", "2"), ("delta.logRetentionDuration", "interval 7 days")];
        let table = aged(&lake, &keeps_a_week, 8, 3).await;
        fs::write(lake.path("t/_delta_log/00000000000000000004.checkpoint.parquet"), "PAR1").unwrap();
        assert_eq!(remove_expired(&table).await.unwrap(), 0);
        assert_eq!(lake.query(&table.as_of(5).await.unwrap(), "SELECT count(*) FROM t").await, ["50"]);
    }

    #[tokio::test]
    async fn nothing_else_is_read_while_the_first_entry_has_not_expired() {
        let lake = lake(1);
        let table = aged(&lake, &[("delta.logRetentionDuration", "interval 7 days")], 1, 0).await;
        // A look through the log goes on to the pins, and fails at this one.
        let folder = lake.path("t/_lake/pins").join(table.id());
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("close.json"), "damaged").unwrap();
        assert_eq!(remove_expired(&table).await.unwrap(), 0);

        let first = fs::File::options().append(true).open(lake.path("t/_delta_log/00000000000000000000.json"));
        first.unwrap().set_modified(SystemTime::now() - Duration::from_secs(9 * 86_400)).unwrap();
        let failed = remove_expired(&table).await.unwrap_err();
        assert!(failed.to_string().contains("pin 'close'"), "{failed}");
    }

    #[tokio::test]
    async fn the_log_of_a_pinned_version_does_not_expire() {
        let lake = lake(1);
        let keeps_a_week = [("delta.checkpointInterval", "2"), ("delta.logRetentionDuration", "interval 7 days")];
        let table = aged(&lake, &keeps_a_week, 8, 3).await;
        let name: lake_job::PinName = "close".parse().unwrap();
        pins::add(&table, name, 3).await.unwrap();
        remove_expired(&table).await.unwrap();
        assert_eq!(log_of(&table).await.unwrap().oldest(), Some(2));
        assert_eq!(lake.query(&table.as_of(3).await.unwrap(), "SELECT count(*) FROM t").await, ["30"]);
        pins::remove(&table, name).await.unwrap();
        remove_expired(&table).await.unwrap();
        assert_eq!(log_of(&table).await.unwrap().oldest(), Some(4));
    }

    #[tokio::test]
    async fn the_log_is_not_looked_through_again_on_the_same_day_unless_much_was_written() {
        let lake = lake(1);
        let table = aged(&lake, &[], 2, 0).await;
        let due = [is_due(&table, 2, 1).await.unwrap(), is_due(&table, LOOK_EVERY, 1).await.unwrap()];
        assert_eq!(due, [false, true]);
    }

    #[tokio::test]
    async fn a_log_stays_whole_where_its_table_wants_that() {
        for (property, is_cleaned) in [
            (("delta.enableExpiredLogCleanup", "true"), true),
            (("delta.enableExpiredLogCleanup", "false"), false),
            // No duration, as months and years differ in length.
            (("delta.logRetentionDuration", "interval 9 years"), false),
        ] {
            let lake = lake(1);
            let table = aged(&lake, &[("delta.checkpointInterval", "1"), property], 4, 20).await;
            assert_eq!(remove_expired(&table).await.unwrap() > 0, is_cleaned, "{property:?}");
        }
    }

    #[test]
    fn further_files_of_checkpoints_are_found_in_both_formats() {
        let text =
            b"{\"checkpointMetadata\":{\"version\":3}}\n{\"sidecar\":{\"path\":\"a.parquet\",\"sizeInBytes\":1}}\n";
        assert_eq!(of_json(text).unwrap(), ["a.parquet"]);
        let paths: ArrayRef = Arc::new(StringArray::from(vec![Some("_sidecars/b.parquet"), None]));
        let sidecars = StructArray::from(vec![(Arc::new(Field::new("path", DataType::Utf8, true)), paths)]);
        let batch = RecordBatch::try_from_iter([("sidecar", Arc::new(sidecars) as ArrayRef)]).unwrap();
        let mut written = Vec::new();
        let mut writer = ArrowWriter::try_new(&mut written, batch.schema(), None).unwrap();
        writer.write(&batch).unwrap();
        writer.close().unwrap();
        assert_eq!(of_parquet(written.into()).unwrap(), ["b.parquet"]);
    }
}
