//! Dates and times as Spark casts them from texts. Pure.

use chrono::NaiveDate;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};

/// Digits of a second's fraction that are kept.
const FRACTION_DIGITS: usize = 6;

/// How long `2026-01-05` is.
const PLAIN_DAY: usize = 10;
/// How long `08:30:00` is.
const PLAIN_TIME: usize = 8;

/// The day that a text says: `2026`, `2026-1`, `2026-1-5`, or the last one with a time after it.
pub(super) fn date(text: &str) -> Option<i32> {
    if let Some(day) = plain_day(text.as_bytes()) {
        return Some(day);
    }
    let (day, rest) = day(text.trim())?;
    (rest.is_empty() || rest.starts_with([' ', 'T'])).then_some(day)
}

/// The moment that a text says, in `zone` where it names none.
pub(super) fn instant(text: &str, zone: &Zone) -> Option<i64> {
    let Some((local, own)) = local(text) else {
        let (start, seconds) = split_offset_seconds(text)?;
        let (local, own) = local(start)?;
        return Some(own?.instant(local) - seconds * MICROS_PER_SECOND);
    };
    Some(own.as_ref().unwrap_or(zone).instant(local))
}

/// What a clock shows by the text, whatever zone that names.
pub(super) fn wall_clock(text: &str) -> Option<i64> {
    Some(local(text).or_else(|| local(split_offset_seconds(text)?.0))?.0)
}

/// A text that ends as `+05:21:10` without the seconds of its offset, and these with their sign. Offsets had seconds before there
/// were standard times, but a [`Zone`] of a fixed offset has none.
fn split_offset_seconds(text: &str) -> Option<(&str, i64)> {
    let (start, seconds) = text.trim().rsplit_once(':')?;
    let (seconds @ 0..60, "") = number(seconds, 2, 2)? else { return None };
    match start.as_bytes() {
        // No offset is beyond 18 hours.
        [.., b'1', b'8', b':', _, _] if seconds > 0 => None,
        [.., b'+', _, _, b':', _, _] => Some((start, i64::from(seconds))),
        [.., b'-', _, _, b':', _, _] => Some((start, -i64::from(seconds))),
        _ => None,
    }
}

/// Whether a zone follows the hour or the minute, as in `2026-01-05T08:30Z`. Spark reads no such timestamp.
pub fn has_zone_without_seconds(text: &str) -> bool {
    // Nearly all strings have their seconds here.
    if let Some([b':', _, _, b':']) = text.as_bytes().get(13..17)
        && text.as_bytes().get(15).is_some_and(u8::is_ascii_digit)
    {
        return false;
    }
    let Some(clock) = day(text.trim()).and_then(|(_, rest)| rest.strip_prefix([' ', 'T'])) else { return false };
    let zone = clock.find(|character: char| !character.is_ascii_digit() && character != ':');
    zone.and_then(|start| clock.get(..start)).is_some_and(|time| time.matches(':').count() < 2)
}

/// Whether a cast reads the text as a date, and as a time.
pub fn is_time(text: &str) -> bool {
    wall_clock(text).is_some()
}

/// `08:30` as `1970-01-01 08:30`. `None` for what is no time of day.
pub(super) fn time_with_date(text: &str) -> Option<String> {
    let text = text.trim();
    let time = text.strip_prefix('T').unwrap_or(text);
    let has_hour = time.bytes().take(3).any(|byte| byte == b':');
    has_hour.then(|| format!("1970-01-01 {time}")).filter(|dated| is_time(dated))
}

/// Microseconds since midnight by `8:30`, `T08:30:00.5` or `8:30:00 PM`.
pub(super) fn time(text: &str) -> Option<i64> {
    const NOON: i64 = MICROS_PER_DAY / 2;
    let text = text.trim();
    let (time, rest) = any_time(text.strip_prefix('T').or_else(|| text.contains(':').then_some(text))?)?;
    let is_on_dial = (1..=12).contains(&(time / (NOON / 12)));
    match rest.trim_start().to_ascii_uppercase().as_str() {
        "" => Some(time),
        "AM" if is_on_dial => Some(time % NOON),
        "PM" if is_on_dial => Some(time % NOON + NOON),
        _ => None,
    }
}

/// What a clock shows by a text such as `2026-01-05 8:30:00.5`, and the zone that it names.
pub(super) fn local(text: &str) -> Option<(i64, Option<Zone>)> {
    let (day, rest) = day(text.trim())?;
    let midnight = i64::from(day) * MICROS_PER_DAY;
    if rest.is_empty() {
        return Some((midnight, None));
    }
    let clock = rest.strip_prefix([' ', 'T'])?;
    let (time, rest) = plain_time(clock).or_else(|| any_time(clock))?;
    let zone = match rest.trim() {
        "" => None,
        name => Some(Zone::find(name)?),
    };
    Some((midnight + time, zone))
}

/// The day that a text begins with, and what follows.
fn day(text: &str) -> Option<(i32, &str)> {
    if let Some((start, rest)) = text.split_at_checked(PLAIN_DAY)
        && let Some(day) = plain_day(start.as_bytes())
    {
        return Some((day, rest));
    }
    any_day(text)
}

/// The same in all its forms.
fn any_day(text: &str) -> Option<(i32, &str)> {
    let is_negative = text.starts_with('-');
    let (year, mut rest) = number(text.strip_prefix(['+', '-']).unwrap_or(text), 4, 7)?;
    let mut parts = [1, 1];
    for part in &mut parts {
        // Only a whole day has a time after it.
        if rest.is_empty() {
            break;
        }
        (*part, rest) = number(rest.strip_prefix('-')?, 1, 2)?;
    }
    let year = i32::try_from(year).ok()?;
    let [month, day] = parts;
    let date = NaiveDate::from_ymd_opt(if is_negative { -year } else { year }, month, day)?;
    Some((date.to_epoch_days(), rest))
}

/// `2026-01-05`, as nearly all days are written: files have many of them, so it is read without a look at other forms.
pub(super) fn plain_day(text: &[u8]) -> Option<i32> {
    let &[a, b, c, d, b'-', e, f, b'-', g, h] = text else { return None };
    let [century, year, month, day] = pairs([a, b, c, d, e, f, g, h])?;
    let year = i32::from(century) * 100 + i32::from(year);
    NaiveDate::from_ymd_opt(year, u32::from(month), u32::from(day)).map(|date| date.to_epoch_days())
}

/// The four numbers of two digits each, which are looked at all at once. `None` where one is no digit.
fn pairs(digits: [u8; 8]) -> Option<[u8; 4]> {
    let digits = u64::from_le_bytes(digits) ^ u64::from_le_bytes([b'0'; 8]);
    // What is above 9 has one of its high bits set, or gets it by another 6.
    let above = digits | digits.wrapping_add(u64::from_le_bytes([6; 8]));
    if above & u64::from_le_bytes([0xF0; 8]) != 0 {
        return None;
    }
    let [first, _, second, _, third, _, fourth, _] = (digits * 10 + (digits >> 8)).to_le_bytes();
    Some([first, second, third, fourth])
}

/// Microseconds since midnight by `08:30:00` or `08:30:00.123456`, as nearly all times are written, and what follows.
fn plain_time(text: &str) -> Option<(i64, &str)> {
    let (start, rest) = text.split_at_checked(PLAIN_TIME)?;
    let &[a, b, b':', c, d, b':', e, f] = start.as_bytes() else { return None };
    let [hour, minute, second, _] = pairs([a, b, c, d, e, f, b'0', b'0'])?;
    let (micros, rest) = rest.strip_prefix('.').map_or(Some((0, rest)), fraction)?;
    let time = since_midnight([hour, minute, second].map(u32::from), micros)?;
    Some((time, rest))
}

/// The same by `8`, `8:30`, `8:30:00` or `8:30:00.123456`.
fn any_time(text: &str) -> Option<(i64, &str)> {
    let (hour, mut rest) = number(text, 1, 2)?;
    let mut parts = [0, 0];
    let mut micros = 0;
    for (at, part) in parts.iter_mut().enumerate() {
        let Some(after) = rest.strip_prefix(':') else { break };
        (*part, rest) = number(after, 1, 2)?;
        if let (1, Some(after)) = (at, rest.strip_prefix('.')) {
            (micros, rest) = fraction(after)?;
        }
    }
    let [minute, second] = parts;
    since_midnight([hour, minute, second], micros).map(|time| (time, rest))
}

/// `None` for a time that no clock shows.
fn since_midnight([hour, minute, second]: [u32; 3], micros: u32) -> Option<i64> {
    let is_time = hour < 24 && minute < 60 && second < 60;
    is_time.then(|| i64::from(hour * 3600 + minute * 60 + second) * MICROS_PER_SECOND + i64::from(micros))
}

/// Microseconds by the digits after a point; those that are less are dropped.
pub(super) fn fraction(text: &str) -> Option<(u32, &str)> {
    let length = text.bytes().take_while(u8::is_ascii_digit).count();
    let (digits, rest) = text.split_at_checked(length)?;
    let kept = digits.get(..length.min(FRACTION_DIGITS))?;
    if kept.is_empty() {
        return Some((0, rest));
    }
    let missing = u32::try_from(FRACTION_DIGITS - kept.len()).ok()?;
    Some((kept.parse::<u32>().ok()? * 10_u32.pow(missing), rest))
}

/// A number of so many digits at the start of a text, and what follows.
pub(super) fn number(text: &str, least: usize, most: usize) -> Option<(u32, &str)> {
    let length = text.bytes().take(most).take_while(u8::is_ascii_digit).count();
    if length < least {
        return None;
    }
    let (digits, rest) = text.split_at_checked(length)?;
    Some((digits.parse().ok()?, rest))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// What [`date`] gives without a quick look.
    fn any_date(text: &str) -> Option<i32> {
        let (day, rest) = any_day(text.trim())?;
        (rest.is_empty() || rest.starts_with([' ', 'T'])).then_some(day)
    }

    #[test]
    fn days_and_times_are_read_in_all_forms() {
        for (text, day) in [
            ("1970-01-01", Some(0)),
            ("2024-02-29", Some(19_782)),
            ("0000-01-01", Some(-719_528)),
            ("9999-12-31", Some(2_932_896)),
            (" 2026-1-5 ", Some(20_458)),
            ("2026-01-05T10", Some(20_458)),
            ("2026", Some(20_454)),
            ("-0001-01-01", Some(-719_893)),
            ("2026-02-30", None),
            ("2026-00-10", None),
            ("2026-01-0:", None),
            ("2026/01/05", None),
            ("20260105", None),
            ("", None),
        ] {
            assert_eq!(date(text), day, "{text}");
            assert_eq!(any_date(text), day, "{text}");
        }
        for (text, micros) in [
            ("1970-01-01 00:00:01.5", Some(1_500_000)),
            ("1970-01-01T23:59:59.1234567Z", Some(86_399_123_456)),
            ("1970-01-01 1:2", Some(3_720_000_000)),
            ("1970-01-01 01:00:00+01:00", Some(0)),
            ("1970-01-01T05:21:10.000+05:21:10", Some(0)),
            ("1970-01-01T18:00:01+18:00:01", None),
            ("1970-01-01T00:00:00-00:00:28", Some(28_000_000)),
            ("1970-01-01T00:00:00+01:00:60", None),
            ("1970-01-01 00:00:00:00", None),
            ("1970-01-01 24:00:00", None),
            ("1970-01-01 00:00:60", None),
            ("1970-01-01 00:00:000", None),
        ] {
            assert_eq!(instant(text, &Zone::UTC), micros, "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, rng_seed: RngSeed::Fixed(16), ..ProptestConfig::default() })]

        #[test]
        fn a_quick_look_finds_what_a_thorough_one_does(
            day in "[ +-]?[0-9/:]{4}-[0-9:]{1,2}-[0-9/]{1,2}[ T0]?",
            time in "[0-2]?[0-9]:[0-6]?[0-9/](:[0-6]?[0-9:](\\.[0-9]{0,8})?)?[ Z0]?",
            odd in "\\PC{0,12}",
        ) {
            for text in [&day, &odd] {
                prop_assert_eq!(date(text), any_date(text), "{}", text);
            }
            for text in [&time, &odd] {
                prop_assert_eq!(plain_time(text).or_else(|| any_time(text)), any_time(text), "{}", text);
            }
        }
    }
}
