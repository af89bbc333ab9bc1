//! What a `[[table]]` of a valid job.toml means. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ContractColumn, Model, Older, Origin, Streams, TableName, WriteMode, is_default};

/// One step: a Delta table and how it is filled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    /// Its name.
    pub name: TableName,
    /// Absolute URL of the table's root, without a trailing slash.
    pub location: String,
    /// What fills it.
    pub input: TableInput,
    /// Names of the sources and tables its input reads; tables of the job and sources of the job by their job
    /// name, any other `a.b` is a table that exists already in the warehouse.
    pub reads: Vec<Read>,
    /// How rows are put in.
    pub mode: WriteMode,
    /// Hive partition columns.
    pub partition_by: Vec<String>,
    /// Adds `_ingested_at`, `_source`, `_run_id`.
    pub audit: bool,
    /// Checks, in the order of the file.
    pub expectations: Vec<Expectation>,
    /// A data file is closed when it has reached this size.
    pub target_file_size_bytes: u64,
    /// Delta table properties set when the table is created.
    pub properties: BTreeMap<String, String>,
    /// Its place in job.toml.
    pub origin: Origin,
    /// Columns of the query that checks and [`delete_when`](super::Keyed::delete_when) use and the table does not get.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub omit: Vec<String>,
    /// What happens when the query gives other columns than the table has.
    #[serde(default, skip_serializing_if = "is_default")]
    pub evolve: Evolution,
    /// The rows that are there are replaced by those of the whole input. Only in the modes that keep their mode under
    /// `--full-refresh`, merge and scd2; the others become [`WriteMode::Overwrite`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub full_refresh: bool,
    /// Where rows go that violate an expectation with [`ExpectationAction::Quarantine`]; `None` = there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quarantine: Option<Quarantine>,
    /// The columns that the query must give, and no others; empty = any.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub contract: Vec<ContractColumn>,
    /// How old what the step reads may be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fresh_within: Option<Freshness>,
    /// Inputs of which only what is new is read.
    #[serde(default, skip_serializing_if = "is_default")]
    pub streams: Streams,
    /// Older versions of tables that the input names, in its order, each once. Their tables are among [`Self::reads`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older: Vec<Older>,
    /// Columns whose similar values are brought together in files; empty = files are as they were written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cluster_by: Vec<String>,
    /// Which rows are late; `None` = none is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watermark: Option<Watermark>,
    /// What is learned from the rows of the input, and put into the table in their place; `None` for all other tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub model: Option<Box<Model>>,
    /// What makes the rows of the table from those of the input; `None` = they are the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script: Option<Script>,
}

impl Table {
    /// The size at which a data file is closed, unless the job says another one.
    pub const DEFAULT_FILE_SIZE: u64 = 128 << 20;

    /// A step that has only what every step needs. What it reads is not resolved yet.
    pub fn plain(name: TableName, location: String, input: TableInput, mode: WriteMode, origin: Origin) -> Self {
        Self {
            name,
            location,
            input,
            reads: Vec::new(),
            mode,
            partition_by: Vec::new(),
            audit: false,
            expectations: Vec::new(),
            target_file_size_bytes: Self::DEFAULT_FILE_SIZE,
            properties: BTreeMap::new(),
            origin,
            omit: Vec::new(),
            evolve: Evolution::None,
            full_refresh: false,
            quarantine: None,
            contract: Vec::new(),
            fresh_within: None,
            streams: Streams::default(),
            older: Vec::new(),
            cluster_by: Vec::new(),
            watermark: None,
            model: None,
            script: None,
        }
    }
}

/// A script in Python. It gives the columns of [`Table::contract`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Script {
    /// The file as the user named it, for messages.
    pub file: String,
    /// Its text.
    pub text: String,
}

/// The columns that `audit` adds to a table.
pub const AUDIT: [&str; 3] = ["_ingested_at", "_source", "_run_id"];

/// The table's property that lists the columns whose values no page shows, with commas between them.
pub const SENSITIVE: &str = "lake.sensitive";

/// The columns that these properties of a table mark as [`SENSITIVE`], in lower case.
pub fn sensitive_columns(properties: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    let names = properties.get(SENSITIVE).map_or("", String::as_str);
    names.split(',').filter(|name| !name.is_empty()).map(str::to_lowercase)
}

/// What fills a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TableInput {
    /// Every row of a source or table, named like a SQL table; its new rows when that is `stream(name)`, those of an older
    /// version when that is `name@v12` or `name@time`.
    From(String),
    /// A query.
    Sql {
        /// The text, parameters substituted.
        text: String,
        /// Where it begins, so that errors name positions inside it.
        origin: Origin,
        /// Column in the line of [`Self::Sql::origin`] at which it begins, 1-based; 1 in submissions of older versions.
        #[serde(default = "first_column", skip_serializing_if = "is_first_column")]
        column: u32,
    },
    /// The rows in its quarantine, by the name of that: what passes moves into the table.
    Replay(String),
}

fn first_column() -> u32 {
    1
}

fn is_first_column(column: &u32) -> bool {
    *column == first_column()
}

/// Something a step reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", content = "name", rename_all = "lowercase")]
pub enum Read {
    /// A source of this job.
    Source(String),
    /// A table that an earlier step of this job writes.
    Table(TableName),
    /// A Delta table of the warehouse that no step writes.
    External(TableName),
}

/// What happens when the query gives other columns than the table has.
// The schema of job.toml has these comments, here and below.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Evolution {
    /// The step fails.
    #[default]
    None,
    /// New columns are added; missing ones are NULL.
    AddColumns,
    /// mode overwrite: the table gets the columns of the query.
    Overwrite,
}

/// The Delta table for rows that are not good enough for the table itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quarantine {
    /// Its name.
    pub name: TableName,
    /// Absolute URL of its root, without a trailing slash.
    pub location: String,
}

/// Which rows are late, by the times that they have. What happens to them says the expectation [`Watermark::LATE`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Watermark {
    /// The column with the time of a row.
    pub column: String,
    /// How far a row may be behind the latest one, in milliseconds; never 0.
    pub delay_ms: u64,
    /// Columns that are equal in rows that came twice; empty = rows are not compared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub distinct_by: Vec<String>,
    /// The latest time that the table has got, in milliseconds since 1970. The driver fills it in when it runs the step.
    #[serde(skip)]
    pub latest_ms: Option<i64>,
}

impl Watermark {
    /// The expectation that late rows violate. Its check is a text for people.
    pub const LATE: &'static str = "late";
}

/// How old a source or a table may be when a step reads it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Freshness {
    /// The greatest age in milliseconds; never 0.
    pub within_ms: u64,
    /// Older data fails the step; otherwise there is a warning.
    pub fails: bool,
    /// The column whose greatest value gives the age; `None` = the newest file of a source does, or the last change of a table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub column: Option<String>,
}

/// A check on every row before it is written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expectation {
    /// Its name in counts and messages.
    pub name: String,
    /// Boolean SQL over the step's columns; NULL counts as a violation.
    pub check: String,
    /// What a violation does.
    pub action: ExpectationAction,
    /// Where the check is written; `None` in submissions of older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// With more violations the step fails and nothing is committed; `None` = there is no limit. Never with
    /// [`ExpectationAction::Fail`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_most: Option<MaxViolations>,
}

/// How many rows may violate an expectation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MaxViolations {
    /// A number of rows.
    Rows(u64),
    /// A share of the rows that the expectation was evaluated on, in hundredths of a percent: 10 000 is all.
    BasisPoints(u16),
}

/// What a violated expectation does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExpectationAction {
    /// The row is kept and counted.
    Warn,
    /// The row is left out and counted.
    Drop,
    /// The row goes to the table that `quarantine` names, and is counted.
    Quarantine,
    /// The step fails and nothing is committed.
    Fail,
}

impl ExpectationAction {
    /// As job.toml spells it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Warn => "warn",
            Self::Drop => "drop",
            Self::Quarantine => "quarantine",
            Self::Fail => "fail",
        }
    }
}
