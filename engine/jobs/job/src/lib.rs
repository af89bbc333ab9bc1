//! What a job is, once it was read: a [`Pipeline`] and its names. Pure.
//!
//! The whole engine is compiled again after a change here. Never here: job.toml and its checks (`lake-job-file`), or a parser of
//! SQL (`lake-job-sql`).

#![warn(missing_docs)]
#![cfg_attr(not(test), deny(clippy::indexing_slicing))]

mod as_of;
pub mod backfill;
mod branch;
mod branch_name;
mod code;
mod language;
pub mod location;
pub mod names;
pub mod pattern_syntax;
mod pin_name;
pub mod pipeline;
pub mod properties;
mod select;
mod storage_keys;
mod suggest;
mod time_pattern;

pub use as_of::{AsOf, TIME_RULE};
pub use branch_name::BranchName;
pub use code::Code;
pub use language::{ASK_MODELS, DRIFT, DRIFT_BY_FEATURE, Language, MAX_TYPE_DEPTH, MODELS, PREDICT};
pub use location::{resolve as resolve_location, split_wildcards};
pub use pin_name::PinName;
pub use pipeline::*;
pub use properties::{STATS_COLUMNS, column_names, property_spelling};
pub use select::keep as keep_steps;
pub use suggest::closest;
pub use time_pattern::{TimePattern, strftime};
