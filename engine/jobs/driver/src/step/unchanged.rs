//! Steps that have nothing to do: they end as UNCHANGED, without a commit (docs/design/commit-protocol.md#unchanged-steps). Edge.
//!
//! Those that read only what is new, while nothing is, are found here, before anything is planned: a job that runs every
//! minute costs little while nothing arrives. `made_from` finds those that would overwrite their table with the rows that it
//! has. They are found when it is their turn, because what they read is pinned only then.

use std::collections::BTreeMap;
use std::time::Instant;

use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_delta::operations::pending;
use lake_engine_stores::parse_url;
use lake_job::{DatabaseSource, Pipeline, Read, SourceInput, Start, Table};
use lake_proto::StepState;
use lake_proto::v1::StepRecord;
use tracing::Instrument;

use super::freshness;
use super::other_writers::{open_target, report_warnings};
use crate::inputs;
use crate::inputs::transaction;
use crate::report::event::StepEvent;
use crate::report::{record, spans};
use crate::run::Run;

/// Whether the step may end without a commit. Not under `--full-refresh`, and not while an earlier driver of the run may
/// still commit the step: only a commit with the same transaction keeps that out.
pub(crate) fn is_allowed(run: &Run, table: &Table) -> bool {
    !run.pipeline.runs_unchanged && !run.commits.is_unsettled(&table.name.to_string())
}

/// The records of the steps for which nothing has arrived, by their positions in the pipeline. `recorded` steps are done.
pub(crate) async fn steps(run: &Run, recorded: &[StepRecord]) -> BTreeMap<usize, StepRecord> {
    let mut unchanged: BTreeMap<usize, StepRecord> = BTreeMap::new();
    for (index, table) in run.pipeline.tables.iter().enumerate() {
        let name = table.name.to_string();
        let is_done = |name: &str| {
            recorded.iter().any(|step| step.table == name) || unchanged.values().any(|step| step.table == name)
        };
        // What earlier steps of this run will add is not there yet.
        let waits = |read: &Read| matches!(read, Read::Table(other) if !is_done(&other.to_string()));
        let is_looked_at = |read: &&Read| table.fresh_within.is_some() || inputs::streamed(table, read).is_some();
        let is_candidate = !table.streams.reads.is_empty() && is_allowed(run, table) && !is_done(&name);
        if !is_candidate || follows_log(&run.pipeline, table) || table.reads.iter().filter(is_looked_at).any(waits) {
            continue;
        }
        // A step whose input cannot be read, or is too old, fails when it is its turn.
        match step(run, index, table).instrument(spans::plan(&name)).await {
            Ok(Some(record)) => {
                unchanged.insert(index, record);
            }
            Ok(None) => {}
            Err(error) => tracing::debug!(table = name, "it is not known whether the step has anything to do: {error}"),
        }
    }
    unchanged
}

/// Whether the step reads the log of a database. Only reading that says what is new, so the step's table need not be opened here.
fn follows_log(pipeline: &Pipeline, table: &Table) -> bool {
    pipeline.sources.iter().any(|source| {
        matches!(source.input, SourceInput::Postgres(DatabaseSource { changes: Some(_), .. }))
            && table.reads.iter().any(|read| matches!(read, Read::Source(name) if *name == source.name))
    })
}

/// The record of the step when nothing has arrived for it.
async fn step(run: &Run, index: usize, table: &Table) -> Result<Option<StepRecord>> {
    let started = Instant::now();
    let location = parse_url(&table.location)?;
    let Some(target) = Box::pin(open_target(run, index, table)).await? else { return Ok(None) };
    // An earlier attempt of the run may have committed it, which is another thing to tell.
    if table.streams.start != Start::Last
        || target.has_committed(&transaction(&run.pipeline, table, run.identity.run_number)).await?
    {
        return Ok(None);
    }
    Box::pin(inputs::same_query(&run.pipeline, table, Some(&target))).await?;
    let reader = inputs::reader(&run.pipeline, table, Some(&target));
    for read in &table.reads {
        let Some(stream) = inputs::streamed(table, read) else { continue };
        if inputs::has_news(&run.pipeline, read, stream, &run.stores, &reader).await? {
            return Ok(None);
        }
    }
    // A driver that was lost may have left rows for the quarantine, which the next step on the table brings there.
    if table.quarantine.is_some() {
        let notes = pending::notes(&run.stores, &location).await?;
        if notes.iter().any(|note| note.pending.txn.0 == reader.id) {
            return Ok(None);
        }
    }
    if freshness::limits(&run.pipeline, table).next().is_some() {
        Box::pin(look_at_ages(run, index, table, &target)).await?;
    }
    report_warnings(run, index);
    Ok(Some(record::ended(table, StepState::Unchanged, target.version(), started)))
}

/// Looks how old everything is that the step reads: that nothing arrives any more is what the job wants to be warned of.
///
/// # Errors
/// As [`freshness::Looking::check`].
async fn look_at_ages(run: &Run, index: usize, table: &Table, target: &Snapshot) -> Result<()> {
    let planned = inputs::Planned::new();
    let planning = run.planning(&planned);
    let session = planning.session(run.runner.session_config())?;
    let has_column = freshness::limits(&run.pipeline, table).any(|limit| limit.column.is_some());
    let needed = if has_column { inputs::Needed::Rows } else { inputs::Needed::Columns };
    let inputs = inputs::register(planning, table, &session, Some(target), needed).await?;
    let looking = freshness::Looking { run, runner: &*run.runner, table, target: Some(target), session: &session };
    for text in &Box::pin(looking.check(&inputs)).await?.warnings {
        run.report(index, StepEvent::Noted { text, is_warning: true });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chrono::NaiveDate;
    use lake_job_file::LoadOptions;

    use super::*;

    const JOB: &str = r#"
[job]
name = "j"
version = 2
[warehouse]
root = "lake"
[connection.shop]
kind = "postgres"
url = { env = "SHOP_URL" }
[[source]]
name = "changes"
connection = "shop"
table = "public.orders"
changes = true
[[source]]
name = "whole"
connection = "shop"
table = "public.orders"
[[table]]
name = "bronze.changes"
from = "changes"
mode = "append"
[[table]]
name = "bronze.whole"
from = "whole"
mode = "overwrite"
[[table]]
name = "silver.changes"
from = "stream(bronze.changes)"
mode = "append"
"#;

    #[test]
    fn only_a_step_that_reads_changes_of_a_database_itself_follows_its_log() {
        let folder = tempfile::tempdir().unwrap();
        let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
        let pipeline = lake_job_file::parse("job.toml", JOB, &options, &|_| Err(String::new())).unwrap();
        let following = pipeline.tables.iter().filter(|table| follows_log(&pipeline, table));
        assert_eq!(following.map(|table| table.name.to_string()).collect::<Vec<_>>(), ["bronze.changes"]);
    }
}
