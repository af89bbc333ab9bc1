//! From SQL to a logical plan. Pure, but for the tables that a plan looks up.
//!
//! ```text
//! SQL ─► spark_sql ─┬─ Spark's dialect ─► spark ─┬─► DataFusion's planner ─► LogicalPlan
//!                   └─ version 1 ────────────────┘
//! ```
//!
//! Never here: what functions compute, stores, where a plan runs.

pub mod overflow;
pub mod spark;
pub mod spark_sql;
pub mod token_cursor;
mod unnest;
pub mod version1;
