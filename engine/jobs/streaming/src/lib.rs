//! Spark's structured streaming over a session: micro-batches, their checkpoint folder, and their state. Edge.
//!
//! `batches` decides what each batch reads and commits it, `checkpoint` is the folder in Spark's format, and `progress` what
//! programs hear of a batch. `source` has the sources, and `sink` writes plain files. `plan` (pure) finds the steps of
//! a query that remember rows, `operators` runs them as ordinary queries over new rows and `state`, and `watermark` (pure) follows
//! event time. `batch_rows` keeps a batch for a function. `options` reads the options of all of them.
//!
//! Never here: Spark Connect, triggers, and the thread of a query, which are the gateway's.

mod batch_rows;
mod batches;
mod checkpoint;
mod key_index;
mod operators;
mod options;
mod plan;
mod progress;
mod segments;
mod sink;
pub mod source;
mod state;
mod watermark;

pub use self::batch_rows::BatchRows;
pub use self::batches::{Batch, MicroBatches, Output, StreamQuery};
pub use self::checkpoint::{Checkpoint, MAX_OUTAGE, RETRY_PAUSE};
pub use self::operators::check_observed_metrics;
pub use self::options::{Options, parse_interval};
pub use self::plan::{Marker, OutputMode, StreamPlan};
pub use self::progress::iso_timestamp;
pub use self::sink::FileSink;
pub use self::watermark::WatermarkPolicy;
