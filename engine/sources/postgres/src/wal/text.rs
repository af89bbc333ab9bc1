//! Values as the log has them, which is the text that `psql` shows, in the binary form of COPY. Pure.
//!
//! So a row that was changed is read by the same code as one that was copied, and becomes the same row.

use lake_kernels::calendar::days_from_civil;
use lake_pg_values::binary::{EPOCH_DAYS, JSONB_VERSION, NULL_LENGTH, numeric, write_array_header};
use uuid::Uuid;

use crate::types::Wire;

const DAY_MICROS: i64 = 86_400_000_000;

/// The value in its binary form; `None` when the text is none of this type. `separator` stands between elements of arrays.
pub(super) fn binary(wire: &Wire, text: &[u8], separator: u8) -> Option<Vec<u8>> {
    // Text of any kind is taken as it is; whether it is UTF-8 is found out with all others of its column.
    if matches!(wire, Wire::Text) {
        return Some(text.to_vec());
    }
    let text = std::str::from_utf8(text).ok()?;
    Some(match wire {
        Wire::Bool => vec![u8::from(match text {
            "t" => true,
            "f" => false,
            _ => return None,
        })],
        Wire::Int2 => text.parse::<i16>().ok()?.to_be_bytes().to_vec(),
        Wire::Int4 => text.parse::<i32>().ok()?.to_be_bytes().to_vec(),
        Wire::Int8 => text.parse::<i64>().ok()?.to_be_bytes().to_vec(),
        Wire::Oid => text.parse::<u32>().ok()?.to_be_bytes().to_vec(),
        Wire::Float4 => text.parse::<f32>().ok()?.to_be_bytes().to_vec(),
        Wire::Float8 => text.parse::<f64>().ok()?.to_be_bytes().to_vec(),
        Wire::Numeric { .. } => numeric(text)?,
        Wire::Date => date(text)?.to_be_bytes().to_vec(),
        Wire::Timestamp | Wire::TimestampTz => timestamp(text)?.to_be_bytes().to_vec(),
        Wire::Time => time(text)?.to_be_bytes().to_vec(),
        Wire::Uuid => Uuid::try_parse(text).ok()?.as_bytes().to_vec(),
        Wire::Text => text.as_bytes().to_vec(),
        Wire::Jsonb => [&[JSONB_VERSION], text.as_bytes()].concat(),
        Wire::Bytea => bytes(text)?,
        Wire::List(element) => list(element, text, separator)?,
    })
}

fn numeric(text: &str) -> Option<Vec<u8>> {
    let mut binary = Vec::new();
    numeric::write(text, &mut binary).ok().map(|()| binary)
}

/// Days since 2000.
fn date(text: &str) -> Option<i32> {
    match text {
        "infinity" => Some(i32::MAX),
        "-infinity" => Some(i32::MIN),
        _ => {
            let (text, is_before_christ) = era(text);
            i32::try_from(days(text, is_before_christ)?).ok()
        }
    }
}

/// Microseconds since 2000. Sessions have the time zone UTC.
fn timestamp(text: &str) -> Option<i64> {
    match text {
        "infinity" => return Some(i64::MAX),
        "-infinity" => return Some(i64::MIN),
        _ => {}
    }
    let (text, is_before_christ) = era(text);
    let (day, clock) = text.split_once(' ')?;
    let clock = clock.strip_suffix("+00").unwrap_or(clock);
    days(day, is_before_christ)?.checked_mul(DAY_MICROS)?.checked_add(time(clock)?)
}

fn era(text: &str) -> (&str, bool) {
    text.strip_suffix(" BC").map_or((text, false), |text| (text, true))
}

/// Days since 2000 of `2026-01-02`, in the calendar of today at all times.
fn days(text: &str, is_before_christ: bool) -> Option<i64> {
    let mut parts = text.splitn(3, '-').map(|part| part.parse::<i64>().ok());
    let (year, month, day) = (parts.next()??, parts.next()??, parts.next()??);
    if !(1..=12).contains(&month) || !(1..=31).contains(&day) {
        return None;
    }
    // There is no year 0: 1 BC is the one before 1.
    let year = if is_before_christ { 1 - year } else { year };
    Some(days_from_civil(year, month, day) - i64::from(EPOCH_DAYS))
}

/// Microseconds of `03:04:05.123456`.
fn time(text: &str) -> Option<i64> {
    let (clock, fraction) = text.split_once('.').unwrap_or((text, ""));
    let mut parts = clock.splitn(3, ':').map(|part| part.parse::<i64>().ok());
    let (hours, minutes, seconds) = (parts.next()??, parts.next()??, parts.next()??);
    if fraction.len() > 6 || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let micros: i64 = format!("{fraction:0<6}").parse().ok()?;
    Some(((hours * 60 + minutes) * 60 + seconds) * 1_000_000 + micros)
}

/// `\x00ff`
fn bytes(text: &str) -> Option<Vec<u8>> {
    let digits = text.strip_prefix("\\x")?.as_bytes();
    let digit = |digit: &u8| char::from(*digit).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let byte = |pair: &[u8]| match pair {
        [high, low] => Some((digit(high)? << 4) | digit(low)?),
        _ => None,
    };
    digits.chunks(2).map(byte).collect()
}

/// `{1,NULL,"a \"b\""}`, which may have its bounds before it: `[0:1]={1,2}`.
fn list(element: &Wire, text: &str, separator: u8) -> Option<Vec<u8>> {
    let text = if text.starts_with('[') { text.split_once('=')?.1 } else { text };
    let dimensions = text.bytes().take_while(|byte| *byte == b'{').count();
    let inner = text.strip_prefix('{')?.strip_suffix('}')?;
    let elements = if inner.is_empty() || dimensions > 1 { Vec::new() } else { elements(inner.as_bytes(), separator)? };
    // The decoder reads neither the flags nor the type, and refuses several dimensions by their number.
    let lengths = if dimensions > 1 { vec![1; dimensions] } else { vec![elements.len()] };
    let mut binary = Vec::new();
    write_array_header(&lengths, false, 0, &mut binary)?;
    for text in elements {
        let value = match text {
            Some(text) => Some(self::binary(element, &text, separator)?),
            None => None,
        };
        push_field(&mut binary, value.as_deref())?;
    }
    Some(binary)
}

/// The texts between separators; `None` for NULL.
fn elements(text: &[u8], separator: u8) -> Option<Vec<Option<Vec<u8>>>> {
    let mut found = Vec::new();
    let (mut element, mut is_quoted, mut was_quoted) = (Vec::new(), false, false);
    let mut bytes = text.iter().copied();
    loop {
        let byte = bytes.next();
        match byte {
            Some(b'"') => {
                is_quoted = !is_quoted;
                was_quoted = true;
            }
            Some(b'\\') => element.push(bytes.next()?),
            Some(byte) if is_quoted || byte != separator => element.push(byte),
            None if is_quoted => return None,
            // The separator, or the end.
            Some(_) | None => {
                let text = std::mem::take(&mut element);
                found.push((was_quoted || text != b"NULL").then_some(text));
                was_quoted = false;
                if byte.is_none() {
                    return Some(found);
                }
            }
        }
    }
}

/// A binary array of texts; no value when there are none.
pub(super) fn texts(texts: &[&str]) -> Option<Option<Vec<u8>>> {
    if texts.is_empty() {
        return Some(None);
    }
    let mut array = Vec::new();
    write_array_header(&[texts.len()], false, 0, &mut array)?;
    for text in texts {
        push_field(&mut array, Some(text.as_bytes()))?;
    }
    Some(Some(array))
}

/// Adds a value with its length before it, as rows and arrays have it; `None` when it is too long for that.
pub(super) fn push_field(bytes: &mut Vec<u8>, value: Option<&[u8]>) -> Option<()> {
    let length = value.map_or(Some(NULL_LENGTH), |value| i32::try_from(value.len()).ok())?;
    bytes.extend(length.to_be_bytes());
    bytes.extend(value.unwrap_or_default());
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbers(bytes: &[u8]) -> Vec<i16> {
        bytes.chunks(2).map(|pair| i16::from_be_bytes(pair.try_into().unwrap())).collect()
    }

    #[test]
    fn numerics_are_groups_of_four_digits_around_the_point() {
        for (text, expected) in [
            ("0", &[0, 0, 0, 0][..]),
            ("0.00", &[0, 0, 0, 2]),
            ("12.34", &[2, 0, 0, 2, 12, 3400]),
            ("-123456.7800", &[3, 1, 0x4000, 4, 12, 3456, 7800]),
            ("100000000", &[1, 2, 0, 0, 1]),
            ("0.00000001", &[1, -2, 0, 8, 1]),
            ("0.5", &[1, -1, 0, 1, 5000]),
        ] {
            assert_eq!(numbers(&numeric(text).unwrap()), expected, "{text}");
        }
        assert_eq!((numeric("1e5"), numeric(""), numeric("1.x")), (None, None, None));
    }

    #[test]
    fn dates_and_times_count_from_2000() {
        for (text, days) in [
            ("2000-01-01", 0),
            ("1970-01-01", -10_957),
            ("2000-03-01", 60),
            ("2001-01-01", 366),
            ("1999-12-31", -1),
            ("0001-01-01", -730_119),
            ("0001-12-31 BC", -730_120),
            ("infinity", i32::MAX),
        ] {
            assert_eq!(date(text), Some(days), "{text}");
        }
        assert_eq!(timestamp("2000-01-02 03:04:05.12+00"), Some(DAY_MICROS + 11_045_120_000));
        assert_eq!(timestamp("1999-12-31 23:59:59.999999"), Some(-1));
        assert_eq!((time("24:00:00"), time("1:2"), date("2000-13-01")), (Some(DAY_MICROS), None, None));
    }

    #[test]
    fn elements_of_arrays_may_be_quoted_or_null() {
        let texts = |text: &str| {
            elements(text.as_bytes(), b',').map(|found| {
                found.into_iter().map(|text| text.map(|text| String::from_utf8(text).unwrap())).collect::<Vec<_>>()
            })
        };
        let some = |text: &str| Some(text.to_owned());
        let found = texts(r#"a,NULL,"NULL","x,\"y\\","""#).unwrap();
        assert_eq!(found, [some("a"), None, some("NULL"), some("x,\"y\\"), some("")]);
        assert_eq!(texts("\"a"), None);
        let ints = list(&Wire::Int2, "[0:1]={7,NULL}", b',').unwrap();
        let expected = [[0, 1, 0, 0, 0, 0, 0, 2, 0, 1].as_slice(), &[0, 2, 7, -1, -1]].concat();
        assert_eq!(numbers(&ints), expected);
    }

    #[test]
    fn bytes_are_hexadecimal_and_other_texts_are_refused() {
        assert_eq!(bytes("\\x00fF"), Some(vec![0, 255]));
        assert_eq!((bytes("\\x0"), bytes("00")), (None, None));
        for wire in [Wire::Bool, Wire::Int4, Wire::Uuid, Wire::Date, Wire::List(Box::new(Wire::Int4))] {
            assert_eq!(binary(&wire, b"?", b','), None, "{wire:?}");
        }
    }
}
