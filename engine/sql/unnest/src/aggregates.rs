//! Aggregates without keys, which have a row also where no row matches: the count bug. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::{DFSchema, JoinType, ScalarValue};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::{count, first_value, max};
use datafusion::logical_expr::simplify::SimplifyContext;
use datafusion::logical_expr::{Aggregate, EmptyRelation, Expr, LogicalPlan, cast, lit, when};
use datafusion::optimizer::simplify_expressions::ExprSimplifier;

use super::builders::{NameGenerator, aggregate, columns, join, lookup, named, named_as, project, replace};
use super::determinism::base_name;
use super::references::{localize, subquery};

/// Joins each of `rows` with its one row of `groups`, or else with the results of `node` for an empty input.
pub(super) fn join_groups(
    rows: LogicalPlan,
    mut groups: LogicalPlan,
    on: Vec<Expr>,
    node: &Aggregate,
    names: &NameGenerator,
) -> Result<LogicalPlan> {
    let mut items = columns(&rows);
    for ((call, column), field) in node.aggr_expr.iter().zip(node.schema.columns()).zip(node.schema.fields()) {
        let result = Expr::Column(column.clone());
        let result = match empty_result(call, field.data_type()) {
            Some(empty) if empty.is_null() => result,
            Some(zero) => when(result.clone().is_not_null(), result).otherwise(lit(zero))?,
            None => {
                let empty = project(over_empty_input(node)?, vec![named(result.clone(), &names.next())])?;
                let marker = names.append(&mut groups, lit(true))?;
                when(marker.is_not_null(), result).otherwise(Expr::ScalarSubquery(subquery(empty)))?
            }
        };
        items.push(named(result, &column));
    }
    project(join(rows, groups, JoinType::Left, on)?, items)
}

/// Joins `rows` with the `input` of `node`, and aggregates the matches of each row. It reads `rows` once.
pub(super) fn aggregate_by_row(
    mut rows: LogicalPlan,
    mut input: LogicalPlan,
    on: Vec<Expr>,
    node: &Aggregate,
    names: &NameGenerator,
) -> Result<LogicalPlan> {
    let (outer, mut calls) = (Arc::clone(rows.schema()), Vec::new());
    let kept = columns(&rows).into_iter().map(|column| names.push(&mut calls, first_value(column, Vec::new())));
    let mut items = named_as(kept.collect(), &outer);
    let id = names.append_row_number(&mut rows, Vec::new(), Vec::new())?;
    let is_match = names.append(&mut input, lit(true))?.is_not_null();
    for (call, column) in node.aggr_expr.iter().zip(node.schema.columns()) {
        let mut call = localize(call.clone().unalias(), &outer)?;
        if let Expr::AggregateFunction(function) = &mut call {
            let own = function.params.filter.take();
            function.params.filter = Some(Box::new(own.into_iter().fold(is_match.clone(), |all, own| all.and(*own))));
        }
        items.push(named(names.push(&mut calls, call), &column));
    }
    project(aggregate(join(rows, input, JoinType::Left, on)?, vec![id], calls)?, items)
}

/// Exactly one row with the only value of `plan`: NULL without a row, and `error` for several.
pub(super) fn single_value(plan: LogicalPlan, error: &Expr, names: &NameGenerator) -> Result<LogicalPlan> {
    let (value, data_type) = (Expr::from(plan.schema().qualified_field(0)), plan.schema().field(0).data_type().clone());
    // Unlike the first value, the maximum is known to be deterministic.
    let has_max = data_type.is_numeric()
        || data_type.is_string()
        || matches!(data_type, DataType::Date32 | DataType::Timestamp(..));
    let mut calls = Vec::new();
    let value = names.push(&mut calls, if has_max { max(value) } else { first_value(value, Vec::new()) });
    let rows = names.push(&mut calls, count(lit(1_i64)));
    let value = when(rows.gt(lit(1_i64)), cast(error.clone(), data_type)).otherwise(value)?;
    project(aggregate(plan, Vec::new(), calls)?, vec![named(value, &names.next())])
}

/// The aggregate of a plan such as `SELECT 0.2 * avg(x)` and the value over its columns, if that is NULL for an empty input.
pub(super) fn null_when_empty(mut plan: &LogicalPlan) -> Option<(&Aggregate, Expr)> {
    let mut value = columns(plan).into_iter().next()?;
    while let LogicalPlan::Projection(projection) = plan {
        let items: Vec<_> = columns(plan).into_iter().zip(projection.expr.iter().cloned().map(Expr::unalias)).collect();
        value = replace(value, &mut |part| lookup(&items, part)).ok()?;
        plan = projection.input.as_ref();
    }
    let LogicalPlan::Aggregate(node) = plan else { return None };
    if !node.group_expr.is_empty() || value.contains_outer() || value.is_volatile() {
        return None;
    }
    let results = node.aggr_expr.iter().zip(node.schema.fields());
    let results =
        results.map(|(call, field)| empty_result(call, field.data_type()).filter(ScalarValue::is_null).map(lit));
    let results: Vec<_> = columns(plan).into_iter().zip(results.collect::<Option<Vec<Expr>>>()?).collect();
    let empty = replace(value.clone(), &mut |part| lookup(&results, part)).ok()?;
    let simplifier = ExprSimplifier::new(SimplifyContext::builder().build());
    let empty = simplifier.simplify(simplifier.coerce(empty, &DFSchema::empty()).ok()?).ok()?;
    matches!(empty, Expr::Literal(empty, _) if empty.is_null()).then_some((node, value))
}

/// What `node` gives when its input has no rows. It has no outer references.
fn over_empty_input(node: &Aggregate) -> Result<LogicalPlan> {
    let mut null = |part: &Expr| match part {
        Expr::OuterReferenceColumn(field, _) => Some(cast(lit(ScalarValue::Null), field.data_type().clone())),
        _ => None,
    };
    let calls = node.aggr_expr.iter().map(|call| replace(call.clone(), &mut null)).collect::<Result<_>>()?;
    let empty = EmptyRelation { produce_one_row: false, schema: Arc::clone(node.input.schema()) };
    aggregate(LogicalPlan::EmptyRelation(empty), Vec::new(), calls)
}

/// The results of the usual functions for an empty input. What a function declares as its default is not always that.
fn empty_result(call: &Expr, data_type: &DataType) -> Option<ScalarValue> {
    match call {
        Expr::Alias(alias) => empty_result(&alias.expr, data_type),
        Expr::AggregateFunction(call) => match base_name(call.func.name()) {
            "count" => ScalarValue::new_zero(data_type).ok(),
            "sum" | "avg" | "min" | "max" | "first_value" | "last_value" | "bool_or" => {
                ScalarValue::try_from(data_type).ok()
            }
            _ => None,
        },
        _ => None,
    }
}
