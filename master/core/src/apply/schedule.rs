//! Schedules and their ticks. Pure.

use std::collections::BTreeSet;

use lake_proto::ErrorClass;

use super::{Followed, Stamp, rejected, submission};
use crate::command::{Plan, When};
use crate::event::{Event, ScheduleChange};
use crate::schedule::{Causes, MAX_SCHEDULED_BYTES, MAX_SCHEDULES, Schedule};
use crate::state::State;

/// What another plan of the same job has is kept: that it is paused, its last run, and, where it runs at the same time as
/// before, a tick that has come and has no run yet.
pub(super) fn put(state: &mut State, stamp: Stamp, plan: Plan, next_ms: Option<u64>) -> Followed {
    super::job_owners::check(state, &plan.job)?;
    check(state, &plan)?;
    let job = plan.job_name().to_owned();
    let turn = stamp.index;
    let new = Schedule {
        plan,
        turn,
        next_ms,
        finished: BTreeSet::new(),
        is_paused: false,
        last: None,
        took_ms: Vec::new(),
        causes: Causes::new(),
        last_causes: Causes::new(),
    };
    let schedule = match state.schedules.remove(&job) {
        None => new,
        Some(known) if known.plan.when == new.plan.when && known.plan.time_zone == new.plan.time_zone => {
            Schedule { plan: new.plan, turn, ..known }
        }
        Some(known) => Schedule { is_paused: known.is_paused, last: known.last, took_ms: known.took_ms, ..new },
    };
    state.schedules.insert(job.clone(), schedule);
    changed(&job, ScheduleChange::Registered)
}

fn check(state: &State, plan: &Plan) -> Result<(), Event> {
    let job = plan.job_name();
    let owner = state.schedules.get(job).and_then(|known| known.plan.job.submitter.as_deref());
    let submitter = plan.job.submitter.as_deref();
    let is_owner = |owner| submitter.is_some_and(|submitter| state.security.have_one_owner(owner, submitter));
    if owner.is_some_and(|owner| !is_owner(owner)) {
        let message = format!(
            "another token has registered the schedule of job '{job}': use that one or one with its name, or have an \
             administrator remove the schedule with --unschedule"
        );
        return Err(rejected(ErrorClass::Denied, "schedule-owner", message));
    }
    if let When::After(jobs) = &plan.when
        && leads_to(state, jobs, job)
    {
        let message = format!("job '{job}' would start itself again, through the jobs that it runs after");
        return Err(rejected(ErrorClass::InvalidJob, "schedule-cycle", message));
    }
    let others = state.schedules().filter(|schedule| schedule.plan.job_name() != job);
    let (count, bytes) = others.fold((1, plan.job.pipeline.len()), |(count, bytes), other| {
        (count + 1, bytes.saturating_add(other.plan.job.pipeline.len()))
    });
    if count > MAX_SCHEDULES || bytes > MAX_SCHEDULED_BYTES {
        let message = format!(
            "the cluster keeps {MAX_SCHEDULES} schedules at most, whose jobs have {} MiB together; remove those that are not \
             used with --unschedule",
            MAX_SCHEDULED_BYTES >> 20
        );
        return Err(rejected(ErrorClass::Resource, "too-many-schedules", message));
    }
    Ok(())
}

/// Whether one of `jobs` is `job`, or runs after it, directly or through others.
fn leads_to(state: &State, jobs: &BTreeSet<String>, job: &str) -> bool {
    let mut open: Vec<&String> = jobs.iter().collect();
    let mut seen = BTreeSet::new();
    while let Some(next) = open.pop() {
        if next == job {
            return true;
        }
        if seen.insert(next)
            && let Some(When::After(earlier)) = state.schedules.get(next).map(|schedule| &schedule.plan.when)
        {
            open.extend(earlier);
        }
    }
    false
}

pub(super) fn remove(state: &mut State, job: &str) -> Followed {
    match state.schedules.remove(job) {
        Some(_) => changed(job, ScheduleChange::Removed),
        None => Err(nothing(job)),
    }
}

pub(super) fn pause(state: &mut State, stamp: Stamp, job: &str) -> Followed {
    let schedule = state.schedules.get_mut(job).filter(|schedule| !schedule.is_paused).ok_or_else(|| nothing(job))?;
    (schedule.is_paused, schedule.turn) = (true, stamp.index);
    changed(job, ScheduleChange::Paused)
}

/// What came while it was paused is over.
pub(super) fn resume(state: &mut State, stamp: Stamp, job: &str, next_ms: Option<u64>) -> Followed {
    let schedule = state.schedules.get_mut(job).filter(|schedule| schedule.is_paused).ok_or_else(|| nothing(job))?;
    (schedule.is_paused, schedule.turn, schedule.next_ms) = (false, stamp.index, next_ms);
    schedule.finished.clear();
    schedule.causes.clear();
    changed(job, ScheduleChange::Resumed)
}

/// A tick that another leader has seen, too, or that was decided before a change, does nothing.
pub(super) fn tick(
    state: &mut State,
    stamp: Stamp,
    job: &str,
    turn: u64,
    shown_ms: Option<u64>,
    next_ms: Option<u64>,
) -> Followed {
    let schedule = state.schedules.get(job).filter(|schedule| schedule.turn == turn).ok_or_else(|| nothing(job))?;
    let run = shown_ms.map(|shown_ms| schedule.run(stamp.index, shown_ms)).transpose();
    let run = run.map_err(|error| Event::Ignored { reason: error.to_string() })?;
    let events = match run {
        None => changed(job, ScheduleChange::Skipped)?,
        // It stays due, and the next tick has another id.
        Some(run) => submission::submit(state, stamp, run)
            .map_err(|event| Event::Ignored { reason: format!("the run of a tick was not taken: {event:?}") })?,
    };
    if let Some(schedule) = state.schedules.get_mut(job) {
        (schedule.turn, schedule.next_ms) = (stamp.index, next_ms);
        let mut causes = Causes::new();
        if schedule.is_ready() {
            schedule.finished.clear();
            causes = std::mem::take(&mut schedule.causes);
        }
        if let Some(Event::Submitted { app, .. }) = events.first() {
            (schedule.last, schedule.last_causes) = (Some(app.clone()), causes);
        }
    }
    Ok(events)
}

fn changed(job: &str, change: ScheduleChange) -> Followed {
    Ok(vec![Event::ScheduleChanged { job: job.to_owned(), change }])
}

fn nothing(job: &str) -> Event {
    Event::Ignored { reason: format!("the schedule of job '{job}' is gone, or as it should be") }
}
