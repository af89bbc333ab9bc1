//! Keeping tables in order: what there is, and one file for each verb that a table can be treated with. Edge, but for the
//! decisions, which are in files of their own.
//!
//! Rooms: `warehouse` (tables by their names), `list`, `show` and `history` (what there is), with `figures` (as text);
//! `vacuum` (removing files that no version needs), `optimize` (merging small files), `restore` (going back to an earlier
//! version), `diff` (what two versions differ in), `bisect` (which commit broke a condition), `undo` (taking back a run in all
//! its tables), with `limits` (of queries); `pins` (versions that are kept under a name), `notes` (commits without files),
//! `rewind` (after a RESTORE of another program), `branches` (comparing, publishing and dropping them). Never here: jobs and their steps.

pub mod bisect;
pub mod branches;
pub mod completed_runs;
pub mod diff;
mod figures;
pub mod history;
mod limits;
pub mod list;
mod notes;
pub mod optimize;
pub mod pins;
pub mod restore;
pub mod rewind;
pub mod runs;
pub mod show;
pub mod undo;
pub mod vacuum;
mod warehouse;

use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
pub use lake_engine_session::session::Resources;

pub use self::bisect::{BisectOptions, Bisected, bisect};
pub use self::diff::{Cell, ChangedCell, ChangedRow, ColumnDiff, DiffOptions, TableDiff, diff};
pub use self::history::{Commit, History, commits, commits_in_full, history, newest};
pub use self::limits::{Limits, Workers};
pub use self::list::{ListedTable, Tables, list};
pub use self::notes::{commit_operation, next_transaction};
pub use self::optimize::{
    AUTO_COMPACT, Cluster, OptimizeOptions, Optimized, Place, Wanted, compact, merge_unasked, optimize, optimize_by,
    optimize_on, wants_merge,
};
pub use self::pins::{PinnedVersion, Pins, pin, pins, unpin};
pub use self::restore::{Restored, restore, restore_seen};
pub use self::show::{ShownColumn, ShownTable, show};
pub use self::undo::{LaterCommit, UndoOptions, Undone, UndoneTable, undo, undo_permitted};
pub use self::vacuum::{VacuumOptions, Vacuumed, vacuum};
pub use self::warehouse::Warehouse;

/// Application id of the transactions of commits that keep a table in order: of two that run at once, one is given up.
const TRANSACTION: &str = "lake/maintain";

/// How the history of a table names the commit that takes back a run.
const UNDO: &str = "undo ";

/// The number of the next one.
///
/// # Errors
/// The store's class.
async fn next_number(table: &Snapshot) -> Result<i64> {
    let last = table.txn_version(TRANSACTION).await?.unwrap_or(0);
    Ok(chrono::Utc::now().timestamp_millis().max(last + 1))
}

#[cfg(test)]
mod tests;
