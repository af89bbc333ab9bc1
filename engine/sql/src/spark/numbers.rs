//! What types numbers have in Spark's arithmetic: decimals with their digits, integers with their size. Pure.

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DataType};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, cast};

/// Digits of a decimal.
const MOST_DIGITS: i32 = DECIMAL128_MAX_PRECISION as i32;
/// Digits after the point that a quotient has at least, and that any result keeps where there is no room for all.
const LEAST_SCALE: i32 = 6;

/// A decimal type: digits in all, and of them those after the point. While a result's type is computed, it may have more
/// digits than there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Digits {
    pub(super) all: i32,
    pub(super) after_point: i32,
}

impl Digits {
    pub(super) const fn new(all: i32, after_point: i32) -> Self {
        Self { all, after_point }
    }

    /// Those that an integer or decimal has. Of a constant, those that it is written with.
    pub(super) fn of(value: &Expr, kind: &DataType) -> Option<Self> {
        if let Some(integer) = integer(value) {
            let digits = integer.unsigned_abs().checked_ilog10().unwrap_or(0) + 1;
            return Some(Self::new(i32::try_from(digits).ok()?, 0));
        }
        Some(match kind {
            DataType::Int8 | DataType::Null => Self::new(3, 0),
            DataType::Int16 | DataType::UInt8 => Self::new(5, 0),
            DataType::Int32 | DataType::UInt16 => Self::new(10, 0),
            DataType::Int64 | DataType::UInt32 | DataType::UInt64 => Self::new(20, 0),
            DataType::Decimal32(all, after_point)
            | DataType::Decimal64(all, after_point)
            | DataType::Decimal128(all, after_point) => Self::new(i32::from(*all), i32::from(*after_point)),
            _ => return None,
        })
    }

    const fn before_point(self) -> i32 {
        self.all - self.after_point
    }

    pub(super) fn sum(self, other: Self) -> Self {
        let after_point = self.after_point.max(other.after_point);
        Self::new(self.before_point().max(other.before_point()) + after_point + 1, after_point)
    }

    pub(super) const fn product(self, other: Self) -> Self {
        Self::new(self.all + other.all + 1, self.after_point + other.after_point)
    }

    pub(super) fn quotient(self, by: Self) -> Self {
        let after_point = LEAST_SCALE.max(self.after_point + by.all + 1);
        Self::new(self.before_point() + by.after_point + after_point, after_point)
    }

    /// With as many digits as there are: those before the point stay, and so do six after it.
    pub(super) fn fitted(self) -> Self {
        if self.all <= MOST_DIGITS {
            return self;
        }
        let least = self.after_point.min(LEAST_SCALE);
        Self::new(MOST_DIGITS, least.max(MOST_DIGITS - self.before_point()))
    }

    /// Whether a decimal of 128 bits has room for them.
    pub(super) const fn fit(self) -> bool {
        self.all <= MOST_DIGITS
    }

    /// The type that has them, with as many digits as one of 128 bits can have.
    pub(super) fn narrow(self) -> DataType {
        let all = u8::try_from(self.all.min(MOST_DIGITS)).unwrap_or(DECIMAL128_MAX_PRECISION);
        DataType::Decimal128(all, i8::try_from(self.after_point).unwrap_or(0))
    }

    /// The type of 256 bits that has them.
    pub(super) fn wide(self) -> DataType {
        let all = u8::try_from(self.all).unwrap_or(u8::MAX).min(arrow::datatypes::DECIMAL256_MAX_PRECISION);
        DataType::Decimal256(all, i8::try_from(self.after_point).unwrap_or(0))
    }
}

/// The value of an integer that is written in the query.
pub(super) fn integer(value: &Expr) -> Option<i64> {
    match value {
        Expr::Literal(ScalarValue::Int64(value), _) => *value,
        Expr::Literal(ScalarValue::Int32(value), _) => value.map(i64::from),
        _ => None,
    }
}

/// An integer that is written in the query, as one of another type of numbers.
pub(super) fn as_constant(value: Expr, kind: &DataType) -> Expr {
    let constant = integer(&value).and_then(|integer| match kind {
        DataType::Int32 => Some(ScalarValue::Int32(Some(i32::try_from(integer).ok()?))),
        DataType::Int64 => Some(ScalarValue::Int64(Some(integer))),
        DataType::Decimal128(all, 0) => Some(ScalarValue::Decimal128(Some(i128::from(integer)), *all, 0)),
        _ => None,
    });
    constant.map_or_else(|| cast(value, kind.clone()), |constant| Expr::Literal(constant, None))
}

/// The integer type of Spark that a value has; a constant is an `int` when it fits. `None` for what is no integer.
pub(super) fn integer_type(value: &Expr, kind: &DataType) -> Option<DataType> {
    if let Some(integer) = integer(value) {
        return Some(if i32::try_from(integer).is_ok() { DataType::Int32 } else { DataType::Int64 });
    }
    Some(match kind {
        DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => kind.clone(),
        DataType::UInt8 => DataType::Int16,
        DataType::UInt16 | DataType::Null => DataType::Int32,
        DataType::UInt32 | DataType::UInt64 => DataType::Int64,
        _ => return None,
    })
}

/// The larger of two integer types.
pub(super) fn wider(one: DataType, other: DataType) -> DataType {
    let size = |kind: &DataType| kind.primitive_width().unwrap_or(0);
    if size(&one) >= size(&other) { one } else { other }
}

#[cfg(test)]
mod tests {
    use datafusion::logical_expr::lit;

    use super::*;

    #[test]
    fn results_have_the_digits_that_spark_gives_them() {
        let money = Digits::new(18, 2);
        let sum = Digits::new(28, 2);
        for (found, expected) in [
            (money.sum(Digits::new(1, 0)), (19, 2)),
            (money.product(Digits::new(19, 2)), (38, 4)),
            (Digits::new(10, 2).quotient(Digits::new(1, 0)), (14, 6)),
            (sum.quotient(sum), (38, 10)),
            (sum.quotient(Digits::new(20, 0)), (38, 12)),
            (Digits::new(38, 18).product(Digits::new(38, 18)), (38, 6)),
            (Digits::new(38, 10).sum(Digits::new(38, 10)), (38, 9)),
        ] {
            let found = found.fitted();
            assert_eq!((found.all, found.after_point), expected);
        }
        assert_eq!(Digits::of(&lit(100_i64), &DataType::Int64), Some(Digits::new(3, 0)));
        assert_eq!(Digits::of(&lit(0_i64), &DataType::Int64), Some(Digits::new(1, 0)));
    }
}
