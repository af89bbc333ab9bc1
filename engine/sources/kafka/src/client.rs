//! Requests to brokers. Edge, and the one module that names the client's crate.
//!
//! Nothing is kept at the brokers: no group, no committed offset. What was read is remembered by the tables that have it.

mod admin;
mod batches;
mod legacy;
mod producer;
mod reader;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use krafka::auth::{AuthConfig, TlsConfig};
use krafka::consumer::{Consumer, IsolationLevel};
use krafka::error::ErrorCode as BrokerCode;
use krafka::{Kafka, KrafkaError};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_stores::{Brokers, Trusted};
use lake_job::Mechanism;
use lake_proto::ErrorClass;
use tokio::time::sleep;
use uuid::Uuid;

pub(super) use self::producer::{Message, Producer};
pub(super) use self::reader::Reader;
use super::ranges::Range;
use super::record::Record;

/// What brokers and their requests for a topic mean by the end and the beginning of a partition.
const END: i64 = -1;
const BEGINNING: i64 = -2;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// New partitions are found, and a topic that was made anew, when what is known of it has this age.
const METADATA_AGE: Duration = Duration::from_secs(30);
/// How long brokers are asked again that do not answer: leaders change within seconds.
const TIME_LIMIT: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);
/// Of one partition in one answer.
const ANSWER_BYTES: i32 = 8 << 20;
const SAMPLE_BYTES: i32 = 256 << 10;

/// The way to the brokers of one connection.
pub(super) struct Client {
    kafka: Kafka,
    /// Asks about topics, and reads no record.
    asking: Box<Consumer>,
    connection: String,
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
    /// # Errors
    /// `denied` for a refused log-in, `invalid-job` for settings that cannot be used, `unavailable` when no broker answers.
    pub(super) async fn open(brokers: &Brokers, connection: &str) -> Result<Self> {
        let kafka = Box::pin(connect(brokers)).await;
        let kafka = kafka.map_err(|error| explained(&error, connection))?;
        let asking = Box::pin(consumer(&kafka, IsolationLevel::ReadCommitted)).await;
        let asking = asking.map_err(|error| explained(&error, connection))?;
        Ok(Self { kafka, asking, connection: connection.to_owned() })
    }

    /// # Errors
    /// `not-found` (code `source-topic`) when there is no such topic; `denied` without the right to it; as [`Self::open`].
    pub(super) async fn topic(&self, name: &str) -> Result<Topic> {
        let tries = self.tries();
        loop {
            match Box::pin(self.describe(name)).await {
                Ok(topic) => return Ok(topic),
                Err(error) => tries.wait(&error).await?,
            }
        }
    }

    /// Whether the topic is still the one with this id.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn has(&self, name: &str, id: &str) -> Result<bool> {
        let tries = self.tries();
        loop {
            match self.id(name).await {
                Ok(found) => return Ok(found == id),
                Err(error) => tries.wait(&error).await?,
            }
        }
    }

    /// Where the partitions end now.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn ends(&self, topic: &str) -> Result<BTreeMap<i32, i64>> {
        self.asked(topic, END).await
    }

    /// The same with the records of open transactions. It opens a consumer for that.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn high_watermarks(&self, topic: &str) -> Result<BTreeMap<i32, i64>> {
        let ask = async {
            let consumer = Box::pin(consumer(&self.kafka, IsolationLevel::ReadUncommitted)).await?;
            let found = Box::pin(consumer.offsets_for_times_for_topic(topic, END)).await?;
            found.into_iter().map(|(partition, offset)| Ok((partition, offset?))).collect::<Result<_, KrafkaError>>()
        };
        ask.await.map_err(|error| explained(&error, &self.connection))
    }

    /// The first record of each partition that has this time or a later one, in milliseconds since 1970; -1 without any.
    ///
    /// # Errors
    /// As [`Self::topic`].
    pub(super) async fn at_time(&self, topic: &str, time_ms: i64) -> Result<BTreeMap<i32, i64>> {
        self.asked(topic, time_ms.max(0)).await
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

    async fn describe(&self, name: &str) -> Result<Topic, KrafkaError> {
        let id = self.id(name).await?;
        let first = self.offsets(name, BEGINNING).await?;
        let end = self.offsets(name, END).await?;
        let offsets = |(partition, end): (&i32, &i64)| {
            let first = first.get(partition).copied().unwrap_or(0);
            (*partition, Offsets { first, end: first.max(*end) })
        };
        let epochs = self.epochs(name).await?;
        Ok(Topic { id, partitions: end.iter().map(offsets).collect(), epochs })
    }

    /// Asks no broker. A leader refuses to give offsets to a client that knows an older epoch, so these are as new as the
    /// offsets that were asked for last.
    async fn epochs(&self, name: &str) -> Result<BTreeMap<i32, i32>, KrafkaError> {
        let known = Box::pin(self.asking.fetch_metadata(None)).await?;
        let partitions =
            known.topics.iter().filter(|topic| topic.name == name).flat_map(|topic| topic.partitions.values());
        Ok(partitions
            .filter(|found| found.leader_epoch >= 0)
            .map(|found| (found.partition, found.leader_epoch))
            .collect())
    }

    async fn id(&self, name: &str) -> Result<String, KrafkaError> {
        let described = Box::pin(self.asking.fetch_metadata(Some(name))).await?;
        let found = described.topics.first().ok_or_else(|| self.why_missing(name))?;
        Ok(Uuid::from_bytes(found.topic_id).simple().to_string())
    }

    async fn asked(&self, topic: &str, time: i64) -> Result<BTreeMap<i32, i64>> {
        let tries = self.tries();
        loop {
            match self.offsets(topic, time).await {
                Ok(offsets) => return Ok(offsets),
                Err(error) => tries.wait(&error).await?,
            }
        }
    }

    async fn offsets(&self, topic: &str, time: i64) -> Result<BTreeMap<i32, i64>, KrafkaError> {
        let found = Box::pin(self.asking.offsets_for_times_for_topic(topic, time)).await;
        let found = found.map_err(|error| if is_missing(&error) { self.why_missing(topic) } else { error })?;
        found.into_iter().map(|(partition, offset)| Ok((partition, offset?))).collect()
    }

    /// The client leaves a topic without a right out of its metadata, like one that does not exist.
    fn why_missing(&self, topic: &str) -> KrafkaError {
        match reader::topic_error(&self.kafka, topic) {
            Some(code @ BrokerCode::TopicAuthorizationFailed) => KrafkaError::broker(code, format!("topic '{topic}'")),
            _ => KrafkaError::unknown_topic(topic),
        }
    }

    fn tries(&self) -> Tries {
        Tries { connection: self.connection.clone(), since: Instant::now() }
    }
}

/// Requests that are repeated while brokers change.
struct Tries {
    connection: String,
    /// When the last one was a success.
    since: Instant,
}

impl Tries {
    /// Waits a little after a failure.
    ///
    /// # Errors
    /// The failure, when it will not be over soon, or should have been by now.
    async fn wait(&self, error: &KrafkaError) -> Result<()> {
        if !is_passing(error) || self.since.elapsed() > TIME_LIMIT {
            return Err(explained(error, &self.connection));
        }
        tracing::debug!(connection = self.connection, "brokers are asked again: {error}");
        sleep(PAUSE).await;
        Ok(())
    }
}

async fn connect(brokers: &Brokers) -> Result<Kafka, KrafkaError> {
    let tls = brokers.trusted.as_ref().map(|trusted| match trusted {
        Trusted::Public => TlsConfig::new(),
        Trusted::These(authorities) => TlsConfig::new().with_ca_cert_pem(authorities.as_bytes()),
    });
    let login = brokers.login.as_ref().map(|login| {
        let (user, password) = (login.user.as_str(), login.password.as_str());
        match login.mechanism {
            Mechanism::Plain => AuthConfig::sasl_plain(user, password),
            Mechanism::ScramSha256 => AuthConfig::sasl_scram_sha256(user, password),
            Mechanism::ScramSha512 => AuthConfig::sasl_scram_sha512(user, password),
        }
    });
    let security = match (login, tls) {
        (Some(login), Some(tls)) => login.with_tls(tls),
        (Some(login), None) => login,
        (None, Some(tls)) => AuthConfig::ssl(tls),
        (None, None) => AuthConfig::plaintext(),
    };
    let builder = Kafka::builder(brokers.servers.as_str())
        .client_id("lake")
        .connect_timeout(CONNECT_TIMEOUT)
        .metadata_max_age(METADATA_AGE)
        .allow_auto_create_topics(false)
        .security(security);
    Box::pin(builder.connect()).await
}

/// A consumer that is in no group, so that it can end without a word.
async fn consumer(kafka: &Kafka, isolation: IsolationLevel) -> Result<Box<Consumer>, KrafkaError> {
    let builder = kafka
        .consumer_without_group()
        .isolation_level(isolation)
        .enable_auto_commit(false)
        // Otherwise it sends figures about this process to brokers that ask for them.
        .metrics_push(false);
    Ok(Box::new(Box::pin(builder.build()).await?))
}

/// Whether it may be over soon. That there is no topic is said at once.
fn is_passing(error: &KrafkaError) -> bool {
    error.is_retriable() && !is_missing(error)
}

fn is_missing(error: &KrafkaError) -> bool {
    match error {
        KrafkaError::UnknownTopic { .. } => true,
        KrafkaError::Broker { code, .. } => {
            matches!(code, BrokerCode::UnknownTopicOrPartition | BrokerCode::UnknownTopicId)
        }
        _ => false,
    }
}

/// The error in our words and with its class.
fn explained(error: &KrafkaError, connection: &str) -> EngineError {
    let (class, code, message) = match error {
        error if is_missing(error) => (
            ErrorClass::NotFound,
            ErrorCode::SourceTopic.name(),
            format!("there is no such topic, or the user of the connection does not see it: {error}"),
        ),
        error if error.is_retriable() => (
            ErrorClass::Unavailable,
            ErrorCode::SourceUnavailable.name(),
            format!("the brokers do not answer: {error}"),
        ),
        KrafkaError::Broker { code: BrokerCode::TopicAuthorizationFailed, .. } => (
            ErrorClass::Denied,
            "source-denied",
            format!("its user may not read the topic: {error}; grant the operations Describe and Read"),
        ),
        KrafkaError::Auth { .. }
        | KrafkaError::Broker {
            code: BrokerCode::SaslAuthenticationFailed | BrokerCode::ClusterAuthorizationFailed,
            ..
        } => (
            ErrorClass::Denied,
            "source-denied",
            format!(
                "the brokers and the connection do not trust each other: {error}; check user, password, mechanism and ca"
            ),
        ),
        KrafkaError::Config { .. } => (ErrorClass::InvalidJob, "source-connection", error.to_string()),
        KrafkaError::NoOffset { .. } => (
            ErrorClass::NotFound,
            ErrorCode::SourceGap.name(),
            format!("the brokers have removed records while they were read: {error}; run the job again"),
        ),
        _ => (ErrorClass::Internal, "source-internal", error.to_string()),
    };
    EngineError::new(class, code, message).within(format!("connection '{connection}'"))
}
