//! PostgreSQL's protocol over the tables of a warehouse. Edge.
//!
//! ```text
//! wire ─► connection (variables, transaction) ─► statement ─► warehouse, catalog ─► types ─► wire
//! ```
//!
//! Never here: ports, other protocols, how a query is planned and run.

pub mod catalog;
pub mod connection;
mod parsing;
pub mod statement;
mod transaction;
pub mod types;
pub mod variables;
pub mod wire;
