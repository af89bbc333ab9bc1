//! The fields of intervals and the precision of times, which Arrow's types do not have: `INTERVAL DAY TO HOUR`, `TIME(3)`. Pure.
//!
//! A column has them in its metadata, so that a query around it knows them too. Without that it has all fields, or 6 digits.

use std::collections::BTreeMap;
use std::fmt;

use arrow::datatypes::{DataType, Field, FieldRef, IntervalUnit, TimeUnit};
use datafusion::common::metadata::FieldMetadata;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND};

/// What a column's units are called in its metadata. A cast to another type drops this key, and would keep any other one:
/// then the columns of a table had it.
const KEY: &str = "ARROW:extension:metadata";

pub const YEAR_MONTH: DataType = DataType::Interval(IntervalUnit::YearMonth);
pub const DAY_TIME: DataType = DataType::Duration(TimeUnit::Microsecond);
pub const CALENDAR: DataType = DataType::Interval(IntervalUnit::MonthDayNano);
pub const MAX_TIME_PRECISION: u8 = 6;

/// In months or microseconds.
pub(crate) const LENGTHS: [i64; 6] =
    [12, 1, MICROS_PER_DAY, 3600 * MICROS_PER_SECOND, 60 * MICROS_PER_SECOND, MICROS_PER_SECOND];
/// How many of a unit the next larger one has.
pub(crate) const LIMITS: [i64; 6] = [i64::MAX, 12, i64::MAX, 24, 60, 60];
pub const NAMES: [&str; 6] = ["YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND"];
pub const DAY: usize = 2;
pub const SECOND: usize = 5;

/// From the largest unit to the smallest one: of years and months, or of days and what is shorter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Units {
    pub first: usize,
    pub last: usize,
}

impl fmt::Display for Units {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(NAMES[self.first])?;
        if self.first == self.last {
            return Ok(());
        }
        write!(formatter, " TO {}", NAMES[self.last])
    }
}

impl Units {
    pub(super) const YEAR_TO_MONTH: Self = Self { first: 0, last: 1 };
    pub(super) const DAY_TO_SECOND: Self = Self { first: DAY, last: SECOND };

    /// As [`fmt::Display`] writes them.
    pub fn read(text: &str) -> Option<Self> {
        let place = |name: &str| NAMES.iter().position(|known| *known == name);
        let (first, last) = text.split_once(" TO ").unwrap_or((text, text));
        let units = Self { first: place(first)?, last: place(last)? };
        (units.first <= units.last && (units.first < DAY) == (units.last < DAY)).then_some(units)
    }

    /// As a column has them.
    pub fn metadata(self) -> FieldMetadata {
        FieldMetadata::from(BTreeMap::from([(KEY.to_owned(), self.to_string())]))
    }

    /// All that an interval of the type can have. `None` for calendar intervals and other types.
    pub fn from_type(data_type: &DataType) -> Option<Self> {
        match data_type {
            DataType::Interval(IntervalUnit::YearMonth) => Some(Self::YEAR_TO_MONTH),
            DataType::Duration(_) => Some(Self::DAY_TO_SECOND),
            _ => None,
        }
    }

    /// Those of a column.
    pub fn from_field(field: &Field) -> Option<Self> {
        let all = Self::from_type(field.data_type())?;
        Some(field.metadata().get(KEY).and_then(|names| Self::read(names)).unwrap_or(all))
    }

    pub fn data_type(self) -> DataType {
        if self.is_of_months() { YEAR_MONTH } else { DAY_TIME }
    }

    /// `interval day to hour`
    pub fn type_name(self) -> String {
        format!("interval {self}").to_lowercase()
    }

    /// `None` for years with days: an interval of Spark has one or the other.
    pub fn with(self, other: Self) -> Option<Self> {
        let units = Self { first: self.first.min(other.first), last: self.last.max(other.last) };
        (self.is_of_months() == other.is_of_months()).then_some(units)
    }

    fn is_of_months(self) -> bool {
        self.last < DAY
    }

    /// As Spark writes so many months or microseconds: `INTERVAL '1-2' YEAR TO MONTH`.
    pub(super) fn write(self, count: i64) -> String {
        if self.is_of_months() { self.write_months(count) } else { self.write_micros(count) }
    }

    fn write_months(self, months: i64) -> String {
        let sign = if months < 0 { "-" } else { "" };
        let months = months.unsigned_abs();
        let count = match (self.first, self.last) {
            (0, 0) => (months / 12).to_string(),
            (0, _) => format!("{}-{}", months / 12, months % 12),
            _ => months.to_string(),
        };
        format!("INTERVAL '{sign}{count}' {self}")
    }

    fn write_micros(self, micros: i64) -> String {
        let second = MICROS_PER_SECOND.unsigned_abs();
        let lengths = [86_400 * second, 3600 * second, 60 * second, second];
        let mut text = if micros < 0 { "-".to_owned() } else { String::new() };
        let mut rest = micros.unsigned_abs();
        for (unit, length) in (DAY..=SECOND).zip(lengths) {
            if unit < self.first || unit > self.last {
                continue;
            }
            if unit > self.first {
                text.push(if unit == DAY + 1 { ' ' } else { ':' });
            }
            let count = rest / length;
            rest %= length;
            // Days are a plain number, all others have two digits.
            text.push_str(&if unit == DAY { count.to_string() } else { format!("{count:02}") });
        }
        if self.last == SECOND && rest > 0 {
            text.push_str(format!(".{rest:06}").trim_end_matches('0'));
        }
        format!("INTERVAL '{text}' {self}")
    }
}

/// The digits of a second's fraction that a column of times has.
pub fn time_precision(field: &Field) -> u8 {
    field.metadata().get(KEY).and_then(|digits| digits.parse().ok()).unwrap_or(MAX_TIME_PRECISION)
}

pub fn time_metadata(precision: u8) -> FieldMetadata {
    FieldMetadata::from(BTreeMap::from([(KEY.to_owned(), precision.to_string())]))
}

/// The metadata of a value of this type that has room for each of the columns with that type.
pub fn common_metadata(data_type: &DataType, columns: &[FieldRef]) -> Option<FieldMetadata> {
    let columns = columns.iter().filter(|column| column.data_type() == data_type);
    if matches!(data_type, DataType::Time64(_)) {
        return columns.map(|column| time_precision(column)).max().map(time_metadata);
    }
    Units::from_type(data_type)?;
    let mut all = columns.filter_map(|column| Units::from_field(column));
    let first = all.next()?;
    all.try_fold(first, Units::with).map(Units::metadata)
}

/// The name of a column's type, if it has fields or a precision.
pub fn qualified_type_name(field: &Field) -> Option<String> {
    let is_time = matches!(field.data_type(), DataType::Time64(_));
    Units::from_field(field)
        .map(Units::type_name)
        .or_else(|| is_time.then(|| format!("time({})", time_precision(field))))
}

pub fn is_interval(data_type: &DataType) -> bool {
    matches!(data_type, DataType::Interval(_) | DataType::Duration(_))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(months: i64, days: i64, micros: i64) -> i64 {
        months + days * MICROS_PER_DAY + micros
    }

    #[test]
    fn an_interval_is_written_with_its_units() {
        for (units, interval, text) in [
            ("YEAR", value(12, 0, 0), "INTERVAL '1' YEAR"),
            ("MONTH", value(-14, 0, 0), "INTERVAL '-14' MONTH"),
            ("YEAR TO MONTH", value(14, 0, 0), "INTERVAL '1-2' YEAR TO MONTH"),
            ("DAY", value(0, 7, 0), "INTERVAL '7' DAY"),
            ("HOUR", value(0, 0, 3_600_000_000), "INTERVAL '01' HOUR"),
            ("HOUR", value(0, 4, 4 * 3_600_000_000), "INTERVAL '100' HOUR"),
            ("MINUTE TO SECOND", value(0, 0, 62_300_000), "INTERVAL '01:02.3' MINUTE TO SECOND"),
            ("DAY TO HOUR", value(0, 20, 15 * 3_600_000_000), "INTERVAL '20 15' DAY TO HOUR"),
            ("DAY TO SECOND", value(0, -1, -7_384_001_000), "INTERVAL '-1 02:03:04.001' DAY TO SECOND"),
            ("SECOND", value(0, 0, 1000), "INTERVAL '00.001' SECOND"),
        ] {
            assert_eq!(Units::read(units).unwrap().write(interval), text);
        }
        for wrong in ["MONTH TO DAY", "SECOND TO DAY", "EON", ""] {
            assert_eq!(Units::read(wrong), None, "{wrong}");
        }
    }
}
