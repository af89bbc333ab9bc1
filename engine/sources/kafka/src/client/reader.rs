//! Fetches one partition from its leader. Edge.

use std::collections::VecDeque;
use std::time::Duration;

use kafka_protocol::messages::FetchRequest;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use lake_engine_base::{EngineError, ErrorCode, Result};
use tokio::time::sleep;

use super::batches::Batches;
use super::cluster::topic_name;
use super::errors::{Retries, check, unavailable};
use super::{BEGINNING, Client};
use crate::ranges::Range;
use crate::record::Record;

/// How long a broker may wait for records, such as those in tiered storage.
const MAX_WAIT_MS: i32 = 500;
/// After so long a topic that is missing was deleted.
const MAX_METADATA_LAG: Duration = Duration::from_secs(3);
/// Records that are given out at once.
const MAX_RECORDS: usize = 4096;

/// Reads one partition. Brokers keep no session for it.
pub(crate) struct Reader {
    client: Client,
    topic: String,
    /// The offsets that are not decoded yet.
    range: Range,
    /// What one answer has at most, unless its first batch is larger.
    answer_bytes: i32,
    fetched: Batches,
    decoded: VecDeque<Record>,
    /// Where the last fetch began.
    asked_from: Option<i64>,
    /// The latest leader epoch of the records that were read.
    pub(super) epoch: Option<i32>,
    /// Whether records that are removed while they are read give a warning and no error.
    pub(crate) skips_gaps: bool,
    retries: Retries,
}

impl Reader {
    pub(super) fn new(client: &Client, topic: &str, range: Range, answer_bytes: i32) -> Self {
        Self {
            client: client.clone(),
            topic: topic.to_owned(),
            range,
            answer_bytes,
            fetched: Batches::default(),
            decoded: VecDeque::new(),
            asked_from: None,
            epoch: None,
            skips_gaps: false,
            retries: Retries::new(&client.cluster.what),
        }
    }

    /// The next records, in their order; `None` when there is none before the last offset. Offsets have holes, also at the end:
    /// records that were compacted, those of transactions that were taken back, and the marks of transactions.
    ///
    /// # Errors
    /// `not-found` (code `source-gap`) when the records were removed meanwhile; `invalid-job` (code `source-batch`) when they are
    /// damaged; as [`Client::open`].
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Record>>> {
        loop {
            self.decode().map_err(|error| self.located(error))?;
            let count = self.decoded.len().min(MAX_RECORDS);
            if count > 0 {
                return Ok(Some(self.decoded.drain(..count).collect()));
            }
            if self.range.from >= self.range.until {
                return Ok(None);
            }
            match Box::pin(self.refill()).await {
                Err(error) if self.skips_gaps && error.kind() == ErrorCode::SourceGap => {
                    Box::pin(self.skip_gap()).await?
                }
                refilled => refilled.map_err(|error| self.located(error))?,
            }
        }
    }

    fn decode(&mut self) -> Result<()> {
        while self.decoded.len() < MAX_RECORDS && self.range.from < self.range.until {
            let Some(batch) = self.fetched.pop().map_err(|cause| undecodable(self.range.from, cause))? else { break };
            let (wanted, before) = (self.range.from..self.range.until, self.decoded.len());
            self.decoded.extend(batch.records.into_iter().filter(|record| wanted.contains(&record.offset)));
            if self.decoded.len() > before {
                self.epoch = self.epoch.max(batch.epoch);
            }
            self.range.from = self.range.from.max(batch.end);
        }
        Ok(())
    }

    async fn refill(&mut self) -> Result<()> {
        if self.asked_from.replace(self.range.from) == Some(self.range.from) {
            // A new leader may not know yet how far its records are committed.
            self.retries.wait(unavailable(format!("no records come from offset {}", self.range.from))).await?;
        } else {
            self.retries.reset();
        }
        while let Err(error) = Box::pin(self.fetch()).await {
            self.client.cluster.forget(&self.topic);
            self.retries.wait_for_topic(error, MAX_METADATA_LAG).await?;
        }
        Ok(())
    }

    async fn fetch(&mut self) -> Result<()> {
        let (cluster, partition) = (&self.client.cluster, self.range.partition);
        let metadata = cluster.metadata(&self.topic).await?;
        let leader = metadata.leader(partition)?;
        // Later versions name topics by their ids.
        let response = cluster.send(&leader.address, &self.request(leader.epoch), 4..=12).await?;
        check(response.error_code, &self.topic)?;
        if let Ok(pause @ 1..) = u64::try_from(response.throttle_time_ms) {
            // The answer to a client above its quota has no partition.
            sleep(Duration::from_millis(pause)).await;
            self.asked_from = None;
        }
        let found = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
        check(found.error_code, &self.topic)?;
        let aborted =
            found.aborted_transactions.iter().flatten().map(|found| (found.producer_id.0, found.first_offset));
        self.fetched = Batches::new(partition, found.records.unwrap_or_default(), aborted.collect());
        Ok(())
    }

    fn request(&self, epoch: i32) -> FetchRequest {
        let partition = FetchPartition::default()
            .with_partition(self.range.partition)
            .with_fetch_offset(self.range.from)
            .with_current_leader_epoch(epoch)
            .with_partition_max_bytes(self.answer_bytes);
        FetchRequest::default()
            .with_max_wait_ms(MAX_WAIT_MS)
            .with_min_bytes(1)
            .with_max_bytes(self.answer_bytes)
            .with_isolation_level(self.client.isolation as i8)
            .with_topics(vec![
                FetchTopic::default().with_topic(topic_name(&self.topic)).with_partitions(vec![partition]),
            ])
    }

    /// Goes on at the first record that is left. A partition that was cut back has none in the range.
    async fn skip_gap(&mut self) -> Result<()> {
        let Range { partition, from, until } = self.range;
        let firsts = self.client.offsets(&self.topic, BEGINNING, self.client.isolation).await?;
        self.range.from = firsts.get(&partition).copied().filter(|first| *first > from).unwrap_or(until).min(until);
        let (topic, next) = (&self.topic, self.range.from);
        tracing::warn!(
            "records may be lost, because the offsets from {from} to {next} of {topic}-{partition} were removed"
        );
        Ok(())
    }

    fn located(&self, error: EngineError) -> EngineError {
        error.within(format!("partition {} of topic '{}'", self.range.partition, self.topic))
    }
}

fn undecodable(offset: i64, cause: &str) -> EngineError {
    let message = format!(
        "the records at offset {offset} cannot be read: {cause}; copy the topic into a new one with MirrorMaker, or let the \
         table begin behind them with a time in 'start'"
    );
    EngineError::invalid("source-batch", message)
}
