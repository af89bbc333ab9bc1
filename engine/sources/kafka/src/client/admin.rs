//! Questions that not all brokers answer. Edge.

use krafka::admin::{ListTopicsOptions, OffsetForLeaderEpochOptions};
use krafka::consumer::TopicPartition;

use lake_engine_base::Result;

use super::{CONNECT_TIMEOUT, Client, explained};

impl Client {
    /// The names of the topics that the user sees, without those of the brokers themselves.
    pub(crate) async fn topics(&self) -> Result<Vec<String>> {
        let admin = self.kafka.admin();
        let found = Box::pin(admin.list_topics(ListTopicsOptions::default().timeout(CONNECT_TIMEOUT))).await;
        found.map_err(|error| explained(&error, &self.connection))
    }

    /// Where the records end that were written in this leader epoch or before it (KIP-320).
    pub(crate) async fn end_of_epoch(&self, topic: &str, partition: i32, epoch: i32) -> Option<i64> {
        let (admin, options) = (self.kafka.admin(), OffsetForLeaderEpochOptions::default().timeout(CONNECT_TIMEOUT));
        let asked = [(TopicPartition::new(topic, partition), epoch)];
        let found = Box::pin(admin.offset_for_leader_epoch(asked, options)).await.ok()?;
        Some(found.into_values().next()?.ok()?.end_offset).filter(|end| *end >= 0)
    }
}
