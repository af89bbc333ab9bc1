//! Ranges of topics as a table with Spark's columns. Edge.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arrow::array::{ArrayRef, RecordBatch, StringArray};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::catalog::TableProvider;
use datafusion::catalog::streaming::StreamingTable;
use datafusion::datasource::empty::EmptyTable;
use datafusion::error::DataFusionError;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::PartitionStream;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use lake_engine_base::malformed::Reading;
use lake_engine_base::{EngineError, Result};

use super::Connection;
use crate::plain::Plain;
use crate::ranges::{self, Range};
use crate::record::Record;

const TOPIC: &str = "topic";
/// Fewer records are read by one task, which keeps their order.
const MIN_TASK_RECORDS: u64 = 50_000;

/// The columns of a read.
pub fn columns(has_headers: bool) -> SchemaRef {
    let plain = Plain::SparkBytes.schema();
    let names = ["key", "value", TOPIC, "partition", "offset", "timestamp", "timestampType"];
    let field = |name: &str| match plain.column_with_name(name) {
        Some((_, field)) => field.clone(),
        None => Field::new(name, DataType::Utf8, true),
    };
    Arc::new(Schema::new(names.into_iter().chain(has_headers.then_some("headers")).map(field).collect::<Vec<_>>()))
}

/// Some records, which each scan fetches.
pub struct RecordTable {
    /// Their rows.
    pub provider: Arc<dyn TableProvider>,
    /// The offsets that it spans, which are at least as many as its records.
    pub offsets: u64,
    counts: Vec<Arc<AtomicU64>>,
}

impl RecordTable {
    /// `columns` are those of [`columns`]. With `skips_gaps`, records that are removed during a scan give no error.
    ///
    /// # Errors
    /// `internal` when DataFusion does not take them.
    pub fn new(
        connection: &Connection,
        ranges: &[(String, Range)],
        columns: SchemaRef,
        skips_gaps: bool,
    ) -> Result<Self> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let records: u64 = ranges.iter().map(|(_, range)| range.records()).sum();
        let tasks = usize::try_from(records.div_ceil(MIN_TASK_RECORDS)).unwrap_or(cores).min(cores.max(1));
        let split = |(topic, range): &(String, Range)| {
            ranges::split(&[*range], tasks).into_iter().map(|range| (topic.clone(), range)).collect::<Vec<_>>()
        };
        let pieces: Vec<_> = ranges.iter().flat_map(split).collect();
        if pieces.is_empty() {
            return Ok(Self { provider: Arc::new(EmptyTable::new(columns)), offsets: records, counts: Vec::new() });
        }
        let (mut partitions, mut counts) = (Vec::<Arc<dyn PartitionStream>>::new(), Vec::new());
        // Neighbours stay together, so that the partitions of the scan have the records in their order.
        for pieces in pieces.chunks(pieces.len().div_ceil(tasks)) {
            let (connection, columns, count) = (connection.clone(), columns.clone(), Arc::<AtomicU64>::default());
            counts.push(count.clone());
            partitions.push(Arc::new(Pieces { connection, pieces: pieces.to_vec(), columns, skips_gaps, count }));
        }
        Ok(Self { provider: Arc::new(StreamingTable::try_new(columns, partitions)?), offsets: records, counts })
    }

    /// The records that scans have read so far, each once. Offsets do not tell, because some have no record.
    pub fn records_read(&self) -> u64 {
        self.counts.iter().map(|count| count.load(Ordering::Relaxed)).sum()
    }
}

struct Pieces {
    connection: Connection,
    pieces: Vec<(String, Range)>,
    columns: SchemaRef,
    skips_gaps: bool,
    /// The most records that one scan has read.
    count: Arc<AtomicU64>,
}

impl fmt::Debug for Pieces {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Kafka").field(&self.pieces).finish()
    }
}

impl PartitionStream for Pieces {
    fn schema(&self) -> &SchemaRef {
        &self.columns
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let (client, columns, count) = (self.connection.0.clone(), self.columns.clone(), self.count.clone());
        let skips_gaps = self.skips_gaps;
        let read = move |(topic, range): (String, Range)| {
            let mut reader = client.read(&topic, range);
            reader.skips_gaps = skips_gaps;
            let state = (reader, topic, columns.clone());
            stream::try_unfold(state, |(mut reader, topic, columns)| async move {
                let Some(records) = Box::pin(reader.next()).await? else { return Ok(None) };
                Ok::<_, EngineError>(Some((batch(&topic, &records, &columns)?, (reader, topic, columns))))
            })
        };
        let mut rows = 0;
        let batches = stream::iter(self.pieces.clone()).flat_map(read).inspect_ok(move |batch| {
            rows += batch.num_rows() as u64;
            count.fetch_max(rows, Ordering::Relaxed);
        });
        Box::pin(RecordBatchStreamAdapter::new(self.columns.clone(), batches.map_err(DataFusionError::from)))
    }
}

fn batch(topic: &str, records: &[Record], columns: &SchemaRef) -> Result<RecordBatch> {
    let plain = Plain::SparkBytes.read(records, &Reading::default())?;
    let column = |name: &str| -> ArrayRef {
        match plain.column_by_name(name) {
            Some(column) => column.clone(),
            None => Arc::new(StringArray::new_repeated(topic, records.len())),
        }
    };
    Ok(RecordBatch::try_new(columns.clone(), columns.fields().iter().map(|field| column(field.name())).collect())?)
}
