//! OPTIMIZE by the workers of a cluster, to whose masters this process is an application. Edge.

use lake_engine_base::Result;
use lake_engine_session::runner::{Application, Masters};
use lake_engine_session::session::{self, Resources};
use lake_proto::Fault;
use lake_proto::channel::Way;

use super::{OptimizeOptions, Optimized, optimize_by};
use crate::maintain::Warehouse;

/// What the masters' pages call it.
const NAME: &str = "lake table";

/// A cluster whose workers read and write the files. They must reach the tables by the same URLs.
pub struct Cluster {
    /// Its masters.
    pub masters: Masters,
    /// Makes the way to workers of what a master sends to a process without a certificate of its own.
    pub certified: fn(&[u8]) -> Result<Way, Fault>,
    /// Cores that are used at once; 0 = all. The masters give them to this process before they give some to jobs.
    pub most_cores: u32,
}

impl Cluster {
    /// This process as the masters know it. Nothing is sent yet.
    pub(in crate::maintain) fn application(self, warehouse: &Warehouse) -> Application {
        let (root, stores) = (warehouse.tables.root().to_string(), warehouse.tables.stores.clone());
        Application::new(self.masters, NAME.to_owned(), root, stores, self.certified).with_most_cores(self.most_cores)
    }
}

/// As [`super::optimize`], on a cluster. This process plans and commits.
///
/// # Errors
/// As there; `unavailable` when no master leads; `denied` when this process may not run queries there.
pub async fn optimize_on(
    cluster: Cluster,
    warehouse: &Warehouse,
    name: &str,
    options: OptimizeOptions,
    resources: Resources,
) -> Result<Optimized, Fault> {
    let runtime = session::runtime(resources.memory_bytes, &resources.spill_directory)?;
    let application = cluster.application(warehouse);
    let done = match Box::pin(application.runner()).await {
        Ok(runner) => Box::pin(optimize_by(&runner, runtime, warehouse, name, options)).await,
        Err(error) => Err(error.into()),
    };
    application.close().await;
    done
}
