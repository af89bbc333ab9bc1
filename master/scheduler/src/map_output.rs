//! The files that a task has written for the next stage. Pure.

use std::sync::Arc;

use ballista_core::serde::scheduler::ExecutorMetadata;
use lake_proto::v1;
use lake_scheduler_core::TaskIndex;

/// What one done task left, and who serves it.
pub(crate) struct MapOutput {
    pub(crate) task: TaskIndex,
    pub(crate) holder: Arc<ExecutorMetadata>,
    pub(crate) outputs: Arc<[v1::ShuffleOutput]>,
}
