//! The driver of a PySpark program, under masters or alone. Edge.

use std::convert::Infallible;
use std::sync::Arc;

use chrono::Utc;
use lake_engine_base::{EngineError, Result};
use lake_engine_connectors::source::script::Python;
use lake_engine_session::runner::cluster::ClusterRunner;
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::runner::{Masters, QueryRunner};
use lake_engine_session::session::{self, Resources};
use lake_engine_stores::Stores;
use lake_job::{Pipeline, Program, Publish};
use lake_proto::pyspark::{self, DriverFile};
use lake_proto::v1::{self, DriverIdentity, StepProgress, StepRecord};
use lake_proto::{ErrorClass, Fault};
use lake_telemetry::lineage::Catalogue;
use tokio::sync::{Notify, watch};

use super::attached::{AtMaster, DriverArgs, client, report_progress, send_last_picture};
use super::lease::Lease;
use super::local::Alone;
use crate::program::{Attempt, Host, LocalProgram};
use crate::schedule::stop::{Stop, Why};

/// Runs the program of a job on this host without masters, and returns the tables that it has written.
///
/// # Errors
/// Why the program, its checks or its publication have failed.
pub async fn run_program_locally(
    pipeline: Pipeline,
    local: &LocalProgram,
    resources: Resources,
    progress: watch::Sender<Vec<StepProgress>>,
    stop: &Stop,
) -> Result<Vec<StepRecord>, Fault> {
    let program = pipeline.program.as_deref().ok_or_else(|| Fault::internal("the job has no program"))?;
    let runner = |_| -> Result<Arc<dyn QueryRunner>> {
        let runtime = session::runtime(resources.memory_bytes, &resources.spill_directory)?;
        Ok(Arc::new(LocalRunner::new(resources.cores, runtime)))
    };
    let catalogue = Catalogue::of_environment();
    let attempt = Attempt {
        pipeline: &pipeline,
        program,
        content: &local.content,
        has_job_file: true,
        host: Host::Submitter { prints_to_stderr: local.prints_to_stderr },
        // It names the run's branch, and a scheduler may start two runs in one millisecond.
        run_id: format!("local-{}-{}", Utc::now().timestamp_millis(), std::process::id()),
        owner: String::new(),
        number: 1,
        driver: None,
        work_dir: &resources.spill_directory,
        commits: &Alone,
        recorded: &[],
        unsettled: &[],
        runner: &runner,
        progress: &progress,
        stop,
        catalogue: &catalogue,
        redacts_errors: false,
    };
    let outcome = Box::pin(attempt.execute()).await;
    catalogue.close().await;
    outcome?;
    Ok(progress.borrow().iter().filter_map(|step| step.record.clone()).collect())
}

/// A driver that the masters have started on a program.
pub(super) struct ProgramDriver<'a> {
    pub(super) args: &'a DriverArgs,
    pub(super) masters: &'a Masters,
    pub(super) identity: &'a DriverIdentity,
    pub(super) start: &'a v1::DriverStartResponse,
    pub(super) lease: &'a Lease,
    pub(super) commits: &'a AtMaster,
    pub(super) catalogue: &'a Catalogue,
}

impl ProgramDriver<'_> {
    /// Runs the program to its end. Its private gateways send their queries and their progress themselves. `pipeline` is `None`
    /// for a program that is submitted as in Spark.
    pub(super) async fn run(&self, pipeline: Option<Pipeline>) -> Result<()> {
        let (wanted, (progress, watched)) = (Notify::new(), watch::channel(Vec::new()));
        let mut running = Box::pin(async {
            let content = self.content(pipeline.as_ref()).await?;
            let pipeline = self.complete(pipeline, &content)?;
            tokio::select! {
                outcome = Box::pin(self.attempt(&pipeline, &content, &progress)) => outcome,
                never = self.restore(&content, &wanted) => match never {},
            }
        });
        let on_answer = |answer: &v1::DriverProgressResponse| {
            if answer.wants_program {
                wanted.notify_one();
            }
        };
        // A drain waits for the program, so it is no reason to stop.
        let ignored = Stop::default();
        let ended = tokio::select! {
            outcome = &mut running => {
                let steps = watched.borrow().clone();
                send_last_picture(self.masters, self.identity, steps).await;
                return outcome;
            }
            ended = report_progress(self.masters, self.identity, watched.clone(), self.lease, &ignored, on_answer) => ended,
        };
        // A worker sends the signal itself, which must count as the reason.
        if ended.class() == ErrorClass::Cancelled && (self.args.guard.is_some() || self.args.stop.ask(Why::Killed)) {
            let _: Result<()> = running.await;
        }
        Err(ended)
    }

    async fn content(&self, pipeline: Option<&Pipeline>) -> Result<v1::Program> {
        let program = pipeline.and_then(|pipeline| pipeline.program.as_deref());
        if self.args.guard.is_none() {
            return Ok(self.args.program.content.clone());
        }
        if let Some(program) = program.filter(|program| !program.has_files()) {
            return Ok(v1::Program { main: program.main.trim_start_matches('/').to_owned(), ..v1::Program::default() });
        }
        let fetched = self.masters.call(|channel| {
            let identity = self.identity.clone();
            async move { client(channel).fetch_program(identity).await }
        });
        match fetched.await {
            // The publication of a program that has ended needs only its warehouse.
            Err(fault) if fault.class == ErrorClass::NotFound && self.has_permit() => Ok(v1::Program::default()),
            outcome => Ok(outcome?),
        }
    }

    fn has_permit(&self) -> bool {
        !self.start.unsettled.is_empty()
            || self.start.steps.iter().any(|step| step.table.starts_with(pyspark::MARKER_PREFIX))
    }

    fn complete(&self, pipeline: Option<Pipeline>, content: &v1::Program) -> Result<Pipeline> {
        let mut pipeline = pipeline.unwrap_or_else(|| {
            let name = self.start.options.as_ref().map(|options| options.name.clone()).unwrap_or_default();
            let program = Program { main: content.main.clone(), ..Program::default() };
            Pipeline::from_program(name, String::new(), Publish::Each, program)
        });
        if pipeline.publish == Publish::Together && pipeline.warehouse_root.is_empty() {
            let default = std::env::var("LAKE_DEFAULT_WAREHOUSE").unwrap_or_default();
            pipeline.warehouse_root =
                lake_job::resolve_location(&default, &std::env::current_dir()?).map_err(|_| {
                    let message =
                        "the branch of a run needs a lasting warehouse: pass --conf spark.sql.warehouse.dir=URL";
                    EngineError::invalid("warehouse", message)
                })?;
        }
        Ok(pipeline)
    }

    async fn attempt(
        &self,
        pipeline: &Pipeline,
        content: &v1::Program,
        progress: &watch::Sender<Vec<StepProgress>>,
    ) -> Result<()> {
        let (args, start) = (self.args, self.start);
        let host = match (&args.python, &args.guard) {
            (_, None) => Host::Submitter { prints_to_stderr: args.program.prints_to_stderr },
            (Python::Named(python), Some(guard)) => Host::Worker { python, guard, memory_bytes: args.memory_bytes },
            (_, Some(_)) => return Err(EngineError::internal("a program was given to a worker without --python")),
        };
        let runner = |stores: Arc<Stores>| -> Result<Arc<dyn QueryRunner>> {
            let to_workers = match start.credentials.is_empty() {
                true => args.to_workers.clone(),
                false => (args.certified)(&start.credentials)?,
            };
            // Tasks take the keys of their workers.
            let stores = Arc::new(Stores::new(stores.program_profiles().with_key_references()));
            let cores = usize::try_from(start.cores).unwrap_or(1);
            let runner = ClusterRunner::new(self.masters.clone(), self.identity.clone(), cores, stores);
            Ok(Arc::new(runner.with_worker_cores(start.worker_cores).reading_by(to_workers)))
        };
        let (master_url, driver_id) = (args.master_url.clone(), self.identity.driver_id.clone());
        let attempt = Attempt {
            pipeline,
            program: pipeline.program.as_deref().ok_or_else(|| EngineError::internal("the job has no program"))?,
            content,
            has_job_file: start.options.as_ref().is_some_and(|options| options.kind != pyspark::KIND),
            host,
            run_id: start.app_id.clone(),
            owner: start.owner.clone(),
            number: start.attempt,
            driver: Some(DriverFile {
                master_url,
                driver_id,
                epoch: args.epoch,
                credentials: start.credentials.to_vec(),
            }),
            work_dir: &args.work_dir,
            commits: self.commits,
            recorded: &start.steps,
            unsettled: &start.unsettled,
            runner: &runner,
            progress,
            stop: &args.stop,
            catalogue: self.catalogue,
            redacts_errors: start.redacts_errors,
        };
        Box::pin(attempt.execute()).await
    }

    /// Gives the program to each new leader that asks for it.
    async fn restore(&self, content: &v1::Program, wanted: &Notify) -> Infallible {
        loop {
            wanted.notified().await;
            let restored = self.masters.call(|channel| {
                let request =
                    v1::RestoreProgramRequest { driver: Some(self.identity.clone()), program: Some(content.clone()) };
                async move { client(channel).restore_program(request).await }
            });
            match restored.await {
                Ok(_) => tracing::info!("program restored to the leader"),
                Err(error) => tracing::warn!("program not restored to the leader: {error}"),
            }
        }
    }
}
