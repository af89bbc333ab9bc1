//! Compares the changes of a range with those before it, which other tasks or earlier runs have read. Edge; `order` decides.

use arrow::array::RecordBatch;
use lake_engine_base::{EngineError, Result};

use super::Reader;
use crate::order::{ChangeOrder, MAX_REMEMBERED, Stamp};
use crate::ranges::Range;
use crate::record::Record;
use crate::rows::with_times;

/// Offsets before a range that are fetched with it, for their positions. Some are tombstones or marks of transactions.
pub(super) const LEAD_IN: i64 = 16;
/// Offsets of the first look back for times, and of later ones at most.
const FIRST_WINDOW: i64 = 256;
const MAX_WINDOW: i64 = 8192;

impl Reader {
    /// Notes the positions of records that the table gets otherwise.
    pub(super) async fn lead_in(&mut self, records: &[Record]) -> Result<()> {
        self.registry.teach(&mut self.rows, records).await?;
        for stamp in self.rows.stamps(records)? {
            self.order.begins_new_log(&stamp);
        }
        Ok(())
    }

    /// # Errors
    /// `invalid-job` (code `source-replaced`) when positions no longer order the changes.
    pub(super) fn check_positions(&mut self, stamps: &[Stamp]) -> Result<()> {
        let Some(stamp) = stamps.iter().find(|stamp| self.order.begins_new_log(stamp)) else { return Ok(()) };
        let message = format!(
            "the change at offset {} of partition {} of topic '{}' is newer than those before it and has a lower position in \
             the log, so it would lose against them: the database was moved or restored; write order_by_offset = true in the \
             source, and the table goes on",
            stamp.offset, self.range.partition, self.spec.topic
        );
        Err(EngineError::invalid("source-replaced", message))
    }

    /// The changes with times that rise for each key.
    pub(super) async fn raise_times(&mut self, changes: RecordBatch, stamps: &[Stamp]) -> Result<RecordBatch> {
        let earliest = stamps.iter().filter(|stamp| stamp.may_be_early()).map(|stamp| stamp.changed_us).min();
        if let (Some(first), Some(earliest)) = (stamps.first(), earliest)
            && earliest <= self.horizon_us
        {
            Box::pin(self.look_back(first.offset, earliest)).await?;
        }
        with_times(changes, &self.order.raise_times(stamps))
    }

    /// Reads back from an offset until the changes are older than `earliest_us`.
    async fn look_back(&mut self, mut until: i64, earliest_us: i64) -> Result<()> {
        let oldest = self.spec.first_offset(self.range.partition).max(until - MAX_REMEMBERED);
        let (mut windows, mut size) = (Vec::new(), FIRST_WINDOW);
        self.horizon_us = i64::MIN;
        while until > oldest {
            let range = Range { from: oldest.max(until - size), until, ..self.range };
            let records = Box::pin(self.records(range)).await?;
            let stamps = self.rows.stamps(&records)?;
            let newest = stamps.iter().map(|stamp| stamp.changed_us).max();
            windows.push(stamps);
            if let Some(newest) = newest.filter(|newest| *newest < earliest_us) {
                self.horizon_us = newest;
                break;
            }
            (until, size) = (range.from, MAX_WINDOW.min(size * 2));
        }
        self.order = ChangeOrder::default();
        for stamps in windows.iter().rev() {
            self.order.raise_times(stamps);
        }
        Ok(())
    }
}
