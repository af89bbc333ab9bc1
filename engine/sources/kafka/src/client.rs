//! A client of Kafka for ranges of offsets, over the messages of the crate `kafka-protocol`. Edge.
//!
//! Nothing is kept at the brokers: no group, no committed offset. What was read is remembered by the tables that have it.
//!
//! `cluster` finds the leader of a partition, `connection` is one socket and `sasl` its login. `reader` and `producer` move record
//! batches, whose formats are in `batches`, `legacy` and `compression`.

mod batches;
mod cluster;
mod compression;
mod connection;
mod errors;
mod legacy;
mod oauth;
mod producer;
mod reader;
mod sasl;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::try_join_all;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use kafka_protocol::messages::{BrokerId, ListOffsetsRequest, OffsetForLeaderEpochRequest};
use lake_engine_base::{ErrorCode, Result};
use lake_engine_stores::Brokers;

use self::cluster::{Cluster, topic_name};
pub use self::compression::Compression;
use self::errors::{Retries, check, unavailable};
pub use self::producer::ProducerOptions;
pub(super) use self::producer::{Message, Producer};
pub(super) use self::reader::Reader;
use super::ranges::Range;
use super::record::Record;

/// What ListOffsets means by the end and the beginning of a partition.
const END: i64 = -1;
const BEGINNING: i64 = -2;
/// The replica that a request names when it comes from no broker.
const CONSUMER: BrokerId = BrokerId(-1);

/// Of one partition in one answer.
const ANSWER_BYTES: i32 = 8 << 20;
const SAMPLE_BYTES: i32 = 256 << 10;

/// The way to the brokers of one connection.
#[derive(Clone)]
pub(super) struct Client {
    cluster: Arc<Cluster>,
    pub(super) isolation: Isolation,
}

/// Whether the records of open and aborted transactions are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    ReadUncommitted = 0,
    ReadCommitted = 1,
}

/// A topic as the brokers have it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    /// Another one when the topic was made anew. Old brokers give all topics the same.
    pub id: String,
    pub partitions: BTreeMap<i32, Offsets>,
    /// The epochs of the partitions' leaders, where they are known. No record before the ends was written in a later one.
    pub epochs: BTreeMap<i32, i32>,
}

/// What of a partition can be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Offsets {
    /// Of the first record that was not removed.
    pub first: i64,
    /// Behind the last record that no open transaction may still take back.
    pub end: i64,
}

impl Client {
    /// `what` names the brokers in messages.
    ///
    /// # Errors
    /// `denied` for a refused log-in, `invalid-job` for settings that cannot be used, `unavailable` when no broker answers.
    pub(super) async fn open(brokers: &Brokers, what: String) -> Result<Self> {
        let cluster = Box::pin(Cluster::connect(brokers, what)).await?;
        Ok(Self { cluster: Arc::new(cluster), isolation: Isolation::ReadCommitted })
    }

    /// The names of the topics that the user sees, without those of the brokers themselves.
    pub(super) async fn topics(&self) -> Result<Vec<String>> {
        let retries = Retries::new(&self.cluster.what);
        loop {
            match Box::pin(self.cluster.topic_names()).await {
                Ok(names) => return Ok(names),
                Err(error) => retries.wait(error).await?,
            }
        }
    }

    /// # Errors
    /// `not-found` (code `source-topic`) when there is no such topic; `denied` without the right to it; as [`Self::open`].
    pub(super) async fn topic(&self, name: &str) -> Result<Topic> {
        let retries = Retries::new(&self.cluster.what);
        loop {
            match Box::pin(self.describe(name)).await {
                Ok(topic) => return Ok(topic),
                Err(error) => retries.wait(error).await?,
            }
        }
    }

    /// The [`Topic::id`] that the brokers have now.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn topic_id(&self, name: &str) -> Result<String> {
        let retries = Retries::new(&self.cluster.what);
        loop {
            match Box::pin(self.cluster.refresh(name)).await {
                Ok(found) => return Ok(found.id.clone()),
                Err(error) => retries.wait(error).await?,
            }
        }
    }

    /// Where the partitions end now.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn ends(&self, topic: &str) -> Result<BTreeMap<i32, i64>> {
        self.offsets(topic, END, self.isolation).await
    }

    /// The same with the records of open transactions.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn high_watermarks(&self, topic: &str) -> Result<BTreeMap<i32, i64>> {
        self.offsets(topic, END, Isolation::ReadUncommitted).await
    }

    /// The first record of each partition that has this time or a later one, in milliseconds since 1970; -1 without any.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn at_time(&self, topic: &str, time_ms: i64) -> Result<BTreeMap<i32, i64>> {
        self.offsets(topic, time_ms.max(0), self.isolation).await
    }

    /// Where the records end that were written in this leader epoch or before it (KIP-320). Not all brokers tell.
    pub(super) async fn end_of_epoch(&self, topic: &str, partition: i32, epoch: i32) -> Option<i64> {
        let metadata = Box::pin(self.cluster.metadata(topic)).await.ok()?;
        let leader = metadata.leader(partition).ok()?;
        let asked = OffsetForLeaderPartition::default()
            .with_partition(partition)
            .with_current_leader_epoch(leader.epoch)
            .with_leader_epoch(epoch);
        let asked = OffsetForLeaderTopic::default().with_topic(topic_name(topic)).with_partitions(vec![asked]);
        let request = OffsetForLeaderEpochRequest::default().with_replica_id(CONSUMER).with_topics(vec![asked]);
        let response = Box::pin(self.cluster.send(&leader.address, &request, 2..=4)).await.ok()?;
        let found = response.topics.first()?.partitions.first()?;
        Some(found.end_offset).filter(|end| found.error_code == 0 && *end >= 0)
    }

    /// The records of a part of a topic.
    pub(super) fn read(&self, topic: &str, range: Range) -> Reader {
        Reader::new(self, topic, range, ANSWER_BYTES)
    }

    /// The same for a look at a few records.
    pub(super) fn sample(&self, topic: &str, range: Range) -> Reader {
        Reader::new(self, topic, range, SAMPLE_BYTES)
    }

    /// The latest leader epoch in which one of these records was written; `None` when none is there any more.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn epoch_of(&self, topic: &str, range: Range) -> Result<Option<i32>> {
        let mut reader = self.sample(topic, range);
        loop {
            match Box::pin(reader.next()).await {
                Ok(Some(_)) => {}
                Err(error) if error.kind() != ErrorCode::SourceGap => return Err(error),
                Ok(None) | Err(_) => return Ok(reader.epoch),
            }
        }
    }

    /// The records of a short range, as far as they were not removed.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn records(&self, topic: &str, range: Range) -> Result<Vec<Record>> {
        let mut reader = self.sample(topic, range);
        let mut all = Vec::new();
        loop {
            match Box::pin(reader.next()).await {
                Ok(Some(records)) => all.extend(records),
                Err(error) if error.kind() != ErrorCode::SourceGap => return Err(error),
                Ok(None) | Err(_) => return Ok(all),
            }
        }
    }

    async fn describe(&self, name: &str) -> Result<Topic> {
        // A leader refuses to give offsets to a client that knows another epoch, so these epochs are those of the offsets.
        let metadata = self.cluster.refresh(name).await?;
        let first = self.list_offsets(&metadata, BEGINNING, self.isolation).await?;
        let end = self.list_offsets(&metadata, END, self.isolation).await?;
        let offsets = |(partition, end): (&i32, &i64)| {
            let first = first.get(partition).copied().unwrap_or(0);
            (*partition, Offsets { first, end: first.max(*end) })
        };
        let epochs =
            metadata.leaders.iter().filter_map(|(partition, leader)| Some((*partition, leader.as_ref()?.epoch)));
        let epochs = epochs.filter(|(_, epoch)| *epoch >= 0).collect();
        Ok(Topic { id: metadata.id.clone(), partitions: end.iter().map(offsets).collect(), epochs })
    }

    async fn offsets(&self, topic: &str, time: i64, isolation: Isolation) -> Result<BTreeMap<i32, i64>> {
        let retries = Retries::new(&self.cluster.what);
        loop {
            let attempt = async { self.list_offsets(&*self.cluster.metadata(topic).await?, time, isolation).await };
            match Box::pin(attempt).await {
                Ok(offsets) => return Ok(offsets),
                Err(error) => {
                    self.cluster.forget(topic);
                    retries.wait(error).await?;
                }
            }
        }
    }

    /// Asks each leader once.
    async fn list_offsets(
        &self,
        topic: &cluster::TopicMetadata,
        time: i64,
        isolation: Isolation,
    ) -> Result<BTreeMap<i32, i64>> {
        let mut by_leader = BTreeMap::<&str, Vec<ListOffsetsPartition>>::new();
        for partition in topic.leaders.keys() {
            let leader = topic.leader(*partition)?;
            let asked = ListOffsetsPartition::default().with_partition_index(*partition).with_timestamp(time);
            by_leader.entry(&leader.address).or_default().push(asked.with_current_leader_epoch(leader.epoch));
        }
        let mut requests = Vec::new();
        for (address, partitions) in by_leader {
            let asked = ListOffsetsTopic::default().with_name(topic_name(&topic.name)).with_partitions(partitions);
            let request = ListOffsetsRequest::default().with_replica_id(CONSUMER).with_topics(vec![asked]);
            let request = request.with_isolation_level(isolation as i8);
            requests.push(async move { self.cluster.send(address, &request, 2..=7).await });
        }
        let mut offsets = BTreeMap::new();
        for response in try_join_all(requests).await? {
            for found in response.topics.iter().flat_map(|topic| &topic.partitions) {
                check(found.error_code, &topic.name)?;
                offsets.insert(found.partition_index, found.offset);
            }
        }
        if offsets.len() < topic.leaders.len() {
            return Err(unavailable(format!("a leader gives no offsets of topic '{}'", topic.name)));
        }
        Ok(offsets)
    }
}
