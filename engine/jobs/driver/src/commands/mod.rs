//! What a driver is started for: a run under a master or alone, a dry run, tests, an upgrade. Edge.

pub(crate) mod attached;
pub(crate) mod backfill;
pub(crate) mod branch;
pub(crate) mod dry_run;
pub(crate) mod endpoints;
pub(crate) mod job_tests;
pub(crate) mod lease;
pub(crate) mod local;
pub(crate) mod program;
pub(crate) mod settle;
pub(crate) mod show;
pub(crate) mod upgrade;
