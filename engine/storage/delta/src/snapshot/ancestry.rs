//! Which commits a version of a table still consists of. Edge: reads the log.
//!
//! A RESTORE makes the history a tree: its version is the restored one once more, and the commits between the two are a dead branch
//! (docs/design/incremental-state.md#restored-tables).

use std::collections::{BTreeMap, BTreeSet};

use futures::TryStreamExt;
use lake_engine_base::Result;

use super::entries;
use super::table::Snapshot;
use crate::log::entry::{self, Entry};
use crate::log::files::FileKey;

/// The way from the version up to which a table was read to its newest one.
pub(crate) struct Ancestry {
    /// The commits that the reader lacks, oldest first, without restores and what these have taken back.
    pub(crate) unread: Vec<(i64, Entry)>,
    /// A RESTORE that has taken back changes which the reader has.
    pub(crate) reverted_by: Option<i64>,
}

/// For a reader at version `since`; `None` when the log does not have the commits after it any more.
///
/// # Errors
/// The store's class; `internal` for a damaged entry.
pub(crate) async fn ancestry(table: &Snapshot, since: i64) -> Result<Option<Ancestry>> {
    let newer = entries::entries(table, since.saturating_add(1)..=table.version());
    let mut newer: BTreeMap<i64, Option<Entry>> = newer.try_collect().await?;
    let root = table.stores().rooted(table.location())?;
    let (mut unread, mut fork, mut is_reverted) = (Vec::new(), None, false);
    // Both go back until they meet, the later one first.
    let (mut of_table, mut of_reader) = (table.version(), since);
    while of_table != of_reader {
        let version = of_table.max(of_reader);
        let entry = match newer.remove(&version) {
            Some(entry) => entry,
            None => entry::read(root.as_ref(), version).await?,
        };
        let Some(entry) = entry else { return Ok(None) };
        let target = Box::pin(target_of(table, version, &entry)).await?;
        if version == of_reader {
            is_reverted |= target.is_none() && entry.changes_rows();
            of_reader = target.unwrap_or(version - 1);
        } else if let Some(target) = target {
            fork = fork.or((target < since).then_some(version));
            of_table = target;
        } else {
            unread.push((version, entry));
            of_table = version - 1;
        }
    }
    unread.reverse();
    Ok(Some(Ancestry { unread, reverted_by: fork.filter(|_| is_reverted) }))
}

/// The version that the RESTORE at `version` has brought back; `None` when the log has no version with exactly its files.
///
/// # Errors
/// The store's class; `internal` for a damaged entry.
pub async fn restored_version(table: &Snapshot, version: i64) -> Result<Option<i64>> {
    let root = table.stores().rooted(table.location())?;
    let Some(entry) = entry::read(root.as_ref(), version).await? else { return Ok(None) };
    target_of(table, version, &entry).await
}

async fn target_of(table: &Snapshot, version: i64, entry: &Entry) -> Result<Option<i64>> {
    let Some(restore) = entry.restore else { return Ok(None) };
    // Otherwise a commit came between, whose files it has left alone.
    let is_exact = restore.read_version.is_none_or(|read| read == version - 1);
    if let Some(target) = restore.target.filter(|target| is_exact && (0..version).contains(target)) {
        return Ok(Some(target));
    }
    // Writers turn a timestamp into a version each in their own way, so the files decide.
    let (root, mut differing) = (table.stores().rooted(table.location())?, BTreeSet::new());
    toggle_files(&mut differing, entry);
    for earlier in (0..version).rev() {
        if differing.is_empty() {
            return Ok(Some(earlier));
        }
        let Some(entry) = entry::read(root.as_ref(), earlier).await? else { break };
        toggle_files(&mut differing, &entry);
    }
    Ok(None)
}

fn toggle_files(differing: &mut BTreeSet<FileKey>, entry: &Entry) {
    let added = entry.adds.iter().map(|add| FileKey::new(add.path.clone(), add.deletion_vector.as_ref()));
    for key in added.chain(entry.removed()) {
        if !differing.remove(&key) {
            differing.insert(key);
        }
    }
}
