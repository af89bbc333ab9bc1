//! What stands after an AND or OR is not computed where what stands before it has decided: `b <> 0 AND a / b > 1`. Pure.
//!
//! DataFusion computes both sides for all rows of a batch. Where the right one may fail, it is put into a CASE, which does
//! not. The left one stays beside it: conditions that files and joins know are those of a plain AND.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ExprSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{AggregateFunctionParams, ScalarFunction};
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::utils::{conjunction, find_valid_equijoin_key_pair, split_conjunction};
use datafusion::logical_expr::{
    BinaryExpr, Case, Cast, Expr, ExprSchemable, Filter, LogicalPlan, Operator, TryCast, lit,
};
use datafusion::optimizer::push_down_filter::PushDownFilter;
use datafusion::optimizer::{ApplyOrder, Optimizer, OptimizerConfig, OptimizerRule};
use lake_engine_base::plan_limits::count_expressions;
use lake_engine_functions::is_time;

use crate::balance::balanced;

/// Functions that fail for some values, by their names in plans.
const FAILING: [&str; 14] = [
    "spark_cast_interval",
    "spark_converted",
    "spark_divide_interval",
    "spark_element_at",
    "spark_get_item",
    "spark_make_date",
    "spark_make_timestamp",
    "spark_parse_json",
    "spark_raise_error",
    "spark_to_binary",
    "spark_to_number",
    "spark_to_time",
    "spark_unix_timestamp",
    "spark_variant_get",
];

/// Those that fail for zero as their last argument.
const DIVIDING: [&str; 2] = ["lake_divide", "lake_remainder"];

/// Those that fail for texts that are no times.
const READING: [&str; 3] = ["spark_to_date", "spark_to_timestamp", "spark_to_timestamp_ntz"];

/// Of the conditions that may fail themselves, so many are looked at for a guard.
pub(crate) const MAX_FAILING_GUARDS: usize = 8;
/// Such a guard has its own guards in it, and is computed once more for each condition that repeats it.
const MAX_FAILING_GUARD_NODES: usize = 64;

/// An operand of AND or OR, computed only where those before it leave the result open; `None` where it never fails.
pub(crate) fn guarded<'a>(
    before: impl Iterator<Item = &'a Expr>,
    op: Operator,
    right: &Expr,
    schema: &dyn ExprSchema,
) -> Option<Expr> {
    // The optimizer finds neither the key of a join nor a bound for files in a CASE. So a condition that may fail itself guards
    // only a single test of the same value here, as `int(s) <> 0` does for `k / int(s) > 1`.
    let is_related = |guard: &Expr| {
        !matches!(right, Expr::BinaryExpr(BinaryExpr { op: Operator::And | Operator::Or, .. }))
            && exists(right, |part| node_may_fail(part, schema) && contains(guard, part))
    };
    let before = before.filter(|guard| !may_fail(guard, schema) || is_related(guard));
    behind_guards(guards_of(right, before, schema), op, right)
}

/// All conditions that cannot fail, and the last one that may fail and does not compute all that can fail in `right`.
fn guards_of<'a>(right: &Expr, before: impl Iterator<Item = &'a Expr>, schema: &dyn ExprSchema) -> Vec<&'a Expr> {
    if !may_fail(right, schema) || !is_of_one_row(right) {
        return Vec::new();
    }
    let (failing, mut guards): (Vec<&Expr>, Vec<&Expr>) =
        before.filter(|condition| is_of_one_row(condition)).partition(|condition| may_fail(condition, schema));
    let is_useful = |guard: &&Expr| {
        count_expressions(guard) <= MAX_FAILING_GUARD_NODES
            && exists(right, |part| node_may_fail(part, schema) && !contains(guard, part))
    };
    guards.extend(failing.into_iter().rev().take(MAX_FAILING_GUARDS).find(is_useful));
    guards
}

fn behind_guards(guards: Vec<&Expr>, op: Operator, right: &Expr) -> Option<Expr> {
    let guards: Vec<Expr> = guards.into_iter().cloned().collect();
    let (is_open, otherwise) = match op {
        _ if guards.is_empty() => return None,
        Operator::And => (balanced(guards, op).is_not_false(), false),
        _ => (balanced(guards, Operator::Or).is_not_true(), true),
    };
    let when_then_expr = vec![(Box::new(is_open), Box::new(right.clone()))];
    Some(Expr::Case(Case { expr: operand(), when_then_expr, else_expr: Some(Box::new(lit(otherwise))) }))
}

/// Lets the optimizer guard conditions where it has brought those of a subquery and of the query around it into one filter or join.
pub(crate) fn add_after_filters(optimizer: &mut Optimizer) {
    let joining = PushDownFilter::new();
    let place = optimizer.rules.iter().position(|rule| rule.name() == joining.name());
    optimizer.rules.insert(place.map_or(optimizer.rules.len(), |place| place + 1), Arc::new(JoinedFilters));
}

#[derive(Debug)]
struct JoinedFilters;

impl OptimizerRule for JoinedFilters {
    fn name(&self) -> &str {
        "spark_joined_filters"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, _: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        match plan {
            LogicalPlan::Filter(filter) => match guard_conjuncts(&filter.predicate, filter.input.schema(), |_| false) {
                Some(all) => Ok(Transformed::yes(LogicalPlan::Filter(Filter::try_new(all, filter.input)?))),
                None => Ok(Transformed::no(LogicalPlan::Filter(filter))),
            },
            LogicalPlan::Join(mut join) => {
                let Some(filter) = &join.filter else { return Ok(Transformed::no(LogicalPlan::Join(join))) };
                let (left, right) = (join.left.schema(), join.right.schema());
                // In a CASE it could not become a key, and all pairs of rows would be compared.
                let is_key = |condition: &Expr| match condition {
                    Expr::BinaryExpr(BinaryExpr {
                        left: one,
                        op: Operator::Eq | Operator::IsNotDistinctFrom,
                        right: other,
                    }) => find_valid_equijoin_key_pair(one, other, left, right).is_ok_and(|pair| pair.is_some()),
                    _ => false,
                };
                let guarded = left.join(right).ok().and_then(|schema| guard_conjuncts(filter, &schema, is_key));
                let is_changed = guarded.is_some();
                join.filter = guarded.or(join.filter);
                Ok(Transformed::new_transformed(LogicalPlan::Join(join), is_changed))
            }
            other => Ok(Transformed::no(other)),
        }
    }
}

/// `None` when all that may fail are guarded. The optimizer has changed their order, so all that cannot fail come first.
fn guard_conjuncts(predicate: &Expr, schema: &DFSchema, stays: impl Fn(&Expr) -> bool) -> Option<Expr> {
    let (failing, safe): (Vec<&Expr>, Vec<&Expr>) =
        split_conjunction(predicate).into_iter().partition(|condition| may_fail(condition, schema));
    let (mut conditions, mut is_changed) = (safe.iter().copied().cloned().collect::<Vec<Expr>>(), false);
    for condition in failing {
        let before = conditions
            .iter()
            .take(safe.len())
            .chain(conditions.iter().skip(safe.len()).rev().take(MAX_FAILING_GUARDS).rev());
        let mut guards = if stays(condition) { Vec::new() } else { guards_of(condition, before, schema) };
        guards.retain(|guard| !(matches!(condition, Expr::Case(_)) && contains(condition, guard)));
        let new = behind_guards(guards, Operator::And, condition);
        is_changed |= new.is_some();
        conditions.push(new.unwrap_or_else(|| condition.clone()));
    }
    conjunction(conditions).filter(|_| is_changed)
}

/// What makes a CASE one that the simplifier keeps: it makes AND and OR of those whose results are true and false.
fn operand() -> Option<Box<Expr>> {
    Some(Box::new(lit(true)))
}

/// Keeps a CASE from being made AND and OR, where that would compute what may fail. Guards the arguments of an aggregate with its
/// FILTER, which DataFusion applies after it has computed them.
#[derive(Debug)]
pub(crate) struct Choices;

impl FunctionRewrite for Choices {
    fn name(&self) -> &str {
        "spark_choices"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        if let Expr::AggregateFunction(mut call) = expression {
            let is_changed = guard_arguments(&mut call.params, schema);
            return Ok(Transformed::new_transformed(Expr::AggregateFunction(call), is_changed));
        }
        let Expr::Case(Case { expr: None, when_then_expr, else_expr }) = expression else {
            return Ok(Transformed::no(expression));
        };
        let fails = |part: &Expr| may_fail(part, schema);
        let is_condition =
            |(_, then): &(Box<Expr>, Box<Expr>)| then.get_type(schema).is_ok_and(|kind| kind == DataType::Boolean);
        let is_kept = when_then_expr.first().is_some_and(is_condition)
            && (when_then_expr.iter().any(|(when, then)| fails(when) || fails(then))
                || else_expr.as_deref().is_some_and(fails));
        let expr = if is_kept { operand() } else { None };
        let case = Expr::Case(Case { expr, when_then_expr, else_expr });
        Ok(if is_kept { Transformed::yes(case) } else { Transformed::no(case) })
    }
}

fn guard_arguments(call: &mut AggregateFunctionParams, schema: &DFSchema) -> bool {
    let Some(filter) = call.filter.as_ref().filter(|filter| is_of_one_row(filter)) else { return false };
    let mut is_changed = false;
    for value in call.args.iter_mut().chain(call.order_by.iter_mut().map(|key| &mut key.expr)) {
        if !is_guarded_by(value, filter) && value.any_column_refs() && may_fail(value, schema) {
            *value = Expr::Case(Case::new(operand(), vec![(filter.clone(), Box::new(std::mem::take(value)))], None));
            is_changed = true;
        }
    }
    is_changed
}

fn is_guarded_by(value: &Expr, filter: &Expr) -> bool {
    let Expr::Case(Case { expr, when_then_expr, else_expr: None }) = value else { return false };
    *expr == operand() && when_then_expr.iter().all(|(when, _)| **when == *filter)
}

/// Whether the value cannot be computed for each row. What can is left as it is, because files are left out by plain conditions
/// alone.
pub fn may_fail(value: &Expr, schema: &dyn ExprSchema) -> bool {
    exists(value, |node| node_may_fail(node, schema))
}

fn node_may_fail(node: &Expr, schema: &dyn ExprSchema) -> bool {
    match node {
        Expr::BinaryExpr(BinaryExpr { op: Operator::Divide | Operator::Modulo, right, .. }) => {
            !is_other_than_zero(right)
        }
        Expr::ScalarFunction(ScalarFunction { func, args }) if DIVIDING.contains(&func.name()) => {
            !args.last().is_some_and(is_other_than_zero)
        }
        Expr::ScalarFunction(ScalarFunction { func, args }) if READING.contains(&func.name()) => {
            match args.as_slice() {
                [Expr::Literal(text, _)] if text.data_type().is_string() => {
                    text.try_as_str().flatten().is_some_and(|text| !is_time(text))
                }
                [value, ..] => !value.get_type(schema).is_ok_and(|kind| kind.is_temporal()),
                [] => false,
            }
        }
        Expr::ScalarFunction(ScalarFunction { func, args }) if matches!(func.name(), "spark_ceil" | "spark_floor") => {
            args.iter()
                .any(|value| value.any_column_refs() && value.get_type(schema).is_ok_and(|own| own.is_floating()))
        }
        Expr::ScalarFunction(call) => {
            FAILING.contains(&call.name())
                || lake_engine_pg_functions::may_fail(call, &|value| value.get_type(schema).ok())
        }
        Expr::Cast(Cast { expr, field }) if !matches!(expr.as_ref(), Expr::Literal(..)) => {
            !field.data_type().is_string() && expr.get_type(schema).is_ok_and(|from| from.is_string())
        }
        _ => false,
    }
}

fn is_other_than_zero(value: &Expr) -> bool {
    let is_it = |value: ScalarValue| {
        !value.is_null() && ScalarValue::new_zero(&value.data_type()).is_ok_and(|zero| value != zero)
    };
    constant(value).is_some_and(is_it)
}

fn constant(value: &Expr) -> Option<ScalarValue> {
    match value {
        Expr::Literal(value, _) => Some(value.clone()),
        Expr::Cast(Cast { expr, field }) | Expr::TryCast(TryCast { expr, field }) => {
            constant(expr)?.cast_to(field.data_type()).ok()
        }
        _ => None,
    }
}

/// A part that is planned as a join, or that belongs to another query, must stay where it is.
pub(crate) fn is_of_one_row(value: &Expr) -> bool {
    !exists(value, |node| {
        matches!(
            node,
            Expr::InSubquery(_)
                | Expr::Exists(_)
                | Expr::ScalarSubquery(_)
                | Expr::SetComparison(_)
                | Expr::OuterReferenceColumn(..)
        )
    }) && !value.is_volatile()
}

fn contains(value: &Expr, part: &Expr) -> bool {
    exists(value, |node| node == part)
}

fn exists(value: &Expr, is_it: impl Fn(&Expr) -> bool) -> bool {
    value.exists(|node| Ok(is_it(node))).unwrap_or(true)
}
