//! The fields of a date and a time while they are read, and which of them a number without a label is. Pure.

use super::tokens::{self, Clock, Fault, Read, require};
use super::words::Word;
use crate::calendar::{Civil, JULIAN_1970, SECOND, days_from_date};

/// Each field can be given once.
#[derive(Debug, Default)]
pub(super) struct Fields {
    pub year: Option<i64>,
    pub month: Option<i64>,
    pub day: Option<i64>,
    pub hour: Option<i64>,
    pub minute: Option<i64>,
    pub second: Option<i64>,
    pub micros: i64,
    pub is_bc: Option<bool>,
    day_of_year: Option<i64>,
    has_month_name: bool,
    /// Of one or two digits, which mean a year from 1970 to 2069.
    has_short_year: bool,
    /// The year is not as it was written, but as [`Civil`] has it.
    has_computed_year: bool,
}

pub(super) fn set<T>(field: &mut Option<T>, value: T) -> Read<()> {
    require(field.replace(value).is_none())
}

impl Fields {
    pub(super) fn has_date(&self) -> bool {
        self.year.is_some() && self.month.is_some() && self.day.is_some()
    }

    pub(super) fn has_part_of_date(&self) -> bool {
        self.year.or(self.month).or(self.day).is_some()
    }

    pub(super) fn has_time(&self) -> bool {
        self.hour.is_some() && self.minute.is_some() && self.second.is_some()
    }

    pub(super) fn set_date(&mut self, date: Civil) -> Read<()> {
        self.has_computed_year = true;
        set(&mut self.year, date.year)?;
        set(&mut self.month, date.month)?;
        set(&mut self.day, date.day)
    }

    pub(super) fn set_julian_day(&mut self, day: i64) -> Read<()> {
        self.set_date(Civil::from_days(day - JULIAN_1970))
    }

    pub(super) fn set_clock(&mut self, clock: Clock) -> Read<()> {
        self.micros = clock.micros;
        set(&mut self.hour, clock.hour)?;
        set(&mut self.minute, clock.minute)?;
        set(&mut self.second, clock.second)
    }

    pub(super) fn set_time(&mut self, micros: i64) -> Read<()> {
        let seconds = micros / SECOND;
        self.set_clock(Clock {
            hour: seconds / 3600,
            minute: seconds / 60 % 60,
            second: seconds % 60,
            micros: micros % SECOND,
        })
    }

    /// A number before the name, which was taken for the month, is the day.
    pub(super) fn set_month_name(&mut self, month: i64) -> Read<()> {
        if !self.has_month_name && self.day.is_none() {
            self.day = self.month.take_if(|number| (1..=31).contains(number));
        }
        self.has_month_name = true;
        set(&mut self.month, month)
    }

    /// A token such as `2024-02-29`, `2/29/24` or `29-feb-2024`, which must complete the date.
    pub(super) fn read_date(&mut self, text: &str) -> Read<()> {
        let text = text.strip_suffix(|last: char| !last.is_ascii_alphanumeric()).unwrap_or(text);
        require(text.ends_with(|last: char| last.is_ascii_alphanumeric()))?;
        let parts = text.split(|own: char| !own.is_ascii_alphanumeric()).filter(|part| !part.is_empty());
        let is_number = |part: &&str| part.starts_with(|first: char| first.is_ascii_digit());
        let mut has_month_name = false;
        for name in parts.clone().filter(|part| !is_number(part)) {
            let Some(Word::Month(month)) = Word::parse(name) else { return Err(Fault::Syntax) };
            set(&mut self.month, month)?;
            has_month_name = true;
        }
        self.has_month_name = has_month_name;
        for number in parts.filter(is_number) {
            self.read_number(number)?;
        }
        require(self.has_date() && self.hour.is_none())
    }

    /// A number is the next field of the date, in the order month, day, year unless it has more than two digits.
    pub(super) fn read_number(&mut self, text: &str) -> Read<()> {
        let (number, rest) = tokens::integer(text)?;
        require(rest.len() < text.len())?;
        if !rest.is_empty() {
            self.micros = tokens::fraction_micros(rest)?;
        }
        let is_long = text.len() > 2;
        match (self.year, self.month, self.day) {
            (Some(_), None, None) if text.len() == 3 && (1..=366).contains(&number) => {
                (self.day_of_year, self.month, self.day) = (Some(number), Some(1), Some(1));
            }
            (None, None, None) if is_long => self.year = Some(number),
            (None, Some(_), None) if is_long && self.has_month_name => self.year = Some(number),
            (_, None, None) | (None, None, Some(_)) => self.month = Some(number),
            (_, Some(_), None) => self.day = Some(number),
            (None, Some(_), Some(_)) => (self.year, self.has_short_year) = (Some(number), !is_long),
            (Some(_), Some(_), Some(_)) => return self.read_compact_time(text),
            (Some(_), None, Some(_)) => return Err(Fault::Syntax),
        }
        Ok(())
    }

    /// `yyyymmdd` or `yymmdd` while the date is not complete, or else a time.
    pub(super) fn read_compact(&mut self, text: &str) -> Read<()> {
        if self.has_date() || text.len() < 6 || text.contains('.') {
            return self.read_compact_time(text);
        }
        let (year, rest) = text.split_at_checked(text.len() - 4).ok_or(Fault::Syntax)?;
        let month_and_day = tokens::integer(rest)?.0;
        self.has_short_year = year.len() == 2;
        set(&mut self.year, tokens::integer(year)?.0)?;
        set(&mut self.month, month_and_day / 100)?;
        set(&mut self.day, month_and_day % 100)
    }

    /// `hhmmss` or `hhmm`, with a fraction of a second.
    pub(super) fn read_compact_time(&mut self, text: &str) -> Read<()> {
        let (digits, rest) = tokens::take(text, |byte| byte.is_ascii_digit());
        require(matches!(digits.len(), 4 | 6))?;
        let number = tokens::integer(digits)?.0 * if digits.len() == 4 { 100 } else { 1 };
        let micros = tokens::fraction_micros(rest)?;
        self.set_clock(Clock { hour: number / 10_000, minute: number / 100 % 100, second: number % 100, micros })
    }

    /// The date, if it is complete. The fields that it has are checked in any case.
    pub(super) fn date(&self) -> Read<Option<Civil>> {
        let year = match self.year {
            Some(year) if self.has_computed_year => year,
            Some(year @ 1..) if self.is_bc == Some(true) => 1 - year,
            Some(year) if self.has_short_year && self.is_bc != Some(true) => year + if year < 70 { 2000 } else { 1900 },
            Some(..=0) => return Err(Fault::Field),
            year => year.unwrap_or_default(),
        };
        if let Some(day) = self.day_of_year {
            return Ok(Some(Civil::from_days(days_from_date(year, 1, day))));
        }
        let date = Civil { year, month: self.month.unwrap_or(1), day: self.day.unwrap_or(1), time: 0 };
        let is_valid = if self.has_date() {
            date.has_valid_date()
        } else {
            (1..=12).contains(&date.month) && (1..=31).contains(&date.day)
        };
        if is_valid { Ok(self.has_date().then_some(date)) } else { Err(Fault::Field) }
    }
}
