//! A step under way: checks its rows, and commits them once. Edge.

use std::collections::BTreeMap;
use std::time::Instant;

use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{CommitOutcome, CommitRequest, DeltaTable, Snapshot, commit_while, committed};
use lake_engine_tables::maintain::branches::RunSettings;
use lake_engine_tables::pending_commits;
use lake_engine_tables::write::quarantine::Quarantine;
use lake_engine_tables::write::target::Target;
use lake_engine_tables::write::{Uncommitted, expectations};
use lake_job::Table;
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, point};
use tracing::Instrument;
use url::Url;

use super::made_from::MadeFrom;
use super::{quarantine, upkeep};
use crate::inputs;
use crate::report::event::StepEvent;
use crate::report::{record, spans};
use crate::run::Run;

/// What a step has done and not committed yet.
pub(crate) struct Work {
    pub(crate) target: Target,
    pub(crate) rows: Uncommitted,
    /// Where rows go that are not good enough; `None` when all are, or none of them are kept.
    pub(crate) quarantine: Option<Quarantine>,
    pub(crate) made_from: MadeFrom,
}

/// A step under way.
pub(crate) struct Step<'a> {
    pub(crate) run: &'a Run,
    pub(crate) index: usize,
    pub(crate) table: &'a Table,
    /// Of its table.
    pub(crate) location: Url,
    /// What its commit is known by, in every attempt of the run.
    pub(super) transaction: (String, i64),
    pub(super) started: Instant,
}

impl Step<'_> {
    pub(crate) fn report(&self, event: StepEvent<'_>) {
        self.run.report(self.index, event);
    }

    /// The record of a step that an earlier attempt of the run has committed, as `newest` at the latest. What it committed
    /// is only shown, so the step does not fail where that cannot be read any more.
    pub(super) async fn skipped(&self, table: &Snapshot, newest: i64) -> StepRecord {
        let found = committed(table, newest, &self.transaction).await.unwrap_or_else(|error| {
            tracing::warn!(error.code = error.code(), "the figures of an earlier commit are unknown: {error}");
            None
        });
        record::skipped(self.table, newest, found.as_ref(), self.started)
    }

    /// Refuses rows that must not be committed.
    pub(super) fn accept(&self, rows: &Uncommitted) -> Result<()> {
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
    pub(super) async fn finish_quarantine(&self) -> Result<()> {
        // A note is removed at its end, so what it asks for must not be staged.
        let (stores, may_write) = (self.run.stores.unstaged(), || self.run.commits.check());
        Box::pin(pending_commits::finish(&stores, &self.location, &self.transaction.0, &may_write)).await
    }

    /// The outcome with the version that it is based on.
    pub(super) async fn commit(&self, work: &Work) -> Result<(Snapshot, CommitOutcome)> {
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
        Err(EngineError::new(ErrorClass::Conflict, ErrorCode::DeltaConflict, message))
    }

    /// Removes data files that no commit will name. They would be harmless orphans, so a failure to remove one is
    /// only logged. After a commit of unknown outcome they stay: they may be the table's. A branch removes no data file.
    pub(super) async fn discard(&self, Work { rows, quarantine, .. }: &Work, cause: &EngineError) {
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
