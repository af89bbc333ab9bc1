//! Arithmetic on numbers, with the types and the errors that it has in Spark. Pure.

use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::{Operator, binary_expr, cast};
use lake_engine_base::dialect::EvalMode;
use lake_engine_functions::legacy;
use lake_syntax::NodeId;

use super::coercion::wider_type;
use super::decimals::Decimal;
use super::operand::{OnError, Operand};
use crate::resolver::state::Resolver;
use crate::spark::Operation;

/// The kind of numbers that an operator computes with. For decimals each side keeps its own digits.
pub(super) fn operand_type(left: &DataType, op: Operator, right: &DataType, mode: EvalMode) -> Option<DataType> {
    let is_integral = op == Operator::IntegerDivide;
    let number = |data_type: &DataType| match data_type {
        DataType::UInt8 => Some(DataType::Int16),
        DataType::UInt16 => Some(DataType::Int32),
        DataType::UInt32 | DataType::UInt64 => Some(DataType::Int64),
        DataType::Decimal256(..) if !left.is_floating() && !right.is_floating() => None,
        DataType::Dictionary(_, values) => values.is_numeric().then(|| values.as_ref().clone()),
        _ if data_type.is_string() && mode == EvalMode::Legacy => {
            Some(if is_integral { DataType::Int64 } else { DataType::Float64 })
        }
        _ => (data_type.is_numeric() || data_type.is_string() || data_type.is_null()).then(|| data_type.clone()),
    };
    match wider_type(&number(left)?, &number(right)?, mode)? {
        DataType::Null => Some(if is_integral { DataType::Int64 } else { DataType::Float64 }),
        common if common.is_string() || common.is_floating() && is_integral => None,
        common => Some(common),
    }
}

impl Resolver<'_> {
    /// `common` is the [`operand_type`].
    pub(super) fn numeric_operation(
        &self,
        at: NodeId,
        sides: [Operand; 2],
        op: Operator,
        common: &DataType,
        on_error: OnError,
    ) -> Result<Operand> {
        if let Some(decimal) = Decimal::from_type(common).filter(|_| common.is_decimal()) {
            let digits = sides.each_ref().map(|side| Decimal::from_operand(side).unwrap_or(decimal));
            return self.decimal_operation(at, sides, op, digits, on_error);
        }
        let (computed, result) = match op {
            Operator::Divide => (DataType::Float64, DataType::Float64),
            Operator::IntegerDivide => (DataType::Int64, DataType::Int64),
            Operator::Modulo if common.is_floating() => (DataType::Float64, common.clone()),
            _ => (common.clone(), common.clone()),
        };
        let [left, right] = sides.map(|side| {
            let on_error = if side.data_type.is_string() { on_error } else { OnError::Fail };
            // A remainder of floats is exact in doubles, but an integer is first rounded to a float.
            if result == DataType::Float32 && computed != result && side.data_type.is_integer() {
                return Ok(cast(self.convert_operand(at, side, &result, on_error)?, computed.clone()));
            }
            self.convert_operand(at, side, &computed, on_error)
        });
        let (left, right) = (left?, right?);
        let checked = match op {
            Operator::Plus => Some((Operation::Add, "try_add")),
            Operator::Minus => Some((Operation::Subtract, "try_subtract")),
            Operator::Multiply => Some((Operation::Multiply, "try_multiply")),
            _ => None,
        };
        let op = kernel_operator(op);
        let value = match (checked, on_error) {
            (Some(_), _) if computed.is_floating() => binary_expr(left, op, right),
            (Some((operation, _)), OnError::Fail) => operation.call(left, right),
            (Some((_, name)), OnError::Null) => self.kernel(name, vec![left, right])?,
            (_, OnError::Legacy | OnError::Null) => legacy::operation(left, op, right, &result)?,
            (None, _) if computed.is_integer() => binary_expr(left, op, right),
            (None, _) if op == Operator::Divide => Operation::Divide.call(left, right),
            (None, _) if computed == result => Operation::Remainder.call(left, right),
            (None, _) => cast(Operation::Remainder.call(left, right), result.clone()),
        };
        Ok(Operand::new(value, result))
    }

    fn decimal_operation(
        &self,
        at: NodeId,
        [left, right]: [Operand; 2],
        op: Operator,
        digits: [Decimal; 2],
        on_error: OnError,
    ) -> Result<Operand> {
        let types = digits[0].operation(op, digits[1]);
        let left = self.convert_operand(at, left, &types.left, OnError::Fail)?;
        let right = self.convert_operand(at, right, &types.right, OnError::Fail)?;
        let may_fail = types.needs_cast || types.may_overflow;
        let op = kernel_operator(op);
        let value = if may_fail && on_error != OnError::Fail {
            legacy::operation(left, op, right, &types.result)?
        } else if types.needs_cast {
            cast(binary_expr(left, op, right), types.result.clone())
        } else if may_fail {
            self.kernel("check_overflow", vec![binary_expr(left, op, right)])?
        } else {
            binary_expr(left, op, right)
        };
        Ok(Operand::new(value, types.result))
    }
}

/// Arrow's division of integers is integral.
fn kernel_operator(op: Operator) -> Operator {
    if op == Operator::IntegerDivide { Operator::Divide } else { op }
}
