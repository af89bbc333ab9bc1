//! Calls of functions: whether each function is there, and whether it always gives the same. Pure.
//!
//! The error about a function that is not there says what does its work, not what has a name like it.

use std::ops::ControlFlow;

use datafusion::error::{DataFusionError, Result};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::Volatility;
use datafusion::sql::sqlparser::ast::{Expr as Sql, Function, FunctionArguments, Spanned, Value};
use lake_engine_base::dialect::FILE_NAME;
use lake_engine_functions::pattern_check;
use lake_job::walk::{Tree, each_expression};

use super::expressions::{arguments, name};
use super::syntax::refused;

/// Names that people know from elsewhere, or that mean nothing here, each with what to write.
const INSTEAD: [(&str, &str); 21] = [
    ("charindex", "locate(part, text)"),
    ("collate", "lower(text), to compare texts in any case"),
    ("convert", "CAST(value AS INT)"),
    ("countif", "count_if(condition)"),
    ("current_user", "the name as a text"),
    ("getdate", "now()"),
    ("group_concat", "listagg(column, ',')"),
    ("iif", "if(condition, one, other)"),
    (FILE_NAME, "it in a query over a source of files"),
    ("json_extract", "get_json_object(text, '$.name')"),
    ("json_value", "get_json_object(text, '$.name')"),
    ("monotonically_increasing_id", "row_number() OVER (ORDER BY column)"),
    ("regexp_matches", "regexp_like(text, pattern)"),
    ("safe_divide", "try_divide(one, other)"),
    ("session_user", "the name as a text"),
    ("spark_partition_id", "a column of the data, such as pmod(hash(column), 8)"),
    ("strftime", "date_format(time, 'yyyy-MM-dd')"),
    ("string_split", "split(text, ',')"),
    ("strptime", "to_timestamp(text, 'yyyy-MM-dd')"),
    ("sysdate", "now()"),
    ("uniform", "least + (most - least) * rand()"),
];

/// What the planner knows without a function of that name.
const BUILT_IN: [&str; 2] = ["unnest", "unnest_outer"];

/// # Errors
/// `invalid-job`, at the first call of a function that the session does not have, or that does not take what the call has.
pub(super) fn check(state: &SessionState, sql: &dyn Tree) -> Result<()> {
    let wrong = each_expression(sql, |node| match node {
        Sql::Function(function) => match problem(state, function) {
            Some(error) => ControlFlow::Break(error),
            None => ControlFlow::Continue(()),
        },
        _ => ControlFlow::Continue(()),
    });
    match wrong {
        ControlFlow::Break(error) => Err(error),
        ControlFlow::Continue(()) => Ok(()),
    }
}

fn problem(state: &SessionState, function: &Function) -> Option<DataFusionError> {
    let (name, place) = (name(function), function.name.span());
    let is_of_many_rows =
        state.aggregate_functions().contains_key(&name) || state.window_functions().contains_key(&name);
    let is_of_one_row =
        state.scalar_functions().contains_key(&name) || state.higher_order_functions().contains_key(&name);
    let is_known = is_of_many_rows || is_of_one_row || BUILT_IN.contains(&name.as_str());
    let is_unanswered = name == FILE_NAME && !state.analyzer().rules.iter().any(|rule| rule.name() == FILE_NAME);
    if is_unanswered || !is_known {
        let instead = INSTEAD.iter().find(|(unknown, _)| *unknown == name);
        let instead = instead.map(|(_, instead)| format!(": write {instead}")).unwrap_or_default();
        return Some(refused(place, format!("there is no function '{name}'{instead}")));
    }
    // The planner would leave them out.
    if !is_of_many_rows && has_rows(function) {
        let message = format!("{name} is a function of one row: leave out its OVER, FILTER, WITHIN GROUP or DISTINCT");
        return Some(refused(place, message));
    }
    wrong_pattern(&name, function)
}

/// The refusal of a pattern that is a constant.
fn wrong_pattern(name: &str, function: &Function) -> Option<DataFusionError> {
    let check = pattern_check(name)?;
    let Sql::Value(pattern) = arguments(function).into_iter().nth(1)? else { return None };
    let (Value::SingleQuotedString(text) | Value::DoubleQuotedString(text)) = &pattern.value else { return None };
    Some(refused(pattern.span, check(text).err()?.message()))
}

/// Whether the call says which rows it is about.
fn has_rows(function: &Function) -> bool {
    let is_distinct = matches!(&function.args, FunctionArguments::List(list) if list.duplicate_treatment.is_some());
    function.over.is_some() || function.filter.is_some() || !function.within_group.is_empty() || is_distinct
}

/// Whether every call gives the same for the same arguments, at any time. `sql` is as [`super::syntax::rewrite`] leaves it:
/// only then a call of the clock has the name of the function that reads it.
pub(super) fn are_settled(state: &SessionState, sql: &dyn Tree) -> bool {
    let visited = each_expression(sql, |node| match node {
        Sql::Function(function) if may_change(state, &name(function)) => ControlFlow::Break(()),
        _ => ControlFlow::Continue(()),
    });
    visited.is_continue()
}

fn may_change(state: &SessionState, name: &str) -> bool {
    let scalar = state.scalar_functions().get(name).map(|function| function.signature().volatility);
    let aggregate = state.aggregate_functions().get(name).map(|function| function.signature().volatility);
    let window = state.window_functions().get(name).map(|function| function.signature().volatility);
    [scalar, aggregate, window].into_iter().flatten().any(|volatility| volatility != Volatility::Immutable)
}
