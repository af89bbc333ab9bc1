//! Commits with their check for conflicts, publications of several tables, and checkpoints. Edge.
//!
//! Never here: rows.

pub mod change;
pub mod checkpoint;
pub mod commit;
pub mod conflict;
pub(crate) mod create;
pub(crate) mod expire;
pub(crate) mod fence;
pub mod iceberg;
pub mod newest;
pub(crate) mod open;
pub mod publication;
pub mod receipts;
pub mod replace;
pub(crate) mod run;
