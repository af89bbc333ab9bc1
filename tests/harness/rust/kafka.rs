//! A broker of Kafka on loopback: the program `kafka-broker` of this crate, and a producer for it.

use std::process::Command;

use anyhow::Result;
use krafka::Record;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::process::{Process, binary};

/// The broker, ended when dropped.
pub struct Kafka {
    _process: Process,
    address: String,
    _directory: TempDir,
    runtime: Runtime,
}

impl Kafka {
    /// Starts it with a topic.
    ///
    /// # Errors
    /// When it does not start.
    pub fn start(topic: &str, partitions: i32) -> Result<Self> {
        let directory = tempfile::Builder::new().prefix("lake-kafka-").tempdir()?;
        let mut command = Command::new(binary("kafka-broker")?);
        command.args(["--partitions", &partitions.to_string(), topic]);
        let mut process = Process::start("kafka-broker", command, directory.path())?;
        let address = process.listening("kafka")?;
        Ok(Self { _process: process, address, _directory: directory, runtime: Runtime::new()? })
    }

    /// `kafka://host:port`
    pub fn url(&self) -> String {
        format!("kafka://{}", self.address)
    }

    /// Sends texts to a partition and waits until the broker has them.
    ///
    /// # Errors
    /// When it does not take them.
    pub fn send(&self, topic: &str, partition: i32, values: &[String]) -> Result<()> {
        self.runtime.block_on(async {
            let kafka = Box::pin(krafka::Kafka::builder(self.address.as_str()).connect()).await?;
            let producer = Box::pin(kafka.producer().build()).await?;
            for value in values {
                let _offset = Box::pin(producer.send(Record::new(topic, value.clone()).partition(partition))).await?;
            }
            Ok(Box::pin(producer.close()).await?)
        })
    }
}
