//! What was decided, counted. Pure.

use std::collections::BTreeMap;

use arrow::array::{Array, AsArray, RecordBatch};
use arrow::datatypes::{Int8Type, Int32Type, Int64Type};
use arrow::util::display::array_value_to_string;
use datafusion::functions_aggregate::expr_fn::{count, sum};
use datafusion::logical_expr::ident;
use datafusion::prelude::DataFrame;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{FILE, ROW_NUMBER};
use lake_engine_keyed::decision::{OUTCOME, Outcome, ROWS};
use lake_proto::v1::RowChanges;

use crate::write::hiding::Gone;

/// How many rows have which outcome, and in which files they were.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Tally {
    pub(super) changes: RowChanges,
    /// Outcomes that rows have.
    pub(super) outcomes: Vec<Outcome>,
    /// What files lose, by their numbers; others keep all their rows as they are.
    pub(super) files: BTreeMap<usize, Gone>,
}

/// The question that [`Tally::of`] takes the answer of.
pub(super) fn tally(decided: DataFrame) -> Result<DataFrame> {
    let counted = vec![sum(ident(ROWS)).alias(ROWS), count(ident(ROW_NUMBER)).alias(ROW_NUMBER)];
    Ok(decided.aggregate(vec![ident(OUTCOME), ident(FILE)], counted)?)
}

impl Tally {
    /// # Errors
    /// `internal` for batches with other columns.
    pub(super) fn of(batches: &[RecordBatch]) -> Result<Self> {
        let wrong = || EngineError::internal("what was decided has other columns");
        let mut tally = Self::default();
        for batch in batches {
            let [outcomes, files, rows, numbered] = batch.columns() else { return Err(wrong()) };
            let outcomes = outcomes.as_primitive_opt::<Int8Type>().ok_or_else(wrong)?;
            let files = files.as_primitive_opt::<Int32Type>().ok_or_else(wrong)?;
            let rows = rows.as_primitive_opt::<Int64Type>().ok_or_else(wrong)?;
            let numbered = numbered.as_primitive_opt::<Int64Type>().ok_or_else(wrong)?;
            let positive = |count: Option<i64>| count.and_then(|count| u64::try_from(count).ok()).unwrap_or(0);
            for (((outcome, file), rows), numbered) in outcomes.iter().zip(files).zip(rows).zip(numbered) {
                let outcome = outcome.and_then(Outcome::of_code).ok_or_else(wrong)?;
                tally.add(outcome, positive(rows));
                if let Some(file) = file.and_then(|file| usize::try_from(file).ok()) {
                    let gone = tally.files.entry(file).or_default();
                    gone.rows += positive(rows);
                    gone.numbered += positive(numbered);
                }
            }
        }
        Ok(tally)
    }

    fn add(&mut self, outcome: Outcome, rows: u64) {
        if !self.outcomes.contains(&outcome) {
            self.outcomes.push(outcome);
        }
        let changes = &mut self.changes;
        match outcome {
            Outcome::Inserted => changes.inserted += rows,
            Outcome::Updated => changes.updated += rows,
            Outcome::Tied => {
                changes.updated += rows;
                changes.ties += rows;
            }
            Outcome::Deleted => changes.deleted += rows,
            Outcome::Unchanged => changes.unchanged += rows,
            Outcome::Late => changes.late += rows,
            Outcome::UnmatchedDelete | Outcome::KnownDelete => changes.unmatched_deletes += rows,
            Outcome::Remembered => {}
        }
    }

    /// Whether the table gets other rows.
    pub(super) fn changes_rows(&self) -> bool {
        self.changes.inserted + self.changes.updated + self.changes.deleted > 0
    }
}

/// `a = 1, b = NULL`
pub(super) fn first_row(batches: &[RecordBatch]) -> String {
    let Some(batch) = batches.iter().find(|batch| batch.num_rows() > 0) else { return "none".to_owned() };
    let shown = |(field, column): (&std::sync::Arc<arrow::datatypes::Field>, &arrow::array::ArrayRef)| {
        let value = array_value_to_string(column.as_ref(), 0).unwrap_or_default();
        format!("{} = {}", field.name(), if column.is_null(0) { "NULL" } else { &value })
    };
    batch.schema().fields().iter().zip(batch.columns()).map(shown).collect::<Vec<_>>().join(", ")
}
