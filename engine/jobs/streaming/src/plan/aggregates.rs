//! What an aggregation of a stream remembers. Pure.
//!
//! Counts, sums, extremes and averages keep one row for each group. For any other aggregate the state has the input rows of the
//! open groups, so each function of a query also works in a stream, and no state depends on the insides of an accumulator.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::functions_aggregate::count::count_udaf;
use datafusion::functions_aggregate::sum::sum_udaf;
use datafusion::logical_expr::expr::AggregateFunction;
use datafusion::logical_expr::{Aggregate, AggregateUDF, Expr, ExprSchemable as _, Volatility, cast, ident};
use lake_engine_base::Result;
use lake_engine_sql::spark::{SESSION_WINDOW, WINDOW};
use lake_engine_warehouse::ORDER_SENSITIVE;

use super::{Flow, Operator, OutputMode, Planner, micros, refused};

pub(crate) struct Aggregation {
    pub(crate) node: Aggregate,
    pub(crate) mode: OutputMode,
    /// The columns of the groups, but for a session.
    pub(crate) keys: Vec<Column>,
    /// The call of `session_window`, and the column of its group.
    pub(crate) session: Option<(Expr, Column)>,
    /// In microseconds, over the keys or the input: when the watermark closes the group.
    pub(crate) expiry: Option<Expr>,
    /// One for each aggregate; `None` where the input rows are kept.
    pub(crate) partials: Option<Vec<Partial>>,
    pub(crate) is_order_sensitive: bool,
    /// Without partials: what the state has for the aggregates. Each is computed once, because it may be random or a time.
    pub(crate) arguments: Vec<Expr>,
    /// The aggregates over the columns of these.
    pub(crate) calls: Vec<Expr>,
}

/// An aggregate that is computed in pieces.
pub(crate) struct Partial {
    /// Named aggregates of the input, each with the function that puts its pieces together.
    pub(crate) pieces: Vec<(Expr, Arc<AggregateUDF>)>,
    /// Over the columns of the pieces.
    pub(crate) result: Expr,
}

impl Planner<'_> {
    pub(super) fn aggregation(&mut self, node: &Aggregate, inputs: &[Flow], flow: &mut Flow) -> Result<Operator> {
        self.add_state(flow, 1, "an aggregation")?;
        let calls: Vec<&AggregateFunction> = node.aggr_expr.iter().filter_map(call).collect();
        if calls.iter().any(|call| call.params.distinct) {
            return Err(refused("an aggregate of distinct values over a stream", "call approx_count_distinct()"));
        }
        if node.aggr_expr.iter().any(|value| calls_function(value, WINDOW)) {
            return Err(refused("window() within an aggregate of a stream", "select the window first"));
        }
        let has_sets = node.group_expr.iter().any(|key| matches!(key, Expr::GroupingSet(_)));
        let groups = node.group_expr.iter().zip(node.schema.columns());
        let (sessions, keys): (Vec<_>, Vec<_>) = groups.partition(|(key, _)| calls_function(key, SESSION_WINDOW));
        let session = sessions.first().map(|(key, column)| ((*key).clone().unalias(), column.clone()));
        if (has_sets && self.mode != OutputMode::Complete) || (session.is_some() && self.mode == OutputMode::Update) {
            return Err(refused("this output mode for sessions, rollup() or cube()", "write complete"));
        }
        let time = flow.times.iter().find(|time| time.is_window).or(flow.times.first());
        let expiry = match (self.mode, time, &session) {
            (OutputMode::Complete, ..) | (OutputMode::Update, None, _) => None,
            (_, Some(time), Some((call, column))) if time.column == *column => Some(micros(call.clone())),
            (_, Some(time), None) => Some(micros(Expr::Column(time.column.clone()))),
            _ => {
                let remedy = "call withWatermark() and group by a window of its column, or write update or complete";
                return Err(refused("the output mode append for groups that no watermark closes", remedy));
            }
        };
        self.uses_watermark |= self.mode != OutputMode::Complete && inputs.iter().any(|input| input.lag_us.is_some());
        flow.has_updates = self.mode != OutputMode::Append;
        let partials = node.aggr_expr.iter().enumerate().map(|(index, value)| partial(node, index, value));
        let mut arguments = Vec::new();
        let over_arguments =
            node.aggr_expr.iter().map(|value| over_arguments(value, &mut arguments)).collect::<Result<_>>()?;
        Ok(Operator::Aggregate(Box::new(Aggregation {
            calls: over_arguments,
            arguments,
            node: node.clone(),
            mode: self.mode,
            keys: if has_sets { Vec::new() } else { keys.into_iter().map(|(_, column)| column).collect() },
            partials: partials.collect::<Option<_>>().filter(|_| !has_sets && session.is_none()),
            session,
            expiry,
            is_order_sensitive: calls.iter().map(|call| call.func.name()).any(is_order_sensitive),
        })))
    }
}

impl Aggregation {
    /// The names of its functions, which a checkpoint must have had, too.
    pub(crate) fn functions(&self) -> Vec<&str> {
        self.node.aggr_expr.iter().filter_map(call).map(|call| call.func.name()).collect()
    }
}

/// A set has the same members in any order, so its state needs no numbers of arrival.
fn is_order_sensitive(function: &str) -> bool {
    function != "spark_collect_set" && ORDER_SENSITIVE.contains(&function)
}

/// The aggregate over columns, whose values are added to `arguments`. Constants stay, because some functions need them.
fn over_arguments(value: &Expr, arguments: &mut Vec<Expr>) -> Result<Expr> {
    let varies = |part: &Expr| {
        let is_time =
            part.as_literal().is_some_and(|it| matches!(it.data_type(), DataType::Timestamp(..) | DataType::Date32));
        let is_stable =
            matches!(part, Expr::ScalarFunction(call) if call.func.signature().volatility != Volatility::Immutable);
        Ok(is_time || is_stable || matches!(part, Expr::Column(_)))
    };
    let call = value.clone().unalias().map_children(|argument| {
        if !argument.exists(varies)? {
            return Ok(Transformed::no(argument));
        }
        let name = format!("__argument_{}", arguments.len());
        arguments.push(argument.unalias().alias(&name));
        Ok(Transformed::yes(ident(name)))
    })?;
    let (relation, name) = value.qualified_name();
    Ok(call.data.alias_qualified(relation, name))
}

fn partial(node: &Aggregate, index: usize, value: &Expr) -> Option<Partial> {
    let (call, kind) = (call(value)?, value.get_type(node.input.schema()).ok()?);
    let name = |piece: &str| format!("__{piece}_{index}");
    let piece = |func: Arc<AggregateUDF>, args: Vec<Expr>, piece: &str| {
        let mut call = AggregateFunction { func, ..call.clone() };
        call.params.args = args;
        Expr::AggregateFunction(call).alias(name(piece))
    };
    let args = call.params.args.clone();
    let merge = match call.func.name() {
        "count" | "sum" => sum_udaf(),
        "min" | "max" | "bool_and" | "bool_or" => call.func.clone(),
        "avg" if kind == DataType::Float64 => {
            let doubles = args.iter().map(|value| cast(value.clone(), DataType::Float64)).collect();
            let pieces = [piece(sum_udaf(), doubles, "sum"), piece(count_udaf(), args, "count")];
            let result = ident(name("sum")) / cast(ident(name("count")), DataType::Float64);
            return Some(Partial { pieces: pieces.into_iter().map(|piece| (piece, sum_udaf())).collect(), result });
        }
        _ => return None,
    };
    Some(Partial { pieces: vec![(piece(call.func.clone(), args, "value"), merge)], result: ident(name("value")) })
}

fn call(value: &Expr) -> Option<&AggregateFunction> {
    match value {
        Expr::Alias(alias) => call(&alias.expr),
        Expr::AggregateFunction(call) => Some(call),
        _ => None,
    }
}

fn calls_function(value: &Expr, name: &str) -> bool {
    value.exists(|part| Ok(matches!(part, Expr::ScalarFunction(call) if call.name() == name))).unwrap_or(false)
}
