//! Refuses strings in `sequence_by` that put two rows of a key in another order than the dates or numbers that they spell. Pure.

mod values;

use std::cmp::Ordering;

use arrow::array::{Array, DynComparator, RecordBatch, UInt64Array, make_comparator};
use arrow::compute::{SortOptions, concat_batches, take_record_batch};
use arrow::datatypes::Schema;
use arrow::util::display::array_value_to_string;
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;

use super::decision::Plan;

/// Compares each row with the previous one of its key, and with the greatest one so far.
pub(crate) struct SequenceCheck {
    /// The keys, then the sequence columns.
    projection: Vec<usize>,
    key_count: usize,
    /// The greatest and the last row of the key with which the previous batch has ended.
    carry: Option<RecordBatch>,
}

impl SequenceCheck {
    /// `None` when no sequence column is a string.
    pub(crate) fn new(plan: &Plan, schema: &Schema) -> Option<Self> {
        let is_string =
            |column: &usize| schema.fields().get(*column).is_some_and(|field| field.data_type().is_string());
        let projection = plan.keys.iter().chain(&plan.sequence).copied().collect();
        plan.sequence.iter().any(is_string).then_some(Self { projection, key_count: plan.keys.len(), carry: None })
    }

    /// Takes the next batch of rows that are sorted by key.
    ///
    /// # Errors
    /// `data-quality` (code `sequence-order`).
    pub(crate) fn check(&mut self, batch: &RecordBatch) -> Result<()> {
        let batch = batch.project(&self.projection)?;
        let batch = concat_batches(batch.schema_ref(), self.carry.iter().chain([&batch]))?;
        let Some(last) = batch.num_rows().checked_sub(1) else { return Ok(()) };
        let comparators = batch.columns().iter().map(|column| make_comparator(column, column, SortOptions::default()));
        let comparators: Vec<DynComparator> = comparators.collect::<Result<_, _>>()?;
        let first_difference = |left: usize, right: usize| {
            comparators.iter().map(|compare| compare(left, right)).enumerate().find(|(_, order)| order.is_ne())
        };
        let mut greatest = 0;
        for row in 1..=last {
            let Some((column, order)) = first_difference(greatest, row) else { continue };
            if column < self.key_count {
                greatest = row;
                continue;
            }
            check_pair(&batch, column, greatest, row)?;
            if let Some((column, _)) = first_difference(row - 1, row).filter(|_| greatest != row - 1) {
                check_pair(&batch, column, row - 1, row)?;
            }
            if order == Ordering::Less {
                greatest = row;
            }
        }
        self.carry = Some(take_record_batch(&batch, &UInt64Array::from(vec![greatest as u64, last as u64]))?);
        Ok(())
    }
}

fn check_pair(batch: &RecordBatch, column: usize, left: usize, right: usize) -> Result<()> {
    let strings = batch.column(column);
    if !strings.data_type().is_string() {
        return Ok(());
    }
    let mut pair = [array_value_to_string(strings, left)?, array_value_to_string(strings, right)?];
    pair.sort();
    let [low, high] = pair;
    if !values::may_be_greater(&low, &high) {
        return Ok(());
    }
    let message = format!(
        "column '{}' of sequence_by is a string, so '{high}' would count as newer than '{low}'; convert it in the query, with \
         to_date, to_timestamp or CAST, and run once with --full-refresh if the table has the strings",
        batch.schema_ref().field(column).name()
    );
    Err(EngineError::new(ErrorClass::DataQuality, "sequence-order", message))
}
