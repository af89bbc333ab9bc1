//! Reads the fields of a timestamp by the items of a pattern. Pure.

use arrow::datatypes::Date32Type;
use chrono::{Datelike, Month, NaiveDate, Weekday};
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone};
use lake_job::pattern_syntax::Item;

use super::{Field, Part, SHORT_NAME, eras, offset};
use crate::written::{fraction, number};
use crate::zone_names;

/// The zone that a text names.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ParsedZone {
    /// Seconds ahead of UTC. A [`Zone`] has only whole minutes.
    Offset(i32),
    Named(Zone),
}

impl ParsedZone {
    /// As [`Zone::instant`].
    pub(crate) fn instant(self, local: i64) -> i64 {
        match self {
            Self::Offset(seconds) => local.saturating_sub(i64::from(seconds) * MICROS_PER_SECOND),
            Self::Named(zone) => zone.instant(local),
        }
    }
}

/// What a text has said so far.
#[derive(Debug, Clone, Default)]
pub(super) struct Reading {
    pub(super) year: Option<i32>,
    /// Whether a legacy pattern has read only two digits of the year.
    pub(super) lacks_century: bool,
    is_before_christ: bool,
    pub(super) month: Option<u32>,
    pub(super) day: Option<u32>,
    day_of_year: Option<u32>,
    hour: u32,
    is_afternoon: bool,
    minute: u32,
    second: u32,
    micros: u32,
    pub(super) zone: Option<ParsedZone>,
    /// Whether an offset or the name of a zone may have any form.
    pub(super) takes_any_zone: bool,
    /// What [`Self::agree`] compares with.
    seen: [Option<u32>; 6],
}

impl Reading {
    pub(super) fn with_any_zone() -> Self {
        Self { takes_any_zone: true, ..Self::default() }
    }

    pub(super) fn local(&self) -> Option<i64> {
        let year = self.year.map_or(1970, |year| if self.is_before_christ { 1 - year } else { year });
        let date = match self.day_of_year {
            Some(day) => NaiveDate::from_yo_opt(year, day)?,
            None => NaiveDate::from_ymd_opt(year, self.month.unwrap_or(1), self.day.unwrap_or(1))?,
        };
        if self.month.is_some_and(|month| month != date.month()) || self.day.is_some_and(|day| day != date.day()) {
            return None;
        }
        let hour = self.hour + if self.is_afternoon && self.hour < 12 { 12 } else { 0 };
        if hour > 23 || self.minute > 59 || self.second > 59 {
            return None;
        }
        let seconds = i64::from(hour * 3600 + self.minute * 60 + self.second);
        let day = i64::from(Date32Type::from_naive_date(date));
        Some(day * MICROS_PER_DAY + seconds * MICROS_PER_SECOND + i64::from(self.micros))
    }

    /// A field that a pattern has twice must have one value. Years and hours have several forms, of which the last one counts.
    fn agree(&mut self, field: Field, value: u32) -> Option<()> {
        let slot = match field {
            Field::Month => 0,
            Field::Day => 1,
            Field::DayOfYear => 2,
            Field::Minute => 3,
            Field::Second => 4,
            Field::Millisecond => 5,
            Field::Year | Field::Quarter | Field::Hour { .. } | Field::HalfHour { .. } => return Some(()),
        };
        (*self.seen.get_mut(slot)?.get_or_insert(value) == value).then_some(())
    }

    pub(super) fn set(&mut self, field: Field, letters: usize, value: u32) -> Option<()> {
        match field {
            Field::Year => {
                let century = if letters == 2 { 2000 } else { 0 };
                self.year = Some(i32::try_from(value).ok()? + century);
            }
            Field::Quarter => self.month = Some(value.checked_sub(1)? * 3 + 1),
            Field::Month => self.month = Some(value),
            Field::Day => self.day = Some(value),
            Field::DayOfYear => self.day_of_year = Some(value),
            Field::Hour { is_from_one } => self.hour = clock_hour(value, 24, is_from_one)?,
            Field::HalfHour { is_from_one } => self.hour = clock_hour(value, 12, is_from_one)?,
            Field::Minute => self.minute = value,
            Field::Second => self.second = value,
            Field::Millisecond => self.micros = (value < 1000).then(|| value * 1000)?,
        }
        Some(())
    }
}

/// The hour from 0 on by one that may be counted from 1 to `hours`.
fn clock_hour(value: u32, hours: u32, is_from_one: bool) -> Option<u32> {
    let range = if is_from_one { 1..=hours } else { 0..=hours - 1 };
    range.contains(&value).then_some(value % hours)
}

/// Reads one part from the start of `text` and gives what follows.
pub(super) fn read_part<'a>(
    part: &Part,
    next: Option<&Item<Part>>,
    text: &'a str,
    reading: &mut Reading,
) -> Option<&'a str> {
    match part {
        Part::Number(Field::Year, letters @ (1 | 3..))
            if text.starts_with('-') || (*letters > 3 && text.starts_with('+')) =>
        {
            let is_negative = text.starts_with('-');
            // Only a year with more digits than letters has a plus.
            let (year, rest) = number(text.get(1..)?, letters + usize::from(!is_negative), 7)?;
            reading.year = Some(i32::try_from(year).ok()? * if is_negative { -1 } else { 1 });
            Some(rest)
        }
        Part::Number(field, letters) => {
            // Numbers that nothing divides have as many digits as letters.
            let is_divided = !matches!(next, Some(Item::Letters(Part::Number(..))));
            let most = match (field, letters) {
                (Field::DayOfYear, _) if is_divided => 3,
                (_, 2) => 2,
                (_, 3..) if !is_divided => *letters,
                (Field::Year, _) => 7,
                (Field::DayOfYear, _) => 3,
                _ => 2,
            };
            let (value, rest) = number(text, *letters, most)?;
            reading.agree(*field, value)?;
            reading.set(*field, *letters, value)?;
            Some(rest)
        }
        Part::MonthName { is_short } => {
            let (name, rest) = name(text, *is_short)?;
            reading.month = Some(name.parse::<Month>().ok()?.number_from_month());
            Some(rest)
        }
        Part::DayName { is_short } => {
            let (name, rest) = name(text, *is_short)?;
            name.parse::<Weekday>().ok().map(|_| rest)
        }
        Part::HalfDay => {
            let (half, rest) = text.split_at_checked(2)?;
            reading.is_afternoon = half.eq_ignore_ascii_case("PM");
            (reading.is_afternoon || half.eq_ignore_ascii_case("AM")).then_some(rest)
        }
        Part::Era { is_short } => {
            let [before, after] = eras(*is_short);
            reading.is_before_christ = text.starts_with(before);
            text.strip_prefix(if reading.is_before_christ { before } else { after })
        }
        Part::QuarterName | Part::AlignedWeekday | Part::Week(..) => None,
        Part::Fraction(most) => {
            let length = text.bytes().take(*most).take_while(u8::is_ascii_digit).count();
            let (digits, rest) = text.split_at_checked(length).filter(|_| length > 0)?;
            (reading.micros, _) = fraction(digits)?;
            reading.agree(Field::Millisecond, reading.micros)?;
            Some(rest)
        }
        Part::Offset(letter, letters) if !reading.takes_any_zone => {
            let (seconds, rest) = offset::read(*letter, *letters, text)?;
            reading.zone = Some(ParsedZone::Offset(seconds));
            Some(rest)
        }
        Part::Offset(..) | Part::ZoneId | Part::ZoneName { .. } => {
            let is_part = |character: char| character.is_ascii_alphanumeric() || "+-:/_".contains(character);
            let length = text.find(|character: char| !is_part(character)).unwrap_or(text.len());
            let (name, rest) = text.split_at_checked(length)?;
            reading.zone = Some(match (part, offset::read_any(name)) {
                (_, Some(seconds)) => ParsedZone::Offset(seconds),
                (Part::ZoneName { .. }, None) => ParsedZone::Named(zone_names::find(name)?),
                (_, None) => ParsedZone::Named(Zone::find(name)?),
            });
            Some(rest)
        }
    }
}

/// The letters of a name at the start of a text.
fn name(text: &str, is_short: bool) -> Option<(&str, &str)> {
    let most = if is_short { SHORT_NAME } else { usize::MAX };
    text.split_at_checked(text.bytes().take(most).take_while(u8::is_ascii_alphabetic).count())
}
