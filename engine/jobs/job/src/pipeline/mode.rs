//! How rows come into a table, as a valid job.toml means it: the modes with their keys. Pure.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Origin, is_default};

/// How rows are put into a table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "mode", rename_all = "snake_case")]
pub enum WriteMode {
    /// Rows are added.
    Append,
    /// The table's rows are replaced.
    Overwrite,
    /// Rows that match are replaced; every new row must match.
    ReplaceWhere {
        /// Condition over the table's columns.
        predicate: String,
        /// Where it is written; `None` in submissions of older versions.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        origin: Option<Origin>,
    },
    /// Rows are inserted, updated and deleted by their keys.
    Merge(Merge),
    /// Every version of a row is kept with the time in which it held.
    Scd2(Scd2),
}

/// How rows are put into a table.
// The value of `mode` in job.toml, without the keys that go with it. The schema of job.toml has these comments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ModeName {
    /// Rows are added.
    Append,
    /// The table's rows are replaced.
    Overwrite,
    /// Rows that fulfil `replace_where` are replaced.
    ReplaceWhere,
    /// Rows are inserted, updated and deleted by `keys`.
    Merge,
    /// Every version of a row is kept, with the time in which it held.
    Scd2,
}

/// Which rows of its table a run replaces, whatever their keys are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replaced<'a> {
    /// None of them.
    Nothing,
    /// All of them.
    Everything,
    /// Those that fulfil this condition over the table's columns.
    Matching(&'a str),
}

// What others ask of a mode. A new one gives its answers here, and is refused where only some modes are named.
impl WriteMode {
    /// The value of `mode` in job.toml.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Append => "append",
            Self::Overwrite => "overwrite",
            Self::ReplaceWhere { .. } => "replace_where",
            Self::Merge(_) => "merge",
            Self::Scd2(_) => "scd2",
        }
    }

    /// Whether a row replaces the older one with its key, which is lost then.
    pub const fn updates_rows(&self) -> bool {
        match self {
            Self::Merge(_) => true,
            Self::Append | Self::Overwrite | Self::ReplaceWhere { .. } | Self::Scd2(_) => false,
        }
    }

    /// Keys and the order of events, in modes that know a row by its keys.
    pub const fn keyed(&self) -> Option<&Keyed> {
        match self {
            Self::Merge(merge) => Some(&merge.keyed),
            Self::Scd2(scd2) => Some(&scd2.keyed),
            Self::Append | Self::Overwrite | Self::ReplaceWhere { .. } => None,
        }
    }

    /// Which rows each run replaces.
    pub fn replaced(&self) -> Replaced<'_> {
        match self {
            Self::Overwrite => Replaced::Everything,
            Self::ReplaceWhere { predicate, .. } => Replaced::Matching(predicate),
            Self::Append | Self::Merge(_) | Self::Scd2(_) => Replaced::Nothing,
        }
    }

    /// Whether the table has columns that its input lacks, besides those of `audit`.
    pub const fn adds_columns(&self) -> bool {
        matches!(self, Self::Scd2(_))
    }

    /// What becomes of rows that the input lacks. Other values than [`Missing::Keep`] take it for a full snapshot.
    pub const fn missing(&self) -> Missing {
        match self {
            Self::Merge(merge) => merge.missing,
            Self::Scd2(scd2) => scd2.missing,
            Self::Append | Self::Overwrite | Self::ReplaceWhere { .. } => Missing::Keep,
        }
    }

    /// Lets rows stay that the input lacks, because it is no full snapshot.
    pub fn keep_missing(&mut self) {
        match self {
            Self::Merge(merge) => merge.missing = Missing::Keep,
            Self::Scd2(scd2) => scd2.missing = Missing::Keep,
            Self::Append | Self::Overwrite | Self::ReplaceWhere { .. } => {}
        }
    }
}

impl fmt::Display for WriteMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Append => f.write_str("append"),
            Self::Overwrite => f.write_str("overwrite"),
            Self::ReplaceWhere { predicate, .. } => write!(f, "replace where {predicate}"),
            Self::Merge(merge) => write!(f, "merge by {}", merge.keyed.keys.join(", ")),
            Self::Scd2(scd2) => write!(f, "scd2 by {}", scd2.keyed.keys.join(", ")),
        }
    }
}

/// Rows are inserted, updated and deleted by their keys: the table has the newest version of each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Merge {
    /// Keys, and the order of events.
    #[serde(flatten)]
    pub keyed: Keyed,
    /// What becomes of rows that the input lacks; never [`Missing::Close`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub missing: Missing,
}

/// Every version of a row is kept, in `valid_from` and `valid_to` the time in which it held.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scd2 {
    /// Keys, and the order of events. The first column of [`Keyed::sequence_by`] gives the time of validity; without one
    /// it is the run's moment.
    #[serde(flatten)]
    pub keyed: Keyed,
    /// Columns whose change makes a new version; `None` = all but keys, sequence columns and those that begin with `_`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub track: Option<Vec<String>>,
    /// What becomes of events that arrive after newer ones of their key.
    #[serde(default, skip_serializing_if = "is_default")]
    pub late: Late,
    /// What becomes of rows that the input lacks; never [`Missing::Delete`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub missing: Missing,
}

/// What the modes that know rows by their keys have in common.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keyed {
    /// Columns that identify a row; never empty.
    pub keys: Vec<String>,
    /// What a NULL in one of them means.
    #[serde(default, skip_serializing_if = "is_default")]
    pub null_keys: NullKeys,
    /// Compared in this order, the highest is the newest; empty = the input has one row for each key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sequence_by: Vec<String>,
    /// Rows that fulfil it delete their key; NULL counts as false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delete_when: Option<Condition>,
    /// How long deleted keys are remembered, in milliseconds from the arrival of the delete.
    pub late_within_ms: u64,
    /// Where `keys` is written, for messages.
    pub origin: Origin,
}

/// Boolean SQL and its place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// The SQL, over the columns of one row.
    pub text: String,
    /// Where it is written.
    pub origin: Origin,
}

/// What becomes of rows of the table that the input lacks.
// The schema of job.toml has these comments, here and below.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Missing {
    /// They stay.
    #[default]
    Keep,
    /// mode merge: they are deleted.
    Delete,
    /// mode scd2: their current version ends.
    Close,
}

impl Missing {
    /// As job.toml spells it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Keep => "keep",
            Self::Delete => "delete",
            Self::Close => "close",
        }
    }
}

/// What a NULL in a key means.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum NullKeys {
    /// The step fails.
    #[default]
    Fail,
    /// NULL matches NULL, as with `<=>`.
    Match,
}

/// What becomes of rows that arrive after newer ones of their key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Late {
    /// The versions of their keys are made anew from the whole input.
    #[default]
    Rebuild,
    /// They are left out and counted.
    Ignore,
    /// The step fails.
    Fail,
}

impl Late {
    /// As job.toml spells it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rebuild => "rebuild",
            Self::Ignore => "ignore",
            Self::Fail => "fail",
        }
    }
}
