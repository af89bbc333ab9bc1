//! One client's view of a warehouse: its language, settings and temporary views. Edge.

mod audit;
mod explain;
mod frames;
mod identity;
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
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::CONFLICT;
use lake_engine_delta::transaction::publication::RACE;
use lake_engine_session::{planning, unread};
use lake_engine_sql::legacy_times::POLICY;
use lake_engine_sql::rounding::rounded;
use lake_engine_tables::catalog::View;
use lake_job::{AsOf, Language, TableName};
use lake_syntax::{Statement, StatementKind, Tree};
use parking_lot::Mutex;
use tokio::sync::watch;

pub use self::pinned::PinnedQuery;
use super::bound::{BoundStatement, PUBLIC};
use super::cache::CacheEntry;
use super::column_metadata::{annotated, with_declared_types};
use super::commands::done;
use super::file_tables::ResolveOptions;
use super::names::{Names, Own, ReaderSettings};
use super::routines::{LocalVariables, Routines};
use super::rows::check_columns;
use super::temporary::TemporaryTable;
use super::transaction::Transaction;
use super::view::{Planned, as_stored};
use super::warehouse::Warehouse;
use super::{Answer, Prepared, Upkeep, postgres, shown, writes};
use crate::bind::Binder;
use crate::upkeep::Work;
use crate::{bind, roles};

const CLAMPS_CHANGES: &str = "spark.databricks.delta.changeDataFeed.timestampOutOfRange.enabled";

/// One client's: settings, current schema, temporary views. Sessions share nothing else but the warehouse.
pub struct Session {
    pub(super) warehouse: Arc<Warehouse>,
    pub(super) login: Arc<Caller>,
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
        self.prepare_statement(self.parse(text)?).await
    }

    /// Reads exactly one statement. `IDENTIFIER(…)` gets its value first.
    ///
    /// # Errors
    /// As [`bind::parse`].
    pub fn parse(&self, text: &str) -> Result<Statement> {
        let text = self.expand_identifiers(text)?;
        if self.is_interpreted(&text) {
            return Ok(Statement::new(StatementKind::Script, Tree::default(), &text));
        }
        bind::parse(self.language, &text)
    }

    /// As [`Self::prepare`].
    ///
    /// # Errors
    /// What is wrong with it.
    pub async fn prepare_statement(&self, statement: Statement) -> Result<Prepared> {
        if self.language == Language::Postgres {
            return Box::pin(self.prepare_postgres(statement, &[], &[])).await;
        }
        let text = statement.text.clone();
        let mut statement = self.bind(statement)?;
        self.find_altered_view(&mut statement);
        self.name_as_written(&mut statement, &text);
        self.prepare_bound(statement, &text).await
    }

    /// Binds a statement in the schema and the time zone of the session.
    pub(super) fn bind(&self, statement: Statement) -> Result<BoundStatement> {
        let mut statement = Binder { language: self.language, schema: &self.schema() }.bind(statement)?;
        if let BoundStatement::Maintenance(Upkeep { work: Work::Restore { then, .. }, .. }) = &mut statement
            && let AsOf::Time(local) = *then
        {
            *then = AsOf::Instant(Zone::of(self.context.state_ref().read().config_options())?.instant(local));
        }
        Ok(statement)
    }

    async fn plan_bound(&self, statement: Arc<BoundStatement>, text: &str) -> Result<Prepared> {
        let planned = match (&*statement, statement.query()) {
            (BoundStatement::ChangeRows(change), _) => {
                Some(Account::current().scope(Box::pin(self.found(change))).await?.planned)
            }
            (_, Some(query)) => Some(Account::current().scope(Box::pin(self.plan_statement(&statement, query))).await?),
            (_, None) => None,
        };
        let parameters = match &planned {
            Some(planned) if self.language == Language::Postgres => postgres::parameters::inferred(&planned.plan)?,
            Some(planned) => Box::pin(self.parameter_types(&statement, &planned.plan)).await?,
            None => Vec::new(),
        };
        let columns = match (&*statement, &planned) {
            (BoundStatement::Query(_), Some(planned)) if self.language == Language::Spark => {
                annotated(columns(planned, &parameters)?.as_ref(), &planned.plan, &[])
            }
            (BoundStatement::Query(_), Some(planned)) => columns(planned, &parameters)?,
            (BoundStatement::Explain { .. }, _) => LogicalPlan::explain_schema(),
            (BoundStatement::ShowTables { .. } | BoundStatement::ShowViews { .. }, _) => shown::texts(shown::TABLES),
            (BoundStatement::ShowCreate(_), _) => shown::texts(shown::DEFINITION),
            (BoundStatement::ShowSchemas, _) => shown::texts(shown::SCHEMAS),
            (BoundStatement::ShowCatalogs(_), _) => shown::texts(shown::CATALOGS),
            (BoundStatement::ShowGrants { .. }, _) => shown::texts(roles::GRANT_COLUMNS),
            (
                BoundStatement::DescribeTable(_)
                | BoundStatement::DescribeColumn(..)
                | BoundStatement::DescribeQuery(_),
                _,
            ) => shown::texts(shown::COLUMNS),
            (BoundStatement::DescribeHistory { .. }, _) => shown::history_columns(),
            (BoundStatement::DescribeDetail(_), _) => shown::detail_columns(),
            (BoundStatement::Maintenance(Upkeep { is_dry_run: true, .. }), _) if !self.answers_as_delta() => {
                shown::texts(shown::TRIAL)
            }
            _ => Arc::new(Schema::empty()),
        };
        let is_checked = matches!(*statement, BoundStatement::Query(_));
        let fingerprint = planned.as_ref().filter(|_| is_checked).map(fingerprint);
        Ok(Prepared { statement, text: text.into(), columns, parameters, fingerprint, part: None })
    }

    /// Runs it over the tables as they are now. Dropping the answer's stream cancels the query and frees everything.
    ///
    /// # Errors
    /// What is wrong with the statement by now; `denied` (code `no-right`) when its user may not run it; those of the store. What
    /// a query meets on its way is in its stream.
    pub async fn run(&self, prepared: &Prepared, parameters: Vec<ScalarValue>) -> Result<Answer> {
        let running = self.warehouse.journal.begin(self.event(&prepared.statement, &prepared.text));
        let watch = running.watch();
        let changed = Box::pin(self.changed_location(&prepared.statement)).await;
        let account = Account::open().with_quota(self.warehouse.quota(&self.login.user));
        let start = account.scope(Box::pin(self.redacting(Box::pin(self.start(prepared, parameters, &watch)))));
        // The rows of other statements report a commit, which a kill must not turn into a failure.
        let is_query = matches!(*prepared.statement, BoundStatement::Query(_) | BoundStatement::Explain { .. });
        let answer = running.answer(start).await;
        self.end_statement();
        let answer = match answer? {
            Answer::Rows(rows) if is_query => Answer::Rows(account.stream(rows)),
            answer => answer,
        };
        self.invalidate_caches(&prepared.statement, changed.as_deref());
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
            let statement =
                Arc::new(postgres::parameters::bind(&prepared.statement, &prepared.parameters, &parameters)?);
            bound = Prepared { statement, ..prepared.clone() };
            (&bound, Vec::new())
        } else {
            (prepared, parameters)
        };
        Box::pin(self.permit(&prepared.statement)).await?;
        if prepared.statement.is_work() || (prepared.statement.query().is_some() && self.has_pending_cache()) {
            self.take_place(watch, Size::Large, self.shared_place.get()).await?;
        }
        let _held = Box::pin(self.hold(&prepared.statement)).await?;
        if let BoundStatement::ChangeRows(change) = prepared.statement.as_ref() {
            return Box::pin(self.change_rows(change, &parameters)).await;
        }
        if let BoundStatement::Write { name, query, write } = prepared.statement.as_ref() {
            return Box::pin(self.save_rows(&prepared.statement, name, query, write)).await;
        }
        let is_write =
            matches!(*prepared.statement, BoundStatement::Insert { .. } | BoundStatement::CreateTable { .. });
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
        let planned = match prepared.statement.query() {
            Some(query) => {
                let mut planned = Box::pin(self.plan_statement(&prepared.statement, query)).await?;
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
            Some(planned) => Box::pin(self.run_planned(&prepared.statement, planned)).await,
            None => Box::pin(self.run_command(&prepared.statement)).await,
        }
    }

    async fn run_planned(&self, statement: &BoundStatement, mut planned: Planned) -> Result<Answer> {
        if matches!(
            statement,
            BoundStatement::DescribeQuery(_) | BoundStatement::CreateTable { .. } | BoundStatement::AlterTable { .. }
        ) {
            planned.plan = as_stored(planned.plan, self.language)?;
        }
        match statement {
            BoundStatement::Explain { verbose, analyze, format, .. } => {
                let options = ExplainOption::default().with_verbose(*verbose).with_analyze(*analyze);
                Box::pin(self.explain(planned, options.with_format(format.clone()))).await
            }
            BoundStatement::DescribeQuery(_) => {
                stream(shown::columns(planning::columns(&planned.context, &planned.plan)?.as_ref())?)
            }
            BoundStatement::CreateView { name, query, clauses, otherwise, .. } if clauses.is_materialized => {
                Box::pin(self.create_materialized(name, query, planned, clauses, *otherwise)).await
            }
            BoundStatement::CreateView { name, query, clauses, otherwise, is_temporary, .. } => {
                if !is_temporary {
                    Box::pin(self.check_stored_query(query)).await?;
                }
                Box::pin(self.check_replacement(statement, &planned.plan)).await?;
                let view = self.define_view(planned, clauses, *is_temporary)?;
                match is_temporary {
                    true => self.make_temporary_view(name, view, *otherwise),
                    false => Box::pin(self.make_view(name, view, clauses, *otherwise)).await,
                }
            }
            BoundStatement::CreateTable { name, query, clauses, otherwise, is_temporary, command } => {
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
            BoundStatement::AlterTable { name, alteration, otherwise, .. } => {
                let added = planning::columns(&planned.context, &planned.plan)?;
                Box::pin(self.alter(name, alteration, &added, *otherwise)).await
            }
            BoundStatement::Insert { insert, .. } => Box::pin(self.insert(insert, planned)).await,
            _ => Err(EngineError::internal("a command was planned")),
        }
    }

    async fn run_command(&self, statement: &BoundStatement) -> Result<Answer> {
        let batch = match statement {
            BoundStatement::ShowTables { schema } => {
                shown::tables(&self.entries().await?, schema.as_deref().map(in_names))?
            }
            BoundStatement::ShowViews { schema } => {
                shown::views(&self.entries().await?, schema.as_deref().map(in_names))?
            }
            BoundStatement::ShowCreate(name) => Box::pin(self.definition(name)).await?,
            BoundStatement::DescribeDetail(name) => Box::pin(self.detail(name)).await?,
            BoundStatement::ShowSchemas => shown::schemas(&self.warehouse.schemas().await?)?,
            BoundStatement::ShowCatalogs(pattern) => shown::catalogs(self.language, pattern.as_deref())?,
            BoundStatement::ShowGrants { grantee, scopes } => {
                let sight = self.sight().await?;
                Box::pin(self.check_scopes(&sight, scopes)).await?;
                roles::show_grants(&sight.objects.grants, &self.user(), grantee.as_ref(), scopes)?
            }
            BoundStatement::DescribeTable(name) => shown::columns(&*self.columns_of(name).await?)?,
            BoundStatement::DescribeColumn(name, column) => {
                shown::columns(&Schema::new([shown::find_column(&*self.columns_of(name).await?, column)?]))?
            }
            BoundStatement::DescribeHistory { table, most } => self.history(table, *most).await?,
            BoundStatement::Delta(command) => return Box::pin(self.run_delta_command(command)).await,
            BoundStatement::Maintenance(upkeep) if self.answers_as_delta() => {
                Box::pin(self.maintain_as_delta(upkeep)).await?
            }
            BoundStatement::Maintenance(upkeep) => {
                let words = Box::pin(self.keep_in_order(upkeep)).await?;
                if !upkeep.is_dry_run {
                    return Ok(done(words.trim_end()));
                }
                shown::trial(&words)?
            }
            BoundStatement::MultiInsert(inserts) => return Box::pin(self.insert_all(inserts)).await,
            BoundStatement::Function(statement, text) => {
                return Box::pin(self.run_function_statement(statement, text)).await;
            }
            BoundStatement::Relations(command) => return Box::pin(self.run_relation_command(command)).await,
            BoundStatement::Truncate(name) => return Box::pin(self.truncate(name)).await,
            BoundStatement::DropTable { name, otherwise, is_purge } => {
                return Box::pin(self.drop_table(name, *otherwise, *is_purge)).await;
            }
            BoundStatement::Rename { from, to, is_temporary: true, .. } => return self.rename_temporary_view(from, to),
            BoundStatement::Rename { from, to, otherwise, .. } => {
                return Box::pin(self.rename(from, to, *otherwise)).await;
            }
            BoundStatement::AlterTable { name, alteration, otherwise, .. } => {
                return Box::pin(self.alter(name, alteration, &Schema::empty(), *otherwise)).await;
            }
            BoundStatement::RegisterTable { name, clauses, otherwise } => {
                return Box::pin(self.register_table(name, clauses, *otherwise)).await;
            }
            BoundStatement::CreateSchema(schema) => return Box::pin(self.create_schema(schema)).await,
            BoundStatement::Refresh(name) => return Box::pin(self.refresh(name)).await,
            BoundStatement::Grant { grant, within } => return Box::pin(self.grant(grant, within)).await,
            BoundStatement::EditCatalog { edit, command } => return self.change(edit, command).await,
            BoundStatement::DropSchema { name, otherwise, is_cascade } => {
                return Box::pin(self.drop_schema(name, *otherwise, *is_cascade)).await;
            }
            BoundStatement::CreateRole { name, if_not_exists } => {
                let edit = roles::create(&self.sight().await?.objects.grants, name, *if_not_exists)?;
                return Box::pin(self.change(&edit, "CREATE ROLE")).await;
            }
            BoundStatement::SetRole(role) => {
                if let Some(role) = role {
                    Box::pin(self.check_role(role)).await?;
                }
                self.set_role(role.clone());
                return Ok(done("SET"));
            }
            BoundStatement::UseCatalog(name) => {
                let own = shown::catalog_name(self.language);
                let missing = || {
                    EngineError::not_found(
                        "schema",
                        format!("there is no catalogue '{name}': expected {own} [CATALOG_NOT_FOUND]"),
                    )
                };
                return name.eq_ignore_ascii_case(own).then(|| done("SET")).ok_or_else(missing);
            }
            BoundStatement::UseSchema(name) => {
                self.set_schema(name)?;
                return Ok(done("SET"));
            }
            BoundStatement::SetTimeZone(zone) => {
                self.set_time_zone(zone)?;
                return Ok(done("SET"));
            }
            _ => return Err(EngineError::internal("a query was not planned")),
        };
        stream(batch)
    }

    /// What names mean to a statement that begins now.
    pub(super) async fn names(&self) -> Result<Arc<Names>> {
        Ok(Names::new(self.warehouse.clone(), self.sight().await?, self.caller(), self.own(), self.timestamp()))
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
