//! Partition transforms. Pure. Source: "Partition Transforms" and appendix B of the spec.

use std::fmt;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, Int32Array, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Date32Type, Decimal128Type, Int32Type, Int64Type, TimestampMicrosecondType};
use chrono::{Datelike, NaiveDate};
use lake_engine_base::Result;
use lake_engine_base::sql_type::sql_type;
use serde::{Deserialize, Serialize};

use crate::datum::decimal_bytes;
use crate::schema::Primitive;
use crate::unsupported;

const MICROS_PER_HOUR: i64 = 3_600_000_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Transform {
    Identity,
    Year,
    Month,
    Day,
    Hour,
    /// Above zero, as is the width of `Truncate`.
    Bucket(i32),
    Truncate(i32),
    /// `void`, and what later versions bring. Readers pass over it.
    Other(String),
}

impl From<String> for Transform {
    fn from(name: String) -> Self {
        let number =
            |prefix: &str| name.strip_prefix(prefix)?.strip_suffix(']')?.parse().ok().filter(|count| *count > 0);
        match name.as_str() {
            "identity" => Self::Identity,
            "year" => Self::Year,
            "month" => Self::Month,
            "day" => Self::Day,
            "hour" => Self::Hour,
            _ => number("bucket[")
                .map(Self::Bucket)
                .or(number("truncate[").map(Self::Truncate))
                .unwrap_or(Self::Other(name)),
        }
    }
}

impl From<Transform> for String {
    fn from(transform: Transform) -> Self {
        transform.to_string()
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Identity => f.write_str("identity"),
            Self::Year => f.write_str("year"),
            Self::Month => f.write_str("month"),
            Self::Day => f.write_str("day"),
            Self::Hour => f.write_str("hour"),
            Self::Bucket(count) => write!(f, "bucket[{count}]"),
            Self::Truncate(width) => write!(f, "truncate[{width}]"),
            Self::Other(name) => f.write_str(name),
        }
    }
}

impl Transform {
    /// The type of its values for a source column of this type.
    pub fn result_type(&self, source: &Primitive) -> Primitive {
        match self {
            Self::Identity | Self::Truncate(_) | Self::Other(_) => source.clone(),
            Self::Day => Primitive::Date,
            Self::Year | Self::Month | Self::Hour | Self::Bucket(_) => Primitive::Int,
        }
    }

    /// The name that Iceberg gives to a partition field.
    pub fn field_name(&self, column: &str) -> String {
        match self {
            Self::Identity => column.to_owned(),
            Self::Bucket(_) => format!("{column}_bucket"),
            Self::Truncate(_) => format!("{column}_trunc"),
            other => format!("{column}_{other}"),
        }
    }

    /// Transforms each value. Days are dates, and timestamps count in UTC.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) for a type that it does not take, also when there are no values.
    pub fn apply(&self, values: &ArrayRef) -> Result<ArrayRef> {
        let refusal = || unsupported(format!("the transform {self} takes no {}", sql_type(values.data_type())));
        let values = match values.data_type() {
            DataType::Int8 | DataType::Int16 => cast(values, &DataType::Int32)?,
            DataType::Utf8View => cast(values, &DataType::Utf8)?,
            DataType::BinaryView => cast(values, &DataType::Binary)?,
            _ => values.clone(),
        };
        let transformed = match self {
            Self::Year | Self::Month | Self::Day | Self::Hour => self.of_time(&values),
            Self::Bucket(count) => hashes(&values)
                .map(|hashes| Arc::new(hashes.unary::<_, Int32Type>(|hash| (hash & i32::MAX) % count)) as ArrayRef),
            Self::Truncate(width) => truncate(&values, *width),
            Self::Identity => {
                let data_type = values.data_type();
                let is_plain = !data_type.is_nested() && !data_type.is_floating() && *data_type != DataType::Binary;
                is_plain.then(|| values.clone())
            }
            Self::Other(_) => None,
        };
        transformed.ok_or_else(refusal)
    }

    fn of_time(&self, values: &ArrayRef) -> Option<ArrayRef> {
        let periods = |micros_each: i64| {
            let timestamps = values.as_primitive_opt::<TimestampMicrosecondType>()?;
            Some(timestamps.unary_opt::<_, Int32Type>(|micros| i32::try_from(micros.div_euclid(micros_each)).ok()))
        };
        if *self == Self::Hour {
            return Some(Arc::new(periods(MICROS_PER_HOUR)?));
        }
        let dates = values.as_primitive_opt::<Date32Type>();
        let days =
            dates.map(|dates| dates.reinterpret_cast::<Int32Type>()).or_else(|| periods(24 * MICROS_PER_HOUR))?;
        if *self == Self::Day {
            return Some(Arc::new(days.reinterpret_cast::<Date32Type>()));
        }
        let since_1970 = |days: i32| {
            let date = NaiveDate::from_epoch_days(days)?;
            let years = date.year() - 1970;
            Some(if *self == Self::Year { years } else { years * 12 + date.month0().cast_signed() })
        };
        Some(Arc::new(days.unary_opt::<_, Int32Type>(since_1970)))
    }
}

fn hashes(values: &ArrayRef) -> Option<Int32Array> {
    let of_long = |value: i64| murmur3(&value.to_le_bytes());
    Some(match values.data_type() {
        DataType::Int32 => values.as_primitive::<Int32Type>().unary(|value| of_long(value.into())),
        DataType::Date32 => values.as_primitive::<Date32Type>().unary(|value| of_long(value.into())),
        DataType::Int64 => values.as_primitive::<Int64Type>().unary(of_long),
        DataType::Timestamp(..) => values.as_primitive_opt::<TimestampMicrosecondType>()?.unary(of_long),
        DataType::Decimal128(..) => {
            values.as_primitive::<Decimal128Type>().unary(|value| murmur3(&decimal_bytes(value)))
        }
        DataType::Utf8 => values.as_string::<i32>().iter().map(|value| Some(murmur3(value?.as_bytes()))).collect(),
        DataType::Binary => values.as_binary::<i32>().iter().map(|value| value.map(murmur3)).collect(),
        _ => return None,
    })
}

/// The least numbers wrap around, as in Java.
fn truncate(values: &ArrayRef, width: i32) -> Option<ArrayRef> {
    Some(match values.data_type() {
        DataType::Int32 => {
            let values = values.as_primitive::<Int32Type>();
            Arc::new(values.unary::<_, Int32Type>(|value| value.wrapping_sub(value.rem_euclid(width))))
        }
        DataType::Int64 => {
            let values = values.as_primitive::<Int64Type>();
            Arc::new(values.unary::<_, Int64Type>(|value| value.wrapping_sub(value.rem_euclid(width.into()))))
        }
        DataType::Decimal128(..) => {
            let floor = |value: i128| value.wrapping_sub(value.rem_euclid(width.into()));
            let truncated = values.as_primitive::<Decimal128Type>().unary::<_, Decimal128Type>(floor);
            Arc::new(truncated.with_data_type(values.data_type().clone()))
        }
        DataType::Utf8 => {
            let width = usize::try_from(width).ok()?;
            let prefixes = values.as_string::<i32>().iter().map(|value| {
                let value = value?;
                value.get(..value.char_indices().nth(width).map_or(value.len(), |(end, _)| end))
            });
            Arc::new(prefixes.collect::<StringArray>())
        }
        _ => return None,
    })
}

/// MurmurHash3 for x86 with 32 bits and the seed 0. Spark's `hash` differs from it in the last bytes.
fn murmur3(bytes: &[u8]) -> i32 {
    let scramble = |word: u32| word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    let (words, tail) = bytes.as_chunks::<4>();
    let mut hash = 0_u32;
    for word in words {
        hash = (hash ^ scramble(u32::from_le_bytes(*word))).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64);
    }
    hash ^= scramble(tail.iter().rev().fold(0, |word, byte| (word << 8) | u32::from(*byte)));
    hash ^= u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    hash = (hash ^ (hash >> 16)).wrapping_mul(0x85eb_ca6b);
    hash = (hash ^ (hash >> 13)).wrapping_mul(0xc2b2_ae35);
    (hash ^ (hash >> 16)).cast_signed()
}

#[cfg(test)]
mod tests {
    use arrow::array::{Date32Array, Decimal128Array, Float64Array, Int64Array, TimestampMicrosecondArray};

    use super::*;

    #[test]
    fn hashes_are_those_of_the_specs_appendix() {
        let cases: [(ArrayRef, i32); 6] = [
            (Arc::new(Int32Array::from(vec![34])), 2_017_239_379),
            (Arc::new(Int64Array::from(vec![34])), 2_017_239_379),
            (Arc::new(Decimal128Array::from(vec![1_420])), -500_754_589),
            (Arc::new(Date32Array::from(vec![17_486])), -653_330_422),
            (Arc::new(TimestampMicrosecondArray::from(vec![1_510_871_468_000_000])), -2_047_944_441),
            (Arc::new(StringArray::from(vec!["iceberg"])), 1_210_000_089),
        ];
        for (values, hash) in cases {
            assert_eq!(hashes(&values).unwrap().value(0), hash, "{values:?}");
        }
    }

    #[test]
    fn times_before_1970_and_negative_numbers_round_down() {
        let before: ArrayRef = Arc::new(TimestampMicrosecondArray::from(vec![Some(-1), None]));
        for transform in [Transform::Year, Transform::Month, Transform::Day, Transform::Hour] {
            let found = cast(&transform.apply(&before).unwrap(), &DataType::Int32).unwrap();
            assert_eq!(found.as_primitive::<Int32Type>(), &Int32Array::from(vec![Some(-1), None]), "{transform}");
        }
        let numbers: ArrayRef = Arc::new(Int32Array::from(vec![-1, 19]));
        assert_eq!(Transform::Truncate(10).apply(&numbers).unwrap().as_primitive::<Int32Type>().values(), &[-10, 10]);
        let floats: ArrayRef = Arc::new(Float64Array::from(Vec::<f64>::new()));
        assert_eq!(Transform::Bucket(4).apply(&floats).unwrap_err().code(), "iceberg");
    }
}
