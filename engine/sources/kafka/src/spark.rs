//! Topics as Spark's format `kafka` has them. Edge.
//!
//! A program names brokers and passwords itself, so its process reads and writes the records, and no plan with them travels.
//! `table` has the records as rows, and `writer` rows as records. `avro` has the functions for their values.

mod avro;
mod table;
mod writer;

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_stores::Brokers;

pub use self::avro::functions as avro_functions;
pub use self::table::{RecordTable, columns};
pub use self::writer::{Writer, check_columns};
use crate::client::{Client, Topic};
pub use crate::client::{Compression, Isolation, ProducerOptions};

/// The connections to some brokers. All calls fail with `denied`, `unavailable` or `invalid-job` when these do not let us in, and
/// with `not-found` (code `source-topic`) for a topic that is not there.
#[derive(Clone)]
pub struct Connection(Client);

impl Connection {
    /// # Errors
    /// See [`Connection`].
    pub async fn open(brokers: &Brokers, isolation: Isolation) -> Result<Self> {
        let mut client = Box::pin(Client::open(brokers, format!("Kafka at {}", brokers.servers))).await?;
        client.isolation = isolation;
        Ok(Self(client))
    }

    /// The names of all topics.
    ///
    /// # Errors
    /// See [`Connection`].
    pub async fn topics(&self) -> Result<Vec<String>> {
        Box::pin(self.0.topics()).await
    }

    /// # Errors
    /// See [`Connection`].
    pub async fn topic(&self, name: &str) -> Result<Topic> {
        Box::pin(self.0.topic(name)).await
    }

    /// It changes when the topic is made anew. `None` from brokers before Kafka 2.8.
    ///
    /// # Errors
    /// See [`Connection`].
    pub async fn topic_id(&self, topic: &str) -> Result<Option<String>> {
        Ok(Some(Box::pin(self.0.topic_id(topic)).await?).filter(|id| id.bytes().any(|digit| digit != b'0')))
    }

    /// Where the partitions end, with one request.
    ///
    /// # Errors
    /// See [`Connection`].
    pub async fn ends(&self, topic: &str) -> Result<BTreeMap<i32, i64>> {
        Box::pin(self.0.ends(topic)).await
    }

    /// The same with the records of open transactions.
    ///
    /// # Errors
    /// See [`Connection`].
    pub async fn high_watermarks(&self, topic: &str) -> Result<BTreeMap<i32, i64>> {
        Box::pin(self.0.high_watermarks(topic)).await
    }

    /// The first record of each partition at or after a time in milliseconds; -1 without any.
    ///
    /// # Errors
    /// See [`Connection`].
    pub async fn at_time(&self, topic: &str, time_ms: i64) -> Result<BTreeMap<i32, i64>> {
        Box::pin(self.0.at_time(topic, time_ms)).await
    }
}
