//! The client: a library that talks to the masters ([`Client`]) and the program `lake-submit` ([`program`], [`run`]).
//! Edge.
//!
//! Rooms: [`client`] (calls, retries, following a submission), [`options`] and [`spark`] (the command line and
//! Spark's spelling of it), [`command`] (one file per verb), [`view`] (progress on a terminal and as lines),
//! [`report`] and [`remedy`] (what is printed in the end), [`order`] (of steps), [`engine`] (the only door to the engine,
//! behind the feature `local`, as are `command/init`, `command/sql` and `command/controller`) with [`directory`] (what it spills)
//! and [`signals`] (what ends it). `python` starts a PySpark program, which `command_line` finds.
//! Never here: scheduling, plans, anything a job means.

pub mod client;
mod command;
mod command_line;
mod directory;
mod engine;
pub mod options;
mod order;
pub mod program;
mod python;
pub mod report;
mod signals;
pub mod spark;
mod view;

pub use client::Client;
pub use command::run;
#[cfg(feature = "local")]
pub use command::{BranchOptions, ControllerOptions, InitOptions, SqlOptions, TableOptions, in_shell};
pub use command::{LoginOptions, UpOptions};
pub use lake_job::closest;
pub use lake_proto::remedy;
pub use python::Package;
pub use python::check::{CheckOptions, Judge};
