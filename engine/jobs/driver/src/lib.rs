//! The driver: runs a pipeline's steps in the order of what they read, and commits them. Edge.
//!
//! Each layer uses only those below it.
//!
//! | layer | has |
//! |---|---|
//! | `commands` | a run under a master or alone, a dry run, tests, an upgrade |
//! | `program` | a PySpark program in the place of steps, and the publication of its tables |
//! | `schedule` | the order of steps, their publication, rounds |
//! | `step` | one step from its table to its commit |
//! | `run` | what the steps of a run share |
//! | `log`, `report` | log lines, progress, records and lineage of steps |
//! | `inputs` | the tables and sources that the SQL of a step can name |

// The future of a step holds those of all kinds of sources, and the compiler follows each to see that it is `Send`.
#![recursion_limit = "256"]

mod commands;
mod inputs;
mod log;
mod program;
mod report;
mod run;
mod schedule;
mod step;

pub use lake_engine_connectors::source::script::Python;
pub use lake_engine_session::runner::Masters;
pub use lake_engine_session::session::Resources;

pub use commands::attached::{DriverArgs, run_attached};
pub use commands::backfill::is_done;
pub use commands::dry_run::{DryRun, DryStep, dry_run, dry_run_with, dry_run_with_endpoints};
pub use commands::endpoints::check_endpoints;
pub use commands::job_tests::{Cell as TestCell, Difference as TestDifference, TestOutcome, TestResult, Tested, test};
pub use commands::local::{run_guarded, run_local};
pub use commands::program::run_program_locally;
pub use commands::show::{Shown, show};
pub use commands::upgrade::{Difference, Upgrade, Upgraded, UpgradedStep, Verified, repair, upgrade, verify};
pub use program::{LocalProgram, program_directory};
pub use report::readers::Broken;
pub use schedule::stop::Stop;

#[cfg(test)]
mod tests;
