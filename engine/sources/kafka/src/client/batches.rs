//! The record batches in the answer to a fetch, by "Message Format" in Kafka's documentation. Pure.

use std::collections::BTreeSet;

use bytes::Bytes;
use krafka::__private::protocol::{AbortedTransaction, RecordBatch};
use krafka::TimestampType;

use super::legacy;
use crate::record::Record;

/// Where all formats have their number.
const MAGIC_AT: usize = 16;

/// What is left of an answer. It is decoded batch by batch, because it may be compressed.
#[derive(Default)]
pub(super) struct Batches {
    partition: i32,
    bytes: Bytes,
    /// Producer and first offset of the aborted transactions whose marks are still to come.
    aborted: BTreeSet<(i64, i64)>,
}

pub(super) struct Batch {
    /// The committed ones.
    pub(super) records: Vec<Record>,
    /// Behind its last offset, whose record may be compacted.
    pub(super) end: i64,
    pub(super) epoch: Option<i32>,
}

impl Batches {
    pub(super) fn new(partition: i32, bytes: Bytes, aborted: &[AbortedTransaction]) -> Self {
        Self {
            partition,
            bytes,
            aborted: aborted.iter().map(|found| (found.producer_id, found.first_offset)).collect(),
        }
    }

    /// The next batch; `None` after the last whole one.
    ///
    /// # Errors
    /// What is wrong with it.
    pub(super) fn pop(&mut self) -> Result<Option<Batch>, String> {
        let Some(mut entry) = legacy::split_entry(&mut self.bytes) else { return Ok(None) };
        if matches!(entry.get(MAGIC_AT), Some(0 | 1)) {
            let (records, end) = legacy::decode(self.partition, entry)?;
            return Ok(Some(Batch { records, end, epoch: None }));
        }
        let mut batch = RecordBatch::decode(&mut entry).map_err(|error| error.to_string())?;
        let last = batch.base_offset.saturating_add(i64::from(batch.last_offset_delta));
        let begun = (batch.producer_id, i64::MIN)..=(batch.producer_id, last);
        if is_abort_mark(&batch) {
            self.aborted.retain(|transaction| !begun.contains(transaction));
        }
        let is_aborted = batch.attributes.is_transactional && self.aborted.range(begun).next().is_some();
        if is_aborted || batch.attributes.is_control_batch {
            batch.records.clear();
        }
        let append_time =
            (batch.attributes.timestamp_type == TimestampType::LogAppendTime).then_some(batch.max_timestamp);
        let mut records = Vec::with_capacity(batch.records.len());
        for found in batch.records {
            let headers = found.headers.into_iter();
            records.push(Record {
                partition: self.partition,
                offset: batch.base_offset.saturating_add(i64::from(found.offset_delta)),
                timestamp_ms: append_time.unwrap_or(batch.base_timestamp.saturating_add(found.timestamp_delta)),
                is_append_time: append_time.is_some(),
                key: found.key,
                value: found.value,
                headers: headers
                    .map(|header| (String::from_utf8_lossy(&header.key).into_owned(), header.value))
                    .collect(),
            });
        }
        Ok(Some(Batch { records, end: last.saturating_add(1), epoch: Some(batch.partition_leader_epoch) }))
    }
}

/// The key of a control record has a version and then a type, which is 0 for an abort.
fn is_abort_mark(batch: &RecordBatch) -> bool {
    let key = batch.records.first().and_then(|record| record.key.as_deref());
    batch.attributes.is_control_batch && matches!(key, Some([_, _, 0, 0, ..]))
}
