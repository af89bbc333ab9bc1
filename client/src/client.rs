//! Calls to the masters: any address may answer, silence is retried, a broken stream is opened again. Edge.
//!
//! Never here: printing, the command line.

use std::time::Duration;

use lake_proto::channel::{MAX_MESSAGE_BYTES, Way};
use lake_proto::masters::{Masters, is_passing};
use lake_proto::quantity::duration;
use lake_proto::v1::submissions_client::SubmissionsClient;
use lake_proto::v1::{
    ApplicationStatus, ChangeScheduleRequest, KillRequest, ListRequest, ListResponse, LogsRequest, PauseRequest,
    PutScheduleRequest, ScheduleStatus, StatusRequest, SubmitRequest, SubmitResponse, WatchUpdate,
};
use lake_proto::{ApplicationState, DEFAULT_WORKER_TIMEOUT, ErrorClass, Fault, MASTER_SEARCH};
use lake_telemetry::trace::traced;
use tokio::time::{Instant, sleep};
use tonic::transport::Channel;
use tonic::{Response, Status, Streaming};

/// Before a broken stream is opened again.
const PAUSE: Duration = Duration::from_millis(100);
/// A submitter outwaits the outages that its run survives.
const FOLLOW_LIMIT: Duration = DEFAULT_WORKER_TIMEOUT.saturating_add(MASTER_SEARCH);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// A handle on the masters of one cluster.
pub struct Client {
    masters: Masters,
    /// The time limit once the stream of a run has broken.
    follow_limit: Duration,
}

impl Client {
    /// A client of the masters in `url` (`lake://host:port[,host:port…]`). Nothing is opened yet. `time_limit` is how
    /// long they may be silent; by default that is longer once a run is followed.
    ///
    /// # Errors
    /// `invalid-job` when the URL is not one.
    pub fn new(url: &str, time_limit: Option<Duration>) -> Result<Self, Fault> {
        let masters = Masters::new(url, time_limit.unwrap_or(MASTER_SEARCH))?;
        Ok(Self { masters, follow_limit: time_limit.unwrap_or(FOLLOW_LIMIT) })
    }

    /// The same client, whose channels are opened in this way.
    #[must_use]
    pub fn by(self, way: Way) -> Self {
        Self { masters: self.masters.by(way), ..self }
    }

    /// Opens the connection that the next call would open.
    ///
    /// # Errors
    /// `unavailable` when no master answers in time; `denied` when it is not the expected cluster.
    pub(crate) async fn connect(&self) -> Result<(), Fault> {
        self.masters.reach().await.map(drop)
    }

    /// Sends a submission. A repeat with the same id and content is answered with the same driver.
    ///
    /// # Errors
    /// `unavailable` when no master answers in time; `conflict` when the id was used for another job; whatever the
    /// master refuses.
    pub async fn submit(&self, request: SubmitRequest) -> Result<SubmitResponse, Fault> {
        self.call(|mut service| {
            let request = traced(request.clone());
            async move { service.submit(request).await }
        })
        .await
    }

    /// The state of a submission; `id` is a driver, application or submission id.
    ///
    /// # Errors
    /// `not-found` when there is no such submission; `unavailable` when no master answers in time.
    pub async fn status(&self, id: &str) -> Result<ApplicationStatus, Fault> {
        self.call(|mut service| async move { service.status(StatusRequest { id: id.to_owned() }).await }).await
    }

    /// Ends a submission. Killing one that has ended changes nothing.
    ///
    /// # Errors
    /// As [`Self::status`].
    pub async fn kill(&self, id: &str) -> Result<ApplicationStatus, Fault> {
        self.call(|mut service| async move { service.kill(KillRequest { id: id.to_owned() }).await }).await
    }

    /// Lets a job that keeps running begin no further round, or go on.
    ///
    /// # Errors
    /// As [`Self::status`]; `invalid-job` for a job that runs once; `conflict` when it has ended.
    pub async fn pause(&self, id: &str, is_paused: bool) -> Result<ApplicationStatus, Fault> {
        self.call(|mut service| async move { service.pause(PauseRequest { id: id.to_owned(), is_paused }).await }).await
    }

    /// The latest submissions, at most `limit` of them, and all workers.
    ///
    /// # Errors
    /// `unavailable` when no master answers in time.
    pub async fn list(&self, limit: u32) -> Result<ListResponse, Fault> {
        self.call(|mut service| async move { service.list(ListRequest { limit }).await }).await
    }

    /// Has the masters run a job by themselves. A repeat changes nothing.
    ///
    /// # Errors
    /// `unavailable` when no master answers in time; whatever the master refuses.
    pub async fn put_schedule(&self, request: PutScheduleRequest) -> Result<ScheduleStatus, Fault> {
        self.call(|mut service| {
            let request = request.clone();
            async move { service.put_schedule(request).await }
        })
        .await
    }

    /// Does `pause`, `resume`, `run` or `remove` with the schedule of a job.
    ///
    /// # Errors
    /// `not-found` when the job has none; `unavailable` when no master answers in time.
    pub async fn change_schedule(&self, job_name: &str, verb: &str) -> Result<ScheduleStatus, Fault> {
        self.call(|mut service| {
            let request = ChangeScheduleRequest { job_name: job_name.to_owned(), verb: verb.to_owned() };
            async move { service.change_schedule(request).await }
        })
        .await
    }

    /// Follows a submission to its end and returns its last state; a broken stream is opened again.
    ///
    /// # Errors
    /// `not-found` when there is no such submission; `unavailable` when the masters have been silent for too long.
    pub async fn follow(&self, id: &str, mut on_update: impl FnMut(&WatchUpdate)) -> Result<ApplicationStatus, Fault> {
        let mut silent_since = None;
        loop {
            let watch = |mut service: SubmissionsClient<Channel>| async move {
                service.watch(StatusRequest { id: id.to_owned() }).await
            };
            let mut updates: Streaming<WatchUpdate> = self.call(watch).await?;
            loop {
                let update = match updates.message().await {
                    Ok(Some(update)) => update,
                    Ok(None) => break,
                    Err(status) if is_passing(&status) => break,
                    Err(status) => return Err(status.into()),
                };
                silent_since = None;
                on_update(&update);
                if let Some(status) = update.status.filter(|status| has_ended(&status.state)) {
                    return Ok(status);
                }
            }
            self.lost_stream(&mut silent_since, id).await?;
        }
    }

    /// Hands the bytes of a driver's log (`stdout` or `stderr`) to `on_chunk`, from the start; with `follow` until the
    /// driver has ended. A broken stream goes on where it broke.
    ///
    /// # Errors
    /// `not-found` when there is no such submission or log; `unavailable` when the masters have been silent for too
    /// long; what `on_chunk` returns.
    pub async fn logs(
        &self,
        id: &str,
        stream: &str,
        follow: bool,
        mut on_chunk: impl FnMut(&[u8]) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let mut offset = 0;
        let mut silent_since = None;
        loop {
            let logs = |mut service: SubmissionsClient<Channel>| async move {
                service.logs(LogsRequest { id: id.to_owned(), stream: stream.to_owned(), offset, follow }).await
            };
            // With `follow` the answer begins when the driver has a worker; a dead connection is noticed anyway.
            let limit = if follow { Duration::MAX } else { ANSWER_TIMEOUT };
            let mut chunks = self.call_within(limit, logs).await?;
            loop {
                let chunk = match chunks.message().await {
                    Ok(Some(chunk)) => chunk,
                    Ok(None) => return Ok(()),
                    Err(status) if is_passing(&status) => break,
                    Err(status) => return Err(status.into()),
                };
                silent_since = None;
                offset = chunk.offset + chunk.data.len() as u64;
                on_chunk(&chunk.data)?;
            }
            self.lost_stream(&mut silent_since, id).await?;
        }
    }

    async fn call<T, F>(&self, operation: impl Fn(SubmissionsClient<Channel>) -> F) -> Result<T, Fault>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.call_within(ANSWER_TIMEOUT, operation).await
    }

    async fn call_within<T, F>(
        &self,
        limit: Duration,
        operation: impl Fn(SubmissionsClient<Channel>) -> F,
    ) -> Result<T, Fault>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let call = |channel: Channel| {
            let service = SubmissionsClient::new(channel);
            operation(service.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES))
        };
        self.masters.call_within(limit, call).await
    }

    /// A stream has broken; it may be opened again unless all have broken at once for too long.
    async fn lost_stream(&self, silent_since: &mut Option<Instant>, id: &str) -> Result<(), Fault> {
        self.masters.extend_time_limit(self.follow_limit);
        self.masters.forget(self.masters.turn().await).await;
        if silent_since.get_or_insert_with(Instant::now).elapsed() > self.follow_limit {
            let time = duration(self.follow_limit);
            let message = format!("the masters have sent nothing about {id} for {time}; it may still be running");
            return Err(Fault::new(ErrorClass::Unavailable, "silent-master", message));
        }
        sleep(PAUSE).await;
        Ok(())
    }
}

/// Whether a submission in this state changes no more.
pub fn has_ended(state: &str) -> bool {
    ApplicationState::named(state).is_over()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_final_states_end_a_submission() {
        for state in ["FINISHED", "FAILED", "KILLED", "ERROR"] {
            assert!(has_ended(state));
        }
        for state in ["SUBMITTED", "RUNNING", "RELAUNCHING", ""] {
            assert!(!has_ended(state));
        }
    }
}
