//! Text to typed values, exactly: an integer never wraps, a decimal never passes through a float, a date must exist.
//! One set of rules for reading and for inference, for CSV and for JSON. Pure; never here: arrays, files.

use chrono::NaiveDate;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};

/// What Spark casts: `true`, `t`, `yes`, `y`, `1`, and `false`, `f`, `no`, `n`, `0`, in any case.
pub(super) fn boolean(text: &str) -> Option<bool> {
    match text.as_bytes() {
        b"1" | b"t" | b"T" | b"y" | b"Y" => Some(true),
        b"0" | b"f" | b"F" | b"n" | b"N" => Some(false),
        word if word.eq_ignore_ascii_case(b"true") || word.eq_ignore_ascii_case(b"yes") => Some(true),
        word if word.eq_ignore_ascii_case(b"false") || word.eq_ignore_ascii_case(b"no") => Some(false),
        _ => None,
    }
}

/// A 64-bit integer; `None` for anything else, an overflow included.
pub(super) fn integer(text: &str) -> Option<i64> {
    text.parse().ok()
}

/// As [`integer`], also with a point and zeros: programs write the whole numbers of a column that has NULLs as `17.0`.
pub(super) fn whole(text: &str) -> Option<i64> {
    integer(text).or_else(|| without_zeros(text))
}

#[cold]
fn without_zeros(text: &str) -> Option<i64> {
    let (whole, zeros) = text.split_once('.')?;
    // `1.000` may be a thousand.
    let are_zeros = !zeros.is_empty() && zeros.len() != 3 && zeros.bytes().all(|byte| byte == b'0');
    if are_zeros { integer(whole) } else { None }
}

/// A 64-bit float.
pub(super) fn double(text: &str) -> Option<f64> {
    text.parse().ok()
}

/// A 32-bit float.
pub(super) fn float(text: &str) -> Option<f32> {
    text.parse().ok()
}

/// Days since 1970-01-01 of `YYYY-MM-DD` (month and day may have one digit). Midnight may follow, as many programs write
/// their dates; another time of day would be lost.
pub(super) fn date(text: &str) -> Option<i32> {
    let (days, rest) = leading_date(text.as_bytes())?;
    (rest.is_empty() || is_midnight(text)).then_some(days)
}

#[cold]
fn is_midnight(text: &str) -> bool {
    timestamp_ntz(text).is_some_and(|micros| micros % MICROS_PER_DAY == 0)
}

/// Microseconds since the epoch of an instant; text without a zone is in `zone`.
pub(super) fn timestamp(text: &str, zone: &Zone) -> Option<i64> {
    match leading_timestamp(text.as_bytes()) {
        Some((micros, [] | [b' '])) => return Some(zone.instant(micros)),
        Some((micros, own)) => {
            if let Some(offset) = zone_offset_seconds(own) {
                return micros.checked_sub(offset.checked_mul(MICROS_PER_SECOND)?);
            }
        }
        None => {}
    }
    // Named zones and rarer spellings.
    zone.read(text)
}

/// Microseconds since the epoch of a wall-clock time; text with a zone is not one.
pub(super) fn timestamp_ntz(text: &str) -> Option<i64> {
    let (micros, rest) = leading_timestamp(text.as_bytes())?;
    rest.is_empty().then_some(micros)
}

/// Whether inference may take it for a date: exactly `YYYY-MM-DD`.
pub(super) fn looks_like_date(text: &str) -> bool {
    text.len() == 10 && date(text).is_some()
}

/// Whether inference may take it for an instant: a date and a time of day, with or without a zone.
pub(super) fn looks_like_timestamp(text: &str) -> bool {
    text.len() >= 16 && leading_timestamp(text.as_bytes()).is_some_and(|(_, zone)| zone_offset_seconds(zone).is_some())
}

/// Whether inference may take it for a double: a number with digits (not `nan` or `infinity`, which may be words).
pub(super) fn looks_like_double(text: &str) -> bool {
    text.bytes().any(|byte| byte.is_ascii_digit())
        && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'-' | b'+' | b'e' | b'E'))
        && double(text).is_some_and(f64::is_finite)
}

/// Whether inference may take it for a boolean: `true` or `false` only, because `1` and `t` are more often data.
pub(super) fn looks_like_boolean(text: &str) -> bool {
    text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false")
}

fn leading_date(text: &[u8]) -> Option<(i32, &[u8])> {
    let (year, rest) = number(text, 4, 4)?;
    let (month, rest) = number(rest.strip_prefix(b"-")?, 1, 2)?;
    let (day, rest) = number(rest.strip_prefix(b"-")?, 1, 2)?;
    let date = NaiveDate::from_ymd_opt(i32::try_from(year).ok()?, month, day)?;
    Some((date.to_epoch_days(), rest))
}

/// Microseconds of date and time as if in UTC, and what follows them.
fn leading_timestamp(text: &[u8]) -> Option<(i64, &[u8])> {
    let (days, rest) = leading_date(text)?;
    let midnight = i64::from(days) * MICROS_PER_DAY;
    let [b'T' | b't' | b' ', rest @ ..] = rest else {
        return Some((midnight, rest));
    };
    let (hour, rest) = number(rest, 1, 2)?;
    let (minute, rest) = number(rest.strip_prefix(b":")?, 2, 2)?;
    let (second, mut rest) = match rest.strip_prefix(b":") {
        Some(rest) => number(rest, 2, 2)?,
        None => (0, rest),
    };
    if hour > 23 || minute > 59 || second > 59 {
        return None;
    }
    let mut micros = 0;
    if let [b'.' | b',', digits @ ..] = rest {
        let length = digits.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let (fraction, after) = digits.split_at_checked(length).filter(|_| length > 0)?;
        // Spark keeps microseconds and cuts the rest.
        micros = (0..6).fold(0, |value, at| value * 10 + i64::from(fraction.get(at).map_or(0, |digit| digit - b'0')));
        rest = after;
    }
    let seconds = i64::from(hour * 3600 + minute * 60 + second);
    Some((midnight + seconds * MICROS_PER_SECOND + micros, rest))
}

fn zone_offset_seconds(zone: &[u8]) -> Option<i64> {
    let zone = zone.strip_prefix(b" ").unwrap_or(zone);
    let (sign, rest) = match zone {
        [] | b"Z" | b"z" | b"UTC" | b"utc" => return Some(0),
        [b'+', rest @ ..] => (1, rest),
        [b'-', rest @ ..] => (-1, rest),
        _ => return None,
    };
    let (hours, rest) = number(rest, 2, 2)?;
    let rest = rest.strip_prefix(b":").unwrap_or(rest);
    let (minutes, rest) = if rest.is_empty() { (0, rest) } else { number(rest, 2, 2)? };
    (rest.is_empty() && hours <= 18 && minutes <= 59).then_some(sign * i64::from(hours * 3600 + minutes * 60))
}

/// A number of `least` to `most` digits at the start, and what follows it.
fn number(text: &[u8], least: usize, most: usize) -> Option<(u32, &[u8])> {
    let length = text.iter().take(most).take_while(|byte| byte.is_ascii_digit()).count();
    let (digits, rest) = text.split_at_checked(length).filter(|_| length >= least)?;
    Some((digits.iter().fold(0, |value, digit| value * 10 + u32::from(digit - b'0')), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_exist_and_are_counted_from_1970() {
        for days in [-719_528, -1, 0, 59, 11_016, 19_782, 2_932_896] {
            let day = chrono::NaiveDate::from_ymd_opt(1970, 1, 1).unwrap() + chrono::Duration::days(days);
            assert_eq!(date(&day.format("%Y-%m-%d").to_string()).map(i64::from), Some(days));
        }
        for text in ["2024-2-9", "2024-02-09 00:00:00.000", "2024-02-09T00:00"] {
            assert_eq!(date(text), date("2024-02-09"), "{text}");
        }
        assert_eq!(["2024-02-09 00:00:01", "2024-02-09 00:00:00+01"].map(date), [None, None]);
        for wrong in ["2023-02-29", "2024-13-01", "2024-00-01", "24-01-01", "2024-01-01 ", "2024/01/01", "20240101"] {
            assert_eq!(date(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn timestamps_know_their_zone() {
        let noon = 1_704_110_400_000_000;
        for text in
            ["2024-01-01 12:00:00", "2024-01-01T12:00Z", "2024-01-01T13:00:00+01:00", "2024-01-01T06:30:00.000-0530"]
        {
            assert_eq!(timestamp(text, &Zone::UTC), Some(noon), "{text}");
        }
        assert_eq!(timestamp("2024-01-01 12:00:00.1234567", &Zone::UTC), Some(noon + 123_456));
        assert_eq!(timestamp("2024-01-01", &Zone::UTC), Some(noon - 43_200_000_000));
        let berlin = Zone::named("Europe/Berlin").unwrap();
        for text in ["2024-01-01 13:00:00", "2024-01-01T12:00Z", "2024-01-01 07:00:00 America/New_York"] {
            assert_eq!(timestamp(text, &berlin), Some(noon), "{text}");
        }
        assert_eq!(timestamp_ntz("2024-01-01 12:00:00.5"), Some(noon + 500_000));
        assert_eq!(timestamp_ntz("2024-01-01T12:00:00Z"), None);
        for wrong in ["2024-01-01 24:00:00", "2024-01-01 12:60:00", "2024-01-01 12", "noon", ""] {
            assert_eq!(timestamp(wrong, &Zone::UTC), None, "{wrong}");
        }
    }

    #[test]
    fn integers_never_wrap_and_words_are_no_numbers() {
        assert_eq!(integer("9223372036854775807"), Some(i64::MAX));
        assert_eq!(integer("9223372036854775808"), None);
        assert_eq!(integer("1.0"), None);
        assert_eq!(["17.0", "-3.00", "0.0", "8"].map(whole), [Some(17), Some(-3), Some(0), Some(8)]);
        assert_eq!(["1.000", "1.5", "1.", ".0", "1.0.0", "1e2", "9223372036854775808.0"].map(whole), [None; 7]);
        assert!(!looks_like_double("nan"));
        assert!(!looks_like_double("infinity"));
        assert!(!looks_like_double("e5"));
        assert!(looks_like_double("-1.5e3"));
        assert_eq!(boolean("TRUE"), Some(true));
        assert_eq!(["yes", "N", "on"].map(boolean), [Some(true), Some(false), None]);
    }
}
