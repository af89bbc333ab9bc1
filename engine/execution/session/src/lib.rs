//! Assembles the crates below into sessions, and runs their plans. Edge.
//!
//! ```text
//! session ─► planning (join_order) ─► runner ─┬─ in this process ───────────────────┬─► operators ─► rows
//!                                             └─ codec ─► master ─► codec, functions ┘
//! ```
//!
//! Never here: names of tables, write modes, steps.

mod checkpoints;
pub mod codec;
pub mod column_lineage;
pub mod effects;
pub mod functions;
mod join_order;
pub mod leakproof;
pub mod operators;
pub mod partition_order;
pub mod partition_settings;
pub mod planning;
pub mod program_lineage;
mod python_filters;
pub mod repeatable;
pub mod row_files;
pub mod runner;
pub mod scan_location;
pub mod security_barrier;
pub mod sensitive;
pub mod session;
pub mod subplan_exec;
#[cfg(test)]
mod tests;
pub mod unread;
pub mod upsert_guard;
mod worker_cores;
