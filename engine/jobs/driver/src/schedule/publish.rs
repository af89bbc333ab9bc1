//! A run with `publish = "together"`: its steps stage their commits, one publication makes them visible, and exports follow. Edge.
//!
//! Rooms: `staging` (what stands between the steps and the masters meanwhile), `saved_steps` (what a later driver or run takes
//! over), `first_copy` (followed tables begin at one position of their database).

mod first_copy;
mod saved_steps;
mod staging;

use std::sync::Arc;
use std::time::Instant;

use futures::future::try_join_all;
use lake_engine_base::Result;
use lake_engine_delta::DeltaTable;
use lake_engine_delta::transaction::publication::{Publication, PublishedTable, staged_log};
use lake_engine_stores::parse_url;
use lake_engine_tables::pending_commits;
use lake_job::Table;
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, ErrorCode, StepState};
use tracing::Instrument;

use crate::inputs::transaction;
use crate::report::event::StepEvent;
use crate::report::record;
use crate::run::Run;
use crate::run::staging::Staging;
use crate::step::{trained, upkeep};

/// How often the steps of a run are staged while others write their tables.
const MAX_ATTEMPTS: usize = 3;

/// Runs the steps that are not `recorded`.
///
/// # Errors
/// The first failure. Unless it is an export's or that of the publication itself, no table has changed.
pub(crate) async fn execute(run: &Arc<Run>, recorded: &[StepRecord]) -> Result<Vec<StepRecord>> {
    let mut run = Run::clone(run);
    if run.pipeline.continues {
        match Box::pin(saved_steps::continued_timestamp(&run)).await {
            Ok(timestamp) => run.identity.moment = timestamp,
            // An earlier driver of this run has published the steps.
            Err(error) if error.class() == ErrorClass::InvalidJob && may_be_published(&run, recorded) => {}
            Err(error) => return Err(error),
        }
    }
    let (run, mut attempt) = (&Arc::new(run), 1);
    let done = loop {
        match Box::pin(publish_tables(run, recorded)).await {
            // Rounds are repeated by their own rules.
            Err(error)
                if error.kind() == ErrorCode::DeltaConflict
                    && attempt < MAX_ATTEMPTS
                    && !run.pipeline.trigger.keeps_running() =>
            {
                tracing::info!("publication refused, and the steps that are concerned run again: {error}");
                attempt += 1;
            }
            outcome => break outcome?,
        }
    };
    run.schedule(&Vec::from_iter(run.pipeline.tables.len()..run.pipeline.steps().count()), done).await
}

async fn publish_tables(run: &Arc<Run>, recorded: &[StepRecord]) -> Result<Vec<StepRecord>> {
    let recorded = &Box::pin(end_if_published(run, recorded)).await?;
    let staging = Arc::new(Staging::new(run.commits.clone()));
    let mut staged = Run::clone(run);
    (staged.stores, staged.commits, staged.staging) = (run.stores.staging(), staging.clone(), Some(staging.clone()));
    let staged = Arc::new(staged);
    let done = Box::pin(staged.begin(recorded)).await?;
    let mut done =
        Box::pin(first_copy::schedule_tables(&staged, done)).await.map_err(|error| staging.explain(error))?;

    let may_write = || run.commits.check();
    let mut publication = Box::pin(Publication::check(&staged.stores)).await?;
    // Before the permissions, so that a driver that settles a permitted step finds a table.
    Box::pin(publication.create_tables(&may_write)).await?;
    let permits = staging.permits();
    let asking: Vec<_> = permits.iter().map(|(table, inputs)| run.commits.permit(table, inputs)).collect();
    try_join_all(asking).await?;
    let published = Box::pin(publication.publish(&may_write)).instrument(tracing::info_span!("publication")).await?;

    let mut changed = Vec::new();
    for step in done.iter_mut().filter(|step| recorded.iter().all(|known| known.table != step.table)) {
        let Some((index, table)) = run.index_of(step).and_then(|index| Some((index, run.pipeline.step(index)?))) else {
            continue;
        };
        let is_staged = step.outcome == StepState::Committed.name();
        if let Some(found) = find(&staged, table, &published)?.filter(|_| is_staged) {
            step.version = *found.versions.end();
            run.checks.mark_consistent(&found.base, step.version);
            changed.push((table, found));
        }
        run.commits.record(step.clone()).await?;
        if is_staged {
            run.report(index, StepEvent::Ended(step));
        }
    }
    staging.remove_saved_steps(run);
    Box::pin(look_after(run, &published, &changed)).await;
    Ok(done)
}

/// The steps on record. If an earlier driver has published the run, those that it has left out are recorded as unchanged: now they
/// might find newer rows than the others have.
async fn end_if_published(run: &Run, recorded: &[StepRecord]) -> Result<Vec<StepRecord>> {
    let (mut records, mut left) = (recorded.to_vec(), Vec::new());
    let mut is_published = !recorded.is_empty();
    let is_unsettled = |table: &Table| run.commits.is_unsettled(&table.name.to_string());
    if run.pipeline.trigger.keeps_running() || !may_be_published(run, recorded) {
        return Ok(records);
    }
    for table in
        run.pipeline.tables.iter().filter(|table| recorded.iter().all(|step| step.table != table.name.to_string()))
    {
        let Some(found) = DeltaTable::open(&run.stores, &parse_url(&table.location)?).await? else { continue };
        if found.has_committed(&transaction(&run.pipeline, table, run.identity.run_number)).await? {
            is_published = true;
        } else if !is_unsettled(table) {
            left.push(record::ended(table, StepState::Unchanged, found.version(), Instant::now()));
        }
    }
    for step in left.into_iter().filter(|_| is_published) {
        run.commits.record(step.clone()).await?;
        records.push(step);
    }
    Ok(records)
}

/// Whether an earlier driver of the run has come as far as its publication.
fn may_be_published(run: &Run, recorded: &[StepRecord]) -> bool {
    !recorded.is_empty() || run.pipeline.tables.iter().any(|table| run.commits.is_unsettled(&table.name.to_string()))
}

/// What the publication has made of a step's table.
fn find<'a>(staged: &Run, table: &Table, published: &'a [PublishedTable]) -> Result<Option<&'a PublishedTable>> {
    let Some(log) = staged_log(&staged.stores, &parse_url(&table.location)?) else { return Ok(None) };
    let found = published.iter().find(|found| *found.base.location() == log.location);
    if let Some(found) = found.filter(|found| found.versions.end() + 1 == log.next_version()) {
        staged.first_versions.lock().insert(table.name.to_string(), *found.versions.start());
    }
    Ok(found)
}

/// What a step does after a commit that is not staged.
async fn look_after(run: &Run, published: &[PublishedTable], steps: &[(&Table, &PublishedTable)]) {
    for PublishedTable { base, versions } in published {
        for version in versions.clone() {
            upkeep::checkpoint(run, base, version).await;
        }
    }
    for (table, PublishedTable { base, versions }) in steps {
        let may_write = || run.commits.check();
        if table.quarantine.is_some()
            && let Err(error) = Box::pin(pending_commits::finish(&run.stores, base.location(), "", &may_write)).await
        {
            tracing::warn!(table = %table.name, error.code = error.code(), "notes for the quarantine stay: {error}");
        }
        Box::pin(trained::report(run, table, base.location())).await;
        Box::pin(upkeep::after_publication(run, table, base.location(), versions.clone())).await;
    }
}
