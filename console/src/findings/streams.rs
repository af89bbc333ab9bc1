//! Is a stream keeping up? Pure.

use lake_record::ApplicationSummary;
use lake_record::stream::StreamRecord;
use schemars::JsonSchema;
use serde::Serialize;

/// Lag that says nothing: reports come every few seconds.
const TOLERATED_LAG_MS: u64 = 30_000;
const REPORT_INTERVAL_MS: u64 = 5_000;

/// A job that keeps running, or a streaming query of a program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct StreamStatus {
    /// Its job.
    pub job_name: String,
    /// Its run.
    pub app_id: String,
    /// That of the job or of the query.
    pub name: String,
    /// How long ago it last had all that its sources had.
    pub lag_ms: u64,
    /// What it does.
    pub state: StreamState,
}

/// What a stream does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum StreamState {
    /// An error has ended it.
    Failed,
    /// Its lag is above 30 seconds and two intervals of its trigger.
    Behind,
    /// It was paused.
    Paused,
    /// It reads what its sources had before its start.
    Starting,
    /// Its lag is small.
    KeepingUp,
    /// It has ended without an error, or with its run.
    Stopped,
}

impl StreamStatus {
    /// As it is now.
    pub fn new(run: &ApplicationSummary, stream: &StreamRecord, now_ms: u64) -> Self {
        let progress = &stream.progress;
        // The age of a report counts only when the next one is overdue, so that the figure agrees with the charts.
        let is_recent = now_ms.saturating_sub(stream.reported_at_ms) < REPORT_INTERVAL_MS;
        let lag_ms = stream.lag_ms(if is_recent { stream.reported_at_ms } else { now_ms });
        let state = if progress.is_stopped && progress.last_error_at_ms > progress.caught_up_at_ms {
            StreamState::Failed
        } else if progress.is_stopped || run.is_over() {
            StreamState::Stopped
        } else if run.is_paused {
            StreamState::Paused
        } else if lag_ms > progress.interval_ms.saturating_mul(2).saturating_add(TOLERATED_LAG_MS) {
            StreamState::Behind
        } else if progress.caught_up_at_ms == 0 {
            StreamState::Starting
        } else {
            StreamState::KeepingUp
        };
        Self { job_name: run.job_name.clone(), app_id: run.app_id.clone(), name: progress.name.clone(), lag_ms, state }
    }

    /// Whether it has failed or is behind.
    pub fn needs_attention(&self) -> bool {
        self.state <= StreamState::Behind
    }

    /// Whether it has not ended.
    pub const fn is_active(&self) -> bool {
        !matches!(self.state, StreamState::Failed | StreamState::Stopped)
    }
}

#[cfg(test)]
mod tests {
    use lake_proto::v1::StreamProgress;

    use super::*;

    #[test]
    fn lag_counts_against_the_trigger_and_a_silent_driver_falls_behind() {
        let state = |progress: StreamProgress, reported_at_ms| {
            let stream = StreamRecord::new(StreamProgress { started_at_ms: 90_000, ..progress }, reported_at_ms);
            StreamStatus::new(&ApplicationSummary::default(), &stream, 100_000).state
        };
        let at = |caught_up_at_ms| StreamProgress { caught_up_at_ms, ..StreamProgress::default() };
        assert_eq!(state(at(0), 99_000), StreamState::Starting);
        assert_eq!(state(at(98_000), 99_000), StreamState::KeepingUp);
        assert_eq!(state(at(60_000), 99_000), StreamState::Behind);
        assert_eq!(state(at(60_000), 60_000), StreamState::Behind);
        assert_eq!(state(StreamProgress { interval_ms: 60_000, ..at(60_000) }, 99_000), StreamState::KeepingUp);
        let stopped = |last_error_at_ms| StreamProgress { is_stopped: true, last_error_at_ms, ..at(95_000) };
        assert_eq!(
            (state(stopped(96_000), 99_000), state(stopped(94_000), 99_000)),
            (StreamState::Failed, StreamState::Stopped)
        );
    }
}
