//! Arithmetic on integers in PostgreSQL's language: it fails where a result has no room in its type. Pure.
//!
//! DataFusion's operators wrap around. Functions take their place once types are coerced. Each has the name, the type and the
//! nullability of its operator, so no schema of the plan changes.

mod addend;

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::execution::session_state::SessionStateBuilder;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{BinaryExpr, Cast, Expr, ExprSchemable, Operator, ScalarUDF, TryCast, cast, try_cast};
use datafusion::optimizer::analyzer::function_rewrite::ApplyFunctionRewrites;
use lake_engine_base::cancellation::checkpoint;
use lake_engine_base::dialect::EvalMode;

pub use self::addend::ADDEND;
use crate::spark::{Operation, Sums};

/// The session with operators and sums that fail on overflow.
pub fn checked(mut builder: SessionStateBuilder) -> SessionStateBuilder {
    if let Some(analyzer) = builder.analyzer() {
        analyzer.add_function_rewrite(Arc::new(SmallNumbers));
        analyzer.rules.push(Arc::new(ApplyFunctionRewrites::new(vec![Arc::new(Operators)])));
    }
    builder.scalar_functions().get_or_insert_default().push(Arc::new(addend::function()));
    builder.with_optimizer_rule(Arc::new(Sums(EvalMode::Ansi)))
}

/// The session in which integers wrap around. Only its sums and averages of doubles over a frame that moves are ours.
pub fn wrapping(builder: SessionStateBuilder) -> SessionStateBuilder {
    builder.with_optimizer_rule(Arc::new(Sums(EvalMode::Legacy)))
}

/// Every process that decodes plans must know them.
pub fn functions() -> [Arc<ScalarUDF>; 5] {
    let [add, subtract, multiply, negate] =
        [Operation::Add, Operation::Subtract, Operation::Multiply, Operation::Negate].map(Operation::as_operator);
    [add, subtract, multiply, negate, addend::function()].map(Arc::new)
}

const fn operation(operator: Operator) -> Option<Operation> {
    match operator {
        Operator::Plus => Some(Operation::Add),
        Operator::Minus => Some(Operation::Subtract),
        Operator::Multiply => Some(Operation::Multiply),
        _ => None,
    }
}

/// Marks the number in `n + 1` where `n` is an `integer`, by a TRY_CAST that changes nothing. PostgreSQL computes that in 32 bits,
/// and after coercion it looks like `n::bigint + 1`.
#[derive(Debug)]
struct SmallNumbers;

impl FunctionRewrite for SmallNumbers {
    fn name(&self) -> &'static str {
        "small_numbers"
    }

    fn rewrite(&self, mut expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        // Functions such as `extract` have wider types in PostgreSQL than here.
        let is_integer = |value: &Expr| {
            matches!(value, Expr::Column(_) | Expr::Cast(_)) && matches!(value.get_type(schema), Ok(DataType::Int32))
        };
        if let Expr::BinaryExpr(BinaryExpr { left, op, right }) = &mut expression
            && operation(*op).is_some()
        {
            let (value, number) = if is_small(left) { (right, left) } else { (left, right) };
            if is_small(number) && is_integer(value) {
                **number = try_cast(Expr::clone(number), DataType::Int64);
                return Ok(Transformed::yes(expression));
            }
        }
        Ok(Transformed::no(expression))
    }
}

fn is_small(value: &Expr) -> bool {
    matches!(value, Expr::Literal(ScalarValue::Int64(Some(number)), _) if i32::try_from(*number).is_ok())
}

/// Puts the functions in the place of operators whose types are coerced.
#[derive(Debug)]
struct Operators;

impl FunctionRewrite for Operators {
    fn name(&self) -> &'static str {
        "checked_operators"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        checkpoint()?;
        Ok(match call(&expression, schema) {
            Some(checked) => Transformed::yes(checked),
            None => Transformed::no(expression),
        })
    }
}

/// The call for an operator on integers; `None` for any other expression.
fn call(expression: &Expr, schema: &DFSchema) -> Option<Expr> {
    let integer = |value: &Expr| value.get_type(schema).ok().filter(DataType::is_signed_integer);
    match expression {
        Expr::Negative(value) if integer(value).is_some() => {
            Some(Operation::Negate.as_operator().call(vec![Expr::clone(value)]))
        }
        Expr::BinaryExpr(BinaryExpr { left, op, right }) => {
            let operation = operation(*op)?;
            if integer(left)? != integer(right)? {
                return None;
            }
            let is_marked = matches!(**left, Expr::TryCast(_)) != matches!(**right, Expr::TryCast(_));
            Some(match (narrow(left, schema), narrow(right, schema)) {
                (Some(left), Some(right)) if is_marked => {
                    cast(operation.as_operator().call(vec![left, right]), DataType::Int64)
                }
                _ => operation.as_operator().call(vec![Expr::clone(left), Expr::clone(right)]),
            })
        }
        _ => None,
    }
}

/// A marked number, or an `integer` that was widened, in 32 bits.
fn narrow(value: &Expr, schema: &DFSchema) -> Option<Expr> {
    if !matches!(value.get_type(schema), Ok(DataType::Int64)) {
        return None;
    }
    match value {
        Expr::TryCast(TryCast { expr, .. }) if is_small(expr) => Some(cast(Expr::clone(expr), DataType::Int32)),
        Expr::Cast(Cast { expr, .. }) if matches!(expr.get_type(schema), Ok(DataType::Int32)) => {
            Some(Expr::clone(expr))
        }
        _ => None,
    }
}
