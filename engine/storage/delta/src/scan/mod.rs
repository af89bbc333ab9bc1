//! Reading a table: [`DeltaTableProvider`] plans, [`DeltaFilesScanExec`] reads. Edge.
//!
//! `layout` is what all pieces of a scan share and how SQL's columns become a file's; `pieces` is which files are read
//! and how they are cut; `reader` opens pieces in the task that got them, through `readers`, which keep the class of
//! what went wrong; `fields` finds a table's columns, and the fields inside them, in its files; `changes` plans what
//! became of rows, and `row_ids` those that are copied. `plain` says in which portions files are read, `row_filter` for which rows columns are decoded, and
//! `used_fields` which fields of structs. `cached` reads row groups from the cache of columns, for which `known` has what footers
//! say, and `decoding` from files without lists and maps. Both give `blocks`, in which `conditions` choose rows, also in place of
//! an `exact_filter` above the scan. `top_rows` finds such a condition for a sort with a limit.

mod blocks;
mod cached;
mod changes;
pub mod char_comparisons;
pub mod column_origin;
mod conditions;
mod decoding;
pub mod exact_filter;
mod exec;
mod fields;
pub mod file_columns;
mod known;
mod layout;
mod pieces;
mod plain;
mod provider;
mod reader;
mod readers;
mod row_filter;
mod row_ids;
pub mod top_rows;
mod used_fields;
pub(crate) mod wire;

pub use changes::{ChangesProvider, with_changes};
pub use exec::DeltaFilesScanExec;
pub use provider::{DeltaTableProvider, FILE, ROW_NUMBER};
pub use row_ids::{numbered_rows_to_copy, rows_to_copy};
pub use used_fields::UsedFields;
