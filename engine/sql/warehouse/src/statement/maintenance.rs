//! OPTIMIZE, VACUUM and RESTORE, as a statement or a page asks for them. Pure.

use std::fmt;
use std::time::Duration;

use lake_job::{AsOf, PinName, TableName};

/// What a person wants to have done with a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upkeep {
    /// Which one.
    pub table: TableName,
    /// What.
    pub work: Work,
    /// Nothing is written: the answer says what would change.
    pub is_dry_run: bool,
}

/// What can be done with a table, and asked of its versions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Work {
    /// Small files are merged.
    Optimize {
        /// Only those that may have a row for which this is true, in Spark's SQL.
        condition: Option<String>,
        /// Rows with similar values in these columns come into the same files.
        cluster_by: Vec<String>,
    },
    /// Files are removed that no version needs which the table wants to keep.
    Vacuum {
        /// How long versions are kept; `None` = as long as the table says.
        retain: Option<Duration>,
    },
    /// The table gets back what it had.
    Restore {
        /// In this version. A time without an offset is in UTC.
        then: AsOf,
        /// The newest version when the person looked at the table. Rows that came later are not lost unseen.
        seen: Option<i64>,
    },
    /// A run is taken back, in all tables that it wrote.
    Undo {
        /// Its application id.
        run: String,
        /// Rows may be lost that others have written into these tables later.
        allow_loss: bool,
    },
    /// A version is kept under a name.
    Pin {
        /// The name.
        name: PinName,
        /// The version.
        version: i64,
    },
    /// The name of a version is dropped.
    Unpin {
        /// The name.
        name: PinName,
    },
    /// Nothing: the answer names the commit that broke a condition.
    Bisect {
        /// In Spark's SQL.
        condition: String,
    },
}

impl Work {
    /// Whether the table can be another one afterwards.
    pub fn changes(&self) -> bool {
        !matches!(self, Self::Bisect { .. })
    }
}

/// As the journal lists it.
impl fmt::Display for Upkeep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = &self.table;
        match &self.work {
            Work::Optimize { .. } => write!(f, "OPTIMIZE {table}")?,
            Work::Vacuum { .. } => write!(f, "VACUUM {table}")?,
            Work::Restore { then: AsOf::Version(version), .. } => {
                write!(f, "RESTORE {table} VERSION AS OF {version}")?;
            }
            Work::Restore { then: AsOf::Pin(name), .. } => write!(f, "RESTORE {table} VERSION AS OF '{name}'")?,
            Work::Restore { then, .. } => write!(f, "RESTORE {table} TIMESTAMP AS OF {then}")?,
            Work::Undo { run, .. } => write!(f, "UNDO {run}")?,
            Work::Pin { name, version } => write!(f, "PIN {table} VERSION {version} AS {name}")?,
            Work::Unpin { name } => write!(f, "UNPIN {table} {name}")?,
            Work::Bisect { condition } => write!(f, "BISECT {table} {condition}")?,
        }
        f.write_str(if self.is_dry_run { " (dry run)" } else { "" })
    }
}
