//! When the steps of a job run. Pure.

use std::fmt;
use std::time::Duration;

use lake_proto::quantity;
use serde::{Deserialize, Serialize};

/// When the steps of a job run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Trigger {
    /// Once for each submission.
    #[default]
    Once,
    /// In rounds that begin this many milliseconds apart.
    EveryMs(u64),
    /// In rounds, each of which begins as soon as there is something new.
    Continuous,
}

impl Trigger {
    /// Driver launches at most of a job that keeps running, where the job does not say it. The masters count them over its
    /// whole life, and keep a line for each.
    pub const MAX_ATTEMPTS: u32 = 1_000;

    /// Whether the steps run again and again, until the job is ended.
    pub const fn keeps_running(self) -> bool {
        match self {
            Self::Once => false,
            Self::EveryMs(_) | Self::Continuous => true,
        }
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Once => f.write_str("once"),
            Self::EveryMs(millis) => write!(f, "every {}", quantity::duration(Duration::from_millis(*millis))),
            Self::Continuous => f.write_str("continuous"),
        }
    }
}
