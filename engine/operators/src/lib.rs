//! Our physical operators. Those of [`python`] and [`ranges`] travel in plans. The others replace DataFusion's where a plan runs:
//!
//! ```text
//! physical plan ─► latest_rows ─► quick_aggregates ─► yielding ─► spilling_joins ─► execution
//! ```
//!
//! Never here: scans and writes, which belong to the crate of their format.

pub mod compressed_shuffle;
pub mod latest_rows;
pub mod python;
pub mod quick_aggregates;
pub mod ranges;
pub mod spilling_joins;
pub mod yielding;
