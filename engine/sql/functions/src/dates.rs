//! Functions of days. Pure.

use std::fmt::Write as _;
use std::sync::Arc;

use arrow::array::ArrayRef;
use arrow::datatypes::{DataType, Date32Type, Float64Type, Int32Type};
use chrono::{Datelike, Months, NaiveDate, Weekday};
use datafusion::common::{exec_datafusion_err, exec_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::zone::{MICROS_PER_SECOND, day_of, time_of};

use super::arguments::{Kind, takes};
use super::call::{Call, OnError};
use super::function::{function, gives, rising};
use super::last::Last;
use super::pattern::{Pattern, legacy};
use super::times::takes_written;
use super::{ranges, written};

const DAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
const SECONDS_PER_DAY: i64 = 86_400;
/// The month that `months_between` counts parts of.
const DAYS_PER_MONTH: i64 = 31;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let date = || gives(DataType::Date32);
    vec![
        name("monthname", "%b"),
        name("dayname", "%a"),
        function("date_add dateadd", takes(2, &[Kind::Date, Kind::Int]), date(), |call| moved(call, i32::wrapping_add)),
        function("date_sub", takes(2, &[Kind::Date, Kind::Int]), date(), |call| moved(call, i32::wrapping_sub)),
        function("datediff date_diff", takes(2, &[Kind::Date, Kind::Date]), gives(DataType::Int32), |call| {
            let (end, start) = (call.dates(0)?, call.dates(1)?);
            Ok(call.find::<Int32Type>(|row| Some(end.get(row)?.wrapping_sub(start.get(row)?))))
        }),
        function("add_months", takes(2, &[Kind::Date, Kind::Int]), date(), |call| {
            let months = call.numbers::<Int32Type>(1)?;
            dates(call, |day, row| months.get(row).map(|months| add_months(day, months)).transpose())
        }),
        function("last_day", takes(1, &[Kind::Date]), date(), |call| {
            dates(call, |day, _| {
                let first_of_next = day.with_day(1).and_then(|first| first.checked_add_months(Months::new(1)));
                Ok(first_of_next.and_then(|next| next.pred_opt()))
            })
        }),
        function("next_day", takes(2, &[Kind::Date, Kind::Text]), date(), |call| next_day(call, OnError::Fail)),
        function("trunc", takes(2, &[Kind::Date, Kind::Text]), date(), |call| {
            let units = call.texts(1)?;
            dates(call, |day, row| Ok(units.get(row).and_then(|unit| first_day(day, unit))))
        }),
        function(
            "months_between",
            takes(2, &[Kind::Time, Kind::Time, Kind::Flag]),
            gives(DataType::Float64),
            months_between,
        ),
        function("make_date", takes(3, &[Kind::Int, Kind::Int, Kind::Int]), date(), make_date),
        rising("to_date", takes_day, date(), ranges::day, |call| to_date(call, OnError::Fail)),
        function("try_to_date", takes_day, date(), |call| to_date(call, OnError::Null)),
        function("unix_date", takes(1, &[Kind::Date]), gives(DataType::Int32), |call| {
            Ok(Arc::new(call.each(call.dates(0)?).reinterpret_cast::<Int32Type>()))
        }),
        function("date_from_unix_date", takes(1, &[Kind::Int]), date(), |call| {
            Ok(Arc::new(call.each(call.numbers::<Int32Type>(0)?).reinterpret_cast::<Date32Type>()))
        }),
    ]
}

fn takes_day(types: &[DataType]) -> Result<Vec<DataType>> {
    if types.len() == 1 { takes(1, &[Kind::Date])(types) } else { takes_written(types) }
}

/// The short name of a month or day, by chrono's letter for it.
fn name(names: &str, format: &'static str) -> Arc<ScalarUDF> {
    function(names, takes(1, &[Kind::Date]), gives(DataType::Utf8), move |call| {
        let days = call.dates(0)?;
        call.write_texts(|row, text| {
            let Some(day) = days.get(row) else { return Ok(None) };
            Ok(write!(text, "{}", naive(day)?.format(format)).ok())
        })
    })
}

fn naive(day: i32) -> Result<NaiveDate> {
    Date32Type::to_naive_date_opt(day)
        .ok_or_else(|| exec_datafusion_err!("a date is out of range: day {day} since 1970"))
}

/// The days that `compute` gives for those of the first argument.
fn dates(call: &Call<'_>, compute: impl Fn(NaiveDate, usize) -> Result<Option<NaiveDate>>) -> Result<ArrayRef> {
    let days = call.dates(0)?;
    call.compute::<Date32Type>(|row| {
        let Some(day) = days.get(row) else { return Ok(None) };
        Ok(compute(naive(day)?, row)?.map(Date32Type::from_naive_date))
    })
}

fn moved(call: &Call<'_>, by: fn(i32, i32) -> i32) -> Result<ArrayRef> {
    let (days, counts) = (call.dates(0)?, call.numbers::<Int32Type>(1)?);
    Ok(call.find::<Date32Type>(|row| Some(by(days.get(row)?, counts.get(row)?))))
}

/// The same day of another month, or its last one.
pub(super) fn add_months(day: NaiveDate, months: i32) -> Result<NaiveDate> {
    let count = Months::new(months.unsigned_abs());
    let moved = if months < 0 { day.checked_sub_months(count) } else { day.checked_add_months(count) };
    moved.ok_or_else(|| exec_datafusion_err!("{day} and {months} months are out of range"))
}

pub(super) fn next_day(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    let (days, names) = (call.dates(0)?, call.texts(1)?);
    call.compute::<Date32Type>(|row| {
        let (Some(day), Some(name)) = (days.get(row), names.get(row)) else { return Ok(None) };
        let Some((wanted, _)) = (0_i64..).zip(DAYS).find(|(_, full)| is_short_for(full, name)) else {
            if on_error == OnError::Null {
                return Ok(None);
            }
            return exec_err!("'{name}' is no day of the week; write one as Monday or Mon");
        };
        // 1970 began with a Thursday, three days after a Monday.
        let weekday = (i64::from(day) + 3).rem_euclid(7);
        Ok(i32::try_from(i64::from(day) + (wanted - weekday - 1).rem_euclid(7) + 1).ok())
    })
}

fn is_short_for(full: &str, name: &str) -> bool {
    let is_it = |length: usize| full.get(..length).is_some_and(|short: &str| short.eq_ignore_ascii_case(name));
    is_it(2) || is_it(3) || is_it(full.len())
}

/// The first day of the unit that a day is in. `None` for what is no unit of days.
pub(super) fn first_day(day: NaiveDate, unit: &str) -> Option<NaiveDate> {
    let is = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(unit));
    if is(&["MONTH", "MM", "MON"]) {
        day.with_day(1)
    } else if is(&["YEAR", "YYYY", "YY"]) {
        NaiveDate::from_ymd_opt(day.year(), 1, 1)
    } else if is(&["QUARTER"]) {
        NaiveDate::from_ymd_opt(day.year(), day.month0() / 3 * 3 + 1, 1)
    } else if is(&["WEEK"]) {
        day.week(Weekday::Mon).checked_first_day()
    } else {
        None
    }
}

/// Whole months where both are the same day of one, or the last one; otherwise also 31sts of a month.
fn months_between(call: &Call<'_>) -> Result<ArrayRef> {
    let (ends, starts, zone) = (call.instants(0)?, call.instants(1)?, call.zone()?);
    let are_rounded = if call.len() > 2 { Some(call.flags(2)?) } else { None };
    let is_last = |day: NaiveDate| day.succ_opt().is_none_or(|next| next.day() == 1);
    call.compute::<Float64Type>(|row| {
        let is_rounded = are_rounded.as_ref().map_or(Some(true), |flags| flags.get(row));
        let (Some(end), Some(start), Some(is_rounded)) = (ends.get(row), starts.get(row), is_rounded) else {
            return Ok(None);
        };
        let (end_day, start_day) = (naive(day_of(zone.local(end)))?, naive(day_of(zone.local(start)))?);
        let months = |day: NaiveDate| i64::from(day.year()) * 12 + i64::from(day.month());
        let whole = (months(end_day) - months(start_day)) as f64;
        if end_day.day() == start_day.day() || (is_last(end_day) && is_last(start_day)) {
            return Ok(Some(whole));
        }
        // The time since midnight is not what the clock shows on a day when it changes.
        let seconds = |day: NaiveDate, time: i64| {
            let midnight = zone.instant(zone.local(time) - time_of(zone.local(time)));
            i64::from(day.day()) * SECONDS_PER_DAY + (time - midnight) / MICROS_PER_SECOND
        };
        let rest = (seconds(end_day, end) - seconds(start_day, start)) as f64;
        let between = whole + rest / (DAYS_PER_MONTH * SECONDS_PER_DAY) as f64;
        Ok(Some(if is_rounded { (between * 1e8).round() / 1e8 } else { between }))
    })
}

fn make_date(call: &Call<'_>) -> Result<ArrayRef> {
    let (years, months, days) =
        (call.numbers::<Int32Type>(0)?, call.numbers::<Int32Type>(1)?, call.numbers::<Int32Type>(2)?);
    call.compute::<Date32Type>(|row| {
        let (Some(year), Some(month), Some(day)) = (years.get(row), months.get(row), days.get(row)) else {
            return Ok(None);
        };
        let date = u32::try_from(month).ok().zip(u32::try_from(day).ok());
        match date.and_then(|(month, day)| NaiveDate::from_ymd_opt(year, month, day)) {
            Some(date) => Ok(Some(Date32Type::from_naive_date(date))),
            None => exec_err!("there is no day {year}-{month}-{day}"),
        }
    })
}

/// A text is read by its pattern where it has one.
fn to_date(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    if !call.is_text(0)? || (call.len() < 2 && on_error == OnError::Fail) {
        return Ok(Arc::new(call.each(call.dates(0)?)));
    }
    let texts = call.texts(0)?;
    if call.len() < 2 {
        return Ok(Arc::new(call.each(texts.read::<Date32Type>(written::date))));
    }
    let (patterns, zone) = (call.texts(1)?, call.zone()?);
    let mut last = Last::new();
    call.compute::<Date32Type>(|row| {
        let (Some(text), Some(pattern)) = (texts.get(row), patterns.get(row)) else { return Ok(None) };
        match last.get(pattern, Pattern::new)?.parse(text, on_error)? {
            Some((local, own)) => Ok(Some(day_of(own.map_or(local, |own| zone.local(own.instant(local)))))),
            None if on_error == OnError::Null => Ok(None),
            None => exec_err!("'{text}' is not written as {}; try_to_date gives NULL for it", legacy::split(pattern).1),
        }
    })
}
