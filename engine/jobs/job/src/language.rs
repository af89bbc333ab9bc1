//! The dialect of a job's SQL, and what crates below the parsers know of it. Pure.

use serde::{Deserialize, Serialize};

/// Whose SQL a job is written in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Language {
    /// Of version 1: DataFusion's.
    DataFusion,
    /// Since version 2: that of Spark 4.
    Spark,
    /// PostgreSQL's, on its port and in the views that are made there.
    Postgres,
}

/// Arrays, maps and structs inside each other.
pub const MAX_TYPE_DEPTH: usize = 200;
/// The function that gives what a model says of a row.
pub const PREDICT: &str = "predict";
/// The aggregate that gives how far rows are from those that a model has learned from.
pub const DRIFT: &str = "drift";
/// The same of each feature.
pub const DRIFT_BY_FEATURE: &str = "drift_by_feature";
/// All functions that ask a model, which they take first.
pub const ASK_MODELS: [&str; 3] = [PREDICT, DRIFT, DRIFT_BY_FEATURE];
/// The schema of the tables that have models.
pub const MODELS: &str = "models";
