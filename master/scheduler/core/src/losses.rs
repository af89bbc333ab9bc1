//! Tells a task that kills its workers from hosts that die by chance. Pure.
//!
//! Such a task runs on each worker that dies, while chance also hits workers that do not run it. So a task that has lost two
//! workers in a row pauses before its next attempt: a loss meanwhile ends its row.

use std::collections::BTreeSet;

use lake_proto::WorkerId;

use crate::ids::{StageId, TaskIndex};

/// Workers that may be lost under one task while no other worker is lost; the last of them ends the query.
pub const MAX_LOSSES_IN_A_ROW: usize = 4;
/// Workers that may be lost under one task in all, for tasks that kill in turns; the last of them ends the query.
pub const MAX_TASK_LOSSES: usize = 8;
/// From so many losses on, a task is suspected of causing them.
pub(crate) const SUSPICIOUS_LOSSES: usize = 3;

/// A worker that was lost without notice.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loss {
    /// Which one.
    pub worker: WorkerId,
    /// The tasks of the query that it ran, and that have not succeeded since.
    pub tasks: BTreeSet<(StageId, TaskIndex)>,
}

/// The losses during one query, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Losses(pub(crate) Vec<Loss>);

impl Losses {
    pub(crate) fn record(&mut self, loss: Loss) {
        self.0.push(loss);
        // One loss without tasks ends a row as well as many.
        self.0.dedup_by(|later, earlier| later.tasks.is_empty() && earlier.tasks.is_empty());
    }

    /// The task has succeeded, so it does not kill.
    pub(crate) fn clear(&mut self, task: (StageId, TaskIndex)) {
        for loss in &mut self.0 {
            loss.tasks.remove(&task);
        }
    }

    /// The workers that were lost under the task.
    pub(crate) fn workers(&self, task: (StageId, TaskIndex)) -> Vec<&str> {
        self.0.iter().filter(|loss| loss.tasks.contains(&task)).map(|loss| loss.worker.as_str()).collect()
    }

    pub(crate) fn in_a_row(&self, task: (StageId, TaskIndex)) -> usize {
        self.0.iter().rev().take_while(|loss| loss.tasks.contains(&task)).count()
    }
}
