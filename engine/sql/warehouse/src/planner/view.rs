//! What stands behind a view: its query, planned in the language that it was written in, for every client. Edge.
//!
//! It is a plan of its own below the scan, because the rules of one language would change the meaning of the other.

mod old_names;
mod postgres_types;
mod restriction;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::catalog::TableProvider;
use datafusion::common::Column;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use datafusion::prelude::SessionContext;
use lake_engine_activity::identity;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::moment::{Moment, asks_for_time};
use lake_engine_base::plan_limits::PlanSize;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::DeltaTableProvider;
use lake_engine_delta::scan::char_comparisons::CharComparisons;
use lake_engine_models::scores;
use lake_engine_operators::python::Called;
use lake_engine_session::planning::chain_python_calls;
use lake_engine_session::planning::view::view_size;
pub(crate) use lake_engine_session::planning::view::{PlannedView, reads_view, view_plan};
use lake_engine_sql::legacy_times::mark_patterns;
use lake_engine_sql::postgres::{LiteralZone, stored_columns};
use lake_engine_sql::resolver::{resolve_job_query, resolve_query};
use lake_engine_sql::rounding::rounded;
use lake_engine_sql::spark_sql;
use lake_engine_tables::catalog::View;
use lake_engine_tables::catalog::view_options::is_security_invoker;
use lake_engine_unnest::shared_rows::RandomSources;
use lake_engine_version1::byte_texts::with_bytes;
use lake_engine_version1::doubles::beside_doubles;
use lake_engine_version1::local_times::in_zone;
use lake_job::{Language, TableName};
use lake_syntax::{NodeId, Plan, SCHEMA_EVOLUTION, StatementKind, Transform, Tree, ViewBody};

pub(crate) use self::restriction::restricted;
use super::names::{Catalogs, Names, Own};
use super::table_changes::with_feeds;
use crate::planner::errors;
use crate::statement::bind::Binder;
use crate::statement::bound::{BoundStatement, PUBLIC, ViewClauses};
use crate::statement::column_types::typed_scan;
use crate::statement::query::Query;
use crate::statement::{diagnostics, schemas};
use lake_engine_tables::catalog::FileStorage;

/// The key among the metadata of a view's columns that has its mode. Older releases keep it when they write the catalogue.
const ANSI: &str = "spark.sql.ansi.enabled";
const TIME_ZONE: &str = "spark.sql.session.timeZone";
/// The zone of the author of a view in PostgreSQL's language. All but its constants count in that of the reader.
const LITERAL_ZONE: &str = "lake.view.literalZone";
const SCHEMA: &str = "lake.view.schema";
/// Whether a view was made without [`JobNaming`]. Views of releases that had no resolver lack the key.
const SPARK_NAMES: &str = "lake.view.sparkNames";
/// What the query of a view called its columns, as a JSON array. A view that lacks the key follows its tables.
pub(crate) const QUERY_COLUMNS: &str = "lake.view.queryColumns";
/// Where the search path has found the tables of a view in PostgreSQL's language, as a JSON object. Each such view has the key.
pub(crate) const TABLE_SCHEMAS: &str = "lake.view.tableSchemas";
/// Stands before the key of each of its TBLPROPERTIES.
pub(crate) const PROPERTY: &str = "lake.view.property.";

/// Marks the session of a query whose columns have the names and types that they have in a job.
pub(crate) struct JobNaming;

/// A query that was planned, with the session that understands it.
pub(crate) struct Planned {
    pub(crate) context: SessionContext,
    pub(crate) plan: LogicalPlan,
    /// The plan has a value of `now()` or its like, and no later one is equal to it.
    pub(crate) has_time: bool,
}

/// Plans a query in a session of its language, whose names are `names`.
///
/// # Errors
/// What is wrong with the query, with its place.
pub(crate) async fn plan(context: SessionContext, names: &Arc<Names>, query: &Query) -> Result<Planned> {
    let language = spark_sql::language(&context.state_ref().read());
    let catalogs = Catalogs::new(names.clone(), context.copied_config().options(), language);
    context.register_catalog_list(Arc::new(catalogs));
    Moment(names.moment).set_for_expressions(&context);
    for function in identity::functions().filter(|function| !names.own.functions.contains_key(function.name())) {
        context.register_udf(function);
    }
    let mut state = context.state();
    state.config_mut().set_extension(names.own.routines.visible(&names.own.locals));
    if let Some(policy) = names.time_parser_policy() {
        state.config_mut().set_extension(Arc::new(policy));
    }
    if let Query::Tree(query) = query {
        Box::pin(names.open_ahead(query, &state.config_options().catalog.default_schema)).await?;
    }
    let has_python = !names.own.functions.is_empty();
    let planned = match Box::pin(with_feeds(names, state.config_options(), query)).await? {
        // Functions that are written in Spark's SQL would mean something else here.
        Query::Tree(query) if language == Language::Postgres => {
            if query.tree.locks_rows() {
                names.sight.lock_rows();
            }
            let sources = RandomSources { is_nondeterministic: Called::is_nondeterministic };
            state.config_mut().set_extension(Arc::new(sources));
            Box::pin(resolve_query(&state, &query)).await
        }
        Query::Tree(mut query) => {
            let stored = names.link_functions(&state, &mut query)?;
            state.config_mut().set_extension(Arc::new(stored));
            let sources = RandomSources { is_nondeterministic: Called::is_nondeterministic };
            state.config_mut().set_extension(Arc::new(sources));
            names.bypass_temporary_views(&mut query);
            if has_python {
                mark_repartitions(&mut query, &names.own);
            }
            match state.config().get_extension::<JobNaming>() {
                Some(_) => Box::pin(resolve_job_query(&state, &query)).await,
                None => Box::pin(resolve_query(&state, &query)).await,
            }
        }
        Query::Version1(_) if language != Language::DataFusion => {
            return Err(EngineError::internal("a query of version 1 is in a session of another dialect"));
        }
        Query::Version1(query) => {
            lake_job_sql::check_query(&query).map_err(|error| diagnostics::located(error.into()))?;
            Box::pin(lake_engine_version1::planner::plan(&state, query)).await
        }
    };
    match planned {
        Ok(plan) => {
            PlanSize::measure(&plan, view_size)?;
            let plan = Box::pin(scores::answer(plan, &context, || Ok(context.clone()))).await?;
            let plan = if has_python { chain_python_calls(plan)? } else { plan };
            let has_time = asks_for_time(&plan)?;
            let mut plan = rounded(with_constants(names, plan, &state)?, &state)?;
            plan = CharComparisons { view_plan }.analyze(plan, state.config_options())?;
            if let Some(policy) = names.time_parser_policy() {
                plan = mark_patterns(plan, policy, state.config_options())?;
            }
            if language == Language::DataFusion {
                plan = with_bytes(plan)?;
                plan = in_zone(beside_doubles(plan)?, state.config_options().execution.time_zone.as_deref())?;
            }
            Ok(Planned { plan, context, has_time })
        }
        Err(error) => Err(Box::pin(errors::explained(names, query, error)).await),
    }
}

/// Puts a limit without bounds above each `repartition` of rows with Python calls, for [`chain_python_calls`].
///
/// The resolver leaves nothing of that step. It takes a limit for nondeterministic, as it does these calls.
fn mark_repartitions(query: &mut Arc<lake_syntax::Query>, own: &Own) {
    let is_python = |tree: &Tree, node: NodeId| {
        let NodeId::Expr(id) = node else { return false };
        matches!(&tree[id], lake_syntax::Expr::Call(call) if own.functions.keys().any(|name| name.eq_ignore_ascii_case(&call.name)))
    };
    for id in query.tree.plan_ids() {
        if let Plan::Transform { transform, .. } = &query.tree[id]
            && matches!(**transform, Transform::Repartition { .. })
            && query.tree.descendants(id).into_iter().any(|node| is_python(&query.tree, node))
        {
            let tree = &mut Arc::make_mut(query).tree;
            let input = tree.add_plan(tree[id].clone(), tree.origin(id).clone());
            tree[id] = Plan::Limit { input, offset: None, limit: None };
        }
    }
}

/// The plan with the values of its statement in place of `now()`, `current_user` and their like.
fn with_constants(names: &Names, plan: LogicalPlan, state: &SessionState) -> Result<LogicalPlan> {
    let rewrites = ApplyFunctionRewrites::new(vec![Arc::new(Moment(names.moment)), Arc::new(names.identity())]);
    Ok(rewrites.analyze(plan, state.config_options())?)
}

/// The plan with these names for its columns, or with its own where there are none.
///
/// # Errors
/// `invalid-job` (code `sql-plan`) when there are more or fewer names than columns, or a name is there twice.
pub(crate) fn with_columns(plan: LogicalPlan, names: &[String]) -> Result<LogicalPlan> {
    let fields = plan.schema().fields().len();
    if !names.is_empty() && names.len() != fields {
        let message = format!("there are {} names for {fields} columns", names.len());
        return Err(EngineError::invalid(ErrorCode::SqlPlan, message));
    }
    let mut columns = Vec::with_capacity(fields);
    for (at, (table, field)) in plan.schema().iter().enumerate() {
        let name = names.get(at).unwrap_or(field.name());
        columns.push(Expr::Column(Column::new(table.cloned(), field.name())).alias(name));
    }
    Ok(LogicalPlanBuilder::from(plan).project(columns)?.build()?)
}

/// The columns of a new view with the mode, zone and schema of its session. As in Spark, the view has these for every reader.
pub(crate) fn with_settings(columns: &Schema, context: &SessionContext, is_temporary: bool) -> SchemaRef {
    let (mut metadata, state) = (columns.metadata().clone(), context.state());
    if EvalMode::from_config(state.config()) == EvalMode::Legacy {
        metadata.insert(ANSI.to_owned(), false.to_string());
    }
    let (language, options) = (spark_sql::language(&state), state.config_options());
    if language == Language::Spark {
        metadata.insert(SPARK_NAMES.to_owned(), state.config().get_extension::<JobNaming>().is_none().to_string());
        // A stored view without a zone counts in UTC for Spark's SQL, and in the reader's zone for PostgreSQL's.
        let zone = options.execution.time_zone.clone().filter(|zone| is_temporary || zone != "UTC");
        metadata.extend(zone.map(|zone| (TIME_ZONE.to_owned(), zone)));
    }
    if language == Language::Postgres {
        metadata.extend(options.execution.time_zone.clone().map(|zone| (LITERAL_ZONE.to_owned(), zone)));
    }
    if language != Language::DataFusion && options.catalog.default_schema != PUBLIC {
        metadata.insert(SCHEMA.to_owned(), options.catalog.default_schema.clone());
    }
    Arc::new(columns.clone().with_metadata(metadata))
}

/// The schema of the names without one in the query of a view.
pub(crate) fn default_schema(view: &View) -> &str {
    view.columns.metadata().get(SCHEMA).map_or(PUBLIC, String::as_str)
}

/// Reads the definition of a view. That of a data frame is only a query.
pub(crate) fn parse(language: Language, definition: &str) -> Result<(Query, Box<ViewClauses>)> {
    // No statement of a client is read in this way, because it would pass by the limits of the parser.
    if lake_syntax::Query::is_encoded(definition) {
        let query = lake_syntax::parse_query(definition).map_err(|error| EngineError::internal(error.to_string()))?;
        return Ok((query.into(), Box::default()));
    }
    match (Binder { language, schema: PUBLIC }).bind_sql(definition)? {
        BoundStatement::CreateView { query, clauses, .. } => Ok((query, clauses)),
        _ => Err(EngineError::internal("its definition is no CREATE VIEW")),
    }
}

/// The name in a definition that is not in version 1, the bytes of that name, and those of the query.
pub(crate) fn written_parts(language: Language, definition: &str) -> Option<(Vec<String>, Range<usize>, Range<usize>)> {
    let StatementKind::CreateView(view) = crate::statement::bind::parse(language, definition).ok()?.kind else {
        return None;
    };
    let ViewBody::Sql { root: _, name, query } = view.body else { return None };
    Some((view.name, name, query))
}

/// As [`parse`], with the tables that the view was made with.
pub(crate) fn stored_query(view: &View) -> Result<(Query, Box<ViewClauses>)> {
    let (mut query, clauses) = parse(view.language, &view.definition)?;
    if let Some(json) = view.columns.metadata().get(TABLE_SCHEMAS) {
        let schemas = serde_json::from_str(json).map_err(|error| EngineError::internal(error.to_string()))?;
        schemas::qualify(&mut query, &schemas);
    }
    Ok((query, clauses))
}

/// The plan with the names in the list of a view. In PostgreSQL's language that may end early.
pub(crate) fn with_listed_columns(plan: LogicalPlan, listed: &[String], language: Language) -> Result<LogicalPlan> {
    let mut names = listed.to_vec();
    if language == Language::Postgres {
        names.extend(plan.schema().fields().iter().skip(listed.len()).map(|field| field.name().clone()));
        let mut seen = BTreeSet::new();
        if let Some(name) = names.iter().find(|name| !seen.insert(*name)) {
            return Err(EngineError::invalid(
                ErrorCode::SqlPlan,
                format!("column \"{name}\" specified more than once [42701]"),
            ));
        }
    }
    with_columns(plan, &names)
}

/// The plan of a query in this language with types that tables and all languages have.
pub(crate) fn as_stored(plan: LogicalPlan, language: Language) -> Result<LogicalPlan> {
    if language == Language::Postgres { Ok(stored_columns(plan)?) } else { Ok(plan) }
}

/// A table or view with the types that a query in this language sees.
pub(crate) fn as_read_in(language: Language, rows: Arc<dyn TableProvider>) -> Arc<dyn TableProvider> {
    if language != Language::Postgres {
        return rows;
    }
    let typed = match rows.downcast_ref::<PlannedView>() {
        Some(view) => view.in_postgres.clone().map(|view| view as Arc<dyn TableProvider>),
        None => rows.downcast_ref::<DeltaTableProvider>().and_then(typed_scan),
    };
    typed.unwrap_or(rows)
}

/// The columns that a view was made with, although a star may have others, or another order, by now.
fn original_columns(plan: LogicalPlan, view: &View, listed: &[String]) -> Result<LogicalPlan> {
    let (metadata, (key, value)) = (view.columns.metadata(), SCHEMA_EVOLUTION);
    let evolves = listed.is_empty() && metadata.get(&format!("{PROPERTY}{key}")).is_some_and(|mode| mode == value);
    let stored = metadata.get(QUERY_COLUMNS).filter(|_| !evolves);
    let Some(names) = stored.and_then(|json| serde_json::from_str::<Vec<String>>(json).ok()) else { return Ok(plan) };
    let (mut left, mut columns) = (plan.schema().columns(), Vec::new());
    if left.iter().map(|column| &column.name).eq(&names) {
        return Ok(plan);
    }
    let has_same_width = left.len() == names.len();
    for name in names {
        match left.iter().position(|column| column.name.eq_ignore_ascii_case(&name)) {
            Some(index) => columns.push(Expr::Column(left.remove(index))),
            // A list still has the positions to go by. The name of an expression may differ between releases.
            None if !listed.is_empty() || (has_same_width && old_names::is_generated(&name)) => return Ok(plan),
            None => {
                let message = format!(
                    "its query has no column '{name}' any more: create the view again [INCOMPATIBLE_VIEW_SCHEMA_CHANGE]"
                );
                return Err(EngineError::invalid(ErrorCode::SqlPlan, message));
            }
        }
    }
    Ok(LogicalPlanBuilder::from(plan).project(columns)?.build()?)
}

fn mode(view: &View) -> EvalMode {
    EvalMode::from_ansi(!view.columns.metadata().contains_key(ANSI))
}

/// The rows of a view, whose query sees `own` besides the warehouse.
///
/// # Errors
/// `invalid-job` for a view that reads itself, or that does not go with its tables any more.
pub(crate) async fn planned(
    names: &Arc<Names>,
    name: &TableName,
    view: &View,
    own: Own,
) -> Result<Arc<dyn TableProvider>> {
    if let Some(storage) = FileStorage::parse(&view.definition) {
        return storage.rows(&names.warehouse.tables, &view.columns).await;
    }
    let within = |error: EngineError| error.within(format!("view {name}"));
    if names.is_above(name, &own) {
        return Err(within(EngineError::invalid(ErrorCode::SqlUnsupported, "it reads itself")));
    }
    let (query, clauses) = stored_query(view).map_err(within)?;
    let zone = view.columns.metadata().get(TIME_ZONE).map(String::as_str).or(names.time_zone());
    let context = names.warehouse.context(view.language, zone, mode(view))?;
    default_schema(view).clone_into(&mut context.state_ref().write().config_mut().options_mut().catalog.default_schema);
    context.state_ref().write().config_mut().options_mut().spark.map_key_dedup_policy = names.map_key_policy();
    if view.language != Language::Postgres
        && view.columns.metadata().get(SPARK_NAMES).is_none_or(|value| value != "true")
    {
        context.state_ref().write().config_mut().set_extension(Arc::new(JobNaming));
    }
    if let Some(zone) = view.columns.metadata().get(LITERAL_ZONE) {
        context.state_ref().write().config_mut().set_extension(Arc::new(LiteralZone(zone.clone())));
    }
    for function in own.functions.values() {
        context.register_udf(function.as_ref().clone());
    }
    let own = Own { reader: names.own.reader.clone(), ..own };
    let mut properties = view.columns.metadata().iter().chain(&clauses.properties);
    let below = match properties.any(|(key, value)| is_security_invoker(key.trim_start_matches(PROPERTY), value)) {
        true => names.below_as(names.caller.user.clone(), name, own),
        false => names.below(name, own),
    };
    let planned = Box::pin(plan(context, &below, &query)).await.map_err(within)?;
    let Planned { context, plan, has_time } = planned;
    let mut columns = clauses.columns;
    if columns.is_empty() && view.language == Language::Spark && !view.columns.metadata().contains_key(SPARK_NAMES) {
        columns = old_names::stored_names(view.columns.fields(), plan.schema().fields());
    }
    let plan = original_columns(plan, view, &columns).map_err(within)?;
    let plan = with_listed_columns(plan, &columns, view.language).map_err(within)?;
    let behind = |plan: LogicalPlan, in_postgres| -> Result<Arc<PlannedView>> {
        let behind = PlannedView::new(name, view.language, context.clone(), plan).map_err(within)?.nullable();
        Ok(Arc::new(PlannedView {
            declared: Some(view.columns.clone()),
            in_postgres,
            inputs: below.inputs(),
            has_time,
            ..behind
        }))
    };
    let stored = as_stored(plan.clone(), view.language).map_err(within)?;
    let has_own_types = stored.schema().fields() != plan.schema().fields();
    Ok(behind(stored, has_own_types.then(|| behind(plan, None)).transpose()?)?)
}

/// The rows of a query that is no view, as if it were one.
///
/// # Errors
/// `invalid-job` when types do not go together.
pub(crate) fn unnamed(language: Language, planned: Planned) -> Result<Arc<dyn TableProvider>> {
    let name = TableName { schema: String::new(), table: "a query".to_owned() };
    Ok(Arc::new(PlannedView {
        has_time: planned.has_time,
        ..PlannedView::new(&name, language, planned.context, planned.plan)?
    }))
}
