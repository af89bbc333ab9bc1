//! Who answers, and drivers. Spark has no such resource. Pure.

use lake_record::ApplicationSummary;
use schemars::JsonSchema;
use serde::Serialize;

use crate::api::SPARK_VERSION;
use crate::api::application::Run;

/// Who answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct VersionInfo {
    /// Spark's: the release of Spark whose shapes this API has.
    pub spark: &'static str,
    /// The release of this master.
    pub version: &'static str,
    /// Number of the master that answers.
    pub id: u64,
    /// `leader`, `follower` or `no quorum`.
    pub role: &'static str,
    /// Raft's term.
    pub term: u64,
    /// Index of the last log entry that it has applied.
    pub applied: u64,
}

impl VersionInfo {
    /// The master with this number as it is now.
    pub const fn new(version: &'static str, id: u64, role: &'static str, term: u64, applied: u64) -> Self {
        Self { spark: SPARK_VERSION, version, id, role, term, applied }
    }
}

/// One driver: that of an application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Driver {
    /// What its application has, too.
    #[serde(flatten, with = "Run")]
    pub application: ApplicationSummary,
    /// Memory it holds.
    pub memory_bytes: u64,
}

impl From<&ApplicationSummary> for Driver {
    fn from(summary: &ApplicationSummary) -> Self {
        Self { application: summary.clone(), memory_bytes: summary.driver_memory_bytes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::example;

    #[test]
    fn a_driver_is_that_of_its_application() {
        let json = serde_json::to_value(Driver::from(&example::summary())).unwrap();
        assert_eq!((&json["driver_id"], &json["state"]), (&"driver-20261121093012-0001".into(), &"RUNNING".into()));
        assert_eq!((&json["memory_bytes"], &json["failure"]), (&(512 << 20).into(), &serde_json::Value::Null));
    }
}
