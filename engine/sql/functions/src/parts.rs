//! Parts of dates and times as numbers. Pure.

use std::sync::Arc;

use arrow::compute::{DatePart, date_part};
use arrow::datatypes::{DataType, Decimal128Type, TimestampMicrosecondType};
use datafusion::common::{exec_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_engine_base::zone::MICROS_PER_SECOND;

use super::arguments::{Kind, takes};
use super::function::{function, gives, rising};
use super::{ranges, written};

/// Seconds with their fraction, as `extract` gives them.
const SECONDS: DataType = DataType::Decimal128(8, 6);

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let names = [
        ("quarter", DatePart::Quarter),
        ("month", DatePart::Month),
        ("weekofyear", DatePart::Week),
        ("day dayofmonth", DatePart::Day),
        ("dayofyear", DatePart::DayOfYear),
        ("dayofweek", DatePart::DayOfWeekSunday1),
        ("weekday", DatePart::DayOfWeekMonday0),
    ];
    let of_days = names.into_iter().map(|(names, part)| {
        function(names, takes(1, &[Kind::Date]), gives(DataType::Int32), move |call| {
            Ok(date_part(call.dates(0)?.values(), part)?)
        })
    });
    let names = [("hour", DatePart::Hour), ("minute", DatePart::Minute), ("second", DatePart::Second)];
    let of_times = names.into_iter().map(|(names, part)| {
        function(names, takes_time, gives(DataType::Int32), move |call| {
            let times = call.array(0)?;
            Ok(match times.data_type() {
                DataType::Time64(_) => date_part(&times, part)?,
                // A time of day needs no date here.
                string if string.is_string() => {
                    let (strings, zone) = (call.texts(0)?, call.zone()?);
                    let local = |string: &str| match written::instant(
                        written::time_with_date(string).as_deref().unwrap_or(string),
                        &zone,
                    ) {
                        Some(instant) => Ok(zone.local(instant)),
                        None => exec_err!("cannot read '{string}' as a timestamp; try_to_timestamp gives NULL for it"),
                    };
                    date_part(
                        &call.compute::<TimestampMicrosecondType>(|row| strings.get(row).map(local).transpose())?,
                        part,
                    )?
                }
                _ => date_part(call.locals(0)?.values(), part)?,
            })
        })
    });
    let year = rising("year", takes(1, &[Kind::Date]), gives(DataType::Int32), ranges::year, |call| {
        Ok(date_part(call.dates(0)?.values(), DatePart::Year)?)
    });
    of_days.chain(of_times).chain([year, date_part_of()]).collect()
}

/// A moment, or a time of day.
fn takes_time(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [DataType::Time32(_) | DataType::Time64(_)] => takes(1, &[Kind::DayTime])(types),
        _ => takes(1, &[Kind::Time])(types),
    }
}

/// `date_part('second', time)` with the fraction of the second, and the year that a week belongs to. Other parts have
/// functions of their own.
fn date_part_of() -> Arc<ScalarUDF> {
    function("date_part datepart", takes(2, &[Kind::Text, Kind::Time]), gives_part, |call| {
        let times = call.locals(1)?;
        if *call.gives() != SECONDS {
            return Ok(date_part(times.values(), DatePart::YearISO)?);
        }
        let within = |time: i64| i128::from(time.rem_euclid(60 * MICROS_PER_SECOND));
        let seconds = call.primitives::<Decimal128Type>(|row| Ok(times.get(row).map(within)))?;
        Ok(Arc::new(seconds.with_data_type(SECONDS)))
    })
}

fn gives_part(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    match arguments.scalar_arguments.first().copied().flatten().and_then(|name| name.try_as_str().flatten()) {
        Some("second") => Ok(SECONDS),
        Some("yearofweek") => Ok(DataType::Int32),
        _ => plan_err!("the part of a time must be a constant, such as 'year'"),
    }
}
