//! What becomes of the rows of a key, for tables that know rows by their keys: plan nodes that see all rows of each key
//! together. Pure, but for the node that passes rows on.
//!
//! Rooms: `decision` (what a node gets and answers), `batches` (rows that it compares) with `holes` (values that changes leave
//! out), `exec` (the node), `merge` (the table
//! has the newest row of each key) and [`scd2`] (it has all versions, by `history`). How rows come there and into the table is
//! in `write/keyed` of `lake-engine-tables`.

mod batches;
pub mod decision;
pub mod exec;
mod history;
mod holes;
mod merge;
pub mod scd2;
mod sequence_order;

use self::exec::DecideExec;

/// The plan node that decides about keys of a table that is merged into.
pub type MergeExec = DecideExec<decision::Plan>;
/// The plan node that decides about keys of a table with all versions of its rows.
pub type HistoryExec = DecideExec<scd2::Plan>;
