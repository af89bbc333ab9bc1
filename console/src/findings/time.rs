//! Where the time of a run went, from its submission to its end: waiting apart from working. Pure.

use std::time::Duration;

use lake_proto::quantity;
use lake_record::table_history::Runs;
use lake_record::{ApplicationSummary, StepRecord, StepState};
use schemars::JsonSchema;
use serde::Serialize;

/// A step begins a moment before the end of the one that it waited for is noted.
const SLACK_MS: u64 = 100;

/// The time of a run, in parts that add up to the whole. Of steps that ran at the same time, those count that decided how
/// long the run took.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RunTime {
    /// Waiting for an earlier run of the same job.
    pub earlier_run_ms: u64,
    /// Waiting for a worker with memory for the driver.
    pub driver_ms: u64,
    /// Waiting for cores.
    pub cores_ms: u64,
    /// From the start of the driver to the first step: it looks which steps are needed, and plans each of them.
    pub planned_ms: u64,
    /// In the driver, around the queries of steps: opening tables, listing files, planning, scripts and exports.
    pub opened_ms: u64,
    /// Tasks of steps that still run, failed or were killed. Only tasks that have succeeded report what they did.
    pub tasks_ms: u64,
    /// Reading and decoding.
    pub read_ms: u64,
    /// Computing.
    pub computed_ms: u64,
    /// Writing data files.
    pub wrote_ms: u64,
    /// Committing, and waiting there for other writers of the table.
    pub committed_ms: u64,
    /// After commits: upkeep of tables, and the wait until the masters have recorded a step. They get one after the other.
    pub recorded_ms: u64,
    /// Restarts of the driver, the end of the run, and steps whose tasks are not on record.
    pub other_ms: u64,
}

/// Milliseconds as people read them.
pub(crate) fn duration(ms: u64) -> String {
    quantity::duration(Duration::from_millis(ms))
}

/// From the submission of a run to its end, or to `now_ms`.
pub fn took_ms(summary: &ApplicationSummary, now_ms: u64) -> u64 {
    end_ms(summary, now_ms).saturating_sub(summary.submitted_at_ms)
}

/// Whether a run goes on round after round, so that its duration means nothing.
pub fn keeps_running(steps: &[StepRecord]) -> bool {
    steps.iter().any(|step| step.rounds.is_some())
}

fn end_ms(summary: &ApplicationSummary, now_ms: u64) -> u64 {
    if summary.is_over() { summary.ended_at_ms } else { now_ms }
}

impl RunTime {
    /// Of a run with these steps. `earlier` are runs of the same job that were submitted before it.
    pub fn of(summary: &ApplicationSummary, steps: &[StepRecord], earlier: &Runs, now_ms: u64) -> Self {
        let whole_ms = took_ms(summary, now_ms);
        let started_at_ms = if summary.started_at_ms > 0 { summary.started_at_ms } else { end_ms(summary, now_ms) };
        let before_ms = started_at_ms.saturating_sub(summary.submitted_at_ms).min(whole_ms);
        let is_free_at_ms = earlier.iter().map(|(run, _)| end_ms(run, now_ms)).max().unwrap_or(0);
        let earlier_run_ms = is_free_at_ms.saturating_sub(summary.submitted_at_ms).min(before_ms);
        let mut time = Self { earlier_run_ms, driver_ms: before_ms - earlier_run_ms, ..Self::default() };
        for step in decisive(steps, now_ms) {
            time.take_in(&Self::of_step(step, now_ms));
        }
        // The clock of the driver is not that of the masters.
        time.planned_ms = planned_ms(summary, steps, now_ms).min(whole_ms.saturating_sub(time.total_ms()));
        time.other_ms = whole_ms.saturating_sub(time.total_ms());
        time
    }

    /// Of one step, from its start until it was recorded. Without its queries on record, only that last wait is known.
    pub(crate) fn of_step(step: &StepRecord, now_ms: u64) -> Self {
        let spent = step.time.unwrap_or_default();
        let own_ms = step.elapsed_ms(now_ms).max(spent.total_ms());
        let whole_ms = if step.started_at_ms > 0 { step.ended_at_ms.saturating_sub(step.started_at_ms) } else { 0 };
        let mut time = Self {
            cores_ms: spent.waited_ms,
            committed_ms: spent.committed_ms,
            recorded_ms: whole_ms.saturating_sub(own_ms),
            ..Self::default()
        };
        // How long a commit took that has failed is not known, and rounds have the sum of all as their time.
        if step.time.is_some() && step.failure.is_none() && step.rounds.is_none() {
            time.opened_ms = own_ms.saturating_sub(spent.total_ms());
        }
        if step.state == StepState::Running || step.failure.is_some() {
            time.tasks_ms = spent.read_ms.saturating_add(spent.computed_ms).saturating_add(spent.wrote_ms);
            return time;
        }
        Self { read_ms: spent.read_ms, computed_ms: spent.computed_ms, wrote_ms: spent.wrote_ms, ..time }
    }

    /// Adds the parts that a step has.
    fn take_in(&mut self, step: &Self) {
        for (sum, ms) in [
            (&mut self.cores_ms, step.cores_ms),
            (&mut self.opened_ms, step.opened_ms),
            (&mut self.tasks_ms, step.tasks_ms),
            (&mut self.read_ms, step.read_ms),
            (&mut self.computed_ms, step.computed_ms),
            (&mut self.wrote_ms, step.wrote_ms),
            (&mut self.committed_ms, step.committed_ms),
            (&mut self.recorded_ms, step.recorded_ms),
        ] {
            *sum = ms.saturating_add(*sum);
        }
    }

    /// All waiting together.
    pub const fn waited_ms(&self) -> u64 {
        self.earlier_run_ms.saturating_add(self.driver_ms).saturating_add(self.cores_ms)
    }

    /// All parts together.
    pub const fn total_ms(&self) -> u64 {
        let worked_ms = self.read_ms.saturating_add(self.computed_ms).saturating_add(self.wrote_ms);
        let before_ms = self.waited_ms().saturating_add(self.planned_ms).saturating_add(self.opened_ms);
        let after_ms = self.committed_ms.saturating_add(self.recorded_ms).saturating_add(self.other_ms);
        before_ms.saturating_add(self.tasks_ms).saturating_add(worked_ms).saturating_add(after_ms)
    }
}

/// From the start of the driver to that of the first step; 0 where steps may have run whose start is not on record.
fn planned_ms(summary: &ApplicationSummary, steps: &[StepRecord], now_ms: u64) -> u64 {
    // These may have ended while the run was planned.
    let is_early = |step: &StepRecord| matches!(step.state, StepState::Unchanged | StepState::Failed);
    let is_untimed = |step: &StepRecord| step.started_at_ms == 0 && step.has_begun() && !is_early(step);
    let is_known = summary.attempt <= 1 && !steps.is_empty() && !keeps_running(steps) && !steps.iter().any(is_untimed);
    if summary.started_at_ms == 0 || !is_known {
        return 0;
    }
    let first_ms = steps.iter().map(|step| step.started_at_ms).filter(|at_ms| *at_ms > 0).min();
    first_ms.unwrap_or_else(|| end_ms(summary, now_ms)).saturating_sub(summary.started_at_ms)
}

/// The steps that decided how long a run took, the last one first: each began when the next one of the list had ended.
pub(super) fn decisive(steps: &[StepRecord], now_ms: u64) -> Vec<&StepRecord> {
    let end_ms = |step: &StepRecord| if step.ended_at_ms > 0 { step.ended_at_ms } else { now_ms };
    let mut chain: Vec<&StepRecord> = Vec::new();
    let mut until_ms = u64::MAX;
    loop {
        let is_before = |step: &&StepRecord| {
            // Short steps that ran at the same time are not one before the other.
            let slack_ms = SLACK_MS.min(until_ms.saturating_sub(step.started_at_ms));
            step.started_at_ms > 0 && step.started_at_ms < until_ms && end_ms(step) <= until_ms.saturating_add(slack_ms)
        };
        let Some(step) = steps.iter().filter(is_before).max_by_key(|step| end_ms(step)) else { return chain };
        until_ms = step.started_at_ms;
        chain.push(step);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use lake_record::StepTime;

    use super::*;

    fn summary(submitted_at_ms: u64, started_at_ms: u64, ended_at_ms: u64) -> ApplicationSummary {
        ApplicationSummary { submitted_at_ms, started_at_ms, ended_at_ms, ..ApplicationSummary::default() }
    }

    fn run(summary: ApplicationSummary) -> (Arc<ApplicationSummary>, Arc<[StepRecord]>) {
        (Arc::new(summary), Arc::default())
    }

    fn step(table: &str, started_at_ms: u64, ended_at_ms: u64, waited_ms: u64) -> StepRecord {
        let worked_ms = ended_at_ms.saturating_sub(started_at_ms).saturating_sub(waited_ms);
        let time = StepTime { waited_ms, computed_ms: worked_ms, ..StepTime::default() };
        StepRecord { table: table.to_owned(), started_at_ms, ended_at_ms, time: Some(time), ..StepRecord::default() }
    }

    #[test]
    fn steps_beside_a_longer_one_decide_nothing() {
        let steps = [step("a", 100, 200, 0), step("b", 100, 900, 0), step("c", 905, 1_000, 0), step("d", 0, 0, 0)];
        let found: Vec<&str> = decisive(&steps, 5_000).iter().map(|step| step.table.as_str()).collect();
        assert_eq!(found, ["c", "b"]);
        let at_once = [step("a", 100, 150, 0), step("b", 101, 151, 0), step("c", 102, 152, 0)];
        assert_eq!(decisive(&at_once, 5_000).len(), 1);
    }

    #[test]
    fn parts_add_up_to_the_whole_and_tell_what_was_waited_for() {
        let earlier = [run(summary(0, 10, 3_000))];
        let steps = [step("a", 4_100, 6_000, 500), step("b", 6_000, 9_000, 1_000)];
        let time = RunTime::of(&summary(1_000, 4_000, 10_000), &steps, &earlier, 99_000);
        let expected = RunTime {
            earlier_run_ms: 2_000,
            driver_ms: 1_000,
            cores_ms: 1_500,
            computed_ms: 3_400,
            planned_ms: 100,
            other_ms: 1_000,
            ..RunTime::default()
        };
        assert_eq!((time, time.total_ms(), time.waited_ms()), (expected, 9_000, 4_500));
    }

    #[test]
    fn a_run_that_has_not_begun_has_only_waited() {
        let open = [run(summary(0, 10, 0))];
        let waits = RunTime::of(&summary(1_000, 0, 0), &[], &open, 5_000);
        assert_eq!(waits, RunTime { earlier_run_ms: 4_000, ..RunTime::default() });
        let alone = RunTime::of(&summary(1_000, 0, 0), &[], &[], 5_000);
        assert_eq!(alone, RunTime { driver_ms: 4_000, ..RunTime::default() });
    }

    #[test]
    fn the_time_around_the_queries_of_a_small_step_has_names() {
        let time = Some(StepTime { computed_ms: 500, committed_ms: 100, ..StepTime::default() });
        let small = StepRecord { state: StepState::Committed, took_ms: 2_600, time, ..step("a", 4_000, 9_900, 0) };
        let steps = [small];
        let expected = RunTime {
            planned_ms: 3_000,
            opened_ms: 2_000,
            computed_ms: 500,
            committed_ms: 100,
            recorded_ms: 3_300,
            other_ms: 100,
            ..RunTime::default()
        };
        assert_eq!(RunTime::of(&summary(1_000, 1_000, 10_000), &steps, &[], 99_000), expected);
        let relaunched = ApplicationSummary { attempt: 2, ..summary(1_000, 1_000, 10_000) };
        assert_eq!(
            RunTime::of(&relaunched, &steps, &[], 99_000),
            RunTime { planned_ms: 0, other_ms: 3_100, ..expected }
        );
    }

    #[test]
    fn tasks_that_have_not_ended_are_not_said_to_compute() {
        let stuck = StepRecord { state: StepState::Running, ended_at_ms: 0, ..step("a", 1_000, 9_000, 0) };
        assert_eq!(RunTime::of_step(&stuck, 9_000), RunTime { tasks_ms: 8_000, ..RunTime::default() });
    }
}
