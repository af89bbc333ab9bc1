//! A run of a PySpark program, in the place of steps (docs/design/pyspark-runtime.md#programs-as-jobs). Edge.
//!
//! Rooms: `launch` and `folders` (its process), `report` (what it leaves), `failure` (what its end means; pure), `checks`
//! (freshness and expectations), `publication` (its branch, with `publish = "together"`), `completion` (what a backfill skips).

mod checks;
mod completion;
mod failure;
mod folders;
mod launch;
mod publication;
mod report;

use std::convert::Infallible;
use std::future::pending;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::ExitStatus;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use chrono::Utc;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_session::program_lineage::committed_tables;
use lake_engine_session::runner::QueryRunner;
use lake_engine_stores::branch::Branch;
use lake_engine_stores::{Stores, parse_url};
use lake_engine_tables::maintain::{Warehouse, runs};
use lake_job::{BranchName, Pipeline, Program, Publish};
use lake_proto::pyspark::{DriverFile, MARKER_PREFIX, RunFile, RunLabel};
use lake_proto::quantity::period;
use lake_proto::v1::{self, StepProgress, StepRecord};
use lake_proto::{ErrorClass, StepState};
use lake_telemetry::lineage::{Catalogue, Parent, ProgramRun};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::sync::watch;

use self::failure::Repeat;
use self::folders::Folders;
pub use self::folders::program_directory;
pub(crate) use self::launch::Host;
use self::launch::Launch;
pub use self::launch::LocalProgram;
use self::report::Report;
use crate::run::Commits;
use crate::schedule::stop::Stop;

/// Makes the place where the driver's own queries run.
pub(crate) type RunnerFactory<'a> = &'a (dyn Fn(Arc<Stores>) -> Result<Arc<dyn QueryRunner>> + Send + Sync);

/// One launch of the driver of a program.
pub(crate) struct Attempt<'a> {
    pub(crate) pipeline: &'a Pipeline,
    pub(crate) program: &'a Program,
    /// Its files on a worker; the arguments and settings of a program without a job.toml.
    pub(crate) content: &'a v1::Program,
    pub(crate) has_job_file: bool,
    pub(crate) host: Host<'a>,
    pub(crate) run_id: String,
    pub(crate) owner: String,
    /// From 1.
    pub(crate) number: u32,
    /// `None` without masters.
    pub(crate) driver: Option<DriverFile>,
    pub(crate) work_dir: &'a Path,
    pub(crate) commits: &'a dyn Commits,
    /// What earlier attempts have recorded.
    pub(crate) recorded: &'a [StepRecord],
    /// What they were permitted to commit, and have not recorded.
    pub(crate) unsettled: &'a [String],
    pub(crate) runner: RunnerFactory<'a>,
    pub(crate) progress: &'a watch::Sender<Vec<StepProgress>>,
    pub(crate) stop: &'a Stop,
    pub(crate) catalogue: &'a Catalogue,
    pub(crate) redacts_errors: bool,
}

impl Attempt<'_> {
    /// Runs the program, unless an earlier attempt has run it to its end. Dropping the future kills it.
    ///
    /// # Errors
    /// As [`failure::explain`] and [`failure::output_lost`]; those of the checks and of the publication. The class is retryable only where a second start
    /// doubles nothing.
    pub(crate) async fn execute(&self) -> Result<()> {
        let launch = Launch::new(&self.host, self.program, self.content)?;
        let stores = Arc::new(Stores::default());
        stores.set_program_storage(launch.storage());
        if let Some(branch) = publication::permitted_branch(self) {
            return Box::pin(publication::resume(self, &stores, &branch)).await;
        }
        if self.recorded.iter().any(|step| step.table == first_write_marker()) {
            return Err(failure::not_repeatable("the driver of the program was lost"));
        }
        if Box::pin(completion::skip_if_done(self, &stores)).await? {
            return Ok(());
        }
        let parent = self.pipeline.parent_run.as_deref().and_then(Parent::parse).or_else(|| launch.parent_run());
        let is_production = self.pipeline.branch.is_none() && !launch.settings.contains_key(BranchName::SPARK_SETTING);
        let lineage = is_production.then(|| ProgramRun::start(self.catalogue, self.job_name().to_owned(), parent));
        let mut report = Report::default();
        let outcome = Box::pin(self.run(launch, &stores, &mut report)).await;
        if let Some(lineage) = lineage {
            lineage.finish(
                &report.inputs,
                &report.outputs(),
                &report.columns,
                outcome.as_ref().err().map(|error| &error.0),
            );
        }
        outcome
    }

    async fn run(&self, mut launch: Launch<'_>, stores: &Arc<Stores>, report: &mut Report) -> Result<()> {
        Box::pin(checks::check_freshness(self, stores)).await?;
        let branch = Box::pin(self.open_branch(stores)).await?;
        self.complete_settings(&mut launch, branch.as_deref());
        let is_staged = self.is_staged();
        let folders = Folders::create(self.work_dir, self.driver.as_ref().map_or(0, |driver| driver.epoch))?;
        let has_written = AtomicBool::new(false);
        let ended = Box::pin(self.launch(&launch, &folders, &has_written)).await;
        *report = Box::pin(Report::read(&folders)).await?;
        if let Some(storage) = report.storage.clone() {
            stores.set_program_storage(storage);
        }
        let failures = report.steps.iter_mut().filter_map(|step| step.failure.as_mut());
        for failure in failures.filter(|failure| self.redacts_errors || launch.has_secret(&failure.message)) {
            failure.message = failure.code.clone();
        }
        self.progress.send_replace(report.steps.clone());
        if let Some(exception) = &mut report.exception {
            let is_hidden = self.redacts_errors || launch.has_secret(&exception.detail);
            exception.detail = if is_hidden { String::new() } else { launch.mask_arguments(&exception.detail) };
        }
        let repeat = self.repeat(has_written.load(Ordering::Acquire));
        let ended = ended.and_then(|status| {
            failure::explain(
                status,
                report.exception.as_ref(),
                repeat,
                self.driver.as_ref().filter(|_| self.is_on_worker()),
            )
        });
        let ended = ended.and_then(|()| self.check_outputs(report, &folders));
        match branch {
            Some(branch) if is_staged => Box::pin(publication::finish(self, stores, &branch, ended)).await,
            Some(branch) if ended.is_ok() => {
                let checked = Box::pin(checks::check_expectations(self, stores, &branch)).await;
                self.record_tables(stores).await;
                checked
            }
            _ => {
                self.record_tables(stores).await;
                // Only a repeatable program gets here in a backfill, so a lost note costs no more than a run.
                if ended.is_ok()
                    && let Err(error) = Box::pin(completion::record(self, stores)).await
                {
                    tracing::warn!(error.code = error.code(), "a backfill will not know of this run: {error}");
                }
                ended
            }
        }
    }

    /// A path that is relative, or made of `__file__`, leads into a folder that the worker removes.
    fn check_outputs(&self, report: &Report, folders: &Folders) -> Result<()> {
        let Some(lost) = report.outputs().into_iter().find(|url| self.is_on_worker() && folders.contains(url)) else {
            return Ok(());
        };
        let error = failure::output_lost(&lost);
        // `spark-submit` leaves such files behind, too.
        if !self.has_job_file {
            tracing::warn!(error.code = error.code(), "{error}");
            return Ok(());
        }
        Err(error)
    }

    async fn open_branch(&self, stores: &Arc<Stores>) -> Result<Option<Arc<Branch>>> {
        match &self.pipeline.branch {
            Some(name) => {
                Branch::open_or_create(stores, &parse_url(&self.pipeline.warehouse_root)?, name).await.map(Some)
            }
            None if self.is_staged() => Box::pin(publication::begin(self, stores)).await.map(Some),
            None => Ok(None),
        }
    }

    fn complete_settings(&self, launch: &mut Launch<'_>, branch: Option<&Branch>) {
        let settings = &mut launch.settings;
        settings.extend(self.warehouse_root().map(|root| ("spark.sql.warehouse.dir".to_owned(), root.to_owned())));
        settings.extend(branch.map(|branch| (BranchName::SPARK_SETTING.to_owned(), branch.record().name.to_string())));
        let mode = if self.is_on_worker() { "cluster" } else { "client" };
        let master = self.driver.as_ref().map_or("local[*]", |driver| &driver.master_url);
        for (key, value) in
            [("spark.app.name", self.job_name()), ("spark.master", master), ("spark.submit.deployMode", mode)]
        {
            settings.entry(key.to_owned()).or_insert_with(|| value.to_owned());
        }
    }

    /// Runs the process to its end.
    async fn launch(&self, launch: &Launch<'_>, folders: &Folders, has_written: &AtomicBool) -> Result<ExitStatus> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let label = RunLabel {
            run: self.run_id.clone(),
            job: self.job_name().to_owned(),
            timestamp_us: Utc::now().timestamp_micros(),
            params: self.pipeline.params.clone(),
        };
        let run = RunFile {
            label,
            owner: self.owner.clone(),
            warehouse: self.warehouse_root().map(str::to_owned),
            branch: launch.settings.get(BranchName::SPARK_SETTING).cloned(),
            allowed_writes: self.is_staged().then(|| self.program.allowed_writes.clone()),
            first_write_port: (!self.is_staged()).then_some(listener.local_addr()?.port()),
            traces_columns: self.catalogue.lineage().is_some(),
        };
        // From here on a signal gives the program its time to end, and a publication is finished.
        self.stop.has_rounds();
        let mut process = launch.spawn(folders, &run, self.driver.as_ref())?;
        let limit = self.pipeline.timeout_ms.map(Duration::from_millis);
        let timed_out = async {
            match limit {
                Some(limit) => tokio::time::sleep(limit).await,
                None => pending().await,
            }
        };
        tokio::select! {
            // A program that gets the signal, too, may end with 0 before its work is done.
            biased;
            () = self.stop.asked() => {
                process.stop().await;
                Err(self.stop.reason())
            }
            status = process.wait() => Ok(status?),
            () = timed_out => {
                process.kill().await?;
                let message = format!("the program has run for {} (job.timeout)", period(limit.unwrap_or_default()));
                Err(match self.repeat(has_written.load(Ordering::Acquire)) {
                    Repeat::Refused => failure::not_repeatable(&message),
                    Repeat::Allowed | Repeat::AfterSignal => EngineError::new(ErrorClass::Resource, ErrorCode::Timeout, message),
                })
            }
            never = self.permit_writes(&listener, has_written) => match never {},
        }
    }

    /// Answers each process of the program that is about to write, once a later attempt would know of that.
    async fn permit_writes(&self, listener: &TcpListener, has_written: &AtomicBool) -> Infallible {
        loop {
            let Ok((mut stream, _)) = listener.accept().await else { continue };
            let is_known = has_written.load(Ordering::Acquire) || self.repeat(true) != Repeat::Refused;
            if !is_known
                && let Err(error) = self.commits.record(marker(first_write_marker(), &StepState::Committed)).await
            {
                tracing::warn!(error.code = error.code(), "the first write of the program is not permitted: {error}");
                continue;
            }
            has_written.store(true, Ordering::Release);
            // Without the answer the write fails.
            let _ = stream.write_u8(1).await;
        }
    }

    /// Notes the tables of a program that has committed by itself. They are written whatever fails here.
    async fn record_tables(&self, stores: &Arc<Stores>) {
        let steps = self.progress.borrow().clone();
        let recorded = async {
            for record in committed_tables(&steps) {
                self.commits.record(record.clone()).await?;
            }
            let tables = steps.iter().filter(|step| step.record.as_ref().is_some_and(|record| record.version >= 0));
            let locations = tables.filter_map(|step| parse_url(&step.details.as_ref()?.location).ok());
            match self.warehouse_root().filter(|_| self.pipeline.branch.is_none()) {
                Some(_) => runs::note_tables(&self.warehouse(stores)?, &self.run_id, locations.collect()).await,
                None => Ok(()),
            }
        };
        if let Err(error) = Box::pin(recorded).await {
            tracing::warn!(error.code = error.code(), "the tables of the program are not recorded: {error}");
        }
    }

    fn repeat(&self, has_written: bool) -> Repeat {
        if self.is_staged() || !has_written || self.program.is_repeatable {
            Repeat::Allowed
        } else if !self.has_job_file {
            Repeat::AfterSignal
        } else {
            Repeat::Refused
        }
    }

    /// Branches do not nest, so on its user's branch a program commits as it goes.
    fn is_staged(&self) -> bool {
        self.pipeline.publish == Publish::Together && self.pipeline.branch.is_none()
    }

    fn job_name(&self) -> &str {
        self.program.backfill.as_ref().map_or(&self.pipeline.name, |backfill| &backfill.job)
    }

    fn is_on_worker(&self) -> bool {
        matches!(self.host, Host::Worker { .. })
    }

    fn warehouse_root(&self) -> Option<&str> {
        Some(self.pipeline.warehouse_root.as_str()).filter(|root| !root.is_empty())
    }

    fn warehouse(&self, stores: &Arc<Stores>) -> Result<Warehouse> {
        Warehouse::within(stores.clone(), self.pipeline)
    }
}

fn first_write_marker() -> String {
    format!("{MARKER_PREFIX}first-write")
}

fn marker(name: String, outcome: &StepState) -> StepRecord {
    StepRecord { table: name, outcome: outcome.to_string(), version: -1, ..StepRecord::default() }
}
