//! What a `[[model]]` of a valid job.toml means. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::TableName;
use crate::language::MODELS;

/// What is learned from the rows of a step. Its table gets one row: the model and how good it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Model {
    /// How it learns.
    pub kind: ModelKind,
    /// The column that it predicts; `None` where rows are only grouped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The columns that it predicts from, in the order in which `predict` takes them; never empty.
    pub features: Vec<String>,
    /// A column with times, of which the latest rows are held out; `None` = rows are picked by their values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split_by: Option<String>,
    /// Hundredths of a percent of the rows that it is measured on.
    pub held_out_basis_points: u16,
    /// Where chance begins.
    pub seed: u32,
    /// Trees; 0 for kinds that have none.
    pub trees: u32,
    /// Conditions that follow each other in a tree.
    pub depth: u32,
    /// Groups; `None` for kinds that have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clusters: Option<u32>,
    /// What the step demands of the model: numbers by their keys in job.toml, such as `min_auc`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, String>,
}

impl Model {
    /// What is measured of a model, by the columns of its table.
    pub const MEASURES: [&str; 6] = ["auc", "accuracy", "log_loss", "calibration_error", "rmse", "r2"];

    /// What a measure is called among the metrics of the commit of a version.
    pub fn metric(measure: &str) -> String {
        format!("model.{measure}")
    }

    /// The table with the versions of a model.
    pub fn table_name(name: &str) -> TableName {
        TableName { schema: MODELS.to_owned(), table: name.to_ascii_lowercase() }
    }
}

/// How a model learns.
// The schema of job.toml has these comments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ModelKind {
    /// Trees that each learn from other rows and columns, and vote.
    RandomForest,
    /// Trees that each correct those before them.
    GradientBoosting,
    /// A weight for each column, for targets that are true or false.
    Logistic,
    /// A weight for each column, for numbers.
    Linear,
    /// Groups of rows with similar values, without a target.
    Kmeans,
}

impl ModelKind {
    /// As job.toml spells it.
    pub const fn name(self) -> &'static str {
        match self {
            Self::RandomForest => "random_forest",
            Self::GradientBoosting => "gradient_boosting",
            Self::Logistic => "logistic",
            Self::Linear => "linear",
            Self::Kmeans => "kmeans",
        }
    }

    /// How deep its trees are unless job.toml says; `None` when it has no trees.
    pub const fn usual_depth(self) -> Option<u32> {
        match self {
            Self::RandomForest => Some(10),
            Self::GradientBoosting => Some(5),
            Self::Logistic | Self::Linear | Self::Kmeans => None,
        }
    }
}
