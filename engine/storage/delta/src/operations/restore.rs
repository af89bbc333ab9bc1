//! Bringing a table back to an older version, as a commit on top of the newest one: rows, columns, properties, and what is
//! remembered of it from run to run. Edge.
//!
//! Numbers of runs stay as they are, so that no run is committed twice. A number that is remembered and was not there yet
//! becomes [`NOTHING`], because the log cannot forget it.

use std::collections::BTreeMap;

use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use lake_proto::visible::one_line;
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use url::Url;

use crate::log::entry::RESTORE;
use crate::log::file_objects::objects;
use crate::log::files::LiveFile;
use crate::schema::protocol::{COMMIT_TIMESTAMPS, TIMESTAMPS_SINCE, TRACKS_ROWS, is_true};
use crate::snapshot::difference::{difference, is_cursor, written_since};
use crate::snapshot::ledger::add_again;
use crate::snapshot::state::folder_of;
use crate::snapshot::table::Snapshot;
use crate::snapshot::versions::{gone, opened};
use crate::transaction::change::{Change, Reads, Removes};
use crate::transaction::commit::CommitRequest;

/// The number of a transaction that stands for none.
const NOTHING: i64 = -1;
/// Files that a message names.
const NAMED_AT_MOST: usize = 5;
/// Properties that decide how files and entries of the log are written: older ones do not go with newer files.
const FIXED: [&str; 5] = [
    "delta.columnMapping.mode",
    "delta.columnMapping.maxColumnId",
    COMMIT_TIMESTAMPS,
    TIMESTAMPS_SINCE[0],
    TRACKS_ROWS,
];

/// Where a table goes back to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Back {
    /// The version whose rows it gets.
    pub to: i64,
    /// Its newest version when that was decided. What others write after it is not taken back.
    pub from: i64,
}

/// The commit that brings a table back.
#[derive(Debug)]
pub struct Way {
    /// What it is made on: the newest version, with the columns and properties of the older one.
    base: Snapshot,
    /// The table as it was.
    pub before: Snapshot,
    change: Change,
    adds: Vec<Add>,
    /// Data files that go.
    pub removed: usize,
    /// Transactions that say what steps have read or deleted, as they were.
    pub states: Vec<(String, i64)>,
}

impl Back {
    /// As [`Self::to`]: the table loses all rows, also those that it was made with.
    pub const EMPTY: i64 = -1;

    /// The commit on top of `table`, its newest version. Nothing is written.
    ///
    /// # Errors
    /// `not-found` when the log does not have the older version any more (code `table-version`), or files of it are gone
    /// (code `files-gone`); `conflict` when others have written the table since; `invalid-job` for a table that cannot go
    /// back; else the store's class.
    pub async fn way(self, table: &Snapshot) -> Result<Way> {
        table.check_writable()?;
        if let Some(version) = written_since(table, self.from, 1).await?.first() {
            let message = format!(
                "table '{}' was to go back from version {} to {}, and version {version} has come since: look at it again",
                table.location(),
                self.from,
                self.to
            );
            return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message));
        }
        let before = opened(table, self.to.max(0)).await?;
        refuse_unlike(table, &before)?;
        let (adds, removes) = match self.to {
            Self::EMPTY => (Vec::new(), table.live_files().await?.to_vec()),
            _ => Box::pin(difference(table, &before)).await?,
        };
        if !removes.is_empty() && is_true(table.properties(), "delta.appendOnly") {
            let message = format!("table '{}' is append-only: it cannot lose rows by going back", table.location());
            return Err(EngineError::invalid("delta-append-only", message));
        }
        let states = changed_states(table, &before).await?;
        refuse_incomplete(&before, &adds, &states).await?;
        let removed = removes.len();
        let change = Change {
            removes: Removes::Files(removes),
            // Whatever is added meanwhile would stay.
            reads: Reads::Everything,
            renumbers_rows: true,
            operation: RESTORE,
            parameters: vec![("version", before.version().to_string())],
            ..Change::append()
        };
        let (base, adds) = (table.shaped_as(&before)?, adds.iter().map(add_again).collect());
        Ok(Way { base, before, change, adds, removed, states })
    }
}

impl Way {
    /// Data files that come back.
    pub fn added(&self) -> usize {
        self.adds.len()
    }

    /// Bytes of the data files that come back, and of those that go.
    pub fn bytes(&self) -> (u64, u64) {
        let removed = match &self.change.removes {
            Removes::Files(files) => files.iter().map(|file| file.size).sum(),
            Removes::Nothing | Removes::Everything => 0,
        };
        (self.adds.iter().map(|add| add.size.unsigned_abs()).sum(), removed)
    }

    /// Whether columns, partitions or properties change.
    pub fn is_reshaped(&self) -> bool {
        self.base.is_reshaped()
    }

    /// Whether the table is not as it was.
    pub fn has_changes(&self) -> bool {
        self.is_reshaped() || self.removed > 0 || !self.adds.is_empty() || !self.states.is_empty()
    }

    /// The request for the commit with this transaction, and what it is made on. `named` are transactions besides those of the
    /// table itself, `note` is for its history.
    pub fn request(
        self,
        txn: (String, i64),
        named: Vec<(String, i64)>,
        note: Option<String>,
    ) -> (Snapshot, CommitRequest) {
        let Self { base, change, adds, states, .. } = self;
        let metrics = BTreeMap::from([("numRestoredFiles".to_owned(), adds.len().to_string())]);
        let states = states.into_iter().chain(named).collect();
        (base, CommitRequest { change, adds, txn, states, metrics, user_metadata: note })
    }
}

fn refuse_unlike(table: &Snapshot, before: &Snapshot) -> Result<()> {
    let differs = |key: &&&str| table.properties().get(**key) != before.properties().get(**key);
    let Some(key) = FIXED.iter().find(differs) else { return Ok(()) };
    let message = format!(
        "table '{}' cannot go back to version {}, which had another {key}: copy the rows of that version instead",
        table.location(),
        before.version()
    );
    Err(EngineError::invalid("delta-protocol", message))
}

/// What steps had remembered then, where it is something else now. Numbers of runs are none of it.
///
/// # Errors
/// The store's class.
pub async fn changed_states(table: &Snapshot, before: &Snapshot) -> Result<Vec<(String, i64)>> {
    let (now, then) = (table.transactions().await?, before.transactions().await?);
    let is_state = |id: &str| is_cursor(id) || folder_of(id).is_some();
    let changed = now.into_iter().filter_map(|(id, number)| {
        let earlier = then.get(&id).copied().unwrap_or(NOTHING);
        (is_state(&id) && earlier != number).then_some((id, earlier))
    });
    Ok(changed.collect())
}

/// Refuses a version of which something is gone.
async fn refuse_incomplete(before: &Snapshot, adds: &[LiveFile], states: &[(String, i64)]) -> Result<()> {
    let location = before.location();
    let mut needed: Vec<(Url, Path)> = Vec::new();
    for file in adds {
        needed.extend(objects(location, &file.path, file.deletion_vector.as_ref())?);
    }
    for (id, number) in states.iter().filter(|(_, number)| *number >= 0) {
        if let Some(folder) = folder_of(id) {
            needed.extend(objects(location, &format!("_lake/{folder}/{number}.json"), None)?);
        }
    }
    let gone = gone(before, needed, NAMED_AT_MOST + 1).await?;
    if gone.is_empty() {
        return Ok(());
    }
    let named = gone.iter().take(NAMED_AT_MOST).map(|path| one_line(path)).collect::<Vec<_>>().join(", ");
    let others = if gone.len() > NAMED_AT_MOST { " and others" } else { "" };
    let message = format!(
        "table '{location}' cannot go back to version {}, because files of it are gone: {named}{others}",
        before.version()
    );
    Err(EngineError::not_found(ErrorCode::FilesGone, message))
}

#[cfg(test)]
mod tests;
