//! Patterns of dates and times with Spark's letters, as in `dd/MM/yyyy HH:mm`, to write times and to read texts. Pure.
//!
//! The grammar is `lake_job::pattern_syntax`.
//! `lake_job::TimePattern` reads columns of files and so wants a whole date; here `HH:mm` is a pattern too.

mod format;
mod layout;
pub(crate) mod legacy;
mod offset;
mod parse;
#[cfg(test)]
mod tests;

use chrono::NaiveDate;
use datafusion::common::exec_datafusion_err;
use datafusion::error::Result;
use lake_engine_base::zone::Zone;
use lake_job::pattern_syntax::{self, Alphabet, Item, read_items};

use self::layout::Layout;
use self::legacy::{TimeParserPolicy, WeekField};
pub(crate) use self::parse::ParsedZone;
use self::parse::{Reading, read_part};
use crate::call::OnError;

/// Letters of a short name.
const SHORT_NAME: usize = 3;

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
    has_zone: bool,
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
    /// The letter, and how often it stands there.
    Offset(char, usize),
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

impl Pattern {
    /// A pattern that strings are read by.
    ///
    /// # Errors
    /// What is wrong with it and what to write instead.
    pub(super) fn new(pattern: &str) -> Result<Self> {
        let parsed = Self::for_writing(pattern)?;
        if has_part(&parsed.items, |part| matches!(part, Part::Week(..))) {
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
        let has_zone = has_part(&items, |part| matches!(part, Part::Offset(..) | Part::ZoneName { .. }));
        Ok(Self { items, legacy_today, legacy_items, layout, has_era, has_zone })
    }

    /// Writes what clocks of `zone` show at an instant. `None` when it is out of range, or the zone's name is not known.
    pub(super) fn write(&self, instant: i64, zone: &Zone, text: &mut String) -> Option<()> {
        let local = zone.local(instant);
        if let Some(layout) = &self.layout
            && layout.write(local, text).is_some()
        {
            return Some(());
        }
        format::write(&self.items, self.has_era, instant, zone, text)
    }

    /// Whether it has the letter `z`.
    pub(super) fn has_zone_name(&self) -> bool {
        self.items.iter().any(|item| matches!(item, Item::Letters(Part::ZoneName { .. })))
    }

    /// What a clock shows by `text`, and the zone that it names. `None` when it is not written so.
    ///
    /// Where Spark would raise an error, a zone may have another form than the letters say: jobs rely on that.
    pub(super) fn read(&self, text: &str, on_error: OnError) -> Option<(i64, Option<ParsedZone>)> {
        if let Some(local) = self.layout.as_ref().and_then(|layout| layout.read(text)) {
            return Some((local, None));
        }
        let reading = self.read_fields(text, Reading::default()).or_else(|| {
            let is_lenient = self.has_zone && (on_error == OnError::Fail || self.legacy_parser_reads(text));
            is_lenient.then(|| self.read_fields(text, Reading::with_any_zone()))?
        })?;
        Some((reading.local()?, reading.zone))
    }

    /// As [`Self::read`].
    ///
    /// # Errors
    /// With the policy `EXCEPTION`, for a text that only the legacy parser reads.
    pub(super) fn parse(&self, text: &str, on_error: OnError) -> Result<Option<(i64, Option<ParsedZone>)>> {
        let read = self.read(text, on_error);
        if read.is_none() && self.legacy_parser_reads(text) {
            return Err(exec_datafusion_err!(
                "only the parser of Spark 2 reads '{text}' by this pattern: set {} to LEGACY for its value, or to \
                 CORRECTED to take it as invalid",
                TimeParserPolicy::SETTING
            ));
        }
        Ok(read)
    }

    fn read_fields(&self, text: &str, mut reading: Reading) -> Option<Reading> {
        if let Some(today) = self.legacy_today {
            return legacy::read(&self.items, text, today, reading);
        }
        read_items(&self.items, text, &mut reading, &read_part)?.is_empty().then_some(reading)
    }

    /// False unless the policy is `EXCEPTION`.
    fn legacy_parser_reads(&self, text: &str) -> bool {
        let read = |items| legacy::read(items, text, NaiveDate::default(), Reading::default())?.local();
        self.legacy_items.as_deref().and_then(read).is_some()
    }
}

fn has_part(items: &[Item<Part>], is_wanted: fn(&Part) -> bool) -> bool {
    items.iter().any(|item| match item {
        Item::Letters(part) => is_wanted(part),
        Item::Literal(_) => false,
        Item::Optional(section) => has_part(section, is_wanted),
    })
}

fn eras(is_short: bool) -> [&'static str; 2] {
    if is_short { ["BC", "AD"] } else { ["Before Christ", "Anno Domini"] }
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
        ('X' | 'x' | 'Z', 1..=5) | ('O', 1 | 4) => Ok(Part::Offset(letter, count)),
        ('V', 2) => Ok(Part::ZoneId),
        ('z', 1..=4) => Ok(Part::ZoneName { is_short: count <= SHORT_NAME }),
        ('Y' | 'w' | 'W' | 'u', _) => Err(format!(
            "'{letter}' counts weeks, which Spark does only with its LEGACY timeParserPolicy; the year is yyyy"
        )),
        ('T', _) => Err("letters that mean themselves stand in quotes: 'T'".to_owned()),
        _ => Err(format!("'{letter}' is not understood; a pattern is made as in dd/MM/yyyy HH:mm:ss")),
    }
}
