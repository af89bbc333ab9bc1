//! `[[endpoint]]` as it is written. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::Param;

/// A query that gateways answer over HTTP, for applications. Runs of the job do not use it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    /// Where it is below `/data/`, such as `customers/{id}`. A name in braces is a parameter.
    pub path: String,
    /// The query. `:name` stands for the value of a parameter. Exactly one of `sql` and `sql_file`.
    pub sql: Option<String>,
    /// The file that has the query, relative to the folder of job.toml.
    pub sql_file: Option<String>,
    /// Parameters by name. Those that are not in `path` stand behind `?` in the request.
    #[serde(default)]
    pub params: BTreeMap<String, Param>,
    /// What it is for.
    pub description: Option<String>,
    /// Rows of one answer at most; more come with the next pages.
    #[schemars(range(min = 1, max = 10_000), extend("default" = 100))]
    pub page_size: Option<u32>,
    /// Requests of one user in a minute at most.
    #[schemars(range(min = 1, max = 1_000_000), extend("default" = 6_000))]
    pub requests_per_minute: Option<u32>,
}
