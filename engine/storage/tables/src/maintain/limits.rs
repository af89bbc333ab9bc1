//! What queries over the versions of a table may use, and where they run. Edge: makes the folder that they spill to, and
//! calls masters.

use std::fmt;
use std::sync::Arc;

use datafusion::execution::SendableRecordBatchStream;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::Result;
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::runner::{Application, Query, QueryRunner, fresh_query_id};
use lake_engine_session::session::{Resources, for_cluster, runtime};

use super::{Cluster, Warehouse};

/// Cores, memory, and a folder for what does not fit.
#[derive(Debug, Clone)]
pub enum Limits {
    /// For these queries alone.
    Own(Resources),
    /// What the other queries of the process use, too.
    Shared {
        /// Cores.
        cores: usize,
        /// The rest.
        runtime: Arc<RuntimeEnv>,
    },
    /// The workers of a cluster run the queries.
    Cluster(Workers),
}

/// A cluster, and what this process plans for it with.
#[derive(Clone)]
pub struct Workers {
    application: Arc<Application>,
    resources: Resources,
}

impl fmt::Debug for Workers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Workers({:?})", self.resources)
    }
}

impl Limits {
    /// For queries that run on a cluster. Its masters hear of this process with the first one, and of its end by [`Self::close`].
    pub fn on(cluster: Cluster, warehouse: &Warehouse, resources: Resources) -> Self {
        Self::Cluster(Workers { application: Arc::new(cluster.application(warehouse)), resources })
    }

    /// Ends the application that the masters of a cluster have for these queries.
    pub async fn close(&self) {
        if let Self::Cluster(workers) = self {
            Box::pin(workers.application.close()).await;
        }
    }

    /// The rows of a query, in its order. The pages of masters call it by `label`.
    ///
    /// # Errors
    /// Those of the query; `unavailable` when no master leads; `denied` when this process may not run queries there.
    pub(super) async fn rows(&self, frame: DataFrame, label: String) -> Result<SendableRecordBatchStream> {
        let Self::Cluster(workers) = self else { return Ok(Box::pin(frame.execute_stream()).await?) };
        let runner = Box::pin(workers.application.runner()).await?;
        let (state, query) = frame.into_parts();
        let session = for_cluster(&SessionContext::new_with_state(state), runner.cores());
        let plan = Box::pin(physical_plan(&session, &query)).await?;
        let (estimated_scan_bytes, config) = (estimated_scan_bytes(&plan), session.copied_config());
        let query = Query { id: fresh_query_id()?, label, plan, config, estimated_scan_bytes };
        runner.stream(query).await
    }

    pub(super) fn cores(&self) -> usize {
        match self {
            Self::Own(resources) | Self::Cluster(Workers { resources, .. }) => resources.cores,
            Self::Shared { cores, .. } => *cores,
        }
    }

    /// # Errors
    /// That of the folder.
    pub(super) fn runtime(&self) -> Result<Arc<RuntimeEnv>> {
        match self {
            Self::Own(resources) | Self::Cluster(Workers { resources, .. }) => {
                runtime(resources.memory_bytes, &resources.spill_directory)
            }
            Self::Shared { runtime, .. } => Ok(runtime.clone()),
        }
    }
}
