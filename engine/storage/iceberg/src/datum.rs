//! Single values: of partitions, and the bounds of columns. Pure. Source: appendix D of the spec.

use arrow::compute::kernels::cast_utils::{Parser, parse_decimal};
use arrow::datatypes::{Date32Type, Decimal128Type, DecimalType, TimestampMicrosecondType};
use chrono::{DateTime, NaiveDate};

use crate::schema::Primitive;

/// Dates are days in an `Int`, and timestamps microseconds in a `Long`.
#[derive(Debug, Clone, PartialEq, PartialOrd)]
pub enum Datum {
    Boolean(bool),
    Int(i32),
    Long(i64),
    Float(f32),
    Double(f64),
    /// Unscaled.
    Decimal(i128),
    String(String),
    Binary(Vec<u8>),
}

impl Datum {
    /// From the string that Delta's log has for it.
    pub fn parse(string: &str, primitive: &Primitive) -> Option<Self> {
        Some(match primitive {
            Primitive::Boolean => Self::Boolean(string.to_ascii_lowercase().parse().ok()?),
            Primitive::Int => Self::Int(string.parse().ok()?),
            Primitive::Long => Self::Long(string.parse().ok()?),
            Primitive::Float => Self::Float(string.parse().ok()?),
            Primitive::Double => Self::Double(string.parse().ok()?),
            Primitive::Decimal(precision, scale) => {
                Self::Decimal(parse_decimal::<Decimal128Type>(string, *precision, *scale).ok()?)
            }
            Primitive::Date => Self::Int(Date32Type::parse(string)?),
            Primitive::Timestamp | Primitive::Timestamptz => Self::Long(parse_timestamp(string)?),
            Primitive::String => Self::String(string.to_owned()),
            Primitive::Binary | Primitive::Other(_) => return None,
        })
    }

    /// The reverse of [`Self::parse`].
    pub fn format(&self, primitive: &Primitive) -> Option<String> {
        Some(match (self, primitive) {
            (Self::Int(days), Primitive::Date) => NaiveDate::from_epoch_days(*days)?.to_string(),
            (Self::Long(micros), Primitive::Timestamp | Primitive::Timestamptz) => {
                let pattern = if *primitive == Primitive::Timestamp { "%FT%T%.6f" } else { "%FT%T%.6f+00:00" };
                DateTime::from_timestamp_micros(*micros)?.format(pattern).to_string()
            }
            (Self::Decimal(unscaled), Primitive::Decimal(precision, scale)) => {
                Decimal128Type::format_decimal(*unscaled, *precision, *scale)
            }
            (Self::Boolean(value), _) => value.to_string(),
            (Self::Int(value), _) => value.to_string(),
            (Self::Long(value), _) => value.to_string(),
            (Self::Float(value), _) => f64::from(*value).to_string(),
            (Self::Double(value), _) => value.to_string(),
            (Self::String(value), _) => value.clone(),
            (Self::Decimal(_) | Self::Binary(_), _) => return None,
        })
    }

    /// From its binary form, which may be that of the type before a promotion.
    pub fn from_bytes(bytes: &[u8], primitive: &Primitive) -> Option<Self> {
        let (four, eight) = (<[u8; 4]>::try_from(bytes).ok(), <[u8; 8]>::try_from(bytes).ok());
        Some(match primitive {
            Primitive::Boolean => Self::Boolean(*bytes.first()? != 0),
            Primitive::Int | Primitive::Date => Self::Int(i32::from_le_bytes(four?)),
            Primitive::Long => {
                Self::Long(eight.map(i64::from_le_bytes).or(four.map(i32::from_le_bytes).map(i64::from))?)
            }
            Primitive::Timestamp | Primitive::Timestamptz => Self::Long(i64::from_le_bytes(eight?)),
            Primitive::Float => Self::Float(f32::from_le_bytes(four?)),
            Primitive::Double => {
                Self::Double(eight.map(f64::from_le_bytes).or(four.map(f32::from_le_bytes).map(f64::from))?)
            }
            Primitive::Decimal(..) => Self::Decimal(unscaled(bytes)?),
            Primitive::String => Self::String(String::from_utf8(bytes.to_vec()).ok()?),
            Primitive::Binary | Primitive::Other(_) => Self::Binary(bytes.to_vec()),
        })
    }

    /// Its binary form.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Self::Boolean(value) => vec![u8::from(*value)],
            Self::Int(value) => value.to_le_bytes().to_vec(),
            Self::Long(value) => value.to_le_bytes().to_vec(),
            Self::Float(value) => value.to_le_bytes().to_vec(),
            Self::Double(value) => value.to_le_bytes().to_vec(),
            Self::Decimal(value) => decimal_bytes(*value),
            Self::String(value) => value.clone().into_bytes(),
            Self::Binary(value) => value.clone(),
        }
    }

    pub const fn is_nan(&self) -> bool {
        matches!(self, Self::Float(value) if value.is_nan()) || matches!(self, Self::Double(value) if value.is_nan())
    }
}

/// Arrow's own parser for this unit counts in nanoseconds, which end in 2262.
fn parse_timestamp(string: &str) -> Option<i64> {
    let parsed = arrow::compute::kernels::cast_utils::string_to_datetime(&chrono::Utc, string).ok();
    parsed.map(|timestamp| timestamp.timestamp_micros()).or_else(|| TimestampMicrosecondType::parse(string))
}

/// Two's complement, big-endian, in the fewest bytes.
pub(crate) fn decimal_bytes(unscaled: i128) -> Vec<u8> {
    let sign_bits = if unscaled < 0 { unscaled.leading_ones() } else { unscaled.leading_zeros() };
    unscaled.to_be_bytes().into_iter().skip((sign_bits as usize - 1) / 8).collect()
}

pub(crate) fn unscaled(bytes: &[u8]) -> Option<i128> {
    let sign = if *bytes.first()? >= 0x80 { -1 } else { 0 };
    (bytes.len() <= 16).then(|| bytes.iter().fold(sign, |value: i128, byte| (value << 8) | i128::from(*byte)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_have_the_fewest_bytes() {
        for (value, bytes) in [(0, &[0_u8][..]), (-1, &[255]), (127, &[127]), (128, &[0, 128]), (-129, &[255, 127])] {
            assert_eq!(decimal_bytes(value), bytes);
            assert_eq!(unscaled(bytes), Some(value));
        }
        assert_eq!(unscaled(&decimal_bytes(i128::MIN)), Some(i128::MIN));
    }

    #[test]
    fn values_keep_their_meaning_as_strings_and_as_bytes() {
        for (string, primitive, datum) in [
            ("9999-12-31T23:59:59.999999+00:00", Primitive::Timestamptz, Datum::Long(253_402_300_799_999_999)),
            ("1969-12-31T23:59:59.999999", Primitive::Timestamp, Datum::Long(-1)),
            ("1969-12-31", Primitive::Date, Datum::Int(-1)),
            ("-0.05", Primitive::Decimal(4, 2), Datum::Decimal(-5)),
        ] {
            assert_eq!(Datum::parse(string, &primitive).as_ref(), Some(&datum));
            assert_eq!(datum.format(&primitive).unwrap(), string);
            assert_eq!(Datum::from_bytes(&datum.to_bytes(), &primitive), Some(datum));
        }
        assert_eq!(Datum::from_bytes(&(-7_i32).to_le_bytes(), &Primitive::Long), Some(Datum::Long(-7)));
    }
}
