//! A table at one version, its history, and what has changed between versions. Edge.
//!
//! Never here: a write into the log.

pub(crate) mod ancestry;
pub(crate) mod appended;
pub mod branching;
pub(crate) mod changed;
pub mod committed;
pub(crate) mod difference;
pub mod entries;
pub(crate) mod feed;
pub mod ledger;
pub mod news;
pub mod pins;
pub(crate) mod read_versions;
pub(crate) mod readable;
pub mod state;
pub mod table;
pub(crate) mod versions;
