//! The only way to change the state. Pure, total and infallible: a command that cannot be followed is an event.
//!
//! One file per entity; this one only dispatches.

mod alert;
mod driver;
mod job_owners;
mod schedule;
mod security;
mod step;
mod submission;
mod worker;

#[cfg(test)]
mod tests;

use lake_proto::{ErrorClass, Fault};

use crate::command::{Command, Stamped};
use crate::event::Event;
use crate::state::State;

/// What came of a command, or the one event that says why it was not followed.
type Followed = Result<Vec<Event>, Event>;

/// Follows a command. Every replica does it with the same commands in the same order and so has the same state.
///
/// A command whose index is not above the last one was applied before and is ignored.
pub fn apply(state: &mut State, stamped: Stamped) -> Vec<Event> {
    let Stamped { at_ms, index, command } = stamped;
    if index <= state.applied {
        return vec![Event::Ignored { reason: format!("log entry {index} was applied before") }];
    }
    state.applied = index;
    state.clock_ms = state.clock_ms.max(at_ms);
    let stamp = Stamp { at_ms: state.clock_ms, index };
    let followed = match command {
        Command::Submit(submission) => submission::submit(state, stamp, submission),
        Command::AssignDriver { driver, worker, excuses_worker_loss } => {
            driver::assign(state, stamp, &driver, &worker, excuses_worker_loss)
        }
        Command::DriverStarted { driver, epoch } => driver::started(state, stamp, &driver, epoch),
        Command::PermitCommit { driver, epoch, table, run_number, inputs } => {
            step::permit(state, stamp, &driver, epoch, table, run_number, inputs)
        }
        Command::RecordStep { driver, epoch, step } => step::record(state, &driver, epoch, step),
        Command::DriverFinished { driver, epoch, failure } => driver::finished(state, stamp, &driver, epoch, failure),
        Command::DriverExited { driver, epoch, exit } => driver::exited(state, stamp, &driver, epoch, exit),
        Command::DriverLost { driver, epoch, reason } => driver::lost(state, stamp, &driver, epoch, &reason),
        Command::Kill { app } => driver::kill(state, stamp, &app),
        Command::Pause { app } => driver::change_pause(state, &app, true),
        Command::Resume { app } => driver::change_pause(state, &app, false),
        Command::WorkerRegistered(registration) => worker::registered(state, stamp, registration),
        Command::WorkerBack { worker } => worker::back(state, &worker),
        Command::WorkerLost { worker, reason } => worker::lost(state, stamp, &worker, reason),
        Command::WorkerLeft { worker } => worker::left(state, stamp, &worker),
        Command::Forget { apps } => submission::forget(state, &apps),
        Command::FoundAuthority(authority) => security::found(state, authority),
        Command::ReplaceAuthority { authority, bridge, replaces } => {
            security::replace(state, stamp, authority, bridge, &replaces)
        }
        Command::DropAuthority { generation } => security::drop_former(state, stamp, generation),
        Command::CreateToken(token) => security::create_token(state, stamp, token),
        Command::RevokeToken { id } => security::revoke_token(state, &id),
        Command::Grant { name, place, right } => security::grant(state, name, place, right),
        Command::JoinGrants { warehouse } => Ok(job_owners::join(state, warehouse)),
        Command::TransferJob { job, owner } => job_owners::transfer(state, job, owner),
        Command::RecordAlert(alert) => alert::record(state, alert),
        Command::PutSchedule { plan, next_ms } => schedule::put(state, stamp, plan, next_ms),
        Command::RemoveSchedule { job } => schedule::remove(state, &job),
        Command::PauseSchedule { job } => schedule::pause(state, stamp, &job),
        Command::ResumeSchedule { job, next_ms } => schedule::resume(state, stamp, &job, next_ms),
        Command::Tick { job, turn, shown_ms, next_ms } => schedule::tick(state, stamp, &job, turn, shown_ms, next_ms),
    };
    followed.unwrap_or_else(|event| vec![event])
}

/// When a command happens, for all that it does.
#[derive(Debug, Clone, Copy)]
struct Stamp {
    at_ms: u64,
    index: u64,
}

fn rejected(class: ErrorClass, code: &str, message: impl Into<String>) -> Event {
    Event::Rejected(Fault::new(class, code, message))
}
