//! What clients call. Edge.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, StreamExt, TryStreamExt};
use lake_master_core::schedule::shown;
use lake_master_core::view::{self, ApplicationView};
use lake_master_core::{
    ApplicationKind, Command, DeployMode, Event, Options, QueueBound, State, Submission, admission, pools,
};
use lake_proto::host::now_ms;
use lake_proto::v1::submissions_server::Submissions;
use lake_proto::{AlertSettings, AppId, ErrorClass, Fault, SubmissionId, WorkerId, app_name, point, pyspark, v1};
use lake_record::Pipeline;
use lake_security::listener::Peer;
use lake_telemetry::trace;
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{Answers, Service, invalid, until_stopped};
use crate::effects;
use crate::leadership::Leadership;
use crate::master::Master;
use crate::records;
use crate::security::Admitted;
use crate::worker_logs;

/// Pipelines are small; the log is not the place for data.
const MAX_PIPELINE_BYTES: usize = 16 * 1024 * 1024;
/// Names are in every list.
const MAX_NAME_BYTES: usize = 1_024;
/// How long a kill waits for the driver to be gone before it answers with the state as it is.
const KILL_TIME_LIMIT: Duration = Duration::from_secs(3);
const WATCH_BUFFER: usize = 16;
/// Kills under way at once, when all are killed: each waits for the disks of a majority, and they wait together.
const KILLS_AT_ONCE: usize = 64;
/// An application that ended more recently stays: the leader's loop has to look at it for its history to be written.
const CLEARED_AFTER: Duration = Duration::from_secs(5);
/// Of a watcher of an application that waits, between two looks.
const LONGEST_PAUSE: Duration = Duration::from_millis(200);
const SHORTEST_PAUSE: Duration = Duration::from_millis(1);

impl Service {
    /// Refuses unless this master leads, also in the eyes of the others: a leader that was cut off does not know yet.
    pub(super) async fn current(&self) -> Result<(), Fault> {
        self.master.raft.check_leader()?;
        self.master.raft.catch_up().await
    }

    /// Refuses what the state machine or the pool has no room for, without a log entry: a full queue must not fill
    /// the log. Only a leader of now may: another one might not know what was accepted since.
    async fn check_room(&self, submission: &Submission) -> Result<(), Fault> {
        self.master.raft.check_leader()?;
        let check = |state: &State| {
            admission::check(state, submission).and_then(|()| pools::check(state, &self.master.pools, submission))
        };
        if self.master.raft.read(check).is_ok() {
            return Ok(());
        }
        self.current().await?;
        self.master.raft.read(check)
    }

    /// Refuses a job that names a place which its token may not use, before it waits for a worker. What it opens is checked
    /// there once more.
    pub(super) async fn check_places(&self, submission: &Submission) -> Result<(), Fault> {
        let submitter = submission.submitter.as_deref();
        let places = self.master.raft.read(|state| state.security().places_of(submitter));
        if (places.are_all() && !self.master.has_joined()) || submission.options.kind != ApplicationKind::Job {
            return Ok(());
        }
        let pipeline = Pipeline::from_json(submission.pipeline.as_bytes()).map_err(|error| {
            invalid(format!("the pipeline of submission {} does not decode: {error}", submission.id))
        })?;
        pipeline.places().into_iter().try_for_each(|(url, right)| places.check(&url, right))?;
        Box::pin(self.master.admit_job(submitter, &pipeline)).await
    }

    fn find(&self, id: &str) -> Result<ApplicationView, Fault> {
        self.master.raft.check_leader()?;
        self.master
            .raft
            .read(|state| Some(self.master.with_pool(state, view::find(state, id)?)))
            .ok_or_else(|| unknown(id))
    }

    fn app_id(&self, id: &str) -> Result<AppId, Fault> {
        self.master.raft.check_leader()?;
        self.master.raft.read(|state| state.find(id).map(|app| app.id.clone())).ok_or_else(|| unknown(id))
    }

    /// Waits until `is_so` of the state, which is checked after each change, or until the master stops.
    async fn wait_until(&self, is_so: impl Fn(&State) -> bool) {
        let mut status = self.master.raft.watch();
        loop {
            status.mark_unchanged();
            if self.master.raft.read(&is_so) {
                return;
            }
            tokio::select! {
                () = self.master.stop.cancelled() => return,
                changed = status.changed() => if changed.is_err() { return },
            }
        }
    }

    /// Requests the drain of a worker. Returns how long the worker waits at most, in milliseconds.
    fn drain(&self, id: &str) -> Result<u64, Fault> {
        self.master.raft.check_leader()?;
        let worker: WorkerId = id.parse().map_err(|_| unknown_worker(id))?;
        let is_alive = |state: &State| state.worker(&worker).is_some_and(lake_master_core::Worker::is_alive);
        if !self.master.raft.read(is_alive) {
            return Err(unknown_worker(id));
        }
        let requested = self.master.leadership().fleet.drainable(&worker).filter(|(link, _)| effects::drain(link));
        let (_, drain_timeout_ms) = requested.ok_or_else(|| {
            let message = format!("cannot drain {worker}: it has no open stream to this master");
            Fault::new(ErrorClass::Unavailable, "worker-stream", message)
        })?;
        tracing::info!(worker_id = %worker, "worker drain requested");
        Ok(drain_timeout_ms)
    }

    async fn read_log(&self, request: v1::LogsRequest) -> Result<worker_logs::Chunks, Status> {
        if !matches!(request.stream.as_str(), "stdout" | "stderr") {
            return Err(
                invalid(format!("log stream '{}' is not known: expected stdout or stderr", request.stream)).into()
            );
        }
        self.master.raft.check_leader()?;
        if request.follow {
            // A driver that waits for a worker has no log yet.
            self.wait_until(|state| state.find(&request.id).is_none_or(|app| !app.is_waiting())).await;
        }
        let found = match self.find(&request.id) {
            Ok(view) => view.summary,
            Err(fault) => self.master.history.record(&request.id).await.ok_or(fault)?.summary.clone(),
        };
        let read = v1::ReadLogRequest {
            driver_id: found.driver_id.clone(),
            stream: request.stream,
            offset: request.offset,
            follow: request.follow,
            tail_bytes: 0,
        };
        Ok(worker_logs::open(&self.master, &found, read).await?)
    }
}

#[lake_macros::async_impl]
impl Submissions for Service {
    type WatchStream = Answers<v1::WatchUpdate>;
    type LogsStream = Answers<v1::LogChunk>;

    async fn submit(&self, request: Request<v1::SubmitRequest>) -> Result<Response<v1::SubmitResponse>, Status> {
        let submitter = Admitted::submitter(&request);
        let (_, extensions, mut request) = request.into_parts();
        let program = request.program.take();
        let submission = Submission { submitter, ..submission(request, self.master.queue)? };
        let _admitting = match submission.options.deploy_mode {
            _ if !self.master.pools.are_configured() => None,
            DeployMode::Cluster => Some(self.master.queueing.lock().await),
            DeployMode::Client => Some(self.master.starting.lock().await),
        };
        let address = extensions.get::<Peer>().and_then(|peer| peer.remote).map(|remote| remote.ip());
        let checks = async {
            self.check_room(&submission).await?;
            self.check_places(&submission).await
        };
        if let Err(fault) = checks.await {
            if fault.class == ErrorClass::Denied {
                Box::pin(self.master.record_submission(&submission, address, Err(&fault))).await;
            }
            return Err(fault.into());
        }
        Box::pin(self.accept_program(&submission, program)).await?;
        point::reached("submit-before-propose");
        let audited = self.master.has_joined().then(|| submission.clone());
        let proposed = self.master.raft.propose(Command::Submit(submission)).await;
        if let (Some(submission), Err(fault @ Fault { class: ErrorClass::Denied, .. })) = (&audited, &proposed) {
            Box::pin(self.master.record_submission(submission, address, Err(fault))).await;
        }
        let events = proposed?;
        point::reached("submit-after-propose");
        match events.first() {
            Some(Event::Submitted { app, driver, epoch, .. }) => {
                if *epoch > 0 {
                    self.master.leadership().fleet.driver_called(driver);
                }
                let (driver_id, app_id) = (driver.to_string(), app.to_string());
                Admitted::is_about(&extensions, &app_id);
                if let Some(submission) = &audited {
                    Box::pin(self.master.record_submission(submission, address, Ok(&app_id))).await;
                }
                Ok(Response::new(v1::SubmitResponse { driver_id, app_id, epoch: *epoch }))
            }
            other => Err(Fault::internal(format!("submission led to {other:?}")).into()),
        }
    }

    async fn status(&self, request: Request<v1::StatusRequest>) -> Result<Response<v1::ApplicationStatus>, Status> {
        self.current().await?;
        let mut status = v1::ApplicationStatus::from(self.find(&request.get_ref().id)?);
        if let Ok(app) = status.app_id.parse::<AppId>() {
            let steps = self.master.leadership().progress.steps(&app);
            status.rounds = steps.into_iter().filter_map(|step| step.rounds).collect();
        }
        Ok(Response::new(status))
    }

    async fn kill(&self, request: Request<v1::KillRequest>) -> Result<Response<v1::ApplicationStatus>, Status> {
        let app = self.app_id(&request.get_ref().id)?;
        self.master.security.check_end(request.extensions(), &app)?;
        records::keep_pipeline(&self.master, &app);
        self.master.raft.propose(Command::Kill { app: app.clone() }).await?;
        let is_over = |state: &State| state.application(&app).is_none_or(view::is_over);
        // The driver may take longer to be gone; the answer then says RUNNING, and Watch tells the end.
        let _ = tokio::time::timeout(KILL_TIME_LIMIT, self.wait_until(is_over)).await;
        Ok(Response::new(self.find(app.as_str())?.into()))
    }

    async fn pause(&self, request: Request<v1::PauseRequest>) -> Result<Response<v1::ApplicationStatus>, Status> {
        let app = self.app_id(&request.get_ref().id)?;
        self.master.security.check_end(request.extensions(), &app)?;
        // Copied, because commands wait while the state is read, and a pipeline may be large.
        let pipeline = self.master.raft.read(|state| state.application(&app)?.pipeline.clone());
        if pipeline.is_some_and(|pipeline| !keeps_running(&pipeline)) {
            let message = format!("{app} runs its steps once: only a job with a trigger such as \"5s\" can be paused");
            return Err(Fault::new(ErrorClass::InvalidJob, "no-rounds", message).into());
        }
        let command = match request.get_ref().is_paused {
            true => Command::Pause { app: app.clone() },
            false => Command::Resume { app: app.clone() },
        };
        self.master.raft.propose(command).await?;
        Ok(Response::new(self.find(app.as_str())?.into()))
    }

    async fn list(&self, request: Request<v1::ListRequest>) -> Result<Response<v1::ListResponse>, Status> {
        self.current().await?;
        let limit = usize::try_from(request.get_ref().limit).unwrap_or(0);
        let (live, _) = self.master.live().await;
        let applications = self.master.applications(|_| true, limit);
        let workers = self.master.raft.read(|state| view::workers(state, &live));
        let schedules = self.master.raft.read(|state| state.schedules().map(shown).collect());
        Ok(Response::new(v1::ListResponse {
            applications: applications.into_iter().map(Into::into).collect(),
            workers: workers.into_iter().map(Into::into).collect(),
            schedules,
        }))
    }

    async fn watch(&self, request: Request<v1::StatusRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let app = self.app_id(&request.get_ref().id)?;
        let (updates, receiver) = mpsc::channel(WATCH_BUFFER);
        let leadership = self.master.leadership();
        let stop = leadership.stop.clone();
        self.master.tasks.spawn(watch(Arc::clone(&self.master), leadership, app, updates));
        Ok(Response::new(until_stopped(ReceiverStream::new(receiver), stop)))
    }

    async fn logs(&self, request: Request<v1::LogsRequest>) -> Result<Response<Self::LogsStream>, Status> {
        let chunks = self.read_log(request.into_inner()).await?;
        Ok(Response::new(until_stopped(chunks, self.master.leadership().stop.clone())))
    }

    async fn drain_worker(
        &self,
        request: Request<v1::DrainWorkerRequest>,
    ) -> Result<Response<v1::DrainWorkerResponse>, Status> {
        Admitted::is_about(request.extensions(), &request.get_ref().worker_id);
        let drain_timeout_ms = self.drain(&request.get_ref().worker_id)?;
        Ok(Response::new(v1::DrainWorkerResponse { drain_timeout_ms }))
    }

    async fn kill_all(&self, _: Request<v1::KillAllRequest>) -> Result<Response<v1::KillAllResponse>, Status> {
        self.current().await?;
        // Those that wait first: they would get the places of those that are killed.
        let apps: Vec<AppId> = self
            .master
            .raft
            .read(|state| state.waiting().chain(state.running()).map(|application| application.id.clone()).collect());
        let killed = u32::try_from(apps.len()).unwrap_or(u32::MAX);
        let kills = apps.into_iter().map(|app| {
            records::keep_pipeline(&self.master, &app);
            self.master.raft.propose(Command::Kill { app })
        });
        let done: Result<Vec<_>, Fault> = stream::iter(kills).buffer_unordered(KILLS_AT_ONCE).try_collect().await;
        done?;
        Ok(Response::new(v1::KillAllResponse { killed }))
    }

    async fn clear_ended(&self, _: Request<v1::ClearEndedRequest>) -> Result<Response<v1::ClearEndedResponse>, Status> {
        self.current().await?;
        let newest_ms = now_ms().saturating_sub(u64::try_from(CLEARED_AFTER.as_millis()).unwrap_or(u64::MAX));
        let is_old = |state: &State, app: &AppId| {
            let ended = state.application(app).and_then(|application| application.phase.ended());
            ended.is_some_and(|ended| ended.at_ms <= newest_ms)
        };
        let apps: Vec<AppId> =
            self.master.raft.read(|state| state.ended().filter(|app| is_old(state, app)).cloned().collect());
        if apps.is_empty() {
            return Ok(Response::new(v1::ClearEndedResponse { cleared: 0 }));
        }
        let events = self.master.raft.propose(Command::Forget { apps }).await?;
        let cleared = events.iter().filter(|event| matches!(event, Event::Forgotten { .. })).count();
        Ok(Response::new(v1::ClearEndedResponse { cleared: u32::try_from(cleared).unwrap_or(u32::MAX) }))
    }

    async fn put_schedule(
        &self,
        request: Request<v1::PutScheduleRequest>,
    ) -> Result<Response<v1::ScheduleStatus>, Status> {
        Ok(Response::new(self.register(request).await?))
    }

    async fn change_schedule(
        &self,
        request: Request<v1::ChangeScheduleRequest>,
    ) -> Result<Response<v1::ScheduleStatus>, Status> {
        Ok(Response::new(self.change(request).await?))
    }
}

/// Sends the state now, then every change, until the application has ended or the client is gone. While the application
/// waits in the queue, the pauses between looks grow: the state changes with every command, and thousands may wait.
async fn watch(
    master: Arc<Master>,
    leadership: Arc<Leadership>,
    app: AppId,
    updates: mpsc::Sender<Result<v1::WatchUpdate, Status>>,
) {
    let mut status = master.raft.watch();
    let mut progress = leadership.progress.watch();
    let mut last: Option<ApplicationView> = None;
    let mut version = 0;
    let mut pause = Duration::ZERO;
    loop {
        status.mark_unchanged();
        progress.mark_unchanged();
        let Some(now) = master.raft.read(|state| Some(master.with_pool(state, view::application(state, &app)?))) else {
            return;
        };
        let is_over = now.summary.is_over();
        let (newer, steps) = leadership.progress.since(&app, version);
        version = newer;
        let has_news = !steps.is_empty() || last.as_ref() != Some(&now);
        pause = if has_news || now.summary.waits_for.is_empty() {
            Duration::ZERO
        } else {
            (2 * pause).clamp(SHORTEST_PAUSE, LONGEST_PAUSE)
        };
        if has_news {
            let update = v1::WatchUpdate { status: Some(now.clone().into()), steps };
            if updates.send(Ok(update)).await.is_err() {
                return;
            }
            last = Some(now);
        }
        if is_over {
            return;
        }
        tokio::select! {
            () = leadership.stop.cancelled() => return,
            () = updates.closed() => return,
            changed = status.changed() => if changed.is_err() { return },
            changed = progress.changed() => if changed.is_err() { return },
        }
        if !pause.is_zero() {
            tokio::select! {
                () = leadership.stop.cancelled() => return,
                () = updates.closed() => return,
                () = tokio::time::sleep(pause) => {}
            }
        }
    }
}

pub(super) fn submission(request: v1::SubmitRequest, queue: QueueBound) -> Result<Submission, Fault> {
    let id: SubmissionId = request.submission_id.parse().map_err(|error| invalid(format!("{error}")))?;
    if request.pipeline.len() > MAX_PIPELINE_BYTES {
        let found = request.pipeline.len();
        return Err(Fault::new(
            ErrorClass::InvalidJob,
            "pipeline-too-large",
            format!(
                "the pipeline of submission {id} has {found} bytes, at most {MAX_PIPELINE_BYTES} are accepted; move data out of job.toml"
            ),
        ));
    }
    let pipeline = String::from_utf8(request.pipeline.to_vec())
        .map_err(|error| invalid(format!("the pipeline of submission {id} is not UTF-8: {error}")))?;
    if pipeline.is_empty() {
        return Err(invalid(format!("submission {id} has no pipeline")));
    }
    let options = request.options.ok_or_else(|| invalid(format!("submission {id} has no options")))?;
    let deploy_mode = match options.deploy_mode.as_str() {
        "" | "cluster" => DeployMode::Cluster,
        "client" => DeployMode::Client,
        other => return Err(invalid(format!("deploy mode '{other}' is not known: expected cluster or client"))),
    };
    let kind = match (options.kind.as_str(), deploy_mode) {
        ("" | "job", _) => ApplicationKind::Job,
        ("program", DeployMode::Cluster) => ApplicationKind::Program,
        ("session", DeployMode::Client) => ApplicationKind::Session,
        ("session", DeployMode::Cluster) => {
            return Err(invalid(format!("submission {id} is a session in cluster mode: expected client mode")));
        }
        (other, _) => return Err(invalid(format!("kind '{other}' is not known: expected job, session or program"))),
    };
    if options.job_name.len() > MAX_NAME_BYTES {
        return Err(invalid(format!("submission {id} has a job name of more than {MAX_NAME_BYTES} bytes")));
    }
    if !options.name.is_empty() {
        app_name::check(&options.name)?;
    }
    if options.job_name.is_empty() {
        return Err(invalid(format!("submission {id} has no job name; it is the identity for exactly-once")));
    }
    let ForMasters { alert, program, .. } = serde_json::from_str(&pipeline).unwrap_or_default();
    let code = match program.map(|program| (program.has_files(), program.code)).filter(|_| kind == ApplicationKind::Job)
    {
        Some((true, None)) if deploy_mode == DeployMode::Cluster => {
            return Err(invalid("the job names a program, whose files only 'lake submit job.toml' sends".to_owned()));
        }
        Some((has_files, code)) => Some(code.filter(|_| has_files).map(|code| code.digest).unwrap_or_default()),
        None => None,
    };
    let options = Options {
        code,
        alias: pyspark::program_name(&options.job_name).map(str::to_owned),
        name: if options.name.is_empty() { options.job_name.clone() } else { options.name },
        job_name: options.job_name,
        total_executor_cores: options.total_executor_cores,
        driver_memory_bytes: options.driver_memory_bytes,
        supervise: options.supervise,
        max_attempts: options.max_attempts,
        deploy_mode,
        kind,
    };
    // A submitter that tells no trace has its work in the one that this request begins.
    let traceparent = trace::accepted(&request.traceparent);
    let alert = alert.filter(is_allowed);
    Ok(Submission { id, pipeline, options, bound: Some(queue), traceparent, submitter: None, alert })
}

/// The part of a pipeline that masters read.
#[derive(Default, Deserialize)]
struct ForMasters {
    #[serde(default)]
    program: Option<lake_job::Program>,
    #[serde(default)]
    alert: Option<AlertSettings>,
    /// `once` or nothing for a job that ends by itself.
    #[serde(default)]
    trigger: Option<serde_json::Value>,
}

fn keeps_running(pipeline: &str) -> bool {
    let trigger = serde_json::from_str::<ForMasters>(pipeline).ok().and_then(|read| read.trigger);
    trigger.is_some_and(|trigger| trigger != "once")
}

/// The client has checked what a pipeline says of alerts, and what it has not is as good as nothing.
fn is_allowed(alert: &AlertSettings) -> bool {
    alert.variable.as_deref().is_none_or(AlertSettings::may_name)
}

fn unknown(id: &str) -> Fault {
    let id: String = id.chars().take(200).collect();
    Fault::new(
        ErrorClass::NotFound,
        "no-such-application",
        format!("'{id}' is not a known application, driver or submission id; lake submit --list shows them"),
    )
}

fn unknown_worker(id: &str) -> Fault {
    let id: String = id.chars().take(200).collect();
    let message = format!("'{id}' is not a living worker; lake submit --list shows them");
    Fault::new(ErrorClass::NotFound, "no-such-worker", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_a_pipeline_the_masters_keep_what_it_says_of_alerts() {
        let alert = |pipeline: &str| {
            let options = v1::SubmitOptions { job_name: "a".to_owned(), ..v1::SubmitOptions::default() };
            let (submission_id, pipeline) = ("s-1".to_owned(), pipeline.to_owned().into());
            let request = v1::SubmitRequest { submission_id, pipeline, options: Some(options), ..Default::default() };
            submission(request, QueueBound::of(1)).unwrap().alert
        };
        let of = |written: &str| alert(&format!(r#"{{"name":"a","tables":[1],"alert":{written}}}"#));
        assert_eq!(of("null"), None);
        assert_eq!(of(r#"{"on":["late"]}"#).map(|alert| alert.on.len()), Some(1));
        assert!(of(r#"{"variable":"ALERT_A","on":[]}"#).is_some());
        assert_eq!(of(r#"{"variable":"HOME","on":[]}"#), None, "no job gets at another variable");
        assert_eq!(alert("no JSON"), None);
    }

    #[test]
    fn only_jobs_with_a_trigger_keep_running() {
        for (written, expected) in [
            ("{}", false),
            (r#"{"trigger":"once"}"#, false),
            (r#"{"trigger":"continuous"}"#, true),
            (r#"{"trigger":{"every_ms":5000}}"#, true),
        ] {
            assert_eq!(keeps_running(written), expected, "{written}");
        }
    }

    #[test]
    fn a_name_that_nobody_could_read_is_refused_as_by_the_client() {
        let request = |name: &str| v1::SubmitRequest {
            submission_id: "01993e6b-0000-7000-8000-000000000001".to_owned(),
            pipeline: b"{}".to_vec().into(),
            options: Some(v1::SubmitOptions {
                name: name.to_owned(),
                job_name: "daily".to_owned(),
                ..v1::SubmitOptions::default()
            }),
            ..v1::SubmitRequest::default()
        };
        for (name, accepted) in [("", "daily"), ("Umsätze", "Umsätze")] {
            let submission = submission(request(name), QueueBound::of(1)).unwrap();
            assert_eq!(submission.options.name, accepted);
        }
        for name in ["\u{200b}", "a\nb", "a".repeat(201).as_str()] {
            let refused = submission(request(name), QueueBound::of(1)).map(|_| ()).unwrap_err();
            assert_eq!(Err(refused), app_name::check(name), "{name:?}");
        }
    }
}
