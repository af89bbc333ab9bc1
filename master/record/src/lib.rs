//! The one model of an application that pages, API, metrics and history files share. Pure.
//!
//! Rooms: `application` (one submission and its driver's attempts), `step` (one table of the pipeline), `table` (what a
//! Delta table was after a step), `query` (stages, operators and task attempts of one physical plan), `quantile` (many
//! attempts in five numbers), [`stream`] (what keeps running, over time), `time` (where the time of a step went), `file` (the bytes of a history file); how records
//! come about: [`account`] (queries, from the events of a scheduler), `steps` (steps, from three sources), `wire` (reports
//! of workers and drivers); [`history`] (the index of many files), [`table_history`] (one table, as the steps of many
//! applications read and wrote it).
//!
//! What the masters agree on is part of the model as `lake_master_core` declares it. Never here: how anything looks, and
//! where records are kept. Every type decodes from what an older release wrote: fields are added with a default, never
//! renamed.
//!
//! Instants are milliseconds since 1970 in UTC, and 0 is "not yet"; durations are milliseconds; sizes are bytes.

pub mod account;
mod application;
pub mod file;
pub mod history;
mod quantile;
mod query;
mod step;
mod steps;
pub mod stream;
mod table;
pub mod table_history;
mod time;
mod wire;

/// What was submitted, as records have it.
pub use lake_job::Pipeline;
/// What was sent to people.
pub use lake_master_core::alert::Alert;
/// What the masters agree on: a `Step` is on record there, a [`StepRecord`] has all that is known of it.
pub use lake_master_core::step::{Expectation, Step};
pub use lake_master_core::view::{ApplicationSummary, ApplicationView, WorkerView};
/// What drivers report, as records have it.
pub use lake_proto::v1::{ExpectationResult, ProgramAction, ProgramActivity, RowChanges, StepRounds, TableColumn};
pub use lake_proto::{ApplicationState, AttemptState, QueryState, StepState};

pub use application::{ApplicationRecord, DriverAttempt, Origin, ViolatingRows, written_in};
pub use quantile::{Distribution, at_quantile, distribution};
pub use query::{AttemptRecord, AttemptTotals, OperatorMetrics, OperatorRecord, QueryRecord, StageRecord};
pub use step::{ReadKind, ReadRecord, StepRecord};
pub use steps::StepSources;
pub use table::TableRecord;
pub use time::StepTime;
