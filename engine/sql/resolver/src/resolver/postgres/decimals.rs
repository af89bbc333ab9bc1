//! Which numerics are decimals of Arrow: those whose scale is the same in every row. Pure.

use arrow::datatypes::{DECIMAL128_MAX_PRECISION, DECIMAL256_MAX_PRECISION, DataType};
use datafusion::common::ScalarValue;
use lake_engine_pg_functions::UNCONSTRAINED_NUMERIC;
use lake_pg_values::{Numeric, Type, Value};

use super::typed::Typed;

const MAX_DIGITS: i32 = DECIMAL128_MAX_PRECISION as i32;
/// A result with a greater scale would leave too few digits before the point.
const MAX_COMPUTED_SCALE: i32 = 16;

/// Digits before and after the point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Digits {
    pub(super) whole: i32,
    pub(super) scale: i32,
}

impl Digits {
    pub(super) fn from_type(of: &DataType) -> Option<Self> {
        let DataType::Decimal128(precision, scale @ 0..) = of else { return None };
        Some(Self { whole: i32::from(*precision) - i32::from(*scale), scale: i32::from(*scale) })
    }

    pub(super) fn wider(self, other: Self) -> Self {
        Self { whole: self.whole.max(other.whole), scale: self.scale.max(other.scale) }
    }

    /// `None` for more than 38 digits.
    pub(super) fn exact(self) -> Option<DataType> {
        (self.whole + self.scale <= MAX_DIGITS).then(|| self.capped())?
    }

    /// A value that needs more than 38 digits is an error in this type.
    pub(super) fn capped(self) -> Option<DataType> {
        let precision = u8::try_from((self.whole + self.scale).clamp(1, MAX_DIGITS)).ok()?;
        Some(DataType::Decimal128(precision, i8::try_from(self.scale).ok().filter(|_| self.scale <= MAX_DIGITS)?))
    }
}

/// The type of `numeric(precision, scale)`.
pub(super) fn declared(precision: i32, scale: i32) -> Option<DataType> {
    let digits = Digits { whole: (precision - scale).max(0), scale: scale.max(0) };
    digits.exact().or_else(|| {
        let precision =
            u8::try_from(digits.whole + digits.scale).ok().filter(|own| *own <= DECIMAL256_MAX_PRECISION)?;
        Some(DataType::Decimal256(precision, i8::try_from(digits.scale).ok()?))
    })
}

pub(super) fn for_integer(of: &Type) -> DataType {
    match of {
        Type::Int2 => DataType::Decimal128(5, 0),
        Type::Int4 => DataType::Decimal128(10, 0),
        _ => DataType::Decimal128(19, 0),
    }
}

/// The smallest decimal that is the number with its scale.
pub(super) fn compact(number: &Numeric) -> Option<ScalarValue> {
    let scale = number.scale()?;
    let unscaled = number.to_scaled(scale).ok()?;
    let length = unscaled.unsigned_abs().checked_ilog10().map_or(1, |log| log + 1);
    let digits = Digits { whole: i32::try_from(length.saturating_sub(scale)).ok()?, scale: i32::try_from(scale).ok()? };
    match digits.exact().filter(|own| *own != UNCONSTRAINED_NUMERIC)? {
        DataType::Decimal128(precision, scale) => Some(ScalarValue::Decimal128(Some(unscaled), precision, scale)),
        _ => None,
    }
}

/// The type of `+`, `-` or `*` as Arrow computes it, where that has PostgreSQL's scale.
pub(super) fn operation(symbol: &str, left: &DataType, right: &DataType) -> Option<DataType> {
    let (one, other) = (Digits::from_type(left)?, Digits::from_type(right)?);
    let wider = one.wider(other);
    let result = match symbol {
        "+" | "-" => Digits { whole: wider.whole + 1, ..wider },
        "*" => Digits { whole: one.whole + other.whole + 1, scale: one.scale + other.scale },
        _ => return None,
    };
    let is_unconstrained = symbol != "*" && [left, right].contains(&&UNCONSTRAINED_NUMERIC);
    result
        .capped()
        .filter(|own| result.scale <= MAX_COMPUTED_SCALE || (is_unconstrained && *own == UNCONSTRAINED_NUMERIC))
}

/// The type of a function's numeric result, where its scale follows from the call.
pub(super) fn result(function: &str, arguments: &[Typed]) -> Option<DataType> {
    let fixed = |value: &Typed| Digits::from_type(&value.arrow).filter(|_| value.arrow != UNCONSTRAINED_NUMERIC);
    let whole = |value: &Typed| fixed(value).map_or(MAX_DIGITS, |own| own.whole + 1);
    let digits = match (function, arguments) {
        ("abs" | "@", [value]) => return Digits::from_type(&value.arrow).map(|_| value.arrow.clone()),
        ("ceil" | "ceiling" | "floor" | "round" | "trunc", [value]) => Digits { whole: whole(value), scale: 0 },
        ("round" | "trunc", [value, scale]) => {
            let Value::Int(scale) = scale.value()? else { return None };
            Digits { whole: whole(value), scale: i32::try_from(scale).ok()?.max(0) }
        }
        ("%" | "mod", [left, right]) => fixed(left)?.wider(fixed(right)?),
        ("extract", [field, source]) => {
            let field = field.string()?.to_lowercase();
            let scale = match field.as_str() {
                "epoch" if source.data_type() == Type::Date => 0,
                "epoch" | "second" | "seconds" => 6,
                "millisecond" | "milliseconds" => 3,
                "year" | "quarter" | "month" | "week" | "day" | "hour" | "minute" | "dow" | "doy" | "isodow"
                | "isoyear" => 0,
                _ => return None,
            };
            Digits { whole: if field == "epoch" { 17 } else { 10 }, scale }
        }
        _ => return None,
    };
    (digits.scale <= MAX_COMPUTED_SCALE).then(|| digits.capped())?
}
