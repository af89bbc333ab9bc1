//! Topics of Kafka as sources. Edge.
//!
//! A step reads what is behind the positions that its table remembers, up to where the partitions end when it is planned. The
//! driver asks for these offsets; tasks read the records. Brokers keep nothing of it: no group, no committed offset.
//!
//! Rooms: `client` (edge: requests to brokers), `registry` (schemas of
//! values), `scan` (the plan node); `record`, `key`, `schema_header`, `order`, `ranges` (which records are read), `rows` (what they
//! become) with `plain` and `values` are pure. `spark` reads and writes topics for PySpark. Never here: what a table remembers, which is in `source/stream`.

mod client;
mod key;
pub mod key_store;
mod order;
mod plain;
mod ranges;
mod record;
mod registry;
mod rows;
mod scan;
mod schema_header;
pub mod spark;
mod values;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::Statistics;
use datafusion::common::stats::Precision;
use datafusion::error::Result as PlanResult;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::as_of::Wanted;
use lake_engine_base::{EngineError, Result, worklist};
use lake_engine_stores::Stores;
use lake_job::{BinariesIn, KafkaSource, RESCUED, TopicStart};
use lake_macros::async_impl;
use tokio::sync::OnceCell;

use self::client::Client;
pub use self::client::{Offsets, Topic};
pub use self::ranges::{Gap, Missing, Range, behind};
use self::record::Record;
use self::registry::Registry;
use self::rows::Rows;
pub use self::scan::KafkaScanExec;
use self::scan::ScanSpec;

/// Of a part of a topic no more is looked at for the columns, but for the rest of an answer: the driver holds all of it.
const SAMPLED_BYTES: usize = 4 << 20;
const DIGEST_BITS: u32 = 24;

/// A topic as it is now.
pub struct Opened<'a> {
    source: &'a KafkaSource,
    /// The source's name in job.toml.
    name: &'a str,
    stores: &'a Arc<Stores>,
    client: Client,
    pub topic: Topic,
    /// Samples of an earlier run had bytes that are not hex, so none are fetched for that again.
    pub has_base64: bool,
}

/// Looks at a topic, and reads nothing.
///
/// # Errors
/// `not-found` (code `source-topic`) when there is none; `denied`, `unavailable` or `invalid-job` when brokers do not let us in.
pub async fn open<'a>(source: &'a KafkaSource, name: &'a str, stores: &'a Arc<Stores>) -> Result<Opened<'a>> {
    let client = Box::pin(scan::open(stores, &source.connection)).await?;
    let topic = Box::pin(client.topic(&source.topic)).await?;
    Ok(Opened { source, name, stores, client, topic, has_base64: false })
}

impl Opened<'_> {
    /// Where a table begins that has read nothing, by partition. `time_zone` is that of the job.
    ///
    /// # Errors
    /// `invalid-job` when there is no such time zone; as [`open`].
    pub async fn start(&self, time_zone: Option<&str>) -> Result<BTreeMap<i32, i64>> {
        let partitions = self.topic.partitions.iter();
        let time_ms = match self.source.start {
            TopicStart::Earliest => {
                return Ok(partitions.map(|(partition, offsets)| (*partition, offsets.first)).collect());
            }
            TopicStart::Latest => {
                return Ok(partitions.map(|(partition, offsets)| (*partition, offsets.end)).collect());
            }
            TopicStart::At(time) => match Wanted::of(time, time_zone)? {
                Wanted::At(millis) | Wanted::Version(millis) => millis,
                Wanted::Pin(name) => return Err(EngineError::internal(format!("a topic has no pin '{name}'"))),
            },
        };
        let found = Box::pin(self.client.at_time(&self.source.topic, time_ms)).await?;
        let start = partitions.map(|(partition, offsets)| {
            let found = found.get(partition).copied().filter(|offset| *offset >= 0);
            // A record of a transaction that is still open is behind the end.
            (*partition, found.unwrap_or(offsets.end).clamp(offsets.first, offsets.end))
        });
        Ok(start.collect())
    }

    /// Whether a partition was cut back and has grown again, since it was read up to `position` in this leader epoch. Only a new
    /// leader cuts, and it writes its own epoch into its records.
    ///
    /// # Errors
    /// As [`open`].
    pub async fn was_cut(&self, partition: i32, position: i64, epoch: i32) -> Result<bool> {
        // Epochs only fall when brokers are brought back from a backup.
        if let Some(current) = self.topic.epochs.get(&partition).filter(|current| **current <= epoch) {
            return Ok(*current < epoch);
        }
        if let Some(end) = Box::pin(self.client.end_of_epoch(&self.source.topic, partition, epoch)).await {
            return Ok(end < position);
        }
        let Some(last) = ranges::before(&self.topic, partition, position) else { return Ok(false) };
        let written_in = Box::pin(self.client.epoch_of(&self.source.topic, last)).await?;
        Ok(written_in.is_some_and(|written_in| written_in > epoch))
    }

    /// What the last record before a position is known by, for brokers without leader epochs; `None` when there is none near it.
    /// It has the record's distance from the position above 24 bits of its digest.
    ///
    /// # Errors
    /// As [`open`].
    pub async fn fingerprint(&self, partition: i32, position: i64) -> Result<Option<i32>> {
        let Some(range) = ranges::before(&self.topic, partition, position) else { return Ok(None) };
        let Some(last) = Box::pin(self.client.records(&self.source.topic, range)).await?.pop() else { return Ok(None) };
        let digest = i64::from(last.digest() % (1_u32 << DIGEST_BITS));
        Ok(i32::try_from(((position - last.offset) << DIGEST_BITS) + digest).ok())
    }

    /// Whether another record is the last one before a position than when it had this fingerprint. An earlier one does not
    /// count, because compaction removes records.
    ///
    /// # Errors
    /// As [`open`].
    pub async fn was_rewritten(&self, partition: i32, position: i64, fingerprint: i32) -> Result<bool> {
        let found = Box::pin(self.fingerprint(partition, position)).await?;
        Ok(found.is_some_and(|found| found != fingerprint && found >> DIGEST_BITS <= fingerprint >> DIGEST_BITS))
    }

    /// The records in these ranges as rows. `are_applied`: they are changes for a table that has one row for each key.
    ///
    /// # Errors
    /// `invalid-job` when it cannot be found out what columns the values have; as [`open`].
    pub async fn rows(self, ranges: Vec<Range>, are_applied: bool) -> Result<KafkaProvider> {
        let samples = if Rows::need_samples(self.source) { Box::pin(self.samples()).await? } else { Vec::new() };
        let mut rows = Rows::new(self.source, &samples)?;
        let mut has_base64 = self.has_base64;
        if let Rows::Values(values) = &mut rows
            && !has_base64
            && values.has_unknown_binaries()
            && ranges.iter().any(|range| range.from < range.until)
        {
            has_base64 = values.infer_binaries(&Box::pin(self.samples()).await?) == Some(BinariesIn::Base64);
        }
        let registry = Registry::new(self.stores, &self.source.connection);
        Box::pin(registry.teach(&mut rows, &samples)).await?;
        let spec = ScanSpec {
            source: self.name.to_owned(),
            connection: self.source.connection.clone(),
            topic: self.source.topic.clone(),
            id: self.topic.id,
            mode: self.source.mode,
            are_applied,
            are_filled: false,
            format: self.source.format,
            is_ordered_by_position: false,
            first_offsets: self
                .topic
                .partitions
                .iter()
                .map(|(partition, offsets)| (*partition, offsets.first))
                .collect(),
            projection: Vec::new(),
            records: ranges.iter().map(Range::records).sum(),
            rows,
        };
        let (schema, client) = (spec.rows.schema(), Arc::new(OnceCell::new_with(Some(self.client))));
        Ok(KafkaProvider { spec, schema, ranges, client, has_base64 })
    }

    /// The columns in the keys of recent records: none when the keys do not say it, and `None` without records.
    ///
    /// # Errors
    /// As [`open`], and as asking the registry.
    pub async fn key_columns(&self) -> Result<Option<Vec<String>>> {
        let samples = Box::pin(self.samples()).await?;
        let last = samples.iter().rev().find_map(|record| record.key.clone());
        let Some(last) = last else { return Ok((!samples.is_empty()).then(Vec::new)) };
        if let Some(columns) = key::json_columns(&last) {
            return Ok(Some(columns));
        }
        let bytes: &[u8] = &last;
        let path = match bytes {
            [0, a, b, c, d, ..] if self.stores.registry(&self.source.connection)?.is_some() => {
                format!("ids/{}", i32::from_be_bytes([*a, *b, *c, *d]))
            }
            _ => return Ok(Some(Vec::new())),
        };
        let registry = Registry::new(self.stores, &self.source.connection);
        let schema = Box::pin(registry.schema(&path)).await?;
        Ok(Some(schema.as_deref().and_then(key::avro_columns).unwrap_or_default()))
    }

    async fn samples(&self) -> Result<Vec<Record>> {
        let mut samples = Vec::new();
        for range in ranges::samples(&self.topic) {
            let mut reader = self.client.sample(&self.source.topic, range);
            let mut room = SAMPLED_BYTES;
            while let Some(records) = Box::pin(reader.next()).await? {
                let values = records.iter().filter_map(|record| record.value.as_ref());
                room = room.saturating_sub(values.map(bytes::Bytes::len).sum());
                samples.extend(records);
                if room == 0 {
                    break;
                }
            }
        }
        schema_header::frame(self.source.format, &mut samples);
        Ok(samples)
    }
}

/// Records of a topic as a table.
pub struct KafkaProvider {
    spec: ScanSpec,
    schema: SchemaRef,
    ranges: Vec<Range>,
    client: Arc<OnceCell<Client>>,
    /// As [`Opened::has_base64`], for the next run.
    pub has_base64: bool,
}

impl fmt::Debug for KafkaProvider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KafkaProvider").field("spec", &self.spec).finish_non_exhaustive()
    }
}

impl KafkaProvider {
    /// The same records with the columns that `table` has and the looked-at records happened to lack.
    pub fn also(self, table: &Schema) -> Self {
        let rows = self.spec.rows.also(table);
        Self { schema: rows.schema(), spec: ScanSpec { rows, ..self.spec }, ..self }
    }

    /// The same changes for a table that puts in the values that they leave out.
    pub fn filled(self) -> Self {
        Self { spec: ScanSpec { are_filled: true, ..self.spec }, ..self }
    }

    /// The same changes for a table in which the one with the highest position in the database's log wins.
    pub fn ordered_by_position(self) -> Self {
        Self { spec: ScanSpec { is_ordered_by_position: true, ..self.spec }, ..self }
    }

    /// The same records without the columns that `known` does not have, and a note about them. What such a record has there
    /// stays as text.
    pub fn within(self, known: &Schema) -> (Self, Option<String>) {
        let Some(rows) = self.spec.rows.within(known) else { return (self, None) };
        let schema = rows.schema();
        let is_left_out = |name: &&str| schema.field_with_name(name).is_err();
        let names = self.schema.fields().iter().map(|field| field.name().as_str());
        let names: Vec<&str> = names.filter(is_left_out).collect();
        let note = format!(
            "the table does not have {}: records with that stay as text in {RESCUED}; evolve = \"add_columns\" adds it",
            names.join(", ")
        );
        (Self { spec: ScanSpec { rows, ..self.spec }, schema, ..self }, Some(note))
    }
}

#[async_impl]
impl TableProvider for KafkaProvider {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    fn statistics(&self) -> Option<Statistics> {
        let mut statistics = Statistics::new_unknown(&self.schema);
        statistics.num_rows = Precision::Inexact(usize::try_from(self.spec.records).unwrap_or(usize::MAX));
        Some(statistics)
    }

    async fn scan(
        &self,
        state: &dyn Session,
        projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        _limit: Option<usize>,
    ) -> PlanResult<Arc<dyn ExecutionPlan>> {
        let projection = projection.cloned().unwrap_or_else(|| (0..self.schema.fields().len()).collect());
        let spec = ScanSpec { projection, ..self.spec.clone() };
        let tasks = state.config().target_partitions();
        let lists = worklist::pack(ranges::split(&self.ranges, tasks), tasks, Range::records);
        Ok(Arc::new(KafkaScanExec::new(spec, &lists, self.client.clone())?))
    }
}

/// Looks whether topics have got records, over one connection for all looks.
pub struct Watch {
    client: Client,
    topic: String,
    /// Where the partitions ended at the last look.
    ends: BTreeMap<i32, i64>,
}

impl Watch {
    /// # Errors
    /// As [`open`].
    pub async fn new(stores: &Stores, source: &KafkaSource) -> Result<Self> {
        let client = Box::pin(scan::open(stores, &source.connection)).await?;
        Ok(Self { client, topic: source.topic.clone(), ends: BTreeMap::new() })
    }

    /// Whether records have arrived since the last look.
    ///
    /// # Errors
    /// As [`open`].
    pub async fn has_news(&mut self) -> Result<bool> {
        let ends = Box::pin(self.client.ends(&self.topic)).await?;
        Ok(std::mem::replace(&mut self.ends, ends.clone()) != ends)
    }
}
