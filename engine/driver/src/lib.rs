//! The driver: runs a pipeline's steps in the order of what they read, and is the only one that commits. Edge.
//!
//! Rooms: `run` (which step next) with `unchanged` (which ones have nothing to do), `step` (one step from its table to its
//! commit), `query` (the work of a step that is a query) with `inputs` (what its SQL can name), `freshness` (how old that is),
//! `watermark` (which rows are late), `script` (what a script makes of its rows) and `made_from` (whether the rows are there
//! already), `export` (a step that sends its rows elsewhere), `quarantine` (what follows a step's commit), `record` (what is kept
//! of a step), `acknowledge` (what databases may forget after a run), `rounds` (the steps again and again) with `stop` (how that
//! ends), `attached` (under a master) with `lease` (how long it may believe to be the driver) and `settle` (what became of
//! commits whose driver is lost), `local` (alone), `backfill` (whether a run is done), [`dry_run`], [`upgrade`] (what another
//! version of the job gives), [`test()`] (steps with given rows) and [`show`] (the rows of a table).
//!
//! A step reports each event once, to `report`; `log`, `progress` (for the master and the submitter) and `lineage` (for
//! catalogues) take it from there. `spans` stand around the work. `upkeep` keeps the table in order after its step, and `trained`
//! reports a model to a tracking server. `readers` knows which tables are made of which columns of others.
//! `program` runs a PySpark program in the place of steps. `retract` adds the deletes that a query over changes lacks.
//! `connection_limits` holds steps back that would crowd a database. `publish` stages the commits of a run, and publishes them
//! together. `branch` opens the branch of a run. `failed_cast` finds the row that a cast has failed on. `endpoints` plans the
//! endpoints of a job.

// The future of a step holds those of all kinds of sources, and the compiler follows each to see that it is `Send`.
#![recursion_limit = "256"]

mod acknowledge;
mod attached;
mod backfill;
mod branch;
mod connection_limits;
pub mod dry_run;
mod endpoints;
mod export;
mod failed_cast;
mod freshness;
mod inputs;
mod job_tests;
mod lease;
mod lineage;
mod local;
mod log;
mod made_from;
mod other_writers;
mod preflight;
mod program;
mod progress;
mod publish;
mod quarantine;
mod query;
mod readers;
mod record;
mod report;
mod retract;
mod rounds;
mod run;
mod script;
mod sensitive;
mod settle;
pub mod show;
mod spans;
mod step;
mod stop;
mod trained;
mod unchanged;
pub mod upgrade;
mod upkeep;
mod warnings;
mod watermark;

pub use lake_engine_connectors::source::script::Python;
pub use lake_engine_session::runner::Masters;
pub use lake_engine_session::session::Resources;

pub use attached::{DriverArgs, run_attached};
pub use backfill::is_done;
pub use dry_run::{DryRun, DryStep, dry_run, dry_run_with, dry_run_with_endpoints};
pub use endpoints::check_endpoints;
pub use job_tests::{Cell as TestCell, Difference as TestDifference, TestOutcome, TestResult, Tested, test};
pub use local::{run_guarded, run_local};
pub use program::program_directory;
pub use readers::Broken;
pub use show::{Shown, show};
pub use stop::Stop;
pub use upgrade::{Difference, Upgrade, Upgraded, UpgradedStep, Verified, repair, upgrade, verify};

#[cfg(test)]
mod tests;
