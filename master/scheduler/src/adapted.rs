//! Stages whose tasks read other parts of the input than their own partitions, because of the sizes that these have. Pure.
//!
//! `sides` says what a plan permits, and [`task_shares`] what the sizes suggest. The number of tasks stays as it was planned.
//!
//! Trap: sizes may differ when an input runs again. So a leader decides once for each stage, and no other leader takes over
//! the tasks of an adapted stage. A stage of which a leader has taken over tasks stays as it was planned.

mod sides;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use lake_engine_base::switches::Switches;
use lake_scheduler_core::{PartitionSize, ShareLimits, StageId, TaskShare, task_shares};

use self::sides::Side;
use crate::map_output::MapOutput;
use crate::plan::StagePlan;

/// What one leader decides about one stage. By default the stage stays as it was planned.
#[derive(Default)]
pub(crate) struct Adaptation {
    /// None of a stage that must stay as it is.
    sides: Vec<Side>,
    tasks: usize,
    limits: ShareLimits,
    decided: OnceLock<Option<Assignment>>,
}

/// What the tasks of an adapted stage read.
struct Assignment {
    /// The input of which a task may read only some files of a partition.
    divided: Option<StageId>,
    shares: Vec<TaskShare>,
}

/// What one of these tasks reads.
#[derive(Clone, Copy)]
pub(crate) struct Work<'a> {
    divided: Option<StageId>,
    share: &'a TaskShare,
}

impl Adaptation {
    /// For `stage`, one of the `stages` of a query with these `switches`.
    pub(crate) fn new(
        stage: &StagePlan,
        stages: &BTreeMap<StageId, Arc<StagePlan>>,
        switches: Switches,
        limits: ShareLimits,
    ) -> Self {
        if !switches.adapted_stages {
            return Self::default();
        }
        let sides = sides::of(stage, stages).unwrap_or_default();
        Self { sides, tasks: stage.tasks() as usize, limits, decided: OnceLock::new() }
    }

    /// What the task reads; `None` in a stage that stays as it was planned. The first call decides for all tasks, by the
    /// outputs of the complete inputs.
    pub(crate) fn work(&self, task: usize, outputs: &BTreeMap<StageId, Vec<MapOutput>>) -> Option<Work<'_>> {
        let assignment = self.decided.get_or_init(|| self.decide(outputs)).as_ref()?;
        Some(Work { divided: assignment.divided, share: assignment.shares.get(task)? })
    }

    fn decide(&self, outputs: &BTreeMap<StageId, Vec<MapOutput>>) -> Option<Assignment> {
        if self.sides.is_empty() {
            return None;
        }
        let divisible = self.sides.iter().filter(|side| side.is_divisible).map(|side| side.stage);
        let divided = divisible.max_by_key(|stage| {
            let sizes = self.sizes(&[*stage], None, outputs);
            sizes.iter().map(|size| size.whole).max()
        });
        let inputs: Vec<StageId> = self.sides.iter().map(|side| side.stage).collect();
        let shares = task_shares(&self.sizes(&inputs, divided, outputs), self.limits)?;
        Some(Assignment { divided, shares })
    }

    /// Of the partitions of these inputs together.
    fn sizes(
        &self,
        inputs: &[StageId],
        divided: Option<StageId>,
        outputs: &BTreeMap<StageId, Vec<MapOutput>>,
    ) -> Vec<PartitionSize> {
        let mut sizes = vec![PartitionSize::default(); self.tasks];
        for input in inputs {
            for map in outputs.get(input).into_iter().flatten() {
                for file in map.outputs.iter() {
                    let partition = usize::try_from(file.partition_id).unwrap_or(usize::MAX);
                    let Some(size) = sizes.get_mut(partition) else { continue };
                    let bytes = file.num_bytes.saturating_add(self.limits.file_bytes);
                    if divided == Some(*input) {
                        size.files.push((map.task.0 as usize, bytes));
                    } else {
                        size.whole = size.whole.saturating_add(bytes);
                    }
                }
            }
        }
        sizes
    }
}

impl Work<'_> {
    /// The partitions of which it reads something.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = usize> {
        self.share.keys().copied()
    }

    /// Whether it reads what a map task of `input` has written for one of these.
    pub(crate) fn reads(&self, input: StageId, partition: usize, map: usize) -> bool {
        self.divided != Some(input) || self.share.get(&partition).into_iter().flatten().any(|maps| maps.contains(&map))
    }

    /// Whether it has no partition, and so no use for what is broadcast.
    pub(crate) fn is_idle(&self) -> bool {
        self.share.is_empty()
    }
}
