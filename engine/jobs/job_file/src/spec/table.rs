//! `[[table]]` as it is written. Pure.

use std::collections::BTreeMap;

use lake_job::{Evolution, ExpectationAction, Late, Missing, ModeName, NullKeys, OnChange};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Scalar;

/// A Delta table and how it is filled.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Table {
    /// `schema.table` or `table`.
    pub name: String,
    /// Where it is, when not at `<warehouse.root>/<schema>/<table>`.
    pub path: Option<String>,
    /// Filled with every row of this source or table. Exactly one of `from`, `sql` and `sql_file`.
    pub from: Option<String>,
    /// Filled with the rows of this query.
    pub sql: Option<String>,
    /// Filled with the rows of the query in this file, relative to the folder of job.toml.
    pub sql_file: Option<String>,
    /// The rows pass through the function `transform` of this Python script before they are checked and written. Relative to the
    /// folder of job.toml. Goes with `columns`.
    pub python_file: Option<String>,
    /// How rows are put in.
    pub mode: ModeName,
    /// mode replace_where: the condition over the table's columns that says which rows are replaced.
    pub replace_where: Option<String>,
    /// Columns that the table is partitioned by.
    #[serde(default)]
    pub partition_by: Vec<String>,
    /// Columns whose similar values are brought together in files, so that conditions on them read fewer: four at most.
    #[serde(default)]
    pub cluster_by: Vec<String>,
    /// Adds the columns `_ingested_at`, `_source` and `_run_id`.
    #[schemars(extend("default" = false))]
    pub audit: Option<bool>,
    /// Checks of every row before it is written.
    #[serde(default)]
    pub expect: Vec<Expectation>,
    /// A data file is closed when it has this size: `64MiB`, `1GB`.
    #[schemars(extend("default" = "128MiB"))]
    pub target_file_size: Option<String>,
    /// Delta table properties, set when the table is created.
    #[serde(default)]
    pub properties: BTreeMap<String, Scalar>,
    /// What happens when a table that is read by `stream(…)` has changed or deleted rows.
    #[schemars(extend("default" = "fail"))]
    pub on_change: Option<OnChange>,
    /// A new copy of a followed table deletes no rows, so that those of dropped partitions stay.
    pub archive: Option<bool>,
    /// mode merge: `incremental` keeps the table equal to its query by the changes of the one table that this reads.
    pub refresh: Option<Refresh>,
    /// What happens when the query gives other columns than the table has.
    #[schemars(extend("default" = "none"))]
    pub evolve: Option<Evolution>,
    /// modes merge and scd2: columns of the query that checks and `delete_when` use and the table does not get.
    #[serde(default)]
    pub omit: Vec<String>,
    /// The columns that the query must give, and no others: `{ id = "bigint not null", name = "string" }`.
    pub columns: Option<BTreeMap<String, String>>,
    /// Columns whose values no page shows.
    #[serde(default)]
    pub sensitive: Vec<String>,
    /// How old what the step reads may be: `"2h"` warns, `{ within = "2h", action = "fail" }` fails the step.
    pub fresh_within: Option<FreshWithin>,
    /// modes append, merge and scd2: which rows are late, by the times that they have.
    pub watermark: Option<Watermark>,
    /// Name of the table for rows that violate an expectation with action quarantine. Default: `<name>_quarantine`.
    pub quarantine: Option<String>,
    /// Refuses `--full-refresh` for this table.
    #[schemars(extend("default" = false))]
    pub protected: Option<bool>,
    /// modes merge and scd2: columns that identify a row. Required.
    pub keys: Option<Vec<String>>,
    /// modes merge and scd2: what a NULL in a key means.
    #[schemars(extend("default" = "fail"))]
    pub null_keys: Option<NullKeys>,
    /// modes merge and scd2: a column, or several that are compared in order; the row with the highest value is the
    /// newest. Without it the input has one row for each key.
    pub sequence_by: Option<Names>,
    /// modes merge and scd2: rows that fulfil it delete their key.
    pub delete_when: Option<String>,
    /// modes merge and scd2: how long deleted keys are remembered, so that older rows do not bring them back.
    #[schemars(extend("default" = "30d"))]
    pub late_within: Option<String>,
    /// modes merge and scd2: what becomes of rows of the table that the input lacks.
    #[schemars(extend("default" = "keep"))]
    pub missing: Option<Missing>,
    /// mode scd2: columns whose change makes a new version. Default: all but keys, `sequence_by` and those that begin
    /// with `_`.
    pub track: Option<Vec<String>>,
    /// mode scd2: what becomes of rows that arrive after newer ones of their key.
    #[schemars(extend("default" = "rebuild"))]
    pub late: Option<Late>,
}

/// How a table is kept equal to its query.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Refresh {
    /// Only the groups with changed rows are made anew.
    Incremental,
}

/// One name or a list of them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Names {
    /// One name.
    One(String),
    /// Several names.
    List(Vec<String>),
}

/// How old data may be.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum FreshWithin {
    /// Older data gives a warning.
    Warn(String),
    /// The greatest age, and what older data does.
    Limit(FreshnessLimit),
}

/// The greatest age, and what older data does.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FreshnessLimit {
    /// The greatest age: `90m`, `2h`, `1d`.
    pub within: String,
    /// What older data does.
    #[schemars(extend("default" = "warn"))]
    pub action: Option<FreshnessAction>,
    /// A column with dates or times, whose greatest value says how old the data is. Default: the time of the newest file, or
    /// of the last change of a table.
    pub column: Option<String>,
}

/// What data that is too old does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FreshnessAction {
    /// There is a warning.
    Warn,
    /// The step that reads it fails.
    Fail,
}

/// Which rows are late, by the times that they have.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Watermark {
    /// The column with the time of a row.
    pub column: String,
    /// How far a row may be behind the latest one that the table has got: `10m`, `1d`.
    pub delay: String,
    /// What happens to late rows, which are counted.
    #[schemars(extend("default" = "keep"))]
    pub late: Option<LateRows>,
    /// mode append: columns that are equal in rows that came twice. Only one of them is added, unless they are late.
    #[serde(default)]
    pub distinct_by: Vec<String>,
}

/// What happens to late rows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LateRows {
    /// They count like any other.
    #[default]
    Keep,
    /// They are left out.
    Drop,
    /// They go to the table that `quarantine` names.
    Quarantine,
}

/// A check of every row.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Expectation {
    /// Its name in counts and messages.
    pub name: String,
    /// A condition over the columns of the row; NULL is a violation.
    pub check: String,
    /// What a violation does.
    pub action: ExpectationAction,
    /// How many rows may violate it: a number, or a share such as `"1%"`. With more the step fails. Not with action
    /// fail.
    pub at_most: Option<Scalar>,
}
