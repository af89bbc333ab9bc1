//! Writes a timestamp by the items of a pattern. Pure.

use std::fmt::Write as _;

use arrow::datatypes::Date32Type;
use chrono::{Datelike, Month, NaiveDate};
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone, day_of, time_of};
use lake_job::pattern_syntax::Item;

use super::{Field, Part, SHORT_NAME, eras, offset};
use crate::zone_names;

const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

pub(super) fn write(items: &[Item<Part>], has_era: bool, instant: i64, zone: &Zone, text: &mut String) -> Option<()> {
    let local = zone.local(instant);
    let date = Date32Type::to_naive_date_opt(day_of(local))?;
    let year = if has_era && date.year() < 1 { 1 - date.year() } else { date.year() };
    write_all(items, &Fields { instant, zone, date, year, time: time_of(local) }, text)
}

/// A timestamp, taken apart.
struct Fields<'a> {
    instant: i64,
    zone: &'a Zone,
    date: NaiveDate,
    /// That of the era, if the pattern has one.
    year: i32,
    /// Microseconds since midnight.
    time: i64,
}

impl Fields<'_> {
    fn field(&self, field: Field) -> i64 {
        let hour = self.time / MICROS_PER_SECOND / 3600;
        let from_one = |hour: i64, hours: i64, is_from_one: bool| match hour % hours {
            0 if is_from_one => hours,
            hour => hour,
        };
        match field {
            Field::Year => i64::from(self.year),
            Field::Quarter => i64::from(self.date.month0() / 3 + 1),
            Field::Month => i64::from(self.date.month()),
            Field::Day => i64::from(self.date.day()),
            Field::DayOfYear => i64::from(self.date.ordinal()),
            Field::Hour { is_from_one } => from_one(hour, 24, is_from_one),
            Field::HalfHour { is_from_one } => from_one(hour, 12, is_from_one),
            Field::Minute => self.time / MICROS_PER_SECOND / 60 % 60,
            Field::Second => self.time / MICROS_PER_SECOND % 60,
            Field::Millisecond => self.time % MICROS_PER_SECOND / 1000,
        }
    }
}

fn write_all(items: &[Item<Part>], fields: &Fields<'_>, text: &mut String) -> Option<()> {
    items.iter().try_for_each(|item| match item {
        Item::Letters(part) => write_part(part, fields, text),
        Item::Literal(character) => {
            text.push(*character);
            Some(())
        }
        Item::Optional(section) => write_all(section, fields, text),
    })
}

fn write_part(part: &Part, fields: &Fields<'_>, text: &mut String) -> Option<()> {
    let written = match part {
        Part::Number(Field::Year, 2) => return write_digits(i64::from(fields.year.abs() % 100), 2, text),
        Part::Number(Field::Year, letters) if fields.year < 0 || (*letters == 4 && fields.year > 9999) => {
            write!(text, "{:+0width$}", fields.year, width = letters + 1)
        }
        Part::Number(field, letters) => return write_digits(fields.field(*field), *letters, text),
        Part::MonthName { is_short } => {
            let month = Month::try_from(u8::try_from(fields.date.month()).ok()?).ok()?;
            text.write_str(shortened(month.name(), *is_short))
        }
        Part::DayName { is_short } => {
            let name = WEEKDAYS.get(fields.date.weekday().num_days_from_monday() as usize)?;
            text.write_str(shortened(name, *is_short))
        }
        Part::HalfDay => text.write_str(if fields.time < MICROS_PER_DAY / 2 { "AM" } else { "PM" }),
        Part::Era { is_short } => text.write_str(eras(*is_short).get(usize::from(fields.date.year() > 0))?),
        Part::QuarterName => {
            write!(text, "{} quarter", ["1st", "2nd", "3rd", "4th"].get(fields.date.month0() as usize / 3)?)
        }
        Part::AlignedWeekday => write!(text, "{}", fields.date.day0() % 7 + 1),
        Part::Week(field, letters) => return write_digits(field.value(fields.date, *letters)?, *letters, text),
        Part::Fraction(digits) => {
            let length = text.len() + digits;
            write_digits(fields.time % MICROS_PER_SECOND * 1000, 9, text)?;
            text.truncate(length);
            Ok(())
        }
        Part::Offset(letter, letters) => offset::write(*letter, *letters, fields.zone.offset(fields.instant), text),
        Part::ZoneId => write!(text, "{}", fields.zone),
        Part::ZoneName { is_short } => {
            let (short, long) = zone_names::names(fields.zone, fields.instant)?;
            text.write_str(if *is_short { &short } else { &long })
        }
    };
    written.ok()
}

/// Writes a number that is not negative, with zeros before it up to `width`. `write!` takes several times as long.
fn write_digits(value: i64, width: usize, text: &mut String) -> Option<()> {
    let (mut rest, mut digits, mut count) = (u32::try_from(value).ok()?, [b'0'; 10], 0);
    while rest > 0 {
        *digits.get_mut(count)? += (rest % 10) as u8;
        (rest, count) = (rest / 10, count + 1);
    }
    count = count.max(width);
    while count > 0 {
        count -= 1;
        text.push(char::from(digits.get(count).copied().unwrap_or(b'0')));
    }
    Some(())
}

fn shortened(name: &str, is_short: bool) -> &str {
    name.get(..SHORT_NAME).filter(|_| is_short).unwrap_or(name)
}
