//! The master daemon: accepts submissions, keeps them in a replicated log, places drivers, hosts the scheduler, shows
//! it all.
//!
//! Lives here: the leader loop, effects, gRPC services, pages, APIs, records of applications and their history, how the
//! cluster is used, alerts, logs that workers send, the program. Never here: what commands mean (`lake-master-core`), plans and
//! tasks (`lake-scheduler`). Edge.
#![warn(missing_docs)]

mod alerts;
mod at_leader;
mod audit;
mod beginning;
mod code_replication;
mod code_store;
pub mod config;
mod confirmation;
mod effects;
mod fresh;
mod gate;
mod gateway;
mod history;
mod keeper;
mod leader;
mod leadership;
mod liveness;
mod log_collector;
mod master;
pub mod operate;
mod pipelines;
pub mod program;
mod program_store;
mod progress;
mod query_streams;
mod records;
mod replicator;
mod rest;
mod rotation;
mod rpc;
mod samples;
mod security;
mod server;
mod utilisation;
mod web;
mod worker_logs;

pub use server::{Server, start};
