//! Arithmetic without ANSI mode: a string is a double, an integer beside a float is a float, and nothing fails. Pure.

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType};
use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::logical_expr::planner::{ExprPlanner, PlannerResult, RawBinaryExpr};
use datafusion::logical_expr::{BinaryExpr, Cast, Expr, ExprSchemable, Operator, binary_expr, cast};
use datafusion::sql::sqlparser::ast::BinaryOperator;
use lake_engine_functions::{legacy, wall_clock};

use super::{comparisons, type_of};
use crate::spark::binary::{Side, computed};

/// The operator that `-value` is written as, because DataFusion negates no string. Its right side means nothing.
pub(super) const NEGATE: &str = "negate";

/// Comes before the planner of ANSI mode, and leaves to it what is the same in both.
#[derive(Debug)]
pub(in crate::spark) struct LegacyOperators;

impl ExprPlanner for LegacyOperators {
    fn plan_binary_op(&self, expr: RawBinaryExpr, schema: &DFSchema) -> Result<PlannerResult<RawBinaryExpr>> {
        let RawBinaryExpr { op, left, right } = expr;
        let operator = match &op {
            BinaryOperator::Plus => Operator::Plus,
            BinaryOperator::Minus => Operator::Minus,
            BinaryOperator::Multiply => Operator::Multiply,
            BinaryOperator::Divide => Operator::Divide,
            BinaryOperator::Modulo => Operator::Modulo,
            BinaryOperator::MyIntegerDivide => Operator::IntegerDivide,
            BinaryOperator::Custom(name) if name == NEGATE => {
                let value = if type_of(&left, schema).is_string() { cast(left, DataType::Float64) } else { left };
                return Ok(PlannerResult::Planned(Expr::Negative(Box::new(value))));
            }
            // DataFusion would find no type for `is_paid = 1`.
            BinaryOperator::Eq | BinaryOperator::NotEq | BinaryOperator::Spaceship => {
                let (left, right) = comparisons::coerce(left, right, schema)?;
                return Ok(PlannerResult::Original(RawBinaryExpr { op, left, right }));
            }
            _ => return Ok(PlannerResult::Original(RawBinaryExpr { op, left, right })),
        };
        let (Ok(left_type), Ok(right_type)) = (left.get_type(schema), right.get_type(schema)) else {
            return Ok(PlannerResult::Original(RawBinaryExpr { op, left, right }));
        };
        let is_interval = matches!(right_type, DataType::Interval(_) | DataType::Duration(_));
        if left_type.is_string() && is_interval && matches!(operator, Operator::Plus | Operator::Minus) {
            let moved = binary_expr(cast(left, wall_clock()), operator, right);
            return Ok(PlannerResult::Planned(cast(moved, DataType::Utf8)));
        }
        let left = operand(left, &left_type, operator, &right_type);
        let right = operand(right, &right_type, operator, &left_type);
        let are_floats = left.kind == DataType::Float32 && right.kind == DataType::Float32;
        Ok(match computed(operator, left, right) {
            PlannerResult::Planned(result) => {
                let is_float = are_floats && operator == Operator::Modulo;
                let kind = if is_float { DataType::Float32 } else { type_of(&result, schema) };
                PlannerResult::Planned(without_errors(result, operator, &kind)?)
            }
            PlannerResult::Original((left, right)) => {
                PlannerResult::Original(RawBinaryExpr { op, left: left.value, right: right.value })
            }
        })
    }
}

fn operand(value: Expr, kind: &DataType, operator: Operator, other: &DataType) -> Side {
    let is_beside_number = other.is_numeric() || other.is_string() || other.is_null();
    let kind = if kind.is_string() && is_beside_number && operator != Operator::IntegerDivide {
        DataType::Float64
    } else if kind.is_integer() && *other == DataType::Float32 && operator != Operator::Divide {
        DataType::Float32
    } else {
        return Side { value, kind: kind.clone() };
    };
    Side { value: cast(value, kind.clone()), kind }
}

/// Replaces the operation of ANSI mode, and keeps its operands.
fn without_errors(result: Expr, operator: Operator, kind: &DataType) -> Result<Expr> {
    let has_room = kind.is_floating()
        || matches!(kind, DataType::Decimal128(precision, _) if *precision < DECIMAL128_MAX_PRECISION);
    if has_room && matches!(operator, Operator::Plus | Operator::Minus | Operator::Multiply) {
        return Ok(result);
    }
    match result {
        Expr::Cast(Cast { expr, .. }) => without_errors(*expr, operator, kind),
        Expr::BinaryExpr(BinaryExpr { left, op, right }) => legacy::operation(*left, op, *right, kind),
        Expr::ScalarFunction(call) => match <[Expr; 2]>::try_from(call.args) {
            Ok([left, right]) => legacy::operation(left, operator, right, kind),
            Err(arguments) => Ok(call.func.call(arguments)),
        },
        other => Ok(other),
    }
}
