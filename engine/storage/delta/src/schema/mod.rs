//! What a table is made of: columns, their types, constraints, properties and the protocol. Pure.
//!
//! Never here: files or the log.

pub mod char_type;
pub mod columns;
pub mod constraints;
pub mod definition;
pub(crate) mod fit;
pub mod identity;
pub(crate) mod metadata;
pub mod new_table;
pub mod protocol;
pub(crate) mod rename;
pub(crate) mod types;
pub(crate) mod variants;
pub mod widening;
