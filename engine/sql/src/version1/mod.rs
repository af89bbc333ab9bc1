//! What DataFusion's SQL planner needs for right answers, in jobs of version 1 and on the PostgreSQL port. Pure.
//!
//! Never here: Spark's SQL.

mod correlated;
mod subqueries;

pub use self::correlated::Correlated;
pub use self::subqueries::MarkedRows;
