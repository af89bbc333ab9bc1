//! One stage of a query, as it is planned. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::physical_plan::ExecutionPlan;
use lake_engine_session::repeatable::is_repeatable;
use lake_scheduler_core::StageId;

use crate::join_filters::Filters;
use crate::uncuttable::is_uncuttable;

/// One stage as a plan whose shuffle reads are not yet resolved.
pub(crate) struct StagePlan {
    pub(crate) id: StageId,
    /// With the shuffle writer at the root, unless the query is uncut.
    pub(crate) plan: Arc<dyn ExecutionPlan>,
    pub(crate) shape: Shape,
    /// What it reads.
    pub(crate) inputs: BTreeMap<StageId, Read>,
    /// Of its inputs, those that only filter its rows.
    pub(crate) filters: Filters,
}

/// What the tasks of a stage do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    /// Each writes its slice to shuffle files.
    Shuffle,
    /// Each answers with the rows of its slice.
    Result,
    /// The only task answers with the rows of the uncut plan.
    Whole,
}

/// What is known about an input before it exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Read {
    /// Tasks of the producing stage.
    pub(crate) tasks: u32,
    /// Partitions of its output that a reader looks at: anything beyond would be dropped silently.
    pub(crate) partitions: usize,
}

impl StagePlan {
    /// Slices of one input partition each; the uncut plan is one slice.
    pub(crate) fn tasks(&self) -> u32 {
        match self.shape {
            Shape::Whole => 1,
            Shape::Shuffle | Shape::Result => {
                let child = self.plan.children().first().map(|child| partitions(child));
                u32::try_from(child.unwrap_or(1).max(1)).unwrap_or(u32::MAX)
            }
        }
    }

    /// Whether its only task runs all partitions of a join that cannot be cut, in a query that is cut.
    pub(crate) fn has_sealed_join(&self) -> bool {
        self.shape != Shape::Whole && self.tasks() == 1 && is_uncuttable(&self.plan)
    }

    /// Of the last stage nothing is read before all of it is done, so a rerun of it endangers nobody.
    pub(crate) fn is_repeatable(&self) -> bool {
        match self.shape {
            Shape::Whole | Shape::Result => true,
            Shape::Shuffle => is_repeatable(&self.plan),
        }
    }
}

pub(crate) fn partitions(plan: &Arc<dyn ExecutionPlan>) -> usize {
    plan.properties().partitioning.partition_count()
}
