//! A pattern such as `YYYY-MM-DD`, as a list of its items. Pure.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use crate::error::{Error, Result};

const MAX_PATTERN_BYTES: usize = 1 << 20;
const MAX_CACHED_PATTERNS: usize = 8;
const MAX_CACHED_PATTERN_BYTES: usize = 256;

pub(super) const ROMAN_MONTHS: [&str; 12] = ["I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Item {
    Field(Field),
    /// A blank or a sign outside quotes, which stands for any other in the input.
    Separator(char),
    Literal(char),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Field {
    pub key: Key,
    /// In upper case.
    pub name: &'static str,
    pub case: Case,
    /// `FM`: without zeros and blanks that fill it.
    pub is_compact: bool,
    /// `TM`: names are English all the same, and are not filled.
    pub is_translated: bool,
    /// `TH` or `th`.
    pub ordinal: Option<Case>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Case {
    Upper,
    Lower,
    Capitalized,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Key {
    Century,
    /// With so many digits.
    Year(u8),
    YearWithComma,
    IsoYear(u8),
    Era,
    Quarter,
    Month,
    MonthName,
    ShortMonthName,
    RomanMonth,
    WeekOfYear,
    WeekOfMonth,
    IsoWeek,
    Day,
    DayOfYear,
    IsoDayOfYear,
    Weekday,
    IsoWeekday,
    WeekdayName,
    ShortWeekdayName,
    Julian,
    Meridiem,
    Hour12,
    Hour24,
    Minute,
    Second,
    SecondOfDay,
    /// With so many digits.
    Fraction(u8),
    Zone,
    Offset,
    OffsetHours,
    OffsetMinutes,
    /// `FX`: from here on, blanks in the input count.
    Exact,
}

/// A name stands before those that it begins with.
const KEYS: [(&str, Key); 54] = [
    ("A.D.", Key::Era),
    ("A.M.", Key::Meridiem),
    ("AD", Key::Era),
    ("AM", Key::Meridiem),
    ("B.C.", Key::Era),
    ("BC", Key::Era),
    ("CC", Key::Century),
    ("DAY", Key::WeekdayName),
    ("DDD", Key::DayOfYear),
    ("DD", Key::Day),
    ("DY", Key::ShortWeekdayName),
    ("D", Key::Weekday),
    ("FF1", Key::Fraction(1)),
    ("FF2", Key::Fraction(2)),
    ("FF3", Key::Fraction(3)),
    ("FF4", Key::Fraction(4)),
    ("FF5", Key::Fraction(5)),
    ("FF6", Key::Fraction(6)),
    ("FX", Key::Exact),
    ("HH24", Key::Hour24),
    ("HH12", Key::Hour12),
    ("HH", Key::Hour12),
    ("IDDD", Key::IsoDayOfYear),
    ("ID", Key::IsoWeekday),
    ("IW", Key::IsoWeek),
    ("IYYY", Key::IsoYear(4)),
    ("IYY", Key::IsoYear(3)),
    ("IY", Key::IsoYear(2)),
    ("I", Key::IsoYear(1)),
    ("J", Key::Julian),
    ("MI", Key::Minute),
    ("MM", Key::Month),
    ("MONTH", Key::MonthName),
    ("MON", Key::ShortMonthName),
    ("MS", Key::Fraction(3)),
    ("OF", Key::Offset),
    ("P.M.", Key::Meridiem),
    ("PM", Key::Meridiem),
    ("Q", Key::Quarter),
    ("RM", Key::RomanMonth),
    ("SSSSS", Key::SecondOfDay),
    ("SSSS", Key::SecondOfDay),
    ("SS", Key::Second),
    ("TZH", Key::OffsetHours),
    ("TZM", Key::OffsetMinutes),
    ("TZ", Key::Zone),
    ("US", Key::Fraction(6)),
    ("WW", Key::WeekOfYear),
    ("W", Key::WeekOfMonth),
    ("Y,YYY", Key::YearWithComma),
    ("YYYY", Key::Year(4)),
    ("YYY", Key::Year(3)),
    ("YY", Key::Year(2)),
    ("Y", Key::Year(1)),
];

thread_local! {
    /// A pattern is nearly always a constant, and a query has few of them.
    static RECENT: RefCell<VecDeque<(String, Rc<[Item]>)>> = const { RefCell::new(VecDeque::new()) };
}

pub(super) fn parse(pattern: &str) -> Result<Rc<[Item]>> {
    if pattern.len() > MAX_PATTERN_BYTES {
        let message = format!("a pattern has {} bytes: expected at most {MAX_PATTERN_BYTES}", pattern.len());
        return Err(Error::new("54000", message));
    }
    if pattern.len() > MAX_CACHED_PATTERN_BYTES {
        return Ok(items(pattern).into());
    }
    Ok(RECENT.with_borrow_mut(|recent| {
        if let Some((_, items)) = recent.iter().find(|(known, _)| known == pattern) {
            return Rc::clone(items);
        }
        let items: Rc<[Item]> = items(pattern).into();
        recent.truncate(MAX_CACHED_PATTERNS - 1);
        recent.push_front((pattern.to_owned(), Rc::clone(&items)));
        items
    }))
}

fn items(mut rest: &str) -> Vec<Item> {
    let mut items = Vec::new();
    loop {
        let prefix = ["FM", "fm", "TM", "tm"].into_iter().find(|prefix| rest.starts_with(prefix)).unwrap_or_default();
        rest = rest.strip_prefix(prefix).unwrap_or(rest);
        if let Some((field, after)) = field(rest, prefix) {
            items.push(Item::Field(field));
            rest = after;
            continue;
        }
        let mut characters = rest.strip_prefix('\\').filter(|after| after.starts_with('"')).unwrap_or(rest).chars();
        match characters.next() {
            None => return items,
            Some('"') if rest.starts_with('"') => {
                while let Some(own) = characters.next().filter(|own| *own != '"') {
                    items.push(Item::Literal(if own == '\\' { characters.next().unwrap_or(own) } else { own }));
                }
            }
            Some(own) if is_separator(own) => items.push(Item::Separator(own)),
            Some(own) => items.push(Item::Literal(own)),
        }
        rest = characters.as_str();
    }
}

fn field<'a>(text: &'a str, prefix: &str) -> Option<(Field, &'a str)> {
    KEYS.into_iter().find_map(|(name, key)| {
        let (written, rest) =
            text.split_at_checked(name.len()).filter(|(written, _)| written.eq_ignore_ascii_case(name))?;
        let is_name = matches!(key, Key::MonthName | Key::ShortMonthName | Key::WeekdayName | Key::ShortWeekdayName);
        let case = match written.bytes().rposition(|byte| byte.is_ascii_uppercase()) {
            _ if written == name => Case::Upper,
            None => Case::Lower,
            Some(0) if is_name => Case::Capitalized,
            Some(_) => return None,
        };
        let suffixes = [("TH", Some(Case::Upper)), ("th", Some(Case::Lower)), ("SP", None)];
        let suffix = suffixes.into_iter().find_map(|(suffix, ordinal)| Some((rest.strip_prefix(suffix)?, ordinal)));
        let (rest, ordinal) = suffix.unwrap_or((rest, None));
        let (is_compact, is_translated) = (prefix.eq_ignore_ascii_case("FM"), prefix.eq_ignore_ascii_case("TM"));
        Some((Field { key, name, case, is_compact, is_translated, ordinal }, rest))
    })
}

pub(super) fn is_space(own: char) -> bool {
    matches!(own, ' ' | '\t'..='\r')
}

pub(super) fn is_separator(own: char) -> bool {
    is_space(own) || own.is_ascii_punctuation()
}
