//! The precision and scale that Spark gives to decimals. Pure.

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DECIMAL256_MAX_PRECISION, DataType};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, Operator};

use super::operand::Operand;

const MAX_PRECISION: i32 = DECIMAL128_MAX_PRECISION as i32;
/// The scale that a quotient has at least, and that any result keeps where there is no room for all digits.
const MIN_ADJUSTED_SCALE: i32 = 6;
/// What Arrow adds to the scale of the dividend.
const QUOTIENT_DIGITS: i32 = 4;

/// It may have more digits than a type can.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Decimal {
    precision: i32,
    scale: i32,
}

/// How Arrow computes an operator on decimals.
pub(super) struct DecimalOperation {
    pub(super) left: DataType,
    pub(super) right: DataType,
    pub(super) result: DataType,
    /// Whether Arrow's result has another type.
    pub(super) needs_cast: bool,
    pub(super) may_overflow: bool,
}

impl Decimal {
    const fn new(integer_digits: i32, scale: i32) -> Self {
        Self { precision: integer_digits + scale, scale }
    }

    pub(super) fn from_type(data_type: &DataType) -> Option<Self> {
        Some(match data_type {
            DataType::Int8 => Self::new(3, 0),
            DataType::Int16 | DataType::UInt8 => Self::new(5, 0),
            DataType::Int32 | DataType::UInt16 => Self::new(10, 0),
            DataType::Int64 | DataType::UInt32 | DataType::UInt64 => Self::new(20, 0),
            DataType::Decimal32(precision, scale)
            | DataType::Decimal64(precision, scale)
            | DataType::Decimal128(precision, scale) => {
                Self { precision: i32::from(*precision), scale: i32::from(*scale) }
            }
            _ => return None,
        })
    }

    /// An integer literal has only the digits that it is written with.
    pub(super) fn from_operand(operand: &Operand) -> Option<Self> {
        let integer = match operand.value {
            Expr::Literal(ScalarValue::Int16(Some(value)), _) => i64::from(value),
            Expr::Literal(ScalarValue::Int32(Some(value)), _) => i64::from(value),
            Expr::Literal(ScalarValue::Int64(Some(value)), _) => value,
            _ => return Self::from_type(&operand.data_type),
        };
        Some(Self::new(i32::try_from(integer.unsigned_abs().checked_ilog10().unwrap_or(0) + 1).ok()?, 0))
    }

    /// The type for the values of both. Where there is no room for all digits, those of the fraction go.
    pub(super) fn wider(self, other: Self) -> DataType {
        let integer_digits = self.integer_digits().max(other.integer_digits());
        Self::new(integer_digits, self.scale.max(other.scale).min(MAX_PRECISION - integer_digits)).narrow()
    }

    pub(super) fn operation(self, op: Operator, right: Self) -> DecimalOperation {
        let (digits, scale) = ((self.integer_digits(), right.integer_digits()), self.scale.max(right.scale));
        let exact = match op {
            Operator::Multiply => Self::new(digits.0 + digits.1 + 1, self.scale + right.scale),
            Operator::Divide | Operator::IntegerDivide => {
                Self::new(digits.0 + right.scale, MIN_ADJUSTED_SCALE.max(self.scale + right.precision + 1))
            }
            Operator::Modulo => Self::new(digits.0.min(digits.1), scale),
            _ => Self::new(digits.0.max(digits.1) + 1, scale),
        };
        let result = exact.adjusted();
        let is_rounded = result.scale != exact.scale;
        let divides = matches!(op, Operator::Divide | Operator::IntegerDivide);
        // A quotient is computed with one digit more, by which it is rounded.
        let left = match op {
            Operator::Divide => Self::new(digits.0, self.scale.max(result.scale + 1 - QUOTIENT_DIGITS)),
            _ => self,
        };
        let is_wide = match op {
            _ if divides => left.precision + QUOTIENT_DIGITS + right.scale > MAX_PRECISION,
            Operator::Multiply => is_rounded,
            _ => (is_rounded || op == Operator::Modulo) && digits.0.max(digits.1) + scale > MAX_PRECISION,
        };
        let (left, right) = if is_wide { (left.wide(), right.wide()) } else { (left.narrow(), right.narrow()) };
        let result = if op == Operator::IntegerDivide { DataType::Int64 } else { result.narrow() };
        DecimalOperation {
            left,
            right,
            result,
            needs_cast: is_wide || is_rounded || divides || op == Operator::Modulo,
            may_overflow: exact.precision > MAX_PRECISION,
        }
    }

    const fn integer_digits(self) -> i32 {
        self.precision - self.scale
    }

    fn adjusted(self) -> Self {
        if self.precision <= MAX_PRECISION {
            return self;
        }
        let scale = self.scale.min(MIN_ADJUSTED_SCALE).max(MAX_PRECISION - self.integer_digits());
        Self { precision: MAX_PRECISION, scale }
    }

    fn narrow(self) -> DataType {
        let precision = u8::try_from(self.precision).unwrap_or(u8::MAX).min(DECIMAL128_MAX_PRECISION);
        DataType::Decimal128(precision, i8::try_from(self.scale).unwrap_or(0))
    }

    fn wide(self) -> DataType {
        let precision = u8::try_from(self.precision).unwrap_or(u8::MAX).min(DECIMAL256_MAX_PRECISION);
        DataType::Decimal256(precision, i8::try_from(self.scale).unwrap_or(0))
    }
}
