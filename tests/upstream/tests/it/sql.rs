//! Runs queries in plain DataFusion, and prints their rows. Edge.

use std::sync::Arc;

use anyhow::{Context, Result};
use datafusion::arrow::array::RecordBatch;
use datafusion::arrow::util::display::{ArrayFormatter, FormatOptions};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::{SessionConfig, SessionContext};
use datafusion_proto::bytes::{physical_plan_from_bytes, physical_plan_to_bytes};

pub(crate) type Plan = Arc<dyn ExecutionPlan>;

/// A wrong answer often depends on the plan, so the plan must not depend on the cores of the host.
const PARTITIONS: usize = 2;

pub(crate) async fn session(config: SessionConfig, setup: &[String]) -> Result<SessionContext> {
    let session = SessionContext::new_with_config(config.with_target_partitions(PARTITIONS));
    for statement in setup {
        run(&session, statement).await.with_context(|| statement.clone())?;
    }
    Ok(session)
}

pub(crate) async fn run(session: &SessionContext, query: &str) -> Result<String> {
    print(&collect(plan(session, query).await?, session.task_ctx()).await?)
}

pub(crate) async fn run_decoded(session: &SessionContext, query: &str) -> Result<String> {
    print(&collect_decoded(session, plan(session, query).await?).await?)
}

pub(crate) async fn plan(session: &SessionContext, query: &str) -> Result<Plan> {
    Ok(session.sql(query).await?.create_physical_plan().await?)
}

/// Runs the plan as a worker gets it: decoded from bytes, with the settings of the session but not its functions.
pub(crate) async fn collect_decoded(session: &SessionContext, plan: Plan) -> Result<Vec<RecordBatch>> {
    let worker = TaskContext::from(&SessionContext::new()).with_session_config(session.copied_config());
    let decoded = physical_plan_from_bytes(&physical_plan_to_bytes(plan)?, &worker)?;
    Ok(collect(decoded, Arc::new(worker)).await?)
}

/// Puts spaces between values and commas between rows.
pub(crate) fn print(batches: &[RecordBatch]) -> Result<String> {
    let options = FormatOptions::default().with_null("NULL");
    let mut rows = Vec::new();
    for batch in batches {
        for row in 0..batch.num_rows() {
            let mut values = Vec::new();
            for column in batch.columns() {
                values.push(ArrayFormatter::try_new(column.as_ref(), &options)?.value(row).to_string());
            }
            rows.push(values.join(" "));
        }
    }
    Ok(rows.join(", "))
}
