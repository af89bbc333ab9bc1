//! What the gateway reads from a parsed statement, and where in its text a problem is. Pure.
//!
//! Never here: the grammar, which `lake_syntax` has.

pub(crate) mod catalog_use;
pub(crate) mod copy;
pub mod pieces;
mod place;
pub(crate) mod settings;
#[cfg(test)]
mod tests;

use lake_gateway_base::problem::Problem;
use lake_job::Language;
use lake_syntax::Statement;

/// # Errors
/// What is wrong with the text, with its place.
pub(crate) fn parse(text: &str) -> Result<Statement, Problem> {
    lake_engine_warehouse::parse(Language::Postgres, text).map_err(|error| located(text, error.into()))
}

/// The problem with its place, which the message begins with, or which is that of the name that it is about.
pub(crate) fn located(text: &str, mut problem: Problem) -> Problem {
    let (location, message) = place::leading(&problem.message);
    let place = match location {
        Some(location) => place::character(text, location),
        None => place::mentioned(text, message),
    };
    if let Some(name) = place::double_quoted(text, message) {
        let quotes =
            format!("double quotes name a column, and a text takes single quotes: '{}'", name.replace('\'', "''"));
        problem.hint = Some(match &problem.hint {
            Some(hint) if hint.contains("did you mean") => hint.clone(),
            Some(hint) => format!("{hint}; {quotes}"),
            None => quotes,
        });
    }
    let is_syntax = problem.state == "42601" && message.starts_with("expected ");
    problem.message = if is_syntax { place::syntax_error(message) } else { message.to_owned() };
    problem.at(place)
}
