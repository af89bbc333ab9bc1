//! What a step waits for, in words. Pure.

use lake_proto::quantity::counted;
use lake_record::{
    ApplicationRecord, ApplicationState, AttemptState, QueryRecord, QueryState, ReadKind, StepRecord, StepState,
};

use super::is_settled;
use crate::pages::html::duration;

/// More tables are counted, not named.
const MOST_NAMED: usize = 3;

/// `None` for a step that has ended or commits, and where the record does not say.
pub(super) fn words(record: &ApplicationRecord, step: &StepRecord, now_ms: u64) -> Option<String> {
    if record.summary.is_over() {
        return None;
    }
    if step.state == StepState::Pending {
        return Some(pending(record, step));
    }
    if step.state == StepState::Running { running(record, step, now_ms) } else { None }
}

fn pending(record: &ApplicationRecord, step: &StepRecord) -> String {
    let has_driver = record.summary.state == ApplicationState::Running;
    if has_driver && record.steps.iter().any(|other| other.state == StepState::Failed) {
        return "does not start, because another step has failed".to_owned();
    }
    let tables = step.reads.iter().filter(|read| read.kind == ReadKind::Table && read.name != step.table);
    let names = tables.map(|read| read.name.as_str());
    let open: Vec<&str> = names.filter(|name| record.step(name).is_some_and(|other| !is_settled(other))).collect();
    if !open.is_empty() {
        let named: Vec<&str> = open.iter().copied().take(MOST_NAMED).collect();
        return match open.len() - named.len() {
            0 => format!("waits for {}", named.join(", ")),
            more => format!("waits for {} and {more} more", named.join(", ")),
        };
    }
    match record.summary.waits_for.as_str() {
        _ if has_driver => "waits for the driver, which checks and plans all steps first".to_owned(),
        "" => "waits for a driver".to_owned(),
        reason => format!("waits for {reason}"),
    }
}

fn running(record: &ApplicationRecord, step: &StepRecord, now_ms: u64) -> Option<String> {
    let open: Vec<&QueryRecord> =
        record.queries_of(&step.table).filter(|query| query.state == QueryState::Running).collect();
    if open.is_empty() {
        // The queries of an earlier leader are not on record.
        return (!record.is_partial).then(|| "the driver works on it; it has no query on the workers".to_owned());
    }
    let attempts = open.iter().flat_map(|query| &query.stages).flat_map(|stage| &stage.attempts);
    let under_way = attempts.filter(|attempt| attempt.state == AttemptState::Running);
    let times: Vec<u64> = under_way.map(|attempt| now_ms.saturating_sub(attempt.launched_at_ms)).collect();
    let Some(longest_ms) = times.iter().copied().max() else {
        let is_whole =
            |query: &&QueryRecord| !query.is_attached && query.stages.iter().all(|stage| stage.attempts_left_out == 0);
        return open.iter().all(is_whole).then(|| "waits for cores".to_owned());
    };
    Some(format!("waits for {}, running for up to {}", counted(times.len(), "task"), duration(longest_ms)))
}

#[cfg(test)]
mod tests {
    use lake_record::{ReadRecord, StageRecord};

    use super::*;
    use crate::pages::fixture::{attempt, stage, summary};

    fn step(table: &str, state: StepState, reads: &[&str]) -> StepRecord {
        let read = |name: &&str| ReadRecord { name: (*name).to_owned(), kind: ReadKind::Table, ..Default::default() };
        StepRecord { table: table.to_owned(), state, reads: reads.iter().map(read).collect(), ..Default::default() }
    }

    fn run(state: &str, steps: Vec<StepRecord>) -> ApplicationRecord {
        ApplicationRecord { summary: summary(state), steps, ..ApplicationRecord::default() }
    }

    fn of_last(record: &ApplicationRecord) -> String {
        words(record, record.steps.last().unwrap(), 9_000).unwrap_or_default()
    }

    #[test]
    fn a_pending_step_names_the_steps_that_it_reads_and_that_have_not_ended() {
        let last = step("z", StepState::Pending, &["done", "a", "b", "c", "d", "outside"]);
        let mut steps: Vec<StepRecord> = ["a", "b", "c", "d"].map(|name| step(name, StepState::Running, &[])).to_vec();
        steps.extend([step("done", StepState::Committed, &[]), last]);
        let mut record = run("RUNNING", steps);
        assert_eq!(of_last(&record), "waits for a, b, c and 1 more");
        record.steps[0].state = StepState::Unchanged;
        assert_eq!(of_last(&record), "waits for b, c, d");
        record.steps[1].state = StepState::Failed;
        assert_eq!(of_last(&record), "does not start, because another step has failed");
        record.summary = summary("FAILED");
        assert_eq!(of_last(&record), "");
    }

    #[test]
    fn a_first_step_waits_for_what_its_run_waits_for() {
        let mut record = run("SUBMITTED", vec![step("a", StepState::Pending, &[])]);
        record.summary.waits_for = "its turn".to_owned();
        assert_eq!(of_last(&record), "waits for its turn");
        record.summary.waits_for.clear();
        assert_eq!(of_last(&record), "waits for a driver");
        record.summary.state = ApplicationState::Running;
        assert!(of_last(&record).starts_with("waits for the driver"));
    }

    #[test]
    fn a_running_step_waits_for_its_driver_for_cores_or_for_its_tasks() {
        let mut record = run("RUNNING", vec![step("a", StepState::Running, &[])]);
        assert!(of_last(&record).starts_with("the driver works on it"));
        let stages = vec![StageRecord { attempts_left_out: 0, ..stage(1, Vec::new(), Vec::new()) }];
        let query = QueryRecord { step: "a".to_owned(), state: QueryState::Running, stages, ..Default::default() };
        record.queries = vec![query];
        assert_eq!(of_last(&record), "waits for cores");
        record.queries[0].stages[0].attempts =
            vec![attempt(0, AttemptState::Running), attempt(1, AttemptState::Success)];
        assert_eq!(of_last(&record), "waits for 1 task, running for up to 4.0 s");
    }
}
