//! What becomes of an operator on two values, by their types: the result that Spark 4 has, with its type. Pure.

use arrow::datatypes::DataType;
use datafusion::logical_expr::planner::PlannerResult;
use datafusion::logical_expr::{Expr, Operator, binary_expr, cast};

use super::arithmetic::Operation;
use super::numbers::{self, Digits};

/// Digits after the point that DataFusion adds to those of the left side when it divides.
const ADDED_DIGITS: i32 = 4;

/// A value with its type.
pub(super) struct Side {
    pub(super) value: Expr,
    pub(super) kind: DataType,
}

/// As what two numbers are computed.
enum Numbers {
    Integers(DataType),
    Decimals(Digits, Digits),
    Floats(DataType),
}

impl Side {
    fn to(self, kind: &DataType) -> Expr {
        match numbers::integer(&self.value) {
            Some(_) => numbers::as_constant(self.value, kind),
            None if self.kind == *kind => self.value,
            None => cast(self.value, kind.clone()),
        }
    }

    /// The type that it has beside the other side: a text is the number that is written there.
    fn number(&self, other: &Self) -> Option<DataType> {
        if self.kind.is_string() && other.kind.is_numeric() {
            return Some(if other.kind.is_integer() { DataType::Int64 } else { DataType::Float64 });
        }
        (self.kind.is_numeric() || self.kind == DataType::Null).then(|| self.kind.clone())
    }
}

/// `None` where DataFusion knows what to do, or that there is nothing that can be done.
fn numbers_of(left: &Side, right: &Side) -> Option<Numbers> {
    let kinds = (left.number(right)?, right.number(left)?);
    if kinds == (DataType::Null, DataType::Null) {
        return None;
    }
    if kinds == (DataType::Float32, DataType::Float32) {
        return Some(Numbers::Floats(DataType::Float32));
    }
    if kinds.0.is_floating() || kinds.1.is_floating() {
        return Some(Numbers::Floats(DataType::Float64));
    }
    if kinds.0.is_decimal() || kinds.1.is_decimal() {
        return Some(Numbers::Decimals(Digits::of(&left.value, &kinds.0)?, Digits::of(&right.value, &kinds.1)?));
    }
    let one = numbers::integer_type(&left.value, &kinds.0)?;
    Some(Numbers::Integers(numbers::wider(one, numbers::integer_type(&right.value, &kinds.1)?)))
}

/// The result of an arithmetic operator; both sides again where it is none of two numbers.
pub(super) fn computed(op: Operator, left: Side, right: Side) -> PlannerResult<(Side, Side)> {
    let Some(numbers) = numbers_of(&left, &right) else { return PlannerResult::Original((left, right)) };
    PlannerResult::Planned(match (op, numbers) {
        (Operator::Plus, Numbers::Integers(kind)) => Operation::Add.of(left.to(&kind), right.to(&kind)),
        (Operator::Minus, Numbers::Integers(kind)) => Operation::Subtract.of(left.to(&kind), right.to(&kind)),
        (Operator::Multiply, Numbers::Integers(kind)) => Operation::Multiply.of(left.to(&kind), right.to(&kind)),
        (Operator::IntegerDivide, Numbers::Integers(_)) => {
            binary_expr(left.to(&DataType::Int64), Operator::Divide, right.to(&DataType::Int64))
        }
        (Operator::IntegerDivide, Numbers::Decimals(one, other)) => {
            let quotient = binary_expr(left.to(&one.narrow()), Operator::Divide, right.to(&other.narrow()));
            cast(quotient, DataType::Int64)
        }
        (Operator::Modulo, Numbers::Integers(kind)) => binary_expr(left.to(&kind), op, right.to(&kind)),
        (Operator::Plus | Operator::Minus, Numbers::Decimals(one, other)) => {
            let sum = binary_expr(left.to(&one.narrow()), op, right.to(&other.narrow()));
            fitted(sum, one.sum(other))
        }
        (Operator::Modulo, Numbers::Decimals(one, other)) => {
            binary_expr(left.to(&one.narrow()), op, right.to(&other.narrow()))
        }
        (Operator::Multiply, Numbers::Decimals(one, other)) => product(left, one, right, other),
        (Operator::Divide, Numbers::Decimals(one, other)) => quotient(left, one, right, other),
        (Operator::Divide, _) => Operation::Divide.of(left.to(&DataType::Float64), right.to(&DataType::Float64)),
        (Operator::Modulo, Numbers::Floats(_)) => {
            Operation::Remainder.of(left.to(&DataType::Float64), right.to(&DataType::Float64))
        }
        (Operator::Plus | Operator::Minus | Operator::Multiply, Numbers::Floats(kind)) => {
            binary_expr(left.to(&kind), op, right.to(&kind))
        }
        _ => return PlannerResult::Original((left, right)),
    })
}

/// A result with the type that Spark gives it, where that has fewer digits after the point than DataFusion computes.
fn fitted(result: Expr, digits: Digits) -> Expr {
    let wanted = digits.fitted();
    if wanted.after_point == digits.after_point { result } else { cast(result, wanted.narrow()) }
}

/// With more digits than there are, the product is computed in full before it loses some.
fn product(left: Side, one: Digits, right: Side, other: Digits) -> Expr {
    let digits = one.product(other);
    if digits.fitted().after_point == digits.after_point {
        return binary_expr(left.to(&one.narrow()), Operator::Multiply, right.to(&other.narrow()));
    }
    let product = binary_expr(left.to(&one.wide()), Operator::Multiply, right.to(&other.wide()));
    cast(product, digits.fitted().narrow())
}

/// One digit more than wanted is computed, by which the last one is rounded.
fn quotient(left: Side, one: Digits, right: Side, by: Digits) -> Expr {
    let wanted = one.quotient(by).fitted();
    let computed = (one.after_point + ADDED_DIGITS).max(wanted.after_point + 1);
    let before_point = one.all - one.after_point;
    let dividend = Digits::new(before_point + computed - ADDED_DIGITS, computed - ADDED_DIGITS);
    let has_room = Digits::new(before_point + computed + by.after_point, 0).fit();
    let quotient = if has_room {
        binary_expr(left.to(&dividend.narrow()), Operator::Divide, right.to(&by.narrow()))
    } else {
        binary_expr(left.to(&dividend.wide()), Operator::Divide, right.to(&by.wide()))
    };
    cast(quotient, wanted.narrow())
}
