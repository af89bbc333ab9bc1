//! `[program]` as it is written. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use super::{EnvReference, Expectation, FileReference, FreshWithin, Scalar};

/// A PySpark program or a notebook, which runs in the place of sources and tables.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Program {
    /// A `.py`, `.ipynb` or `.sql` file or a `dbt_project.yml` below the folder of job.toml, or `local:///path` for one that the workers have.
    pub main: String,
    /// Its arguments. Without the key, a notebook gets each parameter as `name=value`.
    pub args: Option<Vec<String>>,
    /// Files and folders below the folder of job.toml that travel with it, under the same paths.
    #[serde(default)]
    pub files: Vec<String>,
    /// Modules, folders and ZIP files that travel or are in a store, and are on Python's module path.
    #[serde(default)]
    pub py_files: Vec<String>,
    /// ZIP and tar files that travel or are in a store, and are unpacked. `file#name` gives the folder another name.
    #[serde(default)]
    pub archives: Vec<String>,
    /// A file from which uv builds the environment of the program and its functions.
    pub requirements: Option<String>,
    /// Spark's settings, with their names in quotes. Secrets are references.
    #[serde(default)]
    pub conf: BTreeMap<String, ProgramValue>,
    /// Variables of its environment. Secrets are references.
    #[serde(default)]
    pub env: BTreeMap<String, ProgramValue>,
    /// Tables of other jobs that it reads, for `when = "table changed"`, `fresh_within` and the assets of schedulers.
    #[serde(default)]
    pub reads: Vec<String>,
    /// How old the tables of `reads` may be.
    pub fresh_within: Option<FreshWithin>,
    /// With `publish = "together"`: folders, tables of databases and topics that it may write at once. A folder has a `/`.
    #[serde(default)]
    pub allow_writes: Vec<String>,
    /// Without `publish = "together"`: whether it may start again from its first line after it has written.
    #[schemars(extend("default" = false))]
    pub repeatable: Option<bool>,
    /// Tables that it writes, for their expectations and the assets of schedulers.
    #[serde(default)]
    pub table: Vec<ProgramTable>,
}

/// A table that a program writes.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProgramTable {
    /// `schema.table` or `table`.
    pub name: String,
    /// Its folder, when the program writes it by a path outside the warehouse.
    pub path: Option<String>,
    /// Checks of the rows that a run adds, with the action `warn` or `fail`.
    #[serde(default)]
    pub expect: Vec<Expectation>,
}

/// A value, or where to find it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum ProgramValue {
    /// The value itself; refused for secrets.
    Literal(Scalar),
    /// A reference to an environment variable.
    Env(EnvReference),
    /// A reference to a file.
    File(FileReference),
}
