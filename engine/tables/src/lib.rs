//! The tables of a warehouse: their names, their write modes, and their maintenance. Edge.
//!
//! ```text
//! name ─► catalog ─► Delta table ─┬─► write ─► commit ─► pending_commits (quarantines)
//!                                 └─► maintain (optimize, vacuum, restore, undo)
//! ```
//!
//! `properties` checks the table properties that statements set, and `schema_merge` adds the columns of new rows.
//!
//! Never here: the Delta protocol, the order of steps, statements.

pub mod catalog;
pub mod log_audit;
pub mod maintain;
pub mod pending_commits;
pub mod properties;
pub mod schema_merge;
#[cfg(test)]
mod tests;
pub mod write;
