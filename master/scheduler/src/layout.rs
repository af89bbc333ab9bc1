//! How a stage is divided into tasks, by the size of its input and the cores that are there when it starts. Pure.
//!
//! `sides` and `scans` say what a plan permits, and [`SizeLimits`] what the sizes suggest.
//!
//! Trap: sizes may differ when an input runs again, and cores at any time. So a layout is decided once, and the driver brings it
//! to the next leader. Its digest is in the lineage of the stage: tasks of a layout that was lost on the way are run again.

mod adaptive;
mod estimate;
mod scans;
mod sides;

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use datafusion::physical_plan::ExecutionPlan;
use lake_proto::v1;
use lake_scheduler_core::{Block, Destination, PartitionSize, SizeLimits, StageId, StageLoad, first_blocks};

use self::adaptive::Source;
pub(crate) use self::adaptive::{AdaptiveStage, adaptive_stages};
use self::scans::Scan;
use self::sides::Side;
use crate::choice::Cluster;
use crate::map_output::Shuffle;

/// What each task of a stage reads.
pub(crate) struct Layout {
    pub(crate) tasks: u32,
    /// As [`lake_scheduler_core::Sizing::Decided`].
    pub(crate) digest: u64,
    /// These three as in [`v1::StageLayout`].
    first_blocks: Vec<Block>,
    split: Option<StageId>,
    scan_tasks: Vec<u32>,
}

/// The blocks that one task reads.
pub(crate) struct TaskBlocks {
    blocks: Range<Block>,
    split: Option<StageId>,
}

/// The workers at the start of a stage.
#[derive(Clone, Copy)]
pub(crate) struct Capacity {
    /// What the stage's application may use.
    pub(crate) cluster: Cluster,
    pub(crate) excluded_cores: u32,
    pub(crate) has_several_hosts: bool,
}

impl Capacity {
    /// Workers that have gone since the planning are mostly being replaced. Excluded ones are not.
    fn cores(self, planned: u32) -> u32 {
        self.cluster.total.max(planned.saturating_sub(self.excluded_cores)).max(2)
    }
}

impl AdaptiveStage {
    /// By its complete `inputs`.
    pub(crate) fn decide(&self, inputs: &BTreeMap<StageId, Shuffle>, capacity: Capacity) -> v1::StageLayout {
        let limits = self.limits;
        let broadcasts = self.broadcasts.iter().filter_map(|stage| inputs.get(stage));
        let cost = |input: &Shuffle| input.total.bytes.saturating_add(input.total.blocks * limits.block_bytes);
        let broadcast_bytes = broadcasts.map(cost).fold(0, u64::saturating_add);
        let destination = self.destination_on(capacity);
        let load = |bytes: u64, planned: u32| StageLoad {
            bytes,
            broadcast_bytes,
            cores: capacity.cores(planned),
            destination,
        };
        let mut layout = v1::StageLayout { stage_id: self.id.0, ..v1::StageLayout::default() };
        match &self.source {
            Source::Scans(scans) => {
                let counts = scans.iter().map(|scan| self.scan_tasks(scan, load(scan.bytes, scan.planned), capacity));
                let counts: Vec<u32> = counts.collect();
                if counts.iter().zip(scans).any(|(count, scan)| *count != scan.planned) {
                    layout.scan_tasks = counts;
                }
            }
            Source::Shuffles { .. } if self.keeps_partitions && self.plain_layout().tasks <= self.max_tasks => {}
            Source::Shuffles { sides, partitions } => {
                let (sizes, split) = partition_sizes(sides, *partitions, inputs, limits);
                let bytes = sizes.iter().map(PartitionSize::bytes).fold(0, u64::saturating_add);
                let by_map = |partition: u32| {
                    let input = split.and_then(|stage| inputs.get(&stage));
                    input.map(|input| input.bytes_by_map(partition as usize, limits.block_bytes)).unwrap_or_default()
                };
                let load = load(bytes, self.planned);
                let tasks = limits.reduce_tasks(load, *partitions).min(self.max_tasks.max(load.cores));
                let firsts = first_blocks(&sizes, by_map, tasks, limits);
                if !firsts.iter().copied().eq((0..*partitions).map(|partition| Block { partition, map_task: 0 })) {
                    let message =
                        |block: Block| v1::LayoutBlock { partition: block.partition, map_task: block.map_task };
                    layout.first_blocks = firsts.into_iter().map(message).collect();
                    layout.split_stage_id = split.map(|stage| stage.0);
                }
            }
        }
        layout
    }

    /// What this leader or an earlier one has decided. `None` unless it reads each row of the stage's input once.
    pub(crate) fn layout(&self, message: &v1::StageLayout) -> Option<Layout> {
        let block = |block: &v1::LayoutBlock| Block { partition: block.partition, map_task: block.map_task };
        let firsts: Vec<Block> = message.first_blocks.iter().map(block).collect();
        let (split, scan_tasks) = (message.split_stage_id.map(StageId), message.scan_tasks.clone());
        let tasks = match (&self.source, firsts.is_empty(), scan_tasks.is_empty()) {
            (_, true, true) => return Some(self.plain_layout()),
            (Source::Scans(scans), true, false) if scans.len() == scan_tasks.len() => {
                let mut tasks = self.planned;
                for (scan, count) in scans.iter().zip(&scan_tasks) {
                    tasks += count.checked_sub(scan.planned).filter(|_| *count <= scan.most)?;
                }
                tasks
            }
            (Source::Shuffles { sides, partitions }, false, true) => {
                let may_split = sides.iter().any(|side| side.is_divisible && Some(side.stage) == split);
                let is_valid = firsts.first() == Some(&Block::default())
                    && firsts.is_sorted_by(|one, next| one < next)
                    && firsts.iter().all(|first| first.partition < *partitions && (may_split || first.map_task == 0));
                u32::try_from(firsts.len()).ok().filter(|_| is_valid)?
            }
            _ => return None,
        };
        let mut hasher = DefaultHasher::new();
        (&firsts, split, &scan_tasks).hash(&mut hasher);
        Some(Layout { tasks, digest: hasher.finish().max(1), first_blocks: firsts, split, scan_tasks })
    }

    /// A task for each partition.
    pub(crate) fn plain_layout(&self) -> Layout {
        match &self.source {
            Source::Scans(_) => Layout::planned(self.planned),
            Source::Shuffles { partitions, .. } => Layout::planned(*partitions),
        }
    }

    const fn destination_on(&self, capacity: Capacity) -> Destination {
        match self.destination {
            // A lone worker has no faster peer that shorter tasks would give more to do.
            Destination::Files | Destination::FullFiles if capacity.cluster.total <= capacity.cluster.largest => {
                Destination::FullFiles
            }
            // Hosts differ in speed, and come and go. That is worth smaller files, unless each partition gets them.
            Destination::FullFiles if capacity.has_several_hosts && !self.writes_partitions => Destination::Files,
            destination => destination,
        }
    }

    fn scan_tasks(&self, scan: &Scan, load: StageLoad, capacity: Capacity) -> u32 {
        let has_usual_size = self.limits.advisory_bytes == SizeLimits::default().advisory_bytes;
        let are_short = has_usual_size && capacity.has_several_hosts && load.destination == Destination::Shuffle;
        let mut tasks = if are_short { self.limits.short_tasks(load) } else { self.limits.tasks(load) };
        if load.cores < scan.planned {
            // It cannot have fewer than were planned, and those would leave cores idle in their last wave.
            tasks = tasks.max(scan.planned.next_multiple_of(load.cores));
        }
        tasks.min(self.max_tasks.max(load.cores)).min(scan.most).max(scan.planned)
    }
}

impl Layout {
    /// A task for each of so many partitions.
    pub(crate) const fn planned(tasks: u32) -> Self {
        Self { tasks, digest: 0, first_blocks: Vec::new(), split: None, scan_tasks: Vec::new() }
    }

    /// `None` when the task reads its own partition.
    pub(crate) fn blocks(&self, task: usize) -> Option<TaskBlocks> {
        let end = self.first_blocks.get(task + 1).copied().unwrap_or(Block { partition: u32::MAX, map_task: 0 });
        Some(TaskBlocks { blocks: *self.first_blocks.get(task)?..end, split: self.split })
    }

    /// The plan of the stage, whose scans have a partition for each of their tasks.
    ///
    /// # Errors
    /// Those of nodes that are made anew with other inputs.
    pub(crate) fn with_scans(
        &self,
        writer: &Arc<dyn ExecutionPlan>,
    ) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        if self.scan_tasks.is_empty() {
            return Ok(Arc::clone(writer));
        }
        scans::repack(writer, &self.scan_tasks, self.tasks)
    }
}

impl TaskBlocks {
    /// Those of so many partitions of which it reads something.
    pub(crate) fn partitions(&self, partitions: usize) -> Range<usize> {
        let end = self.blocks.end.partition as usize + usize::from(self.blocks.end.map_task > 0);
        (self.blocks.start.partition as usize)..end.min(partitions)
    }

    /// Whether it reads what a map task of `input` has written for one of these.
    pub(crate) fn reads(&self, input: StageId, partition: usize, map_task: u32) -> bool {
        self.split != Some(input)
            || u32::try_from(partition).is_ok_and(|partition| self.blocks.contains(&Block { partition, map_task }))
    }
}

/// With the input that may be split: of those that permit it, the one with the largest partition.
fn partition_sizes(
    sides: &[Side],
    partitions: u32,
    inputs: &BTreeMap<StageId, Shuffle>,
    limits: SizeLimits,
) -> (Vec<PartitionSize>, Option<StageId>) {
    let mut measured: Vec<(&Side, Vec<u64>)> = Vec::new();
    for side in sides {
        measured.extend(inputs.get(&side.stage).map(|input| (side, input.bytes_by_partition(limits.block_bytes))));
    }
    let divisible = measured.iter().filter(|(side, _)| side.is_divisible);
    let split = divisible.max_by_key(|(_, bytes)| bytes.iter().copied().max()).map(|(side, _)| side.stage);
    let mut sizes = vec![PartitionSize::default(); partitions as usize];
    for (side, by_partition) in measured {
        for (size, bytes) in sizes.iter_mut().zip(by_partition) {
            let sum = if split == Some(side.stage) { &mut size.splittable } else { &mut size.whole };
            *sum = sum.saturating_add(bytes);
        }
    }
    (sizes, split)
}
