//! How often what is tried again, and what a query ends with when that is used up. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use lake_proto::{ErrorClass, ErrorCode, Fault, WorkerId};

use crate::ids::{Attempt, StageId, TaskIndex};
use crate::losses::Loss;

/// Attempts of one task that may fail transiently; the last of them ends the query.
pub const MAX_TASK_FAILURES: u32 = 4;
/// Default pause before the third attempt of a task when what it needs is away; twice as long before the fourth.
/// [`crate::Queries::new`] takes the actual pause. The second attempt starts at once on another worker, because mostly
/// the first worker was the cause.
pub const TASK_PAUSE: Duration = Duration::from_secs(5);
/// Times the output of one task may be found missing and made again.
pub const MAX_OUTPUT_LOSSES: u32 = 4;
/// Times one task may fail to fetch from one worker; above [`MAX_OUTPUT_LOSSES`], because old locations count here too.
pub const MAX_FETCH_FAILURES: u32 = 12;

/// What a query has used up of its budgets. The next leader is given it back, because it would begin with whole ones: a
/// query that kills workers, or a task that never succeeds, could go on for as long as leaders change. How often outputs
/// were unreadable is not part of it: what a new leader finds is what is there.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Spent {
    /// Workers that were lost without notice, the oldest loss first.
    pub worker_losses: Vec<Loss>,
    /// Transient failures of its tasks, of those that have any.
    pub task_failures: BTreeMap<(StageId, TaskIndex), u32>,
}

/// Whether the query goes on, or what it fails with.
pub(crate) type Verdict = Result<(), Fault>;

/// The time now, and what tasks wait.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Clock {
    /// The latest time that anything happened at.
    pub(crate) now: Duration,
    /// As [`TASK_PAUSE`].
    pub(crate) task_pause: Duration,
}

impl Clock {
    /// When a task with so many transient failures is tried again, the last of which was of this class. What is
    /// unavailable may be back later; anything else is no other for waiting.
    pub(crate) fn again_at(self, failures: u32, class: ErrorClass) -> Duration {
        match (class, failures.checked_sub(2)) {
            (ErrorClass::Unavailable, Some(doublings)) => {
                self.now.saturating_add(self.task_pause.saturating_mul(2_u32.saturating_pow(doublings)))
            }
            _ => self.now,
        }
    }
}

/// The cores of a task that has failed for memory so many times. Each core that it holds keeps another task out of the worker's
/// memory, and the last attempt has the worker to itself.
pub(crate) fn cores(planned: u32, memory_failures: u32) -> u32 {
    if memory_failures + 1 >= MAX_TASK_FAILURES { u32::MAX } else { planned.saturating_mul(1 << memory_failures) }
}

/// `stage` as [`named`] has it.
pub(crate) fn after_task_failure(failures: u32, stage: &str, task: TaskIndex, fault: Fault) -> Verdict {
    if failures < MAX_TASK_FAILURES {
        return Ok(());
    }
    Err(fault.within(format!("task {task} of {stage} failed {failures} times, the last time with")))
}

/// What a query ends with when these workers were lost under one of its tasks.
pub(crate) fn kills_workers(stage: &str, task: TaskIndex, workers: &[&str]) -> Fault {
    Fault::new(
        ErrorClass::Resource,
        ErrorCode::WorkerLosses,
        format!(
            "task {task} of {stage} lost {} workers while it ran on them ({}), and is not run on more: look for the \
             cause in their logs (memory?), then run the job again",
            workers.len(),
            workers.join(", ")
        ),
    )
}

/// What an attempt fails with when it runs longer than `limit`. A limit is a quota, so its class is `resource`, as that
/// of a job that passes its own.
pub fn overdue(attempt: Attempt, worker: &WorkerId, limit: Duration) -> Fault {
    Fault::new(
        ErrorClass::Resource,
        "task-timeout",
        format!(
            "attempt {attempt} on worker {worker} did not end within the task timeout of {limit:?}: raise \
             job.task_timeout or give the job more cores, or look in the worker's log what it waits for"
        ),
    )
}

/// A stage with what it does, for messages.
pub(crate) fn named(stage: StageId, operators: &str) -> String {
    if operators.is_empty() { format!("stage {stage}") } else { format!("stage {stage} ({operators})") }
}

pub(crate) fn after_fetch_failure(
    output_losses: u32,
    fetch_failures: u32,
    producer: StageId,
    reader: &WorkerId,
    holder: &WorkerId,
    fault: &Fault,
) -> Verdict {
    if output_losses <= MAX_OUTPUT_LOSSES && fetch_failures <= MAX_FETCH_FAILURES {
        return Ok(());
    }
    Err(Fault::new(
        ErrorClass::Unavailable,
        ErrorCode::ShuffleFetch,
        format!(
            "worker {reader} cannot fetch the output of stage {producer} from worker {holder}, after {} tries ({fault}): \
             check the Flight port and the work directory of the latter, then run the job again",
            output_losses.max(fetch_failures)
        ),
    ))
}
