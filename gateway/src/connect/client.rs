//! A session of a client: its settings, what it has sent, what it runs. Edge.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use arrow::datatypes::SchemaRef;
use bytes::Bytes;
use datafusion::catalog::{MemorySchemaProvider, TableProvider};
use datafusion::common::TableReference;
use datafusion::logical_expr::ScalarUDF;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchReceiverStreamBuilder;
use futures::StreamExt as _;
use lake_engine::EngineError;
use lake_engine::interactive::{Answer, Prepared, Session, User, Warehouse};
use lake_job::{Language, TableName};
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::KeyValue;
use lake_spark_proto::config_request::operation::OpType;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::files::Files;
use super::operation::Operation;
use super::pipelines::{Graph, Stream};
use super::record::{Record, View, has_room, view_words, without_secrets};
use super::records::Stored;
use super::settings::{Settings, TIME_ZONE};
use super::statement::{DEFAULT, GLOBAL, begins_query, root_schema};
use super::tables::{foreign, renamed};
use crate::apart;
use crate::catalog::PUBLIC;
use crate::held::Held;

/// What a client may keep here for its data frames.
const MOST_KEPT_BYTES: usize = 1 << 30;
/// A session without calls stays in memory for so long. Afterwards there is its record.
pub(super) const IDLE: Duration = Duration::from_secs(3_600);
/// The same for one that has more than its record.
const LONG_IDLE: Duration = Duration::from_secs(8 * 3_600);
/// Operations that are remembered as in doubt. Clients send them again at once.
const MOST_IN_DOUBT: usize = 1_000;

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
    session: Held<Session>,
    /// `spark.sql(…)` has a query checked, and the next call asks for its rows.
    checked: Mutex<Option<Checked>>,
    settings: Mutex<Settings>,
    kept: Mutex<BTreeMap<String, Bytes>>,
    /// Temporary views, with the rows of the client that they read.
    views: Mutex<BTreeMap<String, Vec<Lent>>>,
    /// How those of them were made that its record has, the oldest first.
    sources: Mutex<Vec<View>>,
    /// Temporary tables and checkpoints by their names in SQL, with what their user calls them.
    tables: Mutex<BTreeMap<String, String>>,
    /// What was not restored, until the client has learnt it.
    lost: Mutex<Vec<String>>,
    /// Operations that the session may have run before it was restored.
    in_doubt: Mutex<BTreeSet<String>>,
    named_functions: Mutex<BTreeMap<String, Lent>>,
    /// Tables that programs want to be kept in memory.
    cached: Mutex<BTreeSet<String>>,
    /// The same of data frames, by the numbers that the client has for them, each with Spark's `StorageLevel`.
    persisted: Mutex<BTreeMap<i64, Bytes>>,
    /// What the program has said of its pipeline.
    pipeline: Mutex<Option<Graph>>,
    /// Queries of the program that go on, by the ids of their runs.
    streams: Mutex<BTreeMap<String, Stream>>,
    operations: Mutex<BTreeMap<String, Arc<Operation>>>,
    used: Mutex<Instant>,
    /// When the session ends.
    pub(super) ending: CancellationToken,
}

/// The last query whose columns were asked for.
struct Checked {
    text: String,
    /// Of names without one.
    schema: String,
    query: Held<Prepared>,
}

impl Client {
    /// A session that ends with the gateway at the latest.
    ///
    /// # Errors
    /// `internal` when it cannot be made.
    pub(super) fn new(
        warehouse: &Held<Arc<Warehouse>>,
        files: &Arc<Files>,
        user: User,
        stopping: &CancellationToken,
    ) -> Result<Self, EngineError> {
        Ok(Self {
            id: uuid::Uuid::new_v4().to_string(),
            generation: 0,
            stored: AsyncMutex::default(),
            warehouse: warehouse.clone(),
            files: files.clone(),
            session: Held::new(warehouse.session_of(user, Language::Spark)?),
            checked: Mutex::default(),
            settings: Mutex::default(),
            kept: Mutex::default(),
            views: Mutex::default(),
            sources: Mutex::default(),
            tables: Mutex::default(),
            lost: Mutex::default(),
            in_doubt: Mutex::default(),
            named_functions: Mutex::default(),
            cached: Mutex::default(),
            persisted: Mutex::default(),
            pipeline: Mutex::default(),
            streams: Mutex::default(),
            operations: Mutex::default(),
            used: Mutex::new(Instant::now()),
            ending: stopping.child_token(),
        })
    }

    /// For whom its statements run.
    pub(super) fn user(&self) -> User {
        self.session.user().clone()
    }

    pub(super) fn settings(&self) -> MutexGuard<'_, Settings> {
        self.settings.lock()
    }

    /// Reads or changes settings, and with them what the engine goes by.
    ///
    /// # Errors
    /// As [`Settings::answer`]; `invalid-job` (code `time-zone`) when there is no such time zone. Then nothing is changed.
    pub(super) fn configure(&self, operation: OpType) -> Result<Vec<KeyValue>, Fault> {
        let mut settings = self.settings();
        let mut changed = settings.clone();
        let answer = changed.answer(operation)?;
        if let Some(zone) = changed.get(TIME_ZONE).filter(|zone| settings.get(TIME_ZONE) != Some(*zone)) {
            self.session.set_time_zone(zone)?;
        }
        *settings = changed;
        Ok(answer)
    }

    pub(super) fn time_zone(&self) -> String {
        self.settings().get(TIME_ZONE).unwrap_or("UTC").to_owned()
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

    /// The columns of a query. A command has none, and is only checked.
    ///
    /// # Errors
    /// What is wrong with the statement.
    pub(super) async fn columns(&self, text: &str) -> Result<SchemaRef, Fault> {
        let text = self.named(text).await?;
        let schema = self.schema();
        let query = apart::prepare(&self.session, &text).await?;
        let columns = query.columns().clone();
        if !columns.fields().is_empty() && begins_query(&text) {
            *self.checked.lock() = Some(Checked { text: text.into_owned(), schema, query });
        }
        Ok(columns)
    }

    /// A text with names of tables that the engine has.
    ///
    /// # Errors
    /// `invalid-job` for a path where no table can be; those of the store.
    pub(super) async fn named<'a>(&self, text: &'a str) -> Result<Cow<'a, str>, Fault> {
        let foreign = foreign(text);
        if foreign.is_empty() {
            return Ok(Cow::Borrowed(text));
        }
        let has_paths = foreign.iter().any(|name| name.path.is_some());
        let entries = if has_paths { apart::entries(&self.warehouse).await? } else { Arc::default() };
        renamed(text, &foreign, self.warehouse.root(), &entries).map(Cow::Owned)
    }

    /// Runs a statement of the engine.
    ///
    /// # Errors
    /// What is wrong with the statement. What a query meets on its way is in its rows.
    pub(super) async fn run(&self, text: &str) -> Result<Answer, Fault> {
        let text = self.named(text).await?;
        Ok(match Box::pin(self.start(&text)).await? {
            Answer::Rows(rows) if self.files.python.is_some() => Answer::Rows(in_own_task(rows)),
            answer => answer,
        })
    }

    /// A query that was just checked is not checked again. It reads the tables as they are now, as any other.
    async fn start(&self, text: &str) -> Result<Answer, EngineError> {
        if let Some(query) = self.take_checked(text) {
            match apart::run(&self.session, &query, Vec::new()).await {
                Err(error) if error.code() == "columns-changed" => {}
                outcome => return outcome,
            }
        }
        let prepared = apart::prepare(&self.session, text).await?;
        apart::run(&self.session, &prepared, Vec::new()).await
    }

    fn take_checked(&self, text: &str) -> Option<Held<Prepared>> {
        let schema = self.schema();
        let checked = self.checked.lock().take_if(|checked| checked.text == text && checked.schema == schema);
        checked.map(|checked| checked.query)
    }

    /// The rows of a query as a table, which runs it for each scan.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub(super) async fn relation(&self, text: &str) -> Result<Arc<dyn TableProvider>, Fault> {
        let text = self.named(text).await?;
        Ok(apart::relation(&self.session, &text).await?)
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
            let message = "the data frames of this session have more than 1 GiB of rows: write them into a table, and \
                           begin a new session";
            return Err(Fault::new(ErrorClass::Resource, "spark-kept", message));
        }
        kept.insert(name, bytes);
        Ok(())
    }

    /// Makes a table one that queries of this session see, until what is returned is dropped.
    ///
    /// # Errors
    /// `internal` when the session does not take it.
    pub(super) fn lend(&self, name: &str, table: Arc<dyn TableProvider>) -> Result<Lent, EngineError> {
        let name = TableReference::full("datafusion", PUBLIC, name);
        self.session.context().register_table(name.clone(), table)?;
        Ok(Lent { session: self.session.clone(), what: What::Table(name) })
    }

    /// The same in the place of a table of the warehouse.
    ///
    /// # Errors
    /// As [`Self::lend`].
    pub(super) fn lend_as(&self, name: &TableName, table: Arc<dyn TableProvider>) -> Result<Lent, EngineError> {
        let context = self.session.context();
        if let Some(catalog) = context.catalog("datafusion")
            && !name.schema.is_empty()
            && catalog.schema(&name.schema).is_none()
        {
            catalog.register_schema(&name.schema, Arc::new(MemorySchemaProvider::new()))?;
        }
        let schema = if name.schema.is_empty() { PUBLIC } else { name.schema.as_str() };
        let name = TableReference::full("datafusion", schema, name.table.as_str());
        context.register_table(name.clone(), table)?;
        Ok(Lent { session: self.session.clone(), what: What::Table(name) })
    }

    /// Makes a function one that SQL of this session calls, until what is returned is dropped. `calls` ends those that run then.
    pub(super) fn lend_function(&self, function: ScalarUDF, calls: DropGuard) -> Lent {
        let name = function.name().to_owned();
        self.session.add_function(function);
        Lent { session: self.session.clone(), what: What::Function { name, _calls: calls } }
    }

    /// The functions that the client has given names, by these.
    pub(super) fn named_functions(&self) -> MutexGuard<'_, BTreeMap<String, Lent>> {
        self.named_functions.lock()
    }

    /// There is a temporary view now, which reads these rows for as long as it is there.
    pub(super) fn add_view(&self, view: &str, lent: Vec<Lent>) {
        let view = view.to_lowercase();
        self.sources.lock().retain(|source| source.name != view);
        self.views.lock().insert(view, lent);
    }

    /// The view that was just added was made by this statement or plan. The record has it, if there is room.
    pub(super) fn add_source(&self, view: &str, statement: String, plan: Bytes) {
        let source =
            View { name: view.to_lowercase(), schema: self.schema(), time_zone: self.time_zone(), statement, plan };
        let mut sources = self.sources.lock();
        if has_room(&sources, &source) {
            sources.push(source);
        }
    }

    /// Whether there was this temporary view; its rows are gone now.
    pub(super) fn forget_view(&self, view: &str) -> bool {
        let view = view.to_lowercase();
        self.sources.lock().retain(|source| source.name != view);
        self.views.lock().remove(&view).is_some()
    }

    /// Whether there is this temporary view; a global one is named with its schema.
    pub(super) fn has_view(&self, view: &str) -> bool {
        self.views.lock().contains_key(&view.to_lowercase())
    }

    /// The names of the temporary views, without the global ones.
    pub(super) fn views(&self) -> Vec<String> {
        self.views.lock().keys().filter(|view| !is_global(view)).cloned().collect()
    }

    pub(super) fn tables(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.tables.lock()
    }

    pub(super) fn cached(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.cached.lock()
    }

    pub(super) fn persisted(&self) -> MutexGuard<'_, BTreeMap<i64, Bytes>> {
        self.persisted.lock()
    }

    /// The names of all functions.
    pub(super) fn functions(&self) -> BTreeSet<String> {
        let state = self.session.context().state_ref();
        let state = state.read();
        let (scalar, window) = (state.scalar_functions().keys(), state.window_functions().keys());
        let others = state.aggregate_functions().keys().chain(state.higher_order_functions().keys());
        scalar.chain(window).chain(others).cloned().collect()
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
        if is_used { Duration::ZERO } else { self.used.lock().elapsed() }
    }

    /// What is written down of it.
    pub(super) fn record(&self) -> Record {
        let views = self.sources.lock().clone();
        let mut left_out = self.lost.lock().clone();
        let is_left_out = |view: &&String| views.iter().all(|source| source.name != **view);
        left_out.extend(self.views.lock().keys().filter(is_left_out).map(|view| view_words(view)));
        left_out.extend(self.named_functions().keys().map(|function| format!("the function {function}")));
        left_out.extend(self.tables().values().cloned());
        left_out.extend(self.streams().keys().map(|run| format!("the handle of the stream {run} (which goes on)")));
        left_out.sort();
        left_out.dedup();
        let settings = without_secrets(self.settings().own());
        let (schema, time_zone) = (self.schema(), self.engine_zone());
        Record { id: self.id.clone(), generation: self.generation, settings, schema, time_zone, views, left_out }
    }

    /// These things were not restored.
    pub(super) fn lose(&self, lost: Vec<String>) {
        *self.lost.lock() = lost;
    }

    /// What was not restored, once. A query must not run without it: the name of a lost view may be that of a table, too.
    pub(super) fn take_loss(&self) -> Option<Fault> {
        let lost = std::mem::take(&mut *self.lost.lock());
        if lost.is_empty() {
            return None;
        }
        let message = format!(
            "the session goes on after a restart of the gateway or a long pause, but without {}: make again what you need, and \
             repeat this call",
            lost.join(", ")
        );
        Some(Fault::new(ErrorClass::Unavailable, "spark-lost", message))
    }

    /// The client has asked for an operation that is not here, and will send it again.
    pub(super) fn miss(&self, operation: &str) {
        if self.generation == 0 {
            return;
        }
        let mut in_doubt = self.in_doubt.lock();
        if in_doubt.len() >= MOST_IN_DOUBT {
            in_doubt.pop_first();
        }
        in_doubt.insert(operation.to_owned());
    }

    /// Whether the session may have run this operation before it was restored.
    pub(super) fn is_in_doubt(&self, operation: &str) -> bool {
        self.in_doubt.lock().contains(operation)
    }

    /// Ends what lost clients have left, and says whether the session can leave the memory.
    pub(super) fn sweep(&self) -> bool {
        self.operations().retain(|_, operation| {
            let is_abandoned = operation.is_abandoned();
            if is_abandoned {
                operation.stopped.cancel();
            }
            !is_abandoned
        });
        let silence = self.silence();
        silence > LONG_IDLE || (silence > IDLE && self.record().left_out.is_empty() && self.kept().is_empty())
    }
}

/// Global ones are kept with their schema.
fn is_global(view: &str) -> bool {
    view.strip_prefix(GLOBAL).is_some_and(|rest| rest.starts_with('.'))
}

/// Rows that another task makes. A function in Python stops the thread that asks for them, which could not end the query then.
fn in_own_task(mut rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let mut builder = RecordBatchReceiverStreamBuilder::new(rows.schema(), 1);
    let sender = builder.tx();
    builder.spawn(async move {
        while let Some(batch) = rows.next().await {
            if sender.send(batch).await.is_err() {
                break;
            }
        }
        Ok(())
    });
    builder.build()
}

/// Rows of a client as a table of its session, or its function as one of SQL, while this lives.
pub(super) struct Lent {
    session: Held<Session>,
    what: What,
}

enum What {
    Table(TableReference),
    Function { name: String, _calls: DropGuard },
}

impl Drop for Lent {
    fn drop(&mut self) {
        match &self.what {
            What::Table(name) => {
                if let Err(error) = self.session.context().deregister_table(name.clone()) {
                    tracing::warn!("rows of a client stay in memory until its session ends: {error}");
                }
            }
            What::Function { name, .. } => self.session.remove_function(name),
        }
    }
}
