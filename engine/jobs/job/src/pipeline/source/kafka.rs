//! Topics of Kafka as a valid job.toml means them. Pure.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Column, MaxMalformed, ParseMode};
use crate::as_of::AsOf;
use crate::pipeline::{Setting, is_default};

/// A topic, of which each record is read once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KafkaSource {
    /// Name of the connection profile.
    pub connection: String,
    /// Name of the topic.
    pub topic: String,
    /// What the values of its records are.
    #[serde(default, skip_serializing_if = "is_default")]
    pub format: KafkaFormat,
    /// What happens to records that cannot be read.
    pub mode: ParseMode,
    /// Declared columns of the values; `None` = found out from the records, or from their schemas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<Vec<Column>>,
    /// How many malformed records are borne; `None` = fewer than nearly all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_malformed: Option<MaxMalformed>,
    /// Where a table begins that has no position in the topic.
    #[serde(default, skip_serializing_if = "is_default")]
    pub start: TopicStart,
    /// Debezium without schemas: the unit of times that are numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub times: Option<TimesIn>,
    /// Debezium without schemas: what decimals are that are texts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decimals: Option<DecimalsIn>,
    /// Debezium: how bytes are written where no schema says it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub binaries: Option<BinariesIn>,
    /// Whether `_rescued` has partition and offset of a record beside its text.
    #[serde(default, skip_serializing_if = "is_default")]
    pub rescue_offsets: bool,
    /// Debezium: whether `_sequence` rises with the offset, also where changes have a position in the database's log.
    #[serde(default, skip_serializing_if = "is_default")]
    pub order_by_offset: bool,
    /// Bytes: whether rows have Spark's column `timestampType`, too. Only pipelines of Spark set it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_timestamp_type: bool,
}

/// What the values of a topic's records are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KafkaFormat {
    /// Bytes, as they are.
    #[default]
    Binary,
    /// Text in UTF-8.
    Text,
    /// A JSON object each.
    Json,
    /// Avro with the id of its schema in a registry.
    Avro,
    /// Changes of a table, as Debezium describes them.
    Debezium,
}

/// Where a table begins to read a topic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TopicStart {
    /// With the first record that the brokers still have.
    #[default]
    Earliest,
    /// With records that arrive from now on.
    Latest,
    /// With the first record of this time or later.
    At(AsOf),
}

/// The unit in which Debezium writes times.
// The schema of job.toml has these comments, here and below.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TimesIn {
    /// `time.precision.mode = connect`
    Millis,
    /// `time.precision.mode = microseconds`
    Micros,
    /// `time.precision.mode = nanoseconds`
    Nanos,
}

/// What Debezium makes of decimals.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum DecimalsIn {
    /// Digits: `decimal.handling.mode = string`
    String,
    /// The unscaled number in Base64: `decimal.handling.mode = precise`
    Base64,
}

/// What Debezium makes of bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum BinariesIn {
    /// `binary.handling.mode = bytes`, `base64` or `base64-url-safe`
    Base64,
    /// `binary.handling.mode = hex`
    Hex,
}

/// How to reach the brokers of a Kafka cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KafkaProfile {
    /// `kafka://host:port,host:port`
    pub url: Setting,
    /// Who logs in; `None` = nobody does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<Setting>,
    /// The password of the user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<Setting>,
    /// How the user logs in.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mechanism: Mechanism,
    /// Who signs the certificates of the brokers; `None` = connections are not encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<Authorities>,
    /// Whether a broker's certificate may be for any host.
    #[serde(default, skip_serializing_if = "is_default")]
    pub accepts_any_host: bool,
    /// The client's certificate and its key, as PEM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<(Setting, Setting)>,
    /// OAUTHBEARER: where user and password, as a client's id and secret, get a token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_url: Option<Setting>,
    /// OAUTHBEARER: the scope that is asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// OAUTHBEARER: the extensions of SASL that go with the token.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extensions: BTreeMap<String, String>,
    /// `http://` or `https://` URL of the registry that has the schemas of values.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registry: Option<Setting>,
}

impl KafkaProfile {
    /// Without encryption and login.
    pub fn new(url: Setting) -> Self {
        Self {
            url,
            user: None,
            password: None,
            mechanism: Mechanism::default(),
            ca: None,
            accepts_any_host: false,
            identity: None,
            token_url: None,
            scope: None,
            extensions: BTreeMap::new(),
            registry: None,
        }
    }
}

/// Who signs the certificates of brokers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Authorities {
    /// Those that browsers know.
    Public,
    /// Those in this PEM file, on each host that reads.
    File(String),
    /// Those in this PEM. Only programs set it.
    Pem(String),
}

/// How a user logs in at the brokers of Kafka.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Mechanism {
    /// The password is sent.
    #[serde(rename = "PLAIN")]
    Plain,
    /// Both sides prove that they know the password.
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    /// The same with a longer digest.
    #[default]
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
    /// A token of OAuth is sent, which the client gets with its id and secret.
    #[serde(rename = "OAUTHBEARER")]
    OAuthBearer,
}
