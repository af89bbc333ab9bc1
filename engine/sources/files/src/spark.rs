//! Files as `spark.read` reads them. A job finds out how its files are written; here nothing is guessed, and each option, default
//! and malformed record has the outcome that it has in Spark. Edge.
//!
//! `listing`, `pending`, `file_log` and `partitions` find the files, `open`, `inference`, `sampling` and `stored_schema` their columns, `table` plans a scan, and `scan` reads its pieces by `csv`,
//! `json`, `orc`, `xml`, `binary` and `text`. `rows` applies the mode. Records are parsed by `lake_engine_functions::records`. Bytes, pieces,
//! Parquet, Avro and the plan node are those of jobs.

mod binary;
mod csv;
pub mod file_log;
mod format;
mod inference;
mod json;
mod listing;
mod open;
mod orc;
mod partitions;
mod pending;
mod rows;
mod sampling;
mod scan;
mod stored_schema;
mod table;
mod text;
mod types;
mod variants;
mod xml;

pub use lake_engine_functions::records::{Options, Strictness};

pub use self::format::{Format, WRITE_DEFAULTS, declared_encoding, jvm_zone};
pub use self::inference::{InferredTypes, SchemaInference};
pub use self::open::{Listing, Location, ReadRequest, open, open_listed, open_with};
pub use self::orc::ORC_SPARK_TYPE;
pub use self::pending::PENDING_MARKER;
pub use self::scan::file_url;
pub(crate) use self::scan::{SparkScan, metadata_type, read_pieces};
pub use self::table::FileTable;
