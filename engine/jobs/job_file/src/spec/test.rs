//! `[[test]]` as it is written. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::Scalar;

/// Rows that a step gets, and what it must make of them. Read by `lake submit --test` only.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Test {
    /// Its name in the report; unique.
    pub name: String,
    /// The table whose step is tested.
    pub table: String,
    /// Values of parameters in this test, by name.
    #[serde(default)]
    pub params: BTreeMap<String, Scalar>,
    /// What `now()` gives: a date, or a time. Default: the time at which the test runs.
    pub now: Option<String>,
    /// The rows of each source and table that the step reads, by its name.
    #[serde(default)]
    pub given: BTreeMap<String, Rows>,
    /// The rows of the table before the step. Default: there is no table.
    pub existing: Option<Rows>,
    /// The rows of the table after the step, in any order. Other columns of the table are not compared.
    pub expect: Option<Rows>,
    /// How many rows violate an expectation of the table, by its name.
    #[serde(default)]
    pub violations: BTreeMap<String, u64>,
}

/// Rows, or the file that has them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Rows {
    /// A csv, json, parquet, avro or xlsx file of this host, relative to the folder of job.toml.
    File(String),
    /// Values by column for each row; a column that is left out is NULL.
    Inline(Vec<BTreeMap<String, Value>>),
}
