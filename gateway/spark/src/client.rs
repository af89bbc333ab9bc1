//! A session of a client: its settings, what it has sent, what it runs. Edge.
//!
//! `queries` runs its statements, `lent` has its rows and functions in SQL, `views` its temporary views, `restarts` its record,
//! `cache` its cached data frames, `configuration` what follows from its settings.

mod binding;
mod cache;
mod configuration;
mod lent;
mod queries;
mod replaced_functions;
mod restarts;
mod step_cache;
mod views;
mod warnings;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_base::switches::from_spark_settings;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_sql::resolver::builtin_functions;
use lake_engine_warehouse::{Caller, Session, User, Warehouse};
use lake_gateway_base::held::Held;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::Language;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::KeyValue;
use lake_spark_proto::config_request::operation::OpType;
use lake_syntax::FrameSettings;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub(super) use self::cache::{CachedFrame, FrameKey, LocalCheckpoint, PersistedFrame};
pub(super) use self::lent::{Lent, NamedFunction};
use self::queries::Checked;
use self::replaced_functions::ReplacedFunctions;
use self::step_cache::StepCache;
use self::warnings::Warnings;
use super::files::{Files, Listings};
use super::names::{DEFAULT, root_schema};
use super::operation::Operation;
use super::pipelines::{Graph, Stream};
use super::python_function::Function;
use super::record::View;
use super::records::Stored;
use super::settings::{ANSI, MAP_KEYS, Settings, SettingsHistory, TIME_ZONE};
use super::streams::Queries;
use crate::catalog_aliases::CatalogAliases;

/// What a client may keep here for its data frames.
const MOST_KEPT_BYTES: usize = 1 << 30;
/// A session without calls stays in memory for so long. Afterwards there is its record.
pub(super) const IDLE: Duration = Duration::from_secs(3_600);
/// The same for one that has more than its record.
const LONG_IDLE: Duration = Duration::from_secs(8 * 3_600);

/// One client's.
pub(super) struct Client {
    /// By which the client knows that it is still the same session.
    pub(super) id: String,
    /// How often it was restored.
    pub(super) generation: u32,
    /// Locked while its record is read or written.
    pub(super) stored: AsyncMutex<Stored>,
    pub(super) warehouse: Held<Arc<Warehouse>>,
    /// What `spark.read` may open.
    pub(super) files: Arc<Files>,
    pub(super) listings: Listings,
    /// The columns that tables had when they were read, by the client's number of the step.
    pub(super) read_columns: StepCache<i64, Vec<String>>,
    /// The results of `analyze()` of table functions, by that number and a hash of the call.
    pub(super) analyze_results: StepCache<(i64, u64), Arc<serde_json::Value>>,
    pub(super) session: Held<Session>,
    /// `spark.sql(…)` has a query checked, and the next call asks for its rows.
    checked: Mutex<Option<Checked>>,
    settings: Mutex<Settings>,
    pub(super) settings_history: Mutex<SettingsHistory>,
    kept: Mutex<BTreeMap<String, Bytes>>,
    /// Temporary views, with the rows of the client that they read.
    views: Mutex<BTreeMap<String, Vec<Lent>>>,
    /// How those of them were made that its record has, the oldest first.
    pub(super) sources: Mutex<Vec<View>>,
    /// Temporary tables and checkpoints by their names in SQL, with what their user calls them.
    tables: Mutex<BTreeMap<String, String>>,
    /// What was not restored, until the client has learnt it.
    lost: Mutex<Vec<String>>,
    /// Operations that the session may have run and does not know any more, the oldest first.
    in_doubt: Mutex<VecDeque<String>>,
    /// Whether it has given up an operation whose client was away.
    has_abandoned: AtomicBool,
    named_functions: Mutex<BTreeMap<String, NamedFunction>>,
    pub(super) replaced_functions: ReplacedFunctions,
    pub(super) replaced_table_functions: ReplacedFunctions,
    /// Those of `spark.udtf.register`, by their names in lower case.
    pub(super) table_functions: Mutex<BTreeMap<String, Function>>,
    pub(super) persisted: Mutex<BTreeMap<FrameKey, PersistedFrame>>,
    /// By their ids.
    pub(super) local_checkpoints: Mutex<BTreeMap<String, LocalCheckpoint>>,
    /// Those of the data frames that views and checkpoints were made of, by their names in lower case.
    pub(super) partitionings: Mutex<BTreeMap<String, RequestedPartitioning>>,
    /// What the program has said of its pipeline.
    pipeline: Mutex<Option<Graph>>,
    /// Queries of the program that go on, by the ids of their runs.
    streams: Mutex<BTreeMap<String, Stream>>,
    /// Those that run in this process.
    pub(super) queries: Queries,
    /// The data frames of the temporary views of streams, by their names in lower case.
    pub(super) stream_views: Mutex<BTreeMap<String, Bytes>>,
    operations: Mutex<BTreeMap<String, Arc<Operation>>>,
    warnings: Mutex<Warnings>,
    catalog_aliases: Mutex<CatalogAliases>,
    used: Mutex<Instant>,
    /// Whether its last plan came from Spark's client for Python.
    is_python: AtomicBool,
    is_jvm: AtomicBool,
    /// When the session ends.
    pub(super) ending: CancellationToken,
}

impl Client {
    /// A session that ends with the gateway at the latest.
    ///
    /// # Errors
    /// `internal` when it cannot be made.
    pub(super) fn new(
        warehouse: &Held<Arc<Warehouse>>,
        files: &Arc<Files>,
        caller: Caller,
        stopping: &CancellationToken,
    ) -> Result<Self, EngineError> {
        let session = warehouse.session_of(caller, Language::Spark)?;
        session.answer_as_delta();
        if warehouse.policy().has_process_rights {
            session.allow_file_tables(super::files::table_options);
        }
        Ok(Self {
            id: uuid::Uuid::new_v4().to_string(),
            generation: 0,
            stored: AsyncMutex::default(),
            warehouse: warehouse.clone(),
            files: files.clone(),
            listings: Listings::default(),
            read_columns: StepCache::default(),
            analyze_results: StepCache::default(),
            session: Held::new(session),
            checked: Mutex::default(),
            settings: Mutex::new(if warehouse.policy().follows_spark {
                Settings::private()
            } else {
                Settings::default()
            }),
            settings_history: Mutex::default(),
            kept: Mutex::default(),
            views: Mutex::default(),
            sources: Mutex::default(),
            tables: Mutex::default(),
            lost: Mutex::default(),
            in_doubt: Mutex::default(),
            has_abandoned: AtomicBool::new(false),
            named_functions: Mutex::default(),
            replaced_functions: ReplacedFunctions::default(),
            replaced_table_functions: ReplacedFunctions::default(),
            table_functions: Mutex::default(),
            persisted: Mutex::default(),
            local_checkpoints: Mutex::default(),
            partitionings: Mutex::default(),
            pipeline: Mutex::default(),
            streams: Mutex::default(),
            queries: Queries::default(),
            stream_views: Mutex::default(),
            operations: Mutex::default(),
            warnings: Mutex::default(),
            catalog_aliases: Mutex::default(),
            used: Mutex::new(Instant::now()),
            is_python: AtomicBool::new(false),
            is_jvm: AtomicBool::default(),
            ending: stopping.child_token(),
        })
    }

    /// For whom its statements run.
    pub(super) fn user(&self) -> User {
        self.session.user()
    }

    /// Notes how the client names itself, as in `_SPARK_CONNECT_PYTHON spark/4.3.0 os/linux python/3.11.7`, and gives one
    /// of Spark 3 its defaults.
    pub(super) fn set_kind(&self, client_type: &str) {
        self.is_python.store(client_type.starts_with("_SPARK_CONNECT_PYTHON"), Ordering::Relaxed);
        self.is_jvm.store(client_type.starts_with("_SPARK_CONNECT_SCALA"), Ordering::Relaxed);
        let mut settings = self.settings();
        settings.is_before_4_1 |= ["spark/3.", "spark/4.0."].iter().any(|version| client_type.contains(version));
        settings.is_before_4_2 |= settings.is_before_4_1 || client_type.contains("spark/4.1.");
        if !settings.is_spark_3 && client_type.split_whitespace().any(|word| word.starts_with("spark/3.")) {
            let mut changed = settings.clone();
            changed.is_spark_3 = true;
            match self.change_engine(&settings, &changed) {
                Ok(()) => {
                    self.session.set_spark_settings(changed.for_engine());
                    *settings = changed;
                }
                Err(error) => self.warn(format!("ANSI mode stays on for a client of Spark 3: {error}")),
            }
        }
    }

    pub(super) fn is_python(&self) -> bool {
        self.is_python.load(Ordering::Relaxed)
    }

    /// The status of a failure, in the form that this client reads.
    pub(super) fn refusal(&self, fault: &Fault) -> tonic::Status {
        if self.is_jvm.load(Ordering::Relaxed) {
            crate::problem::jvm_refusal(fault)
        } else {
            crate::problem::refusal(fault)
        }
    }

    pub(super) fn settings(&self) -> MutexGuard<'_, Settings> {
        self.settings.lock()
    }

    /// Reads or changes settings, and with them what the engine goes by.
    ///
    /// # Errors
    /// As [`Settings::answer`]; `invalid-job` (code `setting`) for a value that the engine does not take. Then nothing is changed.
    pub(super) fn configure(&self, operation: OpType) -> Result<Vec<KeyValue>, Fault> {
        if let Some(program) = &self.files.program {
            program.configure(&operation)?;
        }
        let mut settings = self.settings();
        let mut changed = settings.clone();
        self.warn_of_settings(&operation);
        let answer = changed.answer(operation)?;
        if let Err(error) = self.change_engine(&settings, &changed) {
            self.change_engine(&changed, &settings)?;
            return Err(Fault { code: "setting".to_owned(), ..Fault::from(error) });
        }
        self.session.set_spark_settings(changed.for_engine());
        if changed.for_frame() != settings.for_frame() {
            self.settings_history.lock().close(settings.for_frame());
        }
        *settings = changed;
        Ok(answer)
    }

    /// Those of a step that is made now.
    pub(super) fn frame_settings(&self) -> FrameSettings {
        self.settings().for_frame()
    }

    /// Whether this step of a data frame was made under other settings than hold now.
    pub(super) fn has_earlier_settings(&self, plan_id: i64) -> bool {
        let current = self.frame_settings();
        self.settings_history.lock().find(plan_id).is_some_and(|own| *own != current)
    }

    /// Gives the engine those of its settings that differ.
    fn change_engine(&self, old: &Settings, new: &Settings) -> Result<(), EngineError> {
        let ansi = new.get(ANSI).unwrap_or("true");
        let invalid = |_| {
            EngineError::invalid(ErrorCode::SqlPlan, format!("'{ansi}' is no value of {ANSI}: write true or false"))
        };
        let is_ansi = ansi.trim().to_ascii_lowercase().parse::<bool>().map_err(invalid)?;
        self.session.set_switches(&from_spark_settings(new.own()))?;
        if let Some(policy) = new.get(MAP_KEYS).filter(|policy| old.get(MAP_KEYS) != Some(*policy)) {
            self.session.set_map_key_policy(policy)?;
        }
        if let Some(zone) = new.get(TIME_ZONE).filter(|zone| old.get(TIME_ZONE) != Some(*zone)) {
            self.session.set_time_zone(zone)?;
        }
        if is_ansi != self.is_ansi() {
            self.set_engine_ansi(is_ansi)?;
        }
        Ok(())
    }

    pub(super) fn time_zone(&self) -> String {
        self.settings().get(TIME_ZONE).unwrap_or("UTC").to_owned()
    }

    /// The zone in which Python functions get and give times: that of the program's host. Only `lake_spark` says it.
    pub(super) fn host_time_zone(&self) -> String {
        let zone = self.settings().get("spark.lake.hostTimeZone").map(str::to_owned);
        zone.unwrap_or_else(|| self.time_zone())
    }

    /// The zone that Spark's JVM would have, in which JDBC reads and writes times.
    pub(super) fn jvm_time_zone(&self) -> String {
        let zone = self.settings().get("spark.lake.jvmTimeZone").map(str::to_owned);
        zone.unwrap_or_else(|| self.host_time_zone())
    }

    /// The time zone that the engine goes by.
    fn engine_zone(&self) -> String {
        let state = self.session.context().state_ref();
        let zone = state.read().config_options().execution.time_zone.clone();
        zone.unwrap_or_else(|| self.time_zone())
    }

    /// As `SET TIME ZONE` does it.
    ///
    /// # Errors
    /// `invalid-job` (code `time-zone`) when there is no such time zone.
    pub(super) fn set_engine_zone(&self, zone: &str) -> Result<(), Fault> {
        if zone != self.engine_zone() {
            self.session.set_time_zone(zone)?;
        }
        Ok(())
    }

    /// Whether the engine is in ANSI mode.
    pub(super) fn is_ansi(&self) -> bool {
        self.session.eval_mode() == EvalMode::Ansi
    }

    /// Changes the mode of the engine, and not the setting.
    pub(super) fn set_engine_ansi(&self, is_enabled: bool) -> Result<(), EngineError> {
        // Its columns may have other types now.
        *self.checked.lock() = None;
        self.session.set_ansi(is_enabled)
    }

    /// The schema of names without one, as Spark calls it.
    pub(super) fn schema(&self) -> String {
        let state = self.session.context().state_ref();
        let schema = state.read().config_options().catalog.default_schema.clone();
        if root_schema(&schema).is_empty() { DEFAULT.to_owned() } else { schema }
    }

    /// # Errors
    /// `invalid-job` for no name.
    pub(super) fn set_schema(&self, schema: &str) -> Result<(), Fault> {
        let schema = if root_schema(schema).is_empty() { PUBLIC } else { schema };
        Ok(self.session.set_schema(schema)?)
    }

    /// What the client has sent for its data frames, by name.
    pub(super) fn kept(&self) -> BTreeMap<String, Bytes> {
        self.kept.lock().clone()
    }

    /// # Errors
    /// `resource` (code `spark-kept`) when the client keeps too much already.
    pub(super) fn keep(&self, name: String, bytes: Bytes) -> Result<(), Fault> {
        let mut kept = self.kept.lock();
        if kept.values().map(Bytes::len).sum::<usize>() + bytes.len() > MOST_KEPT_BYTES {
            let message = "the DataFrames of this session have more than 1 GiB of rows: write them into a table, and \
                           begin a new session";
            return Err(Fault::new(ErrorClass::Resource, "spark-kept", message));
        }
        kept.insert(name, bytes);
        Ok(())
    }

    /// The functions that the client has given names, by these.
    pub(super) fn named_functions(&self) -> MutexGuard<'_, BTreeMap<String, NamedFunction>> {
        self.named_functions.lock()
    }

    pub(super) fn tables(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.tables.lock()
    }

    /// The names that `SHOW FUNCTIONS` gives for a schema, or for the current one.
    pub(super) async fn functions(&self, schema: Option<String>) -> Result<BTreeSet<String>, EngineError> {
        let mut names = Box::pin(self.session.user_functions(schema.as_slice())).await?;
        names.extend(self.session.system_functions());
        Ok(names)
    }

    /// Whether a call of this name, in lower case, means a function that is not written in SQL.
    pub(super) fn is_reserved_function(&self, name: &str) -> bool {
        let state = self.session.context().state_ref();
        let state = state.read();
        let names = builtin_functions(&state);
        names.iter().chain(state.scalar_functions().keys()).any(|known| known.to_lowercase() == name)
    }

    pub(super) fn is_aggregate(&self, function: &str) -> bool {
        self.session.context().state_ref().read().aggregate_functions().contains_key(function)
    }

    pub(super) fn pipeline(&self) -> MutexGuard<'_, Option<Graph>> {
        self.pipeline.lock()
    }

    pub(super) fn streams(&self) -> MutexGuard<'_, BTreeMap<String, Stream>> {
        self.streams.lock()
    }

    pub(super) fn operations(&self) -> MutexGuard<'_, BTreeMap<String, Arc<Operation>>> {
        self.operations.lock()
    }

    pub(super) fn touch(&self) {
        *self.used.lock() = Instant::now();
    }

    /// For how long it has not been used. A query that runs is a use.
    pub(super) fn silence(&self) -> Duration {
        let is_used = self.operations().values().any(|operation| operation.is_running());
        let is_used = is_used || self.queries.has_active();
        if is_used { Duration::ZERO } else { self.used.lock().elapsed() }
    }

    /// Ends what lost clients have left, and says whether the session can leave the memory.
    pub(super) fn sweep(&self, now: Instant) -> bool {
        self.operations().retain(|_, operation| {
            let is_abandoned = operation.is_abandoned(now);
            if is_abandoned {
                self.has_abandoned.store(true, Ordering::Relaxed);
                self.mark_in_doubt(&operation.id);
                operation.stopped.cancel();
            }
            !is_abandoned
        });
        let silence = self.silence();
        silence > LONG_IDLE || (silence > IDLE && self.record().left_out.is_empty() && self.kept().is_empty())
    }
}
