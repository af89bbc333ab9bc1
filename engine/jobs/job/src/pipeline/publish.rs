//! When readers see what a run has written. Pure.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// When readers see the rows of the steps.
// The schema of job.toml has these comments.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Publish {
    /// Each table after its step.
    #[default]
    Each,
    /// All tables at once, when all steps have passed.
    Together,
}
