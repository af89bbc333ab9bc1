//! What a batch has done, as the JSON of Spark's `StreamingQueryProgress`. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use chrono::{DateTime, SecondsFormat};
use serde_json::{Value, json};

use crate::watermark::EventTimes;

/// The figures of one batch.
#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) batch: u64,
    pub(crate) began_ms: i64,
    /// Since the batch before it began.
    pub(crate) interval: Option<Duration>,
    /// By Spark's names for the phases.
    pub(crate) durations: BTreeMap<&'static str, Duration>,
    pub(crate) sources: Vec<SourceProgress>,
    pub(crate) operators: Vec<OperatorProgress>,
    /// `None` for a query without a watermark.
    pub(crate) watermark_ms: Option<i64>,
    pub(crate) event_times: Option<EventTimes>,
}

pub(crate) struct SourceProgress {
    pub(crate) description: String,
    /// Start, end and latest.
    pub(crate) offsets: [Option<Value>; 3],
    pub(crate) metrics: Value,
    pub(crate) rows: u64,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct OperatorProgress {
    pub(crate) name: &'static str,
    pub(crate) total: u64,
    pub(crate) updated: u64,
    pub(crate) removed: u64,
    pub(crate) late: u64,
}

impl Progress {
    /// Without the query's names and its sink.
    pub(crate) fn to_json(&self) -> Value {
        let duration = self.durations.values().sum::<Duration>();
        let mut durations: BTreeMap<_, _> =
            self.durations.iter().map(|(name, time)| (*name, time.as_millis())).collect();
        durations.insert("triggerExecution", duration.as_millis());
        let (mut event_time, rows) = (json!({}), self.sources.iter().map(|source| source.rows).sum());
        let seen = self
            .event_times
            .into_iter()
            .flat_map(|at| [("min", at.min_ms), ("avg", at.average_ms), ("max", at.max_ms)]);
        for (name, ms) in seen.chain(self.watermark_ms.map(|ms| ("watermark", ms))) {
            event_time[name] = iso_timestamp(ms).into();
        }
        let source = |SourceProgress { description, offsets: [start, end, latest], metrics, rows }: &SourceProgress| {
            json!({
                "description": description, "startOffset": start, "endOffset": end, "latestOffset": latest, "numInputRows": rows,
                "inputRowsPerSecond": rate(*rows, self.interval), "processedRowsPerSecond": rate(*rows, Some(duration)),
                "metrics": metrics,
            })
        };
        // Clients need all keys. Times and memory are not measured for each operator.
        let operator = |OperatorProgress { name, total, updated, removed, late }: &OperatorProgress| {
            json!({
                "operatorName": name, "numRowsTotal": total, "numRowsUpdated": updated, "numRowsRemoved": removed,
                "numRowsDroppedByWatermark": late, "allUpdatesTimeMs": 0, "allRemovalsTimeMs": 0, "commitTimeMs": 0,
                "memoryUsedBytes": 0, "numShufflePartitions": 1, "numStateStoreInstances": 1, "customMetrics": {},
            })
        };
        json!({
            "timestamp": iso_timestamp(self.began_ms), "batchId": self.batch, "batchDuration": duration.as_millis(),
            "numInputRows": rows, "inputRowsPerSecond": rate(rows, self.interval),
            "processedRowsPerSecond": rate(rows, Some(duration)), "durationMs": durations, "eventTime": event_time,
            "stateOperators": self.operators.iter().map(operator).collect::<Vec<_>>(),
            "sources": self.sources.iter().map(source).collect::<Vec<_>>(),
        })
    }
}

/// A timestamp as Spark's events have it.
pub fn iso_timestamp(ms: i64) -> String {
    DateTime::from_timestamp_millis(ms).unwrap_or_default().to_rfc3339_opts(SecondsFormat::Millis, true)
}

fn rate(rows: u64, time: Option<Duration>) -> f64 {
    time.filter(|time| !time.is_zero()).map_or(0.0, |time| (10.0 * rows as f64 / time.as_secs_f64()).round() / 10.0)
}
