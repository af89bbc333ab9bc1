//! The records of topics, as a stream or as one read. Edge.
//!
//! A position has the next offset of each partition. A partition that it lacks is new, and is read from its beginning.

mod client_options;
mod positions;
mod settings;
mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use datafusion::catalog::TableProvider;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_kafka::Range;
use lake_engine_kafka::spark::{Connection, Isolation, RecordTable, columns};
use lake_engine_stores::Brokers;
use lake_proto::ErrorClass;
use lake_proto::v1::SourceBacklog;
use serde_json::{Value, json};

pub use self::client_options::{broker_profile, brokers, isolation};
use self::positions::{backlog, get, limit_ends, partitions};
use self::settings::{Bound, EARLIEST, LATEST, Positions, Subscription};
pub use self::table::KafkaTable;
use super::{Input, ReadLimit, Source, SourceLog, position};
use crate::options::{Options, invalid};

/// How often brokers are asked for topics that match a pattern, or were missing.
const TOPIC_INTERVAL: Duration = Duration::from_secs(1);
const KIND: &str = "Kafka";

/// `format("kafka")`
pub struct KafkaSource {
    brokers: Brokers,
    isolation: Isolation,
    connection: Option<Connection>,
    subscription: Subscription,
    options: Options,
    has_headers: bool,
    fails_on_loss: bool,
    max_records: Option<u64>,
    /// A batch waits for so many records, but no longer than so long.
    min_records: Option<(u64, Duration)>,
    last_batch: Option<Instant>,
    /// Those that were there, and when.
    topics: Option<(Vec<String>, Instant)>,
    /// Partitions that were read, and that the brokers did not have at the last poll.
    missing: BTreeSet<(String, i32)>,
    /// The ids of the topics that the positions belong to. Spark's checkpoint has no place for them.
    topic_ids: BTreeMap<String, String>,
    origin: Positions,
    latest: Positions,
    /// From [`Source::fix_end`] on, `latest` stays.
    is_fixed: bool,
}

impl KafkaSource {
    /// Asks no broker.
    ///
    /// # Errors
    /// `invalid-job` (code `stream-option`).
    pub fn new(options: &Options) -> Result<Self> {
        Bound::parse(options, "starting", LATEST)?;
        let max_delay = Duration::from_millis(options.time_ms("maxTriggerDelay")?.unwrap_or(900_000));
        Ok(Self {
            brokers: brokers(options)?,
            isolation: isolation(options)?,
            connection: None,
            subscription: Subscription::parse(options)?,
            options: options.clone(),
            has_headers: options.flag("includeHeaders", false)?,
            fails_on_loss: options.flag("failOnDataLoss", true)?,
            max_records: options.positive("maxOffsetsPerTrigger")?,
            min_records: options.positive("minOffsetsPerTrigger")?.map(|records| (records, max_delay)),
            last_batch: None,
            topics: None,
            missing: BTreeSet::new(),
            topic_ids: BTreeMap::new(),
            origin: Positions::new(),
            latest: Positions::new(),
            is_fixed: false,
        })
    }

    /// The records between the bounds of the options, as `spark.read` has them.
    ///
    /// # Errors
    /// `not-found` for a missing topic, and for records that are gone; `invalid-job` for the bounds; those of the brokers.
    pub async fn read_bounded(mut self) -> Result<RecordTable> {
        let (from, to) =
            (Bound::parse(&self.options, "starting", EARLIEST)?, Bound::parse(&self.options, "ending", LATEST)?);
        if matches!(from, Bound::All(LATEST)) || matches!(to, Bound::All(EARLIEST)) {
            return Err(invalid("a read that is no stream cannot start at latest, or end at earliest".to_owned()));
        }
        if let Some(topics) = self.named_topics() {
            self.topics = Some((topics.clone(), Instant::now()));
            for topic in topics {
                self.connect().await?.topic(&topic).await?;
            }
        }
        let waits = self.options.get("startingOffsetsByTimestampStrategy").is_some_and(|how| how == "latest");
        let (from, mut to) = (self.resolve(&from, waits).await?, self.resolve(&to, true).await?);
        for (topic, ends) in &mut to {
            let high_watermarks = self.connect().await?.high_watermarks(topic).await?;
            for (partition, end) in ends {
                let last = high_watermarks.get(partition).copied().unwrap_or(*end);
                let named = get(&from, (topic, *partition)).unwrap_or(0).max(*end);
                if named > last {
                    self.lost(&format!("{topic}-{partition} ends at {last}, before {named}"))?;
                    *end = last.min(*end);
                }
            }
        }
        self.table(&from, &to).await
    }

    async fn connect(&mut self) -> Result<Connection> {
        if let Some(connection) = &self.connection {
            return Ok(connection.clone());
        }
        Ok(self.connection.insert(Connection::open(&self.brokers, self.isolation).await?).clone())
    }

    /// The subscribed ones that are there. A connector often makes its topic after the stream has started.
    async fn topics(&mut self) -> Result<Vec<String>> {
        let named = self.named_topics();
        if let Some((topics, at)) = &self.topics
            && (at.elapsed() < TOPIC_INTERVAL || named.as_ref().is_some_and(|named| named.len() == topics.len()))
        {
            return Ok(topics.clone());
        }
        let (connection, mut topics) = (self.connect().await?, Vec::new());
        if let Subscription::Pattern(pattern) = &self.subscription {
            for topic in connection.topics().await? {
                let is_match = pattern.is_match(&topic);
                if is_match.map_err(|_| self.options.invalid_value("subscribePattern", "a simpler expression"))? {
                    topics.push(topic);
                }
            }
        }
        for topic in named.into_iter().flatten() {
            match connection.topic(&topic).await {
                Err(error) if error.kind() == ErrorCode::SourceTopic && self.topics.is_some() => {}
                Err(error) if error.kind() == ErrorCode::SourceTopic => {
                    tracing::warn!("a stream waits for topic '{topic}'")
                }
                found => found.map(|_| topics.push(topic))?,
            }
        }
        self.topics = Some((topics.clone(), Instant::now()));
        Ok(topics)
    }

    /// `None` for a pattern.
    fn named_topics(&self) -> Option<Vec<String>> {
        match &self.subscription {
            Subscription::Topics(topics) => Some(topics.clone()),
            Subscription::Partitions(partitions) => Some(partitions.keys().cloned().collect()),
            Subscription::Pattern(_) => None,
        }
    }

    /// Where the partitions begin or end, or the first records at a time in milliseconds.
    async fn offsets(&mut self, what: i64) -> Result<Positions> {
        let (connection, mut all) = (self.connect().await?, Positions::new());
        for topic in self.topics().await? {
            let found = match what {
                LATEST => connection.ends(&topic).await,
                EARLIEST => connection.topic(&topic).await.map(|found| {
                    found.partitions.into_iter().map(|(partition, offsets)| (partition, offsets.first)).collect()
                }),
                ms => connection.at_time(&topic, ms).await,
            };
            match found {
                Err(error) if error.kind() == ErrorCode::SourceTopic => self.topics = None,
                found => {
                    let found = found?.into_iter().filter(|(partition, _)| self.subscription.has(&topic, *partition));
                    all.insert(topic.clone(), found.collect());
                }
            }
        }
        Ok(all)
    }

    /// The offsets of a bound. With `waits`, a time after the last record is the end.
    async fn resolve(&mut self, bound: &Bound, waits: bool) -> Result<Positions> {
        let (firsts, mut all) = (self.offsets(EARLIEST).await?, self.offsets(LATEST).await?);
        if let Bound::Offsets(given) | Bound::Timestamps(given) = bound
            && !partitions(given).map(|(key, _)| key).eq(partitions(&all).map(|(key, _)| key))
        {
            return Err(invalid(format!("the offsets must name each partition, as in {}", json!(all))));
        }
        for (topic, ends) in &mut all {
            for (partition, end) in ends {
                let named = |given: &Positions| get(given, (topic, *partition)).unwrap_or(LATEST);
                let (wanted, is_time) = match bound {
                    Bound::All(wanted) => (*wanted, false),
                    Bound::Offsets(given) => (named(given), false),
                    Bound::Timestamp(ms) => (*ms, true),
                    Bound::Timestamps(given) => (named(given), true),
                };
                *end = match wanted {
                    LATEST => *end,
                    EARLIEST => get(&firsts, (topic, *partition)).unwrap_or(0),
                    ms if is_time => match self.connect().await?.at_time(topic, ms).await?.get(partition) {
                        Some(offset) if *offset >= 0 => *offset.min(end),
                        _ if waits => *end,
                        _ => {
                            let remedy = "set startingOffsetsByTimestampStrategy to latest";
                            return Err(invalid(format!(
                                "{topic}-{partition} has no record at or after {ms}: {remedy}"
                            )));
                        }
                    },
                    offset => offset,
                };
            }
        }
        Ok(all)
    }

    fn lost(&self, problem: &str) -> Result<()> {
        if self.fails_on_loss {
            let message = format!("records may be lost, because {problem}: set failOnDataLoss to false to go on");
            return Err(EngineError::not_found(ErrorCode::SourceGap, message));
        }
        tracing::warn!("records may be lost, because {problem}");
        Ok(())
    }

    /// A broker that starts may not know a topic yet. So the query tries again, as it does while brokers are away.
    fn report_missing(&mut self, (topic, partition): (&str, i32)) -> Result<()> {
        let message = format!("records may be lost, because {topic}-{partition} is gone");
        if self.fails_on_loss {
            let message = format!("{message}: set failOnDataLoss to false to go on");
            return Err(EngineError::new(ErrorClass::Unavailable, ErrorCode::SourceUnavailable, message));
        }
        if self.missing.insert((topic.to_owned(), partition)) {
            tracing::warn!("{message}");
        }
        Ok(())
    }

    /// Where the next batch ends in a partition that was read up to `offset`, and whose end is now earlier or not known.
    async fn fallen_end(&mut self, key: (&str, i32), offset: i64, end: Option<i64>) -> Result<Option<i64>> {
        let (topic, partition) = key;
        let Some(end) = end else {
            if !self.subscription.has(topic, partition) {
                return self.lost(&format!("{topic}-{partition} is not subscribed any more")).map(|()| None);
            }
            // Without its position it would be read from its beginning when it is back.
            return self.report_missing(key).map(|()| Some(offset));
        };
        // Spark also reads the records of open transactions, which are behind our end.
        let high_watermarks = self.connect().await?.high_watermarks(topic).await?;
        if high_watermarks.get(&partition).is_some_and(|high| *high >= offset) {
            return Ok(Some(offset));
        }
        self.lost(&format!("{topic}-{partition} ends at {end}, before {offset}"))?;
        let is_new = self.missing.contains(&(topic.to_owned(), partition));
        Ok(Some(if is_new { 0 } else { end }))
    }

    /// Takes the ends of topics that were made anew back to 0. Their offsets do not show it once they have passed the old ones.
    async fn rewind_recreated(&mut self, start: &Positions, ends: &mut Positions) -> Result<()> {
        for (topic, ends) in ends {
            let start = start.get(topic);
            if start == Some(ends) && self.topic_ids.contains_key(topic) {
                continue;
            }
            let id = match self.connect().await?.topic_id(topic).await {
                Err(error) if error.kind() == ErrorCode::SourceTopic => None,
                found => found?,
            };
            let Some(id) = id else { continue };
            let was_read = start.is_some_and(|start| start.values().any(|offset| *offset > 0));
            if was_read && self.topic_ids.get(topic).is_some_and(|known| *known != id) {
                let problem = format!("topic '{topic}' was deleted and made anew");
                if self.fails_on_loss {
                    // A restarted query does not know the old id, and would skip the first records.
                    let message = format!("{problem}: start with a new checkpoint, and startingOffsets=earliest");
                    return Err(EngineError::not_found(ErrorCode::SourceGap, message));
                }
                self.lost(&problem)?;
                ends.values_mut().for_each(|end| *end = 0);
                if self.is_fixed {
                    self.latest.insert(topic.clone(), ends.clone());
                }
            } else {
                self.topic_ids.insert(topic.clone(), id);
            }
        }
        Ok(())
    }

    async fn table(&mut self, from: &Positions, to: &Positions) -> Result<RecordTable> {
        let (firsts, mut ranges) = (self.offsets(EARLIEST).await?, Vec::new());
        for (key @ (topic, partition), until) in partitions(to) {
            // As in Spark, a partition whose end has fallen gives nothing: its records may have been read.
            let start = get(from, key).unwrap_or(0);
            if start >= until {
                continue;
            }
            let Some(first) = get(&firsts, key) else {
                self.report_missing(key)?;
                continue;
            };
            if start < first.min(until) {
                self.lost(&format!("the offsets from {start} to {first} of {topic}-{partition} were removed"))?;
            }
            ranges.push((topic.to_owned(), Range { partition, from: start.max(first), until }));
        }
        RecordTable::new(&self.connect().await?, &ranges, columns(self.has_headers), !self.fails_on_loss)
    }

    fn positions(&self, json: Option<&Value>) -> Result<Positions> {
        json.map_or_else(|| Ok(self.origin.clone()), |json| position(json, KIND))
    }

    fn waits_for_more(&mut self, records: u64) -> bool {
        let since = *self.last_batch.get_or_insert_with(Instant::now);
        !self.is_fixed && self.min_records.is_some_and(|(min, delay)| records < min && since.elapsed() < delay)
    }
}

#[async_trait(?Send)]
impl Source for KafkaSource {
    fn description(&self) -> String {
        format!("KafkaV2[{}]", self.subscription.describe())
    }

    fn empty(&self) -> Arc<dyn TableProvider> {
        Arc::new(EmptyTable::new(columns(self.has_headers)))
    }

    async fn start(&mut self, log: SourceLog, last: Option<&Value>) -> Result<()> {
        self.positions(last)?;
        self.connect().await?;
        if let Some(start) = log.start().await? {
            self.origin = position(&start, KIND)?;
        } else if last.is_none() {
            let waits = self.options.get("startingOffsetsByTimestampStrategy").is_some_and(|how| how == "latest");
            self.origin = self.resolve(&Bound::parse(&self.options, "starting", LATEST)?, waits).await?;
            log.write_start("\0", &json!(self.origin)).await?;
        }
        Ok(())
    }

    async fn fix_end(&mut self) -> Result<()> {
        (self.latest, self.is_fixed) = (self.offsets(LATEST).await?, true);
        Ok(())
    }

    async fn next(&mut self, from: Option<&Value>, limit: ReadLimit) -> Result<Option<Value>> {
        if !self.is_fixed {
            self.latest = self.offsets(LATEST).await?;
        }
        let (mut start, mut ends) = (self.positions(from)?, self.latest.clone());
        for (key @ (topic, partition), offset) in partitions(&start) {
            let found = get(&ends, key);
            if found < Some(offset)
                && let Some(end) = self.fallen_end(key, offset, found).await?
            {
                ends.entry(topic.to_owned()).or_default().insert(partition, end);
            }
            if found.is_some() {
                self.missing.remove(&(topic.to_owned(), partition));
            }
        }
        self.rewind_recreated(&start, &mut ends).await?;
        if from.is_some() && ends == start {
            return Ok(None);
        }
        if let Some(max) = self.max_records.filter(|_| limit == ReadLimit::Options) {
            // Offsets that were removed would give many empty batches.
            let firsts = self.offsets(EARLIEST).await?;
            for (key @ (topic, partition), end) in partitions(&ends) {
                let at = get(&start, key).max(get(&firsts, key)).unwrap_or(0).min(end);
                start.entry(topic.to_owned()).or_default().insert(partition, at);
            }
            limit_ends(&start, &mut ends, max);
        }
        if from.is_some() && self.waits_for_more(backlog(&start, &self.latest)) {
            return Ok(None);
        }
        self.last_batch = Some(Instant::now());
        Ok(Some(json!(ends)))
    }

    async fn read(&mut self, from: Option<&Value>, to: &Value) -> Result<Input> {
        let (from, to) = (self.positions(from)?, self.positions(Some(to))?);
        Ok(Input::Records(self.table(&from, &to).await?))
    }

    fn latest(&self) -> Option<Value> {
        Some(json!(self.latest))
    }

    fn backlog(&self, end: Option<&Value>) -> SourceBacklog {
        let records = backlog(&self.positions(end).unwrap_or_default(), &self.latest);
        SourceBacklog { is_pending: records > 0, records, ..SourceBacklog::default() }
    }

    fn metrics(&self, end: Option<&Value>) -> Value {
        let end = self.positions(end).unwrap_or_default();
        let lags: Vec<i64> =
            partitions(&self.latest).map(|(key, at)| (at - get(&end, key).unwrap_or(0)).max(0)).collect();
        let (Some(min), Some(max)) = (lags.iter().min(), lags.iter().max()) else { return json!({}) };
        let average = lags.iter().sum::<i64>() as f64 / lags.len() as f64;
        json!({
            "minOffsetsBehindLatest": min.to_string(), "maxOffsetsBehindLatest": max.to_string(),
            "avgOffsetsBehindLatest": format!("{average:?}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::AsArray as _;
    use arrow::datatypes::DataType;
    use datafusion::prelude::SessionContext;
    use krafka::Record;
    use krafka::testing::FakeBroker;
    use object_store::memory::InMemory;

    use super::*;

    #[tokio::test]
    async fn a_position_of_spark_within_an_open_transaction_is_no_loss() {
        let broker = FakeBroker::start().await.unwrap();
        assert!(broker.create_topic("orders", 1));
        let kafka = Box::pin(broker.kafka().connect()).await.unwrap();
        let producer = Box::pin(kafka.producer().build_transactional("t")).await.unwrap();
        let record = |value: &str| Record::new("orders", value.to_owned()).partition(0);
        producer.begin().unwrap();
        let _offset = Box::pin(producer.send(record("read by Spark"))).await.unwrap();

        let options = [("kafka.bootstrap.servers", broker.bootstrap_servers()), ("subscribe", "orders".to_owned())];
        let options = options.map(|(name, value)| (name.to_owned(), value));
        let mut source = KafkaSource::new(&Options::new(options.iter().map(|(name, value)| (name, value)))).unwrap();
        let (log, taken_over) =
            (SourceLog { store: Arc::new(InMemory::new()), folder: "0".into() }, json!({"orders": {"0": 1}}));
        source.start(log, Some(&taken_over)).await.unwrap();
        assert_eq!(source.next(Some(&taken_over), ReadLimit::Options).await.unwrap(), None);
        assert_eq!(source.latest(), Some(json!({"orders": {"0": 0}})));

        let _offset = Box::pin(producer.send(record("new"))).await.unwrap();
        Box::pin(producer.commit()).await.unwrap();
        let end = source.next(Some(&taken_over), ReadLimit::Options).await.unwrap().unwrap();
        let input = source.read(Some(&taken_over), &end).await.unwrap();
        let batches = Box::pin(SessionContext::new().read_table(input.table()).unwrap().collect()).await.unwrap();
        let records = arrow::compute::concat_batches(&columns(false), &batches).unwrap();
        let values = arrow::compute::cast(&records["value"], &DataType::Utf8).unwrap();
        assert_eq!((values.as_string::<i32>().iter().collect::<Vec<_>>(), input.rows()), (vec![Some("new")], 1));
        Box::pin(producer.close()).await.unwrap();
    }
}
