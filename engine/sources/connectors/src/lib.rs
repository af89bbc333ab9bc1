//! Sources and exports as job.toml names them. Edge.
//!
//! ```text
//! files, PostgreSQL, Kafka, Delta, HTTP ─► source ─► a step ─► export ─► files, PostgreSQL, ClickHouse, HTTP
//! ```
//!
//! Never here: scan nodes, which belong to the crate of their format.

pub mod export;
pub mod source;
#[cfg(test)]
mod tests;
