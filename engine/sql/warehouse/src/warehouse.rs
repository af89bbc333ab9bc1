//! A warehouse that a process has opened: what all of its clients share. Edge.

mod access;
pub(crate) mod branches;
pub(crate) mod cached_rows;
mod entries;
pub(crate) mod file_columns;
pub(crate) mod materialized;
pub(crate) mod placement;
pub(crate) mod policy;
pub(crate) mod post_commit;
pub(crate) mod program;
pub(crate) mod result_cache;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use chrono::Utc;
use datafusion::execution::memory_pool::MemoryLimit;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::prelude::SessionContext;
use lake_engine_activity::journal::Journal;
use lake_engine_activity::queue::Queue;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::memory::{self, Account, QueryPool, Quota};
use lake_engine_base::query_share::Share;
use lake_engine_base::{EngineError, Result};
use lake_engine_files::with_table_files;
use lake_engine_optimizer::clock_changes;
use lake_engine_session::runner::offload::Cluster;
use lake_engine_session::session::{builder, local_config, runtime, session_in, spark_at};
use lake_engine_sql::overflow;
use lake_engine_stores::{Profiles, RetryLimit, Stores, parse_url};
use lake_engine_tables::catalog::{Metastore, Objects, Outside, Stored, Tables, User};
use lake_engine_tables::isolation::Commits;
use lake_engine_tables::log_audit::LogAudit;
use lake_job::{Language, Pipeline};
use lake_proto::pools::{Pool, Pools, Usage};
use tokio::sync::Mutex;
use url::Url;

use self::branches::OpenBranches;
use self::entries::Listed;
use self::file_columns::scan_with_file;
use self::placement::Fallback;
use self::post_commit::PostCommitLocks;
use self::program::ProgramState;
use self::result_cache::ResultCache;
use crate::{AnswerCounts, ClusterOptions, QueryLimits, SessionPolicy, WarehouseOptions};

/// The tables below one folder, and what queries over them may use.
pub struct Warehouse {
    pub(super) stores: Arc<Stores>,
    pub(super) runtime: Arc<RuntimeEnv>,
    pub(super) cores: usize,
    pub(super) tables: Arc<Tables>,
    pub(super) stored: Stored,
    /// For large queries.
    pub(super) cluster: Arc<OnceLock<Cluster>>,
    limits: Arc<OnceLock<Limits>>,
    result_cache: OnceLock<Arc<ResultCache>>,
    pub(super) journal: Arc<Journal>,
    pub(super) branches: OpenBranches,
    pub(super) beside: PostCommitLocks,
    pub(super) commits: Arc<Commits>,
    pub(super) audit: LogAudit,
    pub(super) program: Arc<ProgramState>,
    fallback: Arc<Fallback>,
    listed: Mutex<Option<Listed>>,
    policy: SessionPolicy,
}

/// What holds where many clients ask.
struct Limits {
    queue: Arc<Queue>,
    /// By pool.
    quotas: BTreeMap<String, Arc<Quota>>,
    longest_pause: Duration,
    /// Of one query.
    memory_bytes: usize,
    /// Of one answer.
    most_rows: u64,
}

impl fmt::Debug for Warehouse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Warehouse({})", self.tables.root())
    }
}

impl Warehouse {
    /// Opens the warehouse. No table is looked at yet.
    ///
    /// # Errors
    /// `not-found` (code `warehouse`) when there is no such folder; those of the store.
    pub async fn open(options: WarehouseOptions) -> Result<Arc<Self>> {
        Box::pin(Self::of(None, options)).await
    }

    /// The same for a job, if there is one, whose warehouse and storage profiles are in the options. Its tables are found wherever
    /// they are.
    ///
    /// # Errors
    /// As [`Self::open`]; `invalid-job` (code `url`) when the place of a table is no URL.
    pub async fn of(job: Option<&Pipeline>, options: WarehouseOptions) -> Result<Arc<Self>> {
        check_folder(&root_url(&options.root)?).await?;
        let warehouse = Self::new(job, options, SessionPolicy::SHARED)?;
        warehouse.tables.check().await?;
        Ok(warehouse)
    }

    /// The same without a request to its store.
    pub(super) fn new(job: Option<&Pipeline>, options: WarehouseOptions, policy: SessionPolicy) -> Result<Arc<Self>> {
        let WarehouseOptions { root, storage, cores, memory_bytes, spill_directory } = options;
        let location = root_url(&root)?;
        let profiles = Profiles { storage, ..Profiles::default() };
        let stores = Arc::new(Stores::new(profiles).with_retry_limit(RetryLimit::Short));
        let runtime = runtime(memory_bytes, &spill_directory)?;
        let tables = Arc::new(match job {
            Some(job) => Tables::of(stores, job)?,
            None => Tables::below(stores, location),
        });
        Ok(Arc::new(Self::over(tables, runtime, cores.max(1), policy)))
    }

    /// How many cores a query may use in this process.
    pub const fn cores(&self) -> usize {
        self.cores
    }

    fn over(tables: Arc<Tables>, runtime: Arc<RuntimeEnv>, cores: usize, policy: SessionPolicy) -> Self {
        Self {
            stores: tables.stores.clone(),
            stored: Stored::new(runtime.clone(), tables.clone()),
            runtime,
            cores,
            tables,
            cluster: Arc::default(),
            limits: Arc::default(),
            result_cache: OnceLock::new(),
            journal: Arc::default(),
            branches: OpenBranches::default(),
            beside: PostCommitLocks::default(),
            commits: Arc::default(),
            audit: LogAudit::default(),
            program: Arc::default(),
            fallback: Arc::default(),
            listed: Mutex::new(None),
            policy,
        }
    }

    /// The same tables through other stores, with the limits and the cluster of this process. It remembers no answers: these are
    /// known by versions of tables, which a branch counts by itself.
    pub(super) fn through(&self, stores: Arc<Stores>) -> Self {
        let (cluster, limits, journal) = (self.cluster.clone(), self.limits.clone(), self.journal.clone());
        let own = Self::over(Arc::new(self.tables.through(stores)), self.runtime.clone(), self.cores, self.policy);
        Self { cluster, limits, journal, program: self.program.clone(), fallback: self.fallback.clone(), ..own }
    }

    /// Has the large queries of sessions that are made from now on run on a cluster, which is asked when the first of them comes.
    /// Only the first call counts.
    pub fn use_cluster(&self, options: ClusterOptions) {
        let root = self.tables.root().to_string();
        self.cluster.get_or_init(|| Cluster::new(options, root, self.stores.clone()));
    }

    /// Has queries wait when many run, and bounds the memory of each. Without it, as many run as are sent. Only the first call
    /// counts.
    pub fn limit(&self, limits: QueryLimits, pools: Pools) {
        let QueryLimits { at_once, longest_wait, longest_pause, memory_bytes, most_rows } = limits;
        let memory = &self.runtime.memory_pool;
        let quotas = pools.iter().map(|pool| (pool.name.clone(), Arc::new(Quota::new(pool, memory.clone())))).collect();
        let queue = Arc::new(Queue::new(at_once, longest_wait, pools));
        self.limits.get_or_init(|| Limits { queue, quotas, longest_pause, memory_bytes, most_rows });
    }

    /// Lets all clients use the Delta tables in these folders, by the names of [`Outside::name`]. Only the first call counts.
    pub fn allow_outside(&self, folders: Outside) {
        self.tables.outside.get_or_init(|| folders);
    }

    /// Lets Delta tables be at any path, for a process that has the rights of its only user.
    pub fn allow_all_locations(&self) {
        self.tables.allow_all_locations();
    }

    /// Has names found in a Hive metastore, too, and new ones entered there. Only the first call counts.
    pub fn use_metastore(&self, metastore: Metastore) {
        self.tables.use_metastore(metastore);
    }

    /// Whether [`Self::use_metastore`] was called.
    pub fn has_metastore(&self) -> bool {
        self.tables.metastore().is_some()
    }

    /// The rules for its sessions.
    pub fn policy(&self) -> SessionPolicy {
        self.policy
    }

    /// Remembers answers that would be the same again, in so many bytes. Only the first call counts.
    pub fn remember_answers(&self, most_bytes: usize) {
        self.result_cache.get_or_init(|| Arc::new(ResultCache::new(most_bytes)));
    }

    /// How remembered answers are used.
    pub fn answer_counts(&self) -> AnswerCounts {
        self.result_cache().map(|cache| cache.counts()).unwrap_or_default()
    }

    /// How many queries run, and how many wait; none where there is no limit.
    pub fn queue_counts(&self) -> (usize, usize) {
        self.queue().map_or((0, 0), |queue| queue.counts())
    }

    /// The same for each pool.
    pub fn pool_usage(&self) -> BTreeMap<String, Usage> {
        let Some(queue) = self.queue() else { return BTreeMap::new() };
        queue.pools().iter().map(|pool| (pool.name.clone(), queue.usage(pool))).collect()
    }

    /// To be called before the process ends. Says to the cluster, if there is one, that no query comes any more, so that those
    /// which run there end. Waits for checkpoints and merges, and until files are gone that only ended sessions needed.
    pub async fn close(&self) {
        if let Some(cluster) = self.cluster.get() {
            cluster.close().await;
        }
        self.stores.cleaned_up().await;
    }

    /// What its tables are opened with.
    pub fn stores(&self) -> &Arc<Stores> {
        &self.stores
    }

    /// The URL of the folder that has the tables.
    pub fn root(&self) -> &str {
        self.tables.root().as_str()
    }

    /// What folders cannot say, such as locations and the comments of schemas, as it is now.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn catalog(&self) -> Result<Arc<Objects>> {
        self.stored.objects().await
    }

    /// The statements of all sessions.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    pub(super) fn result_cache(&self) -> Option<&Arc<ResultCache>> {
        self.result_cache.get()
    }

    pub(super) fn queue(&self) -> Option<&Arc<Queue>> {
        self.limits.get().map(|limits| &limits.queue)
    }

    /// The pool of a user; `None` where no pools are defined.
    pub(super) fn pool(&self, user: &User) -> Option<&Pool> {
        Some(self.queue().filter(|queue| queue.pools().are_configured())?.pool(user).as_ref())
    }

    pub(super) fn quota(&self, user: &User) -> Option<Arc<Quota>> {
        let limits = self.limits.get()?;
        limits.quotas.get(&limits.queue.pool(user).name).cloned()
    }

    /// How long a query waits for its client to read on, if there is a limit.
    pub(super) fn longest_pause(&self) -> Option<Duration> {
        self.limits.get().map(|limits| limits.longest_pause).filter(|pause| !pause.is_zero())
    }

    /// How many rows an answer may have, if there is a limit.
    pub(super) fn most_rows(&self) -> Option<u64> {
        self.limits.get().map(|limits| limits.most_rows).filter(|rows| *rows > 0)
    }

    /// What the statement on this thread runs in: spill space of all, and its part of its pool's memory.
    pub(super) fn share(&self) -> Arc<RuntimeEnv> {
        let Some(limits) = self.limits.get() else { return self.runtime.clone() };
        let whole = Account::current_quota().map_or_else(|| self.runtime.memory_pool.clone(), |quota| quota.memory());
        let bytes = match whole.memory_limit() {
            MemoryLimit::Finite(bytes) => bytes.min(limits.memory_bytes),
            MemoryLimit::Infinite | MemoryLimit::Unknown => limits.memory_bytes,
        };
        let share = Share::new(memory::pool_bytes(bytes), QueryPool::over(whole));
        Arc::new(RuntimeEnv { memory_pool: Arc::new(share), ..self.runtime.as_ref().clone() })
    }

    /// What statements of a language are planned and run in, without tables.
    pub(super) fn context(
        &self,
        language: Language,
        time_zone: Option<&str>,
        mode: EvalMode,
    ) -> Result<SessionContext> {
        let (mut config, runtime, stores) = (local_config(self.cores), self.runtime.clone(), self.stores.clone());
        if self.cluster.get().is_some() {
            // Columns have the same types here and there.
            config = config.set_bool("datafusion.sql_parser.map_string_types_to_utf8view", false);
        }
        match language {
            Language::DataFusion => {
                let config = config.set_str("datafusion.execution.time_zone", time_zone.unwrap_or("UTC"));
                let checked = overflow::checked(builder(config, runtime, stores, Utc::now()));
                Ok(SessionContext::new_with_state(clock_changes::resolved(checked).build()))
            }
            Language::Postgres => session_in(language, time_zone.or(Some("UTC")), config, runtime, stores, Utc::now()),
            Language::Spark => {
                // Each step of a data frame is a query over the one below, and keeps the order of its rows.
                let config = config.set_bool("datafusion.optimizer.enable_round_robin_repartition", false);
                spark_at(mode.configure(config), runtime, stores, Utc::now(), time_zone)
                    .map(|session| with_table_files(session, scan_with_file))
            }
        }
    }

    /// For a statement that removes files, or is asked to look again.
    pub(super) async fn forget_metastore(&self) {
        if let Some(metastore) = self.tables.metastore() {
            metastore.forget().await;
        }
    }
}

/// What `current_user` gives where nobody logs in, as in Spark.
pub(crate) fn system_user() -> String {
    std::env::var("USER").unwrap_or_else(|_| "lake".to_owned())
}

fn root_url(root: &str) -> Result<Url> {
    let location = lake_job::resolve_location(root, &std::env::current_dir()?);
    let location = location.map_err(|expected| EngineError::invalid("warehouse", expected))?;
    parse_url(location.trim_end_matches('/'))
}

/// An object store has no folders: there the first table makes them.
async fn check_folder(location: &Url) -> Result<()> {
    let Some(path) = location.to_file_path().ok().filter(|_| location.scheme() == "file") else { return Ok(()) };
    match tokio::fs::metadata(&path).await {
        Ok(found) if found.is_dir() => Ok(()),
        Ok(_) => Err(EngineError::not_found("warehouse", format!("{} is no folder", path.display()))),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            let message = format!(
                "there is no folder {}: expected the warehouse that jobs write their tables to",
                path.display()
            );
            Err(EngineError::not_found("warehouse", message))
        }
        Err(error) => Err(EngineError::from(error).within(path.display())),
    }
}
