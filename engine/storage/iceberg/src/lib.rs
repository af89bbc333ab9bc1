//! Apache Iceberg's table format, version 2: its metadata for tables of ours, and the files of the tables of others.
//!
//! Pure: [`schema`] and [`field_ids`], [`datum`] (single values), [`transform`] and [`partition`] (partition specs), [`metadata`] (the JSON file),
//! [`manifest`] and [`manifest_list`] with `avro`, and [`statistics`] (Delta's as Iceberg's, and back).
//! Edge: [`export`] follows the versions of a Delta table, and [`scan`] finds the files of a snapshot.
//!
//! Never here: Delta's log, plans, and rights. Source: the Iceberg Table Spec.

mod avro;
pub mod datum;
pub mod export;
pub mod field_ids;
pub mod manifest;
pub mod manifest_list;
pub mod metadata;
pub mod partition;
pub mod properties;
pub mod scan;
pub mod schema;
pub mod statistics;
pub mod transform;

use std::fmt::Display;

use lake_engine_base::EngineError;

/// What Iceberg cannot express, or Lake cannot read of it.
pub fn unsupported(message: impl Into<String>) -> EngineError {
    EngineError::invalid("iceberg", message)
}

fn damaged(what: &str, error: impl Display) -> EngineError {
    EngineError::invalid("iceberg-metadata", format!("{what} does not follow Iceberg's format: {error}"))
}
