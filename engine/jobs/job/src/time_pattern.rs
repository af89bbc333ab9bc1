//! Patterns of dates and times with Spark's letters, as in `dd/MM/yyyy HH:mm`, and the texts that are written so. Pure.
//!
//! What a text says is given in ISO form. Its reader checks whether there is such a day.

use std::fmt::Write as _;

use crate::pattern_syntax::{self, Item, read_items};

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const DAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
/// Letters of a short name.
const SHORT_NAME: usize = 3;

/// A pattern, ready to read texts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimePattern {
    items: Vec<Item<Part>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    /// Digits of a number, from so many to so many.
    Number(Field, usize, usize),
    /// The last two digits of a year from 2000 on.
    ShortYear,
    MonthName {
        is_short: bool,
    },
    DayName {
        is_short: bool,
    },
    /// Digits of a second's fraction at most.
    Fraction(usize),
    HalfDay,
    Offset,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Field {
    Year,
    Month,
    Day,
    Hour,
    HourOfHalf,
    Minute,
    Second,
}

/// What a text has said so far.
#[derive(Debug, Clone, Default)]
struct Moment {
    year: Option<u32>,
    month: Option<u32>,
    day: Option<u32>,
    hour: u32,
    hour_of_half: Option<u32>,
    is_afternoon: Option<bool>,
    minute: u32,
    second: u32,
    /// Digits after the point.
    fraction: String,
    /// `+01:00`
    offset: String,
}

impl TimePattern {
    /// The pattern that a text means.
    ///
    /// # Errors
    /// What is wrong with it and what to write instead.
    pub fn new(pattern: &str) -> Result<Self, String> {
        if pattern.contains('%') {
            return Err("it has Spark's letters, not those of strftime: dd/MM/yyyy, not %d/%m/%Y".to_owned());
        }
        let items = parse(pattern)?;
        let has = |field: Field| {
            items.iter().any(|item| matches!(item, Item::Letters(Part::Number(found, ..)) if *found == field))
        };
        let has_year = has(Field::Year) || items.contains(&Item::Letters(Part::ShortYear));
        let has_month =
            has(Field::Month) || items.iter().any(|item| matches!(item, Item::Letters(Part::MonthName { .. })));
        if !(has_year && has_month) {
            return Err("it needs a year (yyyy) and a month (MM)".to_owned());
        }
        let has_half = items.contains(&Item::Letters(Part::HalfDay));
        if has(Field::HourOfHalf) != has_half {
            return Err("hours from 1 to 12 (hh) and AM or PM (a) go together; HH is the hour from 0 to 23".to_owned());
        }
        Ok(Self { items })
    }

    /// Whether texts of it have a time of day.
    pub fn has_time(&self) -> bool {
        self.items.iter().any(|item| matches!(item, Item::Letters(Part::Number(Field::Hour | Field::HourOfHalf, ..))))
    }

    /// Puts the date that `text` says into `iso`, as in `2025-12-31`. `None` when it is not written so.
    pub fn date(&self, text: &str, iso: &mut String) -> Option<()> {
        let moment = self.read(text)?;
        iso.clear();
        moment.write_date(iso)
    }

    /// Puts the time that `text` says into `iso`, as in `2025-12-31T08:30:00.5+01:00`; midnight where it says none.
    pub fn timestamp(&self, text: &str, iso: &mut String) -> Option<()> {
        let moment = self.read(text)?;
        iso.clear();
        moment.write_date(iso)?;
        let hour = match (moment.hour_of_half, moment.is_afternoon) {
            (Some(1..=11), None) | (Some(0 | 13..), _) => return None,
            (Some(hour), afternoon) => hour % 12 + if afternoon == Some(true) { 12 } else { 0 },
            (None, _) => moment.hour,
        };
        write!(iso, "T{hour:02}:{:02}:{:02}", moment.minute, moment.second).ok()?;
        if !moment.fraction.is_empty() {
            write!(iso, ".{}", moment.fraction).ok()?;
        }
        iso.push_str(&moment.offset);
        Some(())
    }

    fn read(&self, text: &str) -> Option<Moment> {
        let mut moment = Moment::default();
        let rest = read_items(&self.items, text, &mut moment, &|part, _, text, moment| read(part, text, moment))?;
        rest.is_empty().then_some(moment)
    }
}

impl Moment {
    fn write_date(&self, iso: &mut String) -> Option<()> {
        let (year, month, day) = (self.year?, self.month?, self.day.unwrap_or(1));
        write!(iso, "{year:04}-{month:02}-{day:02}").ok()
    }

    fn set(&mut self, field: Field, value: u32) {
        match field {
            Field::Year => self.year = Some(value),
            Field::Month => self.month = Some(value),
            Field::Day => self.day = Some(value),
            Field::Hour => self.hour = value,
            Field::HourOfHalf => self.hour_of_half = Some(value),
            Field::Minute => self.minute = value,
            Field::Second => self.second = value,
        }
    }
}

/// The pattern with the letters of strftime, for functions that take these.
///
/// # Errors
/// What is wrong with it, or has no such letter.
pub fn strftime(pattern: &str) -> Result<String, String> {
    let convert = |item: &Item<Part>| match item {
        Item::Letters(part) => letters(part),
        Item::Literal('%') => Ok("%%".to_owned()),
        Item::Literal(character) => Ok(character.to_string()),
        Item::Optional(_) => Err("parts in [ ] are not supported here".to_owned()),
    };
    parse(pattern)?.iter().map(convert).collect()
}

fn parse(pattern: &str) -> Result<Vec<Item<Part>>, String> {
    pattern_syntax::parse(pattern, |letter, count| field(letter, count).map(Item::Letters))
}

fn letters(part: &Part) -> Result<String, String> {
    let padded = |letter: char, least: usize| if least < 2 { format!("%-{letter}") } else { format!("%{letter}") };
    Ok(match part {
        Part::Number(field, least, _) => match field {
            Field::Year => "%Y".to_owned(),
            Field::Month => padded('m', *least),
            Field::Day => padded('d', *least),
            Field::Hour => padded('H', *least),
            Field::HourOfHalf => padded('I', *least),
            Field::Minute => padded('M', *least),
            Field::Second => padded('S', *least),
        },
        Part::ShortYear => "%y".to_owned(),
        Part::MonthName { is_short } => if *is_short { "%b" } else { "%B" }.to_owned(),
        Part::DayName { is_short } => if *is_short { "%a" } else { "%A" }.to_owned(),
        Part::Fraction(digits @ (3 | 6 | 9)) => format!("%{digits}f"),
        Part::Fraction(_) => return Err("'S' stands there 3, 6 or 9 times: SSS".to_owned()),
        Part::HalfDay => "%p".to_owned(),
        Part::Offset => "%:z".to_owned(),
    })
}

fn field(letter: char, count: usize) -> Result<Part, String> {
    let number = |field| match count {
        1 => Ok(Part::Number(field, 1, 2)),
        2 => Ok(Part::Number(field, 2, 2)),
        _ => Err(format!("'{letter}' stands there {count} times, expected once or twice")),
    };
    match (letter, count) {
        ('y' | 'u', 2) => Ok(Part::ShortYear),
        ('y' | 'u', 1 | 4) => Ok(Part::Number(Field::Year, 4, 4)),
        ('M' | 'L', 3 | 4) => Ok(Part::MonthName { is_short: count == 3 }),
        ('M' | 'L', _) => number(Field::Month),
        ('d', _) => number(Field::Day),
        ('E', 1..=4) => Ok(Part::DayName { is_short: count < 4 }),
        ('H', _) => number(Field::Hour),
        ('h', _) => number(Field::HourOfHalf),
        ('m', _) => number(Field::Minute),
        ('s', _) => number(Field::Second),
        ('S', 1..=9) => Ok(Part::Fraction(count)),
        ('a', 1) => Ok(Part::HalfDay),
        ('X' | 'x' | 'Z' | 'z' | 'V' | 'O', _) => Ok(Part::Offset),
        ('Y', _) => Err("'Y' is the year of a week; the year is yyyy".to_owned()),
        ('D', _) => Err("'D' is the day of the year; the day of the month is dd".to_owned()),
        ('T', _) => Err("letters that mean themselves stand in quotes: 'T'".to_owned()),
        _ => Err(format!("'{letter}' is not understood; a pattern is made as in dd/MM/yyyy HH:mm:ss")),
    }
}

/// Reads one part from the start of `text` and gives what follows.
fn read<'a>(part: &Part, text: &'a str, moment: &mut Moment) -> Option<&'a str> {
    match part {
        Part::Number(field, least, most) => {
            let (value, rest) = digits(text, *least, *most)?;
            moment.set(*field, value.parse().ok()?);
            Some(rest)
        }
        Part::ShortYear => {
            let (value, rest) = digits(text, 2, 2)?;
            moment.year = Some(2000 + value.parse::<u32>().ok()?);
            Some(rest)
        }
        Part::MonthName { is_short } => {
            let (at, rest) = name(text, &MONTHS, *is_short)?;
            moment.month = u32::try_from(at + 1).ok();
            Some(rest)
        }
        Part::DayName { is_short } => name(text, &DAYS, *is_short).map(|(_, rest)| rest),
        Part::Fraction(most) => {
            let (value, rest) = digits(text, 1, *most)?;
            value.clone_into(&mut moment.fraction);
            Some(rest)
        }
        Part::HalfDay => {
            let (half, rest) = text.split_at_checked(2)?;
            moment.is_afternoon = match half.to_ascii_uppercase().as_str() {
                "AM" => Some(false),
                "PM" => Some(true),
                _ => return None,
            };
            Some(rest)
        }
        Part::Offset => offset(text, moment),
    }
}

fn digits(text: &str, least: usize, most: usize) -> Option<(&str, &str)> {
    let length = text.bytes().take(most).take_while(u8::is_ascii_digit).count();
    text.split_at_checked(length).filter(|_| length >= least)
}

fn name<'a>(text: &'a str, names: &[&str], is_short: bool) -> Option<(usize, &'a str)> {
    names.iter().enumerate().find_map(|(at, name)| {
        let name = if is_short { name.get(..SHORT_NAME)? } else { name };
        let (found, rest) = text.split_at_checked(name.len())?;
        found.eq_ignore_ascii_case(name).then_some((at, rest))
    })
}

/// `Z`, `UTC`, `+01:00`, `+0100` or `+01`.
fn offset<'a>(text: &'a str, moment: &mut Moment) -> Option<&'a str> {
    for zone in ["UTC", "GMT", "Z"] {
        if let Some(rest) = text.strip_prefix(zone) {
            "Z".clone_into(&mut moment.offset);
            return Some(rest);
        }
    }
    let sign = text.chars().next().filter(|sign| matches!(sign, '+' | '-'))?;
    let (hours, rest) = digits(text.get(1..)?, 2, 2)?;
    let after = rest.strip_prefix(':').unwrap_or(rest);
    let (minutes, rest) = digits(after, 2, 2).unwrap_or(("00", rest));
    moment.offset = format!("{sign}{hours}:{minutes}");
    Some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn date(pattern: &str, text: &str) -> Option<String> {
        let mut iso = String::new();
        TimePattern::new(pattern).unwrap().date(text, &mut iso).map(|()| iso)
    }

    fn timestamp(pattern: &str, text: &str) -> Option<String> {
        let mut iso = String::new();
        TimePattern::new(pattern).unwrap().timestamp(text, &mut iso).map(|()| iso)
    }

    #[test]
    fn dates_are_read_by_their_pattern_alone() {
        for (pattern, text, iso) in [
            ("dd/MM/yyyy", "31/12/2025", "2025-12-31"),
            ("d.M.yy", "1.2.26", "2026-02-01"),
            ("M/d/yyyy", "1/31/2026", "2026-01-31"),
            ("yyyyMMdd", "20260131", "2026-01-31"),
            ("d MMM yyyy", "31 jan 2026", "2026-01-31"),
            ("MMMM d, yyyy", "May 5, 2026", "2026-05-05"),
            ("EEE d MMM yyyy", "Sat 31 Jan 2026", "2026-01-31"),
            ("MM/yyyy", "02/2026", "2026-02-01"),
            ("yyyy'W'MM'''s' dd", "2026W01's 31", "2026-01-31"),
        ] {
            assert_eq!(date(pattern, text).as_deref(), Some(iso), "{pattern}");
        }
        for (pattern, text) in
            [("dd/MM/yyyy", "2025-12-31"), ("dd/MM/yyyy", "1/2/2026"), ("dd/MM/yy", "31/12/2025"), ("d/M/yyyy", "")]
        {
            assert_eq!(date(pattern, text), None, "{pattern} {text}");
        }
    }

    #[test]
    fn times_keep_their_half_of_the_day_their_fraction_and_their_zone() {
        for (pattern, text, iso) in [
            ("dd.MM.yyyy HH:mm:ss", "31.12.2025 08:30:15", "2025-12-31T08:30:15"),
            ("M/d/yyyy h:mm a", "1/31/2026 12:05 AM", "2026-01-31T00:05:00"),
            ("M/d/yyyy h:mm a", "1/31/2026 1:05 pm", "2026-01-31T13:05:00"),
            ("yyyy-MM-dd'T'HH:mm:ss[.SSS][XXX]", "2026-01-31T13:05:07.25+01:00", "2026-01-31T13:05:07.25+01:00"),
            ("yyyy-MM-dd'T'HH:mm:ss[.SSS][XXX]", "2026-01-31T13:05:07", "2026-01-31T13:05:07"),
            ("dd/MM/yyyy HH:mm Z", "31/01/2026 13:05 -0530", "2026-01-31T13:05:00-05:30"),
            ("dd/MM/yyyy", "31/01/2026", "2026-01-31T00:00:00"),
        ] {
            assert_eq!(timestamp(pattern, text).as_deref(), Some(iso), "{pattern}");
        }
        assert_eq!(timestamp("M/d/yyyy h:mm a", "1/31/2026 13:05 PM"), None);
    }

    #[test]
    fn patterns_that_mean_something_else_are_refused_with_the_right_letters() {
        for (pattern, says) in [
            ("YYYY-MM-DD", "yyyy"),
            ("DD/MM/yyyy", "dd"),
            ("%d/%m/%Y", "dd/MM/yyyy"),
            ("dd/mm/yyyy", "MM"),
            ("yyyy-MM-ddTHH:mm", "'T'"),
            ("dd/MM/yyyy hh:mm", "HH"),
            ("dd/MM/yyyy [HH:mm", "']'"),
            ("dd MMMMM yyyy", "5 times"),
            ("yyyy-MM-dd 'at", "closed"),
        ] {
            let error = TimePattern::new(pattern).unwrap_err();
            assert!(error.contains(says), "{pattern}: {error}");
        }
    }

    #[test]
    fn a_pattern_that_nests_too_deeply_is_refused_and_ends_no_process() {
        let pattern = format!("yyyy-MM-dd{}", "[".repeat(1_000_000));
        for refused in [TimePattern::new(&pattern).map(|_| String::new()), strftime(&pattern)] {
            assert!(refused.unwrap_err().contains("inside each other"));
        }
        assert_eq!(date("yyyy-MM[-dd[ HH[:mm]]]", "2026-01-31").as_deref(), Some("2026-01-31"));
    }

    #[test]
    fn patterns_have_their_counterpart_in_strftime() {
        for (pattern, expected) in [
            ("dd/MM/yyyy", "%d/%m/%Y"),
            ("d.M.yy H:mm", "%-d.%-m.%y %-H:%M"),
            ("yyyy-MM-dd'T'HH:mm:ss.SSSXXX", "%Y-%m-%dT%H:%M:%S.%3f%:z"),
            ("EEE, d MMMM hh:mm a", "%a, %-d %B %I:%M %p"),
            ("100%", "100%%"),
        ] {
            assert_eq!(strftime(pattern).as_deref(), Ok(expected), "{pattern}");
        }
        assert!(strftime("DD/MM/yyyy").unwrap_err().contains("dd"));
        assert!(strftime("HH:mm:ss.S").unwrap_err().contains("SSS"));
    }
}
