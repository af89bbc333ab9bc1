//! Sends records. Edge.

use bytes::Bytes;
use krafka::Record;
use lake_engine_base::Result;

use super::{Client, explained};

/// A record that is to be sent.
pub(crate) struct Message {
    pub(crate) topic: String,
    /// `None` leaves it to the hash of the key, as Java's client computes it.
    pub(crate) partition: Option<i32>,
    pub(crate) key: Option<Bytes>,
    pub(crate) value: Option<Bytes>,
    pub(crate) headers: Vec<(String, Option<Bytes>)>,
}

/// Waits for all replicas, and repeats a request without doubling its records.
pub(crate) struct Producer {
    producer: krafka::producer::Producer,
    connection: String,
}

impl Client {
    pub(crate) async fn producer(&self, max_request_bytes: Option<usize>) -> Result<Producer> {
        let mut builder = self.kafka.producer().metrics_push(false);
        if let Some(bytes) = max_request_bytes {
            builder = builder.max_request_size(bytes);
        }
        let producer = Box::pin(builder.build()).await.map_err(|error| explained(&error, &self.connection))?;
        Ok(Producer { producer, connection: self.connection.clone() })
    }
}

impl Producer {
    /// Returns when the brokers have stored all of them.
    pub(crate) async fn send(&self, messages: Vec<Message>) -> Result<()> {
        let failed = |error| explained(&error, &self.connection);
        let mut deliveries = Vec::with_capacity(messages.len());
        for Message { topic, partition, key, value, headers } in messages {
            let mut record = Record::new(topic, Bytes::new());
            (record.partition, record.key, record.value) = (partition, key, value);
            for (name, value) in headers {
                record = match value {
                    Some(value) => record.header(name, value),
                    None => record.null_header(name),
                };
            }
            deliveries.push(Box::pin(self.producer.enqueue(record)).await.map_err(failed)?);
        }
        for delivery in deliveries {
            let _stored = delivery.await.map_err(failed)?;
        }
        Ok(())
    }
}
