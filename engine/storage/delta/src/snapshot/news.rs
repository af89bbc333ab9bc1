//! What has become of a table's rows since one of its versions, by the entries of its log. Edge: reads the log.

use std::collections::BTreeSet;

use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_engine_stores::if_there;
use object_store::ObjectStoreExt;

use super::ancestry::{Ancestry, ancestry};
use super::appended::Appended;
use super::entries;
use super::table::Snapshot;
use super::versions::gone;
use crate::log::entry::Entry;
use crate::log::files::{FileKey, LiveFile};
use crate::log::paths::locate;

/// What commits have done to the rows of a table.
#[derive(Debug, Default)]
pub struct News {
    /// Files with rows that were added, in the order in which they came. Commits that also changed or deleted rows are
    /// passed over: which of their rows are new is not in the log.
    pub added: Vec<LiveFile>,
    /// The first version that changed or deleted rows.
    pub changed: Option<i64>,
    /// A RESTORE that has taken back changes from before the version.
    pub reverted_by: Option<i64>,
    /// All files that were taken out, also by compactions, which change no row.
    removed: BTreeSet<FileKey>,
}

/// What the commits after version `since` have done, up to the version of the snapshot; `None` when that cannot be found out
/// any more: the log was cleaned up, or files that were compacted since are gone. Commits that were taken back do not count.
///
/// # Errors
/// The store's class; `internal` for a damaged entry.
pub async fn news(table: &Snapshot, since: i64) -> Result<Option<News>> {
    let Some(Ancestry { unread, reverted_by }) = ancestry(table, since).await? else { return Ok(None) };
    let mut news = News { reverted_by, ..News::default() };
    for (version, entry) in unread {
        news.follow(version, &entry)?;
    }
    let removed = news.added.iter().filter(|file| news.removed.contains(&file.key()));
    let removed = removed.map(|file| locate(table.location(), &file.path)).collect::<Result<Vec<_>>>()?;
    Ok(gone(table, removed, 1).await?.is_empty().then_some(news))
}

/// The entries after version `since`, up to that of the snapshot; `None` when the log has not all of them any more.
///
/// # Errors
/// The store's class; `internal` for a damaged entry.
pub(crate) async fn entries(table: &Snapshot, since: i64) -> Result<Option<Vec<(i64, Entry)>>> {
    let versions = since.saturating_add(1)..=table.version();
    let entries: Vec<(i64, Option<Entry>)> = entries::entries(table, versions).try_collect().await?;
    Ok(entries.into_iter().map(|(version, entry)| Some((version, entry?))).collect())
}

/// The size of a file, by its path in the log; `None` when it was cleaned up.
///
/// # Errors
/// The store's class.
pub(crate) async fn size_in_store(table: &Snapshot, path: &str) -> Result<Option<u64>> {
    let (root, path) = locate(table.location(), path)?;
    Ok(if_there(table.stores().store(&root)?.head(&path).await)?.map(|found| found.size))
}

impl News {
    /// Takes the next entry of the log.
    fn follow(&mut self, version: i64, entry: &Entry) -> Result<()> {
        self.removed.extend(entry.removed());
        if entry.restore.is_some() {
            // It equals no earlier version, so only its files say what it has taken back.
            let reverted: BTreeSet<FileKey> = entry.removed().collect();
            self.added.retain(|file| !reverted.contains(&file.key()));
        }
        let commit = Appended::new(version, entry)?;
        if commit.removes_rows {
            self.changed.get_or_insert(version);
        } else {
            self.added.extend(commit.files);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::log::entry::parse;

    /// What a commit with these files has done: `+` adds, `-` removes, a `c` behind it says that rows stay as they are.
    fn entry(files: &[&str]) -> Entry {
        let action = |file: &&str| {
            let is_compaction = file.ends_with('c');
            let path = file.trim_matches(|character| "+-c".contains(character));
            let mut action = json!({"path": path, "dataChange": !is_compaction});
            if file.starts_with('-') {
                return json!({"remove": action}).to_string();
            }
            action["partitionValues"] = json!({});
            action["size"] = json!(1);
            action["modificationTime"] = json!(1);
            json!({"add": action}).to_string()
        };
        parse(files.iter().map(action).collect::<Vec<_>>().join("\n").as_bytes()).unwrap()
    }

    #[test]
    fn only_rows_that_commits_add_are_new() {
        for (entries, added, changed) in [
            (vec![entry(&["+1", "+2"]), entry(&[]), entry(&["+3"])], vec!["1", "2", "3"], None),
            (vec![entry(&["+1"]), entry(&["-1c", "-0c", "+2c"]), entry(&["+3"])], vec!["1", "3"], None),
            (vec![entry(&["+1"]), entry(&["-1", "+2"]), entry(&["-2"]), entry(&["+3"])], vec!["1", "3"], Some(6)),
        ] {
            let mut news = News::default();
            for (version, entry) in (5..).zip(&entries) {
                news.follow(version, entry).unwrap();
            }
            let paths: Vec<&str> = news.added.iter().map(|file| file.path.as_str()).collect();
            assert_eq!((paths, news.changed), (added, changed));
        }
    }
}
