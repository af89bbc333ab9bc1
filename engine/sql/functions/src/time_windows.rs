//! `window(time, '10 minutes')`: the span of this length that a time is in, and `window(time, '10 minutes', '5 minutes')`: all of
//! them. `session_window`: the one that a time begins. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, StructArray, TimestampMicrosecondArray};
use arrow::datatypes::{DataType, Field, Fields, TimestampMicrosecondType};
use datafusion::common::cast::as_timestamp_microsecond_array;
use datafusion::common::{exec_datafusion_err, exec_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{ReturnFieldArgs, ScalarUDF};
use lake_engine_base::zone::MICROS_PER_DAY;

use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::function;
use super::items::list_of;
use super::last::Last;
use super::times::{moments, timestamp};
use super::units::{Unit, unit};

/// How many windows a time may be in.
const MOST_WINDOWS: i64 = 1001;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function("window", takes(2, &[Kind::Time, Kind::Text, Kind::Text, Kind::Text]), gives, window),
        function("session_window", takes(2, &[Kind::Time, Kind::Text]), gives_session, session),
        function("window_time", takes(1, &[Kind::Any]), |_: &ReturnFieldArgs<'_>| Ok(timestamp()), last_time),
    ]
}

/// A list of all windows that a time is in: what [`lake_engine_sql::spark`] puts in the place of `window` with a third argument. No one
/// calls it by name, and every process that decodes plans must know it.
pub fn sliding_windows() -> Arc<ScalarUDF> {
    let gives = |arguments: &ReturnFieldArgs<'_>| gives(arguments).map(|span| DataType::new_list(span, true));
    function("sliding_windows", takes(3, &[Kind::Time, Kind::Text, Kind::Text, Kind::Text]), gives, windows)
}

/// Start and end. What cannot be is refused when the query is planned.
fn gives(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    let text = |at| constant(arguments, at);
    let Some(length) = text(1).and_then(micros).filter(|length| *length > 0) else {
        return plan_err!("the length of a window is a constant from microseconds to weeks, such as '10 minutes'");
    };
    let is_slide = |slide: i64| slide > 0 && slide <= length && length / slide < MOST_WINDOWS;
    if arguments.arg_fields.len() > 2 && !text(2).and_then(micros).is_some_and(is_slide) {
        return plan_err!(
            "the third argument of window is the time from one start to the next: a constant that is no longer than a window, \
             and no shorter than a thousandth of it"
        );
    }
    Ok(span())
}

/// The gap may be another one for each row.
fn gives_session(arguments: &ReturnFieldArgs<'_>) -> Result<DataType> {
    if constant(arguments, 1).is_some_and(|gap| micros(gap).is_none_or(|gap| gap <= 0)) {
        return plan_err!("the gap of session_window is from microseconds to weeks, such as '10 minutes'");
    }
    Ok(span())
}

fn constant<'a>(arguments: &ReturnFieldArgs<'a>, at: usize) -> Option<&'a str> {
    arguments.scalar_arguments.get(at).copied().flatten()?.try_as_str().flatten()
}

fn span() -> DataType {
    let side = |name| Field::new(name, timestamp(), true);
    DataType::Struct(Fields::from(vec![side("start"), side("end")]))
}

/// Windows follow each other from 1970 on, in UTC, or from the fourth argument later.
fn window(call: &Call<'_>) -> Result<ArrayRef> {
    let (times, lengths) = (call.instants(0)?, call.texts(1)?);
    let begins = call.texts_or(3, "0 seconds")?;
    let length = lengths.get(0).map_or(Ok(MICROS_PER_DAY), duration)?.max(1);
    let begin = begins.get(0).map_or(Ok(0), duration)?;
    let starts = call.primitives::<TimestampMicrosecondType>(|row| {
        Ok(times.get(row).map(|time| time - (time - begin).rem_euclid(length)))
    })?;
    let ends: TimestampMicrosecondArray = starts.unary(|start| start.saturating_add(length));
    spans(call.gives(), starts, ends)
}

/// Windows begin one slide after the other, so that a time is in several.
fn windows(call: &Call<'_>) -> Result<ArrayRef> {
    let (times, lengths, slides) = (call.instants(0)?, call.texts(1)?, call.texts(2)?);
    let begins = call.texts_or(3, "0 seconds")?;
    let length = lengths.get(0).map_or(Ok(MICROS_PER_DAY), duration)?.max(1);
    let slide = slides.get(0).map_or(Ok(length), duration)?.max(1);
    let begin = begins.get(0).map_or(Ok(0), duration)?;
    let (mut starts, mut counts) = (Vec::new(), Vec::with_capacity(call.rows));
    for row in 0..call.rows {
        let before = starts.len();
        if let Some(time) = times.get(row) {
            let last = time - (time - begin).rem_euclid(slide);
            let earlier = std::iter::successors(Some(last), |start| Some(start.saturating_sub(slide)));
            starts.extend(earlier.take_while(|start| *start > time.saturating_sub(length)));
        }
        counts.push(starts.len() - before);
    }
    let starts = TimestampMicrosecondArray::from(starts);
    let ends: TimestampMicrosecondArray = starts.unary(|start| start.saturating_add(length));
    let DataType::List(item) = call.gives() else { return plan_err!("windows are a list") };
    list_of(call.gives(), counts, spans(item.data_type(), starts, ends)?, None)
}

/// From a time to the end of the gap after it. Without a gap there is none.
fn session(call: &Call<'_>) -> Result<ArrayRef> {
    let (times, gaps) = (call.instants(0)?, call.texts(1)?);
    let mut last = Last::new();
    let ends = call.primitives::<TimestampMicrosecondType>(|row| {
        let (Some(time), Some(gap)) = (times.get(row), gaps.get(row)) else { return Ok(None) };
        let gap = *last.get(gap, duration)?;
        Ok((gap > 0).then(|| time.saturating_add(gap)))
    })?;
    spans(call.gives(), call.primitives::<TimestampMicrosecondType>(|row| Ok(times.get(row)))?, ends)
}

/// Structs that are NULL where they have no end.
fn spans(kind: &DataType, starts: TimestampMicrosecondArray, ends: TimestampMicrosecondArray) -> Result<ArrayRef> {
    let nulls = ends.nulls().cloned();
    let sides: Vec<ArrayRef> = vec![Arc::new(starts.with_timezone("UTC")), Arc::new(ends.with_timezone("UTC"))];
    let DataType::Struct(fields) = kind else { return plan_err!("a window is a struct") };
    Ok(Arc::new(StructArray::try_new(fields.clone(), sides, nulls)?))
}

/// The last time that is in a window.
fn last_time(call: &Call<'_>) -> Result<ArrayRef> {
    let windows = call.array(0)?;
    let Some(ends) = windows.as_struct_opt().and_then(|windows| windows.column_by_name("end")) else {
        return exec_err!("window_time takes the column that window(time, '10 minutes') makes");
    };
    let ends = as_timestamp_microsecond_array(ends)?;
    moments(call, |row| Ok((windows.is_valid(row) && ends.is_valid(row)).then(|| ends.value(row) - 1)))
}

fn duration(text: &str) -> Result<i64> {
    micros(text).ok_or_else(|| exec_datafusion_err!("'{text}' is no length of time"))
}

/// The length of `1 hour 30 minutes` in microseconds; `None` for what is none, and for months.
pub fn micros(text: &str) -> Option<i64> {
    let mut words = text.split_whitespace().filter(|word| !word.eq_ignore_ascii_case("interval")).peekable();
    words.peek()?;
    let mut sum = 0_i64;
    while let Some(count) = words.next() {
        let name = words.next()?.to_uppercase();
        let length = match unit(name.strip_suffix('S').unwrap_or(&name)).ok()? {
            Unit::Micros(length) => length,
            Unit::Days(days) => days * MICROS_PER_DAY,
            Unit::Months(_) => return None,
        };
        sum = sum.checked_add(count.parse::<i64>().ok()?.checked_mul(length)?)?;
    }
    Some(sum)
}
