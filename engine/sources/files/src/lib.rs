//! Files as sources: csv, json, parquet, avro and workbooks under a URL, read as work lists. Edge.
//!
//! [`provider`] lists and learns the schema, [`FilesProvider`] plans pieces, [`FilesScanExec`] reads them in tasks.
//! Rooms: `listing` and `glob` (which files), `folders` and `gaps` (columns that folders name), `discover` (the columns),
//! `infer` (samples), `kind` (what values are), `union` (one schema of several files), `nested_fields` (structs of another shape),
//! `pieces` (how work is cut), `input` (bytes, fetched ahead),
//! `encoding`, `gunzip` and `unzip` (what the bytes are text of), `lines` (bytes to batches), `values` and `columns` (text to
//! types), `text` (what a faulty row becomes), `totals` (rows that add up the others), `days` (dates that spreadsheets
//! saved as numbers), one per format, `exec` and `wire` (the node and its bytes),
//! `temporary` (files of our own that are read like them), `file_names` (the file that a row is from),
//! `line_bytes` (the bytes of a line that is not UTF-8).
//! `spark` reads files by the rules of `spark.read`.
//! Never here: databases, Delta tables, writing.

mod ahead;
pub mod avro;
mod bounds;
pub mod columns;
mod csv;
mod days;
mod discover;
mod encoding;
mod exact_numbers;
mod exec;
mod file_names;
mod folders;
mod gaps;
mod glob;
mod gunzip;
mod infer;
mod input;
pub mod json;
mod kind;
mod line_bytes;
mod lines;
mod listing;
mod lossless;
mod nested_fields;
mod parquet;
mod pieces;
pub mod provider;
pub mod schema;
pub mod spark;
mod temporary;
pub mod text;
mod totals;
pub mod union;
mod unzip;
mod values;
mod wire;
mod xlsx;

#[cfg(test)]
mod tests;

pub use csv::{CsvSpellings, SourceMemory, renamed_columns};
pub use exec::FilesScanExec;
pub use file_names::{FILE_METADATA, TableFiles, with_file_names, with_table_files};
pub use infer::sampled;
pub use listing::{Listing, SourceFile, base_of, display_name, fingerprint, list, urls};
pub use provider::absent::AbsentColumns;
pub use provider::{FilesProvider, columns_without_files, provider, provider_of};
pub use schema::arrow_type;
pub use temporary::{Temporary, in_memory};
pub use xlsx::name_of as cell_name;
