//! Sends records as an idempotent producer (KIP-98). Edge.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use chrono::Utc;
use futures::{StreamExt as _, stream};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{InitProducerIdRequest, ProduceRequest};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::visible::one_line;
use tokio::sync::Mutex;
use uuid::Uuid;

use super::batches::{self, Sequence};
use super::cluster::topic_name;
use super::errors::{Retries, check, denied, unavailable};
use super::{Client, Compression};

/// Before compression. A batch that the topic refuses for its size is halved.
const MAX_BATCH_BYTES: usize = 512 << 10;
/// What a record takes at most beside its key, value and headers.
const RECORD_OVERHEAD: usize = 24;
const MAX_REQUESTS_IN_FLIGHT: usize = 32;
/// How long a batch is sent again, as by Java's `delivery.timeout.ms`.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
const CREATION_TIMEOUT: Duration = Duration::from_secs(20);
const REPLICATION_TIMEOUT_MS: i32 = 20_000;
const ALL_REPLICAS: i16 = -1;

/// A record that is to be sent.
pub(crate) struct Message {
    pub(crate) topic: String,
    /// `None` leaves it to the hash of the key, as Java's client computes it.
    pub(crate) partition: Option<i32>,
    pub(crate) key: Option<Bytes>,
    pub(crate) value: Option<Bytes>,
    pub(crate) headers: Vec<(String, Option<Bytes>)>,
}

/// The settings of Java's producer that decide whether a record is accepted.
#[derive(Debug, Clone, Copy)]
pub struct ProducerOptions {
    /// Of one record, before compression; `None` leaves the limit to the brokers.
    pub max_request_bytes: Option<usize>,
    pub compression: Compression,
}

/// Waits for all replicas, and repeats a request without doubling its records.
pub(crate) struct Producer {
    client: Client,
    options: ProducerOptions,
    /// `None` at first, and after a call that has failed or was cancelled: brokers may have stored a part of it.
    session: Mutex<Option<Session>>,
}

struct Session {
    /// Where a partition begins that this producer has not written to.
    start: Sequence,
    next: BTreeMap<(String, i32), Sequence>,
}

impl Producer {
    pub(crate) fn new(client: Client, options: ProducerOptions) -> Self {
        Self { client, options, session: Mutex::default() }
    }

    /// Returns when the brokers have stored all of them. Those of one partition keep their order.
    pub(crate) async fn send(&self, messages: Vec<Message>) -> Result<()> {
        let by_partition = Box::pin(self.partition(messages)).await?;
        if by_partition.is_empty() {
            return Ok(());
        }
        let mut stored = self.session.lock().await;
        let mut session = match stored.take() {
            Some(session) => session,
            None => Session { start: Box::pin(self.new_sequence()).await?, next: BTreeMap::new() },
        };
        let mut requests = Vec::new();
        for (key, messages) in by_partition {
            let sequence = session.next.get(&key).copied().unwrap_or(session.start);
            requests.push(Box::pin(async move { (self.append(&key.0, key.1, &messages, sequence).await, key) }));
        }
        let mut appended = stream::iter(requests).buffer_unordered(MAX_REQUESTS_IN_FLIGHT);
        while let Some((next, key)) = appended.next().await {
            session.next.insert(key, next?);
        }
        *stored = Some(session);
        Ok(())
    }

    async fn partition(&self, messages: Vec<Message>) -> Result<BTreeMap<(String, i32), Vec<Message>>> {
        let (mut topics, mut by_partition) = (BTreeMap::new(), BTreeMap::<_, Vec<Message>>::new());
        // Records without a key fill a batch of one partition, and then go to the next one.
        let (first, mut keyless_bytes) = (usize::from(Uuid::new_v4().as_fields().1), 0);
        for mut message in messages {
            let (topic, bytes) = (std::mem::take(&mut message.topic), size(&message));
            if let Some(max) = self.options.max_request_bytes.filter(|max| bytes > *max) {
                return Err(refused(format!("a record has {bytes} bytes, and kafka.max.request.size allows {max}")));
            }
            let (count, led) = match topics.get(&topic) {
                Some(known) => known,
                None => &*topics.entry(topic.clone()).or_insert(self.partitions(&topic).await?),
            };
            let partition = match (message.partition, &message.key) {
                (Some(partition), _) if (0..*count).contains(&partition) => partition,
                (Some(named), _) => {
                    return Err(refused(format!("a row names partition {named}, and topic '{topic}' has {count}")));
                }
                (None, Some(key)) => (murmur2(key).cast_signed() & i32::MAX) % count,
                (None, None) => {
                    keyless_bytes += bytes;
                    let turn = first + keyless_bytes / (MAX_BATCH_BYTES / 8);
                    led.get(turn % led.len().max(1)).copied().unwrap_or_default()
                }
            };
            by_partition.entry((topic, partition)).or_default().push(message);
        }
        Ok(by_partition)
    }

    /// Their number, and those that have a leader. Brokers make a missing topic unless they are set not to, and do not tell which.
    async fn partitions(&self, topic: &str) -> Result<(i32, Vec<i32>)> {
        let (cluster, retries) = (&self.client.cluster, self.retries());
        loop {
            let found = match cluster.metadata(topic).await {
                Err(error) if error.kind() == ErrorCode::SourceTopic => cluster.create(topic).await,
                found => found,
            };
            match found {
                Ok(metadata) => {
                    let led =
                        metadata.leaders.iter().filter_map(|(partition, leader)| leader.as_ref().map(|_| *partition));
                    return Ok((i32::try_from(metadata.leaders.len()).unwrap_or(i32::MAX), led.collect()));
                }
                Err(error) => retries.wait_for_topic(error, CREATION_TIMEOUT).await?,
            }
        }
    }

    fn retries(&self) -> Retries {
        Retries::with_limit(&self.client.cluster.what, DELIVERY_TIMEOUT)
    }

    async fn new_sequence(&self) -> Result<Sequence> {
        let (cluster, retries) = (&self.client.cluster, self.retries());
        let request =
            InitProducerIdRequest::default().with_transactional_id(None).with_transaction_timeout_ms(i32::MAX);
        loop {
            let error = match cluster.send_to_any(&request, 0..=4).await {
                Ok(response) => match ResponseError::try_from_code(response.error_code) {
                    None => {
                        return Ok(Sequence {
                            producer_id: response.producer_id.0,
                            producer_epoch: response.producer_epoch,
                            first: 0,
                        });
                    }
                    Some(ResponseError::ClusterAuthorizationFailed) => {
                        denied("the user is not authorized to write; grant the right Write on the topic".to_owned())
                    }
                    Some(error) => unavailable(format!("the request for a producer's id gives {error}")),
                },
                Err(error) => error,
            };
            retries.wait(error).await?;
        }
    }

    /// Returns the sequence that follows.
    async fn append(
        &self,
        topic: &str,
        partition: i32,
        mut messages: &[Message],
        mut sequence: Sequence,
    ) -> Result<Sequence> {
        let (mut max_bytes, mut is_new_producer) = (MAX_BATCH_BYTES, false);
        while !messages.is_empty() {
            let (batch, rest) = messages.split_at(count_fitting(messages, max_bytes));
            let records = batches::encode(batch, self.options.compression, sequence, Utc::now().timestamp_millis());
            let records = records.map_err(|error| refused(format!("records cannot be encoded: {error}")))?;
            let response = self.produce(topic, partition, records).await?;
            match ResponseError::try_from_code(response.error_code) {
                None | Some(ResponseError::DuplicateSequenceNumber) => {
                    let count = i32::try_from(batch.len()).unwrap_or(i32::MAX);
                    (sequence.first, messages, is_new_producer) =
                        (sequence.first.wrapping_add(count) & i32::MAX, rest, false);
                }
                Some(ResponseError::MessageTooLarge | ResponseError::RecordListTooLarge) if batch.len() > 1 => {
                    max_bytes = batch.iter().map(size).sum::<usize>() / 2;
                }
                Some(ResponseError::MessageTooLarge | ResponseError::RecordListTooLarge) => {
                    let remedy = "raise its max.message.bytes, or set kafka.compression.type";
                    return Err(refused(format!("a record is too large for topic '{topic}'; {remedy}")));
                }
                // The partition has forgotten this producer, or was made anew.
                Some(
                    ResponseError::UnknownProducerId
                    | ResponseError::OutOfOrderSequenceNumber
                    | ResponseError::InvalidProducerEpoch,
                ) if !is_new_producer => (sequence, is_new_producer) = (self.new_sequence().await?, true),
                Some(ResponseError::InvalidRecord) => {
                    let first =
                        response.record_errors.first().and_then(|error| error.batch_index_error_message.as_ref());
                    let reason =
                        first.or(response.error_message.as_ref()).map_or("it is not valid", |text| text.as_str());
                    return Err(refused(format!("topic '{topic}' refuses a record: {}", one_line(reason))));
                }
                Some(_) => {
                    check(response.error_code, topic).map_err(|error| error.within(&self.client.cluster.what))?
                }
            }
        }
        Ok(sequence)
    }

    /// Sends the same bytes until a leader accepts or refuses them.
    async fn produce(&self, topic: &str, partition: i32, records: Bytes) -> Result<PartitionProduceResponse> {
        let data = vec![PartitionProduceData::default().with_index(partition).with_records(Some(records))];
        let data = vec![TopicProduceData::default().with_name(topic_name(topic)).with_partition_data(data)];
        let request = ProduceRequest::default().with_acks(ALL_REPLICAS).with_timeout_ms(REPLICATION_TIMEOUT_MS);
        let (request, cluster) = (request.with_topic_data(data), &self.client.cluster);
        let retries = self.retries();
        loop {
            let attempt = async {
                let metadata = cluster.metadata(topic).await?;
                let response = cluster.send(&metadata.leader(partition)?.address, &request, 3..=12).await?;
                if let Ok(pause @ 1..) = u64::try_from(response.throttle_time_ms) {
                    // For so long the broker does not read from a client that is above its quota.
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                }
                let found = response.responses.into_iter().flat_map(|topic| topic.partition_responses).next();
                let found = found.ok_or_else(|| unavailable("a leader has not confirmed records"))?;
                match ResponseError::try_from_code(found.error_code).filter(ResponseError::is_retriable) {
                    Some(error) => Err(unavailable(format!("topic '{topic}' gives {error}"))),
                    None => Ok(found),
                }
            };
            match Box::pin(attempt).await {
                Ok(response) => return Ok(response),
                // A broker that starts may not know the topic yet.
                Err(error) if error.kind() == ErrorCode::SourceTopic => _ = self.partitions(topic).await?,
                Err(error) => retries.wait(error).await?,
            }
            cluster.forget(topic);
        }
    }
}

/// At least one.
fn count_fitting(messages: &[Message], max_bytes: usize) -> usize {
    let totals = messages.iter().scan(0, |total, message| {
        *total += size(message);
        Some(*total)
    });
    totals.take_while(|total| *total <= max_bytes).count().max(1)
}

fn size(message: &Message) -> usize {
    let length = |field: &Option<Bytes>| field.as_ref().map_or(0, Bytes::len);
    let headers: usize = message.headers.iter().map(|(name, value)| name.len() + length(value)).sum();
    RECORD_OVERHEAD + length(&message.key) + length(&message.value) + headers
}

/// MurmurHash2 with the seed of Java's partitioner.
fn murmur2(key: &[u8]) -> u32 {
    const FACTOR: u32 = 0x5bd1_e995;
    let (words, tail) = key.as_chunks::<4>();
    let mut hash = 0x9747_b28c ^ u32::try_from(key.len()).unwrap_or(u32::MAX);
    for word in words {
        let mixed = u32::from_le_bytes(*word).wrapping_mul(FACTOR);
        hash = hash.wrapping_mul(FACTOR) ^ (mixed ^ mixed >> 24).wrapping_mul(FACTOR);
    }
    if !tail.is_empty() {
        hash = (hash ^ tail.iter().rev().fold(0, |word, byte| word << 8 | u32::from(*byte))).wrapping_mul(FACTOR);
    }
    hash = (hash ^ hash >> 13).wrapping_mul(FACTOR);
    hash ^ hash >> 15
}

fn refused(message: String) -> EngineError {
    EngineError::invalid("stream-query", message)
}
