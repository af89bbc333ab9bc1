//! Writes a timestamp or an interval by a pattern. Pure.

use super::pattern::{Case, Field, Item, Key, ROMAN_MONTHS};
use crate::calendar::{Civil, HOUR, JULIAN_1970, MINUTE, MONTHS, SECOND, WEEKDAYS, iso_weekday, period, signed_year};
use crate::digits::write_digits;
use crate::error::{Error, Result};
use crate::interval::Interval;
use crate::zone::Zone;

/// What is written. The fields of an interval may be negative, and its hours have no limit.
#[derive(Debug)]
pub(super) struct Subject {
    civil: Civil,
    is_interval: bool,
    /// The zone and the timestamp, of a value that has a zone.
    zoned: Option<(Zone, i64)>,
    offset: i64,
}

impl Subject {
    pub(super) fn from_timestamp(micros: i64, zone: Option<Zone>) -> Self {
        let offset = zone.map_or(0, |zone| zone.offset(micros));
        let zoned = zone.map(|zone| (zone, micros));
        Self { civil: Civil::from_micros(micros, offset), is_interval: false, zoned, offset: offset.into() }
    }

    pub(super) fn from_interval(interval: Interval) -> Self {
        let (months, day, _) = interval.parts();
        let civil = Civil { year: months / 12, month: months % 12, day, time: interval.micros };
        Self { civil, is_interval: true, zoned: None, offset: 0 }
    }

    pub(super) fn format(&self, items: &[Item]) -> Result<String> {
        let mut out = String::with_capacity(items.len() * 3);
        for item in items {
            match item {
                Item::Separator(own) | Item::Literal(own) => out.push(*own),
                Item::Field(field) if self.is_interval && needs_calendar(field.key) => {
                    let message =
                        format!("invalid format specification for an interval value: it has no \"{}\"", field.name);
                    return Err(Error::new("22007", message));
                }
                Item::Field(field) => match self.number(field.key) {
                    Some((number, width)) => write_number(field, number, width, &mut out),
                    None => self.write_text(field, &mut out),
                },
            }
        }
        Ok(out)
    }

    /// The value of a field that is a number, and its least count of digits.
    fn number(&self, key: Key) -> Option<(i64, usize)> {
        let Civil { year, month, day, time } = self.civil;
        let last_digits = |year: i64, digits: u8| {
            let year = if self.is_interval { year } else { signed_year(year).abs() };
            (if digits == 4 { year } else { year % 10_i64.pow(digits.into()) }, usize::from(digits))
        };
        let day_of_year = || if self.is_interval { (year * 12 + month) * 30 + day } else { self.civil.day_of_year() };
        let weekday = || iso_weekday(self.civil.days());
        Some(match key {
            Key::Century => (if self.is_interval { year / 100 } else { period(year, 100) }, 2),
            Key::Year(digits) => last_digits(year, digits),
            Key::YearWithComma => last_digits(year, 4),
            Key::IsoYear(digits) => last_digits(self.civil.iso_week().0, digits),
            Key::Quarter if month != 0 => ((month - 1) / 3 + 1, 1),
            Key::Month => (month, 2),
            Key::WeekOfYear => ((day_of_year() - 1) / 7 + 1, 2),
            Key::WeekOfMonth => ((day - 1) / 7 + 1, 1),
            Key::IsoWeek => (self.civil.iso_week().1, 2),
            Key::Day => (day, 2),
            Key::DayOfYear => (day_of_year(), 3),
            Key::IsoDayOfYear => ((self.civil.iso_week().1 - 1) * 7 + weekday(), 3),
            Key::Weekday => (weekday() % 7 + 1, 1),
            Key::IsoWeekday => (weekday(), 1),
            Key::Julian => (self.civil.days() + JULIAN_1970, 1),
            Key::Hour12 => (if time / HOUR % 12 == 0 { 12 } else { time / HOUR % 12 }, 2),
            Key::Hour24 => (time / HOUR, 2),
            Key::Minute => (time % HOUR / MINUTE, 2),
            Key::Second => (time % MINUTE / SECOND, 2),
            Key::SecondOfDay => (time / SECOND, 1),
            Key::Fraction(digits) => (time % SECOND / 10_i64.pow(6 - u32::from(digits)), digits.into()),
            _ => return None,
        })
    }

    fn write_text(&self, field: &Field, out: &mut String) {
        let Civil { year, month, time, .. } = self.civil;
        let name = |names: &[&'static str], at: i64| {
            usize::try_from(at).ok().and_then(|at| names.get(at).copied()).unwrap_or_default()
        };
        let short = |name: &'static str| name.get(..3).unwrap_or(name);
        let weekday = || name(&WEEKDAYS, iso_weekday(self.civil.days()) % 7);
        let dotted = |plain, dotted| if field.name.contains('.') { dotted } else { plain };
        let name_width: usize = if field.is_translated { 0 } else { 9 };
        let abbreviation;
        let (text, width) = match field.key {
            Key::Era if year <= 0 => (dotted("BC", "B.C."), 0),
            Key::Era => (dotted("AD", "A.D."), 0),
            Key::Meridiem if time / HOUR % 24 >= 12 => (dotted("PM", "P.M."), 0),
            Key::Meridiem => (dotted("AM", "A.M."), 0),
            Key::MonthName => (name(&MONTHS, month - 1), name_width),
            Key::ShortMonthName => (short(name(&MONTHS, month - 1)), 0),
            Key::WeekdayName => (weekday(), name_width),
            Key::ShortWeekdayName => (short(weekday()), 0),
            // The months of a negative interval count back from December.
            Key::RomanMonth if month < 0 || (month == 0 && year < 0) => (name(&ROMAN_MONTHS, month.rem_euclid(12)), 4),
            Key::RomanMonth if month != 0 || year != 0 => (name(&ROMAN_MONTHS, (month + 11) % 12), 4),
            Key::Zone => {
                abbreviation = self.zoned.map(|(zone, micros)| zone.abbreviation(micros)).unwrap_or_default();
                if field.case == Case::Upper {
                    return out.push_str(&abbreviation);
                }
                (abbreviation.as_str(), 0)
            }
            Key::Offset | Key::OffsetHours | Key::OffsetMinutes => return self.write_offset(field, out),
            _ => return,
        };
        write_in_case(text, field.case, out);
        if !field.is_compact {
            out.extend(std::iter::repeat_n(' ', width.saturating_sub(text.len())));
        }
    }

    fn write_offset(&self, field: &Field, out: &mut String) {
        let seconds = self.offset.unsigned_abs();
        if field.key == Key::OffsetMinutes {
            return write_digits(seconds / 60 % 60, 2, out);
        }
        out.push(if self.offset < 0 { '-' } else { '+' });
        write_digits(seconds / 3600, if field.is_compact && field.key == Key::Offset { 1 } else { 2 }, out);
        if field.key == Key::Offset && !seconds.is_multiple_of(3600) {
            out.push(':');
            write_digits(seconds / 60 % 60, 2, out);
        }
    }
}

fn needs_calendar(key: Key) -> bool {
    let is_name =
        matches!(key, Key::Era | Key::MonthName | Key::ShortMonthName | Key::WeekdayName | Key::ShortWeekdayName);
    let is_zone = matches!(key, Key::Zone | Key::Offset | Key::OffsetHours | Key::OffsetMinutes);
    let is_iso = matches!(key, Key::IsoYear(_) | Key::IsoWeek | Key::IsoDayOfYear | Key::IsoWeekday);
    is_name || is_zone || is_iso || matches!(key, Key::Weekday | Key::Julian)
}

fn write_number(field: &Field, number: i64, width: usize, out: &mut String) {
    let magnitude = number.unsigned_abs();
    let sign_is_digit = matches!(field.key, Key::Day | Key::DayOfYear | Key::WeekOfYear | Key::Fraction(_));
    let width = match field.key {
        _ if field.is_compact && !matches!(field.key, Key::Fraction(_)) => 1,
        _ => width - usize::from(number < 0 && sign_is_digit),
    };
    out.extend((number < 0).then_some('-'));
    if field.key == Key::YearWithComma {
        write_digits(magnitude / 1000, 1, out);
        out.push(',');
        write_digits(magnitude % 1000, 3, out);
    } else {
        write_digits(magnitude, width, out);
    }
    if let Some(case) = field.ordinal {
        let suffix = match (magnitude / 10 % 10, magnitude % 10) {
            (1, _) | (_, 0 | 4..) => "th",
            (_, 1) => "st",
            (_, 2) => "nd",
            (_, 3) => "rd",
        };
        write_in_case(suffix, case, out);
    }
}

fn write_in_case(text: &str, case: Case, out: &mut String) {
    match case {
        Case::Upper => out.extend(text.chars().map(|own| own.to_ascii_uppercase())),
        Case::Lower => out.extend(text.chars().map(|own| own.to_ascii_lowercase())),
        Case::Capitalized => out.push_str(text),
    }
}
