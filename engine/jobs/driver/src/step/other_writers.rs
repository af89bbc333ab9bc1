//! What other programs have done to the table of a step: restored it, or overwritten a commit. Edge.

use lake_engine_base::Result;
use lake_engine_delta::{DeltaTable, Snapshot};
use lake_engine_stores::parse_url;
use lake_engine_tables::maintain::rewind::rewind;
use lake_job::{Start, Table, WriteMode};
use lake_proto::ErrorCode;

use crate::inputs::transaction;
use crate::report::event::StepEvent;
use crate::run::Run;

/// Shows what was found for the step at `index`.
pub(crate) fn report_warnings(run: &Run, index: usize) {
    let warnings = run.checks.warnings.lock().remove(&index);
    for text in warnings.iter().flatten() {
        run.report(index, StepEvent::Noted { text, is_warning: true });
    }
}

/// Opens the table of the step at `index`, after what it remembers has followed a RESTORE of another program.
///
/// # Errors
/// As [`DeltaTable::open`] and [`rewind`].
pub(crate) async fn open_target(run: &Run, index: usize, table: &Table) -> Result<Option<Snapshot>> {
    let location = parse_url(&table.location)?;
    let has_state = !table.streams.reads.is_empty() || matches!(table.mode, WriteMode::Merge(_) | WriteMode::Scd2(_));
    let (step, _) = transaction(&run.pipeline, table, 0);
    // Rows that are missing matter only to a step that goes on behind them.
    let needs_position = !table.streams.reads.is_empty() && table.streams.start == Start::Last;
    let may_write = || run.commits.check();
    loop {
        let Some(target) = DeltaTable::open(&run.stores, &location).await? else { return Ok(None) };
        if !has_state || run.checks.is_consistent(&target) {
            return Ok(Some(target));
        }
        let restored = match Box::pin(rewind(&target, &step, &may_write)).await {
            Err(error) if error.kind() == ErrorCode::TableRestored && !needs_position => None,
            outcome => outcome?,
        };
        let Some(version) = restored else {
            run.checks.mark_consistent(&target, target.version());
            return Ok(Some(target));
        };
        let text = format!(
            "another program has restored {} to version {version}: what was read since is read again",
            table.name
        );
        run.checks.warn(index, text);
    }
}
