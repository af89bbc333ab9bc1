//! Statements that a program builds of data frames, and so have no text. Edge.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::logical_expr::ExplainFormat;
use lake_engine_activity::audit::{Event, Kind};
use lake_engine_base::Result;
use lake_engine_base::read_set::ReadSet;
use lake_engine_tables::catalog::Otherwise;
use lake_syntax as ast;

use super::Session;
use crate::changes::{ChangeStatement, RowChange};
use crate::grammar::ViewClauses;
use crate::query::object_name;
use crate::statement::{Asked, Reading};
use crate::{Prepared, TableWrite, view};

/// A statement in Spark's language. Names are given by their parts.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "the fields are named as in SQL")]
pub enum TreeStatement {
    /// Gives its rows.
    Query(ast::Query),
    /// `EXPLAIN VERBOSE`
    Explain(ast::Query),
    /// `CREATE [OR REPLACE] TEMPORARY VIEW`
    TemporaryView { name: Vec<String>, query: ast::Query, replaces: bool },
    /// `CREATE TEMPORARY TABLE … AS`
    TemporaryTable { name: Vec<String>, query: ast::Query },
    /// Writes rows into a table. Mistakes are found when it runs.
    Write { table: Vec<String>, query: ast::Query, write: Box<TableWrite> },
    /// `DELETE`, `UPDATE` or `MERGE`.
    Change(Box<ChangeStatement>),
}

impl Session {
    /// As [`Self::prepare`]. The journal shows `description` in the place of a text.
    ///
    /// # Errors
    /// What is wrong with the statement.
    pub async fn prepare_tree(&self, statement: TreeStatement, description: &str) -> Result<Prepared> {
        let schema = self.schema();
        let reading = Reading { language: self.language, schema: &schema };
        let asked = match statement {
            TreeStatement::Query(query) => Asked::Rows(query.into()),
            TreeStatement::Explain(query) => {
                Asked::Explanation { query: query.into(), verbose: true, analyze: false, format: ExplainFormat::Indent }
            }
            TreeStatement::TemporaryView { name, query, replaces } => Asked::NewView {
                name: reading.table(&object_name(&name))?,
                clauses: Box::new(ViewClauses {
                    definition: query.encode_with_comment(description),
                    ..ViewClauses::default()
                }),
                query: query.into(),
                otherwise: if replaces { Otherwise::Replace } else { Otherwise::Fail },
                is_temporary: true,
            },
            TreeStatement::TemporaryTable { name, query } => Asked::NewTable {
                name: reading.table(&object_name(&name))?,
                query: query.into(),
                clauses: Box::default(),
                otherwise: Otherwise::Fail,
                is_temporary: true,
                command: "SELECT",
            },
            TreeStatement::Write { table, query, write } => {
                Asked::Write { name: reading.table(&object_name(&table))?, query: query.into(), write }
            }
            TreeStatement::Change(change) => Asked::Rework(Box::new(RowChange::new(reading, *change)?)),
        };
        self.prepare_asked(asked, description).await
    }

    /// The rows of a query as a table, over the tables as they are now. Each scan runs the query.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub async fn relation(&self, query: ast::Query) -> Result<Arc<dyn TableProvider>> {
        let (query, reads) = (query.into(), ReadSet::default());
        let planned = reads.clone().scope(Box::pin(self.planned(&query))).await;
        let record = |error: &_| self.record_refusal(Event::by(Kind::Statement, self.caller.clone()), &reads, error);
        view::unnamed(self.language, planned.inspect_err(record)?)
    }
}
