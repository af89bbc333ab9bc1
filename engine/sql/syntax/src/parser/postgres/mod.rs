//! The rules in which PostgreSQL's SQL differs from Spark's. Pure.
//!
//! Queries, SELECT, calls and windows are shared, and turn to these rules where [`Parser::is_postgres`](super::Parser) says so.
//! DataFusion's forms are read where PostgreSQL gives their words no other meaning, and so are reserved words as names.

mod constants;
pub(super) mod ctes;
mod data_types;
mod grouping;
mod joins;
mod limits;
mod names;
mod operators;
mod primaries;
mod relations;
mod select;
mod special_forms;
mod strings;
#[cfg(test)]
mod tests;
