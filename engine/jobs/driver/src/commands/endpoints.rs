//! Plans the endpoints of a job over its tables. Edge.
//!
//! A mistake is only a warning: no table depends on an endpoint, and a gateway may know more than a job.

use std::sync::Arc;

use chrono::Utc;
use datafusion::execution::SessionState;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_session::session::{local_config, runtime};
use lake_engine_sql::spark_sql;
use lake_engine_stores::{RetryLimit, Stores};
use lake_engine_tables::catalog;
use lake_job::{Endpoint, Pipeline, Table, TableInput};
use lake_proto::{ErrorClass, Fault};

use crate::inputs::{self, Needed, PLANNING_MEMORY_BYTES, Planned, Planning};

/// A warning for each endpoint whose query does not fit the tables as they are.
///
/// # Errors
/// Those of reading the catalogue of the warehouse.
pub async fn check_endpoints(pipeline: Pipeline, endpoints: &[Endpoint]) -> Result<Vec<String>, Fault> {
    let stores = Arc::new(Stores::new(inputs::profiles(&pipeline)).with_retry_limit(RetryLimit::Short));
    let pipeline = catalog::resolved(pipeline, &stores).await?;
    let runtime = runtime(PLANNING_MEMORY_BYTES, &std::env::temp_dir())?;
    let planned = Planned::new();
    let planning = Planning {
        pipeline: &pipeline,
        stores: &stores,
        runtime: &runtime,
        moment: Utc::now(),
        planned: &planned,
        logs: None,
        usage: None,
        functions: &[],
    };
    Ok(Box::pin(warnings(planning, endpoints)).await)
}

/// As [`check_endpoints`], over the tables as they are planned.
pub(crate) async fn warnings(planning: Planning<'_>, endpoints: &[Endpoint]) -> Vec<String> {
    let mut found = Vec::new();
    for endpoint in endpoints {
        let Some(step) = lake_job_sql::sample_step(endpoint) else { continue };
        if let Err(error) = Box::pin(plan(planning, endpoint, &step)).await
            && is_mistake(&error)
        {
            found.push(format!("endpoint {} ({}) cannot answer: {error}", endpoint.written_path(), endpoint.origin));
        }
    }
    found
}

async fn plan(planning: Planning<'_>, endpoint: &Endpoint, step: &Table) -> Result<()> {
    let TableInput::Sql { text, .. } = &step.input else { return Ok(()) };
    let session = planning.session(local_config(1))?;
    let _inputs = Box::pin(inputs::register(planning, step, &session, None, Needed::Columns)).await?;
    // DataFusion's planner has no error of its own for a function that only a gateway may have.
    if !has_functions(&session.state(), &lake_job_sql::version_1_functions(endpoint)) {
        return Ok(());
    }
    Box::pin(spark_sql::query(&session, text)).await?;
    Ok(())
}

fn has_functions(state: &SessionState, names: &[String]) -> bool {
    names.iter().all(|name| {
        state.scalar_functions().contains_key(name)
            || state.higher_order_functions().contains_key(name)
            || state.aggregate_functions().contains_key(name)
            || state.window_functions().contains_key(name)
    })
}

/// Whether a gateway would fail, too. It reads views, and has functions that jobs lack.
fn is_mistake(error: &EngineError) -> bool {
    match (error.class(), error.kind()) {
        (ErrorClass::NotFound, code) => code == ErrorCode::Table,
        // The resolver's unknown functions are among these.
        (ErrorClass::InvalidJob, ErrorCode::SqlUnsupported) => false,
        (ErrorClass::InvalidJob, _) => true,
        _ => false,
    }
}
