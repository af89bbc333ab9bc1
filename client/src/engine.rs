//! The only door to the engine: everything that runs in this process. Without the feature `local` the door is shut
//! and says so. Edge.

#[cfg(feature = "local")]
pub(crate) use open::{
    Stop, adopt_settings, check_endpoints, dry_run, find_run, fork_at_run, is_done, run_attached, run_local, show,
    test, upgrade, verify,
};
#[cfg(feature = "local")]
pub(crate) use open::{limit_memory, local_memory, resources};
#[cfg(not(feature = "local"))]
pub(crate) use shut::{
    Stop, adopt_settings, check_endpoints, dry_run, find_run, fork_at_run, is_done, run_attached, run_local, show,
    test, upgrade, verify,
};

/// What a dry run found: text for people and a document for scripts.
pub(crate) struct Plan {
    pub(crate) text: String,
    pub(crate) document: serde_json::Value,
}

/// What the job gives in its newest version.
pub(crate) struct Upgrade {
    pub(crate) plan: Plan,
    /// Tables whose steps that version does not run.
    pub(crate) refused: Vec<String>,
}

/// What the tables of a job have that follow changes.
pub(crate) struct Verified {
    pub(crate) plan: Plan,
    /// Tables for which a run over everything gives other rows.
    pub(crate) different: Vec<String>,
}

/// What the tests of a job have shown.
pub(crate) struct Tested {
    pub(crate) plan: Plan,
    pub(crate) failed: usize,
    pub(crate) count: usize,
}

/// The first rows of a table.
pub(crate) struct Shown {
    /// Drawn as a table.
    pub(crate) rows: String,
    /// How many these are, and of how many.
    pub(crate) extent: String,
}

#[cfg(feature = "local")]
mod open {
    use std::fmt::Display;
    use std::path::Path;

    pub(crate) use lake_engine_driver::Stop;
    use lake_engine_driver::{self as driver, DriverArgs, LocalProgram, Python, Resources, Upgraded};
    use lake_engine_tables::maintain::Warehouse;
    use lake_engine_tables::maintain::branches::{self, EarlierRun};
    use lake_job::{BranchName, Endpoint, Pipeline, Test};
    use lake_proto::channel::Way;
    use lake_proto::host::memory_bytes;
    use lake_proto::v1::{Setting, StepProgress, StepRecord, SubmitResponse};
    use lake_proto::{DEFAULT_DRIVER_MEMORY_BYTES, ErrorClass, Fault};
    use lake_security::{bundle, source};
    use serde::Serialize;
    use tokio::sync::watch;

    use super::{Plan, Shown, Tested, Upgrade, Verified};
    use crate::options::{DeployMode, Options, Output};

    const LOCAL_MEMORY_WHEN_UNKNOWN: u64 = 2 << 30;

    /// Runs the pipeline in this process; what does not fit into memory goes to `directory`. Dropping the future cancels
    /// it; a job that keeps running ends after its round when `stop` asks for it.
    pub(crate) async fn run_local(
        pipeline: Pipeline,
        options: &Options,
        directory: &Path,
        progress: watch::Sender<Vec<StepProgress>>,
        stop: &Stop,
    ) -> Result<Vec<StepRecord>, Fault> {
        let threads = || std::thread::available_parallelism().map_or(1, usize::from);
        let cores = options.total_executor_cores.and_then(|cores| usize::try_from(cores).ok()).unwrap_or_else(threads);
        let resources = Resources { cores, memory_bytes: memory_of(options), spill_directory: directory.to_owned() };
        if pipeline.program.is_some() {
            return Box::pin(driver::run_program_locally(pipeline, &local_program(options), resources, progress, stop))
                .await;
        }
        driver::run_local(pipeline, resources, progress, stop).await
    }

    fn local_program(options: &Options) -> LocalProgram {
        let mut content = options.program.clone().unwrap_or_default();
        if options.program.is_none() && options.deploy_mode == DeployMode::Local {
            let cores = options.total_executor_cores.map(|cores| ("spark.master", format!("local[{cores}]")));
            let memory = options.driver_memory.map(|bytes| ("spark.lake.memory", bytes.to_string()));
            content
                .settings
                .extend(cores.into_iter().chain(memory).map(|(key, value)| Setting { key: key.to_owned(), value }));
        }
        LocalProgram { content, prints_to_stderr: options.output == Output::Json }
    }

    /// Acts as the driver of a submission made with deploy mode `client`. `lease_ended` is called on another thread when
    /// another driver may have the submission by now, and is to end this process.
    pub(crate) async fn run_attached(
        options: &Options,
        submitted: &SubmitResponse,
        directory: &Path,
        lease_ended: impl FnOnce(Fault) + Send + 'static,
    ) -> Result<(), Fault> {
        let driver_id = submitted.driver_id.parse().map_err(|error| {
            Fault::new(ErrorClass::Internal, "driver-id", format!("the master's answer is not usable: {error}"))
        })?;
        let arguments = DriverArgs {
            master_url: options.master.clone(),
            driver_id,
            epoch: submitted.epoch,
            work_dir: directory.to_owned(),
            memory_bytes: options.driver_memory.unwrap_or(DEFAULT_DRIVER_MEMORY_BYTES),
            // The current span's.
            traceparent: String::new(),
            way: source::way(options.token_file.as_deref(), &options.master)?,
            // A token is for the masters alone. Where workers want a certificate, the leader sends one.
            to_workers: Way::default(),
            certified: bundle::to_workers,
            guard: None,
            python: Python::Own,
            program: local_program(options),
            stop: Stop::default(),
        };
        driver::run_attached(arguments, lease_ended).await
    }

    /// Plans the pipeline and changes nothing.
    pub(crate) async fn dry_run(pipeline: Pipeline, endpoints: &[Endpoint]) -> Result<Plan, Fault> {
        shown(&driver::dry_run_with_endpoints(pipeline, endpoints).await?)
    }

    /// A warning for each endpoint whose query does not fit the tables.
    pub(crate) async fn check_endpoints(pipeline: Pipeline, endpoints: &[Endpoint]) -> Result<Vec<String>, Fault> {
        Box::pin(driver::check_endpoints(pipeline, endpoints)).await
    }

    /// Runs the pipeline in both versions with tables in `directory`; its own are only read.
    pub(crate) async fn upgrade(pipeline: Pipeline, options: &Options, directory: &Path) -> Result<Upgrade, Fault> {
        let found = driver::upgrade(pipeline, memory_of(options), directory).await?;
        let refused = found.steps.iter().filter(|step| matches!(step.result, Upgraded::Refused { .. }));
        let refused = refused.map(|step| step.table.clone()).collect();
        Ok(Upgrade { plan: shown(&found)?, refused })
    }

    /// Compares tables that follow changes with those of a run over everything, which are in `directory`.
    pub(crate) async fn verify(pipeline: Pipeline, options: &Options, directory: &Path) -> Result<Verified, Fault> {
        let found = match options.repair {
            true => driver::repair(pipeline, memory_of(options), directory).await?,
            false => driver::verify(pipeline, memory_of(options), directory).await?,
        };
        let different = found.tables.iter().filter(|table| matches!(table.result, Upgraded::OtherRows { .. }));
        let different = different.filter(|table| table.repaired.is_none()).map(|table| table.table.clone()).collect();
        Ok(Verified { plan: shown(&found)?, different })
    }

    /// Runs the tests, each with tables in `directory`.
    pub(crate) async fn test(tests: Vec<Test>, options: &Options, directory: &Path) -> Result<Tested, Fault> {
        let tested = driver::test(tests, memory_of(options), directory).await?;
        Ok(Tested { plan: shown(&tested)?, failed: tested.failed, count: tested.tests.len() })
    }

    /// Whether a run of a job with the pipeline's name has committed all tables.
    pub(crate) async fn is_done(pipeline: &Pipeline) -> Result<bool, Fault> {
        driver::is_done(pipeline).await
    }

    /// What the tables of a job say of one of its runs.
    pub(crate) async fn find_run(pipeline: &Pipeline, run: &str) -> Result<EarlierRun, Fault> {
        branches::find_run(&Warehouse::of(pipeline)?, pipeline, run).await
    }

    /// Gives `options` the settings of an earlier run, where they name no others. Returns its `now()`.
    pub(crate) fn adopt_settings(run: &EarlierRun, options: &mut Options) -> i64 {
        if let Some(settings) = run.settings.clone() {
            options.params.splice(..0, settings.params);
            options.full_refresh |= settings.is_full_refresh;
            if options.only.is_empty() && options.from.is_none() && options.replay.is_none() {
                options.only = settings.tables;
            }
        }
        run.timestamp_us
    }

    /// Makes the branch that begins where a run began, and says which inputs are not as they were.
    pub(crate) async fn fork_at_run(
        pipeline: &Pipeline,
        run: EarlierRun,
        name: &BranchName,
    ) -> Result<Vec<String>, Fault> {
        branches::fork_at_run(&Warehouse::of(pipeline)?, pipeline, run, name).await
    }

    fn shown(plan: &(impl Display + Serialize)) -> Result<Plan, Fault> {
        let document = serde_json::to_value(plan)
            .map_err(|error| Fault::new(ErrorClass::Internal, "json", format!("the plan has no JSON form: {error}")))?;
        Ok(Plan { text: plan.to_string(), document })
    }

    /// The first rows of a table of the pipeline.
    pub(crate) async fn show(pipeline: Pipeline, table: &str, limit: usize) -> Result<Shown, Fault> {
        let driver::Shown { rows, extent } = driver::show(pipeline, table, limit).await?;
        Ok(Shown { rows, extent })
    }

    /// What work on tables in this process may use; it spills to `directory`.
    pub(crate) fn resources(directory: &Path) -> Resources {
        Resources {
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            memory_bytes: usize::try_from(local_memory()).unwrap_or(usize::MAX),
            spill_directory: directory.to_owned(),
        }
    }

    /// Limits the memory of this process; without `bytes`, to what its host or container can give.
    pub(crate) fn limit_memory(bytes: Option<u64>) -> Result<(), Fault> {
        let bytes = bytes.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX);
        // A query that spills keeps many files open.
        lake_proto::host::raise_open_files();
        Ok(lake_engine_base::memory::set_limit(bytes)?)
    }

    /// Bytes that queries in this process may use.
    fn memory_of(options: &Options) -> usize {
        usize::try_from(options.driver_memory.unwrap_or_else(local_memory)).unwrap_or(usize::MAX)
    }

    /// 60 % of what this process may have: the rest is for what the pool does not count.
    pub(crate) fn local_memory() -> u64 {
        memory_bytes().map_or(LOCAL_MEMORY_WHEN_UNKNOWN, |total| total / 10 * 6)
    }
}

#[cfg(not(feature = "local"))]
mod shut {
    use std::path::Path;

    use lake_job::{BranchName, Endpoint, Pipeline, Test};
    use lake_proto::v1::{StepProgress, StepRecord, SubmitResponse};
    use lake_proto::{ErrorClass, Fault};
    use tokio::sync::watch;

    use super::{Plan, Shown, Tested, Upgrade, Verified};
    use crate::options::Options;

    /// There is no driver that could be asked to end.
    #[derive(Default)]
    pub(crate) struct Stop;

    impl Stop {
        pub(crate) fn signal(&self) -> bool {
            false
        }
    }

    pub(crate) async fn run_local(
        _pipeline: Pipeline,
        _options: &Options,
        _directory: &Path,
        _progress: watch::Sender<Vec<StepProgress>>,
        _stop: &Stop,
    ) -> Result<Vec<StepRecord>, Fault> {
        Err(no_engine("--deploy-mode local"))
    }

    pub(crate) async fn run_attached(
        _options: &Options,
        _submitted: &SubmitResponse,
        _directory: &Path,
        _lease_ended: impl FnOnce(Fault) + Send + 'static,
    ) -> Result<(), Fault> {
        Err(no_engine("--deploy-mode client"))
    }

    pub(crate) async fn dry_run(_pipeline: Pipeline, _endpoints: &[Endpoint]) -> Result<Plan, Fault> {
        Err(no_engine("--dry-run"))
    }

    pub(crate) async fn check_endpoints(_pipeline: Pipeline, _endpoints: &[Endpoint]) -> Result<Vec<String>, Fault> {
        Err(no_engine("the check of endpoints"))
    }

    pub(crate) async fn upgrade(_pipeline: Pipeline, _options: &Options, _directory: &Path) -> Result<Upgrade, Fault> {
        Err(no_engine("--upgrade"))
    }

    pub(crate) async fn verify(_pipeline: Pipeline, _options: &Options, _directory: &Path) -> Result<Verified, Fault> {
        Err(no_engine("--verify"))
    }

    pub(crate) async fn test(_tests: Vec<Test>, _options: &Options, _directory: &Path) -> Result<Tested, Fault> {
        Err(no_engine("--test"))
    }

    pub(crate) async fn is_done(_pipeline: &Pipeline) -> Result<bool, Fault> {
        Err(no_engine("--deploy-mode local"))
    }

    pub(crate) async fn show(_pipeline: Pipeline, _table: &str, _limit: usize) -> Result<Shown, Fault> {
        Err(no_engine("--show"))
    }

    /// None is ever found.
    pub(crate) enum EarlierRun {}

    pub(crate) async fn find_run(_pipeline: &Pipeline, _run: &str) -> Result<EarlierRun, Fault> {
        Err(no_engine("--reproduce"))
    }

    pub(crate) fn adopt_settings(run: &EarlierRun, _options: &mut Options) -> i64 {
        match *run {}
    }

    pub(crate) async fn fork_at_run(
        _pipeline: &Pipeline,
        run: EarlierRun,
        _name: &BranchName,
    ) -> Result<Vec<String>, Fault> {
        match run {}
    }

    fn no_engine(what: &str) -> Fault {
        let message = format!("{what} needs the engine, and this program was built without the feature 'local'");
        Fault::new(ErrorClass::InvalidJob, "no-engine", message)
    }
}
