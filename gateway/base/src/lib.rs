//! What all protocols of the gateway share: configuration, logins, errors and cancellation. Edge.
//!
//! ```text
//! credentials ─► login (users) ─► a session (held) ─► its statement (apart, compute, interrupts) ─► rows, or a problem
//! ```
//!
//! Never here: the messages of a protocol.

pub mod apart;
pub mod branch;
pub mod compute;
pub mod config;
pub mod credentials;
pub mod grpc;
pub mod held;
pub mod interrupts;
pub mod login;
pub mod problem;
pub mod schemas;
mod throttle;
pub mod users;
