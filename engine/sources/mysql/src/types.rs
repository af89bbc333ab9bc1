//! The type that a column of the server has here. Pure.
//!
//! A program gets what Spark gets through MySQL's driver for Java. A job gets the same, but where that loses a part of the value.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use mysql_async::consts::{ColumnFlags, ColumnType};
use serde::{Deserialize, Serialize};

use crate::identifier;
use crate::options::Options;

const BINARY_CHARSET: u16 = 63;
const MAX_PRECISION: u32 = 38;
/// The server counts the length of strings in the connection's utf8mb4.
const BYTES_PER_CHARACTER: u32 = 4;

/// Whose types are wanted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Typing {
    /// Those of a source of job.toml.
    Job,
    /// Those of `spark.read.jdbc`.
    Spark {
        /// The zone that the JVM would have, in Java's spelling.
        time_zone: String,
        /// The option `preferTimestampNTZ`.
        prefers_timestamp_ntz: bool,
        /// Spark 3.5 has wider types for small numbers.
        is_spark_3: bool,
    },
}

impl Typing {
    /// The zone in which the server's dates with times are meant. The sessions of jobs are in UTC.
    pub fn zone(&self, options: &Options) -> String {
        match self {
            Self::Job => "UTC".to_owned(),
            Self::Spark { time_zone, .. } => options.time_zone.as_ref().unwrap_or(time_zone).clone(),
        }
    }
}

/// How the server's text of a value is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Kind {
    /// `tinyint(1)`: all but 0 is true.
    Boolean,
    /// `bit(1)`
    Bit,
    /// `bit(n)` as Spark 4 has it: the binary digits of each byte.
    BitDigits,
    /// `bit(n)` as Spark 3 has it.
    BitNumber,
    Int8,
    Int16,
    Int32,
    Int64,
    Float32,
    Float64,
    Decimal {
        precision: u8,
        scale: i8,
    },
    /// With spaces up to so many characters.
    String {
        padded_to: u32,
    },
    Binary,
    Date,
    /// Its first of January.
    Year,
    Timestamp {
        has_zone: bool,
    },
    /// On the first day of 1970, cut to a multiple of the step.
    Time {
        has_zone: bool,
        step_micros: i64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Column {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// Whether the server compares its values as they are here.
    pub(crate) is_comparable: bool,
    /// The server prints six digits of a `float`, and all of the same value as a `double`.
    is_widened: bool,
}

impl Column {
    pub(crate) fn new(found: &mysql_async::Column, typing: &Typing, options: &Options) -> Self {
        use ColumnType::{MYSQL_TYPE_GEOMETRY, MYSQL_TYPE_JSON, MYSQL_TYPE_NEWDECIMAL, MYSQL_TYPE_TIME};
        let kind = match typing {
            Typing::Job => of_job(found, options),
            Typing::Spark { prefers_timestamp_ntz, is_spark_3: false, .. } => {
                of_spark(found, options, *prefers_timestamp_ntz)
            }
            Typing::Spark { prefers_timestamp_ntz, .. } => of_spark_3(found, options, *prefers_timestamp_ntz),
        };
        let is_comparable = match found.column_type() {
            MYSQL_TYPE_JSON | MYSQL_TYPE_GEOMETRY | MYSQL_TYPE_TIME => false,
            // The server takes 99 for 1999.
            ColumnType::MYSQL_TYPE_YEAR => false,
            MYSQL_TYPE_NEWDECIMAL => precision(found) <= MAX_PRECISION,
            _ => true,
        };
        let is_widened = *typing == Typing::Job && found.column_type() == ColumnType::MYSQL_TYPE_FLOAT;
        Self { name: found.name_str().into_owned(), kind, is_comparable, is_widened }
    }

    pub(crate) fn reference(&self) -> String {
        format!("src.{}", identifier(&self.name))
    }

    /// What is selected.
    pub(crate) fn expression(&self) -> String {
        if self.is_widened { format!("{} + 0e0", self.reference()) } else { self.reference() }
    }
}

impl Kind {
    pub(crate) fn data_type(self) -> DataType {
        match self {
            Self::Boolean | Self::Bit => DataType::Boolean,
            Self::Int8 => DataType::Int8,
            Self::Int16 => DataType::Int16,
            Self::Int32 => DataType::Int32,
            Self::Int64 | Self::BitNumber => DataType::Int64,
            Self::Float32 => DataType::Float32,
            Self::Float64 => DataType::Float64,
            Self::Decimal { precision, scale } => DataType::Decimal128(precision, scale),
            Self::String { .. } => DataType::Utf8,
            Self::Binary | Self::BitDigits => DataType::Binary,
            Self::Date | Self::Year => DataType::Date32,
            Self::Timestamp { has_zone } | Self::Time { has_zone, .. } => {
                DataType::Timestamp(TimeUnit::Microsecond, has_zone.then(|| "UTC".into()))
            }
        }
    }
}

/// Every column may be NULL, as in Spark: a zero date can become one.
pub(crate) fn schema(columns: &[Column]) -> SchemaRef {
    let fields = columns.iter().map(|column| Field::new(&column.name, column.kind.data_type(), true));
    Arc::new(Schema::new(fields.collect::<Vec<_>>()))
}

fn of_spark(found: &mysql_async::Column, options: &Options, prefers_timestamp_ntz: bool) -> Kind {
    let (length, is_unsigned) = (found.column_length(), found.flags().contains(ColumnFlags::UNSIGNED_FLAG));
    let by_sign = |signed: Kind, unsigned: Kind| if is_unsigned { unsigned } else { signed };
    match found.column_type() {
        ColumnType::MYSQL_TYPE_TINY if length == 1 && !is_unsigned && options.is_tinyint1_boolean => Kind::Boolean,
        ColumnType::MYSQL_TYPE_TINY => by_sign(Kind::Int8, Kind::Int16),
        ColumnType::MYSQL_TYPE_SHORT => by_sign(Kind::Int16, Kind::Int32),
        ColumnType::MYSQL_TYPE_INT24 => Kind::Int32,
        ColumnType::MYSQL_TYPE_LONG => by_sign(Kind::Int32, Kind::Int64),
        ColumnType::MYSQL_TYPE_LONGLONG => by_sign(Kind::Int64, Kind::Decimal { precision: 20, scale: 0 }),
        ColumnType::MYSQL_TYPE_FLOAT => by_sign(Kind::Float32, Kind::Float64),
        ColumnType::MYSQL_TYPE_DOUBLE => Kind::Float64,
        ColumnType::MYSQL_TYPE_NEWDECIMAL | ColumnType::MYSQL_TYPE_DECIMAL => {
            // The digits before the point are kept first.
            let excess = precision(found).saturating_sub(MAX_PRECISION);
            decimal(precision(found), u32::from(found.decimals()).saturating_sub(excess))
        }
        ColumnType::MYSQL_TYPE_BIT if length == 1 => Kind::Bit,
        ColumnType::MYSQL_TYPE_BIT => Kind::BitDigits,
        ColumnType::MYSQL_TYPE_YEAR if options.is_year_date => Kind::Year,
        ColumnType::MYSQL_TYPE_YEAR => Kind::Int32,
        ColumnType::MYSQL_TYPE_DATE | ColumnType::MYSQL_TYPE_NEWDATE => Kind::Date,
        ColumnType::MYSQL_TYPE_DATETIME => Kind::Timestamp { has_zone: !prefers_timestamp_ntz },
        ColumnType::MYSQL_TYPE_TIMESTAMP => Kind::Timestamp { has_zone: true },
        ColumnType::MYSQL_TYPE_TIME => Kind::Time { has_zone: !prefers_timestamp_ntz, step_micros: 1_000 },
        ColumnType::MYSQL_TYPE_JSON => Kind::String { padded_to: 0 },
        _ if found.character_set() == BINARY_CHARSET => Kind::Binary,
        // `char`, `enum` and `set`.
        ColumnType::MYSQL_TYPE_STRING => Kind::String { padded_to: length / BYTES_PER_CHARACTER },
        _ => Kind::String { padded_to: 0 },
    }
}

fn of_spark_3(found: &mysql_async::Column, options: &Options, prefers_timestamp_ntz: bool) -> Kind {
    let is_unsigned = found.flags().contains(ColumnFlags::UNSIGNED_FLAG);
    match (of_spark(found, options, prefers_timestamp_ntz), found.column_type()) {
        (Kind::Int16, ColumnType::MYSQL_TYPE_SHORT) => Kind::Int32,
        (Kind::Int32, ColumnType::MYSQL_TYPE_INT24) if is_unsigned => Kind::Int64,
        (Kind::Float32, _) => Kind::Float64,
        (Kind::BitDigits, _) => Kind::BitNumber,
        (Kind::Decimal { .. }, ColumnType::MYSQL_TYPE_NEWDECIMAL) => decimal(precision(found), found.decimals().into()),
        (Kind::Timestamp { .. }, _) => Kind::Timestamp { has_zone: !prefers_timestamp_ntz },
        (Kind::Time { .. }, _) => Kind::Time { has_zone: true, step_micros: 1_000_000 },
        (kind, _) => kind,
    }
}

fn of_job(found: &mysql_async::Column, options: &Options) -> Kind {
    match of_spark(found, options, true) {
        Kind::Decimal { .. } if precision(found) > MAX_PRECISION => Kind::String { padded_to: 0 },
        Kind::String { .. } | Kind::Time { .. } => Kind::String { padded_to: 0 },
        Kind::BitDigits => Kind::Binary,
        Kind::Year => Kind::Int32,
        kind => kind,
    }
}

/// The length of a decimal counts its sign and its point.
fn precision(found: &mysql_async::Column) -> u32 {
    let is_signed = !found.flags().contains(ColumnFlags::UNSIGNED_FLAG);
    found.column_length().saturating_sub(u32::from(is_signed) + u32::from(found.decimals() > 0))
}

fn decimal(precision: u32, scale: u32) -> Kind {
    let precision = precision.max(scale).clamp(1, MAX_PRECISION);
    Kind::Decimal {
        precision: u8::try_from(precision).unwrap_or_default(),
        scale: i8::try_from(scale.min(precision)).unwrap_or_default(),
    }
}
