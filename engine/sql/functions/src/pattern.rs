//! Patterns of dates and times with Spark's letters, as in `dd/MM/yyyy HH:mm`, to write times and to read texts. Pure.
//!
//! The grammar is `lake_job::pattern_syntax`.
//! `lake_job::TimePattern` reads columns of files and so wants a whole date; here `HH:mm` is a pattern too.

mod layout;
pub(crate) mod legacy;
#[cfg(test)]
mod tests;

use std::fmt::Write as _;
use std::sync::OnceLock;

use arrow::datatypes::Date32Type;
use chrono::{Datelike, Month, NaiveDate, Weekday};
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use lake_engine_base::zone::{MICROS_PER_DAY, MICROS_PER_SECOND, Zone, day_of, time_of};
use lake_job::pattern_syntax::{self, Alphabet, Item, read_items};

use self::layout::Layout;
use self::legacy::{TimeParserPolicy, WeekField};
use super::written::{fraction, number};
use super::zone_names;

/// Letters of a short name.
const SHORT_NAME: usize = 3;
const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// A pattern, ready to use.
#[derive(Debug)]
pub(super) struct Pattern {
    items: Vec<Item<Part>>,
    /// Set for a pattern that is read in the [`legacy`] way.
    legacy_today: Option<NaiveDate>,
    /// With the policy `EXCEPTION`, the items as the legacy parser has them.
    legacy_items: Option<Vec<Item<Part>>>,
    layout: Option<Layout>,
    has_era: bool,
}

#[derive(Debug)]
enum Part {
    /// A number and how often its letter stands there.
    Number(Field, usize),
    MonthName {
        is_short: bool,
    },
    DayName {
        is_short: bool,
    },
    HalfDay,
    Era {
        is_short: bool,
    },
    /// `1st quarter`
    QuarterName,
    /// From 1 to 7, in weeks that begin on the first day of the month.
    AlignedWeekday,
    /// A number of a legacy pattern, and how often its letter stands there.
    Week(WeekField, usize),
    /// Digits of a second's fraction.
    Fraction(usize),
    /// The letter, how often it stands there, and the first offset that was read: most texts of a column have the same one.
    Offset(char, usize, OnceLock<(String, Zone)>),
    ZoneId,
    ZoneName {
        is_short: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Field {
    Year,
    Quarter,
    Month,
    Day,
    DayOfYear,
    /// From 0 to 23, or from 1 to 24.
    Hour {
        is_from_one: bool,
    },
    /// From 0 to 11, or from 1 to 12.
    HalfHour {
        is_from_one: bool,
    },
    Minute,
    Second,
    /// The letter `S` of a legacy pattern.
    Millisecond,
}

/// What a text has said so far.
#[derive(Debug, Clone, Default)]
struct Reading {
    year: Option<i32>,
    /// Whether a legacy pattern has read only two digits of the year.
    lacks_century: bool,
    is_before_christ: bool,
    month: Option<u32>,
    day: Option<u32>,
    day_of_year: Option<u32>,
    hour: u32,
    is_afternoon: bool,
    minute: u32,
    second: u32,
    micros: u32,
    zone: Option<Zone>,
    /// What [`Self::agree`] compares with.
    seen: [Option<u32>; 6],
}

impl Pattern {
    /// A pattern that strings are read by.
    ///
    /// # Errors
    /// What is wrong with it and what to write instead.
    pub(super) fn new(pattern: &str) -> Result<Self> {
        let parsed = Self::for_writing(pattern)?;
        if has_weeks(&parsed.items) {
            let (_, pattern) = legacy::split(pattern);
            return Err(exec_datafusion_err!(
                "the pattern '{pattern}': Y, w, W, u and F can format a date but not parse one; the year is yyyy"
            ));
        }
        Ok(parsed)
    }

    /// As [`Self::new`], and a legacy pattern may count weeks.
    pub(super) fn for_writing(pattern: &str) -> Result<Self> {
        let (policy, pattern) = legacy::split(pattern);
        let (legacy_today, legacy_items) = match policy {
            Some(TimeParserPolicy::Legacy { today }) => (Some(today), None),
            Some(TimeParserPolicy::Exception) => (None, pattern_syntax::parse(pattern, legacy::item).ok()),
            None => (None, None),
        };
        let alphabet: Alphabet<Part> = if legacy_today.is_some() { legacy::item } else { item };
        let items = pattern_syntax::parse(pattern, alphabet);
        let items = items.map_err(|problem| exec_datafusion_err!("the pattern '{pattern}': {problem}"))?;
        let has_era = items.iter().any(|item| matches!(item, Item::Letters(Part::Era { .. })));
        let layout = Layout::new(&items).filter(|_| legacy_today.is_none());
        Ok(Self { items, legacy_today, legacy_items, layout, has_era })
    }

    /// Writes what clocks of `zone` show at a moment. `None` when it is out of range, or the zone's name is not known.
    pub(super) fn write(&self, instant: i64, zone: &Zone, text: &mut String) -> Option<()> {
        let local = zone.local(instant);
        if let Some(layout) = &self.layout
            && layout.write(local, text).is_some()
        {
            return Some(());
        }
        let date = Date32Type::to_naive_date_opt(day_of(local))?;
        let year = if self.has_era && date.year() < 1 { 1 - date.year() } else { date.year() };
        write_all(&self.items, &Written { instant, zone, date, year, time: time_of(local) }, text)
    }

    /// Whether it has the letter `z`.
    pub(super) fn has_zone_name(&self) -> bool {
        self.items.iter().any(|item| matches!(item, Item::Letters(Part::ZoneName { .. })))
    }

    /// What a clock shows by `text`, and the zone that it names. `None` when it is not written so.
    pub(super) fn read(&self, text: &str) -> Option<(i64, Option<Zone>)> {
        if let Some(local) = self.layout.as_ref().and_then(|layout| layout.read(text)) {
            return Some((local, None));
        }
        if let Some(today) = self.legacy_today {
            let reading = legacy::read(&self.items, text, today)?;
            return Some((reading.local()?, reading.zone));
        }
        let mut reading = Reading::default();
        let rest = read_items(&self.items, text, &mut reading, &read_part)?;
        if rest.is_empty() { reading.local().map(|local| (local, reading.zone)) } else { None }
    }

    /// As [`Self::read`].
    ///
    /// # Errors
    /// With the policy `EXCEPTION`, for a text that only the legacy parser reads.
    pub(super) fn parse(&self, text: &str) -> Result<Option<(i64, Option<Zone>)>> {
        let read = self.read(text);
        let legacy_items = self.legacy_items.as_ref().filter(|_| read.is_none());
        if legacy_items.and_then(|items| legacy::read(items, text, NaiveDate::default())?.local()).is_some() {
            return Err(exec_datafusion_err!(
                "only the parser of Spark 2 reads '{text}' by this pattern: set {} to LEGACY for its value, or to \
                 CORRECTED to take it as invalid",
                TimeParserPolicy::SETTING
            ));
        }
        Ok(read)
    }
}

impl Reading {
    fn local(&self) -> Option<i64> {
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

    fn set(&mut self, field: Field, letters: usize, value: u32) -> Option<()> {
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

fn has_weeks(items: &[Item<Part>]) -> bool {
    items.iter().any(|item| match item {
        Item::Letters(part) => matches!(part, Part::Week(..)),
        Item::Literal(_) => false,
        Item::Optional(section) => has_weeks(section),
    })
}

/// The hour from 0 on by one that may be counted from 1 to `hours`.
fn clock_hour(value: u32, hours: u32, is_from_one: bool) -> Option<u32> {
    let range = if is_from_one { 1..=hours } else { 0..=hours - 1 };
    range.contains(&value).then_some(value % hours)
}

/// A moment, taken apart.
struct Written<'a> {
    instant: i64,
    zone: &'a Zone,
    date: NaiveDate,
    /// That of the era, if the pattern has one.
    year: i32,
    /// Microseconds since midnight.
    time: i64,
}

impl Written<'_> {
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

fn write_all(items: &[Item<Part>], moment: &Written<'_>, text: &mut String) -> Option<()> {
    items.iter().try_for_each(|item| match item {
        Item::Letters(part) => write_part(part, moment, text),
        Item::Literal(character) => {
            text.push(*character);
            Some(())
        }
        Item::Optional(section) => write_all(section, moment, text),
    })
}

fn write_part(part: &Part, moment: &Written<'_>, text: &mut String) -> Option<()> {
    let written = match part {
        Part::Number(Field::Year, 2) => return write_digits(i64::from(moment.year.abs() % 100), 2, text),
        Part::Number(Field::Year, letters) if moment.year < 0 || (*letters == 4 && moment.year > 9999) => {
            write!(text, "{:+0width$}", moment.year, width = letters + 1)
        }
        Part::Number(field, letters) => return write_digits(moment.field(*field), *letters, text),
        Part::MonthName { is_short } => {
            let month = Month::try_from(u8::try_from(moment.date.month()).ok()?).ok()?;
            text.write_str(shortened(month.name(), *is_short))
        }
        Part::DayName { is_short } => {
            let name = WEEKDAYS.get(moment.date.weekday().num_days_from_monday() as usize)?;
            text.write_str(shortened(name, *is_short))
        }
        Part::HalfDay => text.write_str(if moment.time < MICROS_PER_DAY / 2 { "AM" } else { "PM" }),
        Part::Era { is_short } => text.write_str(eras(*is_short).get(usize::from(moment.date.year() > 0))?),
        Part::QuarterName => {
            write!(text, "{} quarter", ["1st", "2nd", "3rd", "4th"].get(moment.date.month0() as usize / 3)?)
        }
        Part::AlignedWeekday => write!(text, "{}", moment.date.day0() % 7 + 1),
        Part::Week(field, letters) => return write_digits(field.value(moment.date, *letters)?, *letters, text),
        Part::Fraction(digits) => {
            let length = text.len() + digits;
            write_digits(moment.time % MICROS_PER_SECOND * 1000, 9, text)?;
            text.truncate(length);
            Ok(())
        }
        Part::Offset(letter, letters, _) => write_offset(*letter, *letters, moment.zone.offset(moment.instant), text),
        Part::ZoneId => write!(text, "{}", moment.zone),
        Part::ZoneName { is_short } => {
            let (short, long) = zone_names::names(moment.zone, moment.instant)?;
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

fn write_offset(letter: char, letters: usize, seconds: i32, text: &mut String) -> std::fmt::Result {
    let is_localized = letter == 'O' || (letter == 'Z' && letters == 4);
    if is_localized {
        text.write_str("GMT")?;
        if seconds == 0 {
            return Ok(());
        }
    } else if seconds == 0 && (letter == 'X' || (letter == 'Z' && letters == 5)) {
        return text.write_char('Z');
    }
    let sign = if seconds < 0 { '-' } else { '+' };
    let minutes = seconds.abs() / 60;
    let (hours, minutes) = (minutes / 60, minutes % 60);
    match (letter, letters) {
        ('O', 1) if minutes == 0 => write!(text, "{sign}{hours}"),
        ('O', 1) => write!(text, "{sign}{hours}:{minutes:02}"),
        ('X' | 'x', 1) if minutes == 0 => write!(text, "{sign}{hours:02}"),
        ('X' | 'x', 1 | 2 | 4) | ('Z', 1..=3) => write!(text, "{sign}{hours:02}{minutes:02}"),
        _ => write!(text, "{sign}{hours:02}:{minutes:02}"),
    }?;
    match (seconds.abs() % 60, letters) {
        (rest @ 1.., _) if is_localized || letters == 5 => write!(text, ":{rest:02}"),
        (rest @ 1.., 4) => write!(text, "{rest:02}"),
        _ => Ok(()),
    }
}

/// Reads one part from the start of `text` and gives what follows.
fn read_part<'a>(part: &Part, next: Option<&Item<Part>>, text: &'a str, reading: &mut Reading) -> Option<&'a str> {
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
        Part::Offset(..) | Part::ZoneId | Part::ZoneName { .. } => {
            let is_part = |character: char| character.is_ascii_alphanumeric() || "+-:/_".contains(character);
            let length = text.find(|character: char| !is_part(character)).unwrap_or(text.len());
            let (name, rest) = text.split_at_checked(length)?;
            reading.zone = Some(find_zone(part, name)?);
            Some(rest)
        }
    }
}

fn find_zone(part: &Part, name: &str) -> Option<Zone> {
    match part {
        Part::ZoneName { .. } => zone_names::find(name),
        Part::Offset(_, _, first) => match first.get() {
            Some((known, zone)) if known == name => Some(*zone),
            _ => Zone::find(name).inspect(|zone| _ = first.get_or_init(|| (name.to_owned(), *zone))),
        },
        _ => Zone::find(name),
    }
}

fn eras(is_short: bool) -> [&'static str; 2] {
    if is_short { ["BC", "AD"] } else { ["Before Christ", "Anno Domini"] }
}

/// The letters of a name at the start of a text.
fn name(text: &str, is_short: bool) -> Option<(&str, &str)> {
    let most = if is_short { SHORT_NAME } else { usize::MAX };
    text.split_at_checked(text.bytes().take(most).take_while(u8::is_ascii_alphabetic).count())
}

fn item(letter: char, count: usize) -> std::result::Result<Item<Part>, String> {
    match (letter, count) {
        ('Q' | 'q', 3) => Ok(Item::Optional(vec![Item::Literal('Q'), Item::Letters(Part::Number(Field::Quarter, 1))])),
        _ => part(letter, count).map(Item::Letters),
    }
}

fn part(letter: char, count: usize) -> std::result::Result<Part, String> {
    let number = |field: Field, most: usize| {
        if count <= most {
            return Ok(Part::Number(field, count));
        }
        Err(format!("'{letter}' stands there {count} times, at most {most} are understood"))
    };
    match (letter, count) {
        ('y', _) => number(Field::Year, 6),
        ('M' | 'L', 3 | 4) => Ok(Part::MonthName { is_short: count == SHORT_NAME }),
        ('M' | 'L', _) => number(Field::Month, 2),
        ('E', 1..=4) => Ok(Part::DayName { is_short: count <= SHORT_NAME }),
        ('Q' | 'q', 4) => Ok(Part::QuarterName),
        ('Q' | 'q', _) => number(Field::Quarter, 2),
        ('d', _) => number(Field::Day, 2),
        ('D', _) => number(Field::DayOfYear, 3),
        ('H', _) => number(Field::Hour { is_from_one: false }, 2),
        ('k', _) => number(Field::Hour { is_from_one: true }, 2),
        ('K', _) => number(Field::HalfHour { is_from_one: false }, 2),
        ('h', _) => number(Field::HalfHour { is_from_one: true }, 2),
        ('m', _) => number(Field::Minute, 2),
        ('s', _) => number(Field::Second, 2),
        ('S', 1..=9) => Ok(Part::Fraction(count)),
        ('a', 1) => Ok(Part::HalfDay),
        ('G', 1..=4) => Ok(Part::Era { is_short: count <= SHORT_NAME }),
        ('F', 1) => Ok(Part::AlignedWeekday),
        ('X' | 'x' | 'Z', 1..=5) | ('O', 1 | 4) => Ok(Part::Offset(letter, count, OnceLock::new())),
        ('V', 2) => Ok(Part::ZoneId),
        ('z', 1..=4) => Ok(Part::ZoneName { is_short: count <= SHORT_NAME }),
        ('Y' | 'w' | 'W' | 'u', _) => Err(format!(
            "'{letter}' counts weeks, which Spark does only with its LEGACY timeParserPolicy; the year is yyyy"
        )),
        ('T', _) => Err("letters that mean themselves stand in quotes: 'T'".to_owned()),
        _ => Err(format!("'{letter}' is not understood; a pattern is made as in dd/MM/yyyy HH:mm:ss")),
    }
}
