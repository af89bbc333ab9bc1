//! What a job asks of the tables of its program: that inputs are fresh, and that new rows meet expectations. Edge.

use std::sync::Arc;
use std::time::Duration;

use arrow::array::{AsArray as _, RecordBatch};
use arrow::datatypes::Int64Type;
use chrono::Utc;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{lit, when};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::{EngineError, ErrorCode, Result, places};
use lake_engine_delta::{DeltaTableProvider, changed_at_ms};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::program_lineage::normalize;
use lake_engine_session::runner::{Query, fresh_query_id};
use lake_engine_session::session::spark_at;
use lake_engine_sql::spark_sql;
use lake_engine_stores::Stores;
use lake_engine_stores::branch::Branch;
use lake_engine_tables::maintain::runs::added_files;
use lake_engine_tables::write::expectations::refusal;
use lake_job::{Expectation, ProgramTable};
use lake_proto::quantity::period;
use lake_proto::v1::ExpectationResult;
use lake_proto::{ErrorClass, StepState};
use tokio::sync::watch;

use super::Attempt;
use crate::step::freshness::{age_ms, too_old};

/// # Errors
/// `data-quality` (code `stale`) when the job wants to fail for a table that is too old; `not-found` when there is none.
pub(super) async fn check_freshness(attempt: &Attempt<'_>, stores: &Arc<Stores>) -> Result<()> {
    let Some(limit) = &attempt.program.fresh_within else { return Ok(()) };
    let warehouse = attempt.warehouse(stores)?;
    for name in &attempt.program.reads {
        let changed_ms = changed_at_ms(&warehouse.open(&name.to_string()).await?).await?;
        let what = format!("the rows of {name} last changed");
        let Some(problem) = changed_ms.and_then(|changed_ms| too_old(&what, age_ms(changed_ms), limit)) else {
            continue;
        };
        let message =
            format!("{problem}: expected within {} (fresh_within)", period(Duration::from_millis(limit.within_ms)));
        if limit.fails {
            return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::Stale, message));
        }
        tracing::warn!("{message}");
    }
    Ok(())
}

/// Checks the files that the branch has added, and puts the counts into the steps.
///
/// # Errors
/// `data-quality` (code `expectation`) with all that are violated too often; `not-found` for a table that is not there.
pub(super) async fn check_expectations(
    attempt: &Attempt<'_>,
    stores: &Arc<Stores>,
    branch: &Arc<Branch>,
) -> Result<()> {
    let (warehouse, mut refusals) = (attempt.warehouse(stores)?, Vec::new());
    for table in attempt.program.tables.iter().filter(|table| !table.expectations.is_empty()) {
        let name = table.location.clone().unwrap_or_else(|| table.name.to_string());
        let Some((snapshot, files)) = Box::pin(added_files(&warehouse, branch, &name)).await? else { continue };
        let location = normalize(snapshot.location().as_str());
        let results =
            Box::pin(count_violations(attempt, stores, table, DeltaTableProvider::over(snapshot, files))).await?;
        let refused = |(expectation, result): (&Expectation, &ExpectationResult)| {
            refusal(expectation, result.violations, result.checked.unwrap_or_default())
        };
        let refused: Vec<String> = table.expectations.iter().zip(&results).filter_map(refused).collect();
        let error = (!refused.is_empty()).then(|| violated(format!("table {}: {}", table.name, refused.join("; "))));
        attempt.progress.send_modify(|steps| {
            for step in
                steps.iter_mut().filter(|step| step.details.as_ref().is_some_and(|its| its.location == location))
            {
                step.expectations.clone_from(&results);
                step.record.iter_mut().for_each(|record| record.expectations.clone_from(&results));
                if let Some(error) = &error {
                    (step.state, step.failure, step.record) =
                        (StepState::Failed.to_string(), Some(error.0.clone().into()), None);
                }
            }
        });
        refusals.extend(error.map(|error| error.0.message));
    }
    if refusals.is_empty() { Ok(()) } else { Err(violated(refusals.join("; "))) }
}

async fn count_violations(
    attempt: &Attempt<'_>,
    stores: &Arc<Stores>,
    table: &ProgramTable,
    rows: DeltaTableProvider,
) -> Result<Vec<ExpectationResult>> {
    let (runner, zone) = ((attempt.runner)(stores.clone())?, attempt.pipeline.time_zone.as_deref());
    let config = EvalMode::from_ansi(attempt.pipeline.ansi).configure(runner.session_config());
    let session = spark_at(config, Arc::new(RuntimeEnv::default()), stores.clone(), Utc::now(), zone)?;
    let (frame, state) = (session.read_table(Arc::new(rows))?, session.state());
    let mut counts = vec![count(lit(1)).alias("rows")];
    for (index, Expectation { name, check, origin, .. }) in table.expectations.iter().enumerate() {
        let within = |error: EngineError| places::at(origin.as_ref(), error.within(format!("expectation '{name}'")));
        let condition = spark_sql::expression(&state, check, frame.schema()).map_err(|error| within(error.into()))?;
        counts.push(count(when(condition.is_not_true(), lit(1)).end()?).alias(format!("violations{index}")));
    }
    let plan = Box::pin(physical_plan(&session, frame.aggregate(Vec::new(), counts)?.logical_plan())).await?;
    let (label, config, estimated_scan_bytes) =
        (table.name.to_string(), session.copied_config(), estimated_scan_bytes(&plan));
    let query = Query { id: fresh_query_id()?, label, plan, config, estimated_scan_bytes };
    let batches = runner.run(query, watch::channel(Vec::new()).0).await?;
    let result = |(index, expectation): (usize, &Expectation)| {
        let (name, action) = (expectation.name.clone(), expectation.action.name().to_owned());
        Ok(ExpectationResult {
            name,
            action,
            violations: value(&batches, index + 1)?,
            checked: Some(value(&batches, 0)?),
        })
    };
    table.expectations.iter().enumerate().map(result).collect()
}

fn value(batches: &[RecordBatch], column: usize) -> Result<u64> {
    let counts = batches.iter().filter_map(|batch| batch.columns().get(column)?.as_primitive_opt::<Int64Type>());
    let first = counts.flat_map(|counts| counts.values()).next();
    first.map(|count| count.unsigned_abs()).ok_or_else(|| EngineError::internal("a count has given no row"))
}

fn violated(message: String) -> EngineError {
    EngineError::new(ErrorClass::DataQuality, ErrorCode::Expectation, message)
}
