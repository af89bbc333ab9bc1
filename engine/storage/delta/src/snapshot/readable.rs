//! How far back a table can be read, found with few requests however long its log is. Edge: reads the log.
//!
//! No version is opened: that costs all its files, and all entries since the checkpoint before it. Entries say enough. When a
//! file is gone that a commit has removed, the version before it cannot be read; when one is gone that it has added, its own
//! cannot. VACUUM removes what was removed before some moment, so a search by halves finds the end of such losses.

use std::ops::RangeInclusive;

use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::Result;

use super::entries::beginning;
use super::ledger::log_of;
use super::pins;
use super::table::Snapshot;
use super::versions::{gone, oldest};
use crate::log::entry::find;
use crate::log::file_objects::objects;
use crate::log::mentions::Mention;

/// Commits in a row that one look takes in. Of a table with no more versions, each is looked at.
pub(crate) const WINDOW: i64 = 32;
/// Of the files that the commits of one look have removed, so many are asked for, and as many of those that they have added.
const FILES_OF_A_LOOK: usize = 128;
/// Entries that are read at once.
const ENTRIES_AT_ONCE: usize = 16;

/// The version from which on all can be read: the log has them, and their data files are there. What the VACUUM of another
/// program has removed is found by samples, so that the loss of single files may be missed.
///
/// # Errors
/// The store's class.
pub async fn readable_since(table: &Snapshot) -> Result<i64> {
    let (logged, mut readable) = (logged_since(table).await?, table.version());
    let mut first = logged.max(Box::pin(pins::gap_end(table)).await?).min(readable);
    // It begins at the newest versions: a table that was restored may have the files of a very old one.
    let mut stride = WINDOW;
    while first < readable {
        let low = (readable - stride).max(first);
        match end_of_losses(table, low..=(low + WINDOW).min(readable)).await?.filter(|end| *end > low) {
            None => {
                readable = low;
                stride *= 2;
            }
            Some(end) => {
                first = end.min(readable);
                stride = ((readable - first) / 2).max(WINDOW);
            }
        }
    }
    Ok(readable)
}

/// The oldest version that the log has. A clean-up begins with the first entry, so a log that has this one is not listed.
async fn logged_since(table: &Snapshot) -> Result<i64> {
    let root = table.stores().rooted(table.location())?;
    if find(root.as_ref(), 0).await?.is_some() {
        return Ok(0);
    }
    Ok(oldest(table, &log_of(table).await?))
}

/// The version after the last one of which these commits show that it cannot be read.
async fn end_of_losses(table: &Snapshot, versions: RangeInclusive<i64>) -> Result<Option<i64>> {
    let files = FILES_OF_A_LOOK / versions.clone().count().max(1);
    let table = table.clone();
    let look = move |version: i64| {
        let table = table.clone();
        async move {
            match Box::pin(loss(&table, version, files)).await {
                // It names a file that cannot be reached from here.
                Err(error) if !error.is_transient() => Ok(Some(version)),
                found => found,
            }
        }
    };
    let mut looked = stream::iter(versions.rev()).map(look).buffered(ENTRIES_AT_ONCE).boxed();
    while let Some(end) = looked.try_next().await? {
        if end.is_some() {
            return Ok(end);
        }
    }
    Ok(None)
}

/// The same for one commit, by so many of the files that its entry names first.
async fn loss(table: &Snapshot, version: i64, files: usize) -> Result<Option<i64>> {
    let Some((_, head)) = beginning(table, version).await? else { return Ok(Some(version)) };
    let (mut added, mut removed) = (Vec::new(), Vec::new());
    for line in head.split(|byte| *byte == b'\n') {
        // The last line may be cut.
        let Ok(mention) = serde_json::from_slice::<Mention>(line) else { continue };
        for (file, sample) in [(mention.add, &mut added), (mention.remove, &mut removed)] {
            if let Some(file) = file
                && sample.len() < files
            {
                sample.extend(objects(table.location(), &file.path, file.deletion_vector.as_ref())?);
            }
        }
    }
    if !gone(table, added, 1).await?.is_empty() {
        return Ok(Some(version + 1));
    }
    Ok(gone(table, removed, 1).await?.first().map(|_| version))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use arrow::datatypes::DataType;
    use serde_json::json;

    use super::*;
    use crate::tests::lake;

    #[tokio::test]
    async fn the_end_of_what_another_program_has_removed_is_found_between_rare_overwrites() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let name = |version: i64| format!("{version}.parquet");
        // Each commit adds a file, and each fiftieth removes all others.
        for version in 1..=160_i64 {
            let add = json!({"add": {"path": name(version), "partitionValues": {}, "size": 0, "modificationTime": 1,
                "dataChange": true}});
            let mut lines = vec![add.to_string()];
            if version % 50 == 0 {
                let remove = |old: i64| json!({"remove": {"path": name(old), "dataChange": true}}).to_string();
                lines.extend(((version - 50).max(1)..version).map(remove));
            }
            fs::write(lake.path("t").join(format!("_delta_log/{version:020}.json")), lines.join("\n")).unwrap();
            fs::write(lake.path("t").join(name(version)), "").unwrap();
        }
        let table = lake.open("t").await;
        assert_eq!(readable_since(&table).await.unwrap(), 0);
        for end in [50_i64, 100, 150] {
            for version in (end - 50).max(1)..end {
                fs::remove_file(lake.path("t").join(name(version))).unwrap();
            }
            assert_eq!(readable_since(&table).await.unwrap(), end);
        }
    }
}
