//! The names of units of time, in intervals and as the first argument of `extract` and `date_trunc`. Pure.

use crate::error::{Error, Result};
use crate::types::Type;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    Microsecond,
    Millisecond,
    Second,
    Minute,
    Hour,
    Day,
    Week,
    Month,
    Quarter,
    Year,
    Decade,
    Century,
    Millennium,
    Timezone,
    TimezoneHour,
    TimezoneMinute,
    DayOfWeek,
    IsoDayOfWeek,
    DayOfYear,
    IsoYear,
    Julian,
    Epoch,
}

/// Letters after these do not count, so `microseconds` and `microsecond` are one word.
const SIGNIFICANT_LETTERS: usize = 10;

impl Unit {
    /// One that `date_trunc` and the text of an interval know.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let mut letters = [0; SIGNIFICANT_LETTERS];
        letters.iter_mut().zip(name.bytes()).for_each(|(letter, byte)| *letter = byte.to_ascii_lowercase());
        Some(match letters.get(..name.len().min(SIGNIFICANT_LETTERS))? {
            b"us" | b"usec" | b"usecs" | b"usecond" | b"useconds" | b"microsecon" => Self::Microsecond,
            b"ms" | b"msec" | b"msecs" | b"msecond" | b"mseconds" | b"millisecon" => Self::Millisecond,
            b"s" | b"sec" | b"secs" | b"second" | b"seconds" => Self::Second,
            b"m" | b"min" | b"mins" | b"minute" | b"minutes" => Self::Minute,
            b"h" | b"hr" | b"hrs" | b"hour" | b"hours" => Self::Hour,
            b"d" | b"day" | b"days" => Self::Day,
            b"w" | b"week" | b"weeks" => Self::Week,
            b"mon" | b"mons" | b"month" | b"months" => Self::Month,
            b"qtr" | b"quarter" => Self::Quarter,
            b"y" | b"yr" | b"yrs" | b"year" | b"years" => Self::Year,
            b"dec" | b"decs" | b"decade" | b"decades" => Self::Decade,
            b"c" | b"cent" | b"century" | b"centuries" => Self::Century,
            b"mil" | b"mils" | b"millennia" | b"millennium" => Self::Millennium,
            b"timezone" => Self::Timezone,
            b"timezone_h" => Self::TimezoneHour,
            b"timezone_m" => Self::TimezoneMinute,
            _ => return None,
        })
    }

    /// One that `extract` knows.
    pub(super) fn parse_field(name: &str, of: &Type) -> Result<Self> {
        const FIELDS: [(&str, Unit); 9] = [
            ("epoch", Unit::Epoch),
            ("dow", Unit::DayOfWeek),
            ("doy", Unit::DayOfYear),
            ("isodow", Unit::IsoDayOfWeek),
            ("isoyear", Unit::IsoYear),
            ("julian", Unit::Julian),
            ("j", Unit::Julian),
            ("jd", Unit::Julian),
            ("mm", Unit::Minute),
        ];
        let field = || FIELDS.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, unit)| *unit);
        Self::parse(name).or_else(field).ok_or_else(|| unknown_unit(name, of))
    }
}

pub(super) fn unknown_unit(name: &str, of: &Type) -> Error {
    Error::invalid_parameter(format!("unit \"{}\" not recognized for type {of}", name.to_ascii_lowercase()))
}

pub(super) fn unsupported_unit(name: &str, of: &Type) -> Error {
    Error::unsupported(format!("unit \"{}\" not supported for type {of}", name.to_ascii_lowercase()))
}
