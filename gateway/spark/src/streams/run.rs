//! The loop of a query: when it polls for data, and what it does when a system behind it is away. Edge.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, Instant};

use chrono::Utc;
use futures::FutureExt as _;
use lake_engine_streaming::source::ReadLimit;
use lake_engine_streaming::{MAX_OUTAGE, MicroBatches, RETRY_PAUSE, iso_timestamp};
use lake_proto::{ErrorClass, Fault};
use serde_json::json;

use super::handle::Handle;
use super::observations;
use super::sinks::Sink;
use crate::client::{Client, Lent};
use crate::lending::lend;
use crate::part::Lendable;

/// Between two polls that find nothing. Within these bounds polls take a tenth of the time.
const MIN_IDLE_PAUSE: Duration = Duration::from_millis(10);
const MAX_IDLE_PAUSE: Duration = Duration::from_secs(2);
/// How often an idle query reports that.
const IDLE_REPORT_INTERVAL: Duration = Duration::from_secs(10);

/// When batches begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    Every(Duration),
    /// Until what was there at the start is read.
    AvailableNow,
    Once,
}

/// A query that is ready to run.
pub(super) struct Run {
    pub(super) client: Arc<Client>,
    pub(super) handle: Arc<Handle>,
    pub(super) batches: MicroBatches,
    pub(super) sink: Sink,
    pub(super) trigger: Trigger,
    pub(super) source_names: Vec<String>,
    pub(super) per_batch: Vec<(String, Lendable)>,
    pub(super) _lasting: Vec<Lent>,
    /// The URL of a checkpoint that goes with the query.
    pub(super) temporary_folder: Option<String>,
}

impl Run {
    /// Runs it to its end, and reports that.
    pub(super) async fn run(mut self) {
        let (client, handle) = (self.client.clone(), self.handle.clone());
        let (activity, name) = (client.warehouse.program_activity(), handle.name.as_ref().unwrap_or(&handle.id));
        let interval = if let Trigger::Every(interval) = self.trigger { interval } else { Duration::ZERO };
        activity.start_stream(&handle.id, name, interval.as_millis().try_into().unwrap_or(u64::MAX));
        let triggers = AssertUnwindSafe(Box::pin(self.triggers())).catch_unwind();
        let outcome = handle.aborted.run_until_cancelled(triggers).await.unwrap_or(Ok(Ok(())));
        let folder =
            self.temporary_folder.take().and_then(|url| lake_engine_stores::parse_url(&url).ok()?.to_file_path().ok());
        drop(self);
        // What stays is removed with the gateway's folder.
        let _ = folder.map(std::fs::remove_dir_all);
        let outcome = outcome.unwrap_or_else(|_| Err(Fault::internal("a stream has panicked")));
        activity.stop_stream(&handle.id, outcome.as_ref().err());
        client.queries.finish(&handle, outcome);
    }

    async fn triggers(&mut self) -> Result<(), Fault> {
        let (handle, activity) = (self.handle.clone(), self.client.warehouse.program_activity().clone());
        let start = self.batches.start_sources(self.trigger == Trigger::AvailableNow);
        handle.stopping.run_until_cancelled(start).await.transpose()?;
        let (mut away_since, mut last_report) = (None::<Instant>, None::<Instant>);
        while !handle.stopping.is_cancelled() {
            let (began, began_ms) = (Instant::now(), Utc::now().timestamp_millis());
            let outcome = Box::pin(self.next_batch()).await;
            handle.status.send_modify(|status| status.is_trigger_active = false);
            let rows = match outcome {
                Err(fault)
                    if fault.class == ErrorClass::Unavailable
                        && away_since.get_or_insert_with(Instant::now).elapsed() < MAX_OUTAGE =>
                {
                    tracing::warn!(query = handle.id, "a stream tries again: {}", fault.message);
                    activity.record_stream_error(&handle.id, &fault);
                    handle.set_message(&format!("Trying again: {}", fault.message));
                    handle.stopping.run_until_cancelled(tokio::time::sleep(RETRY_PAUSE)).await;
                    continue;
                }
                outcome => outcome?,
            };
            away_since = None;
            activity.record_poll(&handle.id, began_ms, rows, self.batches.backlog());
            let has_run = rows.is_some();
            if has_run || last_report.is_none_or(|last| last.elapsed() >= IDLE_REPORT_INTERVAL) {
                last_report = Some(Instant::now());
                if !has_run {
                    self.report_idle();
                }
            }
            let (pause, message) = match self.trigger {
                Trigger::AvailableNow if has_run => continue,
                Trigger::AvailableNow | Trigger::Once => break,
                Trigger::Every(interval) if !interval.is_zero() => {
                    (until_next(interval, began_ms, began.elapsed()), "Waiting for next trigger")
                }
                Trigger::Every(_) if has_run => continue,
                Trigger::Every(_) => {
                    ((9 * began.elapsed()).clamp(MIN_IDLE_PAUSE, MAX_IDLE_PAUSE), "Waiting for data to arrive")
                }
            };
            handle.set_message(message);
            handle.stopping.run_until_cancelled(tokio::time::sleep(pause)).await;
        }
        Ok(())
    }

    /// Runs and commits a batch, if there is one, and gives the number of its input rows.
    async fn next_batch(&mut self) -> Result<Option<u64>, Fault> {
        let (client, handle) = (self.client.as_ref(), self.handle.as_ref());
        client.warehouse.check_not_killed()?;
        handle.status.send_modify(|status| {
            (status.polls, status.is_trigger_active) = (status.polls + 1, true);
            "Getting offsets".clone_into(&mut status.message);
        });
        let limit = if self.trigger == Trigger::Once { ReadLimit::AllAvailable } else { ReadLimit::Options };
        let next = handle.stopping.run_until_cancelled(Box::pin(self.batches.next_batch(limit))).await.transpose()?;
        let Some(mut batch) = next.flatten() else {
            handle
                .status
                .send_modify(|status| (status.last_idle_poll, status.is_data_available) = (status.polls, false));
            return Ok(None);
        };
        handle.status.send_modify(|status| {
            status.is_data_available = true;
            "Processing new data".clone_into(&mut status.message);
        });
        let mut lent = Vec::new();
        for (name, table) in self.source_names.iter().zip(batch.tables()) {
            lent.push(client.lend(name, table)?);
        }
        lent.extend(Box::pin(lend(client, &self.per_batch)).await?);
        let mut output = Box::pin(self.batches.execute(&client.session, &mut batch)).await?;
        let metrics = std::mem::take(&mut output.observed_metrics);
        let rows = Box::pin(self.sink.write(client, handle, batch.id, &output)).await?;
        let mut progress = Box::pin(self.batches.commit(batch, output)).await?;
        observations::add_to_progress(&mut progress, &metrics)?;
        let progress = handle.add_progress(progress, self.sink.progress(rows));
        client.queries.post("QueryProgressEvent", json!({"progress": progress}));
        Ok(Some(progress["numInputRows"].as_u64().unwrap_or(0)))
    }

    fn report_idle(&self) {
        self.handle.add_progress(self.batches.idle_progress(), self.sink.progress(Some(0)));
        let timestamp = iso_timestamp(Utc::now().timestamp_millis());
        let event = json!({"id": self.handle.id, "runId": self.handle.run_id, "timestamp": timestamp});
        self.client.queries.post("QueryIdleEvent", event);
    }
}

/// The time to the next multiple of the interval since 1970, as in Spark. It is none after a batch that has taken longer.
fn until_next(interval: Duration, began_ms: i64, elapsed: Duration) -> Duration {
    let into_interval = u128::from(began_ms.unsigned_abs()) % interval.as_millis().max(1);
    interval.saturating_sub(Duration::from_millis(u64::try_from(into_interval).unwrap_or_default()) + elapsed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn triggers_follow_the_clock_and_do_not_wait_after_a_slow_batch() {
        let seconds = Duration::from_secs;
        assert_eq!(until_next(seconds(10), 1_003_000, seconds(2)), seconds(5));
        assert_eq!(until_next(seconds(10), 1_003_000, seconds(8)), Duration::ZERO);
    }
}
