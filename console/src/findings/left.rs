//! How long a stage is likely to run still. Pure.

use lake_record::{AttemptState, StageRecord, distribution};

/// The time until its last task ends, if the tasks that are left take as long as those that are done, and as many run at once
/// as now. `None` before a task is done, and while none runs.
pub(crate) fn left_ms(stage: &StageRecord, now_ms: u64) -> Option<u64> {
    let elapsed = |state: AttemptState| {
        let attempts = stage.attempts.iter().filter(move |attempt| attempt.state == state);
        attempts.map(move |attempt| attempt.elapsed_ms(now_ms))
    };
    let done = distribution(elapsed(AttemptState::Success));
    let at_once = u64::try_from(elapsed(AttemptState::Running).count()).unwrap_or(u64::MAX);
    if done.max == 0 || at_once == 0 {
        return None;
    }
    let running_ms =
        elapsed(AttemptState::Running).map(|ms| done.median.saturating_sub(ms)).fold(0, u64::saturating_add);
    let waiting = u64::from(stage.tasks.saturating_sub(stage.tasks_done)).saturating_sub(at_once);
    Some(waiting.saturating_mul(done.median).saturating_add(running_ms) / at_once)
}

#[cfg(test)]
mod tests {
    use lake_record::AttemptRecord;

    use super::*;

    #[test]
    fn tasks_that_are_left_are_expected_to_take_as_long_as_the_others() {
        let attempt = |state, launched_at_ms, ended_at_ms| AttemptRecord {
            state,
            launched_at_ms,
            ended_at_ms,
            ..AttemptRecord::default()
        };
        let mut stage = StageRecord { tasks: 8, tasks_done: 2, ..StageRecord::default() };
        let running = attempt(AttemptState::Running, 10_000, 0);
        stage.attempts = vec![running.clone(), running];
        assert_eq!(left_ms(&stage, 13_000), None, "no task is done");
        let done = attempt(AttemptState::Success, 0, 10_000);
        stage.attempts.extend([done.clone(), done]);
        // Both have 7 seconds left, and then two more rounds of two tasks follow.
        assert_eq!(left_ms(&stage, 13_000), Some(27_000));
        stage.attempts.retain(|attempt| attempt.state == AttemptState::Success);
        assert_eq!(left_ms(&stage, 13_000), None, "none runs");
    }
}
