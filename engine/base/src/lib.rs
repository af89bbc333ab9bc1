//! What every crate of the engine stands on: errors, session configuration, work lists, and the memory pool.
//!
//! ```text
//! config + switches ─► a session's settings          memory, column_cache, query_share ─► its memory
//! worklist ─► scan node (wire_node) ─► batches       flow, malformed ─► what a scan counts
//! ```
//!
//! A change here compiles the whole engine again. Never here: what only one crate needs.

pub mod as_of;
pub mod author;
pub mod batches;
pub mod cancellation;
pub mod column_cache;
pub mod commit_gate;
pub mod config;
pub mod curve;
pub mod dialect;
pub mod distinct_strings;
pub mod error;
pub mod field_metadata;
pub mod flow;
pub mod java_version;
pub mod key_filter;
pub mod large_values;
pub mod malformed;
pub mod memory;
pub mod missing_columns;
pub mod ml_vector;
pub mod moment;
pub mod nanoseconds;
pub mod nested;
pub mod new_rows;
pub mod older_versions;
pub mod origins;
pub mod parquet_file;
pub mod partitioning;
pub mod places;
pub mod plan_limits;
pub mod plan_wrapper;
pub mod priority;
pub mod program_activity;
pub mod query_share;
pub mod read_set;
pub mod redaction;
pub mod sink;
pub mod spreadsheet;
pub mod sql_type;
pub mod statement_settings;
pub mod switches;
pub mod variant;
pub mod volatile;
pub mod wire_node;
pub mod worklist;
pub mod zone;
pub mod zoned_function;

pub use lake_proto::ErrorCode;

pub use error::{EngineError, Result};
pub use lake_kernels::nans::canonical_nans;
pub use lake_kernels::numerals::plain_decimals;
