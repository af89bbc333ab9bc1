//! Which stages of a query get their tasks only when they start, and how many partitions their shuffles have. Pure.
//!
//! Nothing here depends on the cluster, so each leader finds the same.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ballista_core::execution_plans::{SortShuffleWriterExec, UnresolvedShuffleExec};
use datafusion::error::Result;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use lake_engine_delta::DeltaWriteExec;
use lake_engine_session::partition_settings::PartitionSettings;
use lake_scheduler_core::{Destination, SizeLimits, StageId};

use super::estimate::output_bytes;
use super::scans::{self, Scan};
use super::sides::{self, Side};
use crate::fused_stages::reads;
use crate::join_filters::MOST_PARTS;
use crate::stage_plan::{Shape, StagePlan};

/// Small answers of tasks pass through the leader, which holds only so many of them.
const MAX_ANSWERING_TASKS: u32 = 64;

/// A stage that gives the same rows with other tasks than were planned.
pub(crate) struct AdaptiveStage {
    pub(super) id: StageId,
    /// Its tasks in the plan.
    pub(super) planned: u32,
    /// It gets more tasks than these only for more cores.
    pub(super) max_tasks: u32,
    pub(super) source: Source,
    /// Inputs that each task reads whole.
    pub(super) broadcasts: BTreeSet<StageId>,
    pub(super) destination: Destination,
    /// It writes a partitioned table.
    pub(super) writes_partitions: bool,
    pub(super) limits: SizeLimits,
    /// Its application wants a task for each partition of a shuffle.
    pub(super) keeps_partitions: bool,
}

/// What the tasks divide among them.
pub(super) enum Source {
    Scans(Vec<Scan>),
    Shuffles { sides: Vec<Side>, partitions: u32 },
}

/// Those among `stages`. The writers of their inputs get as many partitions as the expected bytes ask for.
///
/// # Errors
/// Those of writers that are made anew.
pub(crate) fn adaptive_stages(
    stages: &mut [StagePlan],
    limits: SizeLimits,
    explicit: &PartitionSettings,
) -> Result<BTreeMap<StageId, AdaptiveStage>> {
    let limits = SizeLimits { advisory_bytes: explicit.advisory_bytes().unwrap_or(limits.advisory_bytes), ..limits };
    let query = Query::new(stages, limits, explicit);
    let found: BTreeMap<StageId, AdaptiveStage> =
        query.stages.iter().filter_map(|stage| Some((stage.id, query.adaptive(stage)?))).collect();
    for reader in found.values() {
        let Source::Shuffles { sides, partitions } = &reader.source else { continue };
        if *partitions == reader.planned {
            continue;
        }
        for stage in stages.iter_mut().filter(|stage| sides.iter().any(|side| side.stage == stage.id)) {
            stage.plan = with_partitions(&stage.plan, *partitions as usize)?;
        }
    }
    Ok(found)
}

struct Query<'a> {
    stages: &'a [StagePlan],
    /// Each read, with the stage that has it.
    reads: Vec<(StageId, UnresolvedShuffleExec)>,
    output_bytes: BTreeMap<StageId, u64>,
    limits: SizeLimits,
    explicit: &'a PartitionSettings,
}

impl<'a> Query<'a> {
    fn new(stages: &'a [StagePlan], limits: SizeLimits, explicit: &'a PartitionSettings) -> Self {
        let all = stages.iter().flat_map(|stage| reads(&stage.plan).into_iter().map(move |read| (stage.id, read)));
        Self { stages, reads: all.collect(), output_bytes: output_bytes(stages), limits, explicit }
    }

    fn adaptive(&self, stage: &StagePlan) -> Option<AdaptiveStage> {
        let (planned, is_hashed) = (stage.tasks(), stage.plan.is::<SortShuffleWriterExec>());
        // A plan may rely on one partition having all rows. Without a hash, a task writes the partition with its own number.
        let is_gathered = || self.stages.iter().all(|reader| reads_all_or_nothing(&reader.plan, stage.id.0 as usize));
        if planned < 2 || !(is_hashed || is_gathered()) {
            return None;
        }
        let body = stage.plan.children().pop()?;
        let shuffled_bytes = (is_hashed && self.explicit.file_bytes().is_none()).then(|| self.bytes(stage.id));
        let source = match sides::of(stage) {
            Some(sides) => Source::Shuffles { partitions: self.partitions(stage, &sides), sides },
            None => Source::Scans(scans::find(body, shuffled_bytes, self.limits)?),
        };
        let file_bytes = self.explicit.file_bytes().filter(|_| matches!(source, Source::Scans(_)));
        let advisory_bytes = file_bytes.map_or(self.limits.advisory_bytes, |bytes| bytes / scans::FILE_FACTOR);
        let write = body.downcast_ref::<DeltaWriteExec>();
        let destination = match write {
            _ if file_bytes.is_some() || self.explicit.advisory_bytes().is_some() => Destination::Shuffle,
            // Each task may write a file for each partition of the table, and a scan may keep few of its rows.
            Some(write) if write.is_partitioned() || matches!(source, Source::Scans(_)) => Destination::FullFiles,
            None if is_hashed => Destination::Shuffle,
            Some(_) | None => Destination::Files,
        };
        let max_tasks = if self.is_broadcast(stage.id) {
            planned
        } else if stage.shape == Shape::Result && write.is_none() {
            MAX_ANSWERING_TASKS
        } else {
            u32::MAX
        };
        let is_whole = |input: &StageId| reads_all_or_nothing(&stage.plan, input.0 as usize);
        let broadcasts = stage.inputs.keys().copied().filter(is_whole).collect();
        let (limits, keeps_partitions) =
            (SizeLimits { advisory_bytes, ..self.limits }, self.explicit.keeps_partitions());
        Some(AdaptiveStage {
            id: stage.id,
            planned,
            max_tasks,
            source,
            broadcasts,
            destination,
            writes_partitions: write.is_some_and(DeltaWriteExec::is_partitioned),
            limits,
            keeps_partitions,
        })
    }

    /// Of all sides alike, so that equal keys meet.
    fn partitions(&self, reader: &StagePlan, sides: &[Side]) -> u32 {
        let (mut bytes, mut most) = (0_u64, u32::MAX);
        for input in self.stages.iter().filter(|stage| sides.iter().any(|side| side.stage == stage.id)) {
            let mut others = self.reads.iter().filter(|(stage, read)| *stage != reader.id && !read.broadcast);
            if !input.plan.is::<SortShuffleWriterExec>() || others.any(|(_, read)| read.stage_id == input.id.0 as usize)
            {
                return reader.tasks();
            }
            if self.is_broadcast(input.id) {
                // With more blocks, it would filter no other stage.
                most = most.min(MOST_PARTS / input.tasks());
            }
            bytes = bytes.saturating_add(self.bytes(input.id));
        }
        self.explicit.partitions().unwrap_or_else(|| self.limits.partitions(bytes, reader.tasks(), most))
    }

    fn is_broadcast(&self, stage: StageId) -> bool {
        self.reads.iter().any(|(_, read)| read.broadcast && read.stage_id == stage.0 as usize)
    }

    fn bytes(&self, stage: StageId) -> u64 {
        self.output_bytes.get(&stage).copied().unwrap_or(0)
    }
}

fn with_partitions(plan: &Arc<dyn ExecutionPlan>, partitions: usize) -> Result<Arc<dyn ExecutionPlan>> {
    if let Some(writer) = plan.downcast_ref::<SortShuffleWriterExec>()
        && let Partitioning::Hash(keys, _) = writer.shuffle_output_partitioning()
        && let Some(body) = plan.children().pop().cloned()
    {
        let (job, config) = (writer.job_id().clone(), writer.config().clone());
        let partitioning = Partitioning::Hash(keys.clone(), partitions);
        let wider = SortShuffleWriterExec::try_new(job, writer.stage_id(), body, String::new(), partitioning, config)?;
        return Ok(Arc::new(wider));
    }
    datafusion::common::internal_err!("a stage that does not partition by a hash is to get more partitions")
}

/// Whether the plan reads the partitions of the stage only all together.
fn reads_all_or_nothing(node: &Arc<dyn ExecutionPlan>, stage: usize) -> bool {
    let gathers = node.is::<CoalescePartitionsExec>() || node.is::<SortPreservingMergeExec>();
    node.children().into_iter().all(|child| match child.downcast_ref::<UnresolvedShuffleExec>() {
        Some(read) => read.stage_id != stage || read.broadcast || gathers,
        None => reads_all_or_nothing(child, stage),
    })
}
