//! A job that keeps running, or a streaming query, over its last hour and day. Its size does not grow with its age. Pure.

use std::collections::VecDeque;

use lake_job::{Pipeline, Trigger};
use lake_proto::StepState;
use lake_proto::v1::{SourceBacklog, StepProgress, StreamProgress};
use serde::{Deserialize, Serialize};

/// The spans of time that are kept, each with the length of its buckets.
pub const HOUR: Resolution = Resolution { span_ms: 3_600_000, bucket_ms: 30_000 };
pub const DAY: Resolution = Resolution { span_ms: 86_400_000, bucket_ms: 900_000 };

/// How far a series reaches back, and in which steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Resolution {
    pub span_ms: u64,
    pub bucket_ms: u64,
}

/// One stream.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct StreamRecord {
    /// As it was reported last.
    pub progress: StreamProgress,
    pub reported_at_ms: u64,
    /// The oldest first; there is none for a time without reports.
    pub hour: VecDeque<Bucket>,
    pub day: VecDeque<Bucket>,
}

/// What a stream has done in a span of time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Bucket {
    pub start_ms: u64,
    /// The time between the reports that it has.
    pub covered_ms: u64,
    /// The highest one.
    pub lag_ms: u64,
    pub rows: u64,
    pub rounds: u64,
    pub busy_ms: u64,
}

impl StreamRecord {
    /// From the first report that this master gets. Its totals may be of any time before, so no bucket has them.
    pub fn new(progress: StreamProgress, now_ms: u64) -> Self {
        Self { progress, reported_at_ms: now_ms, ..Self::default() }
    }

    /// Takes a later report. The totals of another launch count from zero.
    pub fn add_report(&mut self, progress: StreamProgress, now_ms: u64) {
        let (before, since_ms) = (std::mem::replace(&mut self.progress, progress), self.reported_at_ms);
        let now = &self.progress;
        let is_relaunched = now.started_at_ms != before.started_at_ms || now.rounds < before.rounds;
        if before.is_stopped && now.is_stopped && !is_relaunched {
            return;
        }
        let before = if is_relaunched { StreamProgress::default() } else { before };
        let change = Bucket {
            start_ms: now_ms,
            covered_ms: now_ms.saturating_sub(since_ms),
            lag_ms: self.lag_ms(now_ms),
            rows: now.rows.saturating_sub(before.rows),
            rounds: now.rounds.saturating_sub(before.rounds),
            busy_ms: now.busy_ms.saturating_sub(before.busy_ms),
        };
        self.reported_at_ms = now_ms;
        add(&mut self.hour, HOUR, change);
        add(&mut self.day, DAY, change);
    }

    /// How long ago it last had all that its sources had; its age, if it never had.
    pub fn lag_ms(&self, now_ms: u64) -> u64 {
        let since_ms =
            [self.progress.caught_up_at_ms, self.progress.started_at_ms].into_iter().find(|at_ms| *at_ms > 0);
        since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms))
    }
}

impl Bucket {
    /// Both together.
    #[must_use]
    pub fn merged(self, other: &Self) -> Self {
        Self {
            start_ms: self.start_ms,
            covered_ms: self.covered_ms.saturating_add(other.covered_ms),
            lag_ms: self.lag_ms.max(other.lag_ms),
            rows: self.rows.saturating_add(other.rows),
            rounds: self.rounds.saturating_add(other.rounds),
            busy_ms: self.busy_ms.saturating_add(other.busy_ms),
        }
    }

    pub fn rows_per_second(&self) -> f64 {
        1_000.0 * self.rows as f64 / self.covered_ms.max(1) as f64
    }

    /// The mean; `None` when no round has ended.
    pub fn round_ms(&self) -> Option<u64> {
        self.busy_ms.checked_div(self.rounds)
    }
}

/// The steps of a job as one stream; `None` for a job that runs once. A round reads each source to its end, so the backlog is what
/// the steps under way have found.
pub fn job_progress(pipeline: &Pipeline, started_at_ms: u64, steps: &[&StepProgress]) -> Option<StreamProgress> {
    let interval_ms = match pipeline.trigger {
        Trigger::Once => return None,
        Trigger::EveryMs(interval_ms) => interval_ms,
        Trigger::Continuous => 0,
    };
    let all = || steps.iter().filter_map(|step| step.rounds.as_ref());
    let first = all().next().cloned().unwrap_or_default();
    let mut backlog: Vec<SourceBacklog> = Vec::new();
    for step in steps {
        let is_pending = matches!(StepState::named(&step.state), StepState::Running | StepState::Committing);
        let reads = step.details.iter().flat_map(|details| &details.reads);
        for read in reads.filter(|read| steps.iter().all(|writer| writer.table != read.name)) {
            let count = |figure: Option<u64>| figure.filter(|_| is_pending).unwrap_or(0);
            let (records, files, bytes) = (count(read.records), count(read.files), count(read.bytes));
            let found = SourceBacklog { source: read.name.clone(), is_pending, records, files, bytes, versions: 0 };
            match backlog.iter_mut().find(|known| known.source == read.name) {
                Some(known) if is_pending => *known = found,
                Some(_) => {}
                None => backlog.push(found),
            }
        }
    }
    Some(StreamProgress {
        name: pipeline.name.clone(),
        started_at_ms,
        interval_ms,
        rounds: first.rounds,
        rows: all().map(|rounds| rounds.rows_out).fold(0, u64::saturating_add),
        busy_ms: first.busy_ms,
        caught_up_at_ms: all().map(|rounds| rounds.caught_up_at_ms).min().unwrap_or(0),
        backlog,
        last_error: first.last_error,
        last_error_at_ms: first.last_error_at_ms,
        is_stopped: false,
    })
}

fn add(series: &mut VecDeque<Bucket>, resolution: Resolution, change: Bucket) {
    let start_ms = change.start_ms - change.start_ms % resolution.bucket_ms;
    match series.back_mut() {
        // The clock may have gone back.
        Some(last) if last.start_ms >= start_ms => *last = last.merged(&change),
        _ => series.push_back(Bucket { start_ms, ..change }),
    }
    series.retain(|bucket| bucket.start_ms + resolution.span_ms > start_ms);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(rounds: u64, caught_up_at_ms: u64) -> StreamProgress {
        StreamProgress { rounds, rows: 50 * rounds, busy_ms: 200 * rounds, caught_up_at_ms, ..Default::default() }
    }

    #[test]
    fn a_week_takes_the_room_of_a_day_and_has_the_same_rates() {
        let mut stream = StreamRecord::new(after(1_000, 0), 0);
        for round in 1..=7 * 8_640 {
            stream.add_report(after(1_000 + round, round * 10_000 - 3_000), round * 10_000);
        }
        assert_eq!((stream.hour.len(), stream.day.len()), (120, 96));
        for bucket in stream.hour.iter().chain(&stream.day) {
            assert_eq!((bucket.rows_per_second(), bucket.round_ms(), bucket.lag_ms), (5.0, Some(200), 3_000));
        }
    }

    #[test]
    fn totals_of_another_launch_count_from_zero() {
        let mut stream = StreamRecord::new(after(9, 1), 1_000);
        stream.add_report(after(2, 1), 2_000);
        assert_eq!((stream.hour[0].rows, stream.hour[0].rounds, stream.hour[0].covered_ms), (100, 2, 1_000));
        for started_at_ms in [2_500, 3_500] {
            stream.add_report(StreamProgress { started_at_ms, is_stopped: true, ..after(2, 1) }, started_at_ms + 500);
        }
        assert_eq!((stream.hour[0].rows, stream.reported_at_ms), (300, 4_000));
    }
}
