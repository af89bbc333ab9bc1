//! The engine: sources and Delta tables as plans that can be cut into tasks, and the driver that runs a pipeline. Edge.
//!
//! Rooms: [`stores`] and [`session`] (how plans reach files and memory), `plain_text` (what windows read), `spark_sql` (queries
//! of jobs), `spark` (the language of version 2), `text_decimal` (text to decimals), `zoned_times` (text to times), `lossy_casts`
//! (casts that stay where they are compared), `whole_batches` (what cross joins answer), `window_calls` (calls over windows, as
//! workers need them), `models` (what is learned from rows), `scores` (which version of it is asked), `moment` (what `now()`
//! gives), `zone` (what clocks show in a time zone), `new_rows` (how a query names them), `older_versions` (the same of older
//! versions of tables), [`functions`] (what plans of the cluster call), `missing_columns` (what errors say of them),
//! [`repeatable`] (whether a stage gives the same rows again), [`worklist`] (the only leaf our scans stand on), [`source`] and
//! [`delta`] (what is read and written), [`codec`] (plan nodes to bytes and back), [`wire_node`] (what a node needs for that),
//! [`runner`] (where a plan runs: this process or the cluster), `catalog` (where tables are), `planning` (logical to physical),
//! `write` (how rows come into tables), `places` (of errors in a job), [`driver`] (steps in order, commits, results),
//! [`interactive`] (statements of people over the tables of a warehouse), `pending_commits` (after those of other tables),
//! [`error`] (classes that survive any wrapper, and messages in our words), [`malformed`] (how records that do not parse are
//! counted), [`flow`] (rows, bytes and time of nodes that read and write stores), [`sql_type`] (types in messages), [`maintain`]
//! (keeping tables in order), `curve` (which rows are near each other in several columns), [`origins`] (from which input a
//! node of a plan has its columns), [`python`] (functions of PySpark programs), [`batches`] (rows in other types, and as bytes).
//! [`spilling_joins`] go on when memory is too small.
//! Never here: HTTP, raft.

// The future of a step holds those of all kinds of sources, and the compiler follows each to see that it is `Send`.
#![recursion_limit = "256"]

pub mod batches;
mod catalog;
mod cheap_conditions;
pub mod codec;
mod curve;
pub mod delta;
pub mod driver;
mod early_keys;
mod early_semi_joins;
pub mod error;
pub mod export;
pub mod flow;
pub mod functions;
pub mod interactive;
mod lossy_casts;
pub mod maintain;
pub mod malformed;
mod missing_columns;
mod models;
mod moment;
mod new_rows;
mod older_versions;
pub mod origins;
mod pending_commits;
mod places;
mod plain_comparisons;
mod plain_not_in;
mod plain_text;
mod planning;
pub mod python;
pub mod repeatable;
pub mod runner;
mod scores;
pub mod session;
mod short_decimals;
mod short_times;
pub mod source;
mod spark;
mod spark_sql;
pub mod spilling_joins;
pub mod sql_type;
pub mod stores;
pub mod switches;
mod text_decimal;
mod titles;
mod volatile;
mod whole_batches;
mod window_calls;
pub mod wire_node;
pub mod worklist;
mod write;
mod zone;
mod zoned_times;

pub use error::{EngineError, Result};
