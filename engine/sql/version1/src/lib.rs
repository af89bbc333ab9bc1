//! The SQL of version 1: what DataFusion's planner needs for right answers, in jobs of that version and over Flight SQL. Pure.
//!
//! The dialect is frozen: stored jobs and views rely on its results, so it gets fixes and no features. Its text is parsed in
//! `lake-job-sql`, because a client checks a job without DataFusion. Never here: Spark's SQL or PostgreSQL's.

pub mod byte_texts;
mod correlated;
mod counted_sets;
pub mod doubles;
mod expanded_size;
pub mod local_times;
mod long_unions;
mod nested_coalesce;
pub mod planner;
mod subqueries;
mod table_names;
pub mod templates;
mod time_patterns;
mod titles;
mod using_joins;

pub use self::correlated::Correlated;
pub use self::counted_sets::CountedSets;
pub use self::long_unions::LongUnions;
pub use self::nested_coalesce::NestedCoalesce;
pub use self::subqueries::MarkedRows;
