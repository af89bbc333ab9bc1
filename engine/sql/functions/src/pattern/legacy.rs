//! Patterns as Java's `SimpleDateFormat` reads them, which Spark takes with `timeParserPolicy = LEGACY`. Pure.
//!
//! A number has any count of digits, a name is short or long, `S` counts milliseconds, and text behind the time is ignored. A
//! pattern has the policy in a prefix, so that the choice travels in the plan.

use chrono::{Datelike as _, Days, NaiveDate};
use lake_job::pattern_syntax::{Item, read_items};

use super::{Field, ParsedZone, Part, Reading, offset, read_part};
use crate::written::number;
use crate::zone_names;

/// Stands before and behind the date in the prefix.
const MARK: char = '\u{1}';
/// A year of two digits is at most so many years ago.
const YEARS_BACK: i32 = 80;
const MAX_DIGITS: usize = 9;

/// The values of `spark.sql.legacy.timeParserPolicy` other than `CORRECTED`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeParserPolicy {
    /// `today` decides the century of years with two digits.
    Legacy { today: NaiveDate },
    /// A string that only the legacy parser reads is an error, where it would be NULL.
    Exception,
}

impl TimeParserPolicy {
    pub const SETTING: &str = "spark.sql.legacy.timeParserPolicy";

    pub fn parse(value: &str, today: NaiveDate) -> Option<Self> {
        let policies = [("legacy", Self::Legacy { today }), ("exception", Self::Exception)];
        policies.into_iter().find(|(name, _)| value.trim().eq_ignore_ascii_case(name)).map(|(_, policy)| policy)
    }

    /// What stands before a pattern that follows this policy.
    pub fn prefix(self) -> String {
        match self {
            Self::Legacy { today } => format!("{MARK}{today}{MARK}"),
            Self::Exception => format!("{MARK}{MARK}"),
        }
    }
}

/// The policy of the prefix, if there is one, and the pattern itself.
pub(crate) fn split(pattern: &str) -> (Option<TimeParserPolicy>, &str) {
    match pattern.strip_prefix(MARK).and_then(|rest| rest.split_once(MARK)) {
        Some(("", pattern)) => (Some(TimeParserPolicy::Exception), pattern),
        Some((today, pattern)) => (today.parse().ok().map(|today| TimeParserPolicy::Legacy { today }), pattern),
        None => (None, pattern),
    }
}

pub(super) fn item(letter: char, count: usize) -> Result<Item<Part>, String> {
    Ok(Item::Letters(match letter {
        'S' => Part::Number(Field::Millisecond, count),
        'Y' => Part::Week(WeekField::Year, count),
        'w' => Part::Week(WeekField::OfYear, count),
        'W' => Part::Week(WeekField::OfMonth, count),
        'u' => Part::Week(WeekField::Day, count),
        'F' => Part::Week(WeekField::DayInMonth, count),
        // More letters mean nothing else.
        'a' | 'Z' => return super::item(letter, 1),
        'E' | 'M' | 'L' | 'z' => return super::item(letter, count.min(4)),
        _ => return super::item(letter, count),
    }))
}

/// By the calendar of the United States: a week begins on Sunday, and the first one has the first day of the year or month.
#[derive(Debug, Clone, Copy)]
pub(super) enum WeekField {
    /// The year in which the week ends.
    Year,
    OfYear,
    OfMonth,
    /// From 1 for Monday to 7.
    Day,
    /// 2 for the second Friday of a month.
    DayInMonth,
}

impl WeekField {
    pub(super) fn value(self, date: NaiveDate, letters: usize) -> Option<i64> {
        let days_left = 6 - date.weekday().num_days_from_sunday();
        let saturday = date.checked_add_days(Days::new(days_left.into()))?;
        Some(match self {
            Self::Year if letters == 2 => (saturday.year() % 100).into(),
            Self::Year => saturday.year().into(),
            Self::OfYear => (saturday.ordinal0() / 7 + 1).into(),
            Self::OfMonth => ((date.day0() + days_left) / 7 + 1).into(),
            Self::Day => date.weekday().number_from_monday().into(),
            Self::DayInMonth => (date.day0() / 7 + 1).into(),
        })
    }
}

pub(super) fn read(items: &[Item<Part>], text: &str, today: NaiveDate, mut reading: Reading) -> Option<Reading> {
    read_items(items, text, &mut reading, &read_leniently)?;
    if let Some(digits) = reading.year.filter(|_| reading.lacks_century) {
        let earliest = (today.year() - YEARS_BACK, today.month(), today.day());
        let year = earliest.0 / 100 * 100 + digits;
        let is_too_early = (year, reading.month.unwrap_or(1), reading.day.unwrap_or(1)) <= earliest;
        reading.year = Some(if is_too_early { year + 100 } else { year });
    }
    Some(reading)
}

fn read_leniently<'a>(part: &Part, next: Option<&Item<Part>>, text: &'a str, reading: &mut Reading) -> Option<&'a str> {
    let text = text.trim_start_matches([' ', '\t']);
    match part {
        Part::Number(field, letters) => {
            let is_adjacent = matches!(next, Some(Item::Letters(Part::Number(..))));
            let (value, rest) = number(text, 1, if is_adjacent { *letters } else { MAX_DIGITS })?;
            if *field == Field::Year {
                reading.lacks_century = *letters <= 2 && text.len() - rest.len() == 2;
            }
            // With one letter a year is taken as it is written.
            reading.set(*field, 1, value)?;
            Some(rest)
        }
        Part::MonthName { .. } => read_part(&Part::MonthName { is_short: false }, next, text, reading),
        Part::DayName { .. } => read_part(&Part::DayName { is_short: false }, next, text, reading),
        _ if reading.takes_any_zone => read_part(part, next, text, reading),
        Part::Offset(letter @ ('X' | 'Z'), letters) => read_zone(*letter, *letters, text, reading),
        Part::ZoneName { .. } => read_zone('z', 1, text, reading),
        _ => read_part(part, next, text, reading),
    }
}

fn read_zone<'a>(letter: char, letters: usize, text: &'a str, reading: &mut Reading) -> Option<&'a str> {
    if let Some((seconds, rest)) = offset::read_legacy(letter, letters, text) {
        reading.zone = Some(ParsedZone::Offset(seconds));
        return Some(rest);
    }
    let (name, rest) = text.split_at_checked(text.bytes().take_while(u8::is_ascii_alphabetic).count())?;
    if letter == 'X' || matches!(name, "Z" | "GMT") {
        return None;
    }
    reading.zone = Some(ParsedZone::Named(zone_names::find(name)?));
    Some(rest)
}
