//! What drivers call. Edge. Every call is fenced by the driver's epoch.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use lake_job::Pipeline;
use lake_master_core::observed::RECOVERY_MS;
use lake_master_core::{Application, ApplicationKind, Attempt, Command, Event, State, Step, pools};
use lake_proto::host::now_ms;
use lake_proto::pools::Pool;
use lake_proto::v1::drivers_server::Drivers;
use lake_proto::{AppId, DriverId, ErrorClass, Fault, v1};
use lake_scheduler::CODEC_VERSION;
use lake_security::listener::{Hangup, Peer};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Extensions, Request, Response, Status};

use super::{Answers, Service, invalid, stopping, until_stopped};
use crate::leadership::Leadership;
use crate::query_streams::Subscription;
use crate::security::Admitted;

/// How long a query that is attached waits for what workers have of it.
const REPORTS_WITHIN: Duration = Duration::from_millis(RECOVERY_MS);
const LOOK_EVERY: Duration = Duration::from_millis(50);
const HIDDEN: &str = "the output of the program has the reason";

impl Service {
    /// Who calls, by the words of the request, when its sender may speak for that driver.
    fn caller(&self, extensions: &Extensions, identity: Option<&v1::DriverIdentity>) -> Result<(DriverId, u64), Fault> {
        self.master.raft.check_leader()?;
        let identity = identity.ok_or_else(|| invalid("the call names no driver".to_owned()))?;
        let driver = identity.driver_id.parse().map_err(|error| invalid(format!("{error}")))?;
        self.master.security.check_driver(extensions, &driver, identity.epoch)?;
        self.master.leadership().fleet.driver_connected(&driver, hangup(extensions));
        Ok((driver, identity.epoch))
    }

    /// Lets the attempt that has the application now look at it, unless it is to end.
    fn admitted<R>(&self, driver: &DriverId, epoch: u64, look: impl FnOnce(&Application) -> R) -> Result<R, Fault> {
        let looked: Result<R, Fault> = self.master.raft.read(|state| {
            let application = state.application_of(driver).ok_or_else(|| unknown(driver))?;
            let attempt = application.check_epoch(epoch)?;
            check_wanted(application, attempt)?;
            Ok(look(application))
        });
        let looked = looked?;
        self.master.leadership().fleet.driver_called(driver);
        Ok(looked)
    }

    fn runner(&self, extensions: &Extensions, query: Option<&v1::RunQueryRequest>) -> Result<Runner, Fault> {
        let (driver, epoch) = self.caller(extensions, query.and_then(|query| query.driver.as_ref()))?;
        let (pool, owner) = self.membership(&driver);
        self.admitted(&driver, epoch, |application| {
            query.map_or(Ok(()), |query| check_release(application, query))?;
            let own_cap = Some(application.options.total_executor_cores).filter(|cap| *cap > 0);
            let cap = own_cap.into_iter().chain(pool.max_cores).min();
            let is_session = application.options.kind == ApplicationKind::Session;
            let subscription = Subscription {
                query: query.map(|query| query.query_id.clone()).unwrap_or_default(),
                driver: driver.clone(),
                epoch,
                deploy_mode: application.options.deploy_mode,
                attachment: 0,
                hangup: hangup(extensions),
            };
            Ok(Runner { app: application.id.clone(), cap, pool, owner, is_session, subscription })
        })?
    }

    /// The pool and the owner of a driver's application.
    fn membership(&self, driver: &DriverId) -> (Arc<Pool>, String) {
        self.master.raft.read(|state| {
            let owner = state.application_of(driver).map_or("", |application| pools::owner(state, application.token()));
            (self.master.pools.for_member(owner).clone(), owner.to_owned())
        })
    }

    /// The cores of the cluster that a driver's pool may use.
    fn pool_cores(&self, driver: &DriverId) -> u32 {
        let (pool, _) = self.membership(driver);
        self.master.leadership().scheduler.total_cores().min(pool.max_cores.unwrap_or(u32::MAX))
    }

    /// The page of an application, at the address at which the caller has reached this master.
    fn ui_url(&self, extensions: &Extensions, app: &AppId) -> String {
        let Some(local) = extensions.get::<Peer>().and_then(|peer| peer.local) else { return String::new() };
        let scheme = if self.master.ports.http_is_encrypted { "https" } else { "http" };
        let address = SocketAddr::new(local.ip().to_canonical(), self.master.ports.http);
        format!("{scheme}://{address}/applications/{app}")
    }

    fn submitter(&self, app: &AppId) -> Option<String> {
        self.master.raft.read(|state| state.application(app)?.submitter.clone())
    }

    /// Gives the tasks of a query what their application may use now.
    async fn equip(&self, app: &AppId, query: &mut v1::RunQueryRequest) -> Result<(), Fault> {
        let places = Box::pin(self.master.places(self.submitter(app).as_deref())).await?;
        query.cluster_profiles = self.master.profiles.with_secrets(&places).into();
        query.places = places.to_message();
        if self.check_unrestricted(self.submitter(app).as_deref()).is_err() {
            query
                .settings
                .push(v1::Setting { key: lake_proto::pyspark::DENIES_FUNCTIONS.to_owned(), value: true.to_string() });
        }
        Ok(())
    }

    /// Waits until every worker has reported what it holds, or was given up, but not longer than [`REPORTS_WITHIN`].
    /// What a later worker holds is made again, and what it runs is cancelled when it reports.
    async fn wait_for_reports(&self, leadership: &Leadership) -> Result<(), Fault> {
        let give_up = Instant::now() + REPORTS_WITHIN;
        // A worker that is given up rings no bell here: the state is looked at.
        let mut looks = tokio::time::interval(LOOK_EVERY);
        while !self.master.raft.read(|state| leadership.fleet.is_complete(state)) && Instant::now() < give_up {
            tokio::select! {
                () = leadership.stop.cancelled() => return Err(stopping()),
                _ = looks.tick() => {}
            }
        }
        Ok(())
    }
}

#[lake_macros::async_impl]
impl Drivers for Service {
    type RunQueryStream = Answers<v1::QueryEvent>;
    type FetchResultStream = Answers<v1::ResultChunk>;
    type AttachQueryStream = Answers<v1::QueryEvent>;

    async fn start(
        &self,
        request: Request<v1::DriverStartRequest>,
    ) -> Result<Response<v1::DriverStartResponse>, Status> {
        let (driver, epoch) = self.caller(request.extensions(), request.get_ref().driver.as_ref())?;
        self.master.confirm().await?;
        let total = self.pool_cores(&driver);
        let largest = self.master.leadership().scheduler.largest_cores();
        let (app, is_on_worker, is_program, mut answer) = self.admitted(&driver, epoch, |application| {
            let is_on_worker = application.running().is_some_and(|attempt| attempt.worker.is_some());
            (application.id.clone(), is_on_worker, application.runs_program(), answer(application, total, largest))
        })?;
        let submitter = self.submitter(&app);
        if let Some(Ok(job)) = self.master.has_joined().then(|| Pipeline::from_json(&answer.pipeline)) {
            // A scheduled run may make a table anew. A refusal reaches the driver with the first file that it opens.
            let admitted = Box::pin(self.master.admit_job(submitter.as_deref(), &job)).await;
            Box::pin(self.master.record_run(submitter.as_deref(), app.as_str(), &job, admitted.as_ref().err())).await;
        }
        let places = Box::pin(self.master.places(submitter.as_deref())).await?;
        answer.owner = self.master.raft.read(|state| state.security().owner(submitter.as_deref()).name);
        // A driver in the process of a person gets no secret of the cluster, also when it calls with the certificate that it has
        // for the workers. Nor does that of a PySpark program, which shares its identity with the program.
        let is_certified = request.extensions().get::<Admitted>().is_some_and(Admitted::is_driver);
        if is_on_worker && is_certified && !is_program {
            answer.cluster_profiles = self.master.profiles.with_secrets(&places).into();
        }
        answer.lease_ms = self.master.timeouts.lease_ms;
        answer.places = places.to_message();
        answer.redacts_errors = self.master.has_joined();
        answer.workers_have_python =
            self.master.leadership().fleet.has_python() && self.check_unrestricted(submitter.as_deref()).is_ok();
        answer.credentials = if is_program && is_certified {
            self.master.security.certify_driver(&driver, epoch)?.into()
        } else {
            self.master.security.certify_client(request.extensions(), &driver, epoch)?.into()
        };
        answer.ui_url = self.ui_url(request.extensions(), &app);
        Ok(Response::new(answer))
    }

    /// The answer renews the driver's lease.
    async fn report_progress(
        &self,
        request: Request<v1::DriverProgressRequest>,
    ) -> Result<Response<v1::DriverProgressResponse>, Status> {
        let (_, extensions, mut request) = request.into_parts();
        // Pages of runs are for every token, whatever its grants.
        if self.master.has_joined() {
            request
                .steps
                .iter_mut()
                .filter_map(|step| step.details.as_mut())
                .for_each(|details| details.violating.clear());
            request.program.iter_mut().for_each(hide_messages);
            let failures = request.steps.iter_mut().filter_map(|step| step.failure.as_mut());
            failures.filter(|_| request.program.is_some()).for_each(|failure| HIDDEN.clone_into(&mut failure.message));
        }
        let (driver, epoch) = self.caller(&extensions, request.driver.as_ref())?;
        self.master.confirm().await?;
        let total = self.pool_cores(&driver);
        let (app, worker, is_paused, cores, program) = self.admitted(&driver, epoch, |application| {
            let worker = application.running().and_then(|attempt| attempt.worker.clone());
            let may_relaunch = application.is_program() && application.options.supervise;
            (
                application.id.clone(),
                worker,
                application.is_paused,
                usable_cores(application, total),
                may_relaunch.then(|| application.submission.clone()),
            )
        })?;
        let leadership = self.master.leadership();
        let wants_all = leadership.progress.report(&app, request.steps, request.is_complete);
        if let Some(program) = request.program {
            leadership.progress.report_program(&app, program, now_ms());
        } else if let Some(pipeline) = leadership.pipelines.get(&app).filter(|job| job.trigger.keeps_running()) {
            let launched_at_ms =
                crate::records::attempts(&self.master, &app).last().map_or(0, |launch| launch.launched_at_ms);
            leadership.progress.sample_job(&app, &pipeline, launched_at_ms, now_ms());
        }
        let is_draining = worker.is_some_and(|worker| leadership.fleet.is_draining(&worker));
        let wants_program = program.is_some_and(|id| !leadership.programs.contains(&id));
        // The workers come to a new leader one by one.
        let cores = if self.master.raft.read(|state| leadership.fleet.is_complete(state)) { cores } else { 0 };
        Ok(Response::new(v1::DriverProgressResponse { wants_all, is_draining, is_paused, cores, wants_program }))
    }

    async fn fetch_program(&self, request: Request<v1::DriverIdentity>) -> Result<Response<v1::Program>, Status> {
        let (driver, epoch) = self.caller(request.extensions(), Some(request.get_ref()))?;
        let application = self.admitted(&driver, epoch, Application::clone)?;
        Ok(Response::new(Box::pin(self.stored_program(&application)).await?))
    }

    async fn restore_program(&self, request: Request<v1::RestoreProgramRequest>) -> Result<Response<v1::Ack>, Status> {
        let (_, extensions, request) = request.into_parts();
        let (driver, epoch) = self.caller(&extensions, request.driver.as_ref())?;
        let id = self
            .admitted(&driver, epoch, |application| application.is_program().then(|| application.submission.clone()))?;
        let (id, program) = id.zip(request.program).ok_or_else(|| invalid(format!("{driver} has no program")))?;
        self.master.leadership().programs.insert(&id, program)?;
        Ok(Response::new(v1::Ack {}))
    }

    async fn permit_commit(
        &self,
        request: Request<v1::PermitCommitRequest>,
    ) -> Result<Response<v1::PermitCommitResponse>, Status> {
        let (_, extensions, request) = request.into_parts();
        let (driver, epoch) = self.caller(&extensions, request.driver.as_ref())?;
        let v1::PermitCommitRequest { table, run_number, inputs, .. } = request;
        let command = Command::PermitCommit { driver, epoch, table, run_number, inputs };
        let events = self.master.raft.propose(command).await?;
        let permit = events.into_iter().find_map(|event| match event {
            Event::CommitPermitted { permit, .. } => Some(permit),
            _ => None,
        });
        let permit = permit.ok_or_else(|| Fault::internal("no permission came of it"))?;
        Ok(Response::new(v1::PermitCommitResponse { permit }))
    }

    async fn record_step(&self, request: Request<v1::RecordStepRequest>) -> Result<Response<v1::Ack>, Status> {
        let (_, extensions, request) = request.into_parts();
        let (driver, epoch) = self.caller(&extensions, request.driver.as_ref())?;
        let step = request.step.ok_or_else(|| invalid(format!("{driver} recorded no step")))?;
        // A driver that is to end may still record what it has committed, so only the state machine's fence counts.
        let command = Command::RecordStep { driver: driver.clone(), epoch, step: Step::from(step.clone()) };
        let events = self.master.raft.propose(command).await?;
        let is_news = events.iter().any(|event| matches!(event, Event::StepRecorded { is_repeat: false, .. }));
        if is_news && !step.table.starts_with(lake_proto::pyspark::MARKER_PREFIX) {
            let job = |state: &State| state.application_of(&driver).map(|app| app.options.job_name.clone());
            self.master.tally.step_recorded(&self.master.raft.read(job).unwrap_or_default(), &step, now_ms());
            Box::pin(self.master.record_step(&driver, &step, request.read_tables, request.read_columns)).await;
        }
        Ok(Response::new(v1::Ack {}))
    }

    async fn finish(&self, request: Request<v1::DriverFinishRequest>) -> Result<Response<v1::Ack>, Status> {
        let (_, extensions, request) = request.into_parts();
        let (driver, epoch) = self.caller(&extensions, request.driver.as_ref())?;
        let failure = request.failure.map(Fault::from);
        self.master
            .raft
            .propose(Command::DriverFinished { driver: driver.clone(), epoch, failure: failure.clone() })
            .await?;
        Box::pin(self.master.record_end(&driver, failure.as_ref())).await;
        Ok(Response::new(v1::Ack {}))
    }

    async fn run_query(&self, request: Request<v1::RunQueryRequest>) -> Result<Response<Self::RunQueryStream>, Status> {
        let (_, extensions, mut request) = request.into_parts();
        let caller = self.runner(&extensions, Some(&request))?;
        self.equip(&caller.app, &mut request).await?;
        let leadership = self.master.leadership();
        self.master.tally.query_accepted();
        leadership.query_streams.cancel(caller.subscription.epoch, &request.replaces);
        caller.take_place(&leadership).await;
        // Planning is a large future; it lives on the heap.
        let events = Box::pin(leadership.scheduler.run_query(caller.app, caller.cap, request)).await?;
        let (events, relay) = leadership.query_streams.open(caller.subscription, events);
        self.master.tasks.spawn(leadership.stop.clone().run_until_cancelled_owned(relay.run()));
        Ok(Response::new(relayed(&leadership, events)))
    }

    async fn fetch_result(
        &self,
        request: Request<v1::FetchResultRequest>,
    ) -> Result<Response<Self::FetchResultStream>, Status> {
        let (_, extensions, request) = request.into_parts();
        let (driver, epoch) = self.caller(&extensions, request.driver.as_ref())?;
        self.admitted(&driver, epoch, |_| ())?;
        let location = request.location.ok_or_else(|| invalid(format!("{driver} names no result")))?;
        Ok(Response::new(self.relay_result(&driver, epoch, location).await?))
    }

    async fn attach_query(
        &self,
        request: Request<v1::AttachQueryRequest>,
    ) -> Result<Response<Self::AttachQueryStream>, Status> {
        let (_, extensions, mut request) = request.into_parts();
        let mut caller = self.runner(&extensions, request.query.as_ref())?;
        caller.subscription.attachment = request.attachment;
        if let Some(query) = &mut request.query {
            self.equip(&caller.app, query).await?;
        }
        let leadership = self.master.leadership();
        if let Some(events) = leadership.query_streams.resume(&caller.subscription) {
            tracing::info!(query_id = caller.subscription.query, app_id = %caller.app, "query resumed on a new connection");
            return Ok(Response::new(relayed(&leadership, events)));
        }
        self.wait_for_reports(&leadership).await?;
        caller.take_place(&leadership).await;
        let events = Box::pin(leadership.scheduler.attach_query(caller.app, caller.cap, request)).await?;
        let (events, relay) = leadership.query_streams.open(caller.subscription, events);
        self.master.tasks.spawn(leadership.stop.clone().run_until_cancelled_owned(relay.run()));
        Ok(Response::new(relayed(&leadership, events)))
    }
}

/// Who runs a query.
struct Runner {
    app: AppId,
    cap: Option<u32>,
    pool: Arc<Pool>,
    owner: String,
    /// People wait for its queries.
    is_session: bool,
    subscription: Subscription,
}

impl Runner {
    async fn take_place(&self, leadership: &Leadership) {
        leadership.scheduler.assign(self.app.clone(), self.pool.clone(), self.owner.clone()).await;
        if self.is_session {
            leadership.scheduler.prefer(self.app.clone()).await;
        }
    }
}

fn hangup(extensions: &Extensions) -> Hangup {
    extensions.get::<Peer>().map(|peer| peer.hangup.clone()).unwrap_or_default()
}

/// The query's events until this master does not lead any more.
fn relayed(leadership: &Leadership, events: mpsc::Receiver<v1::QueryEvent>) -> Answers<v1::QueryEvent> {
    until_stopped(ReceiverStream::new(events).map(Ok), leadership.stop.clone())
}

fn answer(application: &Application, total_cores: u32, worker_cores: u32) -> v1::DriverStartResponse {
    let options = &application.options;
    let cores = usable_cores(application, total_cores);
    v1::DriverStartResponse {
        app_id: application.id.to_string(),
        run_number: application.run_number,
        attempt: application.attempt,
        pipeline: application.pipeline.clone().unwrap_or_default().into(),
        options: Some(v1::SubmitOptions {
            name: options.name.clone(),
            job_name: options.job_name.clone(),
            total_executor_cores: options.total_executor_cores,
            driver_memory_bytes: application.driver_memory_bytes(),
            supervise: options.supervise,
            max_attempts: application.max_attempts(),
            deploy_mode: options.deploy_mode.name().to_owned(),
            kind: options.kind.name().to_owned(),
        }),
        steps: application.steps.values().cloned().map(Into::into).collect(),
        cores: cores.max(1),
        worker_cores,
        submitted_at_ms: application.submitted_at_ms,
        settle: match &application.ending {
            Some(_) => application.unsettled().cloned().collect(),
            None => Vec::new(),
        },
        unsettled: application.unsettled().cloned().collect(),
        credentials: Vec::new().into(),
        workers_have_python: false,
        ui_url: String::new(),
        lease_ms: 0,
        places: None,
        owner: String::new(),
        redacts_errors: false,
        cluster_profiles: Vec::new().into(),
        is_paused: application.is_paused,
    }
}

fn usable_cores(application: &Application, total_cores: u32) -> u32 {
    match application.options.total_executor_cores {
        0 => total_cores,
        cap => total_cores.min(cap),
    }
}

fn check_wanted(application: &Application, attempt: &Attempt) -> Result<(), Fault> {
    if attempt.is_killing {
        let message = format!("{} was killed on request; this driver must end", application.id);
        return Err(Fault::new(ErrorClass::Cancelled, "killed", message));
    }
    Ok(())
}

/// A driver on a worker of another release is no fault of its job: the next driver starts on a worker of this one. So the
/// refusal has a class that lets the run go on. The scheduler refuses a driver in its client's process for good.
fn check_release(application: &Application, query: &v1::RunQueryRequest) -> Result<(), Fault> {
    let is_on_worker = application.running().is_some_and(|attempt| attempt.worker.is_some());
    if query.codec_version == CODEC_VERSION || !is_on_worker {
        return Ok(());
    }
    let message = format!(
        "{} has plans of version {}, this master expects {CODEC_VERSION}: replace the program of its worker",
        application.driver, query.codec_version
    );
    Err(Fault::new(ErrorClass::Unavailable, "driver-outdated", message))
}

fn unknown(driver: &DriverId) -> Fault {
    Fault::new(ErrorClass::NotFound, "no-such-driver", format!("{driver} is not known to this cluster"))
}

/// Errors of a program's own functions may quote rows.
fn hide_messages(program: &mut v1::ProgramActivity) {
    let of_streams = program.streams.iter_mut().map(|stream| &mut stream.last_error);
    for message in program.actions.iter_mut().map(|action| &mut action.failure).chain(of_streams) {
        if !message.is_empty() {
            HIDDEN.clone_into(message);
        }
    }
}

#[cfg(test)]
mod tests {
    use lake_proto::MASTER_SEARCH;
    use lake_scheduler::SchedulerSettings;

    use super::*;

    #[test]
    fn what_is_left_of_a_query_is_kept_until_its_driver_has_found_the_leader_and_waited_for_the_workers() {
        // Else a driver that finds its leader late would have all of its query run again, for nothing.
        assert!(SchedulerSettings::default().attach_grace >= MASTER_SEARCH + REPORTS_WITHIN);
    }
}
