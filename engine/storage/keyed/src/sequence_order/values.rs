//! The order of the numbers, dates and times that strings spell. Pure.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveTime};

/// A year is written with two digits or four. chrono's `%Y` would take any number of them.
const MIN_FULL_YEAR: i32 = 1000;
const DATE_FORMATS: [&str; 19] = [
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%Y.%m.%d",
    "%d.%m.%Y",
    "%d/%m/%Y",
    "%m/%d/%Y",
    "%d-%m-%Y",
    "%m-%d-%Y",
    "%d.%m.%y",
    "%d/%m/%y",
    "%m/%d/%y",
    "%d-%B-%Y",
    "%d-%B-%y",
    "%d/%B/%Y",
    "%d %B %Y",
    "%B %d, %Y",
    "%B %d %Y",
    "%Y-%B-%d",
    "%A, %d %B %Y",
];
const TIME_FORMATS: [&str; 4] = ["%I:%M:%S%.f %p", "%I:%M %p", "%H:%M:%S%.f", "%H:%M"];

/// Whether `left` is greater than `right` by a usual reading that fits both. `01/02/2026` has two readings.
pub(super) fn may_be_greater(left: &str, right: &str) -> bool {
    let (left, right) = (left.trim(), right.trim());
    let dates = || {
        let readings = DATE_FORMATS.iter().filter_map(|format| is_greater(left, right, |text| date(text, format)));
        readings.reduce(|one, other| one || other)
    };
    is_greater(left, right, number)
        .or_else(|| is_greater(left, right, |text| text.parse::<DateTime<FixedOffset>>().ok()))
        .or_else(dates)
        .or_else(|| is_greater(left, right, time))
        .unwrap_or_else(|| is_greater_counter(left, right))
}

/// `None` when one of the two cannot be read.
fn is_greater<T: PartialOrd>(left: &str, right: &str, read: impl Fn(&str) -> Option<T>) -> Option<bool> {
    Some(read(left)? > read(right)?)
}

/// Without an exponent, since `12e4` is more often a hexadecimal id.
fn number(text: &str) -> Option<f64> {
    if text.contains(char::is_alphabetic) {
        return None;
    }
    text.replace(',', ".").parse().ok()
}

fn date(text: &str, format: &str) -> Option<(NaiveDate, Option<NaiveTime>)> {
    let (day, rest) = NaiveDate::parse_and_remainder(text, format).ok()?;
    // `1.2.3` is a version.
    let is_date = text.len() >= "01.02.26".len() || text.contains('/');
    let has_whole_year = chrono::Datelike::year(&day) >= MIN_FULL_YEAR && !rest.starts_with(char::is_numeric);
    let rest = rest.trim_start_matches([' ', 'T', ',', ':']);
    (is_date && has_whole_year).then(|| (day, time(rest)))
}

fn time(text: &str) -> Option<NaiveTime> {
    TIME_FORMATS.iter().find_map(|format| NaiveTime::parse_and_remainder(text, format).ok()).map(|(time, _)| time)
}

/// For `v10` and `v9`, or `1.10.0` and `1.9.0`: the same prefix, and then numbers without letters between them.
fn is_greater_counter(left: &str, right: &str) -> bool {
    fn parts(text: &str) -> Option<(&str, Vec<u128>)> {
        let (prefix, rest) = text.split_at_checked(text.find(|letter: char| letter.is_ascii_digit())?)?;
        let numbers = rest.split(|letter: char| letter.is_ascii_punctuation()).map(|part| part.parse().ok());
        Some((prefix, numbers.collect::<Option<_>>()?))
    }
    matches!((parts(left), parts(right)), (Some(left), Some(right)) if left.0 == right.0 && left.1 > right.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_that_sort_against_their_values_are_found() {
        for (low, high) in [
            ("10", "9"),
            ("-1", "-2"),
            ("10,5", "9,5"),
            ("01.12.2026", "30.11.2026"),
            ("01.12.26", "30.11.26"),
            ("01/01/2027", "12/31/2026"),
            ("01/02/2026", "02/01/2026"),
            ("2026-10-1", "2026-9-1"),
            ("01-DEC-26", "01-NOV-26"),
            ("April 1, 2026", "March 1, 2026"),
            ("2026-01-01 10:00", "2026-01-01 9:00"),
            ("2026-01-01 01:00:00 PM", "2026-01-01 11:00:00 AM"),
            ("2026-01-01 12:00:00", "2026-01-01T11:00:00"),
            ("2026-10-25T02:10:00+01:00", "2026-10-25T02:50:00+02:00"),
            ("2026-01-01T10:00:00.5Z", "2026-01-01T10:00:00Z"),
            ("v10", "v9"),
            ("1.10.0", "1.9.0"),
        ] {
            assert!(low < high && may_be_greater(low, high), "{low} {high}");
        }
    }

    #[test]
    fn strings_that_sort_as_their_values_pass() {
        for (low, high) in [
            ("009", "010"),
            ("1.25", "1.5"),
            ("1.2.3", "2.1.0"),
            ("2026-01-31", "2026-02-01"),
            ("2026-01-01", "2026-01-01 00:00:01"),
            ("2026-01-01 10:00:00.25", "2026-01-01 10:00:00.5"),
            ("01.11.2026", "30.11.2026"),
            ("12e9", "13e1"),
            ("00000027:00000758:0003", "00000027:00000ac0:0002"),
            ("a", "b"),
        ] {
            assert!(low < high && !may_be_greater(low, high), "{low} {high}");
        }
    }
}
