//! One run of a pipeline: what all of its steps share. Edge.
//!
//! Never here: what a step does, or which one is next.

pub(crate) mod background;
pub(crate) mod staging;
pub(crate) mod table_checks;

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use chrono::{DateTime, Utc};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::Result;
use lake_engine_base::read_set::ReadSet;
use lake_engine_connectors::source::script::Python;
use lake_engine_postgres::wal;
use lake_engine_session::runner::QueryRunner;
use lake_engine_stores::Stores;
use lake_engine_tables::catalog;
use lake_job::{Pipeline, Start};
use lake_proto::v1::{StepProgress, StepRecord};
use lake_telemetry::lineage::Catalogue;
use lake_telemetry::mlflow::Tracking;
use parking_lot::Mutex;
use tokio::sync::watch;

use self::background::Beside;
use self::staging::Staging;
use self::table_checks::TableChecks;
use crate::inputs::{Planned, Planning, UsageCache};
use crate::log;
use crate::report::event::StepEvent;
use crate::report::lineage::RunLineage;
use crate::report::progress::Progress;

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

    /// Shows everywhere what has happened to the step at `index`.
    pub(crate) fn report(&self, index: usize, event: StepEvent<'_>) {
        let Some(table) = self.pipeline.step(index) else { return };
        if !self.is_further || log::is_news(event) {
            log::take(table, event);
        }
        self.progress.take(index, event);
        self.lineage.take(index, event);
    }

    /// The position of a step in the pipeline.
    pub(super) fn index_of(&self, step: &StepRecord) -> Option<usize> {
        self.pipeline.steps().position(|table| table.name.to_string() == step.table)
    }
}
