//! What statements in PostgreSQL's language need beyond the resolver. Edge.
//!
//! `search_path` finds tables without a schema, `parameters` describes and binds `$1` and so on, and `columns` and `modifiers`
//! declare what the types of Delta tables lack. `relations` runs DROP, ANALYZE and REFRESH, and `like` copies columns.
//!
//! Never here: the grammar, and the meaning of expressions.

pub(crate) mod columns;
mod like;
pub(crate) mod modifiers;
pub(crate) mod parameters;
mod relations;
pub(crate) mod search_path;

use std::sync::Arc;

use lake_engine_base::Result;
use lake_pg_values::Type;
use lake_syntax as ast;

use crate::Prepared;
use crate::bound::BoundStatement;
use crate::query::Query;
use crate::session::Session;

impl Session {
    /// As [`Self::prepare`]. `declared` has the types that the client has given to parameters. A name without a schema is looked for
    /// among temporary tables, in `pg_catalog`, and then in the schemas of `search_path`, among which is that of the session.
    ///
    /// # Errors
    /// As [`Self::prepare`].
    pub async fn prepare_postgres(
        &self,
        statement: ast::Statement,
        declared: &[Option<Type>],
        search_path: &[String],
    ) -> Result<Prepared> {
        let text = statement.text.clone();
        let mut statement = Box::pin(self.bind_in_path(statement, search_path)).await?;
        let written = parameters::declare(&mut statement, declared)?;
        let mut prepared = Box::pin(self.prepare_bound(statement, &text)).await?;
        prepared.parameters = parameters::with_declared(&prepared.parameters, &written, declared);
        Ok(prepared)
    }
}

impl BoundStatement {
    /// A query that reaches all of its expressions and tables. Its nodes have the ids that they have in [`Self::tree_mut`].
    fn outline(&self) -> Option<Arc<ast::Query>> {
        match (self, self.query()) {
            (Self::ChangeRows(change), _) => Some(Arc::new(change.outline())),
            (_, Some(Query::Tree(query))) => Some(Arc::clone(query)),
            _ => None,
        }
    }

    fn tree_mut(&mut self) -> Option<&mut ast::Tree> {
        match self {
            Self::ChangeRows(change) => Some(change.tree_mut()),
            Self::Query(Query::Tree(query))
            | Self::DescribeQuery(Query::Tree(query))
            | Self::Explain { query: Query::Tree(query), .. }
            | Self::CreateView { query: Query::Tree(query), .. }
            | Self::CreateTable { query: Query::Tree(query), .. }
            | Self::AlterTable { query: Some(Query::Tree(query)), .. }
            | Self::Insert { query: Query::Tree(query), .. } => Some(&mut Arc::make_mut(query).tree),
            _ => None,
        }
    }
}
