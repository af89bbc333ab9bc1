//! Followed tables of one database are published at one position of its log, also after their first copies. Edge.
//!
//! Each copy has a snapshot of its own. So the copies are staged first, and then all tables read the log up to the same end.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_connectors::source::stream::position_id;
use lake_engine_delta::DeltaTable;
use lake_engine_stores::parse_url;
use lake_job::{Start, Table, WriteMode};
use lake_proto::v1::StepRecord;

use crate::inputs::{followed_source, transaction};
use crate::report::record;
use crate::run::Run;

/// Runs the steps of tables that are not `done`, and returns all that are done then.
///
/// # Errors
/// As [`Run::schedule`].
pub(super) async fn schedule_tables(run: &Arc<Run>, done: Vec<StepRecord>) -> Result<Vec<StepRecord>> {
    let all = Vec::from_iter(0..run.pipeline.tables.len());
    let mut copying = Vec::new();
    for ((index, table), upstream) in run.pipeline.tables.iter().enumerate().zip(run.pipeline.dependencies()) {
        let is_done = done.iter().any(|step| run.index_of(step) == Some(index));
        if !run.is_further && upstream.is_empty() && !is_done && Box::pin(will_copy(run, table)).await? {
            copying.push(index);
        }
    }
    if copying.is_empty() {
        return run.schedule(&all, done).await;
    }
    let mut first = Run::clone(run);
    first.is_first_copy = true;
    let copies = Arc::new(first).schedule(&copying, Vec::new()).await?;

    let mut second = Run::clone(run);
    for (_, table) in second.pipeline.tables.iter_mut().enumerate().filter(|(index, _)| copying.contains(index)) {
        (table.streams.start, table.full_refresh) = (Start::Last, false);
        // That is what `--full-refresh` makes of an append.
        if table.mode == WriteMode::Overwrite {
            table.mode = WriteMode::Append;
        }
    }
    run.logs.begin_round();
    let steps = Arc::new(second).schedule(&all, done).await?;
    let with_copy = |step: StepRecord| match copies.iter().find(|copy| copy.table == step.table) {
        Some(copy) => record::combined(copy.clone(), step),
        None => step,
    };
    Ok(steps.into_iter().map(with_copy).collect())
}

/// Whether the step begins with all rows of a table, of a database of which the job follows several.
async fn will_copy(run: &Run, table: &Table) -> Result<bool> {
    let Some((source, postgres)) = followed_source(&run.pipeline, table) else { return Ok(false) };
    if postgres.changes.as_ref().is_none_or(|followers| followers.len() < 2) {
        return Ok(false);
    }
    match table.streams.start {
        Start::Now => Ok(false),
        Start::Anew | Start::Beginning => Ok(true),
        Start::Last => {
            let Some(target) = DeltaTable::open(&run.stores, &parse_url(&table.location)?).await? else {
                return Ok(true);
            };
            let (reader, _) = transaction(&run.pipeline, table, 0);
            Ok(target.txn_version(&position_id(&reader, source)).await?.is_none())
        }
    }
}
