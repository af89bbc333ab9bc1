//! The cluster's state machine. Pure.
//!
//! Lives here: what the masters agree on ([`State`]), the only way to change it ([`apply()`]), what the leader derives
//! from it ([`decide()`], [`reconcile()`], [`drained()`]) and what people are shown of it ([`view`]).
//! Never here: async code, clocks, randomness, unordered maps, I/O, log lines. Time arrives inside commands and
//! observations.
//!
//! Four verbs, never mixed: *decide* (leader: state + observed → commands), *apply* (every replica, total and
//! infallible), *reconcile* (leader: desired + observed → effects), *execute* (outside, in `lake-master`).
#![warn(missing_docs)]

pub mod admission;
pub mod alert;
pub mod application;
mod apply;
mod clock;
pub mod codec;
pub mod command;
mod date;
pub mod decide;
pub mod digest;
pub mod drain;
pub mod event;
mod index;
pub mod invariants;
mod liveness;
pub mod observed;
mod placement;
pub mod pools;
pub mod reconcile;
pub mod schedule;
pub mod security;
#[cfg(test)]
mod simulation;
pub mod state;
pub mod step;
pub mod view;
pub mod worker;

pub use alert::{Alert, Alerts};
pub use application::{Application, ApplicationKind, Attempt, DeployMode, Launch, Options, Phase, ProcessEnd};
pub use apply::apply;
pub use command::{Command, Exit, Plan, QueueBound, Registration, Stamped, Submission, When};
pub use decide::decide;
pub use drain::drained;
pub use event::{Event, ScheduleChange};
pub use liveness::silent_workers;
pub use observed::{Observed, ObservedWorker, Timeouts};
pub use reconcile::{Effect, reconcile};
pub use schedule::Schedule;
pub use security::Security;
pub use state::State;
pub use step::Step;
pub use worker::{Worker, WorkerState};

/// Grows when a command gets a field that changes its effect. An older master ignores the field, so a leader sets it only when
/// all masters have this version.
pub const STATE_MACHINE_VERSION: u32 = 1;
