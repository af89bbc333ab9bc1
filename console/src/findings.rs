//! What follows from records, for pages and API alike: where the time of a run went, how it compares with earlier ones,
//! why it was slow, and whether all is well. Pure.
//!
//! Rooms: `time` (waiting apart from working), `comparison` (a run and those before it), `why` (a run by itself), `health`
//! (all jobs and tables), `alerts` (what people get a message for), `rhythm` (when the next run of a job is due),
//! `left` (when a stage is likely to end), `difference` (two texts, line by line).
//!
//! Never here: how it looks, and where records come from.

mod alerts;
mod comparison;
mod difference;
mod health;
mod left;
mod rhythm;
mod streams;
mod time;
mod why;

pub use self::alerts::alerts;
pub use self::comparison::{Comparison, EARLIER, Verdict, compare, usual_ms};
pub(crate) use self::comparison::{is_skipped, rows_out};
pub(crate) use self::difference::{Line, lines};
pub use self::health::{Failure, Health, Late, Observed, TableAge, health};
pub(crate) use self::left::left_ms;
pub use self::streams::{StreamState, StreamStatus};
pub(crate) use self::time::duration;
pub use self::time::{RunTime, keeps_running, took_ms};
pub use self::why::why;
pub(crate) use self::why::work;
