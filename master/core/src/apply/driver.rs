//! The life of a driver: assigned, started, ended in one of many ways, relaunched or not. Pure.

use lake_proto::pyspark::PUBLICATION_MARKER;
use lake_proto::{AppId, DriverId, ErrorClass, ErrorCode, Fault, StepState, WorkerId};

use super::{Followed, Stamp, rejected};
use crate::application::{
    Application, ApplicationKind, Attempt, DeployMode, Ended, Phase, ProcessEnd, SETTLING_LAUNCHES, is_drain, killed,
};
use crate::command::Exit;
use crate::event::{Event, ScheduleChange};
use crate::state::State;
use crate::step::Step;
use crate::worker::WorkerState;

/// Wait before a driver that failed (not: was lost) is started again; doubled with each attempt.
const RELAUNCH_DELAY_MS: u64 = 1_000;
/// The same where something was unavailable: with the time that a driver itself tries, three launches outlast a store
/// that is away for a minute. See docs/operations.md.
const UNAVAILABLE_DELAY_MS: u64 = 5_000;
const MAX_RELAUNCH_DELAY_MS: u64 = 30_000;
/// What another launch would only repeat, whatever its class says: a query that took its workers down would take down
/// more, and a run that has used up its time has none left.
const NOT_AGAIN: [ErrorCode; 2] = [ErrorCode::WorkerLosses, ErrorCode::Timeout];

/// Why an attempt is over.
enum Cause {
    /// The driver or its exit code named a failure.
    Failed(Fault),
    /// The process or its worker is gone, without a word.
    Lost(Fault),
    /// It never ran.
    NotStarted(Fault),
}

pub(super) fn assign(
    state: &mut State,
    stamp: Stamp,
    driver: &DriverId,
    worker: &WorkerId,
    excuses_worker_loss: bool,
) -> Followed {
    let refused = |message: String| rejected(ErrorClass::Conflict, "not-assignable", message);
    let app = of_driver(state, driver)?.id.clone();
    let key = state.applications.get(&app).map(Application::queue_key);
    if let Some(earlier) = key.and_then(|key| state.first_run(key)).filter(|earlier| earlier.id != app) {
        return Err(refused(format!("{driver} waits for {}, an earlier run of the same job", earlier.id)));
    }
    let used = state.memory_used_bytes(worker);
    let Some(place) = state.workers.get(worker).filter(|place| place.is_alive()) else {
        return Err(refused(format!("{worker} is not alive, so {driver} cannot be placed on it")));
    };
    let free = place.registration.memory_bytes.saturating_sub(used);
    let application = of_driver(state, driver)?;
    if !application.is_waiting() {
        return Err(refused(format!("{driver} is {}, not waiting", application.phase.state())));
    }
    if application.driver_memory_bytes() > free {
        let wanted = application.driver_memory_bytes();
        return Err(refused(format!("{driver} needs {wanted} bytes of memory, {worker} has {free} left")));
    }
    application.attempt = application.attempt.saturating_add(1);
    application.launch(stamp.index, Some(worker.clone()), stamp.at_ms);
    let attempt = Attempt {
        epoch: stamp.index,
        worker: Some(worker.clone()),
        assigned_at_ms: stamp.at_ms,
        is_started: false,
        is_killing: false,
        excuses_worker_loss,
        relaunch_reason: application.phase.relaunch_reason().cloned(),
    };
    state.enter(&app, Phase::Running(attempt));
    Ok(vec![Event::DriverAssigned { app, worker: worker.clone(), epoch: stamp.index }])
}

pub(super) fn started(state: &mut State, stamp: Stamp, driver: &DriverId, epoch: u64) -> Followed {
    let (application, attempt) = current(state, driver, epoch)?;
    if attempt.is_started {
        return Err(Event::Ignored { reason: format!("{driver} is known to have started") });
    }
    application.started_at_ms.get_or_insert(stamp.at_ms);
    let app = application.id.clone();
    state.enter(&app, Phase::Running(Attempt { is_started: true, ..attempt }));
    Ok(vec![Event::DriverStarted { app }])
}

/// The driver's own word. Success counts even when it was being killed: everything is committed. A repeat by the
/// attempt that ended last changes nothing.
pub(super) fn finished(
    state: &mut State,
    stamp: Stamp,
    driver: &DriverId,
    epoch: u64,
    failure: Option<Fault>,
) -> Followed {
    let application = of_driver(state, driver)?;
    if application.running().is_none() && epoch != 0 && application.phase.epoch() == epoch {
        // The answer to the first report was lost, or the worker's news of the exit came first.
        return Err(late(driver, epoch));
    }
    let attempt = application.check_epoch(epoch).map_err(Event::Rejected)?.clone();
    let app = application.id.clone();
    let mut events = Vec::new();
    if let Some(fault) = failure {
        attempt_over(state, stamp, &app, attempt, Cause::Failed(fault), &mut events);
        return Ok(events);
    }
    application.launch_ended(epoch, stamp.at_ms, None);
    let ended = Ended { at_ms: stamp.at_ms, worker: attempt.worker, epoch };
    let phase = match application.ending.clone() {
        Some(fault) => ended_with(ended, fault),
        None => Phase::Finished(ended),
    };
    end(state, &app, phase, &mut events);
    Ok(events)
}

/// The process is gone. News of an attempt that is over already changes nothing.
pub(super) fn exited(state: &mut State, stamp: Stamp, driver: &DriverId, epoch: u64, exit: Exit) -> Followed {
    let end = ProcessEnd { code: exit.code, signal: exit.signal };
    let is_news = of_driver(state, driver).is_ok_and(|application| application.process_ended(epoch, end));
    let (application, attempt) = match current(state, driver, epoch) {
        // The driver said itself that it was over, before its process was.
        Err(_) if is_news => return Ok(vec![exit_recorded(driver, epoch, end)]),
        found => found?,
    };
    let app = application.id.clone();
    let cause = cause_of_exit(driver, &attempt, exit);
    let mut events = Vec::new();
    attempt_over(state, stamp, &app, attempt, cause, &mut events);
    Ok(events)
}

pub(super) fn lost(state: &mut State, stamp: Stamp, driver: &DriverId, epoch: u64, reason: &str) -> Followed {
    let (application, attempt) = current(state, driver, epoch)?;
    let app = application.id.clone();
    let fault = Fault::new(ErrorClass::Unavailable, "driver-lost", format!("{driver} was lost: {reason}"));
    let mut events = Vec::new();
    attempt_over(state, stamp, &app, attempt, Cause::Lost(fault), &mut events);
    Ok(events)
}

/// A waiting application ends at once, unless an attempt of it may have committed something: a driver settles that
/// first. A running one ends when its driver is gone.
pub(super) fn kill(state: &mut State, stamp: Stamp, app: &AppId) -> Followed {
    let Some(application) = state.applications.get_mut(app) else {
        return Err(rejected(ErrorClass::NotFound, "no-such-application", format!("{app} is not known")));
    };
    if application.ending.is_some() {
        return Err(Event::Ignored { reason: format!("{app} is ending already") });
    }
    let mut events = Vec::new();
    match &mut application.phase {
        Phase::Submitted | Phase::Relaunching { .. } => {
            let ended = Ended {
                at_ms: stamp.at_ms,
                worker: application.phase.worker().cloned(),
                epoch: application.phase.epoch(),
            };
            let used = application.counted_attempts();
            settle_and_end(state, app, Phase::Killed(ended), used, &mut events);
        }
        Phase::Running(attempt) => {
            if attempt.is_killing {
                return Err(Event::Ignored { reason: format!("{app} is being killed already") });
            }
            attempt.is_killing = true;
            events.push(Event::Killing { app: app.clone() });
        }
        Phase::Finished(_) | Phase::Failed { .. } | Phase::Killed(_) | Phase::Error { .. } => {
            return Err(Event::Ignored { reason: format!("{app} is {} already", application.phase.state()) });
        }
    }
    Ok(events)
}

/// Each driver of the application learns it, also one that is launched later.
pub(super) fn change_pause(state: &mut State, app: &AppId, is_paused: bool) -> Followed {
    let Some(application) = state.applications.get_mut(app) else {
        return Err(rejected(ErrorClass::NotFound, "no-such-application", format!("{app} is not known")));
    };
    if application.phase.ended().is_some() {
        let message = format!("{app} is {} already: submit the job again", application.phase.state());
        return Err(rejected(ErrorClass::Conflict, "application-ended", message));
    }
    if application.is_paused == is_paused {
        let how = if is_paused { "is paused" } else { "is not paused" };
        return Err(Event::Ignored { reason: format!("{app} {how} already") });
    }
    application.is_paused = is_paused;
    Ok(vec![Event::PauseChanged { app: app.clone(), is_paused }])
}

/// The drivers of a worker that is gone.
pub(super) fn worker_lost(state: &mut State, stamp: Stamp, worker: &WorkerId, reason: &str, events: &mut Vec<Event>) {
    let mut lost: Vec<(AppId, DriverId, Attempt)> = Vec::new();
    for application in state.drivers_on(worker) {
        if let Some(attempt) = application.running() {
            lost.push((application.id.clone(), application.driver.clone(), attempt.clone()));
        }
    }
    let has_left = state.worker(worker).is_some_and(|gone| matches!(gone.state, WorkerState::Decommissioned { .. }));
    for (app, driver, attempt) in lost {
        let message = format!("{driver} was lost with {worker}: {reason}");
        let code =
            if has_left && attempt.excuses_worker_loss { ErrorCode::WorkerStopping } else { ErrorCode::WorkerLost };
        let fault = Fault::new(ErrorClass::Unavailable, code, message);
        attempt_over(state, stamp, &app, attempt, Cause::Lost(fault), events);
    }
}

impl Cause {
    const fn fault(&self) -> &Fault {
        match self {
            Self::Failed(fault) | Self::Lost(fault) | Self::NotStarted(fault) => fault,
        }
    }
}

/// The relaunch rule, in one place.
fn attempt_over(state: &mut State, stamp: Stamp, app: &AppId, attempt: Attempt, cause: Cause, events: &mut Vec<Event>) {
    let Some(application) = state.applications.get_mut(app) else { return };
    let ended = Ended { at_ms: stamp.at_ms, worker: attempt.worker.clone(), epoch: attempt.epoch };
    if application.options.kind == ApplicationKind::Session && !attempt.is_killing {
        // Its process has gone, as it does when nobody asks any more.
        application.launch_ended(attempt.epoch, stamp.at_ms, None);
        end(state, app, Phase::Finished(ended), events);
        return;
    }
    let why = if attempt.is_killing { killed() } else { cause.fault().clone() };
    application.launch_ended(attempt.epoch, stamp.at_ms, Some(why));
    let used = if attempt.excuses_worker_loss { application.counted_attempts() } else { application.attempt };
    if attempt.is_killing {
        settle_and_end(state, app, Phase::Killed(ended), used, events);
        return;
    }
    let may_retry = match &cause {
        Cause::Lost(_) => true,
        Cause::Failed(fault) | Cause::NotStarted(fault) => {
            fault.class.is_retryable() && !NOT_AGAIN.contains(&fault.kind())
        }
    };
    let has_attempts = match &application.ending {
        None => may_relaunch(application, used),
        Some(_) => application.unsettled().next().is_some() && may_settle(application, used),
    };
    if may_retry && has_attempts {
        let delay_ms = match &cause {
            Cause::Lost(_) => 0,
            Cause::Failed(fault) if attempt.excuses_worker_loss && is_drain(fault) => 0,
            Cause::Failed(fault) | Cause::NotStarted(fault) => relaunch_delay_ms(fault.class, used),
        };
        let (Cause::Lost(fault) | Cause::Failed(fault) | Cause::NotStarted(fault)) = cause;
        let phase = Phase::Relaunching {
            fault: fault.clone(),
            since_ms: stamp.at_ms,
            not_before_ms: stamp.at_ms.saturating_add(delay_ms),
            last_worker: attempt.worker,
            last_epoch: attempt.epoch,
        };
        state.enter(app, phase);
        events.push(Event::Relaunching { app: app.clone(), fault });
        return;
    }
    if let Some(verdict) = application.ending.clone() {
        // This driver was only to settle. It has, or nobody is left that could.
        end(state, app, ended_with(ended, verdict), events);
        return;
    }
    let phase = match cause {
        Cause::Failed(fault) if fault.class == ErrorClass::Cancelled => Phase::Killed(ended),
        Cause::Failed(fault) | Cause::Lost(fault) => Phase::Failed { ended, fault },
        Cause::NotStarted(fault) => Phase::Error { ended, fault },
    };
    settle_and_end(state, app, phase, used, events);
}

/// Ends an application in `phase`. When an attempt of it was permitted to commit a step that is not on record, another
/// driver first finds out what came of it, and sees to it that no attempt commits it later. `used` attempts count so far.
fn settle_and_end(state: &mut State, app: &AppId, phase: Phase, used: u32, events: &mut Vec<Event>) {
    let Some(application) = state.applications.get_mut(app) else { return };
    let must_settle = application.unsettled().next().is_some() && may_settle(application, used);
    let (Some(ended), Some(fault), true) = (phase.ended().cloned(), phase.fault(), must_settle) else {
        return end(state, app, phase, events);
    };
    application.ending = Some(fault.clone());
    let settling = Phase::Relaunching {
        fault: fault.clone(),
        since_ms: ended.at_ms,
        not_before_ms: ended.at_ms,
        last_worker: ended.worker,
        last_epoch: ended.epoch,
    };
    state.enter(app, settling);
    events.push(Event::Relaunching { app: app.clone(), fault });
}

/// The last phase of an application that a driver was to settle before it ended with `verdict`.
fn ended_with(ended: Ended, verdict: Fault) -> Phase {
    if verdict.class == ErrorClass::Cancelled { Phase::Killed(ended) } else { Phase::Failed { ended, fault: verdict } }
}

fn may_relaunch(application: &Application, used: u32) -> bool {
    has_place(application) && application.options.supervise && used < application.max_attempts()
}

fn may_settle(application: &Application, used: u32) -> bool {
    has_place(application) && used < application.max_attempts().saturating_add(SETTLING_LAUNCHES)
}

const fn has_place(application: &Application) -> bool {
    match application.options.deploy_mode {
        DeployMode::Cluster => true,
        // The submitter was the driver: nobody else can start it.
        DeployMode::Client => false,
    }
}

pub(super) fn relaunch_delay_ms(class: ErrorClass, attempt: u32) -> u64 {
    let first_ms = if class == ErrorClass::Unavailable { UNAVAILABLE_DELAY_MS } else { RELAUNCH_DELAY_MS };
    let doublings = attempt.saturating_sub(1).min(16);
    first_ms.saturating_mul(1 << doublings).min(MAX_RELAUNCH_DELAY_MS)
}

fn end(state: &mut State, app: &AppId, phase: Phase, events: &mut Vec<Event>) {
    let Some(application) = state.applications.get_mut(app) else { return };
    let unknown: Vec<String> = application.unsettled().cloned().collect();
    for table in unknown {
        let step = Step { table: table.clone(), outcome: StepState::Unknown, ..Step::default() };
        application.steps.insert(table, step);
    }
    let phase = after_publication(application, phase);
    application.permits.clear();
    application.ending = None;
    events.push(Event::Ended { app: app.clone(), state: phase.state(), fault: phase.fault() });
    for job in state.enter(app, phase) {
        events.push(Event::ScheduleChanged { job, change: ScheduleChange::Circled });
    }
    state.retire(app, events);
}

/// A failed run is repeated, which doubles the appends of a program whose branch is published. So that publication decides how its
/// run ends, whatever became of its driver afterwards.
fn after_publication(application: &Application, phase: Phase) -> Phase {
    let publication = application
        .steps
        .values()
        .filter(|step| step.outcome != StepState::Fenced)
        .find_map(|step| Some((step.table.strip_prefix(PUBLICATION_MARKER)?, &step.outcome)));
    match (publication, phase.ended().cloned()) {
        (Some((_, StepState::Committed)), Some(ended)) => Phase::Finished(ended),
        (Some((branch, StepState::Unknown)), Some(ended)) => {
            let cause = phase.fault().map(|fault| fault.message).unwrap_or_default();
            let remedy = format!("'lake branch publish {branch}'");
            let message = match cause.contains(&remedy) {
                true => cause,
                false => {
                    format!("{cause}; the run may be published: do not repeat it before {remedy} has finished that")
                }
            };
            Phase::Failed { ended, fault: Fault::new(ErrorClass::DataQuality, "publish-in-doubt", message) }
        }
        _ => phase,
    }
}

fn cause_of_exit(driver: &DriverId, attempt: &Attempt, exit: Exit) -> Cause {
    if let Some(fault) = exit.fault {
        return if attempt.is_started { Cause::Failed(fault) } else { Cause::NotStarted(fault) };
    }
    let Some(code) = exit.code else {
        let message = format!("{driver} was ended by signal {} before it reported its end", exit.signal);
        return Cause::Lost(Fault::new(ErrorClass::Unavailable, "driver-lost", message));
    };
    let class = ErrorClass::from_exit_code(code).unwrap_or(ErrorClass::Internal);
    let message = format!(
        "{driver} exited with code {code} before it reported its end; its log (lake submit --logs {driver}) has the cause"
    );
    Cause::Failed(Fault::new(class, "driver-exited", message))
}

/// The application of a driver.
pub(super) fn of_driver<'a>(state: &'a mut State, driver: &DriverId) -> Result<&'a mut Application, Event> {
    let unknown = || rejected(ErrorClass::NotFound, "no-such-driver", format!("{driver} is not known"));
    let app = state.by_driver.get(driver).ok_or_else(unknown)?;
    state.applications.get_mut(app).ok_or_else(unknown)
}

fn current<'a>(state: &'a mut State, driver: &DriverId, epoch: u64) -> Result<(&'a mut Application, Attempt), Event> {
    let application = of_driver(state, driver).map_err(|_| late(driver, epoch))?;
    let attempt = application.check_epoch(epoch).map_err(|_| late(driver, epoch))?.clone();
    Ok((application, attempt))
}

fn exit_recorded(driver: &DriverId, epoch: u64, end: ProcessEnd) -> Event {
    Event::DriverExitRecorded { driver: driver.clone(), epoch, code: end.code, signal: end.signal }
}

fn late(driver: &DriverId, epoch: u64) -> Event {
    Event::Ignored { reason: format!("{driver} of epoch {epoch} is over already") }
}
