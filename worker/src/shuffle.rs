//! How shuffle files get to their readers. Edge.
//!
//! A *block* is the part of a map output that belongs to one partition. [`writer`] and [`index`] write blocks, [`blocks`] reads blocks from the disk, [`fetch`] gets
//! them from other workers over the connections of [`peers`], and [`reader`] makes rows of them. [`moves`] knows the outputs
//! that have another holder than a task's plan says, and [`outages`] asks which holders to wait for.

pub(crate) mod blocks;
pub(crate) mod fetch;
pub(crate) mod index;
pub(crate) mod moves;
pub(crate) mod outages;
pub(crate) mod peers;
pub(crate) mod reader;
pub(crate) mod writer;
