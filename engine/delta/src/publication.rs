//! Staged commits of several tables become visible together (docs/adr/0102-staged-commits-are-published-together.md). Edge.
//!
//! ```text
//! stage ──► check ──► prepare each table ──► decide ──► apply to each table
//! (memory)            (an entry, no rows)    (one record)
//! ```
//!
//! Rooms: `staged` (what a commit leaves in stores that stage), `publish` (the publisher), `decision` (the record), `apply` (what
//! follows it, by whichever process), `lock` (what readers and writers do at a prepared table), `snapshot_set` (readers of
//! several tables); `entries` (their bytes) and `rebase` (commits of others in between) are pure.

mod apply;
mod decision;
mod entries;
mod lock;
mod publish;
mod rebase;
mod snapshot_set;
mod staged;

pub use apply::{INCOMPLETE, finish_all};
pub(crate) use decision::Marker;
pub use decision::RECORDS;
pub(crate) use entries::{MARKER, PREPARE_BYTES};
pub use entries::{PREPARE, relabel};
pub(crate) use lock::{Lock, catch_up, is_decided};
pub use publish::{Publication, PublishedTable};
pub use snapshot_set::SnapshotSet;
pub(crate) use staged::reserve;
pub use staged::{restore, staged_log};

#[cfg(test)]
mod tests;
