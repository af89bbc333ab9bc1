//! Questions that not all brokers answer. Edge.

use krafka::admin::{DescribeTopicsOptions, OffsetForLeaderEpochOptions};
use krafka::consumer::TopicPartition;
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;

use super::{CONNECT_TIMEOUT, Client, Reader};

/// The bit of the operation READ among those that a user may do.
const READ: i32 = 1 << 3;

impl Client {
    /// Where the records end that were written in this leader epoch or before it (KIP-320).
    pub(crate) async fn end_of_epoch(&self, topic: &str, partition: i32, epoch: i32) -> Option<i64> {
        let (admin, options) = (self.kafka.admin(), OffsetForLeaderEpochOptions::default().timeout(CONNECT_TIMEOUT));
        let asked = [(TopicPartition::new(topic, partition), epoch)];
        let found = Box::pin(admin.offset_for_leader_epoch(asked, options)).await.ok()?;
        Some(found.into_values().next()?.ok()?.end_offset).filter(|end| *end >= 0)
    }
}

impl Reader {
    /// krafka only logs that a fetch was refused, and tries it again.
    ///
    /// # Errors
    /// `denied` (code `source-denied`) when the brokers say that the user may not read the topic.
    pub(super) async fn check_right(&self) -> Result<()> {
        let (admin, options) = (self.kafka.admin(), DescribeTopicsOptions::default().timeout(CONNECT_TIMEOUT));
        let found = Box::pin(admin.describe_topics([self.topic.clone()], options)).await.ok();
        let rights = found.and_then(|topics| topics.into_values().next()?.ok()?.authorized_operations);
        // Whom the topic is described to has some right, so 0 says nothing.
        if rights.is_none_or(|rights| rights == 0 || rights & READ != 0) {
            return Ok(());
        }
        let connection = &self.tries.connection;
        let message = format!("the user of connection '{connection}' may not read the topic: grant the operation Read");
        Err(EngineError::new(ErrorClass::Denied, "source-denied", message))
    }
}
