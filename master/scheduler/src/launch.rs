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
use ballista_core::execution_plans::{ShuffleReaderExec, compute_global_output_partition_ids};
use ballista_core::serde::scheduler::{PartitionId, PartitionLocation, PartitionStats};
use ballista_scheduler::planner::remove_unresolved_shuffles;
use ballista_scheduler::state::task_builder::restrict_plan_to_partitions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::physical_plan::ExecutionPlan;
use datafusion_proto::physical_plan::PhysicalExtensionCodec;
use lake_engine_base::EngineError;
use lake_engine_session::codec;
use lake_proto::{QueryId, v1};
use lake_scheduler_core::{AttemptRef, Launch, StageId, TaskIndex};
use parking_lot::Mutex;

use crate::adapted::{Adaptation, Work};
use crate::join_filters::{self, Written};
use crate::map_output::MapOutput;
use crate::plan::{Read, Shape, StagePlan, partitions};

/// Tasks of one stage that are launched together, and what they read.
pub(crate) struct LaunchBatch {
    pub(crate) query: QueryId,
    pub(crate) stage: Arc<StagePlan>,
    pub(crate) inputs: Arc<Inputs>,
    pub(crate) adaptation: Arc<Adaptation>,
    /// What the inputs derive from, where it matters.
    pub(crate) lineage: u64,
    pub(crate) launches: Vec<Launch>,
}

/// What a stage reads. Its batches share it until an output is lost.
pub(crate) struct Inputs {
    /// As [`lake_scheduler_core::Queries::input_revision`].
    pub(crate) revision: usize,
    outputs: BTreeMap<StageId, Vec<MapOutput>>,
    /// Made by the first batch.
    resolved: Mutex<Option<Arc<Resolved>>>,
}

impl Inputs {
    pub(crate) fn new(revision: usize, outputs: BTreeMap<StageId, Vec<MapOutput>>) -> Self {
        Self { revision, outputs, resolved: Mutex::new(None) }
    }

    fn of(&self, stage: StageId) -> &[MapOutput] {
        self.outputs.get(&stage).map(Vec::as_slice).unwrap_or_default()
    }
}

/// A stage with readers that have the first file of each partition.
struct Resolved {
    plan: Arc<dyn ExecutionPlan>,
    /// By the number of the input stage.
    files: BTreeMap<usize, Files>,
}

/// The files of one input.
struct Files {
    stage: StageId,
    /// For each partition: positions of map outputs, each with a position among the files of that output.
    by_partition: Vec<Vec<(usize, usize)>>,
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

    fn resolved(&self) -> lake_engine_base::Result<Arc<Resolved>> {
        let mut known = self.inputs.resolved.lock();
        if let Some(resolved) = known.as_ref() {
            return Ok(Arc::clone(resolved));
        }
        let mut files = BTreeMap::new();
        for (stage, read) in &self.stage.inputs {
            files.insert(number(stage.0), Files::new(*stage, *read, self.inputs.of(*stage))?);
        }
        let resolved = Arc::new(Resolved { plan: self.resolve(&files)?, files });
        *known = Some(Arc::clone(&resolved));
        Ok(resolved)
    }

    fn resolve(&self, files: &BTreeMap<usize, Files>) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        if files.is_empty() {
            return Ok(self.stage.plan.clone());
        }
        let mut locations: HashMap<usize, Locations> = HashMap::new();
        for (stage, input) in files {
            let firsts = (0..input.by_partition.len())
                .filter_map(|partition| Some((partition, vec![self.locations(input, partition).next()?])));
            locations.insert(*stage, firsts.collect());
        }
        let resolved = remove_unresolved_shuffles(self.stage.plan.clone(), &locations).map_err(EngineError::from)?;
        conserve(&resolved, &locations)?;
        let too_large = self.too_large_filters();
        if too_large.is_empty() {
            return Ok(resolved);
        }
        join_filters::open(resolved, &too_large).map_err(EngineError::from)
    }

    /// The plan with all files of a partition where it has the first one. In an adapted stage, with those of its `work`.
    fn with_all_files(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        files: &BTreeMap<usize, Files>,
        work: Option<Work<'_>>,
    ) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        let changed = plan.transform_up(|node| {
            let Some(reader) = node.downcast_ref::<ShuffleReaderExec>() else { return Ok(Transformed::no(node)) };
            let (stage, schema) = (reader.stage_id, reader.schema());
            let Some(input) = files.get(&stage) else {
                return datafusion::common::internal_err!("stage {stage} is read and is no input");
            };
            let mut all: Vec<Vec<PartitionLocation>> = Vec::new();
            match work {
                Some(work) if work.is_idle() || !reader.broadcast => all.push(self.share(input, work)),
                _ => {
                    for firsts in &reader.partition {
                        let partitions = firsts.iter().map(|first| first.partition_id.partition_id);
                        all.push(partitions.flat_map(|partition| self.locations(input, partition)).collect());
                    }
                }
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

    /// The files of an input that a task of an adapted stage reads.
    fn share(&self, input: &Files, work: Work<'_>) -> Vec<PartitionLocation> {
        let files = work.partitions().flat_map(|partition| self.locations(input, partition));
        files.filter(|file| work.reads(input.stage, file.partition_id.partition_id, file.map_partition_id)).collect()
    }

    /// The files of one partition of an input, in the order of the map tasks.
    fn locations(&self, input: &Files, partition: usize) -> impl Iterator<Item = PartitionLocation> {
        let (job, outputs) = (JobId::new(self.query.as_str()), self.inputs.of(input.stage));
        input.by_partition.get(partition).into_iter().flatten().filter_map(move |(map, file)| {
            let map = outputs.get(*map)?;
            let file = map.outputs.get(*file)?;
            Some(PartitionLocation {
                map_partition_id: number(map.task.0),
                partition_id: PartitionId::new(&job, number(input.stage.0), partition),
                executor_meta: (*map.holder).clone(),
                partition_stats: PartitionStats::new(Some(file.num_rows), Some(file.num_batches), Some(file.num_bytes)),
                file_id: file.file_id,
                is_sort_shuffle: file.is_sort_shuffle,
            })
        })
    }

    /// The stages that were to filter the rows of this one and have written too much for that.
    fn too_large_filters(&self) -> BTreeSet<usize> {
        let mut too_large = BTreeSet::new();
        for (stage, outputs) in &self.inputs.outputs {
            let stage = number(stage.0);
            let Some(most) = self.stage.filters.get(&stage) else { continue };
            let mut written = Written::default();
            for part in outputs.iter().flat_map(|output| output.outputs.iter()) {
                written.parts += 1;
                written.rows = written.rows.saturating_add(part.num_rows);
                written.bytes = written.bytes.saturating_add(part.num_bytes);
            }
            if !written.is_worth_reading(*most) {
                too_large.insert(stage);
            }
        }
        too_large
    }

    fn task(
        &self,
        resolved: &Resolved,
        launch: &Launch,
        codec: &dyn PhysicalExtensionCodec,
    ) -> lake_engine_base::Result<v1::LaunchTask> {
        let work = self.adaptation.work(number(launch.attempt.task.0), &self.inputs.outputs);
        let (plan, outputs) = match self.stage.shape {
            Shape::Whole => (resolved.plan.clone(), (0..partitions(&resolved.plan)).collect()),
            Shape::Shuffle | Shape::Result => {
                let slice = [number(launch.attempt.task.0)];
                let outputs = compute_global_output_partition_ids(&resolved.plan, &slice);
                let restricted = restrict_plan_to_partitions(resolved.plan.clone(), &slice)?;
                (self.with_all_files(restricted, &resolved.files, work)?, outputs)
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
            // Another leader might give the task other files. It takes over no task with such a lineage.
            lineage: if work.is_some() { !self.lineage } else { self.lineage },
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

impl Files {
    fn new(stage: StageId, read: Read, outputs: &[MapOutput]) -> lake_engine_base::Result<Self> {
        let expected = (0..read.tasks).map(TaskIndex);
        if !outputs.iter().map(|output| output.task).eq(expected) {
            return Err(EngineError::internal(format!(
                "input stage {stage} has outputs of {} tasks; expected exactly one of each of {}",
                outputs.len(),
                read.tasks
            )));
        }
        let mut by_partition: Vec<Vec<(usize, usize)>> = vec![Vec::new(); read.partitions];
        for (position, map) in outputs.iter().enumerate() {
            for (file, output) in map.outputs.iter().enumerate() {
                let partition = usize::try_from(output.partition_id).unwrap_or(usize::MAX);
                let Some(files) = by_partition.get_mut(partition) else {
                    return Err(EngineError::internal(format!(
                        "task {} of input stage {stage} wrote partition {}; its readers look at {} partitions",
                        map.task, output.partition_id, read.partitions
                    )));
                };
                files.push((position, file));
            }
        }
        Ok(Self { stage, by_partition })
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
