//! What is wrong with a log that the kernel cannot read: it tells neither the file nor the line. Edge: reads the log,
//! after a failure or before a checkpoint is relied on.

use std::collections::BTreeMap;

use deltalake_core::DeltaTableError;
use futures::TryStreamExt;
use lake_engine_base::error::{find_classed, words};
use lake_engine_base::{EngineError, ErrorCode};
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt};
use serde::Deserialize;

use super::entry;
use super::entry::DAMAGED;
use super::listing::{Kind, kind_of};
use crate::schema::protocol::Protocol;

/// How a Parquet file begins and ends.
const MAGIC: &[u8] = b"PAR1";
/// Magic, length of the footer and magic again: no Parquet file is smaller.
const SMALLEST_PARQUET_BYTES: u64 = 12;

/// The error behind `doing`, such as opening a table, whose log is below `root`: the store's when it does not answer,
/// else `internal`, with the file that is damaged when there is one.
pub(crate) async fn explained(root: &dyn ObjectStore, doing: &str, error: DeltaTableError) -> EngineError {
    let (classed, said) = (find_classed(&error), words::of_delta(&error));
    if let Some(classed) = classed.filter(|classed| classed.kind() != ErrorCode::BadFile) {
        return classed.within(doing);
    }
    // Only to say more: a store that fails now has not made the log unreadable.
    let damage = find(root).await.ok().flatten();
    match damage {
        Some(damage) => EngineError::new(ErrorClass::Internal, DAMAGED, damage).within(doing),
        None => EngineError::new(ErrorClass::Internal, "delta", said).within(doing),
    }
}

/// The first file that cannot be read among those that make up the newest version, and why.
async fn find(root: &dyn ObjectStore) -> lake_engine_base::Result<Option<String>> {
    let files: Vec<ObjectMeta> = root.list(Some(&Path::from("_delta_log"))).try_collect().await?;
    let mut commits: BTreeMap<i64, &ObjectMeta> = BTreeMap::new();
    let mut checkpoints: BTreeMap<i64, Vec<&ObjectMeta>> = BTreeMap::new();
    for file in &files {
        match kind_of(&file.location) {
            Some((version, Kind::Entry)) => _ = commits.insert(version, file),
            Some((version, Kind::Checkpoint { .. })) if file.location.extension() == Some("parquet") => {
                checkpoints.entry(version).or_default().push(file);
            }
            _ => {}
        }
    }
    let mut next = 0;
    if let Some((version, parts)) = checkpoints.last_key_value() {
        for part in parts {
            if let Some(why) = parquet_damage(root, &part.location, part.size).await? {
                return Ok(Some(format!("its log is damaged: '{}' {why}", part.location)));
            }
        }
        next = version + 1;
    }
    for (version, file) in commits.range(next..) {
        if *version != next {
            let missing = entry::entry_path(next);
            return Ok(Some(format!("its log is damaged: '{missing}' is missing")));
        }
        next += 1;
        let body = root.get(&file.location).await?.bytes().await?;
        if body.trim_ascii().is_empty() {
            return Ok(Some(format!("its log is damaged: '{}' is empty", file.location)));
        }
        let metadata = match entry::parse(&body) {
            Ok(entry) => entry.metadata,
            Err(error) => return Ok(Some(format!("its log is damaged: '{}' {error}", file.location))),
        };
        let is_missing =
            |key: &&str| metadata.as_ref().is_some_and(|found| found.get(*key).is_none_or(serde_json::Value::is_null));
        if let Some(key) = ["schemaString", "id", "format", "partitionColumns"].into_iter().find(is_missing) {
            return Ok(Some(format!("its log is damaged: the metadata in '{}' has no {key}", file.location)));
        }
    }
    Ok(None)
}

/// The damaged files of the last checkpoints up to version `until`, back to one that is whole, and the newest version among them.
/// `None` when the last checkpoint is whole.
pub(crate) async fn cut_checkpoints(
    root: &dyn ObjectStore,
    until: Option<u64>,
) -> lake_engine_base::Result<Option<(u64, Vec<Path>)>> {
    let files: Vec<ObjectMeta> = root.list(Some(&Path::from("_delta_log"))).try_collect().await?;
    let mut checkpoints: BTreeMap<u64, Vec<ObjectMeta>> = BTreeMap::new();
    for file in files {
        if let Some((version, Kind::Checkpoint { .. })) = kind_of(&file.location)
            && until.is_none_or(|until| version.unsigned_abs() <= until)
        {
            checkpoints.entry(version.unsigned_abs()).or_default().push(file);
        }
    }
    let newest = checkpoints.keys().next_back().copied();
    let mut cut = Vec::new();
    while let Some((_, parts)) = checkpoints.pop_last() {
        let before = cut.len();
        for part in parts {
            if is_cut(root, &part.location, part.size).await? {
                cut.push(part.location);
            }
        }
        if cut.len() == before {
            break;
        }
    }
    Ok(newest.filter(|_| !cut.is_empty()).map(|newest| (newest, cut)))
}

/// The version that `_last_checkpoint` names, with that file as the only one to pass over. `None` when it cannot be read.
pub(crate) async fn hinted_checkpoint(root: &dyn ObjectStore) -> Option<(u64, Vec<Path>)> {
    let path = Path::from("_delta_log/_last_checkpoint");
    let body = root.get(&path).await.ok()?.bytes().await.ok()?;
    let hint: serde_json::Value = serde_json::from_slice(&body).ok()?;
    Some((hint.get("version")?.as_u64()?, vec![path]))
}

/// Whether one of these files of a checkpoint, each with its size, is empty or cut off.
pub(crate) async fn has_cut(root: &dyn ObjectStore, files: &[(Path, u64)]) -> lake_engine_base::Result<bool> {
    for (path, size) in files {
        if is_cut(root, path, *size).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn is_cut(root: &dyn ObjectStore, path: &Path, size: u64) -> lake_engine_base::Result<bool> {
    if path.extension() == Some("json") {
        return Ok(size == 0);
    }
    Ok(parquet_damage(root, path, size).await?.is_some())
}

/// The protocol that the log names last, as far as its entries tell.
pub(crate) async fn protocol(root: &dyn ObjectStore) -> lake_engine_base::Result<Option<Protocol>> {
    let files: Vec<ObjectMeta> = root.list(Some(&Path::from("_delta_log"))).try_collect().await?;
    let is_entry = |file: &&ObjectMeta| kind_of(&file.location).is_some_and(|(_, kind)| kind == Kind::Entry);
    let mut entries: Vec<&ObjectMeta> = files.iter().filter(is_entry).collect();
    entries.sort_by(|one, other| other.location.cmp(&one.location));
    for file in entries {
        let body = root.get(&file.location).await?.bytes().await?;
        let lines = body.split(|byte| *byte == b'\n').rev();
        let mut found = lines.filter_map(|line| serde_json::from_slice::<Line>(line).ok()?.protocol);
        if let Some(protocol) = found.next() {
            return Ok(Some(protocol));
        }
    }
    Ok(None)
}

/// Of a line of the log, the protocol.
#[derive(Deserialize)]
struct Line {
    protocol: Option<Protocol>,
}

/// Why the file is not a whole Parquet file, as far as its ends tell.
async fn parquet_damage(
    root: &dyn ObjectStore,
    path: &Path,
    size: u64,
) -> lake_engine_base::Result<Option<&'static str>> {
    if size < SMALLEST_PARQUET_BYTES {
        return Ok(Some("is cut off"));
    }
    let end = root.get_range(path, size - MAGIC.len() as u64..size).await?;
    Ok((end != MAGIC).then_some("is cut off, or not a Parquet file"))
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;
    use crate::tests::{Lake, lake};
    use crate::{DeltaTable, Snapshot, checkpoint_if_due};

    async fn three_commits(lake: &Lake) -> Snapshot {
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        for run in 1..3 {
            lake.append("t", run, "SELECT value AS n FROM generate_series(1, 3)").await;
        }
        lake.append("t", 3, "SELECT value AS n FROM generate_series(1, 3)").await
    }

    async fn error_of(lake: &Lake) -> EngineError {
        let error = DeltaTable::open(&lake.stores, &lake.location("t")).await.unwrap_err();
        let text = error.to_string();
        assert_eq!((error.class(), error.code()), (ErrorClass::Internal, DAMAGED), "{text}");
        assert!(!text.contains('\n') && text.contains(lake.location("t").as_str()), "{text}");
        assert!(text.len() < 400, "{text}");
        error
    }

    #[tokio::test]
    async fn a_damaged_commit_is_one_line_with_table_file_and_line() {
        let lake = lake(1);
        let opened = three_commits(&lake).await;
        let entry = lake.path("t/_delta_log/00000000000000000003.json");
        let whole = std::fs::read_to_string(&entry).unwrap();
        std::fs::write(&entry, whole.replacen("{\"txn\"", "{\"txn", 1)).unwrap();
        let text = error_of(&lake).await.to_string();
        assert!(text.contains("'_delta_log/00000000000000000003.json' line 2, "), "{text}");
        // A reader that has the table open already meets it when it reads the files.
        let read = opened.live_files().await.unwrap_err();
        assert_eq!(read.code(), DAMAGED, "{read}");
        assert!(read.to_string().contains("00000000000000000003.json"), "{read}");

        std::fs::write(&entry, whole.get(..whole.len() / 2).unwrap()).unwrap();
        assert!(error_of(&lake).await.to_string().contains("00000000000000000003.json"));
    }

    #[tokio::test]
    async fn a_commit_that_is_missing_is_named() {
        let lake = lake(1);
        three_commits(&lake).await;
        std::fs::remove_file(lake.path("t/_delta_log/00000000000000000002.json")).unwrap();
        let text = error_of(&lake).await.to_string();
        assert!(text.contains("'_delta_log/00000000000000000002.json' is missing"), "{text}");
    }

    #[tokio::test]
    async fn a_checkpoint_that_is_cut_off_is_named_when_the_log_has_no_other_way() {
        let lake = lake(1);
        let mut snapshot = lake.create("t", &[("n", DataType::Int64)], &[]).await;
        for run in 1..=10 {
            snapshot = lake.append("t", run, "SELECT CAST(1 AS BIGINT) AS n").await;
        }
        assert!(checkpoint_if_due(&snapshot, 10).await);
        let checkpoint = lake.path("t/_delta_log/00000000000000000010.checkpoint.parquet");
        let bytes = std::fs::read(&checkpoint).unwrap();
        std::fs::write(&checkpoint, &bytes[..bytes.len() / 2]).unwrap();
        std::fs::remove_file(lake.path("t/_delta_log/00000000000000000000.json")).unwrap();
        let text = error_of(&lake).await.to_string();
        assert!(text.contains("00000000000000000010.checkpoint.parquet' is cut off"), "{text}");
    }
}
