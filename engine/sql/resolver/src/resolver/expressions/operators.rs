//! Unary and binary operators: which rule an operator has for the types of its operands. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::common::utils::list_ndims;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::binary::BinaryTypeCoercer;
use datafusion::logical_expr::{Expr, Operator, binary_expr, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::interval_units::is_interval;
use lake_engine_functions::legacy;
use lake_syntax::{self as ast, BinaryOp, ExprId, NodeId, UnaryOp};

use super::arithmetic::operand_type;
use super::operand::{OnError, Operand};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;
use crate::spark::Operation;

impl Resolver<'_> {
    pub(in crate::resolver) fn binary(&mut self, at: NodeId, left: Expr, op: BinaryOp, right: Expr) -> Result<Expr> {
        if self.is_postgres() {
            return self.postgres_binary(at, left, op, right);
        }
        let sides = [self.operand(left)?, self.operand(right)?];
        Ok(self.binary_operation(at, sides, op, self.on_error())?.value)
    }

    /// `try_add` and its like.
    pub(in crate::resolver) fn try_binary(
        &mut self,
        at: NodeId,
        left: Expr,
        op: BinaryOp,
        right: Expr,
    ) -> Result<Expr> {
        let sides = [self.operand(left)?, self.operand(right)?];
        match self.binary_operation(at, sides, op, OnError::Null)?.value {
            infallible @ Expr::BinaryExpr(_) => self.as_nullable(infallible),
            call => Ok(call),
        }
    }

    pub(in crate::resolver) fn unary(&mut self, at: NodeId, op: UnaryOp, value: Expr) -> Result<Expr> {
        let operand = match op {
            UnaryOp::IsNull => return Ok(value.is_null()),
            UnaryOp::IsNotNull => return Ok(value.is_not_null()),
            UnaryOp::IsTrue => return Ok(self.boolean_operand(at, value)?.is_true()),
            UnaryOp::IsFalse => return Ok(self.boolean_operand(at, value)?.is_false()),
            UnaryOp::Not => return self.boolean_operand(at, value).map(negate_condition),
            UnaryOp::BitwiseNot => return self.binary(at, value, BinaryOp::BitwiseXor, lit(-1_i8)),
            UnaryOp::Plus | UnaryOp::Minus => self.operand(value)?,
        };
        let data_type = match &operand.data_type {
            other if other.is_string() || other.is_null() => DataType::Float64,
            other if other.is_unsigned_integer() => DataType::Int64,
            other if other.is_numeric() || is_interval(other) || matches!(other, DataType::Timestamp(..)) => {
                other.clone()
            }
            other => {
                let message = format!("only a number or an interval has a sign, found {}", sql_type(other));
                return Err(self.error(at, "DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE", message));
            }
        };
        let value = self.coerce_operand(at, operand, &data_type)?;
        match data_type {
            _ if op == UnaryOp::Plus => Ok(value),
            _ if is_interval(&data_type) => self.negate_interval(value),
            _ if !data_type.is_integer() => Ok(Expr::Negative(Box::new(value))),
            _ if self.on_error() == OnError::Fail => Ok(Operation::Negate.as_operator().call(vec![value])),
            _ => legacy::operation(lit(ScalarValue::new_zero(&data_type)?), Operator::Minus, value, &data_type),
        }
    }

    /// `a + b - c …` in a loop, because programs make long ones.
    pub(super) fn operator_chain(&mut self, mut id: ExprId, scope: &Scope) -> Result<Expr> {
        let mut steps = Vec::new();
        while let ast::Expr::Binary { left, op, right } = self.tree[id]
            && !matches!(op, BinaryOp::And | BinaryOp::Or)
        {
            steps.push((id, op, right));
            id = left;
        }
        let first = self.expression(id, scope)?;
        let mut result = self.operand(first)?;
        for (at, op, right) in steps.into_iter().rev() {
            let right = self.expression(right, scope)?;
            let sides = [result, self.operand(right)?];
            result = self.binary_operation(at.into(), sides, op, self.on_error())?;
        }
        Ok(result.value)
    }

    fn binary_operation(
        &mut self,
        at: NodeId,
        sides: [Operand; 2],
        op: BinaryOp,
        on_error: OnError,
    ) -> Result<Operand> {
        match op {
            BinaryOp::And => self.logical_operation(at, sides, Operator::And),
            BinaryOp::Or => self.logical_operation(at, sides, Operator::Or),
            BinaryOp::Eq => self.comparison(at, sides, Operator::Eq),
            BinaryOp::NotEq => self.comparison(at, sides, Operator::NotEq),
            BinaryOp::Lt => self.comparison(at, sides, Operator::Lt),
            BinaryOp::LtEq => self.comparison(at, sides, Operator::LtEq),
            BinaryOp::Gt => self.comparison(at, sides, Operator::Gt),
            BinaryOp::GtEq => self.comparison(at, sides, Operator::GtEq),
            BinaryOp::NullSafeEq => self.comparison(at, sides, Operator::IsNotDistinctFrom),
            BinaryOp::Plus => self.arithmetic(at, sides, Operator::Plus, on_error),
            BinaryOp::Minus => self.arithmetic(at, sides, Operator::Minus, on_error),
            BinaryOp::Multiply => self.arithmetic(at, sides, Operator::Multiply, on_error),
            BinaryOp::Divide => self.arithmetic(at, sides, Operator::Divide, on_error),
            BinaryOp::Modulo => self.arithmetic(at, sides, Operator::Modulo, on_error),
            BinaryOp::IntegerDivide => self.arithmetic(at, sides, Operator::IntegerDivide, on_error),
            BinaryOp::Concat => self.concatenation(at, sides),
            BinaryOp::BitwiseAnd => self.bitwise_operation(at, sides, Operator::BitwiseAnd),
            BinaryOp::BitwiseOr => self.bitwise_operation(at, sides, Operator::BitwiseOr),
            BinaryOp::BitwiseXor => self.bitwise_operation(at, sides, Operator::BitwiseXor),
            BinaryOp::ShiftLeft => self.binary_function(at, sides, "shiftleft"),
            BinaryOp::ShiftRight => self.binary_function(at, sides, "shiftright"),
            BinaryOp::ShiftRightUnsigned => self.binary_function(at, sides, "shiftrightunsigned"),
        }
    }

    fn binary_function(&mut self, at: NodeId, [left, right]: [Operand; 2], name: &str) -> Result<Operand> {
        let value = self.function(at, name, vec![left.value, right.value])?;
        self.operand(value)
    }

    fn arithmetic(&self, at: NodeId, sides: [Operand; 2], op: Operator, on_error: OnError) -> Result<Operand> {
        if let Some(common) = operand_type(&sides[0].data_type, op, &sides[1].data_type, self.dialect.mode) {
            return self.numeric_operation(at, sides, op, &common, on_error);
        }
        if let Some(value) = self.datetime_operation(at, sides.clone(), op, on_error)? {
            return self.operand(value);
        }
        // Spark has no such operation, but DataFusion may.
        let result = BinaryTypeCoercer::new(&sides[0].data_type, &op, &sides[1].data_type).get_result_type();
        let data_type = result.map_err(|_| self.invalid_operands(at, &sides, op))?;
        let [left, right] = sides;
        Ok(Operand::new(binary_expr(left.value, op, right.value), data_type))
    }

    fn bitwise_operation(&mut self, at: NodeId, sides: [Operand; 2], op: Operator) -> Result<Operand> {
        let common = match self.common_type(&sides.each_ref().map(|side| side.data_type.clone())) {
            Some(DataType::Null) => DataType::Int32,
            Some(common) if common.is_integer() => common,
            Some(common) if common.is_numeric() && sides.iter().any(|side| side.data_type.is_integer()) => {
                DataType::Int64
            }
            _ => return Err(self.invalid_operands(at, &sides, op)),
        };
        let [left, right] = sides.map(|side| self.whole_number(at, side, &common));
        Ok(Operand::new(binary_expr(left?, op, right?), common))
    }

    /// Spark takes only integers. Stored queries may have `flags & pow(2, n)`, which is right as long as no fraction is cut off.
    fn whole_number(&mut self, at: NodeId, number: Operand, to: &DataType) -> Result<Expr> {
        if !number.data_type.is_floating() && !number.data_type.is_decimal() {
            return self.coerce_operand(at, number, to);
        }
        let fraction = self.binary(at, number.value.clone(), BinaryOp::Modulo, lit(1_i32))?;
        let has_fraction = self.binary(at, fraction, BinaryOp::NotEq, lit(0_i32))?;
        let failure =
            self.kernel("raise_error", vec![lit("a number with a fraction has no bits: CAST it AS BIGINT")])?;
        let whole = self.coerce_operand(at, number, to)?;
        self.case(at, vec![(has_fraction, failure)], Some(whole))
    }

    fn concatenation(&mut self, at: NodeId, [left, right]: [Operand; 2]) -> Result<Operand> {
        let types = [&left.data_type, &right.data_type];
        let [left_depth, right_depth] = types.map(list_ndims);
        if left_depth > right_depth && !right.data_type.is_null() {
            return self.binary_function(at, [left, right], "array_append");
        }
        if left_depth < right_depth && !left.data_type.is_null() {
            return self.binary_function(at, [right, left], "array_prepend");
        }
        if types.iter().any(|side| side.is_nested()) || types.iter().all(|side| side.is_binary()) {
            return self.binary_function(at, [left, right], "concat");
        }
        let string = if types.contains(&&DataType::Utf8View) { DataType::Utf8View } else { DataType::Utf8 };
        let [left, right] = [left, right].map(|side| self.coerce_operand(at, side, &string));
        Ok(Operand::new(binary_expr(left?, Operator::StringConcat, right?), string))
    }

    fn invalid_operands(&self, at: NodeId, sides: &[Operand; 2], op: Operator) -> DataFusionError {
        let [left, right] = sides.each_ref().map(|side| sql_type(&side.data_type));
        let sign = if op == Operator::BitwiseXor { "^".to_owned() } else { op.to_string() };
        if left == right {
            let message = format!("cannot calculate {left} {sign} {right}: CAST both sides to numbers");
            return self.error(at, "DATATYPE_MISMATCH.BINARY_OP_WRONG_TYPE", message);
        }
        let message = format!("cannot calculate {left} {sign} {right}: CAST one side to the type of the other");
        self.error(at, "DATATYPE_MISMATCH.BINARY_OP_DIFF_TYPES", message)
    }
}

/// Rules of the analyzer and scans know `NOT IN` and its like in their own form.
pub(in crate::resolver) fn negate_condition(mut condition: Expr) -> Expr {
    let negated = match &mut condition {
        Expr::InList(list) => &mut list.negated,
        Expr::Between(between) => &mut between.negated,
        Expr::Like(like) | Expr::SimilarTo(like) => &mut like.negated,
        Expr::InSubquery(lookup) => &mut lookup.negated,
        Expr::Exists(exists) => &mut exists.negated,
        _ => return Expr::Not(Box::new(condition)),
    };
    *negated = !*negated;
    condition
}
