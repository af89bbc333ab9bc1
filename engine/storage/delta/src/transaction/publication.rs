//! Staged commits of several tables become visible together (docs/design/commit-protocol.md#publishing-several-tables). Edge.
//!
//! ```text
//! stage ──► check ──► prepare each table ──► decide ──► apply to each table
//! (memory)            (an entry, no rows)    (one record)
//! ```
//!
//! Rooms: `staged` (what a commit leaves in stores that stage), `publish` (the publisher) with `staged_table`, `decision` (the record), `abort` (a publisher that gives up), `apply` (what
//! follows it, by any process), `lock` (what readers and writers do at a prepared table), `snapshot_set` (readers of
//! several tables), `branch` (stages the commits of a branch); `entries` (their bytes), `rebase` (commits of others in between) and
//! `branch_logs` (the entries of a branch as staged ones) are pure.

mod abort;
mod apply;
mod branch;
mod branch_logs;
mod decision;
mod entries;
mod lock;
mod publish;
mod rebase;
mod relocation;
mod snapshot_set;
mod staged;
mod staged_table;

pub use apply::finish_all;
pub use branch::{has_reached_production, is_published, stage_branch};
pub use decision::RECORDS;
pub use entries::relabel;
pub(crate) use lock::{Lock, catch_up, is_decided};
pub use publish::Publication;
pub use snapshot_set::SnapshotSet;
pub(crate) use staged::{keep_condition, reserve};
pub use staged::{restore, staged_log};
pub use staged_table::PublishedTable;

#[cfg(test)]
mod tests;
