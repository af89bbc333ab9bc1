//! Parquet files whose columns are not nested, page by page
//! ([decision 60](../../../../docs/adr/0060-own-pages-for-flat-tables.md),
//! [decision 108](../../../../docs/adr/0108-scans-filter-before-they-decode.md)). Pure.
//!
//! ```text
//! footer ─► pruning ─► byte ranges ─► decode ─► blocks ─► selection ─► arrays          arrays ─► encode ─► bytes
//! ```
//!
//! The crate `parquet` has footers and page headers, and `lake-kernels` the loops. Never here: stores, tables, async.

pub mod decode;
pub mod encode;
pub mod pruning;
pub mod selection;
