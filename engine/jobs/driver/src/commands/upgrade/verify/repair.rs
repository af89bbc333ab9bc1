//! Makes a table equal to the table of PostgreSQL that it follows. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use datafusion::logical_expr::lit;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::malformed::Malformed;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::{CommitRequest, Written, commit_while};
use lake_engine_session::planning::{self, physical_plan};
use lake_engine_tables::write::target::{self, Destination};
use lake_engine_tables::write::{self, Rows, Writer};
use lake_job::{Condition, Start, Table, WriteMode, change};
use lake_proto::v1::StageProgress;

use super::checksums::{keys_of, with_keys};
use super::followed::{Comparison, Follower};
use crate::inputs::{ChangeUsage, Planned, transaction};
use crate::report::record;
use crate::run::Run;
use crate::step::{attempts, audit, query};

impl Follower<'_> {
    /// Mends what was `found`; everything, without a comparison. `run` is the job as it is. Returns how, for people.
    ///
    /// # Errors
    /// As a run of the step; `conflict` when the job has written the table since it was compared.
    pub(super) async fn repair(&self, mut run: Run, found: Option<&Comparison>) -> Result<&'static str> {
        // New versions of a history need a time behind all changes in the log, which only a new position gives.
        let is_merged = matches!(self.table.mode, WriteMode::Merge(_));
        let outcome = match found.filter(|found| is_merged && !found.needs_copy && !found.mismatch.is_partial) {
            Some(found) => Box::pin(self.merge(&run, found)).await.map(|()| "the rows that differ were written"),
            None => Box::pin(self.copy(&run)).await.map(|()| "the table was copied again"),
        };
        if !outcome.as_ref().is_err_and(|error| error.kind() == ErrorCode::MergeDuplicateTarget) {
            return outcome;
        }
        run.pipeline.runs_unchanged = true;
        if let Some(table) = run.pipeline.tables.get_mut(self.index) {
            (table.full_refresh, table.streams.start) = (true, Start::Anew);
        }
        Box::pin(attempts::execute(&run, self.index)).await?;
        Ok("the table had a key twice, and was filled anew")
    }

    async fn copy(&self, run: &Run) -> Result<()> {
        let usage = Box::pin(query::changes::usage(run, self.table, Some(self.target))).await?;
        let usage = ChangeUsage { must_copy: true, ..ChangeUsage::clone(&usage) };
        run.usages.by_table.lock().insert(self.table.name.clone(), Arc::new(usage));
        Box::pin(attempts::execute(run, self.index)).await.map(drop)
    }

    /// Writes the rows that differ, and leaves the table's position as it is.
    async fn merge(&self, run: &Run, found: &Comparison) -> Result<()> {
        let (table, moment, run_number) = (unordered(self.table), run.identity.moment, run.identity.run_number);
        let session = run.planning(&Planned::new()).session(run.runner.session_config())?;
        // Each change that the table has not read is newer than this.
        let sequence = self.target.txn_version(&format!("{}/sequence", self.position_id())).await?;
        let frame = corrections(found, &session).await?.with_column(change::SEQUENCE, lit(sequence.unwrap_or(0)))?;
        let frame = audit::audited(&table, frame, moment, &run.identity.run_id)?;
        let query = frame.logical_plan();
        let (plan, columns) = (physical_plan(&session, query).await?, planning::columns(&session, query)?);
        let Destination { target, spec, checks, .. } =
            target::plan(&table, self.target.location(), Some(self.target.clone()), &columns, &session, moment)?;
        let (progress, written) = (|_: &[StageProgress]| {}, |_: &[Malformed], _: &Written| {});
        let writer = Writer {
            table: table.name.to_string(),
            spec,
            session: &session,
            moment,
            run_number,
            runner: &*run.runner,
            progress: &progress,
            written: &written,
        };
        let mut rows = write::mode(&table).write(Rows { query, plan, checks }, &target, &writer).await?;
        rows.change.states.push(self.position_id());
        let metrics: BTreeMap<String, String> = rows.changes.iter().flat_map(record::metrics).collect();
        let request = CommitRequest {
            change: rows.change.clone(),
            adds: rows.adds().cloned().collect(),
            // Under the step's own id, a paused job would take its next rounds for committed.
            txn: (format!("{}/repair", transaction(&run.pipeline, &table, 0).0), run_number),
            states: rows.states.clone(),
            metrics,
            user_metadata: Some(run.identity.run_id.clone()),
        };
        commit_while(&run.stores, self.target, request, &|| run.commits.check()).await.map(drop)
    }
}

/// The step for rows that were checked already, and win whatever the table has.
fn unordered(table: &Table) -> Table {
    let mut table = Table { expectations: Vec::new(), contract: Vec::new(), quarantine: None, ..table.clone() };
    table.omit.retain(|name| name == change::OP);
    if let WriteMode::Merge(merge) = &mut table.mode {
        merge.keyed.sequence_by.clear();
        let text = format!("{} = 'delete'", change::OP);
        merge.keyed.delete_when = Some(Condition { text, origin: merge.keyed.origin.clone() });
    }
    table
}

/// The expected rows as updates, and deletes for the keys that only the table has.
async fn corrections(found: &Comparison, session: &SessionContext) -> Result<DataFrame> {
    let (mut all, mut kept) = (None, BTreeSet::new());
    if !found.mismatch.expected.is_empty() {
        let rows = session.read_batches(found.mismatch.expected.clone())?;
        kept = keys_of(rows.clone(), found.sides.keys).await?;
        all = Some(rows.with_column(change::OP, lit("update"))?);
    }
    let mut gone = Vec::new();
    for batch in &found.mismatch.stored {
        gone.push(with_keys(batch, found.sides.keys, |key| !kept.contains(key))?);
    }
    if gone.is_empty() {
        return all.ok_or_else(|| EngineError::internal("checksums differ, and no rows do"));
    }
    let deletes = session.read_batches(gone)?.with_column(change::OP, lit("delete"))?;
    Ok(match all {
        Some(updates) => updates.union(deletes)?,
        None => deletes,
    })
}
