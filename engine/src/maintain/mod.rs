//! Keeping tables in order: what there is, and one file for each verb that a table can be treated with. Edge, but for the
//! decisions, which are in files of their own.
//!
//! Rooms: `warehouse` (tables by their names), `list`, `show` and `history` (what there is), with `figures` (as text);
//! `vacuum` (removing files that no version needs), `optimize` (merging small files), `restore` (going back to an earlier
//! version), `diff` (what two versions differ in), `bisect` (which commit broke a condition), `undo` (taking back a run in all
//! its tables), with `limits` (of queries); `pins` (versions that are kept under a name). Never here: jobs and their steps.

mod bisect;
mod diff;
mod figures;
mod history;
mod limits;
mod list;
mod optimize;
mod pins;
mod restore;
mod show;
mod undo;
mod vacuum;
mod warehouse;

pub use self::bisect::{BisectOptions, Bisected, bisect};
pub use self::diff::{Cell, ChangedCell, ChangedRow, ColumnDiff, DiffOptions, TableDiff, diff};
pub(crate) use self::history::newest;
pub use self::history::{Commit, History, commits, history};
pub use self::limits::{Limits, Workers};
pub use self::list::{ListedTable, Tables, list};
pub(crate) use self::optimize::{AUTO_COMPACT, Place, Wanted, compact, merge_unasked, optimize_within, wants_merge};
pub use self::optimize::{Cluster, OptimizeOptions, Optimized, optimize, optimize_on};
pub use self::pins::{PinnedVersion, Pins, pin, pins, unpin};
pub(crate) use self::restore::restore_seen;
pub use self::restore::{Restored, restore};
pub use self::show::{ShownColumn, ShownTable, show};
pub(crate) use self::undo::undo_permitted;
pub use self::undo::{LaterCommit, UndoOptions, Undone, UndoneTable, undo};
pub use self::vacuum::{VacuumOptions, Vacuumed, vacuum};
pub use self::warehouse::Warehouse;
use crate::Result;
use crate::delta::Snapshot;
pub use crate::session::Resources;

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
