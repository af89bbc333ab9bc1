//! RESTORE, CLONE, CONVERT and the other operations on whole files. Edge.
//!
//! Never here: SQL. Operations that run queries are in `lake-engine-tables`.

pub mod adopt;
pub mod hide;
pub mod manifest;
pub mod pending;
pub(crate) mod restore;
pub(crate) mod size_after;
