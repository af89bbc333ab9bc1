//! What the log says of a run's steps. Edge.

use lake_engine_base::malformed::Malformed;
use lake_engine_base::{EngineError, worklist};
use lake_engine_delta::{DeltaFilesScanExec, Written};
use lake_engine_session::planning::estimated_scan_bytes;
use lake_job::{ParseMode, Table};
use lake_proto::v1::StepRecord;
use lake_proto::{ErrorClass, StepState};

use crate::report::event::StepEvent;

/// Writes the line of an event that has one. While a step runs, its span names the table.
pub(super) fn take(table: &Table, event: StepEvent<'_>) {
    match event {
        StepEvent::Started => tracing::info!(mode = %table.mode, "step started"),
        StepEvent::Planned { plan, .. } => tracing::info!(
            table_files = DeltaFilesScanExec::files(plan).read,
            pieces = worklist::count(plan),
            estimated_bytes = estimated_scan_bytes(plan),
            "step planned"
        ),
        StepEvent::Noted { text, is_warning: true } => tracing::warn!("step warning: {text}"),
        StepEvent::Noted { text, is_warning: false } => tracing::info!("step note: {text}"),
        StepEvent::Written { scanned, written } => malformed(table, scanned, written),
        StepEvent::Staged(record) => {
            let StepRecord { rows_out: rows, files, bytes_out: bytes, elapsed_ms, .. } = *record;
            tracing::info!(table = %table.name, rows, files, bytes, elapsed_ms, "step staged");
        }
        StepEvent::Ended(record) => ended(table, record),
        StepEvent::Failed(error) => failed(table, error),
        _ => {}
    }
}

/// Whether the line of an event is written for each round of a job that keeps running, and not only for the first.
pub(super) const fn is_news(event: StepEvent<'_>) -> bool {
    matches!(event, StepEvent::Noted { is_warning: true, .. } | StepEvent::Written { .. } | StepEvent::Failed(_))
}

/// A step that has fewer rows than its files, or NULL in place of what they say, must not pass unseen.
fn malformed(table: &Table, scanned: &[Malformed], written: &Written) {
    let table = table.name.to_string();
    for source in scanned {
        let fate = match source.mode {
            ParseMode::Drop => "left out",
            ParseMode::Permissive | ParseMode::FailFast => "kept with NULL in place of what did not parse",
        };
        let name = &source.source;
        match written.malformed.iter().find(|counted| counted.source == source.source) {
            Some(counted) if counted.records() == 0 => {}
            Some(counted) => {
                tracing::warn!(table, source = name, records = counted.records(), "malformed records were {fate}");
            }
            None => tracing::debug!(
                table,
                source = name,
                "malformed records are {fate} and not counted: the files were read in another stage than the one \
                 that writes; a table that is filled `from` the source counts them"
            ),
        }
    }
}

fn ended(table: &Table, record: &StepRecord) {
    let table = table.name.to_string();
    let StepRecord { version, rows_out: rows, files, bytes_out: bytes, elapsed_ms, .. } = *record;
    if record.outcome == StepState::Skipped.name() {
        tracing::info!(table, version, rows, files, bytes, elapsed_ms, "step skipped: the run has committed it before");
    } else if record.outcome == StepState::Unchanged.name() {
        tracing::info!(table, version, elapsed_ms, "step unchanged");
    } else {
        tracing::info!(table, version, rows, files, bytes, elapsed_ms, "step committed");
    }
}

fn failed(table: &Table, error: &EngineError) {
    let table = table.name.to_string();
    let (class, code) = (error.class(), error.code());
    // A step that ends because its run does has not failed.
    if class == ErrorClass::Cancelled {
        tracing::info!(table, error.class = %class, error.code = code, "step killed: {error}");
    } else {
        tracing::error!(table, error.class = %class, error.code = code, "step failed: {error}");
    }
}
