//! A warehouse of one PySpark program: its stores, its application on a cluster, and what it has read and written. Edge.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::program_activity::{Action, ProgramActivity};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{DeltaFilesScanExec, Written};
use lake_engine_session::leakproof::ViewPlan;
use lake_engine_session::program_lineage::{ProgramLineage, Reads, stored_origins};
use lake_engine_session::runner::ProgramOptions;
use lake_engine_session::runner::offload::Cluster;
use lake_engine_session::scan_location::scan_location;
use lake_engine_tables::catalog::Outside;
use lake_job::{StorageProfile, TableName};
use lake_proto::host::now_ms;
use lake_proto::{Fault, StepState, v1};
use parking_lot::Mutex;
use url::Url;

use crate::warehouse::Warehouse;
use crate::{ClusterOptions, SessionPolicy, WarehouseOptions};

/// Where the rows of temporary tables are, below the root or the spill directory.
const TEMPORARY: &str = ".lake/temporary";
/// Queries whose inputs are remembered, in case their rows go into plain files.
const MAX_RECENT_QUERIES: usize = 64;

/// What only a private warehouse has.
#[derive(Default)]
pub(crate) struct ProgramState {
    temporary: OnceLock<Url>,
    driver_folder: OnceLock<PathBuf>,
    sends_secrets: OnceLock<bool>,
    traces_columns: AtomicBool,
    lineage: Mutex<ProgramLineage>,
    activity: ProgramActivity,
    /// The newest first.
    recent_queries: Mutex<VecDeque<(u64, Reads)>>,
}

impl Warehouse {
    /// Opens the warehouse of one program without a look at it. Its first table makes its folder, and the program may set the
    /// keys of its store later.
    ///
    /// # Errors
    /// `invalid-job` (code `warehouse`) when the root is no path or URL; that of the spill directory.
    pub fn open_private(options: WarehouseOptions) -> Result<Arc<Self>> {
        let temporary = Url::from_file_path(options.spill_directory.join(TEMPORARY));
        let warehouse = Self::new(None, options, SessionPolicy::PRIVATE)?;
        warehouse.allow_all_locations();
        if let Ok(temporary) = temporary {
            warehouse.program.temporary.get_or_init(|| temporary);
        }
        Ok(warehouse)
    }

    /// Names the folder that a worker removes after the program, so that no table is made there.
    pub fn set_driver_folder(&self, folder: PathBuf) {
        self.program.driver_folder.get_or_init(|| folder);
    }

    /// Refuses a new table at a location that does not outlive the program.
    ///
    /// # Errors
    /// `invalid-job` (code `warehouse`).
    pub(crate) fn check_persistent(&self, name: &TableName, location: &Url) -> Result<()> {
        let is_below = |folder: &PathBuf| location.to_file_path().is_ok_and(|path| path.starts_with(folder));
        if Outside::location(name).is_some() || !self.program.driver_folder.get().is_some_and(is_below) {
            return Ok(());
        }
        let message = format!(
            "table {name} would be lost with the temporary folder of its worker: set its path or spark.sql.warehouse.dir to a URL \
             or an absolute path that all hosts share"
        );
        Err(EngineError::invalid("warehouse", message))
    }

    /// Opens buckets with these profiles from now on.
    pub fn set_program_storage(&self, storage: BTreeMap<String, StorageProfile>) {
        if self.stores.set_program_storage(storage) {
            // A snapshot keeps the store that it was opened with.
            self.tables.forget_snapshots();
        }
    }

    /// Makes the program an application of a cluster, and gives the answer of its masters. To be called before the first session.
    ///
    /// # Errors
    /// `unavailable` when no master leads; `denied` when this process may not submit there.
    pub async fn register_program(
        &self,
        cluster: ClusterOptions,
        program: ProgramOptions,
    ) -> Result<v1::DriverStartResponse> {
        let mut cluster = Cluster::new(cluster, self.root().to_owned(), self.stores.clone());
        let (state, root, written) = (self.program.clone(), self.root().to_owned(), self.written_state());
        cluster.application = cluster.application.for_program(program, move || {
            let inputs = state.lineage.lock().inputs.iter().cloned().collect();
            (state.steps(&root, &written), Some(state.activity.report(inputs)))
        });
        let (started, sends_secrets) = Box::pin(self.cluster.get_or_init(|| cluster).application.register()).await?;
        self.program.sends_secrets.get_or_init(|| sends_secrets);
        Ok(started)
    }

    /// What the program has written or failed to write so far.
    pub fn program_steps(&self) -> Vec<v1::StepProgress> {
        self.program.steps(self.root(), &self.written_state())
    }

    fn written_state(&self) -> StepState {
        let is_staged = self.stores.branch().is_some_and(|branch| branch.record().run.is_some());
        if is_staged { StepState::Staged } else { StepState::Committed }
    }

    /// Whether the secrets of the program may reach its workers.
    pub fn sends_secrets(&self) -> bool {
        self.program.sends_secrets.get() == Some(&true)
    }

    /// Refuses further work of a program whose application was killed.
    ///
    /// # Errors
    /// `cancelled` (code `killed`).
    pub fn check_not_killed(&self) -> Result<()> {
        self.cluster.get().map_or(Ok(()), |cluster| cluster.application.check_not_killed())
    }

    /// Reports the end of the program to its masters, if it has some.
    pub async fn finish_program(&self, failure: Option<Fault>) {
        if let Some(cluster) = self.cluster.get() {
            cluster.application.finish(failure.map(EngineError::from)).await;
        }
    }

    /// What the program has read and written so far.
    pub fn program_lineage(&self) -> ProgramLineage {
        self.program.lineage.lock().clone()
    }

    /// Adds the columns of its tables to the lineage from now on. That walks each plan, so it is done only for a catalogue.
    pub fn trace_columns(&self) {
        self.program.traces_columns.store(true, Ordering::Relaxed);
    }

    /// Notes that the table at `location` gets these rows.
    pub(crate) fn record_columns(&self, location: &Url, rows: &LogicalPlan, view_plan: ViewPlan) {
        if self.program.traces_columns.load(Ordering::Relaxed) {
            let columns = stored_origins(rows, view_plan);
            self.program.lineage.lock().add_columns(location.as_str(), columns);
        }
    }

    /// Its actions and streams. That of a shared warehouse is never reported.
    pub fn program_activity(&self) -> &ProgramActivity {
        &self.program.activity
    }

    /// Notes that a program has written so many rows into plain files at this URL.
    pub fn record_files(&self, url: &str, rows: u64) {
        self.record_commit(url, -1, &Written { output_rows: rows, ..Written::default() });
    }

    /// Notes that the files at this URL get the rows of a query that has just begun.
    pub fn record_origin(&self, url: &str, query: &str) {
        let (recent, key) = (self.program.recent_queries.lock(), query_key(query));
        if let Some((_, reads)) = recent.iter().find(|(known, _)| *known == key) {
            self.program.lineage.lock().add_edges(url, reads);
        }
    }

    /// Notes that a program has made this version of a table, and adds `written` to the table's figures.
    pub(crate) fn record_commit(&self, url: &str, version: i64, written: &Written) {
        // A commit is noted once with its figures, and once more without.
        let has_figures = written.output_rows > 0 || !written.adds.is_empty();
        let elapsed = Action::current().filter(|_| has_figures).map(|action| action.write_time()).unwrap_or_default();
        if self.policy().is_single_program
            && let Some(record) = self.program.lineage.lock().add_output(url, now_ms())
        {
            record.elapsed_ms += u64::try_from(elapsed.as_millis()).unwrap_or_default();
            record.version = version;
            record.rows_in += written.input_rows;
            record.rows_out += written.output_rows;
            record.bytes_out += written.output_bytes;
            record.files = record.files.saturating_add(u32::try_from(written.adds.len()).unwrap_or(u32::MAX));
        }
    }

    /// Where the rows of temporary tables are. Those of a program go with its gateway's folder, unless workers may need them.
    pub(crate) fn temporary_location(&self) -> Option<Url> {
        let own = self.program.temporary.get().filter(|_| self.cluster.get().is_none());
        own.cloned().or_else(|| self.tables.at(TEMPORARY))
    }
}

impl ProgramState {
    fn steps(&self, root: &str, written: &StepState) -> Vec<v1::StepProgress> {
        let failures = self.activity.failed_writes();
        self.lineage.lock().steps(root, written, failures)
    }

    /// Notes the tables and files that a query reads.
    pub(crate) fn record_query(&self, text: &str, plan: &Arc<dyn ExecutionPlan>) {
        let mut reads = Reads::new();
        self.record_inputs(plan, &mut reads);
        Action::current().inspect(|action| action.set_plan(plan));
        let mut recent = self.recent_queries.lock();
        recent.push_front((query_key(text), reads));
        recent.truncate(MAX_RECENT_QUERIES);
    }

    /// Notes one plan of a statement that writes. `reads` has what its earlier plans have read.
    pub(crate) fn record_write(&self, plan: &Arc<dyn ExecutionPlan>, target: Option<&Url>, reads: &Mutex<Reads>) {
        let mut reads = reads.lock();
        self.record_inputs(plan, &mut reads);
        Action::current().inspect(|action| action.set_plan(plan));
        if let Some(target) = target {
            self.lineage.lock().add_edges(target.as_str(), &reads);
            Action::current().inspect(|action| action.begin_write(target.as_str()));
        }
    }

    fn record_inputs(&self, plan: &Arc<dyn ExecutionPlan>, reads: &mut Reads) {
        if let Some(location) = scan_location(plan) {
            self.lineage.lock().add_input(location.as_str(), plan.is::<DeltaFilesScanExec>(), reads);
        }
        for child in plan.children() {
            self.record_inputs(child, reads);
        }
    }
}

fn query_key(text: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(text)
}
