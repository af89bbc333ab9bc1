//! From SQL to a logical plan. Pure, but for the tables that a plan looks up.
//!
//! ```text
//! SQL ─► spark_sql ─┬─ Spark's or PostgreSQL's ─► tree ─► resolver ─► unnest ─┬─► LogicalPlan
//!                   └─ lake-engine-version1 ──────────────────────────────────┘
//! ```
//!
//! Data frames arrive as trees. `spark` and `postgres` have the sessions whose plans the resolver makes, with their rules.
//!
//! Never here: what functions compute, stores, where a plan runs.

mod balance;
pub mod cast_nullability;
pub mod collapse;
pub mod conditions;
pub mod join_hints;
pub mod legacy_times;
pub mod long_chains;
pub mod overflow;
pub mod postgres;
pub mod recursion;
pub mod repeated_plans;
pub mod resolver;
pub mod rounding;
pub mod spark;
pub mod spark_sql;
pub mod trees;

pub use lake_engine_functions::{Collation, interval_units, replace_statistic, unwrap_user_type, variant_type};
