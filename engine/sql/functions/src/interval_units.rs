//! The fields of intervals and the precision of times, which Arrow's types do not have: `INTERVAL DAY TO HOUR`, `TIME(3)`. Pure.
//!
//! A column has them in its metadata, so that a query around it knows them too. Without that it has all fields, or 6 digits.
//! An array, a map or a struct has a list there, with the units of each interval in its type from left to right. They are not in
//! the type itself, because DataFusion's functions rebuild nested fields and then compare types.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, IntervalUnit, TimeUnit};
use datafusion::common::metadata::FieldMetadata;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND};
use lake_syntax::{IntervalField, IntervalFields};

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

impl From<IntervalFields> for Units {
    fn from(fields: IntervalFields) -> Self {
        Self { first: fields.start as usize, last: fields.end as usize }
    }
}

impl From<Units> for IntervalFields {
    fn from(units: Units) -> Self {
        use IntervalField::{Day, Hour, Minute, Month, Second, Year};
        let all = [Year, Month, Day, Hour, Minute, Second];
        Self { start: all[units.first], end: all[units.last] }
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

    /// As [`Self::from_type`], for each interval at any depth.
    pub fn within_type(data_type: &DataType) -> Vec<Self> {
        match data_type {
            DataType::List(child) | DataType::Map(child, _) => Self::within_type(child.data_type()),
            DataType::Struct(fields) => fields.iter().flat_map(|field| Self::within_type(field.data_type())).collect(),
            other => Self::from_type(other).into_iter().collect(),
        }
    }

    /// As [`Self::from_field`], for each interval at any depth.
    pub fn within_field(field: &Field) -> Vec<Self> {
        let all = Self::within_type(field.data_type());
        let own: Option<Vec<Self>> =
            field.metadata().get(KEY).and_then(|list| list.split(',').map(Self::read).collect());
        own.filter(|own| own.len() == all.len()).unwrap_or(all)
    }

    /// For each interval in the type, the units that have room for those of the sources: at the same place where a source has as
    /// many intervals, else at any.
    pub fn common(data_type: &DataType, sources: &[Vec<Self>]) -> Vec<Self> {
        let all = Self::within_type(data_type);
        let widest = |(place, kind): (usize, &Self)| {
            let given = sources
                .iter()
                .flat_map(|own| if own.len() == all.len() { &own[place..=place] } else { own.as_slice() });
            let alike = given.copied().filter(|own| own.is_of_months() == kind.is_of_months());
            alike.reduce(|one, other| one.with(other).unwrap_or(*kind)).unwrap_or(*kind)
        };
        all.iter().enumerate().map(widest).collect()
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

/// The metadata of a value of this type that has room for each of the columns.
pub fn common_metadata(data_type: &DataType, columns: &[FieldRef]) -> Option<FieldMetadata> {
    if matches!(data_type, DataType::Time64(_)) {
        let times = columns.iter().filter(|column| column.data_type() == data_type);
        return times.map(|column| time_precision(column)).max().map(time_metadata);
    }
    let sources: Vec<Vec<Units>> = columns.iter().map(|column| Units::within_field(column)).collect();
    units_metadata(&Units::common(data_type, &sources))
}

/// `None` for a type without intervals.
pub fn units_metadata(units: &[Units]) -> Option<FieldMetadata> {
    let names: Vec<String> = units.iter().map(Units::to_string).collect();
    (!names.is_empty()).then(|| FieldMetadata::from(BTreeMap::from([(KEY.to_owned(), names.join(","))])))
}

pub fn field_with_units(field: Field, units: &[Units]) -> Field {
    match units_metadata(units) {
        Some(metadata) => metadata.add_to_field(field),
        None => field,
    }
}

/// Whether a column names its units or its precision. A difference of timestamps does not.
pub(crate) fn is_qualified(field: &Field) -> bool {
    field.metadata().contains_key(KEY)
}

/// The type of a column, in which each nested field has its own units.
pub fn qualified_type(field: &Field) -> DataType {
    if !is_qualified(field) {
        return field.data_type().clone();
    }
    let mut units = Units::within_field(field).into_iter();
    map_children(field.data_type(), |child| {
        let own: Vec<Units> = units.by_ref().take(Units::within_type(child.data_type()).len()).collect();
        let child = field_with_units(child.clone(), &own);
        let data_type = qualified_type(&child);
        child.with_data_type(data_type)
    })
}

/// The type with `other` in the place of each interval.
pub fn replace_intervals(data_type: &DataType, other: &DataType) -> DataType {
    if is_interval(data_type) {
        return other.clone();
    }
    map_children(data_type, |child| child.clone().with_data_type(replace_intervals(child.data_type(), other)))
}

fn map_children(data_type: &DataType, mut change: impl FnMut(&Field) -> Field) -> DataType {
    match data_type {
        DataType::List(item) => DataType::List(Arc::new(change(item))),
        DataType::Map(entries, is_sorted) => DataType::Map(Arc::new(change(entries)), *is_sorted),
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(|field| change(field)).collect()),
        other => other.clone(),
    }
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
