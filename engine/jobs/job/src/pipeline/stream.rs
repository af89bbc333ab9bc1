//! What a step reads only once: files of a source, and rows that a table has got since the last run. Pure.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Origin, TableName, is_default};

/// Columns that the changes of a table have besides its own.
pub mod change {
    /// How the row was changed: `insert`, `update` or `delete`. An update comes as the row that was there, which is deleted, and
    /// the new one.
    pub const OP: &str = "_op";
    /// Higher for a later change, also of another table.
    pub const SEQUENCE: &str = "_sequence";
    /// When the change was committed: later for each commit of a table, the same for all changes of one.
    pub const CHANGED_AT: &str = "_changed_at";
    /// Names of columns whose values the change leaves out because they stay as they are.
    pub const UNCHANGED: &str = "_unchanged";
    /// All of them, in their order.
    pub const COLUMNS: [&str; 4] = [OP, SEQUENCE, CHANGED_AT, UNCHANGED];
}

/// The inputs of a step of which it reads only what is new.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Streams {
    /// In the order of the query, each name once.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reads: Vec<Stream>,
    /// What happens when a table has changed or deleted rows.
    #[serde(default, skip_serializing_if = "is_default")]
    pub on_change: OnChange,
    /// Where the step begins to read.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start: Start,
    /// Whether rows stay that a new copy of a followed table lacks; `None` = the job does not say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<bool>,
}

/// An input of which only what is new is read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stream {
    /// The source or table; a source has no schema.
    pub name: TableName,
    /// The query also reads all rows of the table, by its plain name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub also_whole: bool,
    /// Where the query names it.
    pub origin: Origin,
}

/// What happens when a table that is read by `stream(…)` has changed or deleted rows.
// The schema of job.toml has these comments.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OnChange {
    /// The step fails.
    #[default]
    Fail,
    /// Commits that change or delete rows are passed over.
    // With the rows that they add.
    Skip,
    /// modes merge and scd2: they are changed and deleted in this table, too.
    // The step gets inserted, updated and deleted rows, with the columns of `change`.
    Apply,
}

/// Where a step begins to read its streams.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Start {
    /// Behind what was read before; at the beginning when the table has no rows.
    #[default]
    Last,
    /// As [`Self::Last`]. An input of which the position is not known begins with what arrives from now on.
    Now,
    /// As [`Self::Last`]. An input of which the position is not known begins with all that it has.
    Beginning,
    /// Everything is read again, as under `--full-refresh`.
    Anew,
}

impl Start {
    /// What `--start-at` takes.
    pub const NAMES: [&str; 2] = ["now", "beginning"];

    /// The value of `--start-at`.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "now" => Some(Self::Now),
            "beginning" => Some(Self::Beginning),
            _ => None,
        }
    }
}
