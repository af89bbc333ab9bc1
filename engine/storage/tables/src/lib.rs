//! The tables of a warehouse: their names, their write modes, and their maintenance. Edge.
//!
//! ```text
//! name ─► catalog ─► Delta table ─┬─► write ─► commit ─► pending_commits (quarantines)
//!                                 └─► maintain (optimize, vacuum, restore, undo)
//! ```
//!
//! `properties` checks the table properties that statements set, `schema_merge` adds the columns of new rows, `nested_casts`
//! fits their structs, `unique_keys` finds duplicates, and `commit_times` orders the commits of two tables. `isolation` says
//! which versions a transaction sees.
//!
//! Never here: the Delta protocol, the order of steps, statements.

pub mod catalog;
pub mod commit_times;
pub mod isolation;
pub mod log_audit;
pub mod maintain;
pub mod nested_casts;
pub mod pending_commits;
pub mod properties;
pub mod schema_merge;
#[cfg(test)]
mod tests;
pub mod unique_keys;
pub mod write;
