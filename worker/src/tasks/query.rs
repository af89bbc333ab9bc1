//! The session of one query on this worker: settings, stores and functions its tasks share.

use std::collections::BTreeSet;
use std::sync::Arc;

use ballista_core::registry::BallistaFunctionRegistry;
use datafusion::execution::TaskContext;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::prelude::SessionConfig;
use lake_engine_base::memory::QueryPool;
use lake_engine_base::redaction;
use lake_engine_operators::python::Pool;
use lake_engine_session::session::{cluster_config, task_context, with_settings};
use lake_engine_stores::{Guard, Profiles, RetryLimit, Stores};
use lake_proto::places::Places;
use lake_proto::v1::PrepareQuery;
use lake_proto::{ErrorClass, Fault, QueryId};
use parking_lot::{Mutex, MutexGuard};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::broadcasts::Broadcasts;
use super::held::Outputs;
use crate::shuffle::moves::Moves;

/// What all tasks of all queries share.
#[derive(Debug, Clone)]
pub(super) struct Shared {
    pub(super) runtime: Arc<RuntimeEnv>,
    pub(super) functions: Arc<BallistaFunctionRegistry>,
    pub(super) guard: Guard,
    pub(super) python: Option<Pool>,
}

/// A query this worker may run tasks of.
#[derive(Debug)]
pub(super) struct Query {
    pub(super) id: QueryId,
    /// The application it belongs to; for people.
    pub(super) app_id: String,
    /// Whether the errors of its tasks must have no values of rows.
    pub(super) redacts_errors: bool,
    /// Stops all its attempts.
    pub(super) token: CancellationToken,
    /// Its attempts, until each has really ended.
    pub(super) attempts: TaskTracker,
    pub(super) broadcasts: Broadcasts,
    pub(super) moves: Arc<Moves>,
    seen: Mutex<BTreeSet<u64>>,
    /// What its attempts have left here.
    outputs: Mutex<Outputs>,
    session: Result<Session, Fault>,
}

#[derive(Debug)]
struct Session {
    config: SessionConfig,
    shared: Shared,
}

impl Query {
    /// The query as its master describes it. A description that is not valid fails its tasks, not the worker.
    pub(super) fn new(id: QueryId, message: &PrepareQuery, cores: usize, shared: Result<Shared, Fault>) -> Self {
        let denies_functions =
            message.settings.iter().any(|setting| setting.key == lake_proto::pyspark::DENIES_FUNCTIONS);
        let shared = shared.map(|shared| Shared { python: shared.python.filter(|_| !denies_functions), ..shared });
        let session = shared.and_then(|shared| Ok(Session { config: config(message, cores, &shared.guard)?, shared }));
        Self {
            id,
            app_id: message.app_id.clone(),
            redacts_errors: message.settings.iter().any(|setting| setting.key == redaction::SETTING),
            token: CancellationToken::new(),
            attempts: TaskTracker::new(),
            broadcasts: Broadcasts::default(),
            moves: Arc::default(),
            seen: Mutex::default(),
            outputs: Mutex::default(),
            session,
        }
    }

    /// Whether this attempt is launched for the first time. Its files carry its number, so that a second run of it
    /// would write over what others may be reading.
    pub(super) fn is_new(&self, attempt: u64) -> bool {
        self.seen.lock().insert(attempt)
    }

    /// What its attempts have left here, for the next leader.
    pub(super) fn outputs(&self) -> MutexGuard<'_, Outputs> {
        self.outputs.lock()
    }

    /// Where its functions in Python run, if this worker runs any.
    pub(super) fn python(&self) -> Option<Pool> {
        self.session.as_ref().ok()?.shared.python.clone()
    }

    /// The context of one attempt.
    pub(super) fn context(&self, task: String) -> Result<Arc<TaskContext>, Fault> {
        let Session { config, shared } = self.session.as_ref().map_err(Clone::clone)?;
        let memory_pool = QueryPool::over(shared.runtime.memory_pool.clone());
        let runtime = Arc::new(RuntimeEnv { memory_pool, ..shared.runtime.as_ref().clone() });
        let context = task_context(Some(task), &self.id, config.clone(), &shared.functions, runtime);
        Ok(Arc::new(context))
    }

    /// The context of the same attempt, with batches of so many rows.
    pub(super) fn with_batch_size(&self, context: &TaskContext, rows: usize) -> Result<Arc<TaskContext>, Fault> {
        let Session { shared, .. } = self.session.as_ref().map_err(Clone::clone)?;
        let config = context.session_config().clone().with_batch_size(rows);
        Ok(Arc::new(task_context(context.task_id(), &self.id, config, &shared.functions, context.runtime_env())))
    }
}

fn config(message: &PrepareQuery, cores: usize, guard: &Guard) -> Result<SessionConfig, Fault> {
    let profiles: Profiles = if message.profiles.is_empty() {
        Profiles::default()
    } else {
        serde_json::from_slice(&message.profiles).map_err(|error| {
            let message = format!("storage profiles of query {} do not decode: {error}", message.query_id);
            Fault::new(ErrorClass::Internal, "profiles", message)
        })?
    };
    lake_engine_base::java_version::check(&message.settings)?;
    let config = with_settings(cluster_config(cores), &message.settings);
    let places = Places::from_message(message.places.clone());
    let stores = Stores::new(profiles).with_retry_limit(RetryLimit::Short).with_guard(Some(guard)).with_places(places);
    Ok(config.with_extension(Arc::new(stores.with_cluster(&message.cluster_profiles)?)))
}
