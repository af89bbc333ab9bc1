//! Records of steps: what is kept of one, and shown. Pure.

use std::time::Instant;

use lake_engine_delta::{Committed, Written};
use lake_engine_tables::write::{Uncommitted, expectations};
use lake_job::{Model, Table};
use lake_proto::StepState;
use lake_proto::v1::{ExpectationResult, RowChanges, StepRecord};

/// Of a step whose rows are in the table, as `version`, by this attempt of the run; without how long its commit took.
pub(crate) fn committed(table: &Table, version: i64, rows: &Uncommitted, started: Instant) -> StepRecord {
    let written = &rows.written;
    StepRecord {
        rows_in: written.input_rows,
        rows_out: written.output_rows,
        bytes_out: written.output_bytes,
        files: u32::try_from(written.adds.len()).unwrap_or(u32::MAX),
        expectations: expectations::results(table, written),
        changes: changes(rows),
        ..ended(table, StepState::Committed, version, started)
    }
}

fn changes(rows: &Uncommitted) -> Option<RowChanges> {
    match rows.written.quarantined_rows {
        0 => rows.changes,
        quarantined => Some(RowChanges { quarantined, ..rows.changes.unwrap_or_default() }),
    }
}

/// Of a step whose rows were in the table already, by an earlier attempt of the run: at the latest as `version`, and as
/// the log has it in `found`.
pub(crate) fn skipped(table: &Table, version: i64, found: Option<&Committed>, started: Instant) -> StepRecord {
    let record = ended(table, StepState::Skipped, version, started);
    match found {
        Some(found) => with(record, found),
        None => record,
    }
}

/// Of a step that has ended like this, with its table at this version; without figures.
pub(crate) fn ended(table: &Table, outcome: StepState, version: i64, started: Instant) -> StepRecord {
    StepRecord {
        table: table.name.to_string(),
        outcome: outcome.to_string(),
        version,
        elapsed_ms: elapsed_ms(started),
        ..StepRecord::default()
    }
}

/// The record with the figures of the commit.
pub(crate) fn with(record: StepRecord, found: &Committed) -> StepRecord {
    StepRecord {
        version: found.version,
        rows_in: found.input_rows,
        rows_out: found.output_rows,
        bytes_out: found.bytes,
        files: u32::try_from(found.files).unwrap_or(u32::MAX),
        ..record
    }
}

/// The record of a step with another round of it.
pub(crate) fn combined(total: StepRecord, round: StepRecord) -> StepRecord {
    let has_committed = [&total, &round].iter().any(|step| step.outcome == StepState::Committed.name());
    StepRecord {
        outcome: if has_committed { StepState::Committed.to_string() } else { round.outcome },
        version: round.version,
        rows_in: total.rows_in.saturating_add(round.rows_in),
        rows_out: total.rows_out.saturating_add(round.rows_out),
        bytes_out: total.bytes_out.saturating_add(round.bytes_out),
        files: total.files.saturating_add(round.files),
        elapsed_ms: total.elapsed_ms.saturating_add(round.elapsed_ms),
        commit_ms: total.commit_ms.saturating_add(round.commit_ms),
        expectations: combined_expectations(total.expectations, round.expectations),
        changes: match (total.changes, round.changes) {
            (Some(total), Some(round)) => Some(total.plus(&round)),
            (total, round) => total.or(round),
        },
        table: total.table,
    }
}

/// A round without rows has no expectations.
fn combined_expectations(total: Vec<ExpectationResult>, round: Vec<ExpectationResult>) -> Vec<ExpectationResult> {
    if total.len() != round.len() {
        return if total.is_empty() { round } else { total };
    }
    let both = total.into_iter().zip(round);
    both.map(|(total, round)| ExpectationResult {
        violations: total.violations.saturating_add(round.violations),
        checked: match (total.checked, round.checked) {
            (Some(total), Some(round)) => Some(total.saturating_add(round)),
            (total, round) => total.or(round),
        },
        ..total
    })
    .collect()
}

/// Spark's names for what a merge has done, for the table's history.
pub(crate) fn metrics(changes: &RowChanges) -> [(String, String); 3] {
    [
        ("numTargetRowsInserted", changes.inserted),
        ("numTargetRowsUpdated", changes.updated),
        ("numTargetRowsDeleted", changes.deleted),
    ]
    .map(|(name, rows)| (name.to_owned(), rows.to_string()))
}

/// How good a model is that the step has trained, for the history of its table. The model's row is alone in its file, so that the
/// file's statistics have its values.
pub(crate) fn measures(table: &Table, written: &Written) -> Vec<(String, String)> {
    let file = written.adds.first().filter(|_| table.model.is_some());
    let statistics: Option<serde_json::Value> = file.and_then(|add| serde_json::from_str(add.stats.as_ref()?).ok());
    let measure = |name: &str| {
        let value = statistics.as_ref()?.get("minValues")?.get(name).filter(|value| value.is_number())?;
        Some((Model::metric(name), value.to_string()))
    };
    Model::MEASURES.into_iter().filter_map(measure).collect()
}

/// Milliseconds since `started`.
pub(crate) fn elapsed_ms(started: Instant) -> u64 {
    u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX)
}
