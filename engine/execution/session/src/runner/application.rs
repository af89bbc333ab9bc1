//! A process that answers people, as an application of the cluster: known to the masters from its first query there. Edge.
//!
//! To them it is a driver in client mode. It commits nothing under them, so no lease ends it: when the masters have given it up,
//! its next query makes another application.
//!
//! A PySpark program is a job without steps instead of a session, so that it can fail, and has a history under its name.
//! In cluster mode the program's driver has the application, and this process neither submits nor ends it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_proto::channel::Way;
use lake_proto::masters::Masters;
use lake_proto::program::heartbeat_runtime;
use lake_proto::v1::drivers_client::DriversClient;
use lake_proto::v1::submissions_client::SubmissionsClient;
use lake_proto::v1::{self, DriverIdentity};
use lake_proto::{ErrorClass, Fault, pyspark};
use lake_telemetry::trace::{self, traced};
use serde_json::json;
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::cluster::ClusterRunner;
use crate::program_lineage::committed_tables;

/// The masters give up a driver that says nothing for longer than its lease.
const SIGN_OF_LIFE: Duration = Duration::from_secs(4);
/// A query waits for masters this much longer than one call does, however many others wait before it.
const QUEUE_TIME: Duration = Duration::from_secs(5);
/// How long the masters may take to hear of the end.
const LAST_WORD: Duration = Duration::from_secs(5);
/// Programs of one name that run at once.
const MAX_NAMESAKES: u32 = 1_000;

/// What a PySpark program asks of its cluster.
#[derive(Debug, Clone)]
pub struct ProgramOptions {
    /// Its driver, in cluster mode.
    pub driver: Option<DriverIdentity>,
    /// Cores that it may use at once; 0 = all.
    pub max_cores: u32,
    /// Its keys for stores go to the workers of a cluster without TLS, too.
    pub sends_keys_in_clear: bool,
    /// Reads from the certificate that masters send whether all channels of their cluster have TLS.
    pub requires_tls: fn(&[u8]) -> bool,
}

/// This process, as the masters know it.
pub struct Application {
    masters: Masters,
    /// Shown to people; others may have the same.
    name: String,
    /// URL of the tables.
    warehouse: String,
    stores: Arc<Stores>,
    certified: Certified,
    /// That it may use at once; 0 = all.
    most_cores: u32,
    /// `None` for a session.
    program: Option<ProgramOptions>,
    steps: Steps,
    is_killed: Arc<AtomicBool>,
    registered: Mutex<Option<Registered>>,
}

/// Makes the way to workers of what the masters send to a process without a certificate of its own.
pub(crate) type Certified = fn(&[u8]) -> Result<Way, Fault>;

/// The tables that a program has written so far, and what else it has done.
type Report = (Vec<v1::StepProgress>, Option<v1::ProgramActivity>);
type Steps = Arc<dyn Fn() -> Report + Send + Sync>;

struct Registered {
    driver: DriverIdentity,
    /// One task, which says every few seconds that this process is there.
    _signs: JoinSet<()>,
}

impl Application {
    /// Nothing is sent yet.
    pub fn new(masters: Masters, name: String, warehouse: String, stores: Arc<Stores>, certified: Certified) -> Self {
        let (masters, is_killed, registered) = (masters.for_heartbeats(), Arc::default(), Mutex::new(None));
        let steps: Steps = Arc::new(Report::default);
        Self { masters, name, warehouse, stores, certified, most_cores: 0, program: None, steps, is_killed, registered }
    }

    /// Another session of this process, with a suffix to its name.
    #[must_use]
    pub fn sibling(&self, suffix: &str) -> Self {
        let name = format!("{} ({suffix})", self.name);
        Self::new(self.masters.clone(), name, self.warehouse.clone(), self.stores.clone(), self.certified)
    }

    /// The same for a PySpark program, which does not go on after it was killed. The masters show its `steps`.
    #[must_use]
    pub fn for_program(
        self,
        program: ProgramOptions,
        steps: impl Fn() -> (Vec<v1::StepProgress>, Option<v1::ProgramActivity>) + Send + Sync + 'static,
    ) -> Self {
        Self { most_cores: program.max_cores, program: Some(program), steps: Arc::new(steps), ..self }
    }

    /// Makes it known to the masters before its first query, and gives their answer, and whether secrets may travel.
    ///
    /// # Errors
    /// As [`Self::runner`].
    pub async fn register(&self) -> Result<(v1::DriverStartResponse, bool)> {
        let (_, started) = Box::pin(self.find()).await?;
        let sends_secrets = self.may_send_secrets(&started);
        Ok((started, sends_secrets))
    }

    /// Refuses further work of a program that was killed on request.
    ///
    /// # Errors
    /// `cancelled` (code `killed`).
    pub fn check_not_killed(&self) -> Result<()> {
        if self.program.is_some() && self.is_killed.load(Ordering::Relaxed) {
            let message = "the application was killed on request: start the program again";
            return Err(EngineError::new(ErrorClass::Cancelled, "killed", message));
        }
        Ok(())
    }

    /// The same, which uses so many cores at once at most; 0 = all.
    pub fn with_most_cores(self, most_cores: u32) -> Self {
        Self { most_cores, ..self }
    }

    /// The cluster as it is now, for one query.
    ///
    /// # Errors
    /// `unavailable` when no master leads; `denied` when this process may not run queries there.
    pub async fn runner(&self) -> Result<ClusterRunner> {
        let time_limit = self.masters.time_limit() + QUEUE_TIME;
        let found = timeout(time_limit, Box::pin(self.find())).await;
        let (driver, started) = found.unwrap_or_else(|_| {
            let message = format!("no master has answered within {} s", time_limit.as_secs());
            Err(EngineError::unavailable("no-master", message))
        })?;
        let to_workers = match started.credentials.is_empty() {
            true => Way::default(),
            false => (self.certified)(&started.credentials)?,
        };
        let cores = usize::try_from(started.cores).unwrap_or(1);
        let sends_secrets = self.may_send_secrets(&started);
        let stores = match &self.program {
            None => self.stores.clone(),
            Some(_) if sends_secrets => Arc::new(Stores::new(self.stores.program_profiles())),
            Some(_) => Arc::new(Stores::new(self.stores.program_profiles().with_key_references())),
        };
        let runner =
            ClusterRunner::new(self.masters.clone(), driver, cores, stores).with_worker_cores(started.worker_cores);
        Ok(runner.reading_by(to_workers).with_secrets(sends_secrets).with_python(started.workers_have_python))
    }

    /// Who this process is there, and what it may use now.
    async fn find(&self) -> Result<(DriverIdentity, v1::DriverStartResponse)> {
        let mut registered = self.registered.lock().await;
        if let Some(Registered { driver, .. }) = registered.as_ref() {
            match start(&self.masters, driver).await {
                Ok(started) => return Ok((driver.clone(), started)),
                Err(error) if is_over(error.class()) && self.cluster_driver().is_some() => {
                    self.is_killed.store(true, Ordering::Relaxed);
                }
                Err(error) if is_over(error.class()) => {
                    tracing::info!(error.code = error.code(), "the masters have ended this application: {error}");
                    self.is_killed.fetch_or(error.class() == ErrorClass::Cancelled, Ordering::Relaxed);
                    end(&self.masters, driver, Some(error)).await;
                }
                Err(error) => return Err(error),
            }
        }
        *registered = None;
        self.check_not_killed()?;
        let driver = self.submit().await?;
        let started = start(&self.masters, &driver).await?;
        let mut signs = JoinSet::new();
        let (masters, identity, steps) = (self.masters.clone(), driver.clone(), self.steps.clone());
        let (is_killed, has_driver) = (self.is_killed.clone(), self.cluster_driver().is_some());
        let heartbeats = async move {
            let error = give_signs(&masters, &identity, &steps).await;
            // In cluster mode another launch of the program may run by now.
            is_killed.fetch_or(has_driver || error.class() == ErrorClass::Cancelled, Ordering::Relaxed);
            if !has_driver {
                end(&masters, &identity, Some(error)).await;
            }
        };
        signs.spawn_on(heartbeats, heartbeat_runtime()?);
        *registered = Some(Registered { driver: driver.clone(), _signs: signs });
        Ok((driver, started))
    }

    fn may_send_secrets(&self, started: &v1::DriverStartResponse) -> bool {
        self.program
            .as_ref()
            .is_some_and(|program| program.sends_keys_in_clear || (program.requires_tls)(&started.credentials))
    }

    fn cluster_driver(&self) -> Option<&DriverIdentity> {
        self.program.as_ref()?.driver.as_ref()
    }

    async fn submit(&self) -> Result<DriverIdentity> {
        if let Some(driver) = self.cluster_driver() {
            return Ok(driver.clone());
        }
        if self.program.is_none() {
            return self.submit_as("session", &self.name).await;
        }
        // A job has one run at a time. The suffix keeps programs apart from a job.toml of their name, and from each other.
        let mut outcome = self.submit_as("job", &pyspark::job_name(&self.name, 1)).await;
        for number in 2..=MAX_NAMESAKES {
            if !outcome.as_ref().is_err_and(|error| error.class() == ErrorClass::Conflict) {
                break;
            }
            outcome = self.submit_as("job", &pyspark::job_name(&self.name, number)).await;
        }
        outcome
    }

    async fn submit_as(&self, kind: &str, job_name: &str) -> Result<DriverIdentity> {
        let options = v1::SubmitOptions {
            name: self.name.clone(),
            job_name: job_name.to_owned(),
            total_executor_cores: self.most_cores,
            max_attempts: 1,
            deploy_mode: "client".to_owned(),
            kind: kind.to_owned(),
            ..v1::SubmitOptions::default()
        };
        let request = v1::SubmitRequest {
            submission_id: uuid::Uuid::now_v7().to_string(),
            pipeline: pipeline(job_name, &self.warehouse).into(),
            options: Some(options),
            program: None,
            traceparent: trace::current(),
        };
        let submitted = self.masters.call(|channel| {
            let request = request.clone();
            async move { SubmissionsClient::new(channel).submit(traced(request)).await }
        });
        let v1::SubmitResponse { driver_id, app_id, epoch } = submitted.await?;
        tracing::info!(app_id, driver_id, "large queries of this process run on the cluster");
        Ok(DriverIdentity { driver_id, epoch })
    }

    /// Says that this process asks nothing more. Queries that still run there end.
    pub async fn close(&self) {
        self.finish(None).await;
    }

    /// The same, with the failure of a program.
    pub async fn finish(&self, failure: Option<EngineError>) {
        let registered = self.registered.lock().await.take();
        let Some(Registered { driver, .. }) = &registered else { return };
        if self.program.is_some() {
            // Without this report only the pages lack something.
            let _ = timeout(LAST_WORD, report(&self.masters, driver, (self.steps)())).await;
        }
        if self.cluster_driver().is_none() {
            if !matches!(timeout(LAST_WORD, record(&self.masters, driver, (self.steps)().0)).await, Ok(Ok(()))) {
                tracing::debug!("the masters have not recorded the tables of the program");
            }
            end(&self.masters, driver, failure).await;
        }
    }
}

/// What the masters keep as the job of it: one without steps.
fn pipeline(name: &str, warehouse: &str) -> String {
    let job = json!({
        "name": name,
        "max_attempts": 1,
        "timeout_ms": null,
        "params": {},
        "warehouse_root": warehouse,
        "storage": {},
        "connections": {},
        "sources": [],
        "tables": [],
    });
    job.to_string()
}

/// What the driver may use, when the masters still know it.
async fn start(masters: &Masters, driver: &DriverIdentity) -> Result<v1::DriverStartResponse> {
    let request = v1::DriverStartRequest { driver: Some(driver.clone()) };
    let started = masters.call(|channel| {
        let request = request.clone();
        async move { DriversClient::new(channel).start(traced(request)).await }
    });
    let started = started.await?;
    masters.extend_time_limit(Duration::from_millis(started.lease_ms));
    Ok(started)
}

async fn report(masters: &Masters, driver: &DriverIdentity, (steps, program): Report) -> Result<()> {
    let request = v1::DriverProgressRequest { driver: Some(driver.clone()), steps, is_complete: true, program };
    let said = masters.call(|channel| {
        let request = request.clone();
        async move { DriversClient::new(channel).report_progress(request).await }
    });
    said.await?;
    Ok(())
}

/// Puts the tables that a program has written into the replicated log, where schedules see them.
async fn record(masters: &Masters, driver: &DriverIdentity, steps: Vec<v1::StepProgress>) -> Result<()> {
    for step in committed_tables(&steps) {
        let request =
            v1::RecordStepRequest { driver: Some(driver.clone()), step: Some(step.clone()), ..Default::default() };
        let recorded = masters.call(|channel| {
            let request = request.clone();
            async move { DriversClient::new(channel).record_step(request).await }
        });
        recorded.await?;
    }
    Ok(())
}

/// Ends with the reason why the masters want nothing more from the driver.
async fn give_signs(masters: &Masters, driver: &DriverIdentity, steps: &Steps) -> EngineError {
    loop {
        sleep(SIGN_OF_LIFE).await;
        match report(masters, driver, steps()).await {
            Ok(()) => {}
            Err(error) if is_over(error.class()) => return error,
            Err(error) => {
                tracing::debug!(error.code = error.code(), "no master has heard that this process lives: {error}")
            }
        }
    }
}

/// The last word of a driver. One that was killed on request has to say it, so that its queries end; for others it changes
/// nothing when it is lost.
async fn end(masters: &Masters, driver: &DriverIdentity, why: Option<EngineError>) {
    let failure = why.map(|error| Fault::from(error).into());
    let request = v1::DriverFinishRequest { driver: Some(driver.clone()), failure };
    let said = masters.call(|channel| {
        let request = request.clone();
        async move { DriversClient::new(channel).finish(traced(request)).await }
    });
    match timeout(LAST_WORD, said).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::debug!(error.code = error.code.as_str(), "the end was not taken: {error}"),
        Err(_) => tracing::debug!("no master has taken the end in time"),
    }
}

/// Whether the masters will never take anything from this driver again.
pub const fn is_over(class: ErrorClass) -> bool {
    matches!(class, ErrorClass::Cancelled | ErrorClass::Conflict | ErrorClass::Denied | ErrorClass::NotFound)
}

#[cfg(test)]
mod tests {
    use lake_job::Pipeline;
    use lake_proto::MIN_DRIVER_LEASE;

    use super::*;

    #[test]
    fn what_is_submitted_is_a_job_without_steps() {
        let job: Pipeline = serde_json::from_str(&pipeline("lake sql", "file:///lake")).unwrap();
        assert_eq!((job.name.as_str(), job.warehouse_root.as_str()), ("lake sql", "file:///lake"));
        assert_eq!(job.steps().count(), 0);
    }

    #[test]
    fn a_lost_sign_of_life_ends_nothing() {
        assert!(SIGN_OF_LIFE * 3 < MIN_DRIVER_LEASE);
    }
}
