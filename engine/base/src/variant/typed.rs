//! The scalars of a variant that JSON has no type for. Pure.
//!
//! In a plan each is the JSON that Spark prints for it, and the number of blanks behind it says its type. So whatever reads that
//! JSON as it is, such as a client of PostgreSQL, gets valid and right values.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chrono::{DateTime, NaiveDate, NaiveDateTime};
use lake_kernels::java_numbers::write_number;
use parquet_variant::Variant;

use crate::zone::Zone;

const DATE: u8 = 1;
const TIMESTAMP: u8 = 2;
const TIMESTAMP_NTZ: u8 = 3;
const BINARY: u8 = 4;
const FLOAT: u8 = 5;
const NON_FINITE: u8 = 6;
const UTC_OFFSET: &str = "+00:00";

/// A scalar with its type.
#[derive(Debug, Clone, PartialEq)]
pub enum TypedScalar {
    /// Days since 1970.
    Date(i32),
    /// Microseconds since 1970 in UTC.
    Timestamp(i64),
    /// The same without a zone.
    TimestampNtz(i64),
    /// Written in Base64.
    Binary(Vec<u8>),
    /// Also NaN and the infinities.
    Float(f32),
    /// A double that is NaN or infinite.
    NonFinite(f64),
}

impl TypedScalar {
    /// The scalar that is written as `text`, without its quotes, before so many blanks. `None` for a plain value of JSON.
    pub fn parse(text: &str, blanks: u8) -> Option<Self> {
        let micros = |text: &str| {
            NaiveDateTime::parse_from_str(text, "%Y-%m-%d %H:%M:%S%.f")
                .ok()
                .map(|time| time.and_utc().timestamp_micros())
        };
        Some(match blanks {
            DATE => Self::Date(text.parse::<NaiveDate>().ok()?.to_epoch_days()),
            TIMESTAMP => Self::Timestamp(micros(text.strip_suffix(UTC_OFFSET)?)?),
            TIMESTAMP_NTZ => Self::TimestampNtz(micros(text)?),
            BINARY => Self::Binary(STANDARD.decode(text).ok()?),
            FLOAT => Self::Float(text.parse().ok()?),
            NON_FINITE => Self::NonFinite(text.parse().ok()?),
            _ => return None,
        })
    }

    /// Appends it as plans have it. `None` for a date or time beyond the year 262,142.
    pub fn write(&self, json: &mut String) -> Option<()> {
        let mut text = String::new();
        let blanks = match self {
            Self::Date(days) => write!(text, "{}", NaiveDate::from_epoch_days(*days)?).map(|()| DATE),
            Self::Timestamp(micros) => write!(text, "{}", with_offset(*micros, &Zone::UTC)?).map(|()| TIMESTAMP),
            Self::TimestampNtz(micros) => write!(text, "{}", local_time(*micros)?).map(|()| TIMESTAMP_NTZ),
            Self::Binary(bytes) => write!(text, "{}", STANDARD.encode(bytes)).map(|()| BINARY),
            Self::Float(number) => write_number(*number, &mut text).map(|()| FLOAT),
            Self::NonFinite(number) => write_number(*number, &mut text).map(|()| NON_FINITE),
        };
        let quote = if matches!(self, Self::Float(number) if number.is_finite()) { "" } else { "\"" };
        write!(json, "{quote}{text}{quote}{:1$}", "", usize::from(blanks.ok()?)).ok()
    }

    pub(super) fn to_variant(&self) -> Option<Variant<'static, '_>> {
        Some(match self {
            Self::Date(days) => Variant::Date(NaiveDate::from_epoch_days(*days)?),
            Self::Timestamp(micros) => Variant::TimestampMicros(DateTime::from_timestamp_micros(*micros)?),
            Self::TimestampNtz(micros) => {
                Variant::TimestampNtzMicros(DateTime::from_timestamp_micros(*micros)?.naive_utc())
            }
            Self::Binary(bytes) => Variant::Binary(bytes),
            Self::Float(number) => Variant::Float(*number),
            Self::NonFinite(number) => Variant::Double(*number),
        })
    }
}

/// How many blanks the JSON behind a scalar begins with.
pub fn leading_blanks(rest: &str) -> u8 {
    rest.bytes().take(NON_FINITE.into()).take_while(|byte| *byte == b' ').fold(0, |count, _| count + 1)
}

/// `2026-01-05 08:30:00.5`
pub fn local_time(micros: i64) -> Option<String> {
    let text = DateTime::from_timestamp_micros(micros)?.format("%Y-%m-%d %H:%M:%S%.6f").to_string();
    Some(text.trim_end_matches('0').trim_end_matches('.').to_owned())
}

/// `2026-01-05 08:30:00.5+01:00`
pub(super) fn with_offset(micros: i64, zone: &Zone) -> Option<String> {
    let minutes = zone.offset(micros) / 60;
    let sign = if minutes < 0 { '-' } else { '+' };
    Some(format!("{}{sign}{:02}:{:02}", local_time(zone.local(micros))?, minutes.abs() / 60, minutes.abs() % 60))
}
