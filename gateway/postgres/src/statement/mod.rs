//! What clients send, before anything is planned. Pure.
//!
//! Rooms: [`pieces`] (the statements of a message), [`place`] (where in the text something stands), [`words`] (tokens one by
//! one), [`commands`] (what concerns the connection alone, such as SET and BEGIN), [`cursors`], [`copy`], [`query`] (SQL as
//! the engine takes it), [`rewrite`] and [`catalog_rules`] (what PostgreSQL writes otherwise), [`naming`] (columns without a
//! name), [`integers`] (the types of whole numbers in an answer), [`patterns`] (those of `to_char`), [`settings`] (calls of
//! `set_config`), [`search_path`] (tables without a schema), [`long_numbers`] (those that a double would change),
//! [`alike_aggregates`] (those that differ only in casts), [`numerics`] (decimal parameters in arithmetic), [`row_lookups`]
//! (`IN` with several columns).

pub(crate) mod alike_aggregates;
pub(crate) mod catalog_rules;
pub(crate) mod commands;
pub(crate) mod copy;
pub(crate) mod cursors;
pub(crate) mod integers;
pub(crate) mod long_numbers;
pub(crate) mod naming;
pub(crate) mod numerics;
pub(crate) mod patterns;
pub mod pieces;
pub(crate) mod place;
pub(crate) mod query;
pub(crate) mod rewrite;
pub(crate) mod row_lookups;
pub(crate) mod search_path;
pub(crate) mod settings;
pub(crate) mod words;

use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::tokenizer::{TokenWithSpan, Tokenizer};
use lake_engine_base::EngineError;
use lake_engine_sql::limits::ensure_room_to_parse;
use lake_gateway_base::problem::Problem;

/// The tokens of a text, each with its place.
///
/// # Errors
/// For a string or comment without an end, and the like; for a text whose tree would not fit the memory.
pub(crate) fn tokens(text: &str) -> Result<Vec<TokenWithSpan>, Problem> {
    ensure_room_to_parse(text).map_err(EngineError::from)?;
    Tokenizer::new(&PostgreSqlDialect {}, text).tokenize_with_location().map_err(|error| {
        Problem::new("42601", place::sentence(&error.message)).at(place::character(text, error.location))
    })
}
