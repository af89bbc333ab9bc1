//! What is different about the columns of a table and a query, for people. Pure.

use std::fmt;

use serde::Serialize;

/// Missing columns that the warning about a rename lists.
const MAX_NAMED: usize = 5;

/// What is different about the columns of a table and a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Difference {
    /// The table gets it. With `old_rows` it has rows that stay, without a value for it.
    New { column: String, old_rows: bool },
    /// The query lacks it. With `is_kept` updated rows keep theirs.
    Missing { column: String, is_kept: bool },
    /// The table loses it.
    Gone { column: String },
    /// The table gets it in place of one with another type. It is the table's column `within`, or a field of that.
    Retyped { column: String, was: String, within: String },
    /// The table is partitioned by other columns.
    Repartitioned { now: String, was: String },
    /// Changes of these columns make versions, and others did so far.
    Retracked { columns: String },
    /// One column is new, and these of its type are missing and stay in the table.
    Renamed { new: String, old: Vec<String> },
}

/// What those that read a column lose.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Loss {
    Removed,
    Retyped,
    /// New rows have no value.
    Unfilled,
}

impl Difference {
    /// The column of the table that is not what it was, by its name.
    pub fn loss(&self) -> Option<(&str, Loss)> {
        match self {
            Self::Gone { column } => Some((column, Loss::Removed)),
            Self::Retyped { within, .. } => Some((within, Loss::Retyped)),
            Self::Missing { column, .. } => Some((column, Loss::Unfilled)),
            Self::New { .. } | Self::Repartitioned { .. } | Self::Retracked { .. } | Self::Renamed { .. } => None,
        }
    }

    /// Whether the table gets a column that it never had.
    pub(in crate::write) fn is_new(&self) -> bool {
        matches!(self, Self::New { .. })
    }

    /// Whether a column gets another type.
    pub(super) fn is_wider(&self) -> bool {
        matches!(self, Self::Retyped { .. })
    }

    /// Whether it may be a mistake.
    pub fn is_suspicious(&self) -> bool {
        matches!(self, Self::Renamed { .. })
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::New { column, old_rows: true } => write!(f, "new column {column}: NULL in the rows that are there"),
            Self::New { column, old_rows: false } => write!(f, "new column {column}"),
            Self::Missing { column, is_kept: true } => {
                write!(f, "the query gives no column {column}: NULL in new rows, and updated ones keep theirs")
            }
            Self::Missing { column, is_kept: false } => {
                write!(f, "the query gives no column {column}: NULL in new rows")
            }
            Self::Gone { column } => write!(f, "column {column} is removed"),
            Self::Retyped { column, was, .. } => write!(f, "column {column} was {was}"),
            Self::Repartitioned { now, was } => write!(f, "partitioned by [{now}], before by [{was}]"),
            Self::Retracked { columns } => write!(f, "'track' counts from this run on: {columns}"),
            Self::Renamed { new, old } => match old.as_slice() {
                [old] => write!(
                    f,
                    "column {new} is new and {old} is missing, both of one type: if it was renamed, write {new} AS {old} to go \
                     on with one column"
                ),
                _ => write!(
                    f,
                    "column {new} is new and {} columns of its type are missing, such as {}: if it was renamed, give it its old \
                     name with AS to go on with one column",
                    old.len(),
                    old.get(..MAX_NAMED).unwrap_or(old).join(", ")
                ),
            },
        }
    }
}
