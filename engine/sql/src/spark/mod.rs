//! Spark's SQL with Spark 4's meaning, for jobs with `[job] version = 2`: one way from a text and a session to a plan.
//!
//! `lake_job` reads the text. `using_joins` writes joins with ON. `syntax` writes its tree in the constructs that
//! DataFusion plans, by way of `selects`, `aliases`, `views`, `unions`, `counted_sets`, `cast_names`, `pivots`,
//! `as_of_joins`, `expressions`, `spellings`,
//! `lambdas`, `time_windows`, `intervals`, `seeds`, `parts`, `named_windows` and `constants`; `names` finds columns in
//! any spelling, `stars` those of a `*`, and `calls` what does the work of a function that is not there, and which
//! functions ask a clock. While DataFusion plans, it asks `operators` (with `binary`, `guard`, `numbers`) and `types`
//! what Spark makes of two values and of a name. Where types are coerced, `casts` and `string_casts`
//! make of a cast what it is in Spark, and `totals` of a sum or an average; `sessions` finds the
//! groups of `session_window`, and `sliding` those of windows that overlap. `lambda_places` mends what the optimizer
//! does to lambda functions. `lake-engine-functions` has those that DataFusion lacks or has with another meaning, `known` finds
//! them by name; `arithmetic` has those that no one calls by name. Where a query has no plan, `text_totals` lets its sums
//! and averages read texts as numbers. `subqueries` plans those that DataFusion does not, and `ordered_rows`
//! gives `first` and `last` the order of one. `map_keys` lets a map have a key twice, where a session allows that.
//! `legacy` has what differs when ANSI mode is off.
//!
//! Version 1 has `using_joins`, `counted_sets`, `subqueries`, `correlated` (subqueries with a condition on the row around
//! them) and `late_conditions` (those that must stay above an aggregate) too, because DataFusion gives wrong rows without them.
//!
//! Never here: job.toml, stores, where a plan runs.

mod aliases;
mod arithmetic;
mod as_of_joins;
mod binary;
mod calls;
mod cast_names;
mod casts;
mod constants;
mod counted_sets;
mod expressions;
mod guard;
mod intervals;
mod known;
mod lambda_places;
mod lambdas;
mod legacy;
mod map_keys;
mod named_windows;
mod names;
mod numbers;
mod operators;
mod ordered_rows;
mod parts;
mod pivots;
mod reordered_structs;
mod seeds;
mod selects;
mod sessions;
mod sliding;
mod spellings;
mod stars;
mod syntax;
mod text_totals;
mod time_windows;
mod totals;
mod types;
mod union_fields;
mod unions;
mod using_joins;
mod views;

use std::sync::Arc;

use arrow::array::timezone::Tz;
use datafusion::common::DFSchema;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::expr_rewriter::FunctionRewrite as _;
use datafusion::logical_expr::{Expr, LogicalPlan};
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use datafusion::prelude::{SessionConfig, SessionContext};
use datafusion::sql::parser::Statement;
use datafusion::sql::sqlparser::ast::{ExprWithAlias, Query, Statement as Sql};
use lake_engine_base::dialect::{EvalMode, Spoken};
use lake_engine_base::error::words::IN_BACKTICKS;
use lake_engine_base::missing_columns::missing;
use lake_engine_base::moment::Moment;
use lake_engine_base::{EngineError, new_rows, titles};
pub use lake_engine_functions::string_casts::show_intervals;
use lake_engine_functions::{self as functions, string_casts};
use lake_job::Language;

pub(crate) use self::arithmetic::Operation;
pub use self::counted_sets::CountedSets;
pub(crate) use self::counted_sets::nest_all as nest_counted_sets;
pub use self::reordered_structs::has_reordered_structs;
pub use self::sessions::FUNCTION as SESSION_WINDOW;
pub use self::time_windows::FUNCTION as WINDOW;
pub(crate) use self::totals::Sums;
pub(crate) use self::using_joins::UsingJoins;

/// The zone of jobs that name none.
const DEFAULT_ZONE: &str = "UTC";

/// The session that `builder` begins with this configuration, but its SQL is Spark's, and times without a zone are in `time_zone`.
/// It has the [`EvalMode`] of the configuration.
///
/// # Errors
/// `invalid-job` when there is no such zone.
pub fn session_of(
    config: SessionConfig,
    time_zone: Option<&str>,
    builder: impl FnOnce(SessionConfig) -> SessionStateBuilder,
) -> lake_engine_base::Result<SessionContext> {
    let time_zone = time_zone.unwrap_or(DEFAULT_ZONE);
    if time_zone.parse::<Tz>().is_err() {
        let message = format!("there is no time zone '{time_zone}': write one such as Europe/Berlin");
        return Err(EngineError::invalid("time-zone", message).within("job.time_zone"));
    }
    let mode = EvalMode::from_config(&config);
    let config = config
        .set_str("datafusion.execution.time_zone", time_zone)
        // Also when the mode is off: plans call other functions then.
        .set_bool("datafusion.execution.enable_ansi_mode", true)
        // Names keep their spelling; `names` compares them without regard to it.
        .set_bool("datafusion.sql_parser.enable_ident_normalization", false)
        .set_bool("datafusion.sql_parser.parse_float_as_decimal", true)
        .set_str("datafusion.sql_parser.default_null_ordering", "nulls_min")
        // A LIMIT over an ordered subquery takes its first rows.
        .set_bool("datafusion.sql_parser.enable_subquery_sort_elimination", false)
        .with_extension(Arc::new(Spoken));
    let mut builder = builder(config)
        .with_optimizer_rule(Arc::new(Sums(mode)))
        .with_physical_optimizer_rule(Arc::new(lambda_places::LambdaPlaces));
    let mut functions = functions::all();
    if mode == EvalMode::Legacy {
        functions.scalar = functions::legacy::with_legacy_coercion(functions.scalar);
    }
    let known = known::Known::new(&functions.scalar);
    if let Some(analyzer) = builder.analyzer() {
        let is_utc = time_zone == DEFAULT_ZONE;
        analyzer.add_function_rewrite(Arc::new(casts::Casts { functions: known.clone(), is_utc }));
        analyzer.add_function_rewrite(Arc::new(guard::Choices));
        analyzer.add_function_rewrite(Arc::new(string_casts::Texts));
        analyzer.add_function_rewrite(Arc::new(totals::Averages));
        analyzer.rules.insert(0, Arc::new(ordered_rows::OrderedRows));
        analyzer.rules.insert(0, Arc::new(sessions::Sessions));
        analyzer.rules.insert(0, Arc::new(sliding::SlidingWindows));
        // For what was cast where types were coerced.
        let conversions = Arc::new(casts::Conversions { functions: known.clone(), is_utc });
        let keys = Arc::new(map_keys::MapKeys(known.clone()));
        analyzer.rules.push(Arc::new(ApplyFunctionRewrites::new(vec![
            Arc::new(string_casts::Texts),
            conversions,
            keys,
        ])));
    }
    let operators = operators::Operators { time_zone: Arc::from(time_zone), functions: known };
    builder.expr_planners().get_or_insert_default().insert(0, Arc::new(operators));
    if mode == EvalMode::Legacy {
        builder.expr_planners().get_or_insert_default().insert(0, Arc::new(legacy::LegacyOperators));
    }
    // The first place is that of `KeylessTables`.
    builder.relation_planners().get_or_insert_default().insert(1, Arc::new(views::Views));
    builder.relation_planners().get_or_insert_default().insert(2, Arc::new(unions::Unions(mode)));
    builder.relation_planners().get_or_insert_default().insert(3, Arc::new(CountedSets(Language::Spark, mode)));
    if let Some(optimizer) = builder.optimizer() {
        guard::add_after_filters(optimizer);
    }
    *builder.type_planner() = Some(Arc::new(types::Types));
    functions.add_to(&mut builder);
    Ok(SessionContext::new_with_state(builder.build()))
}

/// The functions that plans of these sessions call; every process that decodes plans must know them.
pub fn planned_functions() -> functions::Functions {
    let mut functions = functions::all();
    functions.scalar.extend(arithmetic::all());
    functions.scalar.extend(functions::legacy::all());
    functions.scalar.push(string_casts::function());
    functions.scalar.push(functions::sliding_windows());
    functions.aggregate.extend(totals::all());
    functions
}

/// The plan of a query over the session's tables.
///
/// # Errors
/// `invalid-job`: the text is no query in Spark's SQL, uses what is not supported, or does not fit the tables. With its
/// place where that is known.
pub(crate) async fn plan(state: &SessionState, text: &str) -> Result<LogicalPlan> {
    plan_query(state, lake_job::spark_query(text)?).await
}

/// As [`plan`], of a query that was parsed.
///
/// # Errors
/// As [`plan`].
pub(crate) async fn plan_query(state: &SessionState, mut query: Box<Query>) -> Result<LogicalPlan> {
    new_rows::rewrite(&mut *query);
    let mut joins = UsingJoins::new(Language::Spark);
    let error = match Box::pin(planned_with_joins(state, &mut query, &mut joins)).await {
        Err(error) => error,
        planned => return planned,
    };
    let has_titles = titles::give(&mut *query);
    let has_totals = text_totals::read(&mut *query);
    if has_titles || has_totals {
        // An error of this one has other names in it than the text.
        if let Ok(plan) = Box::pin(planned_with_joins(state, &mut query, &mut joins)).await {
            return titles::show(plan);
        }
    }
    Err(with_backticks(error))
}

/// Messages about columns have names as Spark's SQL does: what is in double quotes is a text there.
fn with_backticks(error: DataFusionError) -> DataFusionError {
    if missing(&error).is_empty() { error } else { error.context(IN_BACKTICKS) }
}

/// The joins with USING stay written in `query`.
async fn planned_with_joins(state: &SessionState, query: &mut Query, joins: &mut UsingJoins) -> Result<LogicalPlan> {
    while let Some(question) = joins.question(query) {
        let Err(answer) = Box::pin(planned_as_written(state, Box::new(question), joins)).await else { break };
        joins.write(query, answer)?;
    }
    Box::pin(planned_as_written(state, Box::new(query.clone()), joins)).await
}

async fn planned_as_written(state: &SessionState, mut query: Box<Query>, joins: &UsingJoins) -> Result<LogicalPlan> {
    syntax::rewrite(&mut *query)?;
    calls::check(state, &*query)?;
    let mode = EvalMode::from_config(state.config());
    if mode == EvalMode::Legacy {
        legacy::rewrite_syntax(&mut *query)?;
    }
    loop {
        let statement = Statement::Statement(Box::new(Sql::Query(query.clone())));
        match state.statement_to_plan(statement).await {
            Err(error)
                if names::resolve(&mut *query, &error)
                    || joins.resolve(&mut *query, &error)
                    || stars::expand(&mut *query, &error)
                    || views::resolve(&mut *query, &error) => {}
            Err(error) => {
                let Some(outside) = names::outside_subquery(&query, &error) else { return Err(error) };
                let answer = state.statement_to_plan(Statement::Statement(Box::new(Sql::Query(outside)))).await;
                if !answer.is_err_and(|answer| names::resolve(&mut *query, &answer)) {
                    return Err(error);
                }
            }
            // With the types of the table that is made of them.
            Ok(planned) => {
                let planned = unions::typed(union_fields::UnionTree::new(&query.body).rename_fields(planned)?, mode)?;
                return if mode == EvalMode::Ansi { Ok(planned) } else { legacy::rewrite_plan(planned) };
            }
        }
    }
}

/// An expression over the columns of `schema`.
///
/// # Errors
/// As [`plan`].
pub fn expression(state: &SessionState, text: &str, schema: &DFSchema) -> Result<Expr> {
    let mut expr = lake_job::spark_expression(text)?;
    syntax::rewrite(&mut expr)?;
    seeds::check_row(&expr)?;
    calls::check(state, &expr)?;
    let is_legacy = EvalMode::from_config(state.config()) == EvalMode::Legacy;
    if is_legacy {
        legacy::rewrite_syntax(&mut expr)?;
    }
    let mut planned = loop {
        let expression = ExprWithAlias { expr: expr.clone(), alias: None };
        match state.create_logical_expr_from_sql_expr(expression, schema) {
            Err(error) if names::resolve(&mut expr, &error) => {}
            planned => break planned.map_err(with_backticks)?,
        }
    };
    if is_legacy {
        planned = legacy::rewrite_expression(planned, schema)?;
    }
    if let Some(moment) = state.config().get_extension::<Moment>() {
        planned = planned.transform_up(|node| moment.as_ref().rewrite(node, schema, state.config_options()))?.data;
    }
    // What a plan gets from its analyzer.
    for rewrite in state.analyzer().function_rewrites() {
        planned = planned.transform_up(|node| rewrite.rewrite(node, schema, state.config_options()))?.data;
    }
    Ok(planned)
}

/// Whether a query gives the same rows at any time while its tables stay the same: it asks no clock and leaves nothing to
/// chance. `false` for a text that is no query.
pub fn is_settled_query(state: &SessionState, text: &str) -> bool {
    let Ok(mut query) = lake_job::spark_query(text) else { return false };
    syntax::rewrite(&mut *query).is_ok() && calls::are_settled(state, &*query)
}

/// The same of an expression over the columns of a row.
pub fn is_settled_expression(state: &SessionState, text: &str) -> bool {
    let Ok(mut expression) = lake_job::spark_expression(text) else { return false };
    syntax::rewrite(&mut expression).is_ok() && calls::are_settled(state, &expression)
}
