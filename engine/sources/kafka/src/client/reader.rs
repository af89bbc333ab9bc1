//! Fetches one partition from its leader. Edge.
//!
//! krafka's consumer hides the error of a fetch and the broker's time in a batch, and stops at old formats. So this sends the
//! requests itself, over krafka's connections.

use std::collections::VecDeque;
use std::time::Instant;

use krafka::__private::kafka_metadata;
use krafka::__private::protocol::{
    ApiKey, FetchPartitionRequest, FetchRequest, FetchResponse, FetchTopicRequest, VersionedDecode, VersionedEncode,
};
use krafka::error::ErrorCode as BrokerCode;
use krafka::{Kafka, KrafkaError};
use lake_engine_base::{EngineError, Result};

use super::batches::Batches;
use super::{Client, Tries};
use crate::ranges::Range;
use crate::record::Record;

/// The versions of Fetch that know transactions and name their topics.
const MIN_VERSION: i16 = 4;
const MAX_VERSION: i16 = 12;
const READ_COMMITTED: i8 = 1;
/// How long a broker may wait for records, such as those in tiered storage.
const MAX_WAIT_MS: i32 = 500;
/// Records that are given out at once.
const MAX_RECORDS: usize = 4096;

/// Reads one partition. Brokers keep no session for it.
pub(crate) struct Reader {
    kafka: Kafka,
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
    tries: Tries,
}

/// What the brokers last had against a topic.
pub(super) fn topic_error(kafka: &Kafka, topic: &str) -> Option<BrokerCode> {
    kafka_metadata(kafka).topic_error(topic)
}

impl Reader {
    pub(super) fn new(client: &Client, topic: &str, range: Range, answer_bytes: i32) -> Self {
        Self {
            kafka: client.kafka.clone(),
            topic: topic.to_owned(),
            range,
            answer_bytes,
            fetched: Batches::default(),
            decoded: VecDeque::new(),
            asked_from: None,
            epoch: None,
            tries: client.tries(),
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
            Box::pin(self.refill()).await.map_err(|error| self.located(error))?;
        }
    }

    fn decode(&mut self) -> Result<()> {
        while self.decoded.len() < MAX_RECORDS && self.range.from < self.range.until {
            let Some(batch) = self.fetched.pop().map_err(|cause| undecodable(self.range.from, &cause))? else { break };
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
            self.tries.wait(&KrafkaError::timeout(format!("records at offset {}", self.range.from))).await?;
        } else {
            self.tries.since = Instant::now();
        }
        self.fetched = loop {
            match Box::pin(self.fetch()).await {
                Ok(batches) => break batches,
                Err(error) => self.tries.wait(&error).await?,
            }
            let topics = [self.topic.as_str()];
            if let Err(error) = Box::pin(kafka_metadata(&self.kafka).force_refresh(Some(topics.as_slice()))).await {
                tracing::debug!(topic = self.topic, "the leader of a partition was not found: {error}");
            }
        };
        Ok(())
    }

    async fn fetch(&self) -> Result<Batches, KrafkaError> {
        let partition = self.range.partition;
        let leader = Box::pin(kafka_metadata(&self.kafka).get_leader_connection(&self.topic, partition)).await?;
        let version = leader.negotiate_api_version(ApiKey::Fetch, MAX_VERSION, MIN_VERSION).unwrap_or(MIN_VERSION);
        let request = self.request();
        let mut body =
            Box::pin(leader.send_request(ApiKey::Fetch, version, |out| request.encode_versioned(version, out))).await?;
        let response = FetchResponse::decode_versioned(version, &mut body)?;
        leader.notify_throttle(response.throttle_time_ms);
        // The answer to a client above its quota has no partition.
        let found = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
        let code = if response.error_code.is_ok() { found.error_code } else { response.error_code };
        match code {
            BrokerCode::None => {
                Ok(Batches::new(partition, found.records.unwrap_or_default(), &found.aborted_transactions))
            }
            BrokerCode::OffsetOutOfRange => Err(KrafkaError::no_offset(vec![(self.topic.clone(), partition)])),
            // The partition may only have moved. The metadata says whether the topic is gone.
            BrokerCode::UnknownTopicOrPartition => Err(KrafkaError::broker(BrokerCode::NotLeaderForPartition, "fetch")),
            code => Err(KrafkaError::broker(code, "fetch")),
        }
    }

    fn request(&self) -> FetchRequest {
        let epoch = kafka_metadata(&self.kafka).leader_epoch(&self.topic, self.range.partition);
        let mut partition = FetchPartitionRequest::default();
        (partition.partition, partition.fetch_offset) = (self.range.partition, self.range.from);
        (partition.current_leader_epoch, partition.partition_max_bytes) = (epoch.unwrap_or(-1), self.answer_bytes);
        let mut topic = FetchTopicRequest::default();
        (topic.topic, topic.partitions) = (self.topic.clone(), vec![partition]);
        let mut request = FetchRequest::default();
        (request.max_wait_ms, request.min_bytes, request.max_bytes) = (MAX_WAIT_MS, 1, self.answer_bytes);
        (request.isolation_level, request.topics) = (READ_COMMITTED, vec![topic]);
        request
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
