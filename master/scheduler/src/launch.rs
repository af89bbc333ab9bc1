//! From a stage and the outputs of its inputs to the bytes of its tasks. Pure; runs on planning threads.
//!
//! Traps: a missing map output reads as empty, so locations are built from complete inputs only and counted; a
//! partition beyond what a reader looks at would be dropped, so it is refused.
//!
//! A stage reads maps × partitions files, and a task only those of its slice. So the plan of the stage is resolved once, with
//! one file in the place of all files of a partition. A task gets the other files after the plan is restricted to its slice.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use ballista_core::JobId;
use ballista_core::execution_plans::{ShuffleReaderExec, UnresolvedShuffleExec, compute_global_output_partition_ids};
use ballista_core::serde::scheduler::{PartitionId, PartitionLocation, PartitionStats};
use ballista_scheduler::planner::remove_unresolved_shuffles;
use ballista_scheduler::state::task_builder::restrict_plan_to_partitions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use datafusion_proto::physical_plan::PhysicalExtensionCodec;
use lake_engine_base::EngineError;
use lake_engine_session::codec;
use lake_proto::{QueryId, v1};
use lake_scheduler_core::{AttemptRef, Launch, StageId};
use parking_lot::Mutex;

use crate::fused_stages::reads;
use crate::join_filters;
use crate::layout::{Layout, TaskBlocks};
use crate::map_output::{Shuffle, WrittenBlock};
use crate::stage_plan::{Shape, StagePlan, partitions};

/// What a message takes for each block that its task reads, and for each partition that it writes.
const LOCATION_BYTES: u64 = 128;
const PARTITION_BYTES: u64 = 8;

/// Tasks of one stage that are launched together, and what they read.
#[derive(Clone)]
pub(crate) struct LaunchBatch {
    pub(crate) query: QueryId,
    pub(crate) stage: Arc<StagePlan>,
    pub(crate) inputs: Arc<Inputs>,
    pub(crate) layout: Arc<Layout>,
    /// What the inputs derive from, where it matters.
    pub(crate) lineage: u64,
    pub(crate) launches: Vec<Launch>,
}

/// What a stage reads. Its batches share it until an output is lost.
pub(crate) struct Inputs {
    /// As [`lake_scheduler_core::Queries::input_revision`].
    pub(crate) revision: usize,
    pub(crate) shuffles: BTreeMap<StageId, Shuffle>,
    /// The stage with readers that have the first file of each partition. Made by the first batch.
    resolved: Mutex<Option<Arc<dyn ExecutionPlan>>>,
}

impl Inputs {
    pub(crate) fn new(revision: usize, shuffles: BTreeMap<StageId, Shuffle>) -> Self {
        Self { revision, shuffles, resolved: Mutex::new(None) }
    }

    fn find(&self, stage: usize) -> datafusion::error::Result<(StageId, &Shuffle)> {
        match u32::try_from(stage).ok().and_then(|id| self.shuffles.get_key_value(&StageId(id))) {
            Some((id, shuffle)) => Ok((*id, shuffle)),
            None => datafusion::common::internal_err!("stage {stage} is read and is no input"),
        }
    }
}

/// Locations of one input: output partition → files.
type Locations = HashMap<usize, Vec<PartitionLocation>>;

impl LaunchBatch {
    /// The messages, in the order of the launches.
    ///
    /// # Errors
    /// `internal` when an input is not complete or the plan cannot be resolved, restricted or encoded.
    pub(crate) fn encode(&self, codec: &dyn PhysicalExtensionCodec) -> lake_engine_base::Result<Vec<v1::LaunchTask>> {
        let within = |error: EngineError| {
            error.within(format!("preparing tasks of stage {} of query {}", self.stage.id, self.query))
        };
        let resolved = self.resolved().map_err(within)?;
        let tasks = self.launches.iter().map(|launch| self.task(&resolved, launch, codec).map_err(within));
        tasks.collect()
    }

    /// About how much of a message grows with the shuffles of its stage.
    pub(crate) fn message_bytes(&self) -> u64 {
        let mut bytes = partitions(&self.stage.plan) as u64 * PARTITION_BYTES;
        for read in reads(&self.stage.plan) {
            let blocks = self.inputs.find(read.stage_id).map_or(0, |(_, input)| input.total.blocks);
            let readers = if read.broadcast { 1 } else { self.layout.tasks.max(1) };
            bytes += blocks / u64::from(readers) * LOCATION_BYTES;
        }
        bytes
    }

    fn resolved(&self) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        let mut known = self.inputs.resolved.lock();
        if let Some(resolved) = known.as_ref() {
            return Ok(Arc::clone(resolved));
        }
        Ok(Arc::clone(known.insert(self.resolve()?)))
    }

    fn resolve(&self) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        let plan = self.layout.with_scans(&self.stage.plan)?;
        if self.inputs.shuffles.is_empty() {
            return Ok(plan);
        }
        let mut locations: HashMap<usize, Locations> = HashMap::new();
        for (stage, input) in &self.inputs.shuffles {
            let firsts = (0..input.partitions()).filter_map(|partition| {
                let block = input.blocks(partition).next()?;
                Some((partition, vec![self.location(*stage, partition, &block)]))
            });
            locations.insert(number(stage.0), firsts.collect());
        }
        let plan = self.with_written_partitions(plan)?;
        let resolved = remove_unresolved_shuffles(plan, &locations).map_err(EngineError::from)?;
        conserve(&resolved, &locations)?;
        let too_large = self.too_large_filters();
        if too_large.is_empty() {
            return Ok(resolved);
        }
        join_filters::open(resolved, &too_large).map_err(EngineError::from)
    }

    /// The plan with reads of as many partitions as their inputs have, where these are not those of the driver's plan.
    fn with_written_partitions(
        &self,
        plan: Arc<dyn ExecutionPlan>,
    ) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        let changed = plan.transform_up(|node| {
            let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() else { return Ok(Transformed::no(node)) };
            let (id, input) = self.inputs.find(read.stage_id)?;
            let (stage, schema, written) = (read.stage_id, Arc::clone(&read.schema), input.partitions());
            if self.stage.inputs.get(&id).is_some_and(|planned| planned.partitions == written) {
                return Ok(Transformed::no(node));
            }
            let read = match &node.properties().partitioning {
                _ if read.broadcast => UnresolvedShuffleExec::new_broadcast(stage, schema, written),
                Partitioning::Hash(keys, _) => {
                    UnresolvedShuffleExec::new(stage, schema, Partitioning::Hash(keys.clone(), written))
                }
                _ => UnresolvedShuffleExec::new(stage, schema, Partitioning::UnknownPartitioning(written)),
            };
            Ok(Transformed::yes(Arc::new(read) as Arc<dyn ExecutionPlan>))
        })?;
        Ok(changed.data)
    }

    /// The plan with all files of a partition where it has the first one, or else with the task's `own` blocks.
    fn with_all_files(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        own: Option<&TaskBlocks>,
    ) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        let changed = plan.transform_up(|node| {
            let Some(reader) = node.downcast_ref::<ShuffleReaderExec>() else { return Ok(Transformed::no(node)) };
            let (stage, schema) = (reader.stage_id, reader.schema());
            let (id, input) = self.inputs.find(stage)?;
            let own = own.filter(|_| !reader.broadcast);
            let mut all: Vec<Vec<PartitionLocation>> = Vec::new();
            for firsts in &reader.partition {
                let wanted: Vec<usize> = match own {
                    Some(own) => own.partitions(input.partitions()).collect(),
                    None => firsts.iter().map(|first| first.partition_id.partition_id).collect(),
                };
                let mut files = Vec::new();
                for partition in wanted {
                    let blocks = input.blocks(partition);
                    let blocks =
                        blocks.filter(|block| own.is_none_or(|own| own.reads(id, partition, block.map.task.0)));
                    files.extend(blocks.map(|block| self.location(id, partition, &block)));
                }
                all.push(files);
            }
            let reader = if reader.broadcast {
                let all = all.into_iter().flatten().collect();
                ShuffleReaderExec::try_new_broadcast(stage, all, schema, reader.upstream_partition_count)?
            } else {
                ShuffleReaderExec::try_new(stage, all, schema, reader.properties().partitioning.clone())?
            };
            Ok(Transformed::yes(Arc::new(reader) as Arc<dyn ExecutionPlan>))
        })?;
        Ok(changed.data)
    }

    fn location(&self, stage: StageId, partition: usize, block: &WrittenBlock<'_>) -> PartitionLocation {
        PartitionLocation {
            map_partition_id: number(block.map.task.0),
            partition_id: PartitionId::new(&JobId::new(self.query.as_str()), number(stage.0), partition),
            executor_meta: (*block.map.holder).clone(),
            partition_stats: PartitionStats::new(Some(block.rows), Some(block.batches), Some(block.bytes)),
            file_id: block.file.file_id,
            is_sort_shuffle: block.file.is_sort_shuffle,
        }
    }

    /// The stages that were to filter the rows of this one and have written too much for that.
    fn too_large_filters(&self) -> BTreeSet<usize> {
        let mut too_large = BTreeSet::new();
        for (stage, input) in &self.inputs.shuffles {
            let stage = number(stage.0);
            if self.stage.filters.get(&stage).is_some_and(|most| !join_filters::is_worth_reading(input.total, *most)) {
                too_large.insert(stage);
            }
        }
        too_large
    }

    fn task(
        &self,
        resolved: &Arc<dyn ExecutionPlan>,
        launch: &Launch,
        codec: &dyn PhysicalExtensionCodec,
    ) -> lake_engine_base::Result<v1::LaunchTask> {
        let (plan, outputs) = match self.stage.shape {
            Shape::Whole => (Arc::clone(resolved), (0..partitions(resolved)).collect()),
            Shape::Shuffle | Shape::Result => {
                let task = number(launch.attempt.task.0);
                let own = self.layout.blocks(task);
                let outputs = compute_global_output_partition_ids(resolved, &[task]);
                // With blocks of its own, it takes only the shape of a slice, and there may be more tasks than slices.
                let slice = if own.is_some() { 0 } else { task };
                let restricted = restrict_plan_to_partitions(Arc::clone(resolved), &[slice])?;
                (self.with_all_files(restricted, own.as_ref())?, outputs)
            }
        };
        let is_result = self.stage.shape != Shape::Shuffle;
        let plan = if self.stage.shape == Shape::Result { under_writer(&plan)? } else { plan };
        Ok(v1::LaunchTask {
            task: Some(task_ref(&launch.attempt)),
            plan: codec::encode_plan(&plan, codec)?.into(),
            cores: launch.cores,
            is_result,
            output_partitions: outputs.into_iter().map(|partition| partition as u64).collect(),
            // The owner knows whose query it is, and says so when it sends the message.
            app_id: String::new(),
            epoch: 0,
            lineage: self.lineage,
            compresses: false,
            memory_failures: 0,
            earlier_attempts: 0,
            traceparent: String::new(),
        })
    }
}

/// The attempt on the wire.
pub(crate) fn task_ref(attempt: &AttemptRef) -> v1::TaskRef {
    v1::TaskRef {
        query_id: attempt.query.as_str().to_owned(),
        stage_id: attempt.stage.0,
        task_index: attempt.task.0,
        attempt: attempt.attempt.0,
    }
}

fn under_writer(plan: &Arc<dyn ExecutionPlan>) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
    match plan.children().as_slice() {
        [child] => Ok((*child).clone()),
        children => Err(EngineError::internal(format!(
            "result stage has {} with {} children at its root; expected a shuffle writer with one",
            plan.name(),
            children.len()
        ))),
    }
}

/// Every reader of a stage reads every partition of it: one that were left out would be rows that are missing.
fn conserve(resolved: &Arc<dyn ExecutionPlan>, locations: &HashMap<usize, Locations>) -> lake_engine_base::Result<()> {
    if let Some(reader) = resolved.downcast_ref::<ShuffleReaderExec>() {
        let written: usize = locations.get(&reader.stage_id).into_iter().flat_map(HashMap::values).map(Vec::len).sum();
        let read: usize = reader.partition.iter().map(Vec::len).sum();
        if read != written {
            return Err(EngineError::internal(format!(
                "stage {} wrote {written} partitions with rows, a reader of it gets {read}",
                reader.stage_id
            )));
        }
    }
    resolved.children().into_iter().try_for_each(|child| conserve(child, locations))
}

fn number(id: u32) -> usize {
    id as usize
}
