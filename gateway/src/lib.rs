//! The gateway daemon: psql, BI tools, notebooks and drivers use the tables of a warehouse through it. Edge.
//!
//! ```text
//! program ─► daemon ─┬─► lake-gateway-postgres
//!                    ├─► lake-gateway-spark
//!                    ├─► flight (Flight SQL)
//!                    └─► http ─► pages, endpoints, iceberg
//! program ─► private ──► lake-gateway-spark, for one PySpark program
//! ```
//!
//! Never here: how a query is planned and run, which is in `lake-engine-warehouse`.

mod audit;
mod daemon;
mod endpoints;
mod files;
mod flight;
mod http;
mod iceberg;
mod pages;
mod private;
pub mod program;
mod reference;
pub mod user_command;

pub use lake_gateway_spark::judge_facts;
