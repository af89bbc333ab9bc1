//! Operations of data frames and pipes whose meaning depends on the columns of their input. Pure.
#![expect(missing_docs, reason = "most nodes are named as in the grammar")]

use serde::{Deserialize, Serialize};

use super::data_type::StructField;
use super::ids::{ExprId, PlanId};

/// The settings that classic Spark reads when a step of a data frame is made, and not at its action.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct FrameSettings {
    pub time_zone: String,
    pub is_ansi: bool,
}

/// Columns that are `None` are all of them.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Transform {
    /// Aliases, each of which replaces the columns of its name or is added.
    WithColumns(Vec<ExprId>),
    /// Old and new names, applied one after the other.
    Rename(Vec<(String, String)>),
    /// Columns that are not there are ignored.
    Drop {
        names: Vec<String>,
        columns: Vec<ExprId>,
    },
    ToDf(Vec<String>),
    ToSchema(Vec<StructField>),
    Deduplicate {
        columns: Option<Vec<String>>,
        is_within_watermark: bool,
    },
    /// One value for all columns, or one for each.
    FillNa {
        columns: Option<Vec<String>>,
        values: Vec<ExprId>,
    },
    DropNa {
        columns: Option<Vec<String>>,
        min_non_nulls: Option<usize>,
    },
    Replace {
        columns: Option<Vec<String>>,
        replacements: Vec<(ExprId, ExprId)>,
    },
    /// The bounds are fractions, as [`f64::to_bits`].
    Sample {
        lower: u64,
        upper: u64,
        seed: Option<i64>,
        with_replacement: bool,
    },
    /// A part of `randomSplit`, with bounds as those of a sample. Parts with one seed share no row.
    Split {
        lower: u64,
        upper: u64,
        seed: i64,
    },
    /// `repartition`, DISTRIBUTE BY, and without a shuffle `coalesce`.
    Repartition {
        partitions: Option<usize>,
        keys: Vec<ExprId>,
        shuffles: bool,
    },
    /// The name is in lower case.
    Hint {
        name: String,
        parameters: Vec<ExprId>,
    },
    Watermark {
        column: ExprId,
        delay: String,
    },
    /// The rows of this plan, with the names, aliases and data frames of the input's columns. The input is never run.
    Cached(PlanId),
    /// `|> EXTEND`. In it and the next two, names of tables still find the columns of the input.
    PipeExtend(Vec<ExprId>),
    PipeSet(String, ExprId),
    PipeDrop(Vec<Vec<String>>),
}
