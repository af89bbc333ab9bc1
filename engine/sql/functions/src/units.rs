//! Whole units between two times on clocks, and times that are some units later: `timestampdiff(DAY, a, b)`. Pure.

use std::sync::Arc;

use arrow::datatypes::{DataType, Date32Type, Int64Type, IntervalMonthDayNano, TimestampMicrosecondType};
use chrono::{Datelike, NaiveDate};
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone, day_of, time_of};

use super::arguments::{Kind, takes};
use super::function::{argument_type, function, gives};
use super::intervals::add_in_zone;
use super::times::{timestamp, wall_clock};

/// How long a unit is.
#[derive(Debug, Clone, Copy)]
pub(super) enum Unit {
    Micros(i64),
    /// By the session's clocks.
    Days(i64),
    Months(i64),
}

const UNITS: [(&str, Unit); 11] = [
    ("MICROSECOND", Unit::Micros(1)),
    ("MILLISECOND", Unit::Micros(1000)),
    ("SECOND", Unit::Micros(MICROS_PER_SECOND)),
    ("MINUTE", Unit::Micros(60 * MICROS_PER_SECOND)),
    ("HOUR", Unit::Micros(3600 * MICROS_PER_SECOND)),
    ("DAY", Unit::Days(1)),
    ("DAYOFYEAR", Unit::Days(1)),
    ("WEEK", Unit::Days(7)),
    ("MONTH", Unit::Months(1)),
    ("QUARTER", Unit::Months(3)),
    ("YEAR", Unit::Months(12)),
];

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("timestampdiff", takes(3, &[Kind::Text, Kind::Time, Kind::Time]), gives(DataType::Int64), |call| {
            let (units, starts, ends, zone) = (call.texts(0)?, call.instants(1)?, call.instants(2)?, call.zone()?);
            call.compute::<Int64Type>(|row| {
                let (Some(name), Some(start), Some(end)) = (units.get(row), starts.get(row), ends.get(row)) else {
                    return Ok(None);
                };
                // By way of the instant, a time that clocks skip becomes a later one.
                let (start, end) = (zone.local(start), zone.local(end));
                Ok(Some(match unit(name)? {
                    Unit::Micros(length) => (end - start) / length,
                    Unit::Days(length) => (end - start) / (length * MICROS_PER_DAY),
                    Unit::Months(length) => months(start, end)? / length,
                }))
            })
        }),
        function("timestampadd", takes(3, &[Kind::Text, Kind::Long, Kind::Time]), gives_moved, |call| {
            let (units, counts) = (call.texts(0)?, call.numbers::<Int64Type>(1)?);
            let (times, zone) = if *call.gives() == wall_clock() {
                (call.locals(2)?, Zone::UTC)
            } else {
                (call.instants(2)?, call.zone()?)
            };
            let moved = call.primitives::<TimestampMicrosecondType>(|row| {
                let (Some(name), Some(count), Some(time)) = (units.get(row), counts.get(row), times.get(row)) else {
                    return Ok(None);
                };
                let add = |months: i64, days: i64| {
                    let interval = IntervalMonthDayNano::new(months.try_into().ok()?, days.try_into().ok()?, 0);
                    add_in_zone(time, interval, &zone)
                };
                let moved = match unit(name)? {
                    Unit::Micros(length) => count.checked_mul(length).and_then(|more| time.checked_add(more)),
                    Unit::Days(length) => count.checked_mul(length).and_then(|days| add(0, days)),
                    Unit::Months(length) => count.checked_mul(length).and_then(|months| add(months, 0)),
                };
                moved.map(Some).ok_or_else(|| exec_datafusion_err!("a timestamp is out of range"))
            })?;
            Ok(Arc::new(moved.with_data_type(call.gives().clone())))
        }),
    ]
}

/// A wall-clock time stays one.
fn gives_moved(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    Ok(if *argument_type(arguments, 2)? == wall_clock() { wall_clock() } else { timestamp() })
}

/// The unit of a name, which each row may have.
pub(super) fn find_unit(name: &str) -> Option<Unit> {
    UNITS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, unit)| *unit)
}

pub(super) fn unit(name: &str) -> Result<Unit> {
    find_unit(name)
        .ok_or_else(|| exec_datafusion_err!("'{name}' is no unit of time: write one from MICROSECOND to YEAR"))
}

/// Whole months from one time to another.
fn months(first: i64, last: i64) -> Result<i64> {
    let (start, end) = (date(first)?, date(last)?);
    let count = |day: NaiveDate| i64::from(day.year()) * 12 + i64::from(day.month());
    let months = count(end) - count(start);
    let (started, ended) = ((start.day(), time_of(first)), (end.day(), time_of(last)));
    let is_short = months > 0 && ended < started || months < 0 && ended > started;
    Ok(if is_short { months - months.signum() } else { months })
}

fn date(local: i64) -> Result<NaiveDate> {
    Date32Type::to_naive_date_opt(day_of(local)).ok_or_else(|| exec_datafusion_err!("a timestamp is out of range"))
}
