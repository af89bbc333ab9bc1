//! A driver under a master: takes its pipeline from there, reports there, runs its queries on the workers. Edge.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use lake_engine_base::read_set::ReadSet;
use lake_engine_base::{EngineError, Result, author};
use lake_engine_connectors::source::script::Python;
use lake_engine_session::runner::cluster::ClusterRunner;
use lake_engine_session::runner::{Masters, is_over};
use lake_engine_session::session;
use lake_engine_stores::{Guard, Stores};
use lake_job::Pipeline;
use lake_macros::async_impl;
use lake_proto::channel::Way;
use lake_proto::places::Places;
use lake_proto::program::heartbeat_runtime;
use lake_proto::pyspark;
use lake_proto::v1::drivers_client::DriversClient;
use lake_proto::v1::{self, DriverIdentity, StepProgress, StepRecord};
use lake_proto::{DEFAULT_WORKER_TIMEOUT, DriverId, ErrorClass, Fault, MIN_DRIVER_LEASE};
use lake_telemetry::lineage::Catalogue;
use lake_telemetry::trace::traced;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::transport::Channel;
use tracing::{Instrument, Span};

use super::branch::{IfMissing, enter};
use super::lease::Lease;
use super::program::ProgramDriver;
use super::settle;
use crate::inputs::profiles;
use crate::program::LocalProgram;
use crate::report::spans;
use crate::run::{Commits, Identity, Run};
use crate::schedule::rounds;
use crate::schedule::stop::{Stop, Why};

const REPORT_INTERVAL: Duration = Duration::from_millis(200);
const SIGN_OF_LIFE: Duration = Duration::from_secs(4);
/// A leader that does not answer a report for so long is looked for anew: the lease must outlast two such failures.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// As long as an election takes.
const LAST_REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Who this driver is and what it may use.
#[derive(Debug, Clone)]
pub struct DriverArgs {
    /// `lake://host:port,…`
    pub master_url: String,
    /// Its id.
    pub driver_id: DriverId,
    /// The log index of its assignment: every call carries it, and a newer driver's is higher.
    pub epoch: u64,
    /// Its own folder.
    pub work_dir: PathBuf,
    /// Memory it may use.
    pub memory_bytes: u64,
    /// W3C trace context of its submission; empty = none, or the current span's.
    pub traceparent: String,
    /// How it opens channels to the masters.
    pub way: Way,
    /// How it opens channels to workers, for results that are too large for a message.
    pub to_workers: Way,
    /// Makes that way of what the master sends to a driver without a certificate of its own.
    pub certified: fn(&[u8]) -> Result<Way, Fault>,
    /// What the job may use of this host; none where the user starts the driver, with the user's own rights.
    pub guard: Option<Guard>,
    /// What runs the scripts of the job.
    pub python: Python,
    /// Of a program in client mode.
    pub program: LocalProgram,
    /// Asks a job that keeps running to end.
    pub stop: Stop,
}

/// Runs a submission to its end and reports the end to the master. The caller exits with the fault's class.
///
/// When no confirmed leader has answered for the length of its lease while it runs, `lease_ended` is called with the
/// reason, on a thread of its own, which also runs when this runtime hangs. It is to end the process: another driver may
/// have the run by then.
///
/// # Errors
/// Whatever ended the run; `conflict` when a newer driver has taken over, `not-found` when the master gave this one up.
pub async fn run_attached(args: DriverArgs, lease_ended: impl FnOnce(Fault) + Send + 'static) -> Result<(), Fault> {
    let span = spans::application("", args.driver_id.as_str(), &args.traceparent);
    Box::pin(attached(args, lease_ended)).instrument(span).await
}

async fn attached(args: DriverArgs, lease_ended: impl FnOnce(Fault) + Send + 'static) -> Result<(), Fault> {
    let masters = Masters::new(&args.master_url, DEFAULT_WORKER_TIMEOUT)?.by(args.way.clone()).for_heartbeats();
    let driver = DriverIdentity { driver_id: args.driver_id.to_string(), epoch: args.epoch };
    let catalogue = Catalogue::of_environment();
    let outcome = run(&args, &masters, &driver, &catalogue, lease_ended).await;
    spans::ended(&outcome, |()| None);
    if args.stop.is_signalled() {
        // What stopped this process says what that means: its worker leaves, or the application was killed.
        catalogue.close().await;
        return outcome.map_err(Fault::from);
    }
    let failure = outcome.as_ref().err().map(|error| error.0.clone().into());
    let finish = v1::DriverFinishRequest { driver: Some(driver), failure };
    let reported = masters.call(|channel| {
        let finish = finish.clone();
        async move { client(channel).finish(traced(finish)).await }
    });
    let reported = reported.await.map_err(EngineError::from);
    // Only now, so that the master does not wait for a catalogue.
    catalogue.close().await;
    if let Err(error) = reported {
        tracing::error!(error.code = error.code(), "the end of the run could not be reported: {error}");
        outcome?;
        return Err(error.into());
    }
    outcome.map_err(Fault::from)
}

async fn run(
    args: &DriverArgs,
    masters: &Masters,
    driver: &DriverIdentity,
    catalogue: &Catalogue,
    lease_ended: impl FnOnce(Fault) + Send + 'static,
) -> Result<()> {
    let held = Lease::hold(lease_ended)?;
    let lease = &held.lease;
    let request = v1::DriverStartRequest { driver: Some(driver.clone()) };
    let start = masters
        .call(|channel| {
            let (request, lease) = (request.clone(), lease.clone());
            async move {
                let asked = lease.ask();
                let answer = client(channel).start(traced(request)).await;
                if answer.is_ok() {
                    lease.renew(asked);
                }
                answer
            }
        })
        .await?;
    let lease_length = Duration::from_millis(start.lease_ms).max(MIN_DRIVER_LEASE);
    lease.set_length(lease_length);
    masters.extend_time_limit(lease_length);
    Span::current().record("app_id", start.app_id.as_str());
    tracing::info!(attempt = start.attempt, run_number = start.run_number, "this driver has the application");
    let commits = Arc::new(AtMaster {
        masters: masters.clone(),
        driver: driver.clone(),
        run_number: start.run_number,
        lease: lease.clone(),
        unsettled: start.unsettled.clone(),
        reads: Mutex::default(),
    });
    let program = ProgramDriver { args, masters, identity: driver, start: &start, lease, commits: &commits, catalogue };
    let is_program = start.options.as_ref().is_some_and(|options| options.kind == pyspark::KIND);
    let pipeline = match Pipeline::from_json(&start.pipeline) {
        Ok(pipeline) if pipeline.program.is_some() => return Box::pin(program.run(Some(pipeline))).await,
        _ if is_program => return Box::pin(program.run(None)).await,
        decoded => {
            decoded.map_err(|error| EngineError::internal(format!("the submission does not decode: {error}")))?
        }
    };
    let run_number = i64::try_from(start.run_number)
        .map_err(|_| EngineError::internal(format!("run number {} is out of range", start.run_number)))?;

    let places = Places::from_message(start.places);
    let stores = Stores::new(profiles(&pipeline)).with_guard(args.guard.as_ref()).with_places(places);
    let has_begun = !(start.steps.is_empty() && start.settle.is_empty() && start.unsettled.is_empty());
    let if_missing = if has_begun { IfMissing::Fail } else { IfMissing::Create };
    let (pipeline, stores) =
        Box::pin(enter(pipeline, stores.with_cluster(&start.cluster_profiles)?, if_missing)).await?;
    let identity = Identity { run_id: start.app_id, run_number, moment: moment(start.submitted_at_ms) };
    let (progress, watched) = watch::channel(Vec::new());
    let stop = &args.stop;
    if !start.settle.is_empty() {
        let settled = settle::execute(&pipeline, &identity, &stores, &*commits, &start.settle);
        let outcome = tokio::select! {
            outcome = settled => outcome,
            ended = report_progress(masters, driver, watched, lease, stop, |_| ()) => Err(ended),
        };
        drop(progress);
        return outcome;
    }
    let memory = usize::try_from(args.memory_bytes).unwrap_or(usize::MAX);
    let runtime = session::runtime(memory / 2, &args.work_dir.join("spill"))?;
    let cores = usize::try_from(start.cores).unwrap_or(1);
    let policy = v1::TaskPolicy {
        speculation: pipeline.speculation == Some(true),
        without_speculation: pipeline.speculation == Some(false),
        task_timeout_ms: pipeline.task_timeout_ms.unwrap_or_default(),
        without_join_filters: !pipeline.join_filters,
    };
    let to_workers = match start.credentials.is_empty() {
        true => args.to_workers.clone(),
        false => (args.certified)(&start.credentials)?,
    };
    let runner = ClusterRunner::new(masters.clone(), driver.clone(), cores, stores.clone()).with_policy(policy);
    let runner = runner.with_worker_cores(start.worker_cores);
    let runner = Arc::new(runner.reading_by(to_workers));
    let keeps_running = pipeline.trigger.keeps_running();
    stop.pause(start.is_paused);
    let mut run =
        Run::new(pipeline, identity, stores.clone(), runtime, runner.clone(), commits, progress).reported_to(catalogue);
    run.python = args.python.clone();
    run.redacts_errors = start.redacts_errors;

    let recorded = start.steps;
    let steps = Box::pin(async move {
        let records = match keeps_running {
            true => Box::pin(rounds::execute(run, stop)).await?,
            false => Box::pin(run.execute(recorded)).await?,
        };
        stores.cleaned_up().await;
        Ok::<_, EngineError>(records)
    });
    let mut steps = Box::pin(author::scope(Some(start.owner).filter(|owner| !owner.is_empty()), steps));
    let outcome = tokio::select! {
        outcome = &mut steps => outcome,
        ended = spawn_reports(masters, driver, watched.clone(), lease, stop, runner)? => {
            if ended.class() == ErrorClass::Cancelled && stop.ask(Why::Killed) {
                // The commit that is under way gets its end, and the masters get the steps.
                let _ = steps.await;
            }
            return Err(ended);
        }
    };
    let steps = watched.borrow().clone();
    send_last_picture(masters, driver, steps).await;
    outcome.map(|_| ())
}

/// When the submission was made, by the master's log: a driver that is launched again has the same. This moment when the
/// master does not say, being older.
fn moment(submitted_at_ms: u64) -> DateTime<Utc> {
    let submitted = i64::try_from(submitted_at_ms).ok().filter(|millis| *millis > 0);
    submitted.and_then(DateTime::from_timestamp_millis).unwrap_or_else(Utc::now)
}

pub(super) fn client(channel: Channel) -> DriversClient<Channel> {
    DriversClient::new(channel)
        .max_decoding_message_size(lake_proto::channel::MAX_MESSAGE_BYTES)
        .max_encoding_message_size(lake_proto::channel::MAX_MESSAGE_BYTES)
}

/// The replicated log permits commits and keeps records.
pub(super) struct AtMaster {
    masters: Masters,
    driver: DriverIdentity,
    run_number: u64,
    lease: Arc<Lease>,
    /// Tables of the steps that earlier drivers of the run may still commit.
    unsettled: Vec<String>,
    /// By the table of each step.
    reads: Mutex<BTreeMap<String, ReadSet>>,
}

#[async_impl]
impl Commits for AtMaster {
    async fn permit(&self, table: &str, inputs: &str) -> Result<u64> {
        let request = v1::PermitCommitRequest {
            driver: Some(self.driver.clone()),
            table: table.to_owned(),
            run_number: self.run_number,
            inputs: inputs.to_owned(),
        };
        let permit = self.masters.call(|channel| {
            let request = request.clone();
            async move { client(channel).permit_commit(traced(request)).await }
        });
        Ok(permit.await?.permit)
    }

    fn check(&self) -> Result<()> {
        self.lease.check()
    }

    async fn record(&self, step: StepRecord) -> Result<()> {
        let reads = self.read_set(&step.table);
        let (driver, read_tables, read_columns) = (Some(self.driver.clone()), reads.names(), reads.columns());
        let request = v1::RecordStepRequest { driver, step: Some(step), read_tables, read_columns };
        let recorded = self.masters.call(|channel| {
            let request = request.clone();
            async move { client(channel).record_step(traced(request)).await }
        });
        recorded.await.map(|_| ()).map_err(EngineError::from)
    }

    fn read_set(&self, table: &str) -> ReadSet {
        self.reads.lock().entry(table.to_owned()).or_default().clone()
    }

    fn keeps_records(&self) -> bool {
        true
    }

    fn is_unsettled(&self, table: &str) -> bool {
        self.unsettled.iter().any(|unsettled| unsettled == table)
    }

    async fn is_killed(&self) -> bool {
        let nothing = report(&self.driver, Vec::new(), false);
        let answer = tokio::time::timeout(REPORT_TIMEOUT, send_progress(&self.masters, nothing)).await;
        matches!(answer, Ok(Err(error)) if error.class() == ErrorClass::Cancelled)
    }
}

/// Starts [`report_progress`] on the heartbeat thread, because planning holds that of the steps. Dropping the future ends it.
fn spawn_reports(
    masters: &Masters,
    driver: &DriverIdentity,
    watched: watch::Receiver<Vec<StepProgress>>,
    lease: &Arc<Lease>,
    stop: &Stop,
    runner: Arc<ClusterRunner>,
) -> Result<impl Future<Output = EngineError> + use<>> {
    let (masters, driver, lease, stop) = (masters.clone(), driver.clone(), lease.clone(), stop.clone());
    let on_answer = move |answer: &v1::DriverProgressResponse| runner.set_cores(answer.cores);
    let reports = async move { report_progress(&masters, &driver, watched, &lease, &stop, on_answer).await };
    let mut task = JoinSet::new();
    task.spawn_on(reports.in_current_span(), heartbeat_runtime()?);
    Ok(async move {
        match task.join_next().await {
            Some(Ok(ended)) => ended,
            _ => EngineError::internal("the reports to the master panicked"),
        }
    })
}

/// Sends the steps that changed, and a sign of life when none did: each answer renews the lease, and a driver that says
/// nothing for longer than its lease counts as lost. All steps are sent again to a leader that has not had them.
/// Returns only when the master says that this driver is to end: killed, replaced by a newer one, or given up as lost.
pub(super) async fn report_progress(
    masters: &Masters,
    driver: &DriverIdentity,
    mut watched: watch::Receiver<Vec<StepProgress>>,
    lease: &Lease,
    stop: &Stop,
    on_answer: impl Fn(&v1::DriverProgressResponse),
) -> EngineError {
    let mut sent: Vec<StepProgress> = Vec::new();
    loop {
        let now = watched.borrow_and_update().clone();
        let changed: Vec<StepProgress> = now.iter().filter(|step| !sent.contains(step)).cloned().collect();
        let is_complete = sent.is_empty();
        let asked = lease.ask();
        let turn = masters.turn().await;
        let answer =
            tokio::time::timeout(REPORT_TIMEOUT, send_progress(masters, report(driver, changed, is_complete))).await;
        tokio::time::sleep(REPORT_INTERVAL).await;
        if let Ok(Ok(answer)) = &answer {
            stop.pause(answer.is_paused);
            on_answer(answer);
            if answer.is_draining {
                stop.ask(Why::Draining);
            }
        }
        match answer {
            Ok(Ok(v1::DriverProgressResponse { wants_all: true, .. })) if !is_complete => {
                lease.renew(asked);
                sent = Vec::new();
            }
            Ok(Ok(_)) => {
                lease.renew(asked);
                sent = now;
                // A closed channel is the run's end, which the other branch of the select sees.
                let _ = tokio::time::timeout(SIGN_OF_LIFE, watched.changed()).await;
            }
            Ok(Err(error)) if is_over(error.class()) => return error,
            Ok(Err(error)) => tracing::debug!(error.code = error.code(), "progress was not taken: {error}"),
            Err(_) => {
                tracing::debug!("the master does not answer a report of progress");
                masters.forget(turn).await;
            }
        }
    }
}

/// Steps of a run, for the master; all of them when it `is_complete`.
fn report(driver: &DriverIdentity, steps: Vec<StepProgress>, is_complete: bool) -> v1::DriverProgressRequest {
    v1::DriverProgressRequest { driver: Some(driver.clone()), steps, is_complete, program: None }
}

async fn send_progress(masters: &Masters, report: v1::DriverProgressRequest) -> Result<v1::DriverProgressResponse> {
    let (channel, turn) = masters.reach().await?;
    match client(channel).report_progress(report).await {
        Ok(answer) => Ok(answer.into_inner()),
        Err(status) => {
            masters.redirect(turn, &status).await;
            Err(Fault::from(status).into())
        }
    }
}

/// The last picture, which the interval may have missed, and of which the leader makes the record of the run: also when
/// that is another one just now. Only a picture: its loss changes nothing.
pub(super) async fn send_last_picture(masters: &Masters, driver: &DriverIdentity, steps: Vec<StepProgress>) {
    let request = report(driver, steps, true);
    let sent = masters.call(|channel| {
        let request = request.clone();
        async move { client(channel).report_progress(request).await }
    });
    match tokio::time::timeout(LAST_REPORT_TIMEOUT, sent).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::warn!(error.code = error.code.as_str(), "the last progress was not taken: {error}"),
        Err(_) => tracing::warn!("no master has taken the last progress in time"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lease_outlasts_two_masters_in_turn_that_do_not_answer() {
        assert!((SIGN_OF_LIFE + REPORT_INTERVAL + REPORT_TIMEOUT) * 2 < MIN_DRIVER_LEASE);
    }
}
