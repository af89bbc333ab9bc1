//! Reads the fields of a text by a pattern. Pure.

use super::pattern::{Field, Item, Key, ROMAN_MONTHS, is_separator, is_space};
use crate::calendar::{MONTHS, WEEKDAYS};
use crate::error::{Error, Result};

/// The numbers as they were written. As in PostgreSQL, 0 counts as a field that is not given.
#[derive(Debug, Default)]
pub(super) struct Fields {
    pub century: i64,
    pub year: i64,
    pub year_digits: u8,
    pub is_bc: i64,
    pub month: i64,
    pub week_of_year: i64,
    pub week_of_month: i64,
    pub day: i64,
    pub day_of_year: i64,
    /// From 1 for Sunday.
    pub weekday: i64,
    pub julian: i64,
    pub is_pm: i64,
    pub has_12_hours: bool,
    pub hour: i64,
    pub minute: i64,
    pub second: i64,
    pub second_of_day: i64,
    pub millis: i64,
    pub micros: i64,
    /// Of `FF1` to `FF6`.
    pub precision: Option<u8>,
    pub offset_sign: i64,
    pub offset_hours: i64,
    pub offset_minutes: i64,
    /// Whether years, weeks and days are those of ISO 8601, once a field has decided it.
    pub is_iso: Option<bool>,
}

/// The text may end before the pattern, and may go on after it.
pub(super) fn scan(text: &str, items: &[Item]) -> Result<Fields> {
    let mut scanner = Scanner { text, rest: text, is_exact: false, skipped: 0 };
    let mut fields = Fields::default();
    for (at, item) in items.iter().enumerate() {
        if scanner.rest.is_empty() {
            break;
        }
        match item {
            Item::Field(Field { key: Key::Exact, .. }) => scanner.is_exact = true,
            Item::Field(field) => {
                scanner.skip_blanks();
                scanner.read_field(field, items.get(at + 1), &mut fields)?;
                scanner.skipped = 0;
                scanner.skip_blanks();
            }
            Item::Separator(_) | Item::Literal(_) => {
                if at == 0 {
                    scanner.skip_blanks();
                }
                scanner.pass(*item);
            }
        }
    }
    Ok(fields)
}

struct Scanner<'a> {
    text: &'a str,
    rest: &'a str,
    is_exact: bool,
    /// How many more characters were skipped since the last field than the pattern has there.
    skipped: isize,
}

impl Scanner<'_> {
    fn skip_blanks(&mut self) {
        while !self.is_exact && self.rest.starts_with(is_space) {
            self.advance();
            self.skipped += 1;
        }
    }

    fn advance(&mut self) {
        self.rest = self.rest.strip_prefix(|_| true).unwrap_or_default();
    }

    /// A literal stands for any character, and a separator for any separator or for nothing.
    fn pass(&mut self, item: Item) {
        let is_matched = match item {
            Item::Separator(_) => self.rest.starts_with(is_separator),
            _ => self.skipped <= 0,
        };
        if self.is_exact || is_matched { self.advance() } else { self.skipped -= 1 }
    }

    fn read_field(&mut self, field: &Field, next: Option<&Item>, fields: &mut Fields) -> Result<()> {
        if let Some(is_iso) = counts_iso_weeks(field.key)
            && fields.is_iso.replace(is_iso) == Some(!is_iso)
        {
            return Err(Error::new("22007", "invalid combination of date conventions: use either ISO weeks or months"));
        }
        match field.key {
            Key::Hour12 | Key::Meridiem => fields.has_12_hours = true,
            Key::Year(digits) | Key::IsoYear(digits) => fields.year_digits = digits,
            Key::YearWithComma => fields.year_digits = 4,
            Key::Fraction(digits) if field.name.starts_with('F') => fields.precision = Some(digits),
            Key::OffsetHours => fields.offset_sign = self.read_sign(),
            Key::OffsetMinutes if fields.offset_sign == 0 => fields.offset_sign = 1,
            _ => {}
        }
        let value = self.read_value(field, next)?;
        match slot(field, fields) {
            Some(slot) if *slot != 0 && *slot != value => Err(Error::new(
                "22007",
                format!("conflicting values for \"{}\" field in formatting string", field.name),
            )),
            Some(slot) => {
                *slot = value;
                Ok(())
            }
            None => Ok(()),
        }
    }

    fn read_value(&mut self, field: &Field, next: Option<&Item>) -> Result<i64> {
        let short = |name: &'static str| name.get(..3).unwrap_or(name);
        let is_dotted = field.name.contains('.');
        let width = match field.key {
            Key::Era => return self.read_name(field, if is_dotted { ["A.D.", "B.C."] } else { ["AD", "BC"] }),
            Key::Meridiem => return self.read_name(field, if is_dotted { ["A.M.", "P.M."] } else { ["AM", "PM"] }),
            Key::MonthName => return Ok(self.read_name(field, MONTHS)? + 1),
            Key::ShortMonthName => return Ok(self.read_name(field, MONTHS.map(short))? + 1),
            Key::RomanMonth => return Ok(self.read_name(field, ROMAN_MONTHS)? + 1),
            Key::WeekdayName => return Ok(self.read_name(field, WEEKDAYS)? + 1),
            Key::ShortWeekdayName => return Ok(self.read_name(field, WEEKDAYS.map(short))? + 1),
            Key::Zone | Key::Offset => {
                let message =
                    format!("formatting field \"{}\" is only supported in to_char: use TZH and TZM", field.name);
                return Err(Error::unsupported(message));
            }
            Key::YearWithComma => None,
            _ if field.is_compact || field.ordinal.is_some() || !next.is_some_and(begins_with_digit) => None,
            Key::Hour12 | Key::Hour24 | Key::OffsetHours | Key::OffsetMinutes => Some(2),
            Key::IsoDayOfYear => Some(3),
            Key::IsoWeekday => Some(1),
            Key::Fraction(digits) => Some(digits.into()),
            _ => Some(field.name.len()),
        };
        let before = self.rest.len();
        let number = self.read_number(field, width)?;
        let length = u32::try_from(before - self.rest.len()).unwrap_or(u32::MAX);
        let number = match field.key {
            Key::YearWithComma => number * 1000 + self.read_after_comma(field)?,
            Key::Year(..4) | Key::IsoYear(..4) if length < 4 => nearest_year(number),
            Key::IsoWeekday => {
                if number >= 7 {
                    1
                } else {
                    number + 1
                }
            }
            Key::Fraction(_) if field.name == "MS" => number * 10_i64.pow(3_u32.saturating_sub(length)),
            Key::Fraction(_) => number * 10_i64.pow(6_u32.saturating_sub(length)),
            _ => number,
        };
        if field.ordinal.is_some() && !matches!(field.key, Key::OffsetHours | Key::OffsetMinutes) {
            self.advance();
            self.advance();
        }
        Ok(number)
    }

    /// A number takes all digits, unless it has a width because another number follows at once.
    fn read_number(&mut self, field: &Field, width: Option<usize>) -> Result<i64> {
        let text = self.rest.trim_start_matches(is_space);
        let sign = usize::from(text.starts_with(['+', '-']));
        let length = sign + text.bytes().skip(sign).take_while(u8::is_ascii_digit).count();
        if width.is_some_and(|width| text.len() < width) {
            return Err(Error::new(
                "22007",
                format!("source string too short for \"{}\" formatting field", field.name),
            ));
        }
        let parts =
            text.split_at_checked(width.unwrap_or(length)).filter(|(own, _)| (sign + 1..=length).contains(&own.len()));
        let (digits, rest) = parts.ok_or_else(|| self.invalid(field))?;
        self.rest = rest;
        let too_large =
            |_| Error::new("22008", format!("value for \"{}\" in source string is out of range", field.name));
        digits.parse::<i32>().map(i64::from).map_err(too_large)
    }

    fn read_after_comma(&mut self, field: &Field) -> Result<i64> {
        self.rest = self.rest.strip_prefix(',').ok_or_else(|| self.invalid(field))?.trim_start_matches(is_space);
        let width = self.rest.bytes().take(3).take_while(u8::is_ascii_digit).count();
        self.read_number(field, Some(width))
    }

    /// The position of the longest name that the text begins with.
    fn read_name<const N: usize>(&mut self, field: &Field, names: [&str; N]) -> Result<i64> {
        let rests = (0..).zip(names).filter_map(|(at, name)| {
            let (written, rest) = self.rest.split_at_checked(name.len())?;
            written.eq_ignore_ascii_case(name).then_some((at, rest))
        });
        let (at, rest) = rests.min_by_key(|(_, rest)| rest.len()).ok_or_else(|| self.invalid(field))?;
        self.rest = rest;
        Ok(at)
    }

    /// A minus may already have been passed as a separator.
    fn read_sign(&mut self) -> i64 {
        let is_negative = match self.rest.strip_prefix(['+', '-', ' ']) {
            Some(rest) => std::mem::replace(&mut self.rest, rest).starts_with('-'),
            None => self.skipped > 0 && self.text.strip_suffix(self.rest).is_some_and(|passed| passed.ends_with('-')),
        };
        if is_negative { -1 } else { 1 }
    }

    fn invalid(&self, field: &Field) -> Error {
        let word = self.rest.split(is_space).next().unwrap_or_default();
        Error::new("22007", format!("invalid value \"{word}\" for \"{}\"", field.name))
    }
}

fn slot<'a>(field: &Field, fields: &'a mut Fields) -> Option<&'a mut i64> {
    Some(match field.key {
        Key::Century => &mut fields.century,
        Key::Year(_) | Key::YearWithComma | Key::IsoYear(_) => &mut fields.year,
        Key::Era => &mut fields.is_bc,
        Key::Month | Key::MonthName | Key::ShortMonthName | Key::RomanMonth => &mut fields.month,
        Key::WeekOfYear | Key::IsoWeek => &mut fields.week_of_year,
        Key::WeekOfMonth => &mut fields.week_of_month,
        Key::Day => &mut fields.day,
        Key::DayOfYear | Key::IsoDayOfYear => &mut fields.day_of_year,
        Key::Weekday | Key::IsoWeekday | Key::WeekdayName | Key::ShortWeekdayName => &mut fields.weekday,
        Key::Julian => &mut fields.julian,
        Key::Meridiem => &mut fields.is_pm,
        Key::Hour12 | Key::Hour24 => &mut fields.hour,
        Key::Minute => &mut fields.minute,
        Key::Second => &mut fields.second,
        Key::SecondOfDay => &mut fields.second_of_day,
        Key::Fraction(_) if field.name == "MS" => &mut fields.millis,
        Key::Fraction(_) => &mut fields.micros,
        Key::OffsetHours => &mut fields.offset_hours,
        Key::OffsetMinutes => &mut fields.offset_minutes,
        Key::Quarter | Key::Zone | Key::Offset | Key::Exact => return None,
    })
}

/// `None` for a field that both conventions have.
fn counts_iso_weeks(key: Key) -> Option<bool> {
    match key {
        Key::IsoYear(_) | Key::IsoWeek | Key::IsoDayOfYear | Key::IsoWeekday => Some(true),
        Key::Year(_) | Key::YearWithComma | Key::Month | Key::MonthName | Key::ShortMonthName | Key::RomanMonth => {
            Some(false)
        }
        Key::WeekOfYear | Key::WeekOfMonth | Key::Day | Key::DayOfYear | Key::Weekday => Some(false),
        _ => None,
    }
}

fn begins_with_digit(item: &Item) -> bool {
    match item {
        Item::Separator(own) | Item::Literal(own) => own.is_ascii_digit(),
        Item::Field(Field { key, .. }) => {
            let is_name =
                matches!(key, Key::MonthName | Key::ShortMonthName | Key::WeekdayName | Key::ShortWeekdayName);
            let is_zone = matches!(key, Key::Zone | Key::Offset | Key::OffsetHours);
            !is_name && !is_zone && !matches!(key, Key::Era | Key::Meridiem | Key::RomanMonth | Key::Exact)
        }
    }
}

/// The year near 2020 that ends in these digits.
fn nearest_year(digits: i64) -> i64 {
    digits
        + match digits {
            ..70 | 100..520 => 2000,
            70..100 => 1900,
            520.. => 1000,
        }
}
