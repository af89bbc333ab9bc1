//! `[[model]]` as it is written. Pure.

use lake_job::ModelKind;
use schemars::JsonSchema;
use serde::Deserialize;

/// A model that each run trains anew, for `predict('<name>', …)` in queries.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Model {
    /// Its name. The table `models.<name>` gets a row with each version.
    pub name: String,
    /// How it learns.
    pub kind: ModelKind,
    /// Learns from every row of this source or table. Exactly one of `from`, `sql` and `sql_file`.
    pub from: Option<String>,
    /// Learns from the rows of this query.
    pub sql: Option<String>,
    /// Learns from the rows of the query in this file, relative to the folder of job.toml.
    pub sql_file: Option<String>,
    /// The column that it predicts: true or false, or a number. Rows without a value are left out. kmeans has none.
    pub target: Option<String>,
    /// The columns that it predicts from, in the order in which `predict` takes them.
    pub features: Vec<String>,
    /// A column with times: the model is measured on the latest rows. Default: on rows that are picked by their values.
    pub split_by: Option<String>,
    /// The share of rows that the model is measured on and does not learn from.
    #[schemars(extend("default" = "20%"))]
    pub held_out: Option<String>,
    /// Another number gives another choice of rows and columns, where the kind chooses.
    #[schemars(extend("default" = 0))]
    pub seed: Option<u32>,
    /// random_forest and gradient_boosting: how many trees there are.
    #[schemars(range(min = 1, max = 1000), extend("default" = 100))]
    pub trees: Option<u32>,
    /// random_forest and gradient_boosting: how many conditions follow each other in a tree. Default: 10 and 5.
    #[schemars(range(min = 1, max = 15))]
    pub depth: Option<u32>,
    /// kmeans: how many groups there are.
    #[schemars(range(min = 2, max = 100), extend("default" = 8))]
    pub clusters: Option<u32>,
    /// The step fails when the area under the ROC curve is smaller.
    pub min_auc: Option<f64>,
    /// The step fails when a smaller share of rows is predicted right.
    pub min_accuracy: Option<f64>,
    /// The step fails when the logarithmic loss is greater.
    pub max_log_loss: Option<f64>,
    /// The step fails when probabilities are further from what happens, as a mean over the rows.
    pub max_calibration_error: Option<f64>,
    /// The step fails when a smaller part of the variance is explained.
    pub min_r2: Option<f64>,
    /// The step fails when the root of the mean squared error is greater.
    pub max_rmse: Option<f64>,
}
