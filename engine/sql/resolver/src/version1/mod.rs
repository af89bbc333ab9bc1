//! What DataFusion's SQL planner needs for right answers, in jobs of version 1 and over Flight SQL. Pure.
//!
//! Never here: Spark's SQL.

pub mod byte_texts;
mod correlated;
mod counted_sets;
pub mod doubles;
mod expanded_size;
pub mod local_times;
mod long_unions;
mod nested_coalesce;
pub(crate) mod planner;
mod subqueries;
mod using_joins;

pub use self::correlated::Correlated;
pub use self::counted_sets::CountedSets;
pub use self::long_unions::LongUnions;
pub use self::nested_coalesce::NestedCoalesce;
pub use self::subqueries::MarkedRows;
