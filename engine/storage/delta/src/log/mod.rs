//! The files of `_delta_log`, their actions, and what these say of data files. Edge.
//!
//! Never here: a table at a version. These functions take a store or values.

pub(crate) mod clustering;
pub(crate) mod damage;
pub(crate) mod deletion_vectors;
pub(crate) mod entry;
pub mod file_objects;
pub mod files;
pub mod listing;
pub(crate) mod marker;
pub mod mentions;
pub mod partition_zone;
pub(crate) mod paths;
pub(crate) mod position;
pub(crate) mod replay;
pub(crate) mod short_lived;
pub(crate) mod size;
pub mod stats;
