//! What the leader proposes: state and what it sees, to commands. Pure.

use lake_proto::{ErrorClass, Fault};

use crate::application::{Application, Attempt, Phase};
use crate::command::Command;
use crate::liveness::{is_silent, lost_workers};
use crate::observed::{Observed, ObservedWorker};
use crate::placement::{self, Place, Waiting};
use crate::pools;
use crate::schedule::unknown;
use crate::state::State;
use crate::worker::Worker;

/// So that what was decided is carried out before more is, however many wait.
const ASSIGNMENTS_AT_ONCE: usize = 64;

/// Losses first, since they free drivers; then assignments for those that wait, and ticks of schedules.
pub fn decide(state: &State, observed: &Observed) -> Vec<Command> {
    let mut commands = lost_workers(state, observed);
    if commands.is_empty() {
        commands = lost_drivers(state, observed);
    }
    if commands.is_empty() {
        commands = assignments(state, observed);
        commands.extend(ticks(state, observed));
    }
    commands
}

/// The command that does with the schedule of a job what people ask: `pause`, `resume`, `run` or `remove`.
///
/// # Errors
/// `not-found` without such a schedule, `conflict` when it is to run and a run of the job is under way, `invalid-job` for
/// another verb.
pub fn change(state: &State, job: &str, verb: &str, now_ms: u64) -> Result<Command, Fault> {
    let schedule = state.schedule(job).ok_or_else(|| unknown(job))?;
    let job = job.to_owned();
    match verb {
        "pause" => Ok(Command::PauseSchedule { job }),
        "resume" => Ok(Command::ResumeSchedule { job, next_ms: schedule.plan.next_tick(now_ms)? }),
        "remove" => Ok(Command::RemoveSchedule { job }),
        "run" => {
            if let Some(earlier) = state.first_run(&job) {
                let message = format!("job '{job}' is under way as {}: run it again when that has ended", earlier.id);
                return Err(Fault::new(ErrorClass::Conflict, "job-under-way", message));
            }
            let clock = schedule.plan.clock().map_err(Fault::internal)?;
            Ok(schedule.tick(Some(clock.shown(now_ms)), schedule.next_ms))
        }
        other => {
            let other: String = other.chars().take(200).collect();
            let message = format!("a schedule knows no '{other}': expected pause, resume, run or remove");
            Err(Fault::new(ErrorClass::InvalidJob, "schedule", message))
        }
    }
}

/// A tick waits while a run of its job is under way.
fn ticks<'a>(state: &'a State, observed: &'a Observed) -> impl Iterator<Item = Command> + 'a {
    let idle = state.schedules().filter(move |schedule| state.first_run(schedule.plan.job_name()).is_none());
    idle.filter_map(move |schedule| schedule.due(observed.now_ms))
}

fn lost_drivers(state: &State, observed: &Observed) -> Vec<Command> {
    let mut commands = Vec::new();
    for application in state.running() {
        let Some(attempt) = application.running() else { continue };
        if let Some(reason) = driver_loss(state, application, attempt, observed) {
            let (driver, epoch) = (application.driver.clone(), attempt.epoch);
            commands.push(Command::DriverLost { driver, epoch, reason });
        }
    }
    commands
}

fn driver_loss(state: &State, application: &Application, attempt: &Attempt, observed: &Observed) -> Option<String> {
    let Some(worker) = &attempt.worker else {
        return silence(application, attempt, observed).or_else(|| hangup(application, observed));
    };
    // A worker that is silent or not attached is judged as a whole. A kill does not wait for that: the driver gets no further
    // permission, and what it was permitted is settled.
    if state.worker(worker).is_some_and(|worker| is_silent(worker, observed)) {
        return attempt.is_killing.then(|| format!("it was killed while {worker} was silent"));
    }
    let seen = observed.workers.get(worker).filter(|seen| seen.is_attached)?;
    if seen.lists(&application.driver, attempt.epoch) {
        // A process that is there and does nothing, for example because it was stopped. One that is to end is ended by
        // its worker, whatever it does.
        let is_expected = attempt.is_started && !attempt.is_killing;
        return is_expected.then(|| silence(application, attempt, observed)).flatten();
    }
    let sign = seen.seen_at_ms(&application.driver, attempt.epoch);
    if attempt.is_killing && sign.is_none() && !attempt.is_started && was_assigned_here(attempt, seen) {
        return Some("it was killed before it was started".to_owned());
    }
    let since_ms = match (sign, attempt.is_started || attempt.is_killing) {
        (Some(at_ms), _) => at_ms,
        (None, true) => seen.attached_at_ms,
        // Never sent in this attachment: reconcile sends it.
        (None, false) => return None,
    };
    // By the time of the report: a worker that cannot hear the leader still sends a few heartbeats without the launch.
    let is_absent = seen.reported_at_ms.saturating_sub(since_ms) > observed.timeouts.driver_ms;
    is_absent.then(|| format!("{worker} does not run it"))
}

fn silence(application: &Application, attempt: &Attempt, observed: &Observed) -> Option<String> {
    let heard_ms = observed.calls.get(&application.driver).copied().unwrap_or(0);
    let since_ms = heard_ms.max(observed.leading_since_ms).max(attempt.assigned_at_ms);
    let is_silent = observed.now_ms.saturating_sub(since_ms) > observed.timeouts.silence_ms;
    is_silent.then(|| format!("it did not call for {} ms", observed.timeouts.silence_ms))
}

fn hangup(application: &Application, observed: &Observed) -> Option<String> {
    let limit_ms = observed.timeouts.hangup_ms;
    let closed_ms = observed.now_ms.saturating_sub(*observed.hangups.get(&application.driver)?);
    (closed_ms > limit_ms).then(|| format!("its connection ended, and it did not call for {limit_ms} ms"))
}

/// Whether the assignment was made while this stream was open, so that no launch of it can be under way unseen.
pub(crate) const fn was_assigned_here(attempt: &Attempt, seen: &ObservedWorker) -> bool {
    attempt.assigned_at_ms >= seen.attached_at_ms
}

fn assignments(state: &State, observed: &Observed) -> Vec<Command> {
    let mut largest_bytes = None;
    for worker in taking(state, observed) {
        largest_bytes = largest_bytes.max(Some(worker.registration.memory_bytes));
    }
    let Some(largest_bytes) = largest_bytes else { return Vec::new() };
    let mut waiting = waiting(state, observed, largest_bytes).peekable();
    if waiting.peek().is_none() {
        return Vec::new();
    }
    let mut commands = Vec::new();
    for (driver, worker) in placement::place(places(state, observed), waiting) {
        // A job with one attempt may have effects that must not be repeated.
        let may_repeat = state.application_of(&driver).is_some_and(|application| application.max_attempts() > 1);
        let excuses_worker_loss = may_repeat && !observed.may_have_older_master;
        commands.push(Command::AssignDriver { driver, worker, excuses_worker_loss });
    }
    commands
}

/// Workers that take drivers.
fn taking<'a>(state: &'a State, observed: &'a Observed) -> impl Iterator<Item = &'a Worker> {
    let attached = observed.workers.iter().filter(|(_, seen)| seen.is_attached && !seen.is_draining);
    let heard = attached.filter(|(_, seen)| !seen.is_silent(observed.now_ms));
    heard.filter_map(|(id, _)| state.worker(id)).filter(|worker| worker.is_alive())
}

fn has_python(worker: &Worker, observed: &Observed) -> bool {
    observed.workers.get(&worker.id).is_some_and(|seen| seen.has_python)
}

fn places(state: &State, observed: &Observed) -> Vec<Place> {
    let place = |worker: &Worker| Place {
        worker: worker.id.clone(),
        memory_bytes: worker.registration.memory_bytes,
        memory_used_bytes: state.memory_used_bytes(&worker.id),
        drivers: state.count_drivers_on(&worker.id),
        has_python: has_python(worker, observed),
        is_excluded: observed.excluded.contains(&worker.id),
    };
    taking(state, observed).map(place).collect()
}

/// Those whose turn may have come, in the order that the pools give. An earlier run of the job goes first, and to its end.
/// A driver that fits no worker even when all are empty is passed over; what waits behind these few is not looked at.
fn waiting(state: &State, observed: &Observed, largest_bytes: u64) -> impl Iterator<Item = Waiting> {
    let now_ms = observed.now_ms;
    let is_due = move |application: &&Application| match &application.phase {
        Phase::Submitted => true,
        Phase::Relaunching { not_before_ms, .. } => now_ms >= *not_before_ms,
        Phase::Running(_) | Phase::Finished(_) | Phase::Failed { .. } | Phase::Killed(_) | Phase::Error { .. } => false,
    };
    let waiting = |application: &Application| Waiting {
        driver: application.driver.clone(),
        memory_bytes: application.driver_memory_bytes(),
        avoid: application.phase.worker().cloned(),
        needs_python: application.runs_program(),
    };
    let with_python = taking(state, observed).filter(|worker| has_python(worker, observed));
    let python_bytes = with_python.map(|worker| worker.registration.memory_bytes).max().unwrap_or(0);
    let fits = move |application: &&Application| {
        !application.runs_program() || application.driver_memory_bytes() <= python_bytes
    };
    let is_ready = move |application: &&Application| is_due(application) && fits(application);
    pools::fair_order(state, &observed.pools, largest_bytes, is_ready, ASSIGNMENTS_AT_ONCE).into_iter().map(waiting)
}

#[cfg(test)]
mod tests;
