//! The branch of a run with `publish = "together"`: each attempt has its own, and the masters permit one of them. Edge.
//!
//! The permission names the branch. Unless it ends in a conflict, no attempt starts the program any more: each one finishes that
//! publication, which can be repeated for as long as the branch is there. So the branch is dropped only after its record
//! is in the replicated log.

use std::sync::Arc;
use std::time::Duration;

use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_session::program_lineage::normalize;
use lake_engine_stores::branch::{Branch, StagedRun};
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::maintain::branches::{self, WrittenTable};
use lake_engine_tables::maintain::runs::{self, BRANCH_RETENTION_DAYS};
use lake_job::BranchName;
use lake_proto::pyspark::PUBLICATION_MARKER;
use lake_proto::v1::{StepDetails, StepProgress, StepRecord};
use lake_proto::{ErrorClass, StepState, point};

use super::{Attempt, checks, completion, marker};

const MAX_CONFLICTS: u32 = 8;
const CONFLICT_PAUSE: Duration = Duration::from_millis(50);

/// The branch that an earlier attempt was permitted to publish, unless that has ended in a conflict.
pub(super) fn permitted_branch(attempt: &Attempt<'_>) -> Option<BranchName> {
    let recorded = attempt.recorded.iter().filter(|step| StepState::named(&step.outcome) != StepState::Fenced);
    let mut names = attempt.unsettled.iter().chain(recorded.map(|step| &step.table));
    names.find_map(|name| name.strip_prefix(PUBLICATION_MARKER)?.parse().ok())
}

/// Makes the branch of this attempt. Those of earlier ones stay, because the program may have moved its inputs.
pub(super) async fn begin(attempt: &Attempt<'_>, stores: &Arc<Stores>) -> Result<Arc<Branch>> {
    let name: BranchName = format!("{}-{}", attempt.run_id, attempt.number).parse().map_err(EngineError::internal)?;
    let run = StagedRun { job: attempt.job_name().to_owned(), allowed_writes: attempt.program.allowed_writes.clone() };
    let branch = Branch::create_for(stores, &parse_url(&attempt.pipeline.warehouse_root)?, &name, run).await?;
    if let Err(error) = Box::pin(runs::expire_branches(&attempt.warehouse(stores)?)).await {
        tracing::warn!(error.code = error.code(), "branches of old runs stay: {error}");
    }
    Ok(branch)
}

/// Publishes the branch if the program has `ended` well and its rows pass.
pub(super) async fn finish(
    attempt: &Attempt<'_>,
    stores: &Arc<Stores>,
    branch: &Arc<Branch>,
    ended: Result<()>,
) -> Result<()> {
    let (warehouse, name) = (attempt.warehouse(stores)?, &branch.record().name);
    let checked = async {
        ended?;
        Box::pin(checks::check_expectations(attempt, stores, branch)).await?;
        // A conflict that is found before the permission lets the next attempt start the program again.
        let planned = past_races(|| Box::pin(branches::check_publication(&warehouse, name))).await?;
        Box::pin(completion::record_pending(attempt, &warehouse, &planned.written)).await?;
        let locations = planned.written.into_iter().map(|table| table.location);
        runs::note_tables(&warehouse, &attempt.run_id, locations.collect()).await
    };
    if let Err(error) = Box::pin(checked).await {
        if branch.tables().await.is_ok_and(|tables| tables.is_empty()) {
            // It expires if this fails.
            let _ = Box::pin(branches::drop_branch(&warehouse, name)).await;
            return Err(error);
        }
        return Err(with_note(
            error,
            &format!("nothing is published, and branch {name} stays for {BRANCH_RETENTION_DAYS} days"),
        ));
    }
    point::reached("program-before-permit");
    attempt.commits.permit(&marker_name(name.as_str()), "").await?;
    Box::pin(publish(attempt, stores, branch)).await
}

/// Goes on with the publication that an earlier attempt was permitted.
pub(super) async fn resume(attempt: &Attempt<'_>, stores: &Arc<Stores>, name: &BranchName) -> Result<()> {
    let is_published = attempt.recorded.iter().any(|step| step.table == marker_name(name.as_str()));
    let found = Branch::find(stores, &parse_url(&attempt.pipeline.warehouse_root)?, name).await;
    match (is_published, found) {
        (true, Ok(Some(branch))) => {
            Box::pin(drop_published(attempt, stores, &branch)).await;
            Ok(())
        }
        (true, _) => Ok(()),
        (false, Ok(Some(branch))) => Box::pin(publish(attempt, stores, &branch)).await,
        (false, Ok(None)) => {
            Err(in_doubt(attempt, name, EngineError::not_found(ErrorCode::Branch, "the branch is gone")))
        }
        (false, Err(error)) => Err(in_doubt(attempt, name, error)),
    }
}

async fn publish(attempt: &Attempt<'_>, stores: &Arc<Stores>, branch: &Arc<Branch>) -> Result<()> {
    let (warehouse, name, commits) = (attempt.warehouse(stores)?, &branch.record().name, attempt.commits);
    point::reached("program-after-permit");
    let may_write = || commits.check();
    let outcome = past_races(|| Box::pin(branches::publish_commits(&warehouse, branch, &may_write))).await;
    let published = match outcome {
        Ok(published) => published,
        // A refused publication opens the branch again.
        Err(error) if error.class() == ErrorClass::Conflict && matches!(branch.seal().await, Ok(None)) => {
            commits.record(marker(marker_name(name.as_str()), &StepState::Fenced)).await?;
            return Err(refused(name, &error.to_string()));
        }
        Err(error) => return Err(in_doubt(attempt, name, error)),
    };
    let recorded = async {
        for table in published.written {
            commits.record(Box::pin(mark_committed(attempt, stores, table)).await?).await?;
        }
        Box::pin(completion::record(attempt, stores)).await?;
        commits.record(marker(marker_name(name.as_str()), &StepState::Committed)).await
    };
    Box::pin(recorded).await.map_err(|error| in_doubt(attempt, name, error))?;
    point::reached("program-after-record");
    Box::pin(drop_published(attempt, stores, branch)).await;
    Ok(())
}

/// Another run that is published at the same time causes a conflict which a second look does not find.
async fn past_races<T, E, F>(mut attempt: impl FnMut() -> F) -> Result<T>
where
    E: Into<EngineError>,
    F: Future<Output = std::result::Result<T, E>>,
{
    let mut conflicts = 0;
    loop {
        match attempt().await.map_err(Into::<EngineError>::into) {
            Err(error) if error.class() == ErrorClass::Conflict && conflicts < MAX_CONFLICTS => conflicts += 1,
            outcome => return outcome,
        }
        tokio::time::sleep(CONFLICT_PAUSE * conflicts).await;
    }
}

/// Shows a table as published, with the figures that its gateway has reported, and gives its record.
async fn mark_committed(attempt: &Attempt<'_>, stores: &Arc<Stores>, table: WrittenTable) -> Result<StepRecord> {
    let version = match table.version {
        Some(version) => version,
        None => Box::pin(DeltaTable::open(stores, &table.location)).await?.map_or(0, |table| table.version()),
    };
    let (location, mut steps) = (normalize(table.location.as_str()), attempt.progress.borrow().clone());
    let known = steps.iter().position(|step| step.details.as_ref().is_some_and(|its| its.location == location));
    let details = Some(StepDetails { location, ..StepDetails::default() });
    let mut step = known.map_or_else(|| StepProgress { details, ..Default::default() }, |at| steps.remove(at));
    // A gateway names a step by its folder, which a replaced table or one with a LOCATION does not share with its name.
    if known.is_none() || !table.name.contains("://") {
        step.table = table.name;
    }
    let state = StepState::Committed.to_string();
    let record =
        StepRecord { table: step.table.clone(), outcome: state.clone(), version, ..step.record.unwrap_or_default() };
    let step = StepProgress { state, record: Some(record.clone()), failure: None, ..step };
    steps.insert(known.unwrap_or(steps.len()), step);
    attempt.progress.send_replace(steps);
    Ok(record)
}

/// The run is complete whatever fails here.
async fn drop_published(attempt: &Attempt<'_>, stores: &Arc<Stores>, branch: &Branch) {
    let dropped = async { branches::drop_published(&attempt.warehouse(stores)?, branch).await };
    if let Err(error) = Box::pin(dropped).await {
        tracing::warn!(branch = %branch.record().name, "the run is published, and its branch stays: {error}");
    }
    stores.cleaned_up().await;
}

fn marker_name(branch: &str) -> String {
    format!("{PUBLICATION_MARKER}{branch}")
}

fn with_note(mut error: EngineError, note: &str) -> EngineError {
    error.0.message = format!("{}; {note}", error.0.message);
    error
}

fn refused(name: &BranchName, why: &str) -> EngineError {
    EngineError::new(
        ErrorClass::Conflict,
        "branch-conflict",
        format!("branch {name} of the run is not published: {why}"),
    )
}

/// Only the masters may retry that, because their next attempt finishes the publication. A new run could double its rows.
fn in_doubt(attempt: &Attempt<'_>, name: &BranchName, cause: EngineError) -> EngineError {
    let note =
        format!("the run may be published: do not repeat it before 'lake branch publish {name}' has finished that");
    let error = with_note(cause, &note);
    if attempt.is_on_worker() && error.class().is_retryable() {
        return error;
    }
    EngineError::new(ErrorClass::DataQuality, "publish-in-doubt", error.0.message)
}
