//! The topics that a query of a pipeline subscribes to, as sources of its job. Edge: reads a file of certificates.

use lake_engine_stores::Trusted;
use lake_engine_streaming::Options;
use lake_engine_streaming::source::{KafkaSource, brokers};
use lake_job::{AsOf, Authorities, KafkaProfile, Setting, TopicStart};
use lake_proto::Fault;
use lake_syntax::{Query, quote_string};

use crate::problem::{syntax_error, unsupported};

/// A job reads whole topics, and begins at the same time in all their partitions.
const REFUSED: [&str; 4] =
    ["subscribePattern", "assign", "startingOffsetsByTimestamp", "kafka.ssl.truststore.certificates"];
const REMEDY: &str = "use subscribe, earliest, latest or startingTimestamp, and a file of certificates";

/// One source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Topic {
    pub(super) name: String,
    /// It may have a password, so its job must stay in this process.
    pub(super) brokers: KafkaProfile,
    pub(super) start: TopicStart,
}

impl Topic {
    /// # Errors
    /// `invalid-job` for options that are wrong, or that a job does not have.
    pub(super) fn subscribed(options: &Options) -> Result<Vec<Self>, Fault> {
        KafkaSource::new(options)?;
        if let Some(option) = REFUSED.into_iter().find(|option| options.get(option).is_some()) {
            return Err(unsupported(&format!("the option {option} in a pipeline"), REMEDY));
        }
        if !options.flag("failOnDataLoss", true)? {
            let remedy = "leave it out, and go on with --full-refresh when records are lost";
            return Err(unsupported("failOnDataLoss=false in a pipeline", remedy));
        }
        let (brokers, start) = (profile(options)?, start(options)?);
        let names = options.get("subscribe").unwrap_or_default().split(',').map(str::trim);
        let names: std::collections::BTreeSet<_> = names.filter(|name| !name.is_empty()).collect();
        let topic = |name: &str| Self { name: name.to_owned(), brokers: brokers.clone(), start };
        Ok(names.into_iter().map(topic).collect())
    }

    /// The records of the source of this name, with Spark's columns.
    pub(super) fn query(&self, source: &str, options: &Options) -> Result<Query, Fault> {
        let headers = if options.flag("includeHeaders", false)? { ", headers" } else { "" };
        let topic = quote_string(&self.name);
        let text = format!(
            "SELECT key, value, {topic} AS topic, `partition`, `offset`, `timestamp`, timestampType{headers} FROM {source}"
        );
        lake_syntax::parse_query(&text).map_err(syntax_error)
    }
}

fn profile(options: &Options) -> Result<KafkaProfile, Fault> {
    let brokers = brokers(options)?;
    let login = brokers.login.as_ref();
    Ok(KafkaProfile {
        url: Setting::Literal(format!("kafka://{}", brokers.servers)),
        user: login.map(|login| Setting::Literal(login.user.clone())),
        password: login.map(|login| Setting::Literal(login.password.clone())),
        mechanism: login.map(|login| login.mechanism).unwrap_or_default(),
        ca: brokers.trusted.map(|trusted| match (trusted, options.get("kafka.ssl.truststore.location")) {
            (Trusted::These(_), Some(path)) => Authorities::File(path.to_owned()),
            _ => Authorities::Public,
        }),
        registry: None,
    })
}

fn start(options: &Options) -> Result<TopicStart, Fault> {
    if let Some(ms) = options.get("startingTimestamp").and_then(|ms| ms.trim().parse::<i64>().ok()) {
        return Ok(TopicStart::At(AsOf::Instant(ms.saturating_mul(1000))));
    }
    match options.get("startingOffsets").unwrap_or("latest").trim().to_lowercase().as_str() {
        "earliest" => Ok(TopicStart::Earliest),
        "latest" => Ok(TopicStart::Latest),
        _ => Err(unsupported("startingOffsets by partition in a pipeline", REMEDY)),
    }
}
