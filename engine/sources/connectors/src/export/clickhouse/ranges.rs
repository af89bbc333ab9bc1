//! Dates and timestamps that a column has no room for. A server stores others in their place, without an error. Pure.

use std::collections::BTreeMap;
use std::ops::Range;

use arrow::array::{Array, AsArray};
use arrow::compute::{max, min};
use arrow::datatypes::{DataType, Date32Type, TimeUnit, TimestampMicrosecondType, TimestampNanosecondType};
use chrono::DateTime;
use lake_engine_base::zone::MICROS_PER_DAY;
use lake_engine_base::{EngineError, Result};
use lake_proto::ErrorClass;

use super::columns::{Column, MICROS};

/// From 1970-01-01 to 2149-06-06. All ranges are in microseconds since 1970.
const DATE: Range<i64> = 0..65_536 * MICROS_PER_DAY;
/// From 1900 to 2299: what `Date32` and `DateTime64` span on every server. Newer ones have more.
const PORTABLE: Range<i64> = -25_567 * MICROS_PER_DAY..120_530 * MICROS_PER_DAY;

/// The values of each column that were checked so far.
#[derive(Default)]
pub(super) struct Ranges(BTreeMap<String, Range<i64>>);

/// A question to the server about a value.
#[derive(Debug)]
pub(super) struct Probe {
    /// Gives `fits` = 1 where the server has the value.
    pub(super) sql: String,
    pub(super) error: EngineError,
}

impl Ranges {
    /// What the server has to confirm before it gets these values.
    ///
    /// # Errors
    /// `data-quality` (code `export-value`) for a value that the column has on no server.
    pub(super) fn check(&mut self, values: &dyn Array, column: &Column) -> Result<Vec<Probe>> {
        let Some(extremes) = extremes(values) else { return Ok(Vec::new()) };
        let digits = column.kind.split_once("DateTime64(").and_then(|(_, rest)| rest.chars().next()?.to_digit(10));
        let limit = i64::MAX / 10_i64.pow(digits.unwrap_or(0).saturating_sub(u32::from(MICROS)));
        let room = if digits.is_some() || column.kind.contains("Date32") { -limit..limit } else { DATE };
        let checked = self.0.entry(column.name.clone()).or_insert(PORTABLE);
        let mut probes = Vec::new();
        for micros in extremes {
            let day = DateTime::from_timestamp_micros(micros).map(|time| time.date_naive().to_string());
            let day = day.unwrap_or_else(|| "a far year".to_owned());
            if !room.contains(&micros) {
                return Err(out_of_range(column, &day));
            }
            if checked.contains(&micros) {
                continue;
            }
            *checked = checked.start.min(micros)..checked.end.max(micros + 1);
            let value = match digits {
                Some(_) => format!("fromUnixTimestamp64Micro(toInt64({micros}), 'UTC')"),
                None => format!("toDate32OrNull('{day}')"),
            };
            let sql = format!("SELECT startsWith(toString({value}), '{day}') AS fits");
            probes.push(Probe { sql, error: out_of_range(column, &day) });
        }
        Ok(probes)
    }
}

fn out_of_range(column: &Column, day: &str) -> EngineError {
    let message = format!(
        "column '{}' has a value of {day}, which {} has no room for on this server: correct it in the query of the export, or \
         choose a wider type",
        column.name, column.kind
    );
    EngineError::new(ErrorClass::DataQuality, "export-value", message)
}

/// The least and the greatest date or timestamp, also in lists.
fn extremes(values: &dyn Array) -> Option<[i64; 2]> {
    let widen = |[low, high]: [i64; 2], [least, greatest]: [i64; 2]| [low.min(least), high.max(greatest)];
    match values.data_type() {
        DataType::Date32 => {
            let days = values.as_primitive::<Date32Type>();
            Some([min(days)?, max(days)?].map(|day| i64::from(day).saturating_mul(MICROS_PER_DAY)))
        }
        DataType::Timestamp(TimeUnit::Microsecond, _) => {
            let times = values.as_primitive::<TimestampMicrosecondType>();
            Some([min(times)?, max(times)?])
        }
        DataType::Timestamp(TimeUnit::Nanosecond, _) => {
            let times = values.as_primitive::<TimestampNanosecondType>();
            Some([min(times)?, max(times)?].map(|nanos| nanos.div_euclid(1000)))
        }
        DataType::List(_) => values.as_list::<i32>().iter().filter_map(|items| extremes(items?.as_ref())).reduce(widen),
        DataType::LargeList(_) => {
            values.as_list::<i64>().iter().filter_map(|items| extremes(items?.as_ref())).reduce(widen)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{Date32Array, ListArray, TimestampMicrosecondArray};

    use super::*;

    /// How many values the server is asked about.
    fn probes(values: &dyn Array, kind: &str) -> Result<usize> {
        let column = Column { name: "until".to_owned(), kind: kind.to_owned() };
        Ok(Ranges::default().check(values, &column)?.len())
    }

    #[test]
    fn the_year_9999_is_refused_where_nanoseconds_have_no_room_for_it() {
        let (today, far) = (1_767_225_600_000_000_i64, 253_402_214_400_000_000_i64);
        let times = TimestampMicrosecondArray::from(vec![Some(today), None, Some(far)]);
        let nanos = "Nullable(DateTime64(9, 'UTC'))";
        assert_eq!(probes(&times, nanos).unwrap_err().code(), "export-value");
        assert_eq!(probes(&times.slice(0, 2), nanos), Ok(0));
        assert_eq!(probes(&times, "DateTime64(6)"), Ok(1));
        assert_eq!(probes(&times, "DateTime64(7)"), Ok(1));
        let lists = ListArray::from_iter_primitive::<TimestampMicrosecondType, _, _>([Some(vec![Some(-far)])]);
        assert!(probes(&lists, "Array(DateTime64(9))").is_err());
    }

    #[test]
    fn a_date_has_sixteen_bits() {
        let fits = |day: i32| probes(&Date32Array::from(vec![day]), "Nullable(Date)").is_ok();
        assert_eq!([-1, 0, 65_535, 65_536].map(fits), [false, true, true, false]);
    }
}
