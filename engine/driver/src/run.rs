//! Which step next: every step starts when the steps it reads have ended, independent ones at once. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::read_set::ReadSet;
use lake_engine_base::{EngineError, Result, author, cancellation};
use lake_engine_connectors::source::script::Python;
use lake_engine_postgres::wal;
use lake_engine_session::runner::QueryRunner;
use lake_engine_stores::Stores;
use lake_engine_tables::catalog;
use lake_job::{Pipeline, Publish, Start};
use lake_proto::v1::{StepProgress, StepRecord};
use lake_proto::{ErrorClass, StepState, codes};
use lake_telemetry::lineage::Catalogue;
use lake_telemetry::mlflow::Tracking;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::connection_limits::ConnectionLimits;
use super::inputs::{Planned, Planning, UsageCache};
use super::lineage::{RunLineage, UnderWay};
use super::other_writers::TableChecks;
use super::progress::Progress;
use super::publish::{self, Staging};
use super::report::StepEvent;
use super::upkeep::Beside;
use super::{acknowledge, spans, step, unchanged};

/// What a run is called in the tables it writes, and when it takes place: the same for every attempt of it.
#[derive(Debug, Clone)]
pub(super) struct Identity {
    /// `_run_id` of audited rows: the application's id.
    pub(super) run_id: String,
    /// The version in the Delta transaction id.
    pub(super) run_number: i64,
    /// What `now()` gives in its queries, and `_ingested_at` of audited rows.
    pub(super) moment: DateTime<Utc>,
}

/// One run of a pipeline.
#[derive(Clone)]
pub(super) struct Run {
    pub(super) pipeline: Pipeline,
    /// The same as it was given, with tables where their names say: each round finds them anew.
    given: Pipeline,
    pub(super) identity: Identity,
    pub(super) stores: Arc<Stores>,
    pub(super) runtime: Arc<RuntimeEnv>,
    pub(super) runner: Arc<dyn QueryRunner>,
    pub(super) commits: Arc<dyn Commits>,
    pub(super) progress: Arc<Progress>,
    pub(super) lineage: Arc<RunLineage>,
    /// Where trained models are logged, besides their tables.
    pub(super) tracking: Option<Arc<Tracking>>,
    /// What runs the scripts of its steps.
    pub(super) python: Python,
    /// Its errors have no values of rows, whatever it reads.
    pub(super) redacts_errors: bool,
    /// What its queries may call besides the functions of their language.
    pub(super) functions: Vec<ScalarUDF>,
    /// A further round of a job that keeps running: an earlier one has checked its stores and plans, and has shown in the log
    /// how its steps go.
    pub(super) is_further: bool,
    /// Where work for tables goes that no round waits for, in a job that keeps running.
    pub(super) beside: Option<Arc<Beside>>,
    pub(super) checks: Arc<TableChecks>,
    pub(super) usages: Arc<UsageCache>,
    /// What steps leave to each other of the logs of databases. Further rounds of a `continuous` job also leave connections.
    pub(super) logs: Arc<wal::Kept>,
    /// Set while the commits of its steps are staged.
    pub(super) staging: Option<Arc<Staging>>,
    /// Its steps copy tables of a database, and run again before the run is published.
    pub(super) is_first_copy: bool,
    /// By table, the version with which the last publication began there, where nobody else has committed within it.
    pub(super) first_versions: Arc<Mutex<BTreeMap<String, i64>>>,
}

/// Who is asked before a step commits, and gets its record after.
#[async_trait]
pub(super) trait Commits: Send + Sync {
    /// The permission to commit a step, asked for as late as possible: a driver that lost the run does not get it. A repeat
    /// with the same `inputs` (a digest of what the step has read) is answered as the first one. The number goes into the
    /// commit's information; 0 = no permission was needed.
    ///
    /// # Errors
    /// `conflict` when another attempt has the run, `cancelled` when it is to end, `unavailable` when no master can say.
    async fn permit(&self, table: &str, inputs: &str) -> Result<u64>;

    /// Asked right before each write into a table's log: whether this process may still take itself for the run's driver.
    /// It looks at a clock, so that also a process that was stopped in between finds out.
    ///
    /// # Errors
    /// `unavailable` (code `lease-expired`) when it may not.
    fn check(&self) -> Result<()>;

    /// Keeps what a step left behind, so that it is not run again.
    ///
    /// # Errors
    /// As [`Self::permit`].
    async fn record(&self, step: StepRecord) -> Result<()>;

    /// Where a step notes what it reads, for its record.
    fn read_set(&self, _table: &str) -> ReadSet {
        ReadSet::default()
    }

    /// Whether a record of the run is kept, for which more is found out than its steps need.
    fn keeps_records(&self) -> bool;

    /// Whether an earlier driver of the run was permitted to commit the step, and what came of that is not on record: its
    /// commit may still get in.
    fn is_unsettled(&self, _table: &str) -> bool {
        false
    }

    /// Whether an earlier round of this driver has ended the step with the same inputs, by their digest.
    fn has_read(&self, _table: &str, _inputs: &str) -> bool {
        false
    }

    /// Whether the application is to end on request.
    async fn is_killed(&self) -> bool {
        false
    }
}

impl Run {
    pub(super) fn new(
        pipeline: Pipeline,
        identity: Identity,
        stores: Arc<Stores>,
        runtime: Arc<RuntimeEnv>,
        runner: Arc<dyn QueryRunner>,
        commits: Arc<dyn Commits>,
        progress: watch::Sender<Vec<StepProgress>>,
    ) -> Self {
        let progress = Arc::new(Progress::new(&pipeline, progress, commits.keeps_records()));
        let lineage = Arc::new(RunLineage::none());
        let given = pipeline.clone();
        let moment = pipeline.timestamp_us.and_then(DateTime::from_timestamp_micros).unwrap_or(identity.moment);
        let identity = Identity { moment, ..identity };
        Self {
            pipeline,
            given,
            identity,
            stores,
            runtime,
            runner,
            commits,
            progress,
            lineage,
            tracking: None,
            python: Python::Own,
            redacts_errors: false,
            functions: Vec::new(),
            is_further: false,
            beside: None,
            checks: Arc::default(),
            usages: Arc::default(),
            logs: Arc::new(wal::Kept::for_one_run()),
            staging: None,
            is_first_copy: false,
            first_versions: Arc::default(),
        }
    }

    /// The same steps as a run of its own.
    pub(super) fn round(&self, identity: Identity, commits: Arc<dyn Commits>, is_further: bool) -> Self {
        let mut pipeline = self.given.clone();
        if is_further {
            // Where to begin was said for the first one.
            pipeline.tables.iter_mut().for_each(|table| table.streams.start = Start::Last);
        }
        let keeps_logs = is_further && !self.logs.is_for_one_run();
        Self {
            given: pipeline.clone(),
            pipeline,
            stores: self.stores.clone(),
            runtime: self.runtime.clone(),
            runner: self.runner.clone(),
            commits,
            progress: self.progress.clone(),
            lineage: Arc::new(self.lineage.of_run(identity.run_number)),
            tracking: self.tracking.clone(),
            python: self.python.clone(),
            redacts_errors: self.redacts_errors,
            functions: self.functions.clone(),
            identity,
            is_further,
            beside: self.beside.clone(),
            checks: self.checks.clone(),
            usages: self.usages.clone(),
            logs: if keeps_logs { self.logs.clone() } else { Arc::new(wal::Kept::for_one_run()) },
            staging: None,
            is_first_copy: false,
            first_versions: self.first_versions.clone(),
        }
    }

    /// With the tables of its warehouse where they are by now.
    ///
    /// # Errors
    /// As [`catalog::placed`].
    pub(super) async fn placed(mut self) -> Result<Self> {
        self.pipeline = catalog::placed(self.pipeline, &self.stores).await?;
        Ok(self)
    }

    /// Also reports this run and its models to where the environment says, unless it is on a branch.
    #[must_use]
    pub(super) fn reported_to(mut self, catalogue: &Catalogue) -> Self {
        if self.pipeline.branch.is_some() {
            return self;
        }
        self.tracking = catalogue.tracking();
        if let Some(lineage) = catalogue.lineage() {
            let run_number = self.identity.run_number;
            self.lineage = Arc::new(RunLineage::new(lineage, &self.pipeline, run_number, &self.stores));
        }
        self
    }

    /// Its steps as they are planned, with the columns of tables that others will change.
    pub(super) fn planning<'a>(&'a self, planned: &'a Planned) -> Planning<'a> {
        let Self { pipeline, stores, runtime, identity, .. } = self;
        Planning {
            pipeline,
            stores,
            runtime,
            moment: identity.moment,
            planned,
            logs: Some(self.logs.as_ref()),
            usage: None,
            functions: &self.functions,
        }
    }

    /// Runs every step that is not in `recorded`; each result is recorded before steps that read it start.
    /// After a failure no further step starts; those that run are finished.
    ///
    /// # Errors
    /// The first failure.
    pub(super) async fn execute(self, recorded: Vec<StepRecord>) -> Result<Vec<StepRecord>> {
        let timeout = self.pipeline.timeout_ms;
        let name = self.pipeline.name.clone();
        let steps = self.execute_steps(recorded);
        let Some(limit) = timeout.map(Duration::from_millis) else { return steps.await };
        let began = Instant::now();
        let is_late = move || began.elapsed() >= limit;
        match tokio::time::timeout(limit, cancellation::scope(is_late, steps)).await {
            Ok(Err(error)) if error.class() == ErrorClass::Cancelled && is_late() => {}
            Ok(outcome) => return outcome,
            Err(_) => {}
        }
        let message = format!("job '{name}' did not end within its timeout of {} s", limit.as_secs());
        Err(EngineError::new(ErrorClass::Resource, codes::TIMEOUT, message))
    }

    async fn execute_steps(self, recorded: Vec<StepRecord>) -> Result<Vec<StepRecord>> {
        let lineage = self.lineage.clone();
        lineage.run_started();
        let _under_way = UnderWay(lineage.clone());
        let outcome = match Box::pin(self.placed()).await {
            Ok(run) => {
                // A run is killed by dropping it, which alone does not end a task that is planning.
                let dropped = CancellationToken::new();
                let _guard = dropped.clone().drop_guard();
                cancellation::scope(move || dropped.is_cancelled(), Arc::new(run).execute_planned(recorded)).await
            }
            Err(error) => Err(error),
        };
        lineage.run_ended(outcome.as_ref().err());
        outcome
    }

    async fn execute_planned(self: Arc<Self>, recorded: Vec<StepRecord>) -> Result<Vec<StepRecord>> {
        let outcome = match self.pipeline.publish {
            Publish::Each => {
                let done = Box::pin(self.begin(&recorded)).await?;
                self.schedule(&Vec::from_iter(0..self.pipeline.steps().count()), done).await
            }
            Publish::Together => Box::pin(publish::execute(&self, &recorded)).await,
        };
        // A job that keeps running does both for several rounds at once.
        if !self.is_further {
            self.progress.settled().await;
            Box::pin(acknowledge::acknowledge(&self, outcome.as_ref().err())).await;
        }
        outcome
    }

    /// Checks stores and plans, and returns the steps that need not run: `recorded` ones, and those with nothing to do.
    ///
    /// # Errors
    /// The first mistake in any step.
    pub(super) async fn begin(self: &Arc<Self>, recorded: &[StepRecord]) -> Result<Vec<StepRecord>> {
        let unchanged = Box::pin(unchanged::steps(self, recorded)).await;
        if !self.is_further {
            self.preflight(&unchanged).await?;
        }
        let mut done = Vec::new();
        for (index, table) in self.pipeline.steps().enumerate() {
            let name = table.name.to_string();
            if let Some(earlier) = recorded.iter().find(|step| step.table == name) {
                self.report(index, StepEvent::Recorded(earlier));
                done.push(earlier.clone());
            } else if let Some(step) = unchanged.get(&index) {
                self.commits.record(step.clone()).await?;
                self.report(index, StepEvent::Ended(step));
                done.push(step.clone());
            }
        }
        Ok(done)
    }

    /// Runs the `selected` steps that are not `done`, and returns all that are done then.
    ///
    /// # Errors
    /// The first failure, when the steps that were under way have ended.
    pub(super) async fn schedule(
        self: &Arc<Self>,
        selected: &[usize],
        mut done: Vec<StepRecord>,
    ) -> Result<Vec<StepRecord>> {
        let (mut waits, mut left) = (self.pipeline.dependencies(), selected.to_vec());
        for index in done.iter().filter_map(|step| self.index_of(step)) {
            mark_ended(&mut waits, index);
            left.retain(|other| *other != index);
        }
        let mut running: JoinSet<(usize, Result<StepRecord>)> = JoinSet::new();
        let limits = Arc::new(ConnectionLimits::new(&self.pipeline));
        let mut failure: Option<EngineError> = None;
        loop {
            for index in left.extract_if(.., |index| failure.is_none() && waits.get(*index).is_some_and(Vec::is_empty))
            {
                let step = cancellation::inherit(self.clone().execute_step(index, limits.clone()));
                running.spawn(author::scope(author::current(), Box::pin(step)).instrument(spans::step(self, index)));
            }
            let Some(joined) = running.join_next().await else { break };
            let (index, outcome) =
                joined.map_err(|error| EngineError::internal(format!("a step panicked: {error}")))?;
            let outcome = match outcome {
                Ok(step) => self.commits.record(step.clone()).await.map(|()| step),
                Err(error) => Err(error),
            };
            match outcome {
                Ok(step) => {
                    let is_staged = self.staging.is_some() && step.outcome == StepState::Committed.name();
                    self.report(index, if is_staged { StepEvent::Staged(&step) } else { StepEvent::Ended(&step) });
                    done.push(step);
                    mark_ended(&mut waits, index);
                }
                Err(error) => {
                    self.report(index, StepEvent::Failed(&error));
                    let table = self.pipeline.step(index);
                    let kind = if self.pipeline.export(index).is_some() { "step" } else { "table" };
                    let place = table.map(|table| format!("{kind} {} ({})", table.name, table.origin));
                    failure.get_or_insert(error.within(place.unwrap_or_default()));
                }
            }
        }
        failure.map_or(Ok(done), Err)
    }

    /// The position of a step in the pipeline.
    pub(super) fn index_of(&self, step: &StepRecord) -> Option<usize> {
        self.pipeline.steps().position(|table| table.name.to_string() == step.table)
    }

    /// A step that waits for its limit has started: the failure of another one does not keep it from its table.
    async fn execute_step(self: Arc<Self>, index: usize, limits: Arc<ConnectionLimits>) -> (usize, Result<StepRecord>) {
        let _permits = limits.acquire(&self.pipeline, index).await;
        let outcome = match &self.staging {
            Some(staging) => Box::pin(staging.execute_step(&self, index)).await,
            None => Box::pin(step::execute(&self, index)).await,
        };
        spans::ended(&outcome, |record| Some(record.version));
        (index, outcome)
    }
}

/// Application id and version of the transaction with which a run commits to a table.
pub(super) fn transaction(pipeline: &Pipeline, table: &lake_job::Table, run_number: i64) -> (String, i64) {
    (format!("lake/{}/{}", pipeline.name, table.name), run_number)
}

fn mark_ended(waits: &mut [Vec<usize>], ended: usize) {
    for wait in waits {
        wait.retain(|index| *index != ended);
    }
}
