//! Values of the text protocol into Arrow's arrays. Pure.
//!
//! Spark reads that protocol too, and so has the same six digits of a `float`.

use std::str::FromStr;
use std::sync::Arc;

use arrow::array::timezone::Tz;
use arrow::array::{
    ArrayRef, BinaryArray, BooleanArray, PrimitiveArray, RecordBatch, RecordBatchOptions, StringBuilder,
};
use arrow::datatypes::{
    ArrowPrimitiveType, Date32Type, Decimal128Type, Float32Type, Float64Type, Int8Type, Int16Type, Int32Type,
    Int64Type, TimestampMicrosecondType,
};
use chrono::{NaiveDate, NaiveDateTime, NaiveTime, TimeZone as _};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use mysql_async::{Row, Value};
use serde::{Deserialize, Serialize};

use crate::options::{Options, ZeroDates, parse_zone};
use crate::types::{Column, Kind, Typing, schema};

/// A batch ends here at the latest, far below what an array of strings can hold.
const MAX_BATCH_BYTES: usize = 32 << 20;

/// What the server's dates and times mean.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Calendar {
    pub(crate) zero_dates: ZeroDates,
    /// Of dates with times.
    pub(crate) zone: String,
    /// Of times without dates.
    local_zone: String,
}

impl Calendar {
    pub(crate) fn new(typing: &Typing, options: &Options) -> Self {
        let local_zone = if let Typing::Spark { time_zone, .. } = typing { time_zone } else { "UTC" }.to_owned();
        Self { zero_dates: options.zero_dates, zone: typing.zone(options), local_zone }
    }
}

/// Collects the values of some rows, and converts them column by column.
pub(crate) struct Decoder {
    columns: Vec<(Column, RawColumn)>,
    rows: usize,
    bytes: usize,
    zero_dates: ZeroDates,
    zone: Tz,
    local_zone: Tz,
}

#[derive(Default)]
struct RawColumn {
    bytes: Vec<u8>,
    /// `None` for NULL.
    lengths: Vec<Option<usize>>,
}

/// Why a value has no counterpart.
type Problem = &'static str;

impl Decoder {
    pub(crate) fn new(columns: &[Column], calendar: &Calendar) -> Result<Self> {
        Ok(Self {
            columns: columns.iter().map(|column| (column.clone(), RawColumn::default())).collect(),
            rows: 0,
            bytes: 0,
            zero_dates: calendar.zero_dates,
            zone: parse_zone(&calendar.zone)?,
            local_zone: parse_zone(&calendar.local_zone)?,
        })
    }

    pub(crate) fn push(&mut self, row: &Row) {
        for (index, (_, raw)) in self.columns.iter_mut().enumerate() {
            let value = if let Some(Value::Bytes(bytes)) = row.as_ref(index) { Some(bytes) } else { None };
            raw.lengths.push(value.map(Vec::len));
            if let Some(bytes) = value {
                raw.bytes.extend_from_slice(bytes);
                self.bytes += bytes.len();
            }
        }
        self.rows += 1;
    }

    pub(crate) const fn is_full(&self, batch_rows: usize) -> bool {
        self.rows >= batch_rows || self.bytes >= MAX_BATCH_BYTES
    }

    /// The rows since the last batch, and their bytes; `None` without rows.
    pub(crate) fn batch(&mut self) -> Result<Option<(RecordBatch, usize)>> {
        if self.rows == 0 {
            return Ok(None);
        }
        let mut arrays = Vec::with_capacity(self.columns.len());
        for (column, raw) in &self.columns {
            arrays.push(self.convert(column.kind, raw).map_err(|problem| {
                let message = format!("column '{}' has {problem}", column.name);
                EngineError::new(ErrorClass::DataQuality, ErrorCode::SourceValue, message)
            })?);
        }
        let columns: Vec<Column> = self.columns.iter().map(|(column, _)| column.clone()).collect();
        for (_, raw) in &mut self.columns {
            raw.bytes.clear();
            raw.lengths.clear();
        }
        let options = RecordBatchOptions::new().with_row_count(Some(std::mem::take(&mut self.rows)));
        Ok(Some((
            RecordBatch::try_new_with_options(schema(&columns), arrays, &options)?,
            std::mem::take(&mut self.bytes),
        )))
    }

    fn convert(&self, kind: Kind, raw: &RawColumn) -> Result<ArrayRef, Problem> {
        match kind {
            Kind::Boolean => Ok(raw.booleans(|text| text != b"0")),
            // An expression over `bit(1)` is sent as a digit.
            Kind::Bit => Ok(raw.booleans(|bytes| bytes != [0] && bytes != b"0")),
            Kind::BitDigits => Ok(Arc::new(raw.values().map(|value| value.map(bit_digits)).collect::<BinaryArray>())),
            Kind::BitNumber => raw.primitives::<Int64Type>(kind, |bytes| {
                Ok(Some(bytes.iter().fold(0, |number, byte| number << 8 | i64::from(*byte))))
            }),
            Kind::Int8 => raw.primitives::<Int8Type>(kind, number),
            Kind::Int16 => raw.primitives::<Int16Type>(kind, number),
            Kind::Int32 => raw.primitives::<Int32Type>(kind, number),
            Kind::Int64 => raw.primitives::<Int64Type>(kind, number),
            Kind::Float32 => raw.primitives::<Float32Type>(kind, number),
            Kind::Float64 => raw.primitives::<Float64Type>(kind, number),
            Kind::Decimal { precision, scale } => raw.primitives::<Decimal128Type>(kind, |text| {
                let problem = "a number with more digits than its decimal can have: cast it in a query";
                decimal(text, precision, scale).ok_or(problem).map(Some)
            }),
            Kind::String { padded_to } => raw.strings(padded_to as usize),
            Kind::Binary => Ok(Arc::new(raw.values().collect::<BinaryArray>())),
            Kind::Date => {
                raw.primitives::<Date32Type>(kind, |text| Ok(self.date(text)?.map(Date32Type::from_naive_date)))
            }
            Kind::Year => raw.primitives::<Date32Type>(kind, |text| {
                let year = number::<i32>(text)?.map(|year| if year == 0 { 2000 } else { year });
                Ok(year.and_then(|year| NaiveDate::from_ymd_opt(year, 1, 1)).map(Date32Type::from_naive_date))
            }),
            Kind::Timestamp { .. } => raw.primitives::<TimestampMicrosecondType>(kind, |text| {
                let Some(date) = self.date(text)? else { return Ok(None) };
                let time = text.get(11..).and_then(time).ok_or(NO_DATE)?;
                instant(date.and_time(time), self.zone).map(Some)
            }),
            Kind::Time { step_micros, .. } => raw.primitives::<TimestampMicrosecondType>(kind, |text| {
                let time = time(text).ok_or("a time that is not within a day: cast it to CHAR in a query")?;
                instant(NaiveDate::default().and_time(time), self.local_zone)
                    .map(|micros| Some(micros - micros.rem_euclid(step_micros)))
            }),
        }
    }

    fn date(&self, text: &[u8]) -> Result<Option<NaiveDate>, Problem> {
        let part = |range: std::ops::Range<usize>| text.get(range).and_then(digits).ok_or(NO_DATE);
        match (part(0..4)?, part(5..7)?, part(8..10)?, self.zero_dates) {
            (0, 0, 0, ZeroDates::Null) => Ok(None),
            (0, 0, 0, ZeroDates::Round) => Ok(NaiveDate::from_ymd_opt(1, 1, 1)),
            (0, 0, 0, ZeroDates::Error) => Err("a zero date: add zeroDateTimeBehavior=CONVERT_TO_NULL to the url"),
            (year, month, day, _) => NaiveDate::from_ymd_opt(year.cast_signed(), month, day).ok_or(NO_DATE).map(Some),
        }
    }
}

const NO_DATE: Problem = "a date that no calendar has, such as 2024-00-10: cast it to CHAR in a query";

impl RawColumn {
    fn values(&self) -> impl Iterator<Item = Option<&[u8]>> {
        let mut rest = self.bytes.as_slice();
        self.lengths.iter().map(move |length| rest.split_off(..(*length)?))
    }

    fn booleans(&self, is_true: impl Fn(&[u8]) -> bool) -> ArrayRef {
        Arc::new(self.values().map(|value| value.map(&is_true)).collect::<BooleanArray>())
    }

    fn primitives<T: ArrowPrimitiveType>(
        &self,
        kind: Kind,
        parse: impl Fn(&[u8]) -> Result<Option<T::Native>, Problem>,
    ) -> Result<ArrayRef, Problem> {
        let mut array = PrimitiveArray::<T>::builder(self.lengths.len());
        for value in self.values() {
            array.append_option(value.map_or(Ok(None), &parse)?);
        }
        Ok(Arc::new(array.finish().with_data_type(kind.data_type())))
    }

    fn strings(&self, padded_to: usize) -> Result<ArrayRef, Problem> {
        let mut array = StringBuilder::with_capacity(self.lengths.len(), self.bytes.len());
        for value in self.values() {
            match value
                .map(str::from_utf8)
                .transpose()
                .map_err(|_| "bytes that are no UTF-8: cast it to BINARY in a query")?
            {
                Some(text) if padded_to > 0 => array.append_value(format!("{text:padded_to$}")),
                text => array.append_option(text),
            }
        }
        Ok(Arc::new(array.finish()))
    }
}

fn number<T: FromStr>(text: &[u8]) -> Result<Option<T>, Problem> {
    let parsed = str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    parsed.ok_or("a number that its type cannot have: cast it in a query").map(Some)
}

fn digits(text: &[u8]) -> Option<u32> {
    text.iter().try_fold(0_u32, |number, digit| number.checked_mul(10)?.checked_add(char::from(*digit).to_digit(10)?))
}

/// Further digits are rounded half up.
fn decimal(text: &[u8], precision: u8, scale: i8) -> Option<i128> {
    let unsigned = text.strip_prefix(b"-").unwrap_or(text);
    let mut parts = unsigned.splitn(2, |byte| *byte == b'.');
    let (whole, fraction, scale) = (parts.next()?, parts.next().unwrap_or_default(), usize::try_from(scale).ok()?);
    let mut kept = whole.iter().chain(fraction.iter().chain(std::iter::repeat(&b'0')).take(scale));
    let number = kept.try_fold(0_i128, |number, digit| {
        number.checked_mul(10)?.checked_add(char::from(*digit).to_digit(10)?.into())
    })?;
    let number = number.checked_add(fraction.get(scale).is_some_and(|digit| *digit >= b'5').into())?;
    (number < 10_i128.pow(precision.into())).then_some(if unsigned.len() < text.len() { -number } else { number })
}

/// `HH:MM:SS[.ffffff]`
fn time(text: &[u8]) -> Option<NaiveTime> {
    let (&[h1, h2, b':', m1, m2, b':', s1, s2], rest) = text.split_first_chunk()? else { return None };
    let fraction = rest.get(1..).unwrap_or_default();
    let micros = digits(fraction)? * 10_u32.pow(6_u32.checked_sub(u32::try_from(fraction.len()).ok()?)?);
    NaiveTime::from_hms_micro_opt(digits(&[h1, h2])?, digits(&[m1, m2])?, digits(&[s1, s2])?, micros)
}

/// Of a time that the clock shows twice, Java takes the second.
fn instant(local: NaiveDateTime, zone: Tz) -> Result<i64, Problem> {
    let found = zone.from_local_datetime(&local).latest().map(|instant| instant.timestamp_micros());
    found.ok_or("a time that the clock of the program's zone skips: add connectionTimeZone=UTC, or the server's zone, to the url")
}

/// Spark prints each byte as a signed 32-bit number, without leading zeros.
fn bit_digits(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{:b}", i32::from(byte.cast_signed()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_are_scaled_rounded_half_up_or_refused() {
        for (text, expected) in
            [("1.5", Some(1500)), ("-0.0005", Some(-1)), ("99.9994", Some(99_999)), ("99.9995", None)]
        {
            assert_eq!(decimal(text.as_bytes(), 5, 3), expected, "{text}");
        }
        assert_eq!(decimal("9".repeat(65).as_bytes(), 38, 0), None);
    }

    #[test]
    fn only_times_of_a_day_are_times() {
        assert_eq!(time(b"12:01:02.5"), NaiveTime::from_hms_milli_opt(12, 1, 2, 500));
        for text in ["100:00:00", "-01:00:00", "24:00:00", "12:00:00.1234567", ""] {
            assert_eq!(time(text.as_bytes()), None, "{text}");
        }
    }
}
