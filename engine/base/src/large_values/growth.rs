//! The size of a function's result, from its arguments. Pure.

use arrow::array::{Array, ArrayRef, AsArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Int64Type, IntervalMonthDayNanoType, TimeUnit};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::ColumnarValue;

use super::sizes::{item_bytes, items, logical_bytes};

const NANOS_PER_DAY: i128 = 86_400_000_000_000;
/// Of a number in a series, and of the index by which an item is copied.
const WORD_BYTES: usize = 8;
const MAX_MODEST_LENGTH: i64 = 256;
const MAX_MODEST_INSERTION_BYTES: usize = 32;

/// How the result of a function grows with its arguments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Growth {
    /// `([start,] stop [, step])`, upwards without a step.
    Range,
    /// `(start, stop [, step])`, in either direction without a step.
    Sequence,
    /// `(string, count)`
    Repeat,
    /// `(string, length [, fill])`
    Pad,
    /// `(length)`
    Characters,
    /// `(item, count)`
    ArrayRepeat,
    /// `(array, length [, item])`
    ArrayResize,
    /// `(array, position, item)`
    ArrayInsert,
    /// `(array, separator, …)`
    ArrayJoin,
    /// `(string, search [, replacement])`
    Replace,
    /// `(string, pattern, replacement, …)`. The size is an upper bound: a match at every position.
    RegexpReplace,
}

impl Growth {
    /// Of the function that has this name in plans, in any dialect.
    pub fn from_name(name: &str) -> Option<Self> {
        Some(match name.strip_prefix("spark_").unwrap_or(name) {
            "range" | "generate_series" => Self::Range,
            "sequence" => Self::Sequence,
            "repeat" => Self::Repeat,
            "lpad" | "rpad" => Self::Pad,
            "space" | "randstr" => Self::Characters,
            "array_repeat" => Self::ArrayRepeat,
            "array_resize" => Self::ArrayResize,
            "array_insert" => Self::ArrayInsert,
            "array_join" | "array_to_string" => Self::ArrayJoin,
            "replace" => Self::Replace,
            "regexp_replace" => Self::RegexpReplace,
            _ => return None,
        })
    }

    /// Whether the constant arguments show that results stay small, so that no row needs a look.
    pub fn is_modest<'a>(self, constant: impl Fn(usize) -> Option<&'a ScalarValue>) -> bool {
        let is_small = |at: usize| match constant(at) {
            Some(ScalarValue::Int32(Some(length))) => i64::from(*length) <= MAX_MODEST_LENGTH,
            Some(ScalarValue::Int64(Some(length))) => *length <= MAX_MODEST_LENGTH,
            _ => false,
        };
        let is_short = |at: usize| {
            let string = constant(at).and_then(ScalarValue::try_as_str).flatten();
            string.is_some_and(|string| string.len() <= MAX_MODEST_INSERTION_BYTES)
        };
        match self {
            Self::Characters => is_small(0),
            Self::Pad => is_small(1),
            Self::ArrayJoin => is_short(1),
            Self::Replace | Self::RegexpReplace => is_short(2),
            Self::Range | Self::Sequence | Self::Repeat | Self::ArrayRepeat | Self::ArrayResize | Self::ArrayInsert => {
                false
            }
        }
    }

    /// About the bytes of the results for all `rows`. Rows that give NULL or an error count as nothing.
    ///
    /// # Errors
    /// Those of Arrow when it casts an argument.
    pub fn bytes(self, arguments: &[ColumnarValue], rows: usize) -> Result<usize> {
        let arguments = arguments.iter().map(Argument::new).collect::<Result<Vec<_>>>()?;
        Ok((0..rows).filter_map(|row| self.row_bytes(&arguments, row)).fold(0, usize::saturating_add))
    }

    fn row_bytes(self, arguments: &[Argument], row: usize) -> Option<usize> {
        let (first, third) = (arguments.first()?, arguments.get(2));
        let (count, unit_bytes): (i128, usize) = match (self, arguments.get(1)) {
            (Self::Characters, _) => (first.number(row)?, 1),
            (Self::Range, None) => (first.number(row)?, WORD_BYTES),
            (_, None) => return None,
            (Self::Range | Self::Sequence, Some(stop)) => {
                let distance = stop.number(row)? - first.number(row)?;
                let step = match third {
                    Some(step) => step.number(row)?,
                    None if self == Self::Range => 1,
                    None if first.values.data_type().is_integer() => distance.signum(),
                    None => distance.signum() * NANOS_PER_DAY,
                };
                (distance.checked_div(step)? + 1, WORD_BYTES)
            }
            (Self::Repeat, Some(count)) => (count.number(row)?, first.bytes(row)?),
            (Self::Pad, Some(length)) => {
                first.valid(row)?;
                (length.number(row)?, third.map_or(Some(1), |fill| fill.character_bytes(row))?)
            }
            (Self::ArrayRepeat, Some(count)) => (count.number(row)?, first.item_bytes(row) + WORD_BYTES),
            (Self::ArrayResize, Some(length)) => {
                first.valid(row)?;
                (length.number(row)?, third.map_or(WORD_BYTES, |item| item.item_bytes(row)))
            }
            (Self::ArrayInsert, Some(position)) => {
                first.valid(row)?;
                (position.number(row)?.abs(), 2 * WORD_BYTES)
            }
            (Self::ArrayJoin, Some(separator)) => {
                let at = first.valid(row)?;
                (i128::try_from(items(first.values.as_ref(), &(at..at + 1)).len()).ok()?, separator.bytes(row)?)
            }
            (Self::RegexpReplace, Some(_)) => (i128::try_from(first.bytes(row)?).ok()? + 1, third?.bytes(row)?),
            (Self::Replace, Some(search)) => {
                let added = third?.bytes(row)?.checked_sub(search.bytes(row)?)?;
                let search = search.string(row).filter(|search| !search.is_empty())?;
                (i128::try_from(first.string(row)?.matches(search).count()).ok()?, added)
            }
        };
        Some(usize::try_from(count.max(0)).unwrap_or(usize::MAX).saturating_mul(unit_bytes))
    }
}

/// A constant has one value for all rows.
struct Argument {
    values: ArrayRef,
    /// Integers as they are; dates, timestamps and intervals in nanoseconds. Empty for other types.
    numbers: Vec<i128>,
}

impl Argument {
    fn new(argument: &ColumnarValue) -> Result<Self> {
        let values = match argument {
            ColumnarValue::Array(values) => values.clone(),
            ColumnarValue::Scalar(value) => value.to_array()?,
        };
        let scaled = |unit: i128| -> Result<Vec<i128>> {
            let integers = cast(&values, &DataType::Int64)?;
            Ok(integers.as_primitive::<Int64Type>().values().iter().map(|value| i128::from(*value) * unit).collect())
        };
        let numbers = match values.data_type() {
            DataType::Date32 => scaled(NANOS_PER_DAY)?,
            DataType::Timestamp(TimeUnit::Second, _) => scaled(1_000_000_000)?,
            DataType::Timestamp(TimeUnit::Millisecond, _) | DataType::Date64 => scaled(1_000_000)?,
            DataType::Timestamp(TimeUnit::Microsecond, _) => scaled(1_000)?,
            DataType::Timestamp(TimeUnit::Nanosecond, _) => scaled(1)?,
            DataType::Dictionary(_, integer) if integer.is_integer() => scaled(1)?,
            integer if integer.is_integer() => scaled(1)?,
            _ => interval_nanos(values.as_ref()),
        };
        Ok(Self { values, numbers })
    }

    fn index(&self, row: usize) -> usize {
        if self.values.len() == 1 { 0 } else { row }
    }

    /// The index of the row's value, unless that is NULL.
    fn valid(&self, row: usize) -> Option<usize> {
        let at = self.index(row);
        (self.values.is_valid(at) && !self.values.data_type().is_null()).then_some(at)
    }

    fn number(&self, row: usize) -> Option<i128> {
        self.numbers.get(self.valid(row)?).copied()
    }

    fn bytes(&self, row: usize) -> Option<usize> {
        self.valid(row).map(|at| logical_bytes(self.values.as_ref(), at..at + 1))
    }

    fn item_bytes(&self, row: usize) -> usize {
        let at = self.index(row);
        item_bytes(self.values.as_ref(), at..at + 1)
    }

    /// On average; 0 for an empty value.
    fn character_bytes(&self, row: usize) -> Option<usize> {
        let bytes = self.bytes(row)?;
        Some(bytes.div_ceil(self.string(row).map_or(bytes, |string| string.chars().count()).max(1)))
    }

    fn string(&self, row: usize) -> Option<&str> {
        let at = self.valid(row)?;
        match self.values.data_type() {
            DataType::Utf8 => Some(self.values.as_string::<i32>().value(at)),
            DataType::LargeUtf8 => Some(self.values.as_string::<i64>().value(at)),
            DataType::Utf8View => Some(self.values.as_string_view().value(at)),
            _ => None,
        }
    }
}

fn interval_nanos(values: &dyn Array) -> Vec<i128> {
    let Some(intervals) = values.as_primitive_opt::<IntervalMonthDayNanoType>() else { return Vec::new() };
    let nanos = intervals.values().iter().map(|interval| {
        (i128::from(interval.months) * 30 + i128::from(interval.days)) * NANOS_PER_DAY
            + i128::from(interval.nanoseconds)
    });
    nanos.collect()
}
