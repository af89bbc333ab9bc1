//! Questions that not all brokers answer. Edge.

use krafka::admin::OffsetForLeaderEpochOptions;
use krafka::consumer::TopicPartition;

use super::{CONNECT_TIMEOUT, Client};

impl Client {
    /// Where the records end that were written in this leader epoch or before it (KIP-320).
    pub(crate) async fn end_of_epoch(&self, topic: &str, partition: i32, epoch: i32) -> Option<i64> {
        let (admin, options) = (self.kafka.admin(), OffsetForLeaderEpochOptions::default().timeout(CONNECT_TIMEOUT));
        let asked = [(TopicPartition::new(topic, partition), epoch)];
        let found = Box::pin(admin.offset_for_leader_epoch(asked, options)).await.ok()?;
        Some(found.into_values().next()?.ok()?.end_offset).filter(|end| *end >= 0)
    }
}
