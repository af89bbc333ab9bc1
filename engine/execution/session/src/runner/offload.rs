//! The cluster that runs the large queries of a program or gateway. Edge.
//!
//! A small query is answered here within milliseconds, also while the masters are away. A large one is planned again for the
//! cluster, and its rows come back as they are read.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::Result;
use lake_engine_operators::python::opened;
use lake_engine_stores::Stores;
use lake_proto::Fault;
use lake_proto::channel::Way;
use lake_proto::pools::Pool;
use parking_lot::Mutex;

use super::cluster::ClusterRunner;
use super::{Application, Masters, QueryRunner, fresh_query_id};
use crate::codec;
use crate::functions::functions;
use crate::planning::physical_plan;
use crate::session::{for_cluster, for_workers, has_same_cores, task_context};

/// Of a statement, for the pages of the masters.
const LABEL_CHARACTERS: usize = 200;

/// A cluster whose workers run large queries. They must reach the tables by the same URLs.
#[derive(Clone)]
pub struct ClusterOptions {
    /// Its masters.
    pub masters: Masters,
    /// Makes the way to workers of what a master sends to a process without a certificate of its own.
    pub certified: fn(&[u8]) -> std::result::Result<Way, Fault>,
    /// What people see on their pages.
    pub name: String,
    /// A query that is expected to read more bytes of tables runs there.
    pub above_bytes: u64,
}

/// The cluster of a warehouse.
pub struct Cluster {
    /// What the masters know this process as.
    pub application: Application,
    /// Where pools are defined, each is an application of its own, with its limit of cores.
    by_pool: Mutex<BTreeMap<String, Arc<Application>>>,
    /// As [`ClusterOptions`] has it.
    pub above_bytes: u64,
    /// The cores that the last query was planned for.
    last_config: Mutex<Option<SessionConfig>>,
}

/// A query as it is planned for the cores that the cluster last had. Mostly it still has them.
pub struct Trial {
    last: Option<SessionConfig>,
    /// For those cores.
    pub plan: Arc<dyn ExecutionPlan>,
}

impl Trial {
    /// Its plan, if `session` would make the same one.
    pub fn plan_for(self, session: &SessionContext) -> Option<Arc<dyn ExecutionPlan>> {
        has_same_cores(self.last?.options(), session.copied_config().options()).then_some(self.plan)
    }
}

impl Cluster {
    /// Registers nothing before the first query.
    pub fn new(options: ClusterOptions, warehouse: String, stores: Arc<Stores>) -> Self {
        let ClusterOptions { masters, name, certified, above_bytes } = options;
        Self {
            application: Application::new(masters, name, warehouse, stores, certified),
            by_pool: Mutex::default(),
            last_config: Mutex::default(),
            above_bytes,
        }
    }

    /// Plans a query for the cores that the cluster last had.
    ///
    /// # Errors
    /// As [`physical_plan`].
    pub async fn trial(&self, session: &SessionContext, query: &LogicalPlan) -> Result<Trial> {
        let last = self.last_config.lock().clone();
        let session =
            last.as_ref().map_or_else(|| for_cluster(session, 1), |last| for_workers(session, last.options()));
        let plan = opened(Box::pin(physical_plan(&session, query)).await?)?;
        Ok(Trial { last, plan })
    }

    /// The cluster as it is now, for one statement of a user in this pool.
    ///
    /// # Errors
    /// As [`Application::runner`].
    pub async fn runner(&self, pool: Option<&Pool>) -> Result<ClusterRunner> {
        let own = pool.map(|pool| self.pool_application(pool));
        let runner = own.as_deref().unwrap_or(&self.application).runner().await?;
        *self.last_config.lock() = Some(runner.session_config());
        Ok(runner)
    }

    /// Ends its applications.
    pub async fn close(&self) {
        self.application.close().await;
        let by_pool = std::mem::take(&mut *self.by_pool.lock());
        for application in by_pool.into_values() {
            application.close().await;
        }
    }

    fn pool_application(&self, pool: &Pool) -> Arc<Application> {
        let create = || Arc::new(self.application.sibling(&pool.name).with_most_cores(pool.max_cores.unwrap_or(0)));
        self.by_pool.lock().entry(pool.name.clone()).or_insert_with(create).clone()
    }
}

/// Whether masters and workers understand the plan. They do not know what a session has of its own, such as the catalogue of
/// PostgreSQL.
///
/// # Errors
/// As [`fresh_query_id`].
pub fn can_travel(plan: &Arc<dyn ExecutionPlan>, session: &SessionContext) -> Result<bool> {
    let codec = codec::codec();
    let Ok(bytes) = codec::encode_plan(plan, codec.as_ref()) else { return Ok(false) };
    let (id, runtime) = (fresh_query_id()?, Arc::new(RuntimeEnv::default()));
    let context = task_context(None, &id, session.copied_config(), &functions(), runtime);
    Ok(codec::decode_plan(&bytes, &context, codec.as_ref()).is_ok())
}

/// The statement on one line, not all of it when it is long.
pub fn label(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(LABEL_CHARACTERS) {
        Some((end, _)) => format!("{}…", line.get(..end).unwrap_or_default()),
        None => line,
    }
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;
    use datafusion::common::ScalarValue;
    use datafusion::logical_expr::{ColumnarValue, ScalarFunctionImplementation, Volatility, create_udf};

    use super::*;

    #[tokio::test]
    async fn a_plan_with_a_function_that_only_this_process_has_does_not_travel() {
        let session = for_cluster(&SessionContext::new(), 2);
        let one: ScalarFunctionImplementation = Arc::new(|_| Ok(ColumnarValue::Scalar(ScalarValue::Int64(Some(1)))));
        session.register_udf(create_udf("ours", vec![DataType::Int64], DataType::Int64, Volatility::Volatile, one));
        for (function, expected) in [("abs", true), ("ours", false)] {
            let frame = session.sql(&format!("SELECT {function}(a) FROM (VALUES (1), (2)) AS t(a)")).await.unwrap();
            let plan = physical_plan(&session, frame.logical_plan()).await.unwrap();
            assert_eq!(can_travel(&plan, &session).unwrap(), expected, "{function}");
        }
    }

    #[test]
    fn a_long_statement_is_cut_between_characters() {
        assert_eq!(label("SELECT 1,\n       2"), "SELECT 1, 2");
        let long = label(&"ü".repeat(LABEL_CHARACTERS + 1));
        assert_eq!((long.chars().count(), long.ends_with("ü…")), (LABEL_CHARACTERS + 1, true));
        assert_eq!(label(&"ü".repeat(LABEL_CHARACTERS)).chars().count(), LABEL_CHARACTERS);
    }
}
