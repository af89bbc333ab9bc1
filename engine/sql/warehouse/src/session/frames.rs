//! What a program does with data frames, and SQL has no statement for. Edge.

use std::sync::Arc;

use datafusion::catalog::TableProvider;
use lake_engine_activity::audit::{Event, Kind};
use lake_engine_base::Result;
use lake_engine_base::read_set::ReadSet;
use lake_syntax as ast;

use super::Session;
use crate::planner::view;
use crate::statement::bind::Binder;
use crate::statement::bound::BoundStatement;
use crate::{Prepared, TableWrite};

impl Session {
    /// Writes the rows of a data frame into a table. Mistakes are found when it runs. The journal shows `description`.
    ///
    /// # Errors
    /// `invalid-job` for what is no name of a table.
    pub async fn prepare_write(
        &self,
        table: &[String],
        query: ast::Query,
        write: TableWrite,
        description: &str,
    ) -> Result<Prepared> {
        let name = Binder { language: self.language, schema: &self.schema() }.table(table)?;
        self.prepare_bound(BoundStatement::Write { name, query: query.into(), write: Box::new(write) }, description)
            .await
    }

    /// The rows of a query as a table, over the tables as they are now. Each scan runs the query.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub async fn relation(&self, query: ast::Query) -> Result<Arc<dyn TableProvider>> {
        let (query, reads) = (query.into(), ReadSet::default());
        let planned = reads.clone().scope(Box::pin(self.planned(&query))).await;
        let record = |error: &_| self.record_refusal(Event::by(Kind::Statement, self.login.clone()), &reads, error);
        view::unnamed(self.language, planned.inspect_err(record)?)
    }
}
