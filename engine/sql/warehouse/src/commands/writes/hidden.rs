//! Makes a Delta table that no name of the warehouse leads to. Edge.

use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::schema::definition::TableDefinition;
use lake_engine_delta::{DeltaTable, Snapshot};
use lake_engine_session::planning;
use lake_engine_tables::write::target::Target;
use lake_job::{Evolution, Table, WriteMode};
use url::Url;

use super::{Writing, commit_request};

impl Writing<'_> {
    /// Makes it in an empty folder, with the rows of `plan`; also their number.
    ///
    /// # Errors
    /// Those of the query; `invalid-job` for columns that a table cannot have.
    pub(crate) async fn create_hidden(
        &self,
        plan: &LogicalPlan,
        definition: &TableDefinition,
        location: &Url,
    ) -> Result<(Snapshot, u64)> {
        let step = Table {
            partition_by: definition.partition_by.clone(),
            properties: definition.properties.clone(),
            ..self.step(location, WriteMode::Overwrite, Evolution::None)
        };
        let columns = planning::columns(self.context, plan)?;
        let (Target::New(table), rows) = Box::pin(self.write_files(step, location, None, plan, &columns)).await? else {
            return Err(EngineError::internal("a new folder has a table"));
        };
        let (stores, request) = (&self.session.warehouse.stores, commit_request(self.session, &rows, 0));
        let made = Box::pin(DeltaTable::create_with_rows(stores, location, &table, Some(definition), &request)).await?;
        Ok((made, rows.written.output_rows))
    }
}
