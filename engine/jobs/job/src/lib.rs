//! What a job is, once it was read: a [`Pipeline`], its names and its SQL. Pure.
//!
//! Never here: the format job.toml and its checks. They are in `lake-job-file`, so that a change to them does not compile the
//! engine again.

#![warn(missing_docs)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod as_of;
mod branch;
mod branch_name;
mod code;
mod endpoint_step;
pub mod location;
pub mod names;
pub mod pattern_syntax;
mod pin_name;
pub mod pipeline;
pub mod properties;
pub mod script;
mod select;
pub mod sql;
mod storage_keys;
mod suggest;
mod time_pattern;

pub use as_of::{AsOf, TIME_RULE};
pub use branch_name::BranchName;
pub use code::Code;
pub use lake_syntax as syntax;
pub use location::{resolve as resolve_location, split_wildcards};
pub use pin_name::PinName;
pub use pipeline::*;
pub use properties::{STATS_COLUMNS, check_property, column_names, property_spelling};
pub use select::keep as keep_steps;
pub use sql::{
    ASK_MODELS, DRIFT, DRIFT_BY_FEATURE, EVERY_COLUMN, EVOLVING_MERGE, Language, MAKE_ROWS, MAX_TYPE_DEPTH,
    MAX_UNBALANCED_LINKS, PREDICT, Unnamed, as_of, check_depth, check_query, drop_doubled_quotes, older, parse_rest,
    parse_statement, parser_error, reassociate, spark_expression, spark_query, statement_parser, stream_of, streamed,
    tokens, unchained, unnamed_columns, unnamed_columns_of, walk, with_older,
};
pub use suggest::closest;
pub use time_pattern::{TimePattern, strftime};
