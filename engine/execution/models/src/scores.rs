//! Which version of a model a query asks: the newest one that it sees. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::catalog::TableProvider;
use datafusion::common::cast::as_string_array;
use datafusion::common::{ScalarValue, TableReference};
use datafusion::functions_aggregate::expr_fn::max;
use datafusion::logical_expr::{LogicalPlan, ident, lit};
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, Result};
use lake_job::Model;

use crate::{MODEL, TRAINED_AT, Version, answered, asked};

/// The plan with the models that it asks, whose tables `session` knows. They are small, so this process reads them, in the session
/// that `reading` gives.
///
/// # Errors
/// `not-found` when a model has no version yet; `invalid-job` when it is asked about other columns than it has learned from.
pub async fn answer(
    plan: LogicalPlan,
    session: &SessionContext,
    reading: impl FnOnce() -> Result<SessionContext>,
) -> Result<LogicalPlan> {
    let names = asked(&plan)?;
    if names.is_empty() {
        return Ok(plan);
    }
    let reading = reading()?;
    let mut models = BTreeMap::new();
    for name in names {
        let table = Model::table_name(&name);
        let versions = session.table_provider(TableReference::partial(table.schema.as_str(), table.table.as_str()));
        let version = Box::pin(newest(&reading, versions.await?, &name)).await;
        models.insert(name, version.map_err(|error| error.within(format!("reading table {table}")))?);
    }
    Ok(answered(plan, &models)?)
}

async fn newest(session: &SessionContext, versions: Arc<dyn TableProvider>, name: &str) -> Result<Version> {
    // The time first: models are large, and the table keeps all of them.
    let versions = session.read_table(versions)?;
    let last = versions.clone().aggregate(Vec::new(), vec![max(ident(TRAINED_AT))])?.collect().await?;
    let last =
        last.iter().find(|batch| batch.num_rows() > 0).map(|batch| ScalarValue::try_from_array(batch.column(0), 0));
    let last = last.transpose()?.filter(|last| !last.is_null());
    let none =
        || EngineError::not_found("model", format!("model '{name}' has no version yet: run the step that trains it"));
    let newest = versions.filter(ident(TRAINED_AT).eq(lit(last.ok_or_else(none)?)))?.select(vec![ident(MODEL)])?;
    for batch in newest.collect().await? {
        let texts = cast(batch.column(0), &DataType::Utf8)?;
        if let Some(text) = as_string_array(&texts)?.iter().flatten().next() {
            return Ok(Version::of(text)?);
        }
    }
    Err(none())
}
