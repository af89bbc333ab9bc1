//! Parquet files whose columns are not nested, page by page
//! ([writing](../../../../docs/design/table-storage.md#writing-parquet),
//! [reading](../../../../docs/design/table-storage.md#reading-parquet)). Pure.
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
