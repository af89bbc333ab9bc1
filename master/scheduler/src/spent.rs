//! What a query has used up of its budgets, on the way to its driver and back to the next leader. Pure.

use lake_proto::v1;
use lake_scheduler_core::{Loss, Spent, StageId, TaskIndex};

/// For the driver.
pub(crate) fn to_message(spent: Spent) -> v1::RetriesSpent {
    let worker_losses = spent.worker_losses.into_iter().map(|Loss { worker, tasks }| v1::WorkerLoss {
        worker_id: worker.to_string(),
        stage_ids: tasks.iter().map(|(stage, _)| stage.0).collect(),
        task_indexes: tasks.iter().map(|(_, task)| task.0).collect(),
    });
    let task_failures = spent.task_failures.into_iter().map(|((stage, task), failures)| v1::TaskFailures {
        stage_id: stage.0,
        task_index: task.0,
        failures,
    });
    v1::RetriesSpent { worker_losses: worker_losses.collect(), task_failures: task_failures.collect() }
}

/// From the driver, which has it from an earlier leader. Losses of workers with an invalid id are left out.
pub(crate) fn from_message(spent: v1::RetriesSpent) -> Spent {
    let mut known = Spent::default();
    for loss in spent.worker_losses {
        let Ok(worker) = loss.worker_id.parse() else { continue };
        let tasks = loss.stage_ids.into_iter().map(StageId).zip(loss.task_indexes.into_iter().map(TaskIndex));
        known.worker_losses.push(Loss { worker, tasks: tasks.collect() });
    }
    for task in spent.task_failures {
        known.task_failures.insert((StageId(task.stage_id), TaskIndex(task.task_index)), task.failures);
    }
    known
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    #[test]
    fn spent_budgets_survive_the_way_over_the_driver() {
        let spent = Spent {
            worker_losses: vec![Loss {
                worker: "w1".parse().unwrap(),
                tasks: BTreeSet::from([(StageId(1), TaskIndex(4)), (StageId(3), TaskIndex(0))]),
            }],
            task_failures: BTreeMap::from([((StageId(1), TaskIndex(0)), 2), ((StageId(2), TaskIndex(7)), 1)]),
        };
        assert_eq!(from_message(to_message(spent.clone())), spent);
        let mut nameless = to_message(spent);
        nameless.worker_losses[0].worker_id = "../w1".to_owned();
        assert!(from_message(nameless).worker_losses.is_empty());
    }
}
