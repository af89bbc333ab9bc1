//! How many workers have the cores that a query is planned for. Each of them gets one copy of a broadcast. Pure.

use std::any::Any;

use datafusion::common::config::{ConfigEntry, ConfigExtension, ConfigOptions, ExtensionOptions};
use datafusion::common::config_err;
use datafusion::error::Result;
use datafusion::prelude::SessionContext;
use lake_engine_base::config::for_cluster;

/// Cores of the largest worker; 0 when that is not known. It is a setting because rules of planning see nothing else.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct WorkerCores(pub(crate) u32);

impl WorkerCores {
    fn from_options(options: &ConfigOptions) -> Self {
        options.extensions.get::<Self>().copied().unwrap_or_default()
    }
}

/// The session, in which plans are made for the same cores and workers as with `cluster`. What else it has stays.
pub fn for_workers(session: &SessionContext, cluster: &ConfigOptions) -> SessionContext {
    let session = for_cluster(session, cluster.execution.target_partitions);
    session.state_ref().write().config_mut().options_mut().extensions.insert(WorkerCores::from_options(cluster));
    session
}

/// Whether [`for_workers`] makes the same plans for both.
pub fn has_same_cores(one: &ConfigOptions, other: &ConfigOptions) -> bool {
    let cores = |options: &ConfigOptions| (options.execution.target_partitions, WorkerCores::from_options(options).0);
    cores(one) == cores(other)
}

pub(crate) fn worker_count(options: &ConfigOptions) -> usize {
    options.execution.target_partitions.div_ceil(WorkerCores::from_options(options).0.max(1) as usize)
}

impl ConfigExtension for WorkerCores {
    const PREFIX: &'static str = "lake_workers";
}

impl ExtensionOptions for WorkerCores {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn as_any_mut(&mut self) -> &mut dyn Any {
        self
    }

    fn cloned(&self) -> Box<dyn ExtensionOptions> {
        Box::new(*self)
    }

    fn set(&mut self, key: &str, _: &str) -> Result<()> {
        config_err!("there is no setting lake_workers.{key}")
    }

    fn entries(&self) -> Vec<ConfigEntry> {
        Vec::new()
    }
}
