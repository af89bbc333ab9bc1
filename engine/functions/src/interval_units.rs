//! The units of intervals, which DataFusion's type does not have: `INTERVAL '1-2' YEAR TO MONTH`. Pure.
//!
//! A column has them in its metadata, so that a query around it knows them too.

use std::collections::BTreeMap;
use std::fmt;

use arrow::datatypes::{DataType, FieldRef, IntervalMonthDayNano, IntervalUnit};
use datafusion::common::DFSchema;
use datafusion::common::metadata::FieldMetadata;
use datafusion::logical_expr::{Expr, ExprSchemable};
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND};

/// What a column's units are called in its metadata. A cast to another type drops this key, and would keep any other one:
/// then the columns of a table had it.
const KEY: &str = "ARROW:extension:metadata";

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

    /// Those of `3 weeks`.
    pub fn named(word: &str) -> Option<Self> {
        let word = word.to_uppercase();
        let place = match word.strip_suffix('S').unwrap_or(&word) {
            "WEEK" => DAY,
            "MILLISECOND" | "MICROSECOND" => SECOND,
            name => NAMES.iter().position(|known| *known == name)?,
        };
        Some(Self { first: place, last: place })
    }

    /// `None` for years with days: an interval of Spark has one or the other.
    pub fn with(self, other: Self) -> Option<Self> {
        let units = Self { first: self.first.min(other.first), last: self.last.max(other.last) };
        (self.is_of_months() == other.is_of_months()).then_some(units)
    }

    /// All that an interval with these units can have.
    pub fn all(self) -> Self {
        if self.is_of_months() { Self::YEAR_TO_MONTH } else { Self::DAY_TO_SECOND }
    }

    fn is_of_months(self) -> bool {
        self.last < DAY
    }

    /// As Spark writes an interval with these units: `INTERVAL '1-2' YEAR TO MONTH`.
    pub(super) fn write(self, value: IntervalMonthDayNano) -> String {
        if self.is_of_months() {
            return self.write_months(value.months);
        }
        let days = i64::from(value.days).saturating_mul(MICROS_PER_DAY);
        self.write_micros(days.saturating_add(value.nanoseconds / 1000))
    }

    pub(super) fn write_months(self, months: i32) -> String {
        let sign = if months < 0 { "-" } else { "" };
        let months = months.unsigned_abs();
        let count = match (self.first, self.last) {
            (0, 0) => (months / 12).to_string(),
            (0, _) => format!("{}-{}", months / 12, months % 12),
            _ => months.to_string(),
        };
        format!("INTERVAL '{sign}{count}' {self}")
    }

    pub(super) fn write_micros(self, micros: i64) -> String {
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

/// The units that an expression carries.
pub fn carried(value: &Expr, schema: &DFSchema) -> Option<Units> {
    of_column(&value.to_field(schema).ok()?.1)
}

/// Those of what a function makes of intervals: each has units, and by a number it may get all that there are.
pub(super) fn of_result(arguments: &[FieldRef]) -> Option<Units> {
    let mut found: Option<Units> = None;
    for interval in arguments.iter().filter(|argument| is_interval(argument.data_type())) {
        let units = of_column(interval)?;
        found = Some(found.map_or(Some(units), |before| before.with(units))?);
    }
    let is_scaled = arguments.iter().any(|argument| argument.data_type().is_numeric());
    found.map(|units| if is_scaled { units.all() } else { units })
}

pub(super) fn is_interval(kind: &DataType) -> bool {
    *kind == DataType::Interval(IntervalUnit::MonthDayNano)
}

/// Those in the metadata of a column.
pub(super) fn of_column(field: &FieldRef) -> Option<Units> {
    if is_interval(field.data_type()) { Units::read(field.metadata().get(KEY)?) } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(months: i32, days: i32, micros: i64) -> IntervalMonthDayNano {
        IntervalMonthDayNano::new(months, days, micros * 1000)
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
