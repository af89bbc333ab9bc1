//! What the UI shows of the scheduler. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::v1::StageProgress;
use lake_proto::{AppId, QueryId, WorkerId};
use lake_scheduler_core::WorkerView;

/// Workers and queries at one moment.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Overview {
    /// Every attached worker, by id.
    pub workers: Vec<WorkerView>,
    /// Every running query, those of sessions first.
    pub queries: Vec<QueryOverview>,
    /// As [`lake_scheduler_core::Queries::wanted_cores`].
    pub wanted_cores: u64,
    /// As [`lake_scheduler_core::Queries::cores_by_pool`].
    pub cores_by_pool: BTreeMap<String, u32>,
    /// As [`lake_scheduler_core::Queries::bypassed_workers`].
    pub bypassed_workers: BTreeSet<WorkerId>,
}

/// One query.
#[derive(Debug, Clone, PartialEq)]
pub struct QueryOverview {
    /// Which one.
    pub query: QueryId,
    /// The application that runs it.
    pub app: AppId,
    /// The step it belongs to.
    pub label: String,
    /// Its stages; none when it has ended and waits for its last attempts.
    pub stages: Vec<StageProgress>,
}
