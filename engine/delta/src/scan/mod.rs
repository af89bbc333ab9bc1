//! Reading a table: [`DeltaTableProvider`] plans, [`DeltaFilesScanExec`] reads. Edge.
//!
//! `layout` is what all pieces of a scan share and how SQL's columns become a file's; `pieces` is which files are read
//! and how they are cut; `reader` opens pieces in the task that got them, through `readers`, which keep the class of
//! what went wrong; `fields` finds a table's columns, and the fields inside them, in its files; `changes` plans what
//! became of rows; `share` is how many rows conditions are expected to leave. `cached` reads row groups from the cache of
//! columns, for which `known` has what footers say, and `conditions` chooses rows.

mod cached;
mod changes;
mod conditions;
mod exec;
mod fields;
pub mod file_columns;
mod known;
mod layout;
mod pieces;
mod provider;
mod reader;
mod readers;
mod share;

pub use changes::{ChangesProvider, with_changes};
pub use exec::DeltaFilesScanExec;
pub use provider::{DeltaTableProvider, FILE, ROW_NUMBER};
