//! Whether staged commits still stand after those of others, and which versions they get. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::physical_expr::PhysicalExpr;
use lake_engine_base::Result;
use url::Url;

use crate::log::entry::Entry;
use crate::log::files::LiveFile;
use crate::log::partition_zone::any_may_match;
use crate::schema::columns::Columns;
use crate::snapshot::difference::is_cursor;
use crate::transaction::conflict::{Intent, Winner, check};

/// Where the staged entries of a table are in its log.
#[derive(Debug, Clone)]
pub(super) struct Placement {
    pub(super) location: Url,
    pub(super) table_id: String,
    /// The staged version of its reserved entry.
    pub(super) reserved: i64,
    /// The real version of each entry behind that.
    pub(super) versions: Vec<i64>,
    /// Whether others have changed its rows since it forked.
    pub(super) has_foreign_rows: bool,
}

impl Placement {
    /// The real version that has the entries up to a staged one.
    pub(super) fn version(&self, staged: i64) -> i64 {
        let Ok(index) = usize::try_from(staged.saturating_sub(self.reserved + 1)) else {
            return staged.min(self.reserved - 1);
        };
        self.versions.get(index).copied().unwrap_or(staged)
    }

    pub(super) fn is_as_staged(&self) -> bool {
        self.versions.iter().zip(self.reserved + 1..).all(|(real, staged)| *real == staged)
    }

    /// Why an entry of another table cannot follow. One version is all that a stream remembers of a table: it cannot say that
    /// the staged rows were read, and those of others before them were not.
    pub(super) fn obstacle(&self, reader: &Entry) -> Option<String> {
        let has_read = |id: &str, version: i64| cursor_table(id) == Some(&self.table_id) && version >= self.reserved;
        let is_broken = self.has_foreign_rows && reader.txns.iter().any(|txn| has_read(&txn.app_id, txn.version));
        is_broken.then(|| format!("it reads the new rows of '{}', which others have written meanwhile", self.location))
    }
}

/// The id of the table of which a transaction says how far it was read.
pub(super) fn cursor_table(id: &str) -> Option<&str> {
    id.rsplit('/').next().filter(|_| is_cursor(id))
}

/// The rows of its table that a staged commit has read.
pub(super) struct ReadCondition {
    pub(super) columns: Columns,
    pub(super) condition: Arc<dyn PhysicalExpr>,
}

impl ReadCondition {
    fn may_be_added_by(&self, entry: &Entry) -> bool {
        let files = entry.adds.iter().map(LiveFile::of_add).collect::<Result<Vec<_>>>();
        files.and_then(|files| any_may_match(&self.columns, &self.condition, &files)).unwrap_or(true)
    }
}

/// Why `ours` cannot come after a commit of others, while the publication can still be refused. `conditions` are by the ids of
/// commits. Each change of rows counts against one that has read rows without a known condition.
pub(super) fn obstacle(
    ours: &[Entry],
    conditions: &BTreeMap<String, Arc<ReadCondition>>,
    theirs: &Entry,
) -> Option<String> {
    find(ours, theirs, |entry| {
        let condition = entry.commit_id.as_ref().and_then(|id| conditions.get(id));
        entry.is_blind != Some(true)
            && theirs.changes_rows()
            && condition.is_none_or(|read| read.may_be_added_by(theirs))
    })
}

/// The same once it is decided. A blind append counts as having come after ours, as under Delta's `WriteSerializable`.
pub(super) fn late_obstacle(ours: &[Entry], theirs: &Entry) -> Option<String> {
    let is_append = theirs.removes.is_empty() && theirs.is_blind != Some(false);
    find(ours, theirs, |entry| {
        entry.is_blind != Some(true) && theirs.changes_rows() && (!is_append || entry.metadata.is_some())
    })
}

fn find(ours: &[Entry], theirs: &Entry, depends_on_theirs: impl Fn(&Entry) -> bool) -> Option<String> {
    if theirs.restore.is_some() {
        return Some("it was restored".to_owned());
    }
    let app_ids = |entry: &Entry| entry.txns.iter().map(|txn| txn.app_id.clone()).collect();
    let winner = Winner {
        adds_what_we_read: false,
        removes: theirs.removed().collect(),
        changes_metadata: theirs.metadata.is_some(),
        changes_protocol: theirs.changes_protocol,
        app_ids: app_ids(theirs),
    };
    ours.iter().find_map(|entry| {
        let intent = Intent { removes: entry.removed().collect(), is_blind: true, app_ids: app_ids(entry) };
        match check(&intent, &winner) {
            Err(conflict) => Some(conflict.to_string()),
            Ok(()) => depends_on_theirs(entry).then(|| "rows were changed that the staged ones depend on".to_owned()),
        }
    })
}
