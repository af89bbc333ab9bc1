//! The topics that a query of a pipeline subscribes to, as sources of its job. Edge: reads key stores.

use lake_engine_kafka::spark::Isolation;
use lake_engine_streaming::Options;
use lake_engine_streaming::source::{KafkaSource, broker_profile, isolation};
use lake_job::{AsOf, KafkaProfile, TopicStart};
use lake_proto::Fault;
use lake_syntax::{Query, quote_string};

use crate::problem::{syntax_error, unsupported};

/// A job reads whole topics, and begins at the same time in all their partitions.
const REFUSED: [&str; 3] = ["subscribePattern", "assign", "startingOffsetsByTimestamp"];
const REMEDY: &str = "use subscribe, earliest, latest or startingTimestamp";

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
        if isolation(options)? == Isolation::ReadUncommitted {
            return Err(unsupported("read_uncommitted in a pipeline", "leave kafka.isolation.level out"));
        }
        let (brokers, start) = (broker_profile(options)?, start(options)?);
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
