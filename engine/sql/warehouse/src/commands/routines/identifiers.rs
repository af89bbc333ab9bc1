//! `IDENTIFIER(expression)`, which becomes a name before any grammar reads the statement. Pure.

use std::borrow::Cow;

use lake_engine_base::Result;
use lake_engine_sql::resolver::evaluate_constant;
use lake_job::Language;
use lake_syntax::{Expression, ParseError, Parser, parse_name, quote_name};

use crate::planner::routines::{LocalVariables, invalid, syntax};
use crate::session::Session;
use crate::statement::diagnostics;

/// Of clauses within clauses.
const MAX_NESTING: usize = 8;

impl Session {
    /// The statement with names in backticks in the place of `IDENTIFIER(…)`. A script stays as it is.
    ///
    /// # Errors
    /// `invalid-job` for an argument that is no constant string with a name.
    pub fn expand_identifiers<'t>(&self, text: &'t str) -> Result<Cow<'t, str>> {
        self.expand_with(text, &LocalVariables::current())
    }

    pub(super) fn expand_with<'t>(&self, text: &'t str, locals: &LocalVariables) -> Result<Cow<'t, str>> {
        let mut text = Cow::Borrowed(text);
        if self.language != Language::Spark
            || !text.to_ascii_lowercase().contains("identifier")
            || Parser::head(&text).is_at_script()
        {
            return Ok(text);
        }
        for _ in 0..MAX_NESTING {
            let clauses: Vec<_> = {
                let mut parser = Parser::new(&text);
                std::iter::from_fn(|| parser.next_identifier_clause()).collect()
            };
            if clauses.is_empty() {
                break;
            }
            for (bytes, argument) in clauses.into_iter().rev() {
                let name = self.identifier(&argument, locals)?;
                // Two backticks in a row would join two names.
                let before = if text[..bytes.start].ends_with('`') { " " } else { "" };
                let after = if text[bytes.end..].starts_with('`') { " " } else { "" };
                text.to_mut().replace_range(bytes, &format!("{before}{name}{after}"));
            }
        }
        Ok(text)
    }

    fn identifier(&self, argument: &Expression, locals: &LocalVariables) -> Result<String> {
        let mut state = self.context.state();
        state.config_mut().set_extension(self.routines.lock().visible(locals));
        let value = evaluate_constant(&state, argument).map_err(diagnostics::located)?;
        let Some(name) = value.as_ref().and_then(|value| value.try_as_str().flatten()) else {
            return Err(invalid(
                "NOT_A_CONSTANT_STRING",
                "IDENTIFIER takes a string of constants and variables that is not NULL",
            ));
        };
        let parts = parse_name(name).map_err(|error| {
            let position = argument.tree.span(argument.root).map_or(error.position, |span| span.start);
            syntax(ParseError::new(position, error.condition, format!("'{name}' is no name: {error}")))
        })?;
        Ok(parts.iter().map(|part| quote_name(part)).collect::<Vec<_>>().join("."))
    }
}
