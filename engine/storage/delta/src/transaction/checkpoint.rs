//! Checkpoints of the log, so that opening a table does not read every entry. Edge.

mod tombstones;

use delta_kernel::checkpoint::{CheckpointSpec, V2CheckpointConfig};
use delta_kernel::table_features::TableFeature;
use delta_kernel::table_properties::CheckpointPolicy;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::if_there;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};

use super::expire::{is_due, remove_expired, remove_objects};
use crate::log::entry::{Mark, find};
use crate::snapshot::table::{Snapshot, kernel_permit};

const DEFAULT_INTERVAL: i64 = 10;
/// A checkpoint names all files. Each commit pays for so many of them.
const FILES_OF_A_COMMIT: i64 = 2_000;
/// Readers go through so many entries after a checkpoint at most.
const LONGEST_INTERVAL: i64 = 500;

/// Writes a checkpoint of `version` when one is due by the table's `delta.checkpointInterval`, or by its number of files without
/// that, and removes what has expired of the log then. A checkpoint is only a shortcut: failures are logged and nothing else.
/// Returns whether one was written.
pub async fn checkpoint_if_due(snapshot: &Snapshot, version: i64) -> bool {
    let Some(interval) = due_after(snapshot, version) else { return false };
    if let Err(error) = Box::pin(write_checked(snapshot, version)).await {
        tracing::warn!(table = %snapshot.location(), version, %error, "checkpoint was not written");
        return false;
    }
    let cleaning = async {
        // A branch needs all of its entries to be published.
        let is_due = snapshot.stores().branch().is_none() && is_due(snapshot, version, interval).await?;
        if is_due { remove_expired(snapshot).await } else { Ok(0) }
    };
    match Box::pin(cleaning).await {
        Ok(0) => {}
        Ok(files) => tracing::info!(table = %snapshot.location(), files, "expired files of the log removed"),
        Err(error) => tracing::warn!(table = %snapshot.location(), %error, "the log was not cleaned up"),
    }
    true
}

/// Whether [`checkpoint_if_due`] has something to do.
pub fn wants_checkpoint(snapshot: &Snapshot, version: i64) -> bool {
    due_after(snapshot, version).is_some()
}

/// The versions since the last checkpoint, if `version` gets one.
fn due_after(snapshot: &Snapshot, version: i64) -> Option<i64> {
    let named: Option<i64> = snapshot.properties().get("delta.checkpointInterval").and_then(|text| text.parse().ok());
    let named = named.filter(|interval| *interval > 0);
    if snapshot.stores().staged().is_some() || version == 0 || version % named.unwrap_or(DEFAULT_INTERVAL) != 0 {
        return None;
    }
    named.or_else(|| due_by_size(version, snapshot.last_checkpoint()))
}

/// The same for a tenth version of a table that names no interval. `last` is the version of its last checkpoint, and the files in
/// that. A large table that has missed a checkpoint gets one ten versions later.
fn due_by_size(version: i64, last: Option<(i64, i64)>) -> Option<i64> {
    let Some((last, files)) = last else { return Some(DEFAULT_INTERVAL) };
    let interval = (files / FILES_OF_A_COMMIT).min(LONGEST_INTERVAL);
    if interval <= DEFAULT_INTERVAL {
        return Some(DEFAULT_INTERVAL);
    }
    Some(version.saturating_sub(last)).filter(|since| *since >= interval)
}

/// The writer of the version may have gone on long ago, and have removed the table since.
async fn write_checked(snapshot: &Snapshot, version: i64) -> Result<()> {
    let root = snapshot.stores().rooted(snapshot.location())?;
    let entry = find(root.as_ref(), version).await?;
    if snapshot.location().scheme() == "file" {
        // Hadoop's checksum of the old hint would make the new one unreadable for Spark.
        if_there(root.delete(&Path::from("_delta_log/._last_checkpoint.crc")).await)?;
    }
    write(snapshot, version).await?;
    keep_if_same(root.as_ref(), version, entry).await
}

/// Takes back the checkpoint of `version` unless that still has this entry: a new table in the folder would be read as the old one.
async fn keep_if_same(root: &dyn ObjectStore, version: i64, entry: Option<Mark>) -> Result<()> {
    if entry.is_none() || find(root, version).await? == entry {
        return Ok(());
    }
    // Readers fail on a hint whose checkpoint is gone.
    for name in ["_last_checkpoint".to_owned(), format!("{version:020}.checkpoint.parquet")] {
        remove_objects(root, vec![Path::from(format!("_delta_log/{name}"))]).await?;
    }
    Err(EngineError::not_found(ErrorCode::Table, "the table was removed meanwhile"))
}

async fn write(snapshot: &Snapshot, version: i64) -> Result<()> {
    let mut root = snapshot.location().clone();
    root.set_path(&format!("{}/", root.path()));
    let (engine, store) = (snapshot.engine(), snapshot.stores().rooted(snapshot.location())?);
    let version = u64::try_from(version).map_err(|error| EngineError::internal(error.to_string()))?;
    let _permit = kernel_permit(snapshot.location()).await;
    let written = tokio::task::spawn_blocking(move || {
        let kernel = delta_kernel::Snapshot::builder_for(root).at_version(version).build(engine.as_ref())?;
        if kernel.log_segment().checkpoint_version == Some(version) {
            return Ok(());
        }
        if !kernel.table_configuration().is_feature_supported(&TableFeature::V2Checkpoint) {
            return tombstones::write_apart(kernel, engine.as_ref(), store);
        }
        kernel.checkpoint(engine.as_ref(), spec(&kernel).as_ref()).map(|_| ())
    });
    let written = written.await.map_err(|error| EngineError::internal(error.to_string()))?;
    written.map_err(|error| deltalake_core::DeltaTableError::from(error).into())
}

/// Names of data files are in files of their own where the table wants that, so that readers take several of them at once;
/// `None` = all is in one file. The table has the feature `v2Checkpoint`.
fn spec(table: &delta_kernel::Snapshot) -> Option<CheckpointSpec> {
    let is_wanted = table.table_properties().checkpoint_policy == Some(CheckpointPolicy::V2);
    let apart = V2CheckpointConfig::WithSidecar { file_actions_per_sidecar_hint: None };
    is_wanted.then_some(CheckpointSpec::V2(apart))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Schema};

    use super::*;
    use crate::log::replay::Removed;
    use crate::tests::lake;
    use crate::{Change, DeltaTable, NewTable};

    #[test]
    fn checkpoints_are_further_apart_with_more_files() {
        let next = |files: i64| {
            (101_i64..).map(|tenth| tenth * 10).find(|version| due_by_size(*version, Some((1_000, files))).is_some())
        };
        for (files, expected) in [(-1, 1_010), (20_000, 1_010), (50_000, 1_030), (1_000_000, 1_500), (i64::MAX, 1_500)]
        {
            assert_eq!(next(files), Some(expected), "{files}");
        }
        assert_eq!(due_by_size(1_510, Some((1_000, 1_000_000))), Some(510), "one was missed");
        assert_eq!(due_by_size(10, None), Some(10));
    }

    #[tokio::test]
    async fn the_last_checkpoint_says_how_large_a_table_is() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let table = lake.append("t", 1, "SELECT CAST(1 AS BIGINT) AS n").await;
        assert_eq!(table.last_checkpoint(), None);
        write(&table, 1).await.unwrap();
        let small = lake.open("t").await;
        assert!(matches!(small.last_checkpoint(), Some((1, 1..10))) && wants_checkpoint(&small, 10));
        fs::write(lake.path("t/_delta_log/_last_checkpoint"), r#"{"version":1,"size":100000}"#).unwrap();
        let large = lake.open("t").await;
        assert_eq!([10, 50, 55, 60].map(|version| wants_checkpoint(&large, version)), [false, false, false, true]);
    }

    #[tokio::test]
    async fn a_late_checkpoint_does_not_stay_in_a_table_that_was_made_anew() {
        let (lake, columns) = (lake(1), [("n", DataType::Int64)]);
        lake.create("t", &columns, &[]).await;
        let old = lake.append("t", 1, "SELECT CAST(1 AS BIGINT) AS n").await;
        let root = lake.stores.rooted(old.location()).unwrap();
        let entry = find(root.as_ref(), 1).await.unwrap();
        write_checked(&old, 1).await.unwrap();
        fs::rename(lake.path("t"), lake.path("old")).unwrap();
        let new = lake.create("t", &columns, &[]).await;
        for name in ["_last_checkpoint", "00000000000000000001.checkpoint.parquet"] {
            fs::copy(lake.path("old/_delta_log").join(name), lake.path("t/_delta_log").join(name)).unwrap();
        }
        assert!(keep_if_same(root.as_ref(), 1, entry).await.is_err());
        let found = lake.open("t").await;
        assert_eq!((found.id(), found.version()), (new.id(), 0));
    }

    #[tokio::test]
    async fn data_files_are_named_beside_the_checkpoint_where_the_table_wants_that() {
        let lake = lake(1);
        let properties = [("delta.checkpointPolicy", "v2"), ("delta.checkpointInterval", "2")];
        let new = NewTable {
            name: "t".to_owned(),
            schema: Arc::new(Schema::new(vec![Field::new("n", DataType::Int64, true)])),
            partition_by: Vec::new(),
            properties: properties.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        };
        DeltaTable::create(&lake.stores, &lake.location("t"), &new).await.unwrap();
        lake.append("t", 1, "SELECT value AS n FROM generate_series(1, 10)").await;
        let table = lake.put("t", Change::overwrite(), 2, "SELECT CAST(1 AS BIGINT) AS n").await;
        assert!(checkpoint_if_due(&table, 2).await);
        let log = lake.path("t/_delta_log");
        assert_eq!(fs::read_dir(log.join("_sidecars")).unwrap().count(), 1);
        // What is known from the checkpoint only.
        for version in 0..2 {
            fs::remove_file(log.join(format!("{version:020}.json"))).unwrap();
        }
        let table = lake.append("t", 3, "SELECT CAST(2 AS BIGINT) AS n").await;
        assert_eq!(lake.query(&table, "SELECT n FROM t ORDER BY n").await, ["1", "2"]);
        let count = |count: &mut usize, _: &Removed| {
            *count += 1;
            Ok(())
        };
        assert_eq!(table.fold_removed(0, count).await.unwrap(), 1, "files that a vacuum has to keep");
    }
}
