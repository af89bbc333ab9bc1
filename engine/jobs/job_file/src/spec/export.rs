//! `[[export]]` as it is written. Pure.

use std::collections::BTreeMap;

use lake_job::{ExportMode, OnChange};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Value;

/// Rows that are sent to where they are used, after the tables that they are read from.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Export {
    /// Its name; `export.<name>` is the name of its step.
    pub name: String,
    /// Sends every row of this source or table. Exactly one of `from`, `sql` and `sql_file`.
    pub from: Option<String>,
    /// Sends the rows of this query.
    pub sql: Option<String>,
    /// Sends the rows of the query in this file, relative to the folder of job.toml.
    pub sql_file: Option<String>,
    /// databases: name of the connection. This, `path` or `url`.
    pub connection: Option<String>,
    /// databases: the table that gets the rows, `schema.table` or `table`. Required.
    pub table: Option<String>,
    /// databases: how rows are put in. Required. ClickHouse takes `replace` alone.
    pub mode: Option<ExportMode>,
    /// postgres, mode upsert: columns that identify a row. Required.
    pub keys: Option<Vec<String>>,
    /// postgres: what happens when a table that is read by `stream(…)` has changed or deleted rows. `apply` needs mode upsert.
    #[schemars(extend("default" = "fail"))]
    pub on_change: Option<OnChange>,
    /// files: the file, or with `partition_by` the folder. A URL or a path relative to the folder of job.toml.
    pub path: Option<String>,
    /// files: the format. Default: by the ending of `path`.
    pub format: Option<ExportFormat>,
    /// files: columns whose values each get a folder of their own, with one file.
    #[serde(default)]
    pub partition_by: Vec<String>,
    /// files, csv: how values are separated and quoted.
    pub csv: Option<ExportCsv>,
    /// web servers: `https://…` or `http://…` address that takes rows as a JSON array, by POST.
    pub url: Option<String>,
    /// web servers: headers of the requests. Secrets are references.
    #[serde(default)]
    pub headers: BTreeMap<String, Value>,
    /// web servers: rows of one request at most.
    #[schemars(range(min = 1, max = 100_000), extend("default" = 500))]
    pub batch_rows: Option<u32>,
}

/// Format of exported files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportFormat {
    /// Separated values.
    Csv,
    /// One JSON object a line.
    Json,
    /// Apache Parquet.
    Parquet,
    /// A workbook of Excel with one sheet.
    Xlsx,
}

/// How values are separated and quoted.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExportCsv {
    /// The first line names the columns.
    #[schemars(extend("default" = true))]
    pub header: Option<bool>,
    /// Separator, one ASCII character. Default: `,`, and a tab in a `.tsv` file.
    pub delimiter: Option<String>,
    /// Quote, one ASCII character.
    #[schemars(extend("default" = "\""))]
    pub quote: Option<String>,
    /// Puts an apostrophe before text that a spreadsheet would take for a formula. Without the key such text is written as it
    /// is, with a warning.
    pub escape_formulas: Option<bool>,
}
