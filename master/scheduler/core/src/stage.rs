//! A stage and its tasks: the only place where a task's state moves. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::Duration;

use lake_proto::{ErrorCode, Fault, WorkerId};

use crate::event::{Kept, Sizing, StageDefinition};
use crate::ids::{Attempt, StageId, TaskIndex};
use crate::retry::{self, MAX_TASK_FAILURES};

/// Where a task is.
#[derive(Debug)]
pub(crate) enum TaskState<O> {
    Pending,
    /// The first success of either decides.
    Running {
        first: Runner,
        second: Option<Runner>,
    },
    Done {
        attempt: Attempt,
        worker: WorkerId,
        output: O,
        kept: Kept,
    },
}

/// An attempt that runs, and where.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Runner {
    pub(crate) attempt: Attempt,
    pub(crate) worker: WorkerId,
}

#[derive(Debug)]
pub(crate) struct Task<O> {
    state: TaskState<O>,
    /// Transient failures of its own.
    failures: u32,
    /// Those of them that were for memory, under this leader.
    memory_failures: u32,
    /// Times an input could not be read, by its holder.
    fetch_failures: BTreeMap<WorkerId, u32>,
    /// Times its output was found missing.
    output_losses: u32,
    /// Not launched before.
    not_before: Duration,
    /// Workers it failed on, or whose copy of its output could not be read.
    avoid: BTreeSet<WorkerId>,
}

#[derive(Debug)]
pub(crate) struct Stage<O> {
    pub(crate) inputs: BTreeSet<StageId>,
    pub(crate) sizing: Sizing,
    pub(crate) cores: u32,
    /// A further attempt of a task gives the same rows.
    pub(crate) is_repeatable: bool,
    pub(crate) needs_python: bool,
    /// What it does, for messages.
    pub(crate) operators: String,
    /// What its input derives from: of every task that runs or is done. None when nothing of it was ever launched.
    pub(crate) lineage: Option<u64>,
    tasks: BTreeMap<TaskIndex, Task<O>>,
    pending: BTreeSet<TaskIndex>,
    /// Those with transient failures.
    failed: BTreeSet<TaskIndex>,
    done: usize,
    /// Outputs that counted once and were given up, or have left their holder.
    pub(crate) discarded: usize,
    /// Attempts that ended without success and were tried again.
    pub(crate) retries: u32,
    /// A task that may kill workers. All others may, too, so none of them is launched before a task has succeeded.
    suspect: Option<TaskIndex>,
    /// The earlier states of tasks that are not done, but have an output on a silent worker.
    bypassed: BTreeMap<TaskIndex, TaskState<O>>,
}

impl<O> Stage<O> {
    pub(crate) fn new(definition: StageDefinition) -> Self {
        let indexes = || (0..definition.tasks).map(TaskIndex);
        Self {
            tasks: indexes().map(|index| (index, Task::pending())).collect(),
            pending: indexes().collect(),
            inputs: definition.inputs,
            sizing: definition.sizing,
            cores: definition.cores.max(1),
            is_repeatable: definition.is_repeatable,
            needs_python: definition.needs_python,
            operators: definition.operators,
            lineage: None,
            failed: BTreeSet::new(),
            done: 0,
            discarded: 0,
            retries: 0,
            suspect: None,
            bypassed: BTreeMap::new(),
        }
    }

    /// Undecided → decided, with so many tasks. Those that it had keep what they have used up under earlier leaders.
    pub(crate) fn resize(&mut self, tasks: u32, digest: u64) {
        if self.sizing != Sizing::Undecided {
            return;
        }
        self.sizing = Sizing::Decided { digest };
        self.pending = (0..tasks.max(1)).map(TaskIndex).collect();
        self.tasks.retain(|index, _| self.pending.contains(index));
        // No task has run under this leader, so all of them avoid the same workers.
        let avoid = self.avoid(TaskIndex(0)).cloned().unwrap_or_default();
        for index in &self.pending {
            self.tasks.entry(*index).or_insert_with(|| Task { avoid: avoid.clone(), ..Task::pending() });
        }
    }

    /// How many tasks neither run nor are done.
    pub(crate) fn waiting(&self) -> usize {
        self.pending.len()
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.done == self.tasks.len()
    }

    /// Whether no task runs or is done.
    pub(crate) fn is_pending(&self) -> bool {
        self.pending.len() == self.tasks.len()
    }

    pub(crate) fn done(&self) -> usize {
        self.done
    }

    pub(crate) fn running(&self) -> usize {
        self.tasks.len() - self.done - self.pending.len()
    }

    pub(crate) fn len(&self) -> usize {
        self.tasks.len()
    }

    /// The first pending task that is not before `first`, and waits for no suspect.
    pub(crate) fn pending_from(&self, first: TaskIndex) -> Option<TaskIndex> {
        match self.suspect {
            Some(suspect) => (suspect >= first && self.pending.contains(&suspect)).then_some(suspect),
            None => self.pending.range(first..).next().copied(),
        }
    }

    /// The task may kill workers.
    pub(crate) fn suspect(&mut self, index: TaskIndex) {
        if self.done == 0 {
            self.suspect.get_or_insert(index);
        }
    }

    /// The task runs on this worker only when there is no other.
    pub(crate) fn keep_off(&mut self, index: TaskIndex, worker: &WorkerId) {
        if let Some(task) = self.tasks.get_mut(&index) {
            task.avoid.insert(worker.clone());
        }
    }

    /// Whether there is such a task, and it neither runs nor is done.
    pub(crate) fn is_pending_task(&self, index: TaskIndex) -> bool {
        self.pending.contains(&index)
    }

    pub(crate) fn avoid(&self, index: TaskIndex) -> Option<&BTreeSet<WorkerId>> {
        self.tasks.get(&index).map(|task| &task.avoid)
    }

    /// What done tasks left, in the order of the tasks.
    pub(crate) fn outputs(&self) -> impl Iterator<Item = (TaskIndex, Attempt, &WorkerId, &O)> {
        self.tasks.iter().filter_map(|(index, task)| match &task.state {
            TaskState::Done { attempt, worker, output, .. } => Some((*index, *attempt, worker, output)),
            TaskState::Pending | TaskState::Running { .. } => None,
        })
    }

    /// The outputs that are on workers.
    pub(crate) fn files(&self) -> impl Iterator<Item = (TaskIndex, Attempt, &WorkerId)> {
        self.tasks.iter().filter_map(|(index, task)| match &task.state {
            TaskState::Done { attempt, worker, kept: Kept::OnWorker, .. } => Some((*index, *attempt, worker)),
            TaskState::Done { .. } | TaskState::Pending | TaskState::Running { .. } => None,
        })
    }

    /// Done → done on another worker. Whether `copied` is the attempt that counts.
    pub(crate) fn move_output(&mut self, index: TaskIndex, copied: Attempt, holder: WorkerId) -> bool {
        match self.tasks.get_mut(&index).map(|task| &mut task.state) {
            Some(TaskState::Done { attempt, worker, .. }) if *attempt == copied => {
                *worker = holder;
                self.discarded += 1;
                true
            }
            Some(_) | None => false,
        }
    }

    /// What done tasks left, taken out of the stage.
    pub(crate) fn into_outputs(self) -> impl Iterator<Item = (TaskIndex, WorkerId, O)> {
        self.tasks.into_iter().filter_map(|(index, task)| match task.state {
            TaskState::Done { worker, output, .. } => Some((index, worker, output)),
            TaskState::Pending | TaskState::Running { .. } => None,
        })
    }

    /// Pending → running.
    pub(crate) fn start(&mut self, index: TaskIndex, attempt: Attempt, worker: WorkerId) {
        self.set(index, TaskState::Running { first: Runner { attempt, worker }, second: None });
    }

    /// Where no second attempt beside this one may run: where it runs itself, and what the task avoids. None unless the
    /// task waits for this attempt and no other.
    pub(crate) fn avoid_beside(&self, index: TaskIndex, attempt: Attempt) -> Option<BTreeSet<WorkerId>> {
        // The failure of a second attempt must not end a query whose first one goes on.
        let task = self.tasks.get(&index).filter(|task| task.failures + 1 < MAX_TASK_FAILURES)?;
        match &task.state {
            TaskState::Running { first, second: None } if first.attempt == attempt => {
                let mut avoid = task.avoid.clone();
                avoid.insert(first.worker.clone());
                Some(avoid)
            }
            TaskState::Running { .. } | TaskState::Pending | TaskState::Done { .. } => None,
        }
    }

    /// One running attempt → two.
    pub(crate) fn start_beside(&mut self, index: TaskIndex, attempt: Attempt, worker: WorkerId) {
        if let Some(Task { state: TaskState::Running { second: second @ None, .. }, .. }) = self.tasks.get_mut(&index) {
            *second = Some(Runner { attempt, worker });
        } else {
            debug_assert!(false, "task {index} does not run alone");
        }
    }

    /// The attempt that runs beside this one.
    pub(crate) fn rival(&self, index: TaskIndex, attempt: Attempt) -> Option<Attempt> {
        match &self.tasks.get(&index)?.state {
            TaskState::Running { first, second: Some(second) } if first.attempt == attempt => Some(second.attempt),
            TaskState::Running { first, second: Some(second) } if second.attempt == attempt => Some(first.attempt),
            TaskState::Running { .. } | TaskState::Pending | TaskState::Done { .. } => None,
        }
    }

    /// Running → done, also when another attempt runs beside it; nothing when another one has won.
    pub(crate) fn finish(&mut self, index: TaskIndex, attempt: Attempt, output: O, kept: Kept) {
        if let Some(worker) = self.runner(index, attempt) {
            self.set(index, TaskState::Done { attempt, worker, output, kept });
        }
    }

    /// Whether the task waits for this attempt. One that was superseded runs on until its worker has ended
    /// it, and its end means nothing.
    pub(crate) fn awaits(&self, index: TaskIndex, attempt: Attempt) -> bool {
        self.runner(index, attempt).is_some()
    }

    /// The attempt ended without success: two running attempts → the other one, one → pending. Nothing when the task
    /// does not wait for it.
    pub(crate) fn reopen(&mut self, index: TaskIndex, attempt: Attempt) {
        if !self.awaits(index, attempt) {
            return;
        }
        let state = self.tasks.get(&index).map(|task| &task.state);
        let other = state.and_then(|state| state.runners().find(|runner| runner.attempt != attempt));
        let next = match other.cloned() {
            Some(first) => TaskState::Running { first, second: None },
            None => TaskState::Pending,
        };
        self.retries += 1;
        self.set(index, next);
    }

    /// Counts a transient failure on `worker`; how many there have been.
    pub(crate) fn count_failure(&mut self, index: TaskIndex, worker: &WorkerId, fault: &Fault) -> u32 {
        self.failed.insert(index);
        self.tasks.get_mut(&index).map_or(0, |task| {
            task.avoid.insert(worker.clone());
            task.memory_failures += u32::from(fault.kind() == ErrorCode::Memory);
            task.failures += 1;
            task.failures
        })
    }

    pub(crate) fn memory_failures(&self, index: TaskIndex) -> u32 {
        self.tasks.get(&index).map_or(0, |task| task.memory_failures)
    }

    /// What the next attempt of the task takes, if a worker has so many.
    pub(crate) fn task_cores(&self, index: TaskIndex) -> u32 {
        retry::cores(self.cores, self.memory_failures(index))
    }

    /// Whether the task may run on one extra core of a full worker. Workers have no extra process of Python, and a retry
    /// must wait for more memory or for another worker.
    pub(crate) fn fits_extra_core(&self, index: TaskIndex) -> bool {
        // A task keeps its cores to its end, so a wider one is quicker if it waits for them.
        const MAX_CORES: u32 = 4;
        let is_retry = self.memory_failures(index) > 0 || !self.avoid(index).is_some_and(BTreeSet::is_empty);
        self.cores <= MAX_CORES && !self.needs_python && !is_retry
    }

    /// Transient failures of the tasks that have any.
    pub(crate) fn failures(&self) -> impl Iterator<Item = (TaskIndex, u32)> {
        self.failed.iter().filter_map(move |index| Some((*index, self.tasks.get(index)?.failures)))
    }

    /// The task had so many transient failures under an earlier leader.
    pub(crate) fn recall_failures(&mut self, index: TaskIndex, failures: u32) {
        if let Some(task) = self.tasks.get_mut(&index).filter(|_| failures > 0) {
            task.failures = task.failures.max(failures);
            self.failed.insert(index);
        }
    }

    /// The task is not launched before this time.
    pub(crate) fn hold_back(&mut self, index: TaskIndex, until: Duration) {
        if let Some(task) = self.tasks.get_mut(&index) {
            task.not_before = until;
        }
    }

    pub(crate) fn not_before(&self, index: TaskIndex) -> Duration {
        self.tasks.get(&index).map_or(Duration::ZERO, |task| task.not_before)
    }

    /// Counts a failed read by this task; how many there have been from this holder.
    pub(crate) fn count_fetch_failure(&mut self, index: TaskIndex, holder: &WorkerId) -> u32 {
        self.tasks.get_mut(&index).map_or(0, |task| {
            let failures = task.fetch_failures.entry(holder.clone()).or_default();
            *failures += 1;
            *failures
        })
    }

    /// The outputs on `worker` of attempts before `reader` cannot be read: done → pending. Later attempts were not
    /// yet there when `reader` was launched, so it says nothing about them. How often one of these tasks has lost its
    /// output at most.
    pub(crate) fn lose_outputs(&mut self, worker: &WorkerId, reader: Attempt) -> u32 {
        let lost = self.select(|state| {
            matches!(state, TaskState::Done { worker: holder, attempt, kept: Kept::OnWorker, .. }
                if holder == worker && *attempt < reader)
        });
        let mut most = 0;
        for index in lost {
            self.set(index, TaskState::Pending);
            if let Some(task) = self.tasks.get_mut(&index) {
                task.avoid.insert(worker.clone());
                task.output_losses += 1;
                most = task.output_losses.max(most);
            }
        }
        most
    }

    /// The worker is gone: what it ran is pending again, unless an attempt runs elsewhere. The attempts that it ran.
    pub(crate) fn lose_running(&mut self, lost: &WorkerId) -> Vec<(TaskIndex, Attempt)> {
        let on_lost = |runner: &&Runner| runner.worker == *lost;
        let attempts: Vec<(TaskIndex, Attempt)> = self
            .tasks
            .iter()
            .flat_map(|(index, task)| task.state.runners().filter(on_lost).map(|runner| (*index, runner.attempt)))
            .collect();
        attempts.iter().for_each(|(index, attempt)| self.reopen(*index, *attempt));
        attempts
    }

    /// The worker is gone: what it held is pending again. The tasks of these outputs.
    pub(crate) fn lose_held(&mut self, lost: &WorkerId) -> Vec<TaskIndex> {
        self.bypassed.retain(|_, state| !state.is_held_by(lost));
        let indexes = self.select(|state| state.is_held_by(lost));
        for index in &indexes {
            self.set(*index, TaskState::Pending);
        }
        indexes
    }

    /// Done on this worker → pending, until [`Self::restore_outputs`].
    pub(crate) fn bypass_outputs(&mut self, worker: &WorkerId) {
        for index in self.select(|state| state.is_held_by(worker)) {
            if let Some(done) = self.set(index, TaskState::Pending) {
                self.bypassed.insert(index, done);
            }
        }
    }

    /// Pending or running → done as before the bypass. These tasks, each with the attempts that ran.
    pub(crate) fn restore_outputs(&mut self, worker: &WorkerId) -> Vec<(TaskIndex, Vec<Attempt>)> {
        let mut restored = Vec::new();
        for (index, done) in mem::take(&mut self.bypassed) {
            if !done.is_held_by(worker) {
                self.bypassed.insert(index, done);
            } else if let Some(before) = self.set(index, done) {
                restored.push((index, before.runners().map(|runner| runner.attempt).collect()));
            }
        }
        restored
    }

    /// Whether anything of it is on `worker` and would be lost with it.
    pub(crate) fn is_held_by(&self, worker: &WorkerId) -> bool {
        self.tasks.values().any(|task| task.state.is_held_by(worker))
    }

    /// What was read will be made again with other rows: what runs and what is done, wherever its output is kept, is
    /// pending again. No failure of any task. The attempts that ran.
    pub(crate) fn restart(&mut self) -> Vec<Attempt> {
        let mut superseded = Vec::new();
        for (index, task) in &mut self.tasks {
            if matches!(task.state, TaskState::Pending) {
                continue;
            }
            superseded.extend(task.state.runners().map(|runner| runner.attempt));
            task.state = TaskState::Pending;
            self.pending.insert(*index);
        }
        self.discarded += self.done;
        self.done = 0;
        self.retries += u32::try_from(superseded.len()).unwrap_or(u32::MAX);
        superseded
    }

    fn select(&self, is_meant: impl Fn(&TaskState<O>) -> bool) -> Vec<TaskIndex> {
        self.tasks.iter().filter(|(_, task)| is_meant(&task.state)).map(|(index, _)| *index).collect()
    }

    fn runner(&self, index: TaskIndex, expected: Attempt) -> Option<WorkerId> {
        let mut runners = self.tasks.get(&index)?.state.runners();
        runners.find(|runner| runner.attempt == expected).map(|runner| runner.worker.clone())
    }

    /// Returns the state before.
    fn set(&mut self, index: TaskIndex, state: TaskState<O>) -> Option<TaskState<O>> {
        let Some(task) = self.tasks.get_mut(&index) else {
            debug_assert!(false, "task {index} does not exist");
            return None;
        };
        match &task.state {
            TaskState::Pending => {
                self.pending.remove(&index);
            }
            TaskState::Running { .. } => {}
            TaskState::Done { .. } => {
                self.done -= 1;
                self.discarded += 1;
            }
        }
        match &state {
            TaskState::Pending => {
                self.pending.insert(index);
            }
            TaskState::Running { .. } => {}
            TaskState::Done { .. } => {
                self.done += 1;
                self.suspect = None;
                self.bypassed.remove(&index);
            }
        }
        Some(mem::replace(&mut task.state, state))
    }
}

impl<O> Task<O> {
    fn pending() -> Self {
        Self {
            state: TaskState::Pending,
            failures: 0,
            memory_failures: 0,
            fetch_failures: BTreeMap::new(),
            output_losses: 0,
            not_before: Duration::ZERO,
            avoid: BTreeSet::new(),
        }
    }
}

impl<O> TaskState<O> {
    fn is_held_by(&self, holder: &WorkerId) -> bool {
        matches!(self, Self::Done { worker, kept: Kept::OnWorker, .. } if worker == holder)
    }

    /// The attempts that the task waits for.
    fn runners(&self) -> impl Iterator<Item = &Runner> {
        let runners = match self {
            Self::Running { first, second } => [Some(first), second.as_ref()],
            Self::Pending | Self::Done { .. } => [None, None],
        };
        runners.into_iter().flatten()
    }
}
