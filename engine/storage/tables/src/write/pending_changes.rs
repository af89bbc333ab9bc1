//! The changes of several statements to one table, which become one commit. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use deltalake_core::kernel::{Add, AddCDCFile};
use lake_engine_base::Result;
use lake_engine_delta::log::files::FileKey;
use lake_engine_delta::{Change, LiveFile, Reads, Removes, Snapshot, Written};
use lake_proto::v1::RowChanges;

use super::Uncommitted;

/// A table with changes that are not in its log yet.
#[derive(Clone)]
pub struct PendingChanges {
    /// What the changes are on top of.
    pub base: Snapshot,
    /// Live in the base.
    before: Arc<[LiveFile]>,
    /// Live after the changes.
    pub files: Vec<LiveFile>,
    adds: Vec<Add>,
    feed: Vec<AddCDCFile>,
    changes: RowChanges,
    /// Whether it depends on no row of the table.
    is_blind: bool,
}

impl PendingChanges {
    /// Without changes; `before` are the live files of `base`.
    pub fn new(base: Snapshot, before: Arc<[LiveFile]>) -> Self {
        let files = before.to_vec();
        let (adds, feed, changes) = (Vec::new(), Vec::new(), RowChanges::default());
        Self { base, before, files, adds, feed, changes, is_blind: true }
    }

    /// Adds the change of a statement.
    ///
    /// # Errors
    /// As [`Uncommitted::apply_to`].
    pub fn add(&mut self, rows: &Uncommitted) -> Result<()> {
        rows.apply_to(&mut self.files)?;
        self.adds.extend(rows.adds().cloned());
        self.feed.extend(rows.change.feed.iter().cloned());
        self.is_blind &= matches!((&rows.change.removes, &rows.change.reads), (Removes::Nothing, Reads::Nothing));
        match &rows.changes {
            Some(changes) => {
                self.changes.inserted += changes.inserted;
                self.changes.updated += changes.updated;
                self.changes.deleted += changes.deleted;
            }
            None => self.changes.inserted += rows.written.output_rows,
        }
        Ok(())
    }

    /// All changes as one.
    pub fn into_uncommitted(self) -> (Snapshot, Uncommitted) {
        let kept: BTreeSet<FileKey> = self.files.iter().map(LiveFile::key).collect();
        let removed: Vec<LiveFile> = self.before.iter().filter(|file| !kept.contains(&file.key())).cloned().collect();
        let paths: BTreeSet<&str> = removed.iter().map(|file| file.path.as_str()).collect();
        let returns = self.files.iter().filter(|file| paths.contains(file.path.as_str())).cloned().collect();
        let is_live = |add: &Add| LiveFile::of_add(add).is_ok_and(|file| kept.contains(&file.key()));
        let adds: Vec<Add> = self.adds.into_iter().filter(is_live).collect();
        let change = if self.is_blind {
            Change::append()
        } else {
            let change = Change::merge(Removes::Files(removed), Reads::Everything, &[]);
            Change { returns, feed: self.feed, operation: "WRITE", parameters: Vec::new(), ..change }
        };
        let output_rows = self.changes.inserted + self.changes.updated;
        let written = Written { adds, output_rows, ..Written::default() };
        (self.base, Uncommitted { changes: Some(self.changes), ..Uncommitted::new(written, change) })
    }
}
