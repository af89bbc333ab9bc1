//! One step: look whether it is done, do its work, check, commit once. Edge.

use std::collections::BTreeMap;
use std::time::Instant;

use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::publication::RACE;
use lake_engine_delta::{
    CONFLICT, CommitOutcome, CommitRequest, DIFFERENT, DeltaTable, Snapshot, commit_while, committed,
};
use lake_engine_stores::parse_url;
use lake_engine_tables::maintain::branches::RunSettings;
use lake_engine_tables::pending_commits;
use lake_engine_tables::write::quarantine::Quarantine;
use lake_engine_tables::write::target::Target;
use lake_engine_tables::write::{self, Uncommitted, expectations};
use lake_job::{SENSITIVE, Table};
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, StepState, point};
use tracing::Instrument;
use url::Url;

use super::made_from::MadeFrom;
use super::other_writers::{open_target, report_warnings};
use super::report::StepEvent;
use super::run::{Run, transaction};
use super::{export, inputs, quarantine, query, record, sensitive, spans, trained, upkeep};

/// Attempts of a step that others keep from committing.
const ATTEMPTS: usize = 10;

/// Runs the step at `index` of the run's pipeline to its commit, or to the end of its export.
pub(super) async fn execute(run: &Run, index: usize) -> Result<StepRecord> {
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
                if is_lost_race(&error) && (write::is_repeated(table) || (is_new && error.code() == CONFLICT)) =>
            {
                tracing::info!(table = %table.name, "the table was written by others: the step is done again on what it is now");
            }
            Err(error) if error.code() == RACE => {
                tracing::info!(table = %table.name, "inputs are opened again: {error}")
            }
            outcome => return outcome,
        }
    }
    attempt(run, index, table, &mut is_new).await
}

/// Whether others have committed first, or created the table with other columns.
fn is_lost_race(error: &EngineError) -> bool {
    error.class() == ErrorClass::Conflict && [CONFLICT, DIFFERENT].contains(&error.code())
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

/// What a step has done and not committed yet.
pub(super) struct Work {
    pub(super) target: Target,
    pub(super) rows: Uncommitted,
    /// Where rows go that are not good enough; `None` when all are, or none of them are kept.
    pub(super) quarantine: Option<Quarantine>,
    pub(super) made_from: MadeFrom,
}

/// A step under way.
pub(super) struct Step<'a> {
    pub(super) run: &'a Run,
    pub(super) index: usize,
    pub(super) table: &'a Table,
    /// Of its table.
    pub(super) location: Url,
    /// What its commit is known by, in every attempt of the run.
    transaction: (String, i64),
    started: Instant,
}

impl Step<'_> {
    pub(super) fn report(&self, event: StepEvent<'_>) {
        self.run.report(self.index, event);
    }

    /// The record of a step that an earlier attempt of the run has committed, as `newest` at the latest. What it committed
    /// is only shown, so the step does not fail where that cannot be read any more.
    async fn skipped(&self, table: &Snapshot, newest: i64) -> StepRecord {
        let found = committed(table, newest, &self.transaction).await.unwrap_or_else(|error| {
            tracing::warn!(error.code = error.code(), "the figures of an earlier commit are unknown: {error}");
            None
        });
        record::skipped(self.table, newest, found.as_ref(), self.started)
    }

    /// Refuses rows that must not be committed.
    fn accept(&self, rows: &Uncommitted) -> Result<()> {
        let (table, written) = (self.table, &rows.written);
        let accepted =
            expectations::enforce(table, written).and_then(|()| inputs::enforce(&self.run.pipeline, written));
        if accepted.is_err() {
            // The step gets no record, which would show them.
            self.report(StepEvent::Refused(&expectations::results(table, written)));
        }
        accepted
    }

    /// Commits to quarantines what earlier commits to the table have left to do, and what this one has.
    async fn finish_quarantine(&self) -> Result<()> {
        // A note is removed at its end, so what it asks for must not be staged.
        let (stores, may_write) = (self.run.stores.unstaged(), || self.run.commits.check());
        Box::pin(pending_commits::finish(&stores, &self.location, &self.transaction.0, &may_write)).await
    }

    /// The outcome with the version that it is based on.
    async fn commit(&self, work: &Work) -> Result<(Snapshot, CommitOutcome)> {
        let commit = async {
            let outcome = self.put_into_log(work).await;
            spans::ended(&outcome, |(_, outcome)| Some(outcome.version()));
            outcome
        };
        Box::pin(commit).instrument(spans::commit(&self.table.name.to_string())).await
    }

    async fn put_into_log(&self, work: &Work) -> Result<(Snapshot, CommitOutcome)> {
        let Work { target, rows, quarantine, made_from } = work;
        let (stores, commits) = (&self.run.stores, &self.run.commits);
        commits.check()?;
        point::reached("driver-before-commit");
        // Made before the permission is given, so that a driver that settles a permitted step finds a table.
        let base = match target {
            Target::Exists(snapshot) => snapshot.clone(),
            Target::New(new) => {
                let made = DeltaTable::create(stores, &self.location, new).await?;
                Box::pin(self.refuse_filled(&made, rows)).await?;
                made
            }
        };
        let pending = match quarantine {
            Some(quarantine) => {
                Box::pin(quarantine::pending(self.run, &self.transaction, quarantine, &rows.written)).await?
            }
            None => None,
        };
        let mut note = None;
        if let Some(pending) = &pending {
            note = Some(Box::pin(pending.note(&base)).await?);
            point::reached("driver-after-note");
        }
        let permit = commits.permit(&self.table.name.to_string(), &made_from.inputs).await?;
        let request = CommitRequest {
            change: rows.change.clone(),
            adds: rows.adds().cloned().collect(),
            txn: self.transaction.clone(),
            states: rows.states.iter().cloned().chain(note).collect(),
            metrics: BTreeMap::from([
                ("numSourceRows".to_owned(), rows.written.input_rows.to_string()),
                ("numOutputRows".to_owned(), rows.written.output_rows.to_string()),
                ("lakeCommitPermit".to_owned(), permit.to_string()),
                ("lakeCommitInputs".to_owned(), made_from.inputs.clone()),
            ])
            .into_iter()
            .chain(rows.changes.iter().flat_map(record::metrics))
            .chain(record::measures(self.table, &rows.written))
            .chain(made_from.metric(&rows.written))
            .chain(made_from.reads.clone())
            .chain(made_from.columns.clone())
            .chain(RunSettings::metric(&self.run.pipeline, self.run.identity.moment.timestamp_micros()))
            .collect(),
            user_metadata: Some(self.run.identity.run_id.clone()),
        };
        let outcome = commit_while(stores, &base, request, &|| commits.check()).await?;
        point::reached("driver-after-commit");
        if let CommitOutcome::Committed(version) = outcome {
            self.run.checks.mark_consistent(&base, version);
            upkeep::checkpoint(self.run, &base, version).await;
            if let Some(pending) = pending.filter(|_| self.run.staging.is_some()) {
                Box::pin(pending_commits::follow(stores, &pending, &|| commits.check())).await?;
            }
        }
        Ok((base, outcome))
    }

    /// Refuses rows that were made for a new table when others have made it and written it since. They were compared with no
    /// row, or are made from what another run of the job has read by now.
    async fn refuse_filled(&self, table: &Snapshot, rows: &Uncommitted) -> Result<()> {
        let mut is_late =
            rows.change.keeps_what_it_reads() && (table.version() > 0 || !table.live_files().await?.is_empty());
        for (id, _) in &rows.states {
            is_late |= table.txn_version(id).await?.is_some();
        }
        // Another driver of this run has committed: the commit finds that out.
        if !is_late || table.has_committed(&self.transaction).await? {
            return Ok(());
        }
        let message = format!(
            "table '{}' was made and written by others while this step ran; run the step again",
            table.location()
        );
        Err(EngineError::new(ErrorClass::Conflict, CONFLICT, message))
    }

    /// Removes data files that no commit will name. They would be harmless orphans, so a failure to remove one is
    /// only logged. After a commit of unknown outcome they stay: they may be the table's. A branch removes no data file.
    async fn discard(&self, Work { rows, quarantine, .. }: &Work, cause: &EngineError) {
        if matches!(cause.class(), ErrorClass::Unavailable | ErrorClass::Internal) || self.run.pipeline.branch.is_some()
        {
            return;
        }
        self.remove(&self.location, paths(rows.adds())).await;
        self.remove(&self.location, rows.change.written()).await;
        if let Some(quarantine) = quarantine {
            self.remove(&quarantine.location, paths(&rows.written.quarantined)).await;
        }
    }

    async fn remove(&self, table: &Url, paths: Vec<String>) {
        let Ok(store) = self.run.stores.rooted(table) else { return };
        for path in paths {
            // Parsed: a path that is made of a text has its `%` encoded once more.
            let Ok(path) = object_store::path::Path::parse(&path) else { continue };
            if let Err(error) = object_store::ObjectStoreExt::delete(&store, &path).await {
                tracing::warn!(%table, "an uncommitted file could not be removed: {error}");
            }
        }
    }
}

fn paths<'a>(adds: impl IntoIterator<Item = &'a Add>) -> Vec<String> {
    adds.into_iter().map(|add| add.path.clone()).collect()
}
