//! What an `[[export]]` of a valid job.toml means. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Setting, Table, TableName};

/// A step that sends rows to where they are used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Export {
    /// What it reads, as the step of a table has it. Its name is that of [`Self::step_name`]; its location and its mode are
    /// for people.
    pub step: Table,
    /// Where the rows go.
    pub target: ExportTarget,
}

impl Export {
    /// The schema in the names of steps that export. No table of the job with an export may have the name of its step.
    pub const SCHEMA: &str = "export";

    /// The name of the step of an export, which runs, pages and `--only` know it by.
    pub fn step_name(name: &str) -> TableName {
        TableName { schema: Self::SCHEMA.to_owned(), table: name.to_ascii_lowercase() }
    }

    /// Its name in job.toml, in lower case.
    pub fn name(&self) -> &str {
        &self.step.name.table
    }
}

/// Where exported rows go.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum ExportTarget {
    /// A table of a PostgreSQL database.
    Postgres(DatabaseTarget),
    /// A table of MySQL or MariaDB, whose schema is a database.
    Mysql(DatabaseTarget),
    /// Files in a store.
    Files(FilesTarget),
    /// A table of ClickHouse.
    Clickhouse(ClickhouseTarget),
    /// A web server.
    Http(HttpTarget),
}

/// A table of ClickHouse whose rows each run replaces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClickhouseTarget {
    /// Name of the connection profile.
    pub connection: String,
    /// Database of the table; `None` = that of the user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub database: Option<String>,
    /// The table, as it is written.
    pub table: String,
}

/// A web server that takes rows in batches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpTarget {
    /// Absolute `https://` or `http://` URL, without credentials.
    pub url: String,
    /// Headers of the requests. Those that are references are secrets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, Setting>,
    /// Rows of one request at most.
    pub batch_rows: usize,
}

/// A table of a database that gets rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseTarget {
    /// Name of the connection profile.
    pub connection: String,
    /// Schema of the table; `None` = the one in which the server makes tables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
    /// The table, as it is written.
    pub table: String,
    /// How rows are put in.
    pub mode: ExportMode,
    /// Columns that identify a row; empty but with [`ExportMode::Upsert`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<String>,
}

/// How rows are put into a table of a database.
// The schema of job.toml has these comments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ExportMode {
    /// Rows are added.
    Append,
    /// The rows of the table are replaced.
    Replace,
    /// Rows are inserted, or updated by their `keys`.
    Upsert,
}

impl ExportMode {
    /// As job.toml spells it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Append => "append",
            Self::Replace => "replace",
            Self::Upsert => "upsert",
        }
    }
}

/// Files that are written anew by each run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilesTarget {
    /// Absolute URL of the file; with [`Self::partition_by`] that of the folder, without a trailing
    /// slash.
    pub url: String,
    /// What is in them.
    pub format: ExportFormat,
    /// Columns whose values each have a folder with one file; empty = there is one file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partition_by: Vec<String>,
}

/// Format of exported files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ExportFormat {
    /// Separated values, quoted where they need it.
    Csv {
        /// The first line names the columns.
        header: bool,
        /// Separator, one ASCII character.
        delimiter: char,
        /// Quote, one ASCII character.
        quote: char,
        /// Whether text that a spreadsheet would take for a formula gets an apostrophe; `None` = no, with a warning.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        escape_formulas: Option<bool>,
    },
    /// One JSON object a line.
    Json,
    /// Apache Parquet.
    Parquet,
    /// A workbook of Excel.
    Xlsx,
}

impl ExportFormat {
    /// As job.toml spells it; also how names of files end.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Csv { .. } => "csv",
            Self::Json => "json",
            Self::Parquet => "parquet",
            Self::Xlsx => "xlsx",
        }
    }
}
