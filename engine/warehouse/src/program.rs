//! A warehouse of one PySpark program: its stores, its application on a cluster, and what it has read and written. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::DeltaFilesScanExec;
use lake_engine_files::FilesScanExec;
use lake_engine_session::runner::ProgramOptions;
use lake_job::StorageProfile;
use lake_proto::Fault;
use parking_lot::Mutex;
use url::Url;

use super::cluster::Cluster;
use super::placement::Fallback;
use super::warehouse::Warehouse;
use super::{ClusterOptions, WarehouseOptions};

/// Where the rows of temporary tables are, below the root or the spill directory.
const TEMPORARY: &str = ".lake/temporary";
/// Locations that are recorded of a program's inputs, and of its outputs.
const MAX_LOCATIONS: usize = 1_000;

/// The URLs of the tables and files that a program has used.
#[derive(Debug, Clone, Default)]
pub struct ProgramLineage {
    /// Those that it has read.
    pub inputs: BTreeSet<String>,
    /// Those that it has written.
    pub outputs: BTreeSet<String>,
}

/// What only a private warehouse has.
#[derive(Default)]
pub(super) struct ProgramState {
    temporary: OnceLock<Url>,
    lineage: Mutex<ProgramLineage>,
    pub(super) fallback: Fallback,
}

impl Warehouse {
    /// Opens the warehouse of one program without a look at it. Its first table makes its folder, and the program may set the
    /// keys of its store later.
    ///
    /// # Errors
    /// `invalid-job` (code `warehouse`) when the root is no path or URL; that of the spill directory.
    pub fn open_private(options: WarehouseOptions) -> Result<Arc<Self>> {
        let temporary = Url::from_file_path(options.spill_directory.join(TEMPORARY));
        let warehouse = Self::new(None, options)?;
        warehouse.make_private();
        if let Ok(temporary) = temporary {
            warehouse.program.temporary.get_or_init(|| temporary);
        }
        Ok(warehouse)
    }

    /// Opens buckets with these profiles from now on.
    pub fn set_program_storage(&self, storage: BTreeMap<String, StorageProfile>) {
        if self.stores.set_program_storage(storage) {
            // A snapshot keeps the store that it was opened with.
            self.tables.forget_snapshots();
        }
    }

    /// Makes the program an application of a cluster, and gives its id. To be called before the first session.
    ///
    /// # Errors
    /// `unavailable` when no master leads; `denied` when this process may not submit there.
    pub async fn register_program(&self, cluster: ClusterOptions, program: ProgramOptions) -> Result<String> {
        let mut cluster = Cluster::new(cluster, self.root().to_owned(), self.stores.clone());
        cluster.application = cluster.application.for_program(program);
        Box::pin(self.cluster.get_or_init(|| cluster).application.register()).await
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

    /// Notes that a program has written the table or files at this URL.
    pub fn record_output(&self, url: &str) {
        if self.is_private() {
            record(&mut self.program.lineage.lock().outputs, url);
        }
    }

    /// Where the rows of temporary tables are. Those of a program go with its gateway's folder, unless workers may need them.
    pub(super) fn temporary_location(&self) -> Option<Url> {
        let own = self.program.temporary.get().filter(|_| self.cluster.get().is_none());
        own.cloned().or_else(|| self.tables.at(TEMPORARY))
    }
}

impl ProgramState {
    /// Notes the tables and files that a plan reads.
    pub(super) fn record_inputs(&self, plan: &Arc<dyn ExecutionPlan>) {
        if let Some(location) = scan_location(plan) {
            record(&mut self.lineage.lock().inputs, location.as_str());
        }
        for child in plan.children() {
            self.record_inputs(child);
        }
    }
}

/// What a node reads, if it is a scan of a table or of files.
pub(super) fn scan_location(node: &Arc<dyn ExecutionPlan>) -> Option<&Url> {
    let table = node.downcast_ref::<DeltaFilesScanExec>().map(DeltaFilesScanExec::location);
    table.or_else(|| node.downcast_ref::<FilesScanExec>().map(FilesScanExec::location))
}

fn record(locations: &mut BTreeSet<String>, url: &str) {
    let is_internal = url.split('/').any(|part| matches!(part, ".lake" | "_lake"));
    if !is_internal && locations.len() < MAX_LOCATIONS {
        locations.insert(url.trim_end_matches('/').to_owned());
    }
}
