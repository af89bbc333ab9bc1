//! The tokens of Spark's SQL and their quoting, for the statements that the gateway answers without the parser. Pure.
//!
//! Never here: what a statement means.

pub mod reader;
pub mod words;
