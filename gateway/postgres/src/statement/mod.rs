//! What clients send, before anything is planned. Pure.
//!
//! Rooms: [`pieces`] (the statements of a message), [`place`] (where in the text something stands), [`words`] (tokens one by
//! one), [`commands`] (what concerns the connection alone, such as SET and BEGIN), [`cursors`], [`copy`], [`excerpt`] (the query
//! inside these two), [`settings`] (calls of `set_config`), [`catalog_use`] (functions and casts that need the catalogue).

pub(crate) mod catalog_use;
pub(crate) mod commands;
pub(crate) mod copy;
pub(crate) mod cursors;
pub(crate) mod excerpt;
pub mod pieces;
pub(crate) mod place;
pub(crate) mod settings;
pub(crate) mod words;

use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::tokenizer::{TokenWithSpan, Tokenizer};
use lake_engine_base::EngineError;
use lake_engine_base::plan_limits::ensure_room_to_parse;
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
