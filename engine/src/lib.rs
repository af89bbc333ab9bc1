//! The engine: sources and Delta tables as plans that can be cut into tasks, and the driver that runs a pipeline. Edge.
//!
//! What runs:
//! - [`driver`]: the steps of a job in order, with their commits. `pending_commits` are those that follow other tables.
//! - [`interactive`]: statements of people over the tables of a warehouse.
//! - [`maintain`]: keeping tables in order. `curve` says which rows are near each other in several columns.
//! - [`runner`]: where a plan runs, in this process or on the cluster.
//!
//! What is read and written:
//! - [`source`], [`delta`], `write` and [`export`]: sources, Delta tables, write modes, and rows that leave the warehouse.
//! - `catalog` and [`stores`]: where tables are, and how their files are reached.
//! - [`column_cache`]: columns that are read again and again, in the memory of queries. `query_share` is one query's part of it.
//! - [`flow`] and [`malformed`]: what scans and writes count. [`batches`]: rows in other types, and as bytes.
//!
//! From text to a plan:
//! - [`session`] builds every session, with the [`switches`] of a job and the `moment` that `now()` gives.
//! - `spark_sql` plans the queries of jobs, those of version 2 by way of `spark`. `planning` makes physical plans.
//! - `new_rows`, `older_versions`, `scores` and `titles`: how queries name streams, older versions, models and columns.
//! - [`functions`] are those that plans call, also of `models` and [`python`]. `zone` has time zones.
//! - Rules for right answers: those in `right_answers`; for statements in PostgreSQL's language also `clock_changes` and `overflow`.
//! - Rules for speed and memory: those in `speed`, [`quick_aggregates`] and [`spilling_joins`].
//! - [`dynamic_filters`]: conditions, and filters of joins and sorts, reach no wrong column.
//! - `latest_rows`: the first row of each key without a window.
//! - [`join_order`]: the order of joins and their sides, from the statistics of scans.
//!
//! Plans on a cluster:
//! - [`worklist`]: the only leaf of our scans. [`codec`] and [`wire_node`]: plan nodes to bytes and back.
//! - [`repeatable`] and `volatile`: whether a stage gives the same rows again.
//! - [`origins`]: from which input a node has its columns.
//!
//! Errors:
//! - [`error`]: classes that survive any wrapper, and messages in our words.
//! - `places`, `missing_columns` and [`sql_type`]: how messages name places in a job, columns and types.
//!
//! Never here: HTTP servers, raft.

// The future of a step holds those of all kinds of sources, and the compiler follows each to see that it is `Send`.
#![recursion_limit = "256"]

pub mod batches;
mod catalog;
mod clock_changes;
pub mod codec;
pub mod column_cache;
mod curve;
pub mod delta;
pub mod driver;
pub mod dynamic_filters;
pub mod error;
pub mod export;
pub mod flow;
pub mod functions;
pub mod interactive;
pub mod join_order;
mod latest_rows;
pub mod maintain;
pub mod malformed;
mod missing_columns;
mod models;
mod moment;
mod new_rows;
mod older_versions;
pub mod origins;
mod overflow;
mod pending_commits;
mod places;
mod planning;
pub mod python;
mod query_share;
pub mod quick_aggregates;
pub mod repeatable;
mod right_answers;
pub mod runner;
mod scores;
pub mod session;
pub mod source;
mod spark;
mod spark_sql;
mod speed;
pub mod spilling_joins;
pub mod sql_type;
pub mod stores;
pub mod switches;
mod titles;
mod volatile;
pub mod wire_node;
pub mod worklist;
mod write;
mod zone;

pub use error::{EngineError, Result};
