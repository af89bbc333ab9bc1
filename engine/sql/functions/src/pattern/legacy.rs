//! Patterns as Java's `SimpleDateFormat` reads them, which Spark takes with `timeParserPolicy = LEGACY`. Pure.
//!
//! A number has any count of digits, a name is short or long, `S` counts milliseconds, and text behind the time is ignored. A
//! pattern has the policy in a prefix, so that the choice travels in the plan.

use chrono::{Datelike as _, NaiveDate};
use lake_job::pattern_syntax::{Item, read_items};

use super::{Field, Part, Reading, read_part};
use crate::written::number;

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
    if letter == 'S' { Ok(Item::Letters(Part::Number(Field::Millisecond, count))) } else { super::item(letter, count) }
}

pub(super) fn read(items: &[Item<Part>], text: &str, today: NaiveDate) -> Option<Reading> {
    let mut reading = Reading::default();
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
        _ => read_part(part, next, text, reading),
    }
}
