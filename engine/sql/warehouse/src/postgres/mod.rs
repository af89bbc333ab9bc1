//! What statements in PostgreSQL's language need beyond the resolver. Edge.
//!
//! `search_path` finds tables without a schema, `parameters` describes and binds `$1` and so on, and `columns` and `modifiers`
//! declare what the types of Delta tables lack. `relations` runs DROP, ANALYZE and REFRESH, and `like` copies columns.
//!
//! Never here: the grammar, and the meaning of expressions.

mod columns;
mod like;
pub(crate) mod modifiers;
pub(crate) mod parameters;
mod relations;
pub(crate) mod search_path;

use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_job::Language;
use lake_pg_values::Type;
use lake_syntax as ast;

use crate::Prepared;
use crate::query::Query;
use crate::session::Session;
use crate::statement::Asked;

/// A statement that was parsed, and whose names mean nothing yet.
#[derive(Debug)]
pub struct ParsedStatement {
    asked: Asked,
    text: String,
}

impl ParsedStatement {
    /// A query that reaches all expressions and tables of the statement; `None` when it has none.
    pub fn outline(&self) -> Option<Arc<ast::Query>> {
        self.asked.outline()
    }

    /// Whether it is a query, and does nothing else.
    pub const fn is_query(&self) -> bool {
        matches!(self.asked, Asked::Rows(_))
    }
}

impl Session {
    /// Reads exactly one statement of a session in PostgreSQL's language.
    ///
    /// # Errors
    /// `invalid-job`: code `sql-syntax` with the place, or code `sql-unsupported`.
    pub fn parse_postgres(&self, text: &str) -> Result<ParsedStatement> {
        if self.language != Language::Postgres {
            return Err(EngineError::internal("the session is not in PostgreSQL's language"));
        }
        Ok(ParsedStatement { asked: self.parse(text, &self.schema())?, text: text.to_owned() })
    }

    /// As [`Self::prepare`]. `declared` has the types that the client has given to parameters. A name without a schema is looked for
    /// among temporary tables, in `pg_catalog`, and then in the schemas of `search_path`, among which is that of the session.
    ///
    /// # Errors
    /// As [`Self::prepare`].
    pub async fn prepare_postgres(
        &self,
        statement: ParsedStatement,
        declared: &[Option<Type>],
        search_path: &[String],
    ) -> Result<Prepared> {
        let ParsedStatement { asked, text } = statement;
        let mut asked = Box::pin(self.find_tables(asked, &text, search_path)).await?;
        let written = parameters::declare(&mut asked, declared)?;
        let mut prepared = Box::pin(self.prepare_asked(asked, &text)).await?;
        prepared.parameters = parameters::with_declared(&prepared.parameters, &written, declared);
        Ok(prepared)
    }
}

impl Asked {
    /// As [`ParsedStatement::outline`]. Its nodes have the ids that they have in [`Self::tree_mut`].
    fn outline(&self) -> Option<Arc<ast::Query>> {
        match (self, self.query()) {
            (Self::Rework(change), _) => Some(Arc::new(change.outline())),
            (_, Some(Query::Tree(query))) => Some(Arc::clone(query)),
            _ => None,
        }
    }

    fn tree_mut(&mut self) -> Option<&mut ast::Tree> {
        match self {
            Self::Rework(change) => Some(change.tree_mut()),
            Self::Rows(Query::Tree(query))
            | Self::QueryColumns(Query::Tree(query))
            | Self::Explanation { query: Query::Tree(query), .. }
            | Self::NewView { query: Query::Tree(query), .. }
            | Self::NewTable { query: Query::Tree(query), .. }
            | Self::Alter { query: Some(Query::Tree(query)), .. }
            | Self::MoreRows { query: Query::Tree(query), .. } => Some(&mut Arc::make_mut(query).tree),
            _ => None,
        }
    }
}
