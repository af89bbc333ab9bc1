//! Values as Debezium writes them, into the texts that PostgreSQL shows, and these into arrays by the rules of files. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, BinaryArray, ListArray, StringViewArray};
use arrow::buffer::{NullBuffer, OffsetBuffer};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use chrono::DateTime;
use lake_engine_base::Result;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};
use lake_engine_files::columns;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::schema::{Form, Unit};
use super::structured;

/// The length that a schema says of `bit varying` without one. How many zeros a value begins with is not known then.
const ANY_BITS: usize = 0x7fff_ffff;
const ABOUT_DECIMALS: &str = "; say by 'decimals' what the texts of decimals are";
const ABOUT_BINARIES: &str = "; say by 'binaries' whether bytes are hex or base64";
/// From here on, and below its negative, a number stands for infinity, in any unit.
const INFINITY: u64 = 9_223_372_036_825_200_000;
const ABOUT_TIMES: &str = "; say by 'times' what the numbers of times count";

/// What stands for a large value that stayed as it was, in all types that have such values: text, bytes in Base64 and in
/// hexadecimal digits, lists of texts, of bytes and of UUIDs, and hstore as text and as a map.
const LEFT_OUT: [&str; 8] = [
    "\"__debezium_unavailable_value\"",
    "\"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==\"",
    "\"5f5f646562657a69756d5f756e617661696c61626c655f76616c7565\"",
    "[\"__debezium_unavailable_value\"]",
    "[\"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==\"]",
    "[\"b68a35a7-17ad-35b3-af2a-ae46edb4545a\"]",
    "\"{\\\"__debezium_unavailable_value\\\":\\\"__debezium_unavailable_value\\\"}\"",
    "{\"__debezium_unavailable_value\":\"__debezium_unavailable_value\"}",
];

/// In a list of numbers, the bytes of this text stand for it.
const UNAVAILABLE: &[u8] = b"__debezium_unavailable_value";

/// A value on its way into an array.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cell {
    Null,
    Text(String),
    Bytes(Vec<u8>),
    List(Vec<Self>),
}

/// Whether this is no value, but says that the column has the one that it had.
pub(super) fn is_left_out(raw: &str) -> bool {
    if !raw.starts_with("[95") && !raw.starts_with("[\"95") {
        return LEFT_OUT.contains(&raw);
    }
    // `95`, `95.0`, or the same in quotes.
    let items = raw.trim_matches(['[', ']']).split(',');
    let items = items.map(|item| item.trim_matches([' ', '"']).parse::<f64>().ok());
    items.eq(UNAVAILABLE.iter().map(|byte| Some(f64::from(*byte))))
}

/// A value in JSON for a column of this type; advice, which may be empty, when it is none.
pub(super) fn read(raw: &str, form: &Form, target: &DataType) -> Result<Cell, &'static str> {
    if raw == "null" {
        return Ok(Cell::Null);
    }
    if let (Form::List(item), DataType::List(field)) = (form, target) {
        let items: Vec<&RawValue> = serde_json::from_str(raw).map_err(|_| "")?;
        let items = items.into_iter().map(|value| read(value.get(), item, field.data_type()));
        return Ok(Cell::List(items.collect::<Result<_, _>>()?));
    }
    if raw.starts_with('{') && matches!(target, DataType::Date32 | DataType::Timestamp(..)) {
        return structured::parse(raw, target).map(Cell::Text).ok_or("");
    }
    if raw.starts_with(['{', '[']) {
        let has_scale = *form == Form::OwnScale || matches!(target, DataType::Decimal128(..));
        return if has_scale { own_scale(raw).map(Cell::Text).ok_or("") } else { Ok(Cell::Text(raw.to_owned())) };
    }
    let is_text = raw.starts_with('"');
    let text: String = if is_text { serde_json::from_str(raw).map_err(|_| "")? } else { raw.to_owned() };
    if *form == Form::Bytes && matches!(target, DataType::Binary | DataType::BinaryView) {
        return STANDARD.decode(&text).or_else(|_| URL_SAFE.decode(&text)).map(Cell::Bytes).map_err(|_| "");
    }
    let number = text.parse::<i64>().ok();
    let found = match (form, number) {
        (Form::HexOrBase64, _) if !text.is_empty() => return Err(ABOUT_BINARIES),
        (Form::Hex, _) => return hex(&text).map(Cell::Bytes).ok_or(""),
        (Form::Moment(_), Some(number)) if number.unsigned_abs() >= INFINITY => {
            return Err(", which stands for infinity");
        }
        (Form::Number, _) if is_text => return Err(ABOUT_DECIMALS),
        (Form::Moment(None), Some(_)) => return Err(ABOUT_TIMES),
        (Form::Decimal { scale }, _) if is_text => unscaled(&text).map(|unscaled| decimal(unscaled, *scale)),
        (Form::Days, Some(days)) => days
            .checked_mul(MICROS_PER_DAY)
            .and_then(DateTime::from_timestamp_micros)
            .map(|midnight| midnight.date_naive().to_string()),
        (Form::Moment(Some(unit)), Some(number)) => {
            let moment = micros(number, *unit).and_then(DateTime::from_timestamp_micros);
            moment.map(|moment| moment.naive_utc().to_string())
        }
        (Form::Time(unit), Some(number)) => micros(number, *unit).and_then(time_of_day),
        (Form::Time(_), None) => iso_time(&text),
        (Form::Duration(unit), Some(number)) => micros(number, *unit).map(span),
        (Form::Interval, _) => interval(&text),
        (Form::Bits { length }, _) => bits(&text, *length),
        _ => Some(without_zone(text, target)),
    };
    found.map(Cell::Text).ok_or("")
}

/// The bytes of hexadecimal digits, which Debezium writes in lower case.
pub(super) fn hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16).filter(|_| !byte.is_ascii_uppercase());
    text.as_bytes().chunks(2).map(|pair| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok()).collect()
}

/// Some settings write a `Z` behind dates and wall-clock times, which have no zone.
fn without_zone(text: String, target: &DataType) -> String {
    let has_none = matches!(target, DataType::Date32 | DataType::Timestamp(_, None));
    let shorter = text.strip_suffix('Z').or_else(|| text.strip_suffix("+00:00")).filter(|_| has_none);
    shorter.map(str::to_owned).unwrap_or(text)
}

fn micros(number: i64, unit: Unit) -> Option<i64> {
    match unit {
        Unit::Millis => number.checked_mul(1000),
        Unit::Micros => Some(number),
        Unit::Nanos => Some(number.div_euclid(1000)),
    }
}

/// The whole number whose bytes these are, the highest one first.
fn unscaled(base64: &str) -> Option<i128> {
    let bytes = STANDARD.decode(base64).ok()?;
    let is_negative = bytes.first()? & 0x80 != 0;
    let start: i128 = if is_negative { -1 } else { 0 };
    // A longer one has more digits than a decimal.
    (bytes.len() <= size_of::<i128>()).then(|| bytes.iter().fold(start, |value, byte| (value << 8) | i128::from(*byte)))
}

fn decimal(unscaled: i128, scale: i32) -> String {
    let sign = if unscaled < 0 { "-" } else { "" };
    let digits = unscaled.unsigned_abs().to_string();
    let Ok(scale) = usize::try_from(scale) else {
        let zeros = usize::try_from(scale.unsigned_abs()).unwrap_or_default();
        return format!("{sign}{digits}{}", "0".repeat(zeros));
    };
    if scale == 0 {
        return format!("{sign}{digits}");
    }
    let digits = format!("{digits:0>width$}", width = scale + 1);
    let (whole, fraction) = digits.split_at_checked(digits.len() - scale).unwrap_or((digits.as_str(), ""));
    format!("{sign}{whole}.{fraction}")
}

/// `{"scale":2,"value":"Jws="}`
fn own_scale(raw: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Scaled {
        scale: i32,
        value: String,
    }
    let Scaled { scale, value } = serde_json::from_str(raw).ok()?;
    Some(decimal(unscaled(&value)?, scale))
}

/// `HH:MM:SS.ffffff`, as times of a followed table are. Those of MySQL may be negative, and have up to 838 hours.
fn time_of_day(micros: i64) -> Option<String> {
    let sign = if micros < 0 { "-" } else { "" };
    let (seconds, fraction) = (micros.unsigned_abs() / 1_000_000, micros.unsigned_abs() % 1_000_000);
    let hours = seconds / 3600;
    (hours <= 838).then(|| format!("{sign}{hours:02}:{:02}:{:02}.{fraction:06}", seconds / 60 % 60, seconds % 60))
}

/// `03:04:05.12Z` as [`time_of_day`].
fn iso_time(text: &str) -> Option<String> {
    let text = text.strip_suffix('Z').or_else(|| text.strip_suffix("+00:00")).unwrap_or(text);
    let (clock, fraction) = text.split_once('.').unwrap_or((text, ""));
    let clock = if clock.len() == "03:04".len() { format!("{clock}:00") } else { clock.to_owned() };
    let is_digits = fraction.bytes().all(|digit| digit.is_ascii_digit());
    (clock.len() == "03:04:05".len() && is_digits)
        .then(|| format!("{clock}.{:0<6}", fraction.get(..6).unwrap_or(fraction)))
}

/// `P0Y1M2DT3H0M0S` as PostgreSQL shows it: `1 mon 2 days 03:00:00`.
fn interval(text: &str) -> Option<String> {
    let (date, clock) = text.strip_prefix('P')?.split_once('T')?;
    let (years, date) = date.split_once('Y')?;
    let (months, date) = date.split_once('M')?;
    let (hours, clock) = clock.split_once('H')?;
    let (minutes, clock) = clock.split_once('M')?;
    let whole = |text: &str| text.parse::<i64>().ok();
    let seconds = seconds_to_micros(clock.strip_suffix('S')?)?;
    let minutes = whole(hours)?.checked_mul(60)?.checked_add(whole(minutes)?)?;
    let micros = minutes.checked_mul(60 * MICROS_PER_SECOND)?.checked_add(seconds)?;
    let mut shown: Vec<String> = Vec::new();
    let mut is_negative = false;
    for (count, unit) in [(whole(years)?, "year"), (whole(months)?, "mon"), (whole(date.strip_suffix('D')?)?, "day")] {
        if count != 0 {
            let sign = if is_negative && count > 0 { "+" } else { "" };
            shown.push(format!("{sign}{count} {unit}{}", if count == 1 { "" } else { "s" }));
            is_negative = count < 0;
        }
    }
    if micros != 0 || shown.is_empty() {
        let sign = if is_negative && micros > 0 { "+" } else { "" };
        shown.push(format!("{sign}{}", span(micros)));
    }
    Some(shown.join(" "))
}

/// `-1.5` in microseconds.
fn seconds_to_micros(text: &str) -> Option<i64> {
    let (is_negative, digits) = text.strip_prefix('-').map_or((false, text), |digits| (true, digits));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let fraction: i64 = format!("{:0<6}", fraction.get(..6).unwrap_or(fraction)).parse().ok()?;
    let micros = whole.parse::<i64>().ok()?.checked_mul(MICROS_PER_SECOND)?.checked_add(fraction)?;
    Some(if is_negative { -micros } else { micros })
}

/// `781:30:00.5`
fn span(micros: i64) -> String {
    let sign = if micros < 0 { "-" } else { "" };
    let (seconds, fraction) = (micros.unsigned_abs() / 1_000_000, micros.unsigned_abs() % 1_000_000);
    let clock = format!("{sign}{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    if fraction == 0 { clock } else { format!("{clock}.{fraction:06}").trim_end_matches('0').to_owned() }
}

/// The bits as digits, the first one first.
fn bits(base64: &str, length: usize) -> Option<String> {
    let bytes = STANDARD.decode(base64).ok()?;
    // Zeros at the end are left out.
    let is_set = |bit: usize| bytes.get(bit / 8).is_some_and(|byte| (byte >> (bit % 8)) & 1 == 1);
    let length = match length {
        0 => bytes.len() * 8,
        ANY_BITS => (0..bytes.len() * 8).rev().find(|bit| is_set(*bit)).map_or(1, |highest| highest + 1),
        length => length,
    };
    Some((0..length).rev().map(|bit| if is_set(bit) { '1' } else { '0' }).collect())
}

/// The array of the values; rows that have none of this type are NULL and appended to `failed`.
///
/// # Errors
/// `internal` for a type that has no text.
pub(super) fn array(data_type: &DataType, cells: Vec<Cell>, failed: &mut Vec<usize>) -> Result<ArrayRef> {
    match data_type {
        DataType::List(field) => {
            let (mut lengths, mut are_valid) = (Vec::with_capacity(cells.len()), Vec::with_capacity(cells.len()));
            let (mut items, mut rows) = (Vec::new(), Vec::new());
            for (row, cell) in cells.into_iter().enumerate() {
                if matches!(cell, Cell::Text(_) | Cell::Bytes(_)) {
                    failed.push(row);
                }
                let list = if let Cell::List(list) = cell { Some(list) } else { None };
                are_valid.push(list.is_some());
                let list = list.unwrap_or_default();
                lengths.push(list.len());
                rows.extend(std::iter::repeat_n(row, list.len()));
                items.extend(list);
            }
            let mut failed_items = Vec::new();
            let items = array(field.data_type(), items, &mut failed_items)?;
            failed.extend(failed_items.into_iter().filter_map(|item| rows.get(item).copied()));
            let (offsets, nulls) = (OffsetBuffer::from_lengths(lengths), NullBuffer::from(are_valid));
            Ok(Arc::new(ListArray::try_new(field.clone(), offsets, items, Some(nulls))?))
        }
        DataType::Binary | DataType::BinaryView => {
            let bytes = cells.into_iter().map(|cell| match cell {
                Cell::Bytes(bytes) => Some(bytes),
                Cell::Text(text) => Some(text.into_bytes()),
                Cell::Null | Cell::List(_) => None,
            });
            Ok(cast(&bytes.collect::<BinaryArray>(), data_type)?)
        }
        _ => {
            let texts = cells.into_iter().map(|cell| match cell {
                Cell::Text(text) => Some(text),
                Cell::Null | Cell::Bytes(_) | Cell::List(_) => None,
            });
            let texts: StringViewArray = texts.collect();
            match data_type {
                DataType::Utf8 => Ok(cast(&texts, data_type)?),
                _ => columns::build(data_type, &texts, &Zone::UTC, failed),
            }
        }
    }
}
