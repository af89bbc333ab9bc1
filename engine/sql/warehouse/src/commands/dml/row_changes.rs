//! DELETE, UPDATE and MERGE over one version of their table, and what an INSERT gives each of its columns. Edge.
//!
//! Columns of the first three get the types of the table clause by clause, because a CASE over several clauses would first make
//! one type of theirs.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields};
use datafusion::common::tree_node::TreeNode as _;
use datafusion::common::{Column, ScalarValue};
use datafusion::execution::session_state::SessionState;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{
    Case, Expr, ExprFunctionExt, ExprSchemable as _, LogicalPlan, LogicalPlanBuilder, cast, ident, lit,
};
use datafusion::prelude::SessionContext;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::log::stats;
use lake_engine_delta::{Change, DeltaTableProvider, FILE, LiveFile, ROW_NUMBER, Snapshot, Written};
use lake_engine_keyed::decision::{OUTCOME, ROWS};
use lake_engine_session::upsert_guard;
use lake_engine_session::{planning, sensitive};
use lake_engine_sql::rounding::rounded;
use lake_engine_sql::spark_sql;
use lake_engine_tables::catalog::{Right, Scope};
use lake_engine_tables::nested_casts::{FieldOrder, cast_nested, missing_field};
use lake_engine_tables::schema_merge::{MergedSchema, Widening, find};
use lake_engine_tables::write::{UNMATCHED, Uncommitted};
use lake_engine_version1::byte_texts::stored;
use lake_job::{Language, TableName};
use lake_proto::quantity::counted;
use lake_proto::v1::RowChanges;
use lake_syntax::When;

use crate::commands::char_types::fit_lengths;
use crate::commands::dml::table_writer;
use crate::commands::identity::check_outside_transaction;
use crate::commands::strict_assignment::{check_assignment, is_strict};
use crate::planner::names::Names;
use crate::planner::target;
use crate::planner::view::{Planned, as_stored, plan};
use crate::session::Session;
use crate::session::write_settings::is_applied;
use crate::statement::bound::refused;
use crate::statement::changes::{NUMBERED, RowChange, ValueCasts};
use crate::statement::column_types::table_fields;
use crate::statement::{assignment, diagnostics};
use crate::warehouse::cached_rows::source_plan;

/// Counts the partners of a row of the table.
const MATCH_NUMBER: &str = "_lake_match";

/// A statement that was planned over the table as it was then.
pub(crate) struct PlannedChange {
    pub(crate) planned: Planned,
    table: Snapshot,
    files: Arc<[LiveFile]>,
    names: Arc<Names>,
    /// Whether the table gets columns of the source.
    is_evolved: bool,
}

impl PlannedChange {
    /// Plans the query that finds the rows.
    ///
    /// # Errors
    /// `not-found` when there is no such table; what is wrong with the statement, with its place.
    pub(crate) async fn of(session: &Session, names: Arc<Names>, change: &RowChange) -> Result<Self> {
        let context = session.query_context();
        let table = target::open(&names.warehouse, &names.sight, &change.table).await?;
        let mut table = Box::pin(names.sight.snapshots.admit(table)).await?;
        let files = names.sight.files(&table).await?;
        // Where the statement reads its own table, it reads the same version.
        if !names.is_own(&change.table) {
            names.note_input(&change.table);
            names.hold(&change.table, Arc::new(names.sight.rows(&table)));
        }
        let (mut change, before) = (change.clone(), table.schema().clone());
        if change.upsert.is_some() {
            Box::pin(complete_upsert(&mut change, &table, &context, &names)).await?;
        }
        let computes = session.language == Language::Spark && table.computed_columns().next().is_some();
        let (evolves, mut has_defaults) = (change.evolves_schema || session.merges_schemas(), change.has_defaults());
        if (evolves || has_defaults || (session.language != Language::DataFusion && change.has_stars()))
            && let Some(query) = change.source_query("*")?
        {
            let source = Box::pin(plan(context.clone(), &names, &query)).await?.plan;
            let source = planning::columns(&context, &as_stored(source, session.language)?)?;
            has_defaults &= find(source.fields(), "default").is_none();
            if evolves {
                let widening = Widening { small_integers: false, by_feature: Some(session.type_widening()) };
                let merged = MergedSchema::new(&table, &change.evolving_columns(source.fields()), widening)?;
                table = merged.apply(table)?;
                change.qualify_new_columns(&merged.added_paths());
                change = change.expand_stars(source.fields(), table.schema().fields());
            } else {
                change = change.without_generated_stars(source.fields(), &table);
            }
            change.check_stars(source.fields(), table.schema().fields())?;
        }
        let is_evolved = *table.schema() != before;
        let mut change = change.assign_whole_columns(table.schema().fields())?;
        // A column of that name comes first.
        if has_defaults && find(table.schema().fields(), "default").is_none() {
            change.assign_defaults(&table)?;
        }
        if change.assign_identities(&table)? {
            check_outside_transaction(session, &table)?;
        }
        let change = if computes { change.assign_computed(&table)? } else { change };
        let numbered = DeltaTableProvider::numbered(&table, files.iter().enumerate())?;
        names.hold(&TableName { schema: String::new(), table: NUMBERED.to_owned() }, Arc::new(numbered));
        let columns: Vec<&str> = table.schema().fields().iter().map(|field| field.name().as_str()).collect();
        let casts = value_casts(session, &context);
        let query = change.query(&table, casts)?;
        let qualified = change.qualified(&columns).map(|change| change.query(&table, casts)).transpose()?;
        let planned = Box::pin(plan(context.clone(), &names, qualified.as_ref().unwrap_or(&query))).await;
        let planned = match planned {
            // A name may also be a unit of time, or a column that only the other side has, which is NULL.
            Err(error) if qualified.is_some() => Box::pin(plan(context, &names, &query)).await.map_err(|_| error)?,
            Err(error) if is_ungrouped(&error.to_string()) => {
                return Err(refused("a statement changes each row by itself: put the aggregate into a subquery"));
            }
            planned => planned?,
        };
        Ok(Self { planned, table, files, names, is_evolved })
    }

    /// Changes the rows, in one commit.
    ///
    /// # Errors
    /// `conflict` (code `delta-conflict`) when others have changed the table since it was planned, as for a job.
    pub(crate) async fn apply(
        self,
        session: &Session,
        change: &RowChange,
        parameters: &[ScalarValue],
    ) -> Result<RowChanges> {
        let Self { planned: Planned { context, plan: query, .. }, mut table, files, names, is_evolved } = self;
        let writing = table_writer(session, &change.table, &context, &names.sight);
        let transaction = session.write_transaction()?;
        if is_applied(&table, transaction.as_ref()).await? {
            return Ok(RowChanges::default());
        }
        if is_evolved {
            writing.require(Right::Own, &Scope::Table(change.table.clone()))?;
        }
        let bound = |plan: LogicalPlan| {
            if parameters.is_empty() { Ok(plan) } else { plan.with_param_values(parameters.to_vec()) }
        };
        let mut rows = if change.is_of_all_rows()
            && let Some(deleted) = files.iter().map(stats::live_rows).sum::<Option<u64>>()
        {
            let emptied =
                Uncommitted::new(Written::default(), Change { operation: change.command(), ..Change::overwrite() });
            Uncommitted { changes: Some(RowChanges { deleted, ..RowChanges::default() }), ..emptied }
        } else {
            let query = match (bound(query)?, session.language) {
                (query, _) if !change.has_values() => query,
                (query, _) if has_volatile_outcome(&query)? => {
                    return Err(refused(
                        "a condition of MERGE gives another answer each time: put random() into the source",
                    ));
                }
                (query, Language::Spark) => typed_as_spark(session, &context, query, table.schema().fields(), change)?,
                (query, Language::Postgres) => typed_as_postgres(&context, query, &table, change)?,
                (query, Language::DataFusion) => typed(query, table.schema().fields())?,
            };
            let decisions = decisions(query, table.schema().fields(), change, session.language)?;
            let decisions = fit_lengths(rounded(decisions, &context.state())?, &table)?;
            if session.language == Language::Spark {
                let missing = missing_field(table.schema().fields(), decisions.schema().fields());
                if let Some(field) = missing.filter(|_| !change.evolves_schema && !session.merges_schemas()) {
                    let message =
                        format!("the new values lack the field '{field}': give it one, or assign single fields");
                    session.tolerate(EngineError::invalid("write-columns", message), "the field becomes NULL")?;
                }
            }
            let source_rows = match change.source_query("count(*)")?.filter(|_| session.language == Language::Spark) {
                Some(query) => Some(bound(Box::pin(plan(context.clone(), &names, &query)).await?.plan)?),
                None => None,
            };
            table = sensitive::with_marks(table, &decisions, source_plan)?;
            Box::pin(writing.change(&table, &files, &decisions, source_rows, change.command())).await?
        };
        let changes = rows.changes.unwrap_or_default();
        let is_reshaped = table.is_reshaped();
        if changes.inserted + changes.updated + changes.deleted > 0 || is_evolved || transaction.is_some() {
            rows.change.parameters = change.operation_parameters();
            rows.states.extend(transaction);
            Box::pin(writing.finish(table, &rows)).await?;
        }
        if is_reshaped {
            session.warehouse.forget_names().await;
        }
        Ok(changes)
    }
}

/// Makes a MERGE of an `INSERT … ON CONFLICT`, which takes the columns of its new rows.
async fn complete_upsert(
    change: &mut RowChange,
    table: &Snapshot,
    context: &SessionContext,
    names: &Arc<Names>,
) -> Result<()> {
    context.register_udf(upsert_guard::function());
    change.fit_new_rows(table)?;
    let Some(query) = change.source_query("*")? else { return Ok(()) };
    let rows = Box::pin(plan(context.clone(), names, &query)).await?.plan;
    change.merge_by_key(rows.schema().fields(), table, &context.state())
}

/// What the query of a change gives, as decisions: the columns of the table, what becomes of the row, its file, how many rows it
/// stands for, and its number in the file.
fn decisions(plan: LogicalPlan, fields: &Fields, change: &RowChange, language: Language) -> Result<LogicalPlan> {
    let given = plan.schema().iter().map(|(table, field)| Column::new(table.cloned(), field.name()));
    let given: Vec<Expr> = given.map(Expr::Column).collect();
    let [outcome, values @ .., file, row, is_unmatched] = given.as_slice() else {
        return Err(EngineError::internal("a change was planned without the places of its rows"));
    };
    let mut columns = Vec::with_capacity(fields.len() + 4);
    for (at, field) in fields.iter().enumerate() {
        let value = match values.get(at) {
            Some(value) => value.clone(),
            None => lit(ScalarValue::try_from(field.data_type())?),
        };
        columns.push(value.alias(field.name()));
    }
    columns.push(cast(outcome.clone(), DataType::Int8).alias(OUTCOME));
    columns.push(file.clone().alias(FILE));
    columns.push(lit(1_i64).alias(ROWS));
    columns.push(row.clone().alias(ROW_NUMBER));
    if change.has_clause(When::NotMatchedBySource) {
        columns.push(is_unmatched.clone().alias(UNMATCHED));
    }
    let mut decided = LogicalPlanBuilder::from(plan).filter(outcome.clone().is_not_null())?;
    if language == Language::Spark && change.deletes_all_matches() {
        let number = row_number().partition_by(vec![file.clone(), row.clone()]).build()?.alias(MATCH_NUMBER);
        decided = decided.window([number])?.filter(file.clone().is_null().or(ident(MATCH_NUMBER).eq(lit(1_u64))))?;
    }
    Ok(decided.project(columns)?.build()?)
}

/// Whether a message is about a column outside an aggregate that the client has not written: the place of a row, or a value that stays.
fn is_ungrouped(message: &str) -> bool {
    message.contains("' must be in GROUP BY") && (message.contains(FILE) || diagnostics::place(message).is_none())
}

/// The conditions of the clauses are computed for each column anew, so they must give the same answer each time.
fn has_volatile_outcome(plan: &LogicalPlan) -> Result<bool> {
    let is_volatile = |item: &Expr| matches!(item, Expr::Alias(alias) if alias.name == OUTCOME && item.is_volatile());
    Ok(plan.exists(|node| Ok(matches!(node, LogicalPlan::Projection(items) if items.expr.iter().any(is_volatile))))?)
}

/// The plan with one new value for each column, in the types of the table. See [`RowChange::value_count`].
fn typed_as_spark(
    session: &Session,
    context: &SessionContext,
    plan: LogicalPlan,
    fields: &Fields,
    change: &RowChange,
) -> Result<LogicalPlan> {
    let casts = value_casts(session, context);
    let repeated =
        fields.iter().flat_map(|field| std::iter::repeat_n(field, change.value_count(field.data_type(), casts)));
    let wanted: Fields = plan.schema().fields().iter().take(1).chain(repeated).cloned().collect();
    for (given, column) in plan.schema().fields().iter().zip(&wanted) {
        check_assignment(session, given.data_type(), column, FieldOrder::Name)?;
    }
    let plan = cast_nested(context, plan, &wanted, FieldOrder::Name)?;
    let count = |field: &Field| change.value_count(field.data_type(), casts);
    one_value_each(plan, fields, &count, &|value, _, field| Ok(as_type(value, field.data_type(), Language::Spark)))
}

/// Without ANSI mode a CAST in the query would hide an overflow, and a strict session has to see the type of each value.
fn value_casts(session: &Session, context: &SessionContext) -> ValueCasts {
    let is_ansi = EvalMode::from_config(&context.copied_config()) == EvalMode::Ansi;
    if is_ansi && !is_strict(session) { ValueCasts::InQuery } else { ValueCasts::AfterQuery }
}

/// As [`typed_as_spark`], in PostgreSQL's language.
fn typed_as_postgres(
    context: &SessionContext,
    plan: LogicalPlan,
    table: &Snapshot,
    change: &RowChange,
) -> Result<LogicalPlan> {
    let (state, count) = (context.state(), |field: &Field| change.value_count(field.data_type(), ValueCasts::InQuery));
    one_value_each(plan, &table_fields(table), &count, &|value, from, field| {
        assignment::stored(value, from, field, &state)
    })
}

/// Of the `count` values that the plan has for a column, takes the one that is not NULL. `store` gives each the type of the column.
fn one_value_each(
    plan: LogicalPlan,
    fields: &Fields,
    count: &dyn Fn(&Field) -> usize,
    store: &dyn Fn(Expr, &DataType, &Field) -> Result<Expr>,
) -> Result<LogicalPlan> {
    let mut given = plan.schema().columns().into_iter().map(Expr::Column);
    let mut columns: Vec<Expr> = given.next().into_iter().collect();
    for field in fields {
        let mut values = Vec::new();
        for value in given.by_ref().take(count(field)) {
            let from = value.get_type(plan.schema())?;
            if !from.is_null() {
                values.push(store(value, &from, field)?);
            }
        }
        let value = values.into_iter().reduce(|earlier, value| {
            let branch = (Box::new(value.clone().is_not_null()), Box::new(value));
            Expr::Case(Case::new(None, vec![branch], Some(Box::new(earlier))))
        });
        let value = value.unwrap_or(lit(ScalarValue::try_from(field.data_type())?));
        columns.push(value.alias(field.name()));
    }
    columns.extend(given);
    Ok(LogicalPlanBuilder::from(plan).project(columns)?.build()?)
}

/// The same in the SQL of version 1, whose plan has not found one type for the clauses yet.
fn typed(plan: LogicalPlan, fields: &Fields) -> Result<LogicalPlan> {
    let LogicalPlan::Projection(projection) = plan else {
        return Err(EngineError::internal("a change was planned as something else than a SELECT"));
    };
    let mut columns = projection.expr;
    for (column, field) in columns.iter_mut().skip(1).zip(fields) {
        // Nested values get their types later, by the names of their fields, which NULL does not have.
        if field.data_type().is_nested() && column.get_type(projection.input.schema()).is_ok_and(|kind| kind.is_null())
        {
            *column = lit(ScalarValue::try_from(field.data_type())?);
        }
        *column = as_type(column.clone().unalias(), field.data_type(), Language::DataFusion).alias(field.name());
    }
    Ok(LogicalPlanBuilder::from(Arc::unwrap_or_clone(projection.input)).project(columns)?.build()?)
}

fn as_type(value: Expr, kind: &DataType, language: Language) -> Expr {
    if kind.is_nested() {
        return value;
    }
    let one = |value: Box<Expr>| Box::new(stored(*value, kind, language));
    match value {
        Expr::Case(mut case) => {
            case.when_then_expr = case.when_then_expr.into_iter().map(|(when, then)| (when, one(then))).collect();
            case.else_expr = case.else_expr.map(one);
            Expr::Case(case)
        }
        value => stored(value, kind, language),
    }
}

/// The plan with the columns of the table, each with the value that stands in its place; NULL where there is none. The columns
/// of `fixed` have one value in all rows, and no place in the plan.
///
/// # Errors
/// `invalid-job` (code `write-columns`) when there are more or fewer values, or a column that is not there.
pub(crate) fn placed(
    plan: LogicalPlan,
    table: &Snapshot,
    into: &[String],
    fixed: &[(String, Expr)],
    state: &SessionState,
) -> Result<LogicalPlan> {
    let (fields, language) = (&table_fields(table), spark_sql::language(state));
    let fixed_at = |name: &str| fixed.iter().position(|(column, _)| column.eq_ignore_ascii_case(name));
    let into: Vec<&str> = match into {
        [] => fields.iter().map(|field| field.name().as_str()).filter(|name| fixed_at(name).is_none()).collect(),
        names => names.iter().map(String::as_str).collect(),
    };
    for (at, name) in into.iter().enumerate() {
        let is_there = fields.iter().any(|field| field.name().eq_ignore_ascii_case(name));
        let is_twice = fixed_at(name).is_some() || into.iter().take(at).any(|other| other.eq_ignore_ascii_case(name));
        if !is_there || is_twice {
            let names: Vec<&str> = fields.iter().map(|field| field.name().as_str()).collect();
            let problem = if is_twice { "is named twice" } else { "is not there" };
            let message = format!("column '{name}' {problem}: the table has {}", names.join(", "));
            return Err(EngineError::invalid("write-columns", message));
        }
    }
    let given = plan.schema().fields().len();
    if given != into.len() {
        let message = format!("the query gives {} for {}", counted(given, "value"), counted(into.len(), "column"));
        return Err(EngineError::invalid("write-columns", message));
    }
    let has_value = |name: &str| fixed_at(name).is_some() || into.iter().any(|into| into.eq_ignore_ascii_case(name));
    if let Some(name) = table.computed_columns().find(|name| !has_value(name)) {
        let message =
            format!("column '{name}' has a default or a formula, which is not computed here: give it a value");
        return Err(EngineError::invalid("write-columns", message));
    }
    let mut columns = Vec::with_capacity(fields.len());
    for field in fields {
        let at = into.iter().position(|name| name.eq_ignore_ascii_case(field.name()));
        let value = match at.and_then(|at| plan.schema().iter().nth(at)) {
            Some((relation, value)) => {
                let column = Expr::Column(Column::new(relation.cloned(), value.name()));
                if language == Language::Postgres {
                    assignment::stored(column, value.data_type(), field, state)?
                } else if value.data_type() == field.data_type() || field.data_type().is_nested() {
                    column
                } else {
                    stored(column, field.data_type(), language)
                }
            }
            None => match fixed_at(field.name()).and_then(|at| fixed.get(at)) {
                Some((_, value)) => cast(value.clone(), field.data_type().clone()),
                None => lit(ScalarValue::try_from(field.data_type())?),
            },
        };
        columns.push(value.alias(field.name()));
    }
    Ok(LogicalPlanBuilder::from(plan).project(columns)?.build()?)
}
