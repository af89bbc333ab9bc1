//! One client's view of a warehouse: its language, settings and temporary views. Edge.

mod audit;
mod explain;
mod frames;
mod pinned;
mod queries;
mod sensitive;
mod settings;

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, Weak};

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, Schema, SchemaRef};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{ExplainOption, LogicalPlan, ScalarUDF};
use datafusion::physical_plan::memory::MemoryStream;
use datafusion::prelude::SessionContext;
use lake_engine_activity::Caller;
use lake_engine_activity::journal::Watch;
use lake_engine_activity::queue::{Place, Size};
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::memory::Account;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::CONFLICT;
use lake_engine_delta::transaction::publication::RACE;
use lake_engine_session::{planning, unread};
use lake_engine_sql::legacy_times::POLICY;
use lake_engine_sql::rounding::rounded;
use lake_engine_tables::catalog::{User, View};
use lake_job::{Language, TableName};
use parking_lot::Mutex;
use tokio::sync::watch;

pub use self::frames::TreeStatement;
pub use self::pinned::PinnedQuery;
use super::cache::CacheEntry;
use super::column_metadata::{annotated, with_declared_types};
use super::commands::done;
use super::file_tables::ResolveOptions;
use super::names::{Names, Own, ReaderSettings};
use super::routines::{LocalVariables, Routines};
use super::rows::check_columns;
use super::statement::{Asked, PUBLIC, Reading};
use super::temporary::TemporaryTable;
use super::transaction::Transaction;
use super::view::{Planned, as_stored};
use super::warehouse::Warehouse;
use super::{Answer, Prepared, Upkeep, postgres, shown, writes};

const CLAMPS_CHANGES: &str = "spark.databricks.delta.changeDataFeed.timestampOutOfRange.enabled";

/// One client's: settings, current schema, temporary views. Sessions share nothing else but the warehouse.
pub struct Session {
    pub(super) warehouse: Arc<Warehouse>,
    pub(super) caller: Arc<Caller>,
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
    pub(super) transaction: Mutex<Option<Transaction>>,
    /// Of its last statement that had to wait.
    pub(super) queue_number: watch::Sender<usize>,
    /// The place that its statements share, where one comes after the other.
    pub(super) shared_place: OnceLock<Mutex<Weak<Place>>>,
    /// The one that the parts of its answers share.
    pub(super) place_of_parts: Mutex<Weak<Place>>,
    /// Whether workers ran its last query.
    pub(super) was_on_cluster: AtomicBool,
    /// The last one that its client has not taken.
    pub(super) warning: Mutex<Option<String>>,
    pub(super) exposure: sensitive::Exposure,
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
            caller: Arc::new(caller),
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
            warning: Mutex::default(),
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

    /// For whom its statements run.
    pub fn user(&self) -> &User {
        &self.caller.user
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

    /// Exactly one statement, planned over the tables as they are now.
    ///
    /// # Errors
    /// What is wrong with it; the message begins with the place where that is known, see [`super::place`].
    pub async fn prepare(&self, text: &str) -> Result<Prepared> {
        if self.language == Language::Postgres {
            return Box::pin(self.prepare_postgres(self.parse_postgres(text)?, &[], &[])).await;
        }
        let text = &*self.expand_identifiers(text)?;
        if let Some(asked) = self.parse_function_statement(text)? {
            return self.prepare_asked(asked, text).await;
        }
        let mut asked = self.parse(text, &self.schema())?;
        self.find_altered_view(&mut asked);
        self.name_as_written(&mut asked, text);
        self.prepare_asked(asked, text).await
    }

    /// Names without a schema are in this one.
    pub(super) fn parse(&self, text: &str, schema: &str) -> Result<Asked> {
        match self.parse_upkeep(text, schema)? {
            Some(asked) => Ok(asked),
            None => Reading { language: self.language, schema }.parse(text),
        }
    }

    async fn plan_asked(&self, asked: Arc<Asked>, text: &str) -> Result<Prepared> {
        let planned = match (&*asked, asked.query()) {
            (Asked::Rework(change), _) => Some(Account::current().scope(Box::pin(self.found(change))).await?.planned),
            (_, Some(query)) => Some(Account::current().scope(Box::pin(self.plan_statement(&asked, query))).await?),
            (_, None) => None,
        };
        let parameters = match &planned {
            Some(planned) if self.language == Language::Postgres => postgres::parameters::inferred(&planned.plan)?,
            Some(planned) => Box::pin(self.parameter_types(&asked, &planned.plan)).await?,
            None => Vec::new(),
        };
        let columns = match (&*asked, &planned) {
            (Asked::Rows(_), Some(planned)) if self.language == Language::Spark => {
                annotated(columns(planned, &parameters)?.as_ref(), &planned.plan, &[])
            }
            (Asked::Rows(_), Some(planned)) => columns(planned, &parameters)?,
            (Asked::Explanation { .. }, _) => LogicalPlan::explain_schema(),
            (Asked::Tables { .. } | Asked::Views { .. }, _) => shown::texts(shown::TABLES),
            (Asked::Definition(_), _) => shown::texts(shown::DEFINITION),
            (Asked::Schemas, _) => shown::texts(shown::SCHEMAS),
            (Asked::Columns(_) | Asked::QueryColumns(_), _) => shown::texts(shown::COLUMNS),
            (Asked::History { .. }, _) => shown::history_columns(),
            (Asked::Detail(_), _) => shown::detail_columns(),
            (Asked::Upkeep(Upkeep { is_dry_run: true, .. }), _) if !self.answers_as_delta() => {
                shown::texts(shown::TRIAL)
            }
            _ => Arc::new(Schema::empty()),
        };
        let is_checked = matches!(*asked, Asked::Rows(_));
        let fingerprint = planned.as_ref().filter(|_| is_checked).map(fingerprint);
        Ok(Prepared { asked, text: text.into(), columns, parameters, fingerprint, part: None })
    }

    /// Runs it over the tables as they are now. Dropping the answer's stream cancels the query and frees everything.
    ///
    /// # Errors
    /// What is wrong with the statement by now; `denied` (code `no-right`) when its user may not run it; those of the store. What
    /// a query meets on its way is in its stream.
    pub async fn run(&self, prepared: &Prepared, parameters: Vec<ScalarValue>) -> Result<Answer> {
        let running = self.warehouse.journal.begin(self.event(&prepared.asked, &prepared.text));
        let watch = running.watch();
        let changed = Box::pin(self.changed_location(&prepared.asked)).await;
        let account = Account::open().with_quota(self.warehouse.quota(&self.caller.user));
        let start = account.scope(Box::pin(self.redacting(Box::pin(self.start(prepared, parameters, &watch)))));
        // The rows of other statements report a commit, which a kill must not turn into a failure.
        let is_query = matches!(*prepared.asked, Asked::Rows(_) | Asked::Explanation { .. });
        let answer = running.answer(start).await;
        self.end_statement();
        let answer = match answer? {
            Answer::Rows(rows) if is_query => Answer::Rows(account.stream(rows)),
            answer => answer,
        };
        self.invalidate_caches(&prepared.asked, changed.as_deref());
        Ok(match (answer, self.warehouse.longest_pause()) {
            (Answer::Rows(rows), Some(longest_pause)) => Answer::Rows(unread::limited(rows, longest_pause)),
            (answer, _) => answer,
        })
    }

    async fn start(&self, prepared: &Prepared, parameters: Vec<ScalarValue>, watch: &Watch) -> Result<Answer> {
        let (expected, found) = (prepared.parameters.len(), parameters.len());
        if expected != found {
            let message = format!("the statement has {expected} parameters, and there are {found} values");
            return Err(EngineError::invalid("parameters", message));
        }
        let bound;
        let (prepared, parameters) = if self.language == Language::Postgres && expected > 0 {
            let asked = Arc::new(postgres::parameters::bind(&prepared.asked, &prepared.parameters, &parameters)?);
            bound = Prepared { asked, ..prepared.clone() };
            (&bound, Vec::new())
        } else {
            (prepared, parameters)
        };
        Box::pin(self.permit(&prepared.asked)).await?;
        if prepared.asked.is_work() || (prepared.asked.query().is_some() && self.has_pending_cache()) {
            self.take_place(watch, Size::Large, self.shared_place.get()).await?;
        }
        let _held = Box::pin(self.hold(&prepared.asked)).await?;
        if let Asked::Rework(change) = prepared.asked.as_ref() {
            return Box::pin(self.rework(change, &parameters)).await;
        }
        if let Asked::Write { name, query, write } = prepared.asked.as_ref() {
            return Box::pin(self.save_rows(&prepared.asked, name, query, write)).await;
        }
        let is_write = matches!(*prepared.asked, Asked::MoreRows { .. } | Asked::NewTable { .. });
        let mut attempt = 0;
        loop {
            attempt += 1;
            match Box::pin(self.plan_and_run(prepared, parameters.clone(), watch)).await {
                Err(error)
                    if (error.code() == RACE || (is_write && error.code() == CONFLICT))
                        && attempt < writes::ATTEMPTS => {}
                answer => return answer,
            }
        }
    }

    async fn plan_and_run(&self, prepared: &Prepared, parameters: Vec<ScalarValue>, watch: &Watch) -> Result<Answer> {
        let planned = match prepared.asked.query() {
            Some(query) => {
                let mut planned = Box::pin(self.plan_statement(&prepared.asked, query)).await?;
                if !parameters.is_empty() {
                    if prepared.fingerprint.is_some_and(|before| before != fingerprint(&planned)) {
                        // Before the values are in it, because these may give its columns other types.
                        let now = columns(&planned, &prepared.parameters)?;
                        check_columns(&prepared.columns, &now)?;
                    }
                    // Only its value says whether a parameter has a fraction.
                    planned.plan = rounded(planned.plan.with_param_values(parameters)?, &planned.context.state())?;
                }
                Some(planned)
            }
            None => None,
        };
        let is_bound = self.language == Language::Postgres && !prepared.parameters.is_empty();
        match planned {
            Some(planned) if prepared.is_query() => {
                if is_bound {
                    postgres::parameters::check_columns(&prepared.columns, planned.plan.schema().as_arrow())?;
                }
                Ok(match Box::pin(self.rows(prepared, &planned, watch)).await? {
                    Answer::Rows(rows) if is_bound => {
                        Answer::Rows(postgres::parameters::as_prepared(rows, &prepared.columns))
                    }
                    Answer::Rows(rows) => Answer::Rows(with_declared_types(rows, &prepared.columns)),
                    other => other,
                })
            }
            Some(planned) => Box::pin(self.run_planned(&prepared.asked, planned)).await,
            None => Box::pin(self.run_command(&prepared.asked)).await,
        }
    }

    async fn run_planned(&self, asked: &Asked, mut planned: Planned) -> Result<Answer> {
        if matches!(asked, Asked::QueryColumns(_) | Asked::NewTable { .. } | Asked::Alter { .. }) {
            planned.plan = as_stored(planned.plan, self.language)?;
        }
        match asked {
            Asked::Explanation { verbose, analyze, format, .. } => {
                let options = ExplainOption::default().with_verbose(*verbose).with_analyze(*analyze);
                Box::pin(self.explain(planned, options.with_format(format.clone()))).await
            }
            Asked::QueryColumns(_) => {
                stream(shown::columns(planning::columns(&planned.context, &planned.plan)?.as_ref())?)
            }
            Asked::NewView { name, query, clauses, otherwise, .. } if clauses.is_materialized => {
                Box::pin(self.create_materialized(name, query, planned, clauses, *otherwise)).await
            }
            Asked::NewView { name, query, clauses, otherwise, is_temporary, .. } => {
                if !is_temporary {
                    Box::pin(self.check_stored_query(query)).await?;
                }
                Box::pin(self.check_replacement(asked, &planned.plan)).await?;
                let view = self.define_view(planned, clauses, *is_temporary)?;
                match is_temporary {
                    true => self.make_temporary_view(name, view, *otherwise),
                    false => Box::pin(self.make_view(name, view, clauses, *otherwise)).await,
                }
            }
            Asked::NewTable { name, query, clauses, otherwise, is_temporary, command } => {
                if !self.answers_as_delta() && self.language != Language::Postgres {
                    writes::check_names(query, &clauses.unnamed, name, &planned.plan)?;
                }
                if !clauses.ignored.is_empty() {
                    *self.warning.lock() =
                        Some(format!("{} has no effect on a Delta table: leave it out", clauses.ignored.join(", ")));
                }
                match is_temporary {
                    true => Box::pin(self.make_temporary_table(name, planned, clauses, *otherwise, command)).await,
                    false => Box::pin(self.make_table(name, planned, clauses, *otherwise, command)).await,
                }
            }
            Asked::Alter { name, alteration, otherwise, .. } => {
                let added = planning::columns(&planned.context, &planned.plan)?;
                Box::pin(self.alter(name, alteration, &added, *otherwise)).await
            }
            Asked::MoreRows { insert, .. } => Box::pin(self.insert(insert, planned)).await,
            _ => Err(EngineError::internal("a command was planned")),
        }
    }

    async fn run_command(&self, asked: &Asked) -> Result<Answer> {
        let batch = match asked {
            Asked::Tables { schema } => shown::tables(&self.entries().await?, schema.as_deref().map(in_names))?,
            Asked::Views { schema } => shown::views(&self.entries().await?, schema.as_deref().map(in_names))?,
            Asked::Definition(name) => Box::pin(self.definition(name)).await?,
            Asked::Detail(name) => Box::pin(self.detail(name)).await?,
            Asked::Schemas => shown::schemas(&self.warehouse.schemas().await?)?,
            Asked::Columns(name) => {
                let names = self.names().await?;
                let Some(table) = names.find(name).await? else { return Err(self.no_table(name).await) };
                shown::columns(&table.schema())?
            }
            Asked::History { table, most } => self.history(table, *most).await?,
            Asked::Delta(command) => return Box::pin(self.run_delta_command(command)).await,
            Asked::Upkeep(upkeep) if self.answers_as_delta() => Box::pin(self.maintain_as_delta(upkeep)).await?,
            Asked::Upkeep(upkeep) => {
                let words = Box::pin(self.keep_in_order(upkeep)).await?;
                if !upkeep.is_dry_run {
                    return Ok(done(words.trim_end()));
                }
                shown::trial(&words)?
            }
            Asked::MultiInsert(inserts) => return Box::pin(self.insert_all(inserts)).await,
            Asked::Function(statement, text) => return Box::pin(self.run_function_statement(statement, text)).await,
            Asked::Relations(command) => return Box::pin(self.run_relation_command(command)).await,
            Asked::Truncate(name) => return Box::pin(self.truncate(name)).await,
            Asked::DropTable { name, otherwise, is_purge } => {
                return Box::pin(self.drop_table(name, *otherwise, *is_purge)).await;
            }
            Asked::Rename { from, to, is_temporary: true, .. } => return self.rename_temporary_view(from, to),
            Asked::Rename { from, to, otherwise, .. } => return Box::pin(self.rename(from, to, *otherwise)).await,
            Asked::Alter { name, alteration, otherwise, .. } => {
                return Box::pin(self.alter(name, alteration, &Schema::empty(), *otherwise)).await;
            }
            Asked::Register { name, clauses, otherwise } => {
                return Box::pin(self.register_table(name, clauses, *otherwise)).await;
            }
            Asked::NewSchema(schema) => return Box::pin(self.create_schema(schema)).await,
            Asked::Refresh(name) => return Box::pin(self.refresh(name)).await,
            Asked::Grant { grant, within } => return Box::pin(self.grant(grant, within)).await,
            Asked::Change { edit, command } => return self.change(edit, command).await,
            Asked::NoSchema { name, otherwise, is_cascade } => {
                return Box::pin(self.drop_schema(name, *otherwise, *is_cascade)).await;
            }
            Asked::Schema(name) => {
                self.set_schema(name)?;
                return Ok(done("SET"));
            }
            Asked::TimeZone(zone) => {
                self.set_time_zone(zone)?;
                return Ok(done("SET"));
            }
            _ => return Err(EngineError::internal("a query was not planned")),
        };
        stream(batch)
    }

    /// What names mean to a statement that begins now.
    pub(super) async fn names(&self) -> Result<Arc<Names>> {
        Ok(Names::new(self.warehouse.clone(), self.sight().await?, self.caller.clone(), self.own(), self.timestamp()))
    }

    pub(super) fn own(&self) -> Own {
        let views = self.views.lock().clone();
        let tables = self.tables.lock().clone();
        let caches = self.caches.lock().clone();
        let has_legacy_times = self.spark_setting(POLICY).is_some_and(|policy| policy.eq_ignore_ascii_case("legacy"));
        let functions = self.functions.lock().clone();
        let state = self.context.state_ref();
        let catalogs = state.read().catalog_list().clone();
        let session_zone = state.read().config_options().execution.time_zone.clone();
        // In Spark a stored view does not follow the zone of its reader.
        let time_zone = session_zone.filter(|_| self.language != Language::Spark);
        let view_schema = self.answers_as_delta().then(|| in_names(&self.schema()).to_owned());
        let clamps_changes = self.has_setting(CLAMPS_CHANGES, "true");
        let map_keys = state.read().config_options().spark.map_key_dedup_policy;
        let reader = ReaderSettings { time_zone, has_legacy_times, clamps_changes, map_keys };
        let (routines, locals) = (self.routines.lock().clone(), LocalVariables::current());
        Own { routines, locals, catalogs, views, tables, caches, functions, view_schema, reader }
    }

    pub(super) fn schema(&self) -> String {
        let state = self.context.state_ref();
        state.read().config_options().catalog.default_schema.clone()
    }
}

/// The columns that a plan gives. Until parameters have values, types that depend on them are not known.
fn columns(planned: &Planned, parameters: &[Option<DataType>]) -> Result<SchemaRef> {
    let Planned { context, plan, .. } = planned;
    match planning::columns(context, plan) {
        Err(_) if !parameters.is_empty() => Ok(Arc::new(plan.schema().as_arrow().clone())),
        columns => columns,
    }
}

/// Covers the columns of each table that is read, and not its version. It costs far less than [`columns`].
pub(super) fn fingerprint(planned: &Planned) -> u64 {
    let mut hasher = DefaultHasher::new();
    planned.plan.hash(&mut hasher);
    hasher.finish()
}

/// A schema as names of tables have it.
pub(super) fn in_names(schema: &str) -> &str {
    if schema == PUBLIC { "" } else { schema }
}

pub(super) fn stream(batch: RecordBatch) -> Result<Answer> {
    let columns = batch.schema();
    Ok(Answer::Rows(Box::pin(MemoryStream::try_new(vec![batch], columns, None)?)))
}
