//! One NaN, which is greater than every number and equal to itself. Pure.
//!
//! Arrow sorts and compares the bits of a float. The NaN that x86 computes has the sign bit, so it would be the least value. It is
//! replaced once, where a computation ends. Keys stay plain columns that way, and the rows of a sum are not looked at.

use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode as _};
use datafusion::common::utils::take_function_args;
use datafusion::common::{DFSchema, ExprSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{
    BinaryExpr, ColumnarValue, Expr, ExprSchemable, Operator, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF,
    ScalarUDFImpl, Signature, Volatility,
};
use lake_engine_base::canonical_nans;

pub(crate) const NAME: &str = "lake_normalize_nan";

/// The function; every process that decodes plans must know it.
pub(super) fn function() -> Arc<ScalarUDF> {
    Arc::new(ScalarUDF::from(NormalizeNan(Signature::any(1, Volatility::Immutable))))
}

/// The call of an aggregate with its NaN replaced. Once a plan is resolved, it has no room for that.
pub(crate) fn normalize_aggregate(call: Expr, schema: &dyn ExprSchema) -> Expr {
    if is_computing_aggregate(&call, schema) { function().call(vec![call]) } else { call }
}

/// A rule of the analyzer, so that it comes before constants are folded.
#[derive(Debug)]
pub(super) struct Nans;

impl FunctionRewrite for Nans {
    fn name(&self) -> &str {
        "spark_nans"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        if may_make_nan(&expression, schema) {
            let computation = expression.map_children(without_normalization)?.data;
            return Ok(Transformed::yes(function().call(vec![computation])));
        }
        // The plan of a view may be analyzed twice.
        let is_normalized = matches!(&expression, Expr::ScalarFunction(call) if call.name() == NAME);
        let is_total = matches!(&expression, Expr::AggregateFunction(call)
            if matches!(call.func.name(), "avg" | "sum") && call.params.order_by.is_empty());
        if is_normalized || is_total {
            expression.map_children(without_normalization)
        } else {
            Ok(Transformed::no(expression))
        }
    }
}

fn without_normalization(value: Expr) -> Result<Transformed<Expr>> {
    Ok(match value {
        Expr::ScalarFunction(mut call) if call.name() == NAME => Transformed::yes(call.args.pop().unwrap_or_default()),
        other => Transformed::no(other),
    })
}

/// Whether the node may give a NaN that none of its arguments is.
fn may_make_nan(node: &Expr, schema: &DFSchema) -> bool {
    // The right side comes first, because the left one may be a long chain.
    let is_unbounded = |value: &Expr| may_be_infinite(value, schema);
    let is_factor = |value: &Expr| float_literal(value).is_some_and(f64::is_normal);
    match node {
        Expr::Literal(..) => float_literal(node).is_some_and(|value| value.is_nan() && value.is_sign_negative()),
        Expr::Negative(value) => is_unbounded(value),
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Plus | Operator::Minus, right }) => {
            is_unbounded(right) && !is_finite(left, schema)
        }
        Expr::BinaryExpr(BinaryExpr { left, op: Operator::Multiply, right }) => {
            is_float(right, schema) && !is_factor(left) && !is_factor(right)
        }
        Expr::ScalarFunction(call) => match call.name().trim_start_matches("spark_") {
            "acos" | "acosh" | "asin" | "atanh" | "log" | "pow" | "sqrt" => true,
            "lake_divide" | "legacy_divide" => call.args.iter().take(2).rev().all(is_unbounded),
            "cos" | "cot" | "csc" | "lake_remainder" | "legacy_pmod" | "legacy_remainder" | "negative" | "pmod"
            | "sec" | "sin" | "tan" => call.args.first().is_some_and(is_unbounded),
            name => name.starts_with("vector_") && is_float(node, schema),
        },
        _ => false,
    }
}

fn is_computing_aggregate(call: &Expr, schema: &dyn ExprSchema) -> bool {
    let (name, arguments) = match call {
        Expr::AggregateFunction(call) => (call.func.name(), &call.params.args),
        Expr::WindowFunction(call) => (call.fun.name(), &call.params.args),
        _ => return false,
    };
    let chooses = matches!(
        name.trim_start_matches("spark_"),
        "first_value" | "last_value" | "max" | "max_by" | "min" | "min_by" | "mode"
    );
    !chooses && arguments.iter().any(|value| may_be_infinite(value, schema)) && is_float(call, schema)
}

fn may_be_infinite(value: &Expr, schema: &dyn ExprSchema) -> bool {
    is_float(value, schema) && !is_finite(value, schema)
}

fn is_float(value: &Expr, schema: &dyn ExprSchema) -> bool {
    value.get_type(schema).is_ok_and(|own| own.is_floating())
}

fn is_finite(value: &Expr, schema: &dyn ExprSchema) -> bool {
    match value {
        Expr::Cast(cast) => cast.expr.get_type(schema).is_ok_and(|from| from.is_integer() || from.is_decimal()),
        _ => float_literal(value).is_some_and(f64::is_finite),
    }
}

fn float_literal(value: &Expr) -> Option<f64> {
    match value.as_literal()? {
        ScalarValue::Float32(number) => number.map(f64::from),
        ScalarValue::Float64(number) => *number,
        _ => None,
    }
}

#[derive(Debug, PartialEq, Eq, Hash)]
struct NormalizeNan(Signature);

impl ScalarUDFImpl for NormalizeNan {
    fn name(&self) -> &str {
        NAME
    }

    fn signature(&self) -> &Signature {
        &self.0
    }

    fn return_type(&self, types: &[DataType]) -> Result<DataType> {
        let [own] = take_function_args(NAME, types)?;
        Ok(own.clone())
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let [own] = take_function_args(NAME, arguments.arg_fields)?;
        Ok(Arc::clone(own))
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let [value] = take_function_args(NAME, arguments.args)?;
        let values = value.into_array(arguments.number_rows)?;
        Ok(ColumnarValue::Array(canonical_nans(&values).unwrap_or(values)))
    }
}
