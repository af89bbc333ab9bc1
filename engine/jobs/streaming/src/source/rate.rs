//! The sources `rate` and `rate-micro-batch`, which count from 0. Edge: reads the clock.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, RecordBatch, TimestampMicrosecondArray};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use async_trait::async_trait;
use chrono::Utc;
use datafusion::catalog::TableProvider;
use datafusion::catalog::streaming::StreamingTable;
use datafusion::datasource::empty::EmptyTable;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::PartitionStream;
use futures::stream;
use lake_engine_base::Result;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Input, ReadLimit, Source, SourceLog, position};
use crate::options::{Options, invalid};

const BATCH_ROWS: usize = 8_192;

/// Rows with a `timestamp` and a `value`.
pub struct RateSource {
    pace: Pace,
    /// The timestamp of the first row.
    start_ms: i64,
    /// The last position.
    end: Option<i64>,
}

#[derive(Clone, Copy)]
enum Pace {
    /// A position is a number of seconds.
    Clock {
        rows_per_second: i64,
    },
    Batches {
        rows: i64,
        step_ms: i64,
    },
}

#[derive(Serialize, Deserialize)]
struct BatchOffset {
    offset: i64,
    timestamp: i64,
}

impl RateSource {
    /// `rate`
    ///
    /// # Errors
    /// `invalid-job` (code `stream-option`).
    pub fn per_second(options: &Options) -> Result<Self> {
        let rows_per_second = options.positive::<i32>("rowsPerSecond")?.map_or(1, i64::from);
        Ok(Self { pace: Pace::Clock { rows_per_second }, start_ms: 0, end: None })
    }

    /// `rate-micro-batch`
    ///
    /// # Errors
    /// `invalid-job` (code `stream-option`).
    pub fn per_batch(options: &Options) -> Result<Self> {
        let rows = options.positive::<i32>("rowsPerBatch")?;
        let rows = rows.map(i64::from).ok_or_else(|| invalid("the source has no size: set rowsPerBatch".to_owned()))?;
        let number = |name: &str, default: i64| match options.get(name) {
            Some(text) => {
                text.parse().ok().filter(|ms| *ms >= 0).ok_or_else(|| options.invalid_value(name, "milliseconds"))
            }
            None => Ok(default),
        };
        let pace = Pace::Batches { rows, step_ms: number("advanceMillisPerBatch", 1_000)? };
        Ok(Self { pace, start_ms: number("startTimestamp", 0)?, end: None })
    }

    fn seconds(&self) -> i64 {
        (Utc::now().timestamp_millis() - self.start_ms) / 1_000
    }

    fn batch_offset(&self, from: Option<&Value>) -> Result<BatchOffset> {
        from.map_or(Ok(BatchOffset { offset: 0, timestamp: self.start_ms }), |from| position(from, "a rate"))
    }
}

#[async_trait(?Send)]
impl Source for RateSource {
    fn description(&self) -> String {
        match self.pace {
            Pace::Clock { rows_per_second } => format!("RateStreamV2[rowsPerSecond={rows_per_second}]"),
            Pace::Batches { rows, .. } => format!("RatePerMicroBatchStream[rowsPerBatch={rows}]"),
        }
    }

    fn empty(&self) -> Arc<dyn TableProvider> {
        Arc::new(EmptyTable::new(columns()))
    }

    async fn start(&mut self, log: SourceLog, last: Option<&Value>) -> Result<()> {
        if let Pace::Batches { .. } = self.pace {
            return self.batch_offset(last).map(drop);
        }
        self.start_ms = match log.start().await? {
            Some(start) => position(&start, "a rate")?,
            None => {
                let now_ms = Utc::now().timestamp_millis();
                log.write_start("", &now_ms.into()).await.map(|()| now_ms)?
            }
        };
        Ok(())
    }

    async fn fix_end(&mut self) -> Result<()> {
        self.end = Some(if let Pace::Clock { .. } = self.pace { self.seconds() } else { -1 });
        Ok(())
    }

    async fn next(&mut self, from: Option<&Value>, _: ReadLimit) -> Result<Option<Value>> {
        let Pace::Batches { rows, step_ms } = self.pace else {
            let from = from.map_or(Ok(0), |from| position(from, "a rate"))?;
            return Ok(Some(self.end.unwrap_or_else(|| self.seconds()).max(from).into()));
        };
        let BatchOffset { offset, timestamp } = self.batch_offset(from)?;
        // What is available now is one batch.
        self.end = self.end.map(|end| if end < 0 { offset + rows } else { end });
        let next = BatchOffset { offset: offset + rows, timestamp: timestamp.saturating_add(step_ms) };
        Ok(self.end.is_none_or(|end| offset < end).then(|| json!(next)))
    }

    async fn read(&mut self, from: Option<&Value>, to: &Value) -> Result<Input> {
        let counter = match self.pace {
            Pace::Clock { rows_per_second } => {
                let (from, to): (i64, i64) =
                    (from.map_or(Ok(0), |from| position(from, "a rate"))?, position(to, "a rate")?);
                let values = from.saturating_mul(rows_per_second)..to.saturating_mul(rows_per_second);
                Counter { values, start_ms: self.start_ms, rows_per_second: Some(rows_per_second), columns: columns() }
            }
            Pace::Batches { .. } => {
                let (from, to) = (self.batch_offset(from)?, self.batch_offset(Some(to))?);
                let values = from.offset..to.offset;
                Counter { values, start_ms: from.timestamp, rows_per_second: None, columns: columns() }
            }
        };
        Ok(Input::Table(Arc::new(StreamingTable::try_new(columns(), vec![Arc::new(counter)])?), None))
    }
}

#[derive(Debug, Clone)]
struct Counter {
    values: std::ops::Range<i64>,
    start_ms: i64,
    /// Without it all rows have one timestamp.
    rows_per_second: Option<i64>,
    columns: SchemaRef,
}

impl PartitionStream for Counter {
    fn schema(&self) -> &SchemaRef {
        &self.columns
    }

    fn execute(&self, _: Arc<TaskContext>) -> SendableRecordBatchStream {
        let Self { values, start_ms, rows_per_second, columns } = self.clone();
        let batches = values.clone().step_by(BATCH_ROWS).map(move |first| {
            let numbers = Int64Array::from_iter_values((first..values.end).take(BATCH_ROWS));
            let ms = |value: i64| rows_per_second.map_or(0, |rate| (value.saturating_mul(1_000) + rate / 2) / rate);
            let times: TimestampMicrosecondArray = numbers.unary(|value| (start_ms + ms(value)).saturating_mul(1_000));
            let arrays: Vec<ArrayRef> = vec![Arc::new(times.with_timezone("UTC")), Arc::new(numbers)];
            Ok(RecordBatch::try_new(columns.clone(), arrays)?)
        });
        Box::pin(RecordBatchStreamAdapter::new(self.columns.clone(), stream::iter(batches)))
    }
}

fn columns() -> SchemaRef {
    let timestamp = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
    Arc::new(Schema::new(vec![Field::new("timestamp", timestamp, true), Field::new("value", DataType::Int64, true)]))
}
