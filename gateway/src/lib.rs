//! A door for clients of PostgreSQL, Arrow Flight SQL and Spark Connect: psql, BI tools, notebooks and drivers read the tables
//! of a warehouse through it. Edge.
//!
//! Rooms: [`config`] (flags, environment, file), `daemon` (the port, clients, start and end), `users` (who may log in)
//! and [`user_command`] (`lake-gateway user …`), `wire` (the protocol), `connection` (one client's session), `interrupts`
//! (what ends a statement early), `variables` and `transaction` (SET and BEGIN), `statement` (what clients send), `catalog`
//! (`pg_catalog` and `information_schema`), `types` (values on the wire), `problem` (refusals), `flight` (Flight SQL),
//! `connect` (Spark Connect), `grpc` (the ports of both), `http` (health and metrics), `pages`
//! (for people with a browser), `iceberg` (a catalogue for its clients), `endpoints` (queries of job.toml over HTTP), `credentials` (names and passwords that are sent),
//! [`program`] (which of them is run).
//! Never here: how a query is planned and run, which is the engine's (`lake_engine::interactive`).

mod apart;
mod catalog;
pub mod config;
mod connect;
mod connection;
mod credentials;
mod daemon;
mod endpoints;
mod flight;
mod grpc;
mod held;
mod http;
mod iceberg;
mod interrupts;
mod pages;
mod problem;
pub mod program;
mod statement;
mod transaction;
mod types;
pub mod user_command;
mod users;
mod variables;
mod wire;

use lake_engine::batches;
