//! Our physical operators. Those of [`python`] and [`ranges`], and `WindowGroupLimitExec`, travel in plans. The others replace
//! DataFusion's where a plan runs:
//!
//! ```text
//! physical plan ─► latest_rows ─► quick_aggregates ─► spilling_aggregates ─► spilling_windows ─► spilling_sorts
//!               ─► yielding ─► spilling_joins ─► bounded_batches ─► execution
//! ```
//!
//! Never here: scans and writes, which belong to the crate of their format.

pub mod bounded_batches;
mod chunks;
mod coalesce;
pub mod compressed_shuffle;
mod group_keys;
pub mod latest_rows;
pub mod partitioner;
pub mod python;
pub mod quick_aggregates;
pub mod ranges;
mod side;
mod spill_files;
mod spilling;
pub mod spilling_aggregates;
pub mod spilling_joins;
pub mod spilling_sorts;
pub mod spilling_windows;
#[cfg(test)]
mod testing;
mod wire_keys;
pub mod yielding;
