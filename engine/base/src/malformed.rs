//! How many records of a source did not parse, from the tasks that read them to the driver. Pure but for its
//! counters.
//!
//! A piece of a file is read again when its task is repeated, when every task reads the small side of a join, or when a
//! query names its source twice. So what travels is a number for each piece, and of two numbers for one piece the larger
//! is taken: no record is counted twice, by whichever task it was read.
//!
//! The numbers travel with the answer of a writing task, which sees the scans of its own stage only. What was scanned in
//! another one is not known there, and the driver says so.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::metrics::{CustomMetricValue, ExecutionPlanMetricsSet, Metric, MetricValue};
use lake_job::{MaxMalformed, ParseMode};
use lake_proto::quantity::{count, counted};
use lake_proto::{ErrorClass, ErrorCode};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::{EngineError, Result};

/// Without a limit of the job, a source fails of which this share of the records is malformed, in hundredths of a percent:
/// then it is not the records that are wrong, but what the job says about them.
const NEARLY_ALL: u64 = 9_000;
/// Fewer malformed records than these say nothing about the rest.
const A_FEW: u64 = 3;
const ALL: u64 = 10_000;
/// What plans call the count of a scan where they are shown with their metrics.
const METRIC: &str = "malformed_records";

/// What the scans of one source found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Malformed {
    /// The source's name in the job.
    pub source: String,
    /// What became of the records.
    pub mode: ParseMode,
    /// Records that did not parse, by piece; pieces without any are left out.
    pub pieces: BTreeMap<String, u64>,
    /// All records that were read, by piece.
    #[serde(default)]
    pub read: BTreeMap<String, u64>,
    /// What is wrong with one of the malformed records, and where it is.
    #[serde(default)]
    pub example: Option<String>,
}

impl Malformed {
    /// Takes in what another task, or another scan of the same source, found.
    pub fn merge(&mut self, other: Self) {
        for (all, new) in [(&mut self.pieces, other.pieces), (&mut self.read, other.read)] {
            for (piece, records) in new {
                larger(all, piece, records);
            }
        }
        self.example = self.example.take().or(other.example);
    }

    /// Records of all pieces. In permissive mode: of those whose selected columns did not all parse.
    pub fn records(&self) -> u64 {
        self.pieces.values().sum()
    }

    /// Refuses a source with more malformed records than `limit`; without one, a source of which nearly nothing parses.
    ///
    /// # Errors
    /// `data-quality` (code `malformed-records`) with one of them and what to do.
    pub fn within(&self, limit: Option<MaxMalformed>) -> Result<()> {
        let (malformed, read) = (self.records(), self.read.values().sum::<u64>());
        let found = u128::from(malformed) * u128::from(ALL);
        let share = |points: u64| u128::from(read) * u128::from(points);
        let (is_too_many, remedy) = match limit {
            None => (
                malformed >= A_FEW && found >= share(NEARLY_ALL),
                "the files are probably written in another way than the job says: compare 'format', 'schema' and the \
                 options of the source with them; if the records are meant to be so, set max_malformed = \"100%\"",
            ),
            Some(MaxMalformed::Records(most)) => (malformed > most, "correct the files, or raise max_malformed"),
            Some(MaxMalformed::BasisPoints(most)) => {
                (found > share(u64::from(most)), "correct the files, or raise max_malformed")
            }
        };
        if !is_too_many {
            return Ok(());
        }
        let example = self.example.as_deref().map(|example| format!(", such as {example}")).unwrap_or_default();
        let message = format!(
            "source '{}': {} of {} are malformed{example}; this step committed nothing; {remedy}",
            self.source,
            count(malformed),
            counted(read, "record")
        );
        Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::MalformedRecords, message))
    }
}

fn larger(all: &mut BTreeMap<String, u64>, piece: String, records: u64) {
    let known = all.entry(piece).or_default();
    *known = records.max(*known);
}

/// What one reading of a piece counts; it grows until the piece is read.
#[derive(Debug, Default)]
pub struct Reading {
    records: AtomicU64,
    malformed: AtomicU64,
    example: OnceLock<String>,
}

impl Reading {
    /// Adds records, of which some are malformed; `example` says what is wrong with one of them.
    pub fn add(&self, records: usize, malformed: usize, example: impl FnOnce() -> String) {
        self.records.fetch_add(records as u64, Ordering::Relaxed);
        if malformed > 0 {
            self.malformed.fetch_add(malformed as u64, Ordering::Relaxed);
            self.example.get_or_init(example);
        }
    }

    /// The malformed records so far.
    pub fn malformed(&self) -> u64 {
        self.malformed.load(Ordering::Relaxed)
    }
}

/// What one scan counts while it runs: numbers for each piece that it opened.
#[derive(Debug, Default)]
pub struct Tally {
    pieces: Mutex<Vec<(String, Arc<Reading>)>>,
}

impl Tally {
    /// Makes the tally a metric of its scan. [`found`] sees no other tallies.
    pub fn publish(self: &Arc<Self>, metrics: &ExecutionPlanMetricsSet, source: &str, mode: ParseMode) {
        let value = Arc::new(Published { source: source.to_owned(), mode, tally: self.clone() });
        metrics.register(Arc::new(Metric::new(MetricValue::Custom { name: METRIC.into(), value }, None)));
    }

    /// The numbers of a new reading of `piece`.
    pub fn of_piece(&self, piece: String) -> Arc<Reading> {
        let reading = Arc::new(Reading::default());
        self.pieces.lock().push((piece, reading.clone()));
        reading
    }

    /// What was found so far.
    pub fn found(&self, source: &str, mode: ParseMode) -> Malformed {
        let (pieces, read) = (BTreeMap::new(), BTreeMap::new());
        let mut found = Malformed { source: source.to_owned(), mode, pieces, read, example: None };
        for (piece, reading) in self.pieces.lock().iter() {
            larger(&mut found.read, piece.clone(), reading.records.load(Ordering::Relaxed));
            let malformed = reading.malformed.load(Ordering::Relaxed);
            if malformed > 0 {
                larger(&mut found.pieces, piece.clone(), malformed);
                found.example = found.example.or_else(|| reading.example.get().cloned());
            }
        }
        found
    }
}

/// A tally among the metrics of its scan.
#[derive(Debug)]
struct Published {
    source: String,
    mode: ParseMode,
    tally: Arc<Tally>,
}

impl Published {
    fn found(&self) -> Malformed {
        self.tally.found(&self.source, self.mode)
    }
}

impl fmt::Display for Published {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.found().records())
    }
}

impl CustomMetricValue for Published {
    fn new_empty(&self) -> Arc<dyn CustomMetricValue> {
        Arc::new(Self { source: self.source.clone(), mode: self.mode, tally: Arc::default() })
    }

    fn aggregate(&self, other: Arc<dyn CustomMetricValue>) {
        if let Some(other) = other.as_any().downcast_ref::<Self>() {
            // Not both locks at once: it may be the same tally.
            let pieces = other.tally.pieces.lock().clone();
            self.tally.pieces.lock().extend(pieces);
        }
    }

    fn as_any(&self) -> &dyn Any {
        self
    }

    fn is_eq(&self, other: &Arc<dyn CustomMetricValue>) -> bool {
        other.as_any().downcast_ref::<Self>().is_some_and(|other| self.found() == other.found())
    }
}

/// What the scans in `plan` have found so far, one entry for each source that may have such records; whole when every
/// stream that the plan gave has ended.
pub fn found(plan: &Arc<dyn ExecutionPlan>) -> Vec<Malformed> {
    let mut found = Vec::new();
    collect(plan, &mut found);
    found
}

fn collect(plan: &Arc<dyn ExecutionPlan>, found: &mut Vec<Malformed>) {
    for metric in plan.metrics().unwrap_or_default().iter() {
        if let MetricValue::Custom { value, .. } = metric.value()
            && let Some(published) = value.as_any().downcast_ref::<Published>()
        {
            add(found, published.found());
        }
    }
    for child in plan.children() {
        collect(child, found);
    }
}

/// One entry for each source, in the order in which they first come.
pub fn add(all: &mut Vec<Malformed>, one: Malformed) {
    match all.iter_mut().find(|known| known.source == one.source) {
        Some(known) => known.merge(one),
        None => all.push(one),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(name: &str, pieces: &[(&str, u64, u64)]) -> Malformed {
        let tally = Tally::default();
        for (piece, malformed, records) in pieces {
            let (records, malformed) = (usize::try_from(*records).unwrap(), usize::try_from(*malformed).unwrap());
            tally.of_piece((*piece).to_owned()).add(records, malformed, || format!("{piece} is wrong"));
        }
        tally.found(name, ParseMode::Drop)
    }

    #[test]
    fn a_piece_that_is_read_twice_is_counted_once() {
        let mut all = Vec::new();
        for found in [
            source("a", &[("f 0", 3, 9)]),
            source("b", &[]),
            // The same piece by a repeated task, by one that stopped early, and another piece.
            source("a", &[("f 0", 3, 9), ("f 9", 2, 5)]),
            source("a", &[("f 0", 1, 2)]),
        ] {
            add(&mut all, found);
        }
        let read = |found: &Malformed| found.read.values().sum::<u64>();
        let records: Vec<(&str, u64, u64)> =
            all.iter().map(|found| (found.source.as_str(), found.records(), read(found))).collect();
        assert_eq!(records, [("a", 5, 14), ("b", 0, 0)]);
    }

    #[test]
    fn a_tally_keeps_the_largest_reading_of_each_piece() {
        let found = source("a", &[("f 0", 2, 4), ("f 0", 5, 8), ("f 9", 0, 3), ("f 0", 1, 1)]);
        assert_eq!(found.pieces, [("f 0".to_owned(), 5)].into());
        assert_eq!(found.read, [("f 0".to_owned(), 8), ("f 9".to_owned(), 3)].into());
        assert_eq!(found.example.as_deref(), Some("f 0 is wrong"));
    }

    #[test]
    fn a_scan_shows_its_malformed_records_among_its_metrics() {
        let (metrics, tally) = (ExecutionPlanMetricsSet::new(), Arc::<Tally>::default());
        tally.publish(&metrics, "a", ParseMode::Drop);
        tally.of_piece("f 0".to_owned()).add(9, 3, || "wrong".to_owned());
        let shown: Vec<String> = metrics.clone_inner().aggregate_by_name().iter().map(ToString::to_string).collect();
        assert_eq!(shown, ["malformed_records=3"]);
    }

    #[test]
    fn a_source_fails_with_more_malformed_records_than_are_allowed() {
        let share = |points| Some(MaxMalformed::BasisPoints(points));
        let records = |most| Some(MaxMalformed::Records(most));
        for (malformed, read, limit, is_fine) in [
            (9, 10, None, false),
            (8, 10, None, true),
            // A file of one or two damaged records.
            (2, 2, None, true),
            (0, 0, None, true),
            (10, 10, share(10_000), true),
            (1, 20, share(500), true),
            (2, 20, share(500), false),
            (0, 20, share(0), true),
            (1, 1_000_000, share(0), false),
            (5, 5, records(5), true),
            (6, 900, records(5), false),
        ] {
            let found = source("a", &[("f", malformed, read)]).within(limit);
            assert_eq!(found.is_ok(), is_fine, "{malformed} of {read} with {limit:?}");
        }
        let error = source("a", &[("f", 9, 10)]).within(None).unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "malformed-records"));
        let text = error.to_string();
        assert!(text.starts_with("source 'a': 9 of 10 records are malformed, such as f is wrong; this step"), "{text}");
    }
}
