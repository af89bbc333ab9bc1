//! One client's view of a warehouse: its language, settings and temporary views. Edge.

mod audit;
pub(crate) mod authorize;
pub(crate) mod cache;
pub(crate) mod eval_mode;
mod explain;
pub(crate) mod exports;
mod frames;
pub(crate) mod identity;
pub(crate) mod input_files;
pub(crate) mod locks;
pub(crate) mod parts;
mod pinned;
mod queries;
pub(crate) mod rows;
pub(crate) mod search_path;
mod sensitive;
mod settings;
pub(crate) mod temporary;
pub(crate) mod transactions;
pub(crate) mod write_settings;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use datafusion::logical_expr::ScalarUDF;
use datafusion::prelude::SessionContext;
use lake_engine_activity::Caller;
use lake_engine_activity::queue::Place;
use lake_engine_base::Result;
use lake_engine_base::dialect::EvalMode;
use lake_engine_sql::legacy_times::TimeParserPolicy;
use lake_engine_tables::catalog::View;
use lake_job::{Language, TableName};
use parking_lot::Mutex;
use tokio::sync::watch;

pub use self::pinned::PinnedQuery;
use crate::planner::cache::CacheEntry;
use crate::planner::names::{Names, Own, ReaderSettings};
use crate::planner::routines::{LocalVariables, Routines};
use crate::planner::temporary::TemporaryTable;
use crate::planner::transaction::Transaction;
use crate::statement::bound::in_names;
use crate::warehouse::placement::Placer;
use crate::warehouse::{Warehouse, system_user};
use lake_engine_tables::catalog::ResolveOptions;

const CLAMPS_CHANGES: &str = "spark.databricks.delta.changeDataFeed.timestampOutOfRange.enabled";

/// One client's: settings, current schema, temporary views. Sessions share nothing else but the warehouse.
pub struct Session {
    pub(super) warehouse: Arc<Warehouse>,
    pub(crate) login: Arc<Caller>,
    role: Mutex<Option<String>>,
    pub(super) language: Language,
    pub(super) context: SessionContext,
    /// Set when its client expects the answers of Delta Lake.
    delta_answers: OnceLock<()>,
    /// Set when it may make and write tables of plain files.
    pub(super) resolve_options: OnceLock<ResolveOptions>,
    /// Temporary views.
    pub(super) views: Mutex<BTreeMap<TableName, View>>,
    /// Rows of temporary tables.
    pub(super) tables: Mutex<BTreeMap<TableName, TemporaryTable>>,
    /// Queries and views whose rows are kept.
    pub(super) caches: Mutex<BTreeMap<TableName, Arc<CacheEntry>>>,
    /// Functions that its client has made, which its temporary views call, too.
    pub(super) functions: Mutex<BTreeMap<String, Arc<ScalarUDF>>>,
    pub(super) routines: Mutex<Arc<Routines>>,
    /// What was changed since BEGIN.
    transaction: Mutex<Option<Transaction>>,
    /// Of its last statement that had to wait.
    queue_number: watch::Sender<usize>,
    /// The place that its statements share, where one comes after the other.
    pub(crate) shared_place: OnceLock<Mutex<Weak<Place>>>,
    /// The one that the parts of its answers share.
    place_of_parts: Mutex<Weak<Place>>,
    /// Whether workers ran its last query.
    was_on_cluster: AtomicBool,
    /// The last one that its client has not taken.
    pub(super) warning: Arc<Mutex<Option<String>>>,
    exposure: sensitive::Exposure,
    /// What its client has set, by the keys of Spark.
    spark_settings: Mutex<BTreeMap<String, String>>,
}

impl Session {
    pub(super) fn new(warehouse: Arc<Warehouse>, language: Language, caller: Caller) -> Result<Self> {
        let context = warehouse.context(language, None, EvalMode::Ansi)?;
        let (views, tables, transaction) = (Mutex::default(), Mutex::default(), Mutex::default());
        let functions = Mutex::default();
        let (queue_number, shared_place, place_of_parts) = (watch::Sender::new(0), OnceLock::new(), Mutex::default());
        Ok(Self {
            warehouse,
            login: Arc::new(caller),
            role: Mutex::default(),
            language,
            context,
            delta_answers: OnceLock::new(),
            resolve_options: OnceLock::new(),
            views,
            tables,
            caches: Mutex::default(),
            functions,
            routines: Mutex::default(),
            transaction,
            queue_number,
            shared_place,
            place_of_parts,
            was_on_cluster: AtomicBool::new(false),
            warning: Arc::default(),
            exposure: sensitive::Exposure::default(),
            spark_settings: Mutex::default(),
        })
    }

    /// For a client that sends one statement after the other. While it has an answer open that it has not read to the end, its
    /// next queries run in the same place: they would wait for their own client.
    pub fn share_place(&self) {
        self.shared_place.get_or_init(Mutex::default);
    }

    /// For a client of Spark: OPTIMIZE, VACUUM, RESTORE, CLONE and CONVERT give the rows of Delta Lake. They stay commands, whose
    /// [`Prepared::columns`] are none.
    pub fn answer_as_delta(&self) {
        self.delta_answers.get_or_init(|| ());
    }

    pub(super) fn answers_as_delta(&self) -> bool {
        self.delta_answers.get().is_some()
    }

    /// The number of the last statement that has to wait in the queue, as it changes; 0 once it runs.
    pub fn queue_number(&self) -> watch::Receiver<usize> {
        self.queue_number.subscribe()
    }

    /// What a statement that has succeeded warns of. A door asks after each one.
    pub fn take_warning(&self) -> Option<String> {
        self.warning.lock().take()
    }

    /// For doors that register tables and functions of their own, such as `pg_catalog`. Tables of the warehouse are found by
    /// statements, not here.
    pub fn context(&self) -> &SessionContext {
        &self.context
    }

    /// Whether it has a temporary table or view of this name, in any schema.
    pub fn has_temporary(&self, table: &str) -> bool {
        let has_view = self.views.lock().keys().any(|name| name.table == table);
        has_view || self.tables.lock().keys().any(|name| name.table == table)
    }

    /// Adds a function that statements of this session can call.
    pub fn add_function(&self, function: ScalarUDF) {
        self.context.register_udf(function.clone());
        self.functions.lock().insert(function.name().to_owned(), Arc::new(function));
    }

    /// Takes away what [`Self::add_function`] has added.
    pub fn remove_function(&self, name: &str) {
        self.context.deregister_udf(name);
        self.functions.lock().remove(name);
    }

    /// What names mean to a statement that begins now.
    pub(super) async fn names(&self) -> Result<Arc<Names>> {
        Ok(Names::new(self.warehouse.clone(), self.sight().await?, self.caller(), self.own(), self.timestamp()))
    }

    pub(crate) fn placer(&self) -> Placer {
        Placer::new(self.warehouse.clone(), self.login.user.clone(), self.warning.clone())
    }

    pub(super) fn own(&self) -> Own {
        let views = self.views.lock().clone();
        let tables = self.tables.lock().clone();
        let caches = self.caches.lock().clone();
        let time_parser_policy = self.spark_setting(TimeParserPolicy::SETTING);
        let functions = self.functions.lock().clone();
        let state = self.context.state_ref();
        let catalogs = state.read().catalog_list().clone();
        let session_zone = state.read().config_options().execution.time_zone.clone();
        // In Spark a stored view does not follow the zone of its reader.
        let time_zone = session_zone.filter(|_| self.language != Language::Spark);
        let view_schema = self.answers_as_delta().then(|| in_names(&self.schema()).to_owned());
        let clamps_changes = self.has_setting(CLAMPS_CHANGES, "true");
        let map_keys = state.read().config_options().spark.map_key_dedup_policy;
        let reader = ReaderSettings { time_zone, time_parser_policy, clamps_changes, map_keys };
        let (routines, locals) = (self.routines.lock().clone(), LocalVariables::current());
        Own { routines, locals, catalogs, views, tables, caches, functions, view_schema, reader }
    }

    pub(super) fn schema(&self) -> String {
        let state = self.context.state_ref();
        state.read().config_options().catalog.default_schema.clone()
    }
}

impl Warehouse {
    /// A session for one client, whose SQL is in `language`: Spark's of version 2 of jobs, or DataFusion's of version 1, which
    /// is near to that of PostgreSQL. The client may do everything.
    ///
    /// # Errors
    /// `internal` when it cannot be made.
    pub fn session(self: &Arc<Self>, language: Language) -> Result<Session> {
        self.session_of(Caller::local(&system_user()), language)
    }

    /// The same for a client that may do what its user may.
    ///
    /// # Errors
    /// As [`Self::session`].
    pub fn session_of(self: &Arc<Self>, caller: Caller, language: Language) -> Result<Session> {
        Session::new(self.clone(), language, caller)
    }
}
