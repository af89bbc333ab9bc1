//! The timestamps of a topic with `LogAppendTime`. Edge.
//!
//! A broker writes its time only into the head of a batch, and krafka 0.28 gives each record the producer's time instead. So
//! the broker's index of times is asked, once for each timestamp that the records have.

use chrono::Utc;
use krafka::KrafkaError;
use krafka::admin::{ListOffsetsOptions, OffsetSpec};
use krafka::consumer::TopicPartition;
use lake_engine_base::{EngineError, Result};

use super::{Reader, explained};
use crate::record::Record;

/// How far the clock of a broker may be ahead of ours.
const MAX_SKEW_MS: i64 = 86_400_000;

impl Reader {
    /// Gives the broker's times to the records with these offsets, which rise.
    pub(super) async fn set_append_times(&self, records: &mut [Record], offsets: &[i64]) -> Result<()> {
        let mut records: Vec<&mut Record> =
            records.iter_mut().filter(|record| offsets.binary_search(&record.offset).is_ok()).collect();
        let (Some(first), Some(last)) = (records.first(), records.last()) else { return Ok(()) };
        let mut time = self.append_time(first.offset, first.timestamp_ms).await?;
        let last_time = self.append_time(last.offset, time).await?;
        let mut starts = vec![(first.offset, time)];
        while time < last_time {
            let (offset, next) = Box::pin(self.first_after(time)).await?;
            starts.push((offset, next));
            time = next;
        }
        for record in &mut records {
            let at = starts.partition_point(|(offset, _)| *offset <= record.offset).saturating_sub(1);
            record.timestamp_ms = starts.get(at).ok_or_else(unknown)?.1;
        }
        Ok(())
    }

    /// The latest time that leads to this offset or an earlier one. The search begins around `guess`.
    async fn append_time(&self, offset: i64, guess: i64) -> Result<i64> {
        let limit = Utc::now().timestamp_millis() + MAX_SKEW_MS;
        let (mut low, mut high, mut next, mut step) = (0, limit, guess, 1_i64);
        while high - low > 1 {
            let time = if low < next && next < high { next } else { low + (high - low) / 2 };
            if (0..=offset).contains(&Box::pin(self.offset_at(time)).await?) {
                (low, next) = (time, time.saturating_add(step));
            } else {
                (high, next) = (time, time.saturating_sub(step));
            }
            step = step.saturating_mul(8);
        }
        if low == 0 || high == limit { Err(unknown()) } else { Ok(low) }
    }

    /// -1 when no record is that new.
    async fn offset_at(&self, time: i64) -> Result<i64> {
        let partitions = [(self.topic.as_str(), self.partition)];
        loop {
            let found = Box::pin(self.consumer.offsets_for_times(&partitions, time)).await;
            match found.into_values().next().ok_or_else(unknown)? {
                Ok(offset) => return Ok(offset),
                Err(error) => self.tries.wait(&error).await?,
            }
        }
    }

    /// Offset and time of the first later record, which must be there.
    async fn first_after(&self, time: i64) -> Result<(i64, i64)> {
        let failed = |error: KrafkaError| explained(&error, &self.tries.connection);
        let asked = [(TopicPartition::new(self.topic.as_str(), self.partition), OffsetSpec::Timestamp(time + 1))];
        let admin = self.kafka.admin();
        let found = Box::pin(admin.list_offsets(asked, ListOffsetsOptions::default())).await.map_err(failed)?;
        let found = found.into_values().next().ok_or_else(unknown)?.map_err(failed)?;
        Ok((found.offset, found.timestamp.filter(|next| *next > time).ok_or_else(unknown)?))
    }
}

fn unknown() -> EngineError {
    let message = "the topic has LogAppendTime, and the brokers do not find its records by that time: select the columns \
                   without `timestamp` in 'sql'";
    EngineError::invalid("source-batch", message)
}
