//! One step: look whether it is done, do its work, check, commit once. Edge.

use std::time::Instant;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{CommitOutcome, Snapshot};
use lake_engine_stores::parse_url;
use lake_engine_tables::write;
use lake_job::{SENSITIVE, Table};
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, StepState};

use super::commit::Step;
use super::other_writers::{open_target, report_warnings};
use super::{export, query, sensitive, trained, upkeep};
use crate::inputs::transaction;
use crate::report::event::StepEvent;
use crate::report::record;
use crate::run::Run;

/// Attempts of a step that others keep from committing.
const ATTEMPTS: usize = 10;

/// Runs the step at `index` of the run's pipeline to its commit, or to the end of its export.
pub(crate) async fn execute(run: &Run, index: usize) -> Result<StepRecord> {
    let reads = run.pipeline.step(index).map(|step| run.commits.read_set(&step.name.to_string())).unwrap_or_default();
    sensitive::redaction(run).scope(Box::pin(reads.scope(execute_with_retries(run, index)))).await
}

async fn execute_with_retries(run: &Run, index: usize) -> Result<StepRecord> {
    if let Some(export) = run.pipeline.export(index) {
        return Box::pin(export::execute(run, index, export)).await;
    }
    let table = run.pipeline.tables.get(index).ok_or_else(|| EngineError::internal("no such step"))?;
    let mut is_new = false;
    for _ in 1..ATTEMPTS {
        match attempt(run, index, table, &mut is_new).await {
            // A table has a first commit only once, so that a step in any mode may lose to it.
            Err(error)
                if is_lost_race(&error)
                    && (write::is_repeated(table) || (is_new && error.kind() == ErrorCode::DeltaConflict)) =>
            {
                tracing::info!(table = %table.name, "the table was written by others: the step is done again on what it is now");
            }
            Err(error) if error.kind() == ErrorCode::PublishRace => {
                tracing::info!(table = %table.name, "inputs are opened again: {error}")
            }
            outcome => return outcome,
        }
    }
    attempt(run, index, table, &mut is_new).await
}

/// Whether others have committed first, or created the table with other columns.
fn is_lost_race(error: &EngineError) -> bool {
    error.class() == ErrorClass::Conflict && matches!(error.kind(), ErrorCode::DeltaConflict | ErrorCode::DeltaCreate)
}

/// `is_new` gets whether the table was not there.
async fn attempt(run: &Run, index: usize, table: &Table, is_new: &mut bool) -> Result<StepRecord> {
    let location = parse_url(&table.location)?;
    let mut transaction = transaction(&run.pipeline, table, run.identity.run_number);
    if run.is_first_copy {
        transaction.0.push_str("/copy");
    }
    let step = Step { run, index, table, location, transaction, started: Instant::now() };
    step.report(StepEvent::Started);
    let target = Box::pin(open_target(run, index, table)).await?;
    *is_new = target.is_none();
    target.iter().filter(|_| !table.properties.contains_key(SENSITIVE)).for_each(Snapshot::redact_errors);
    step.report(StepEvent::Opened { version: target.as_ref().map(Snapshot::version) });
    if let Some(target) = &target {
        // A failure of the question must not cut a commit to the quarantine short, so both run to their end.
        let (finished, is_committed) =
            tokio::join!(Box::pin(step.finish_quarantine()), Box::pin(target.has_committed(&step.transaction)));
        finished?;
        if is_committed? {
            return Ok(step.skipped(target, target.version()).await);
        }
        Box::pin(run.checks.audit(index, target)).await?;
    }
    step.report(StepEvent::Needed);
    let version = target.as_ref().map_or(0, Snapshot::version);
    let work = query::execute(&step, target).await;
    // A repeat would replace them.
    if !work.as_ref().is_err_and(is_lost_race) {
        report_warnings(run, index);
    }
    let Some(work) = work? else {
        return Ok(record::ended(table, StepState::Unchanged, version, step.started));
    };
    step.report(StepEvent::Committing);
    let committing = Instant::now();
    let outcome = match step.accept(&work.rows) {
        Ok(()) => step.commit(&work).await,
        Err(error) => Err(error),
    };
    let commit_ms = record::elapsed_ms(committing);
    if let Err(error) = &outcome {
        step.discard(&work, error).await;
    }
    let outcome = outcome?;
    if work.quarantine.is_some() && run.staging.is_none() {
        step.finish_quarantine().await?;
    }
    match outcome {
        (base, CommitOutcome::Committed(version)) => {
            step.report(StepEvent::Committed { base: &base, version, rows: &work.rows });
            let record = StepRecord { commit_ms, ..record::committed(table, version, &work.rows, step.started) };
            if run.staging.is_none() {
                Box::pin(trained::report(run, table, &step.location)).await;
                Box::pin(upkeep::after_commit(run, table, &step.location, version)).await;
            }
            Ok(record)
        }
        // What was written here is not what is in the table.
        (base, CommitOutcome::AlreadyCommitted(version)) => Ok(step.skipped(&base, version).await),
    }
}
