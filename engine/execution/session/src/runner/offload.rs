//! Which queries run on the workers of a cluster, and how they get there. Edge.
//!
//! A small query is answered here within milliseconds, also while the masters are away. A large one is planned again for the
//! cluster, and its rows come back as they are read.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::Result;
use lake_engine_delta::DeltaFilesScanExec;
use lake_engine_operators::python::{Need, is_refusal, need, opened};
use lake_engine_stores::Stores;
use lake_proto::channel::Way;
use lake_proto::pools::Pool;
use lake_proto::{ErrorClass, Fault, quantity};
use parking_lot::Mutex;

use super::{Application, Masters, Query, QueryRunner, fresh_query_id};
use crate::codec;
use crate::functions::functions;
use crate::planning::{estimated_scan_bytes, physical_plan};
use crate::security_barrier::has_barrier;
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
    session: SessionContext,
    /// For those cores.
    pub plan: Arc<dyn ExecutionPlan>,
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
        Ok(Trial { last, session, plan })
    }

    /// The rows of a query that reads more than this process is to read; `None` when it is to run here. One with
    /// functions in Python runs here whenever the workers cannot run it.
    ///
    /// # Errors
    /// `unavailable` when no master or no worker is there for it; what goes wrong in its tasks.
    pub async fn rows(
        &self,
        pool: Option<&Pool>,
        session: &SessionContext,
        query: &LogicalPlan,
        (plan, trial): (&Arc<dyn ExecutionPlan>, Option<Trial>),
        text: &str,
    ) -> Result<Option<SendableRecordBatchStream>> {
        let read = table_bytes(&opened(plan.clone())?);
        if read <= self.above_bytes {
            return Ok(None);
        }
        // What must stay here has its answer without masters, too.
        let Trial { last, session: trial, plan: tried } = match trial {
            Some(trial) => trial,
            None => Box::pin(self.trial(session, query)).await?,
        };
        let needed = need(&tried)?;
        if needed == Need::Gateway || !can_travel(&tried, &trial)? {
            tracing::debug!("a large query runs here, because it has functions or tables of this process");
            return Ok(None);
        }
        let own = pool.map(|pool| self.pool_application(pool));
        let runner = match own.as_deref().unwrap_or(&self.application).runner().await {
            Ok(runner) if needed == Need::Python && !runner.has_python() => {
                return Ok(stays("the cluster has no workers, or one without --python"));
            }
            Ok(runner) => runner,
            Err(error) if needed == Need::Python && error.class() == ErrorClass::Unavailable => {
                return Ok(stays(&error.to_string()));
            }
            Err(error) => {
                let (read, limit) = (quantity::bytes(read), quantity::bytes(self.above_bytes));
                // Its size says which files of a closed table the conditions have left.
                let read = if has_barrier(plan) { "much".to_owned() } else { read };
                let why = format!("the query reads {read}, and what reads more than {limit} runs on the cluster");
                return Err(error.within(why));
            }
        };
        let config = self.last_config.lock().insert(runner.session_config()).clone();
        let session = for_workers(session, config.options());
        let plan = match last.filter(|last| has_same_cores(last.options(), config.options())) {
            Some(_) => tried,
            None => opened(Box::pin(physical_plan(&session, query)).await?)?,
        };
        // Only a plan for several cores has shuffles.
        if needed == Need::Python && need(&plan)? == Need::Gateway {
            return Ok(stays("a function is among the keys of a shuffle"));
        }
        let estimated_scan_bytes = estimated_scan_bytes(&plan);
        let (id, config) = (fresh_query_id()?, session.copied_config());
        let query = Query { id, label: label(text), plan, config, estimated_scan_bytes };
        // No row comes before all tasks have ended.
        match runner.stream(query).await {
            Err(error) if is_refusal(&error) => Ok(stays(&error.to_string())),
            rows => rows.map(Some),
        }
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

fn stays(why: &str) -> Option<SendableRecordBatchStream> {
    tracing::info!(why, "a large query with functions in Python runs in this process");
    None
}

/// Bytes of tables that a plan is expected to read, after files were left out. Unknown sizes count as large.
fn table_bytes(plan: &Arc<dyn ExecutionPlan>) -> u64 {
    if plan.downcast_ref::<DeltaFilesScanExec>().is_some() {
        return estimated_scan_bytes(plan);
    }
    plan.children().into_iter().map(table_bytes).fold(0, u64::saturating_add)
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
