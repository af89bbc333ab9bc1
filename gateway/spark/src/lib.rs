//! Spark Connect: PySpark, notebooks and dbt-spark over the tables of a warehouse. Edge, but what says that it is pure.
//!
//! `port` has the connections, `service` the calls, `sessions` who calls, `client` what a session has, `operation` the responses
//! of one execution. `plan` says what a request wants, and `messages` opens the messages within it. `translator` turns data frames
//! into the tree that the resolver takes, `types` names their types, and `part` is such a query with what it reads. `files` opens
//! those of `spark.read` and writes those of `df.write`, `databases` has `spark.read.jdbc`. `saved` says where rows are written, and
//! `writing` writes them. `merges` translates changes of tables, `delta` reads them from the messages of `DeltaTable`,
//! `tables` finds a table by its path. `answers` gives the rows of a plan, and `observed` what else is asked
//! about them. `describe` and `catalog` answer SHOW and `spark.catalog` as Spark
//! does, and `analysis` says what a plan would give. `rows` and `columns` are the forms of rows and types, `settings`
//! the keys that clients ask for, `parcels` rows that are sent ahead, `problem` the exceptions of Spark. `python` runs functions that
//! programs send along, `pipelines` makes jobs of pipelines, and `streams` runs the streams of a private gateway.
//! `record` is what is written down of a session, `records` keeps that
//! in the warehouse, and `restore` makes a session of it again. `program` is the one client of a private gateway.
//! `iceberg` has the catalogues of that format, and `iceberg_reads` lends their tables to queries.
//! `check` judges a project that does not run, and `buckets` the `bucketBy` of a writer.
//!
//! Never here: how a query is planned and run, which is the engine's (`lake_engine_warehouse`).

// The future of an operation holds plans, and the compiler follows their types to see that it is `Send`.
#![recursion_limit = "256"]

mod analysis;
mod answers;
mod buckets;
mod caching;
mod catalog;
mod catalog_aliases;
mod check;
mod client;
mod columns;
mod databases;
mod delta;
mod describe;
mod files;
mod first_write;
mod iceberg;
mod iceberg_reads;
mod lending;
mod merges;
mod messages;
mod metastore;
mod names;
mod observed;
mod operation;
pub mod options;
mod parcels;
mod part;
mod partitions;
mod pipelines;
mod plan;
mod port;
mod problem;
mod program;
mod python;
mod python_function;
mod record;
mod records;
mod restore;
mod rows;
mod saved;
mod service;
mod sessions;
pub mod settings;
mod stream_limits;
mod stream_sources;
mod streams;
mod tables;
mod topics;
mod translator;
mod types;
mod write_options;
mod writing;

pub use self::check::{judge_facts, refused_calls};
pub use self::files::Files;
pub use self::port::{PrivateServer, serve};
pub use self::program::PrivateOptions;
