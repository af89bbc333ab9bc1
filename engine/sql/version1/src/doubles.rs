//! Decimal constants beside doubles in the SQL of version 1: `mass > 9999999999999999.99`. Pure.
//!
//! PostgreSQL makes a double of the decimal. DataFusion makes a decimal of the double, with 15 digits on each side of the point,
//! and fails for a larger one.

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::merge_schema;
use datafusion::logical_expr::{BinaryExpr, Cast, Expr, ExprSchemable, LogicalPlan, cast};
use lake_engine_optimizer::comparisons::compares;

/// Functions whose arguments get one type.
const OF_ONE_TYPE: [&str; 5] = ["coalesce", "greatest", "least", "nullif", "nvl"];
/// The digits before the point that DataFusion has room for.
const WHOLE_DIGITS: usize = 15;

/// The plan with casts for such constants. Its types must not have been coerced yet.
///
/// # Errors
/// Never in practice: what has no type is left alone.
pub fn beside_doubles(plan: LogicalPlan) -> Result<LogicalPlan> {
    each_part(plan, &|part: &mut Expr, schema: &DFSchema| Ok(agree(of_one_type(part), schema)))
}

/// The plan after `change` has had each part of each expression, from below. It says whether it has changed that part.
///
/// # Errors
/// Those of `change`.
pub(super) fn each_part(
    plan: LogicalPlan,
    change: &dyn Fn(&mut Expr, &DFSchema) -> Result<bool>,
) -> Result<LogicalPlan> {
    let mut has_changed = false;
    let rewritten = plan.transform_up_with_subqueries(|node| {
        let (schema, names) = (merge_schema(&node.inputs()), NamePreserver::new(&node));
        let node = node.map_expressions(|expression| {
            let name = names.save(&expression);
            let rewritten = expression.transform_up(|mut part| {
                let is_changed = change(&mut part, &schema)?;
                Ok(Transformed::new_transformed(part, is_changed))
            })?;
            Ok(rewritten.update_data(|found| name.restore(found)))
        })?;
        // A column may have another type now, also in the nodes above.
        has_changed |= node.transformed;
        if has_changed { node.data.recompute_schema().map(Transformed::yes) } else { Ok(node) }
    })?;
    Ok(rewritten.data)
}

/// The operands that have to get one type. Arithmetic is in doubles already.
pub(super) fn of_one_type(expression: &mut Expr) -> Vec<&mut Expr> {
    match expression {
        Expr::BinaryExpr(BinaryExpr { left, op, right }) if compares(*op) => vec![left.as_mut(), right.as_mut()],
        Expr::Between(between) => vec![between.expr.as_mut(), between.low.as_mut(), between.high.as_mut()],
        Expr::InList(among) => among.list.iter_mut().chain([among.expr.as_mut()]).collect(),
        Expr::Case(case) => {
            let results = case.when_then_expr.iter_mut().map(|(_, result)| result.as_mut());
            results.chain(case.else_expr.as_deref_mut()).collect()
        }
        Expr::ScalarFunction(call) if OF_ONE_TYPE.contains(&call.func.name()) => call.args.iter_mut().collect(),
        _ => Vec::new(),
    }
}

/// Whether an operand got a cast.
fn agree(operands: Vec<&mut Expr>, schema: &DFSchema) -> bool {
    if !operands.iter().any(|operand| is_decimal_constant(operand)) {
        return false;
    }
    let has_double = operands.iter().any(|operand| is_double(operand, schema));
    let mut is_changed = false;
    for operand in operands {
        if has_double && is_decimal_constant(operand) {
            // Only by way of its text does a decimal become the nearest double.
            *operand = cast(cast(operand.clone(), DataType::Utf8), DataType::Float64);
            is_changed = true;
        } else if !has_double
            && let Some(digits) = written_digits(operand).filter(|digits| *digits > WHOLE_DIGITS)
            && let Ok(precision) = u8::try_from(digits)
        {
            *operand = cast(operand.clone(), DataType::Decimal128(precision, 0));
            is_changed = true;
        }
    }
    is_changed
}

fn is_decimal_constant(value: &Expr) -> bool {
    match value {
        Expr::Negative(inner) => is_decimal_constant(inner),
        Expr::Cast(Cast { expr, field }) => {
            matches!(field.data_type(), DataType::Decimal128(..)) && matches!(expr.as_ref(), Expr::Literal(..))
        }
        _ => false,
    }
}

/// A written `0.5` or `1e20` is a decimal to PostgreSQL. It counts as a double only where no decimal can hold it.
fn is_double(value: &Expr, schema: &DFSchema) -> bool {
    match written_digits(value) {
        Some(digits) => digits > usize::from(DECIMAL128_MAX_PRECISION),
        None => value.get_type(schema).is_ok_and(|kind| kind.is_floating()),
    }
}

/// How many digits a written double has before its point.
fn written_digits(value: &Expr) -> Option<usize> {
    let Expr::Literal(ScalarValue::Float64(Some(number)), _) = value else { return None };
    Some(number.abs().trunc().to_string().len())
}
