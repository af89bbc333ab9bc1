//! Functions of moments. They give `TIMESTAMP`, which is kept as microseconds in UTC. Pure.

use std::cell::RefCell;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, TimestampMicrosecondArray};
use arrow::compute::cast;
use arrow::datatypes::{
    DataType, Date32Type, Decimal128Type, Float64Type, Int64Type, TimeUnit, TimestampMicrosecondType,
};
use datafusion::common::{exec_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone, day_of};

use super::arguments::{Kind, takes};
use super::call::{Call, Column, OnError};
use super::dates::first_day;
use super::function::{function, gives};
use super::last::Last;
use super::pattern::{ParsedZone, Pattern, legacy};
use super::units::{Unit, find_unit};
use super::written;

/// How texts are written where no pattern says it.
pub const DEFAULT_PATTERN: &str = "yyyy-MM-dd HH:mm:ss";

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let text = || gives(DataType::Utf8);
    let time = || gives(timestamp());
    let long = || gives(DataType::Int64);
    vec![
        function("date_format", takes(2, &[Kind::Time, Kind::Text]), text(), |call| {
            let times = call.instants(0)?;
            write_times(call, |row| times.get(row))
        }),
        function("from_unixtime", takes(1, &[Kind::Long, Kind::Text]), text(), |call| {
            let seconds = call.numbers::<Int64Type>(0)?;
            write_times(call, |row| seconds.get(row).map(|seconds| seconds.saturating_mul(MICROS_PER_SECOND)))
        }),
        function("to_timestamp to_timestamp_ltz", takes_written, time(), |call| read_times(call, OnError::Fail)),
        function("strict_timestamp_string", takes(1, &[Kind::Text]), gives(DataType::Utf8), |call| {
            let strings = call.texts(0)?;
            Ok(call.cut_texts(|row| strings.get(row).filter(|string| !written::has_zone_without_seconds(string))))
        }),
        function("try_to_timestamp", takes_written, time(), |call| read_times(call, OnError::Null)),
        function("unix_timestamp to_unix_timestamp", takes(1, &[Kind::Time, Kind::Text]), long(), |call| {
            if *call.array(0)?.data_type() == wall_clock() {
                let times = call.locals(0)?;
                return Ok(call.find::<Int64Type>(|row| Some(times.get(row)? / MICROS_PER_SECOND)));
            }
            let times = instants(call, OnError::Fail)?;
            call.compute::<Int64Type>(|row| Ok(times(row)?.map(|time| time / MICROS_PER_SECOND)))
        }),
        function("to_timestamp_ntz", takes(1, &[Kind::Time, Kind::Text]), gives(wall_clock()), |call| {
            read_wall_clocks(call, OnError::Fail)
        }),
        function("date_trunc", takes(2, &[Kind::Text, Kind::Time]), time(), date_trunc),
        function("from_utc_timestamp", takes(2, &[Kind::Time, Kind::Text]), time(), |call| in_zone(call, Zone::local)),
        function("to_utc_timestamp", takes(2, &[Kind::Time, Kind::Text]), time(), |call| in_zone(call, Zone::instant)),
        function("timestamp_seconds", takes_seconds, time(), timestamp_seconds),
        function("timestamp_seconds_exact", takes_seconds, time(), timestamp_seconds_exact),
        function("timestamp_millis", takes(1, &[Kind::Long]), time(), |call| of_numbers(call, 1000)),
        function("timestamp_micros", takes(1, &[Kind::Long]), time(), |call| of_numbers(call, 1)),
        to_number("unix_seconds", MICROS_PER_SECOND),
        to_number("unix_millis", 1000),
        to_number("unix_micros", 1),
        function("current_timezone", takes(0, &[]), text(), |call| {
            let zone = call.zone()?.to_string();
            Ok(call.cut_texts(|_| Some(zone.as_str())))
        }),
    ]
}

/// The type of a moment, which Spark calls `TIMESTAMP`.
pub fn timestamp() -> DataType {
    DataType::Timestamp(TimeUnit::Microsecond, Some(Arc::from("UTC")))
}

/// The type of what clocks show, in no zone.
pub fn wall_clock() -> DataType {
    DataType::Timestamp(TimeUnit::Microsecond, None)
}

/// Moments in microseconds, given for each row.
pub(super) fn moments(call: &Call<'_>, compute: impl FnMut(usize) -> Result<Option<i64>>) -> Result<ArrayRef> {
    Ok(Arc::new(call.primitives::<TimestampMicrosecondType>(compute)?.with_timezone("UTC")))
}

/// Writes moments by the pattern that may be the second argument.
pub(super) fn write_times(call: &Call<'_>, time: impl Fn(usize) -> Option<i64>) -> Result<ArrayRef> {
    let (patterns, zone) = (call.texts_or(1, DEFAULT_PATTERN)?, call.zone()?);
    let mut last = Last::new();
    call.write_texts(|row, text| {
        let (Some(time), Some(pattern)) = (time(row), patterns.get(row)) else { return Ok(None) };
        let pattern = last.get(pattern, Pattern::for_writing)?;
        match pattern.write(time, &zone, text) {
            Some(()) => Ok(Some(())),
            None if pattern.has_zone_name() => {
                exec_err!("the pattern has 'z', and the time of {zone} has no name here: write XXX or VV")
            }
            None => exec_err!("a timestamp is out of range: {time} microseconds since 1970"),
        }
    })
}

/// A time and its pattern. A number such as 20260105 is a text beside one. Alone it is seconds, and its call is replaced.
pub(super) fn takes_written(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [number] if number.is_numeric() => Ok(types.to_vec()),
        [number, _] if number.is_integer() => takes(2, &[Kind::Text, Kind::Text])(types),
        _ => takes(1, &[Kind::Time, Kind::Text])(types),
    }
}

/// Texts are read by their pattern, and without one as a cast reads them.
fn read_times(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    if call.len() < 2 {
        let times = if on_error == OnError::Null && call.is_text(0)? {
            let zone = call.zone()?;
            call.texts(0)?.read::<TimestampMicrosecondType>(|text| written::instant(text, &zone))
        } else {
            call.instants(0)?
        };
        return Ok(Arc::new(call.each(times).with_timezone("UTC")));
    }
    if !call.is_text(0)? {
        return Ok(Arc::new(call.each(unconverted(call)?).with_timezone("UTC")));
    }
    let times = instants(call, on_error)?;
    moments(call, times)
}

/// A zone in a text is left out, and that of the session does not count.
pub(super) fn read_wall_clocks(call: &Call<'_>, on_error: OnError) -> Result<ArrayRef> {
    if call.len() < 2 {
        return Ok(Arc::new(call.each(call.wall_clocks(0)?)));
    }
    if !call.is_text(0)? {
        return Ok(Arc::new(call.each(unconverted(call)?).with_timezone_opt(None::<&str>)));
    }
    let parse = parser(call, on_error)?;
    call.compute::<TimestampMicrosecondType>(|row| Ok(parse(row)?.map(|(local, _)| local)))
}

/// Beside a pattern, Spark takes the microseconds of a timestamp with or without a zone for those of either type.
fn unconverted(call: &Call<'_>) -> Result<Column<TimestampMicrosecondArray>> {
    if *call.array(0)?.data_type() == wall_clock() { call.locals(0) } else { call.instants(0) }
}

/// The moments that the first argument says: times as they are, texts by the pattern that may be the second argument.
fn instants(call: &Call<'_>, on_error: OnError) -> Result<impl Fn(usize) -> Result<Option<i64>>> {
    let parse = if call.is_text(0)? { Some(parser(call, on_error)?) } else { None };
    let (times, zone) = (if parse.is_some() { None } else { Some(call.instants(0)?) }, call.zone()?);
    Ok(move |row: usize| -> Result<Option<i64>> {
        let Some(parse) = &parse else { return Ok(times.as_ref().and_then(|times| times.get(row))) };
        Ok(parse(row)?.map(|(local, own)| own.unwrap_or(ParsedZone::Named(zone)).instant(local)))
    })
}

/// What a clock shows, and the zone that the text names.
type ParsedTime = (i64, Option<ParsedZone>);

fn parser(call: &Call<'_>, on_error: OnError) -> Result<impl Fn(usize) -> Result<Option<ParsedTime>>> {
    let (texts, patterns, last) = (call.texts(0)?, call.texts_or(1, DEFAULT_PATTERN)?, RefCell::new(Last::new()));
    Ok(move |row: usize| -> Result<Option<ParsedTime>> {
        let (Some(text), Some(pattern)) = (texts.get(row), patterns.get(row)) else { return Ok(None) };
        match last.borrow_mut().get(pattern, Pattern::new)?.parse(text, on_error)? {
            None if on_error == OnError::Fail => {
                exec_err!(
                    "cannot read '{text}' by the pattern {}; try_to_timestamp gives NULL for it",
                    legacy::split(pattern).1
                )
            }
            parsed => Ok(parsed),
        }
    })
}

/// The start of a unit of time, by the session's clocks.
fn date_trunc(call: &Call<'_>) -> Result<ArrayRef> {
    let (units, times) = (call.texts(0)?, call.instants(1)?);
    let zone = call.zone()?;
    moments(call, |row| {
        let (Some(name), Some(time)) = (units.get(row), times.get(row)) else { return Ok(None) };
        let local = zone.local(time);
        if let Some(Unit::Micros(length)) = find_unit(name) {
            // Within an hour that clocks show twice, it is this one that begins.
            return Ok(Some(time - local.rem_euclid(length)));
        }
        if name.eq_ignore_ascii_case("DAY") || name.eq_ignore_ascii_case("DD") {
            return Ok(Some(zone.instant(local - local.rem_euclid(MICROS_PER_DAY))));
        }
        let day = Date32Type::to_naive_date_opt(day_of(local)).and_then(|day| first_day(day, name));
        Ok(day.map(|day| zone.instant(i64::from(Date32Type::from_naive_date(day)) * MICROS_PER_DAY)))
    })
}

/// The time that `convert` gives for the zone that is the second argument.
fn in_zone(call: &Call<'_>, convert: fn(&Zone, i64) -> i64) -> Result<ArrayRef> {
    let (times, mut zones) = (call.instants(0)?, call.zones(1)?);
    moments(call, |row| {
        let Some(time) = times.get(row) else { return Ok(None) };
        Ok(zones(row)?.map(|zone| convert(&zone, time)))
    })
}

/// Integers and decimals stay exact; others are doubles.
fn takes_seconds(types: &[DataType]) -> Result<Vec<DataType>> {
    match types {
        [kind] if kind.is_integer() || *kind == DataType::Null => Ok(vec![DataType::Int64]),
        [DataType::Decimal128(_, 0..)] => Ok(types.to_vec()),
        [kind] if kind.is_numeric() => Ok(vec![DataType::Float64]),
        _ => plan_err!("it takes a number of seconds"),
    }
}

fn timestamp_seconds(call: &Call<'_>) -> Result<ArrayRef> {
    if call.numbers::<Int64Type>(0).is_ok() {
        return of_numbers(call, MICROS_PER_SECOND);
    }
    from_seconds(&call.array(0)?)
}

/// Fails for a decimal that no timestamp is equal to.
fn timestamp_seconds_exact(call: &Call<'_>) -> Result<ArrayRef> {
    let (seconds, times) = (call.array(0)?, timestamp_seconds(call)?);
    let Some(decimals) = seconds.as_primitive_opt::<Decimal128Type>() else { return Ok(times) };
    let microsecond = 10_i128.pow(u32::from(decimals.scale().max(6).abs_diff(6)));
    if decimals.iter().flatten().any(|unscaled| unscaled % microsecond != 0) {
        return exec_err!("a timestamp has 6 digits after the second: round the seconds, or CAST them to TIMESTAMP");
    }
    if times.null_count() > seconds.null_count() {
        return exec_err!("overflow: the seconds are out of range for a timestamp");
    }
    Ok(times)
}

/// Timestamps of seconds with a fraction, which is cut to microseconds. What is out of range is NULL.
#[expect(clippy::cast_possible_truncation, reason = "it is in range")]
pub(super) fn from_seconds(seconds: &ArrayRef) -> Result<ArrayRef> {
    let times: TimestampMicrosecondArray = if let DataType::Decimal128(_, scale) = *seconds.data_type() {
        let unit = 10_i128.saturating_pow(u32::from(scale.abs_diff(6)));
        let micros = |unscaled: i128| if scale > 6 { unscaled / unit } else { unscaled.saturating_mul(unit) };
        seconds.as_primitive::<Decimal128Type>().unary_opt(|unscaled| i64::try_from(micros(unscaled)).ok())
    } else {
        let doubles = cast(seconds, &DataType::Float64)?;
        doubles
            .as_primitive::<Float64Type>()
            .unary_opt(|seconds| (seconds.abs() < 9e12).then_some((seconds * 1e6) as i64))
    };
    Ok(Arc::new(times.with_timezone("UTC")))
}

/// `None` for what is no number of seconds.
#[expect(clippy::cast_possible_truncation, reason = "it is in range")]
pub(super) fn micros(seconds: f64) -> Option<i64> {
    let micros = (seconds * 1e6).round();
    (micros.abs() < 9e18).then_some(micros as i64)
}

/// Moments by how many times so many microseconds they are after 1970 began.
fn of_numbers(call: &Call<'_>, micros: i64) -> Result<ArrayRef> {
    let numbers = call.numbers::<Int64Type>(0)?;
    moments(call, |row| match numbers.get(row).map(|number| number.checked_mul(micros)) {
        Some(None) => exec_err!("a timestamp is out of range"),
        moment => Ok(moment.flatten()),
    })
}

fn to_number(names: &str, micros: i64) -> Arc<ScalarUDF> {
    function(names, takes(1, &[Kind::Time]), gives(DataType::Int64), move |call| {
        let times = call.each(call.instants(0)?);
        Ok(Arc::new(times.unary::<_, Int64Type>(|time| time.div_euclid(micros))))
    })
}
