//! Receipts of our commits, by which an entry that another writer has overwritten is noticed. Edge.
//!
//! A receipt is an empty object, `_lake/receipts/<table id>/<version>_<bytes>_<commit id>`, so two listings check any number of them
//! (docs/design/table-storage.md#lost-commits).

use std::collections::BTreeMap;
use std::path::PathBuf;

use chrono::{TimeDelta, Utc};
use futures::TryStreamExt;
use lake_engine_base::Result;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStoreExt, PutPayload};

use super::expire::remove_objects;
use crate::log::entry;
use crate::log::listing::{Kind, kind_of};
use crate::snapshot::table::Snapshot;

const FOLDER: &str = "_lake/receipts";
/// No writer takes so long between its look at an entry and its write.
const SETTLED_AFTER: TimeDelta = TimeDelta::minutes(10);
/// After so many versions receipts are checked unasked, so that they do not pile up.
const SWEEP_INTERVAL: i64 = 500;

/// What we know of one of our commits.
#[derive(Debug)]
pub struct Receipt {
    /// The version that it made.
    pub version: i64,
    /// The receipt itself, below the table's root.
    pub object: ObjectMeta,
    entry_bytes: u64,
    commit_id: String,
}

impl Receipt {
    fn parse(object: ObjectMeta) -> Option<Self> {
        let (version, rest) = object.location.filename()?.split_once('_')?;
        let (bytes, commit_id) = rest.split_once('_')?;
        let (version, entry_bytes, commit_id) = (version.parse().ok()?, bytes.parse().ok()?, commit_id.to_owned());
        Some(Self { version, object, entry_bytes, commit_id })
    }
}

/// Whether the table may have receipts.
pub fn has_receipts(table: &Snapshot) -> bool {
    table.stores().branch().is_none() && local_root(table).is_none_or(|root| root.join(FOLDER).exists())
}

/// The receipts of commits that the log does not have any more. Those of commits that are safe by now are removed.
///
/// # Errors
/// The store's class.
pub async fn lost_commits(table: &Snapshot) -> Result<Vec<Receipt>> {
    let (root, settled_before) = (table.stores().unstaged().rooted(table.location())?, Utc::now() - SETTLED_AFTER);
    let objects: Vec<ObjectMeta> = root.list(Some(&folder(table))).try_collect().await?;
    let receipts: Vec<Receipt> = objects.into_iter().filter_map(Receipt::parse).collect();
    let Some(first) = receipts.iter().map(|receipt| receipt.version).min() else { return Ok(Vec::new()) };
    let offset = Path::from(format!("_delta_log/{first:020}"));
    let files: Vec<ObjectMeta> = root.list_with_offset(Some(&Path::from("_delta_log")), &offset).try_collect().await?;
    let mut entries = BTreeMap::new();
    for file in files {
        if let Some((version, Kind::Entry)) = kind_of(&file.location) {
            entries.insert(version, file);
        }
    }
    let (mut lost, mut settled) = (Vec::new(), Vec::new());
    for receipt in receipts {
        let is_kept = match entries.get(&receipt.version) {
            Some(entry) if entry.size == receipt.entry_bytes && entry.last_modified <= receipt.object.last_modified => {
                true
            }
            _ => match entry::read(root.as_ref(), receipt.version).await? {
                Some(entry) => entry.commit_id.as_ref() == Some(&receipt.commit_id),
                // It has expired, unless the log ends before it.
                None => receipt.version <= table.version(),
            },
        };
        if !is_kept {
            lost.push(receipt);
        } else if receipt.object.last_modified < settled_before {
            settled.push(receipt.object.location);
        }
    }
    if let Err(error) = remove_objects(root.as_ref(), settled).await {
        tracing::warn!(table = %table.location(), %error, "old receipts were not removed");
    }
    Ok(lost)
}

/// Writes the receipt of a commit, which does not wait for it.
pub(crate) fn issue(table: &Snapshot, version: i64, entry_bytes: usize, commit_id: &str) {
    if table.stores().branch().is_some() {
        return;
    }
    let path = folder(table).join(format!("{version:020}_{entry_bytes}_{commit_id}"));
    let (stores, table) = (table.stores(), table.clone());
    stores.beside(async move {
        if let Err(error) = Box::pin(write(&table, version, &path)).await {
            tracing::warn!(table = %table.location(), version, %error, "receipt of a commit was not written");
        }
    });
}

async fn write(table: &Snapshot, version: i64, path: &Path) -> Result<()> {
    if let Some(root) = local_root(table)
        && !is_written_by_hadoop(root).await?
    {
        return Ok(());
    }
    table.stores().rooted(table.location())?.put(path, PutPayload::new()).await?;
    if version % SWEEP_INTERVAL == 0 {
        for lost in lost_commits(table).await? {
            tracing::error!(table = %table.location(), version = lost.version, "commit was overwritten");
        }
    }
    Ok(())
}

/// On a disk only Hadoop's writer replaces an entry, by renaming a hidden file. That file, or its hidden checksum, is in the log
/// before the commit that it can overwrite.
async fn is_written_by_hadoop(root: PathBuf) -> Result<bool> {
    let mut files = tokio::fs::read_dir(root.join("_delta_log")).await?;
    while let Some(file) = files.next_entry().await? {
        if file.file_name().to_str().is_some_and(|name| name.starts_with('.') && name.contains(".json.")) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn local_root(table: &Snapshot) -> Option<PathBuf> {
    table.location().to_file_path().ok().filter(|_| table.location().scheme() == "file")
}

fn folder(table: &Snapshot) -> Path {
    Path::from(FOLDER).join(table.id())
}
