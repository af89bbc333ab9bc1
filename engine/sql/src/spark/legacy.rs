//! Spark's SQL with ANSI mode off. Pure.
//!
//! What changes the type of a result is decided while SQL is planned, in `operators`. All else is one pass over the finished
//! plan of the query. It is no rule of the analyzer, because the casts that a write puts on top must still fail: Spark's
//! policy for stores does not depend on the mode.

use std::ops::ControlFlow;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{BinaryExpr, Cast, Expr, ExprSchemable, LogicalPlan, binary_expr, cast, try_cast};
use datafusion::sql::sqlparser::ast::{
    BinaryOperator, DataType as SqlType, Expr as Sql, UnaryOperator, Value, ValueWithSpan,
};
use lake_engine_functions::legacy::{self, cast_depends_on_mode};
use lake_engine_functions::{is_time, variant_type};
use lake_engine_optimizer::comparisons::compares;
use lake_job::walk::{Tree, each_expression_mut};

pub(super) use self::operators::LegacyOperators;
use super::constants::type_value;
use super::expressions::{number, operation};
use super::syntax::refused;

mod calls;
mod comparisons;
mod operators;

/// Constants that Spark casts to dates. They stay errors, because NULL would be a wrong answer.
const SPECIAL_DATES: [&str; 5] = ["epoch", "now", "today", "tomorrow", "yesterday"];

/// The plan of a query, with NULL in place of errors.
pub(super) fn rewrite_plan(plan: LogicalPlan) -> Result<LogicalPlan> {
    let rewritten = plan.transform_up_with_subqueries(|node| {
        let (schema, names) = (merge_schema(&node.inputs()), NamePreserver::new(&node));
        let rewrite = |expression: Expr| -> Result<Transformed<Expr>> {
            let name = names.save(&expression);
            Ok(Transformed::yes(name.restore(rewrite_expression(expression, &schema)?)))
        };
        let node = node.map_expressions(|expression| match &expression {
            // It cannot have a name. Its members are the columns.
            Expr::GroupingSet(_) => expression.map_children(&rewrite),
            // Its argument has to stay equal to one of them.
            Expr::AggregateFunction(call) if call.func.name() == "grouping" => expression.map_children(&rewrite),
            _ => rewrite(expression),
        })?;
        with_new_schema(node.data).map(Transformed::yes)
    })?;
    Ok(rewritten.data)
}

/// The same for one expression.
pub(super) fn rewrite_expression(expression: Expr, schema: &DFSchema) -> Result<Expr> {
    Ok(expression.transform_up(|node| rewrite_node(node, schema).map(Transformed::yes))?.data)
}

/// Prepares what DataFusion plans without asking a planner of ours.
///
/// # Errors
/// For `DATE '2026-02-30'`. It is planned as a cast, which would give NULL.
pub(super) fn rewrite_syntax(sql: &mut dyn Tree) -> Result<()> {
    let visited = each_expression_mut(sql, |node| {
        match node {
            Sql::TypedString(literal)
                if matches!(literal.data_type, SqlType::Date | SqlType::Timestamp(..) | SqlType::TimestampNtz(_))
                    && literal.value.value.clone().into_string().is_some_and(|string| !is_time(&string)) =>
            {
                let message = format!("{} is invalid: write '2026-03-01' or '2026-03-01 08:30:00'", literal.value);
                return ControlFlow::Break(refused(literal.value.span, message));
            }
            Sql::UnaryOp { op: UnaryOperator::Minus, expr } if !is_signed_literal(expr) => {
                let value = Sql::clone(expr);
                *node = operation(value, BinaryOperator::Custom(operators::NEGATE.to_owned()), number("0"));
            }
            // The type of an integer decides how many bytes it has.
            Sql::Cast { expr, data_type: SqlType::Binary(_), .. } => type_value(expr),
            _ => {}
        }
        ControlFlow::Continue(())
    });
    visited.break_value().map_or(Ok(()), Err)
}

/// Whether a minus before it becomes a part of the constant.
fn is_signed_literal(value: &Sql) -> bool {
    matches!(value, Sql::Interval(_) | Sql::Value(ValueWithSpan { value: Value::Number(..), .. }))
}

/// The node with the columns that may be NULL now.
fn with_new_schema(node: LogicalPlan) -> Result<LogicalPlan> {
    let LogicalPlan::Values(mut rows) = node else { return node.recompute_schema() };
    let (mut fields, no_columns) = (Vec::new(), DFSchema::empty());
    for (at, (table, field)) in rows.schema.iter().enumerate() {
        let mut values = rows.values.iter().filter_map(|row| row.get(at));
        let is_nullable = field.is_nullable() || values.any(|value| value.nullable(&no_columns).unwrap_or(true));
        fields.push((table.cloned(), Arc::new(field.as_ref().clone().with_nullable(is_nullable))));
    }
    rows.schema = Arc::new(DFSchema::new_with_metadata(fields, rows.schema.metadata().clone())?);
    Ok(LogicalPlan::Values(rows))
}

fn rewrite_node(node: Expr, schema: &DFSchema) -> Result<Expr> {
    match node {
        Expr::Cast(Cast { expr, field }) if may_fail(&expr, field.data_type(), schema) => {
            legacy::cast(*expr, field.data_type())
        }
        Expr::Cast(Cast { expr, field }) if type_of(&expr, schema) == variant_type() => {
            Ok(try_cast(*expr, field.data_type().clone()))
        }
        Expr::Negative(value) if type_of(&value, schema).is_signed_integer() => calls::negate(*value),
        Expr::BinaryExpr(BinaryExpr { left, op, right }) if compares(op) => {
            let (left, right) = comparisons::coerce(*left, *right, schema)?;
            Ok(binary_expr(left, op, right))
        }
        Expr::Between(between) => comparisons::between(between, schema),
        Expr::InList(list) => comparisons::in_list(list, schema),
        Expr::InSubquery(lookup) => comparisons::in_subquery(lookup, schema),
        Expr::ScalarFunction(call) => calls::scalar(call, schema),
        Expr::AggregateFunction(call) => calls::aggregate(call, schema),
        Expr::WindowFunction(call) => calls::window(call, schema),
        other => Ok(other),
    }
}

/// Casts that cannot fail stay casts, which the optimizer knows.
fn convert(value: Expr, to: &DataType, schema: &DFSchema) -> Result<Expr> {
    if may_fail(&value, to, schema) {
        return legacy::cast(value, to);
    }
    Ok(if type_of(&value, schema) == *to { value } else { cast(value, to.clone()) })
}

/// Whether the cast of ANSI mode has to be replaced.
fn may_fail(value: &Expr, to: &DataType, schema: &DFSchema) -> bool {
    let from = type_of(value, schema);
    if from == variant_type() || !cast_depends_on_mode(&from, to) {
        return false;
    }
    let Expr::Literal(constant, _) = value else { return true };
    match constant.try_as_str().flatten() {
        Some(string) if matches!(to, DataType::Date32 | DataType::Timestamp(..)) => {
            !is_time(string) && !SPECIAL_DATES.iter().any(|word| word.eq_ignore_ascii_case(string.trim()))
        }
        _ => !(from.is_integer() && to.is_numeric() && constant.cast_to(to).is_ok()),
    }
}

/// What has no type counts as NULL and is left alone. The analyzer reports it.
fn type_of(value: &Expr, schema: &DFSchema) -> DataType {
    value.get_type(schema).unwrap_or(DataType::Null)
}
