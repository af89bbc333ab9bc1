//! Values that clients send for `$1`, `$2`, … Pure.

use std::sync::Arc;

use arrow::array::timezone::Tz;
use arrow::datatypes::{DataType, Field, IntervalMonthDayNano, IntervalUnit, TimeUnit};
use datafusion::common::ScalarValue;
use lake_engine_base::zone::Zone;
use lake_gateway_base::problem::Problem;
use pgwire::api::Type;
use pgwire::api::results::FieldFormat;

use super::kinds::element_of;
use super::numeric;

const DAYS_TO_2000: i32 = 10_957;
const MICROS_TO_2000: i64 = 946_684_800_000_000;
const MOST_DIGITS: u8 = 38;

/// The value of a parameter of the type that client and gateway have agreed on. Texts without an offset are times in `zone`.
///
/// # Errors
/// When the bytes are no value of that type.
pub(crate) fn value(
    bytes: Option<&[u8]>,
    format: FieldFormat,
    wire: &Type,
    zone: &str,
) -> Result<ScalarValue, Problem> {
    let Some(bytes) = bytes else {
        return ScalarValue::try_from(&arrow_type(wire, zone)?).map_err(|_| unsupported(wire));
    };
    match (format, element_of(wire)) {
        (FieldFormat::Text, None) => of_text(text(bytes)?, wire, zone),
        (FieldFormat::Text, Some(element)) => {
            let items = items(text(bytes)?)?;
            let read = |item: &Option<String>| match item {
                Some(item) => of_text(item, &element, zone),
                None => value(None, format, &element, zone),
            };
            list(items.iter().map(read).collect::<Result<_, _>>()?, &element, zone)
        }
        (FieldFormat::Binary, None) => of_binary(bytes, wire, zone),
        (FieldFormat::Binary, Some(element)) => {
            let items = binary_items(bytes).ok_or_else(|| wrong_bytes(wire))?;
            let values = items.into_iter().map(|item| value(item, format, &element, zone));
            list(values.collect::<Result<_, _>>()?, &element, zone)
        }
    }
}

/// The value as the statement wants it. Numbers stay as they are: 1.5 is no whole number, and the engine can compare both.
/// So does a timestamp that is no whole day. One without an offset is in `zone`, and one that loses its offset gets the clock
/// of `zone`.
///
/// # Errors
/// When it does not fit.
pub(crate) fn fit(value: ScalarValue, wanted: Option<&DataType>, zone: &str) -> Result<ScalarValue, Problem> {
    let found = value.data_type();
    let Some(wanted) = wanted.filter(|wanted| found != **wanted) else { return Ok(value) };
    // The engine would make a decimal of the double, which has no room for a large one.
    if matches!((&found, wanted), (DataType::Decimal128(..), DataType::Float64)) {
        return converted(&converted(&value, &DataType::Utf8)?, wanted);
    }
    if found.is_numeric() && wanted.is_numeric() {
        return Ok(value);
    }
    if matches!((&found, wanted), (DataType::Timestamp(_, None), DataType::Timestamp(_, Some(_)))) {
        return converted(&converted(&value, &arrow_type(&Type::TIMESTAMPTZ, zone)?)?, wanted);
    }
    if let (ScalarValue::TimestampMicrosecond(Some(micros), Some(_)), DataType::Timestamp(_, None)) = (&value, wanted) {
        let local = on_clock(*micros, zone)
            .ok_or_else(|| Problem::new("22008", format!("a parameter is no time in the zone {zone}")))?;
        return converted(&ScalarValue::TimestampMicrosecond(Some(local), None), wanted);
    }
    let cast = converted(&value, wanted)?;
    Ok(if is_cut(&value, &cast) { value } else { cast })
}

/// What clocks in `zone` show at a moment. Arrow's cast would give the clock of UTC.
fn on_clock(micros: i64, zone: &str) -> Option<i64> {
    let zone: Tz = zone.parse().ok()?;
    let ahead = Zone::from(zone).offset(micros);
    micros.checked_add(i64::from(ahead) * 1_000_000)
}

/// Whether the cast has taken digits from a number, or the time of day from a timestamp.
pub fn is_cut(value: &ScalarValue, cast: &ScalarValue) -> bool {
    let (found, wanted) = (value.data_type(), cast.data_type());
    let is_coarser = match wanted {
        DataType::Date32 => matches!(found, DataType::Timestamp(..)),
        _ => found.is_numeric() && wanted.is_numeric() && !wanted.is_floating(),
    };
    is_coarser && !cast.cast_to(&found).is_ok_and(|back| back == *value)
}

fn converted(value: &ScalarValue, wanted: &DataType) -> Result<ScalarValue, Problem> {
    value.cast_to(wanted).map_err(|error| {
        Problem::new("22P02", format!("a parameter is no value of type {wanted}: {}", error.strip_backtrace()))
    })
}

/// What a parameter of this type is for the engine.
fn arrow_type(wire: &Type, zone: &str) -> Result<DataType, Problem> {
    if let Some(element) = element_of(wire) {
        return Ok(DataType::List(Arc::new(Field::new_list_field(arrow_type(&element, zone)?, true))));
    }
    Ok(match *wire {
        Type::BOOL => DataType::Boolean,
        Type::INT2 => DataType::Int16,
        Type::INT4 => DataType::Int32,
        Type::INT8 | Type::OID => DataType::Int64,
        Type::FLOAT4 => DataType::Float32,
        Type::FLOAT8 => DataType::Float64,
        Type::NUMERIC => DataType::Decimal128(MOST_DIGITS, 0),
        Type::BYTEA => DataType::Binary,
        Type::DATE => DataType::Date32,
        Type::TIME => DataType::Time64(TimeUnit::Microsecond),
        Type::TIMESTAMP => DataType::Timestamp(TimeUnit::Microsecond, None),
        Type::TIMESTAMPTZ => DataType::Timestamp(TimeUnit::Microsecond, Some(zone.into())),
        Type::INTERVAL => DataType::Interval(IntervalUnit::MonthDayNano),
        Type::TEXT | Type::VARCHAR | Type::BPCHAR | Type::NAME | Type::UNKNOWN | Type::CHAR => DataType::Utf8,
        Type::UUID | Type::JSON | Type::JSONB => DataType::Utf8,
        _ => return Err(unsupported(wire)),
    })
}

fn of_text(text: &str, wire: &Type, zone: &str) -> Result<ScalarValue, Problem> {
    let wrong = || Problem::new("22P02", format!("invalid input syntax for type {}: \"{text}\"", wire.name()));
    let target = match *wire {
        Type::NUMERIC => return decimal(text).ok_or_else(wrong),
        Type::BYTEA => {
            let bytes = text.strip_prefix("\\x").map_or_else(|| unescape(text), unhex);
            return bytes.map(|bytes| ScalarValue::Binary(Some(bytes))).ok_or_else(wrong);
        }
        Type::INTERVAL => {
            let words: Vec<String> = text.split_whitespace().map(with_units).collect();
            return ScalarValue::from(words.join(" ")).cast_to(&arrow_type(wire, zone)?).map_err(|_| wrong());
        }
        _ => arrow_type(wire, zone)?,
    };
    ScalarValue::from(without_offset(text, wire)).cast_to(&target).map_err(|_| wrong())
}

/// PostgreSQL ignores an offset behind a date or time without a zone, and JDBC always writes one: `2026-01-31 +01`.
fn without_offset<'a>(text: &'a str, wire: &Type) -> &'a str {
    // The hyphens of a date are none.
    let begin = match *wire {
        Type::DATE | Type::TIMESTAMP => "2026-01-31".len(),
        Type::TIME => 0,
        _ => return text,
    };
    let offset = text.get(begin..).and_then(|rest| rest.find(['+', '-', 'Z']));
    offset.and_then(|at| text.get(..begin + at)).map_or(text, str::trim_end)
}

fn unhex(digits: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let pair = |pair: &[u8]| match pair {
        [high, low] => Some(digit(*high)? * 16 + digit(*low)?),
        _ => None,
    };
    digits.as_bytes().chunks(2).map(pair).collect()
}

/// Bytes in PostgreSQL's other format: letters as they are, `\\` for a backslash, and octal numbers such as `\001`.
fn unescape(text: &str) -> Option<Vec<u8>> {
    let (mut bytes, mut rest) = (Vec::with_capacity(text.len()), text.as_bytes());
    loop {
        let (byte, behind) = match rest {
            [] => return Some(bytes),
            [b'\\', b'\\', behind @ ..] => (b'\\', behind),
            [b'\\', high @ b'0'..=b'3', middle @ b'0'..=b'7', low @ b'0'..=b'7', behind @ ..] => {
                ((*high - b'0') * 64 + (*middle - b'0') * 8 + (*low - b'0'), behind)
            }
            [b'\\', ..] => return None,
            [byte, behind @ ..] => (*byte, behind),
        };
        bytes.push(byte);
        rest = behind;
    }
}

/// A word of an interval as Arrow reads it, which knows no `+`, and no clock such as `-02:03:04`.
fn with_units(word: &str) -> String {
    let (sign, digits) = word.strip_prefix('-').map_or(("", word.trim_start_matches('+')), |rest| ("-", rest));
    match digits.split(':').collect::<Vec<_>>().as_slice() {
        [hours, minutes] if !minutes.contains('.') => format!("{sign}{hours} hours {sign}{minutes} minutes"),
        [hours, minutes, seconds] => format!("{sign}{hours} hours {sign}{minutes} minutes {sign}{seconds} seconds"),
        _ => format!("{sign}{digits}"),
    }
}

/// Also one with an exponent: Python and Java write small decimals as `1.5E-7`, and zero as `0E-8`.
fn decimal(text: &str) -> Option<ScalarValue> {
    let text = text.trim();
    let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let scale = i8::try_from(fraction.len()).ok()?.checked_sub(exponent.parse::<i8>().ok()?)?;
    let (scale, zeros) = (scale.max(0), u32::from(scale.min(0).unsigned_abs()));
    let number = format!("{whole}{fraction}").parse::<i128>().ok()?.checked_mul(10_i128.checked_pow(zeros)?)?;
    let fits = scale.unsigned_abs() <= MOST_DIGITS && number.unsigned_abs() < 10_u128.pow(u32::from(MOST_DIGITS));
    fits.then_some(ScalarValue::Decimal128(Some(number), MOST_DIGITS, scale))
}

fn of_binary(bytes: &[u8], wire: &Type, zone: &str) -> Result<ScalarValue, Problem> {
    let wrong = || wrong_bytes(wire);
    Ok(match *wire {
        Type::BOOL => ScalarValue::Boolean(Some(fixed::<1>(bytes).ok_or_else(wrong)? != [0])),
        Type::INT2 => ScalarValue::Int16(Some(i16::from_be_bytes(fixed(bytes).ok_or_else(wrong)?))),
        Type::INT4 => ScalarValue::Int32(Some(i32::from_be_bytes(fixed(bytes).ok_or_else(wrong)?))),
        Type::INT8 => ScalarValue::Int64(Some(i64::from_be_bytes(fixed(bytes).ok_or_else(wrong)?))),
        Type::OID => ScalarValue::Int64(Some(u32::from_be_bytes(fixed(bytes).ok_or_else(wrong)?).into())),
        Type::FLOAT4 => ScalarValue::Float32(Some(f32::from_be_bytes(fixed(bytes).ok_or_else(wrong)?))),
        Type::FLOAT8 => ScalarValue::Float64(Some(f64::from_be_bytes(fixed(bytes).ok_or_else(wrong)?))),
        Type::NUMERIC => {
            let text = numeric::text(bytes)?;
            decimal(&text)
                .ok_or_else(|| Problem::new("22003", format!("the parameter {text} has more than 38 digits")))?
        }
        Type::BYTEA => ScalarValue::Binary(Some(bytes.to_vec())),
        Type::DATE => {
            let days = i32::from_be_bytes(fixed(bytes).ok_or_else(wrong)?);
            ScalarValue::Date32(Some(days.checked_add(DAYS_TO_2000).ok_or_else(wrong)?))
        }
        Type::TIME => ScalarValue::Time64Microsecond(Some(i64::from_be_bytes(fixed(bytes).ok_or_else(wrong)?))),
        Type::TIMESTAMP | Type::TIMESTAMPTZ => {
            let micros = i64::from_be_bytes(fixed(bytes).ok_or_else(wrong)?);
            let micros = micros.checked_add(MICROS_TO_2000).ok_or_else(wrong)?;
            let zone = (*wire == Type::TIMESTAMPTZ).then(|| zone.into());
            ScalarValue::TimestampMicrosecond(Some(micros), zone)
        }
        Type::INTERVAL => {
            let micros = i64::from_be_bytes(bytes.get(..8).and_then(fixed).ok_or_else(wrong)?);
            let days = i32::from_be_bytes(bytes.get(8..12).and_then(fixed).ok_or_else(wrong)?);
            let months = i32::from_be_bytes(bytes.get(12..).and_then(fixed).ok_or_else(wrong)?);
            let nanos = micros.checked_mul(1_000).ok_or_else(wrong)?;
            ScalarValue::IntervalMonthDayNano(Some(IntervalMonthDayNano::new(months, days, nanos)))
        }
        Type::UUID => ScalarValue::from(uuid::Uuid::from_bytes(fixed(bytes).ok_or_else(wrong)?).to_string()),
        Type::JSONB => ScalarValue::from(text(bytes.strip_prefix(&[1]).ok_or_else(wrong)?)?),
        _ => of_text(text(bytes)?, wire, zone)?,
    })
}

fn fixed<const N: usize>(bytes: &[u8]) -> Option<[u8; N]> {
    bytes.try_into().ok()
}

fn text(bytes: &[u8]) -> Result<&str, Problem> {
    std::str::from_utf8(bytes).map_err(|_| Problem::new("22021", "a parameter is not valid UTF-8"))
}

fn list(mut values: Vec<ScalarValue>, element: &Type, zone: &str) -> Result<ScalarValue, Problem> {
    let mut item = arrow_type(element, zone)?;
    if *element == Type::NUMERIC {
        // One type for all of them: that of the longest fraction.
        let scale = |value: &ScalarValue| match value {
            ScalarValue::Decimal128(_, _, scale) => *scale,
            _ => 0,
        };
        item = DataType::Decimal128(MOST_DIGITS, values.iter().map(scale).max().unwrap_or_default());
        values = values.iter().map(|value| converted(value, &item)).collect::<Result<_, _>>()?;
    }
    Ok(ScalarValue::List(ScalarValue::new_list_nullable(&values, &item)))
}

/// Items of `{1,NULL,"a b"}`, of one dimension.
fn items(text: &str) -> Result<Vec<Option<String>>, Problem> {
    let wrong = || {
        Problem::new("22P02", format!("malformed array literal: \"{text}\"")).with_hint("write {1,2} or {\"a b\",NULL}")
    };
    let inner = text.trim().strip_prefix('{').and_then(|rest| rest.strip_suffix('}')).ok_or_else(wrong)?;
    let mut items = Vec::new();
    let mut letters = inner.trim_start().chars().peekable();
    while letters.peek().is_some() {
        // Spaces around an item are no part of it: it ends at `end`.
        let (mut item, mut end, mut is_text, mut is_quoted) = (String::new(), 0, false, false);
        loop {
            match letters.next() {
                Some('"') => (is_quoted, is_text) = (!is_quoted, true),
                Some('\\') => {
                    item.push(letters.next().ok_or_else(wrong)?);
                    is_text = true;
                }
                Some(',') if !is_quoted => {
                    // Something must follow it.
                    letters.peek().ok_or_else(wrong)?;
                    break;
                }
                Some('{' | '}') if !is_quoted => return Err(wrong()),
                Some(space) if !is_quoted && space.is_ascii_whitespace() => {
                    if !item.is_empty() {
                        item.push(space);
                    }
                    continue;
                }
                Some(letter) => item.push(letter),
                None if is_quoted => return Err(wrong()),
                None => break,
            }
            end = item.len();
        }
        item.truncate(end);
        if item.is_empty() && !is_text {
            return Err(wrong());
        }
        items.push((is_text || !item.eq_ignore_ascii_case("null")).then_some(item));
    }
    Ok(items)
}

/// Items of an array of at most one dimension in binary; `None` when it is none.
fn binary_items(bytes: &[u8]) -> Option<Vec<Option<&[u8]>>> {
    fn number(bytes: &mut &[u8]) -> Option<i32> {
        let (number, rest) = bytes.split_first_chunk::<4>()?;
        *bytes = rest;
        Some(i32::from_be_bytes(*number))
    }
    let mut rest = bytes;
    let dimensions = number(&mut rest)?;
    let (_has_nulls, _element) = (number(&mut rest)?, number(&mut rest)?);
    if dimensions == 0 {
        return Some(Vec::new());
    }
    let (length, _first) = (number(&mut rest)?, number(&mut rest)?);
    if dimensions != 1 {
        return None;
    }
    let mut items = Vec::new();
    for _ in 0..length {
        let size = number(&mut rest)?;
        if size < 0 {
            items.push(None);
            continue;
        }
        let (item, behind) = rest.split_at_checked(usize::try_from(size).ok()?)?;
        rest = behind;
        items.push(Some(item));
    }
    rest.is_empty().then_some(items)
}

fn wrong_bytes(wire: &Type) -> Problem {
    Problem::new("22P03", format!("incorrect binary data format for a parameter of type {}", wire.name()))
}

fn unsupported(wire: &Type) -> Problem {
    Problem::unsupported(format!("parameters of type {} are not supported: send text and cast it", wire.name()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(hex: &str, wire: &Type) -> Result<ScalarValue, Problem> {
        value(Some(&unhex(hex).unwrap()), FieldFormat::Binary, wire, "UTC")
    }

    fn typed(text: &str, wire: &Type) -> Result<ScalarValue, Problem> {
        value(Some(text.as_bytes()), FieldFormat::Text, wire, "UTC")
    }

    #[test]
    fn a_value_is_the_same_as_text_and_in_binary() {
        for (wire, text, hex) in [
            (Type::BOOL, "t", "01"),
            (Type::INT8, "7", "0000000000000007"),
            (Type::FLOAT8, "0.1", "3fb999999999999a"),
            (Type::NUMERIC, "-1.50", "000200004000000200011388"),
            (Type::DATE, "1969-12-31", "ffffd532"),
            (Type::TIMESTAMP, "2024-02-29 12:34:56.789", "0002b58341728608"),
            (Type::TIMESTAMPTZ, "2024-07-01 14:00:00+02:00", "0002bf2d1af33000"),
            (Type::BYTEA, "\\x00ff10", "00ff10"),
            (Type::TEXT, "ab", "6162"),
            (
                Type::INT4_ARRAY,
                "{1,NULL,3}",
                "00000001000000010000001700000003000000010000000400000001ffffffff0000000400000003",
            ),
        ] {
            assert_eq!(typed(text, &wire).unwrap(), sent(hex, &wire).unwrap(), "{wire} {text}");
        }
    }

    #[test]
    fn an_offset_means_nothing_to_a_time_without_a_zone() {
        for (wire, text, offset) in [
            (Type::DATE, "2026-01-31", " +01"),
            (Type::TIMESTAMP, "2026-01-31 12:30:00.5", "-05:30"),
            (Type::TIME, "12:30:00", "+01"),
        ] {
            assert_eq!(typed(&format!("{text}{offset}"), &wire).unwrap(), typed(text, &wire).unwrap(), "{text}");
        }
    }

    #[test]
    fn items_of_an_array_may_be_quoted_empty_and_null() {
        let expected = [Some("a b"), Some("d\"e"), None, Some("NULL"), Some("")];
        assert_eq!(
            items("{\"a b\",\"d\\\"e\",NULL,\"NULL\",\"\"}").unwrap(),
            expected.map(|item| item.map(str::to_owned))
        );
        assert!(items("{}").unwrap().is_empty());
        for wrong in ["1,2", "{1", "{1,}", "{{1}}", "{\"a}"] {
            assert_eq!(items(wrong).unwrap_err().state, "22P02", "{wrong}");
        }
    }

    #[test]
    fn wrong_values_are_refused_by_name() {
        assert_eq!(typed("a", &Type::INT4).unwrap_err().message, "invalid input syntax for type int4: \"a\"");
        assert_eq!(sent("00", &Type::INT4).unwrap_err().state, "22P03");
        assert_eq!(typed("(1,2)", &Type::POINT).unwrap_err().state, "0A000");
        // A length that the bytes do not have.
        assert_eq!(sent("0000000100000000000000177fffffff00000001", &Type::INT4_ARRAY).unwrap_err().state, "22P03");
    }

    #[test]
    fn a_value_becomes_what_the_statement_compares_it_with() {
        assert_eq!(fit(ScalarValue::from("5"), Some(&DataType::Int64), "UTC").unwrap(), ScalarValue::Int64(Some(5)));
        assert_eq!(fit(ScalarValue::from("x"), Some(&DataType::Int64), "UTC").unwrap_err().state, "22P02");
        let half = typed("1.5", &Type::NUMERIC).unwrap();
        assert_eq!(fit(half.clone(), Some(&DataType::Int64), "UTC").unwrap(), half);
        assert_eq!(fit(half, Some(&DataType::Float64), "UTC").unwrap(), ScalarValue::Float64(Some(1.5)));
    }

    #[test]
    fn spaces_around_an_item_are_no_part_of_it() {
        let expected = [Some("a"), Some(" b "), Some("c d"), None, Some("NULL"), Some("e ")];
        let found = items(r#"{"a", " b " , c d , null ,\NULL,e\ }"#).unwrap();
        assert_eq!(found, expected.map(|item| item.map(str::to_owned)));
        assert!(items("{ }").unwrap().is_empty());
        assert!(items("{a, ,b}").is_err());
    }

    #[test]
    fn a_value_may_be_written_in_the_other_ways_of_postgresql() {
        for (wire, text, same) in [
            (Type::NUMERIC, "1.5E-7", "0.00000015"),
            (Type::NUMERIC, "-1.5e+3", "-1500"),
            (Type::NUMERIC, "0E-8", "0.00000000"),
            (Type::BYTEA, r"a\\b\001\377", r"\x615c6201ff"),
            (Type::BYTEA, "", r"\x"),
            (Type::INTERVAL, "-1 days +02:03:04.5", "-1 day 7384.5 seconds"),
            (Type::INTERVAL, "-00:00:01", "-1 second"),
            (Type::INTERVAL, "2:03", "123 minutes"),
        ] {
            assert_eq!(typed(text, &wire).unwrap(), typed(same, &wire).unwrap(), "{text}");
        }
        assert_eq!(typed("-.50", &Type::NUMERIC).unwrap(), ScalarValue::Decimal128(Some(-50), 38, 2));
        for wrong in ["", "e5", "1e", ".-5", "1.2.3", "1e38", "1e-39", "NaN"] {
            assert_eq!(typed(wrong, &Type::NUMERIC).unwrap_err().state, "22P02", "{wrong}");
        }
        assert_eq!(typed(r"a\b", &Type::BYTEA).unwrap_err().state, "22P02");
    }

    #[test]
    fn a_timestamp_keeps_its_time_of_day_and_is_in_the_zone_of_the_session() {
        let nine = typed("2026-01-31 09:00:00", &Type::TIMESTAMP).unwrap();
        assert_eq!(fit(nine.clone(), Some(&DataType::Date32), "UTC").unwrap(), nine);
        let midnight = typed("2026-01-31 00:00:00+00:00", &Type::TIMESTAMPTZ).unwrap();
        assert_eq!(fit(nine, Some(&midnight.data_type()), "+09:00").unwrap(), midnight);
    }

    #[test]
    fn a_moment_beside_a_timestamp_without_a_zone_is_on_the_clock_of_the_session() {
        for (zone, moment, clock) in [
            ("UTC", "2026-01-31 00:00:00+00:00", "2026-01-31 00:00:00"),
            ("-05:30", "2026-01-31 00:00:00+00:00", "2026-01-30 18:30:00"),
            ("Europe/Berlin", "2026-01-31 00:00:00+00:00", "2026-01-31 01:00:00"),
            ("Europe/Berlin", "2026-07-31 00:00:00+00:00", "2026-07-31 02:00:00"),
        ] {
            let (moment, clock) = (typed(moment, &Type::TIMESTAMPTZ).unwrap(), typed(clock, &Type::TIMESTAMP).unwrap());
            assert_eq!(fit(moment, Some(&clock.data_type()), zone).unwrap(), clock, "{zone}");
        }
    }
}
