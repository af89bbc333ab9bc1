//! What the values of a column could be: their plain type, and where they have none, the spellings of numbers and dates
//! that fit all of them. Pure.

use std::net::Ipv4Addr;
use std::sync::LazyLock;

use lake_engine_base::zone::Zone;
use lake_job::TimePattern;

use super::spelling::Spelling;
use crate::kind::Kind;
use crate::text::shown;
use crate::{days, values};

/// Values after which a column that is mostly text is left alone.
const ENOUGH_TEXTS: u32 = 20;
/// No date is longer.
const LONGEST_TIME: usize = 40;

/// Dates as people write them. A year of two digits may also stand first, so it decides nothing.
const DATES: [&str; 20] = [
    "d/M/yyyy",
    "M/d/yyyy",
    "d.M.yyyy",
    "d-M-yyyy",
    "M-d-yyyy",
    "yyyy/M/d",
    "yyyy.M.d",
    "d MMM yyyy",
    "d-MMM-yyyy",
    "d-MMM-yy",
    "MMM d, yyyy",
    "d MMMM yyyy",
    "MMMM d, yyyy",
    "yyyyMMdd",
    "d/M/yy",
    "M/d/yy",
    "yy/M/d",
    "d.M.yy",
    "yy.M.d",
    "d-M-yy",
];
const TIMES: [&str; 6] = ["", " H:mm", " H:mm:ss", " H:mm:ss.SSSSSS", " h:mm a", " h:mm:ss a"];

/// Whole numbers of twelve digits are shown as `4.00612E+12`,
const FEWEST_SHORTENED: u32 = 11;
/// with so many characters before the `E` at most.
const LONGEST_SHORTENED: usize = 7;
const UNITS: [char; 6] = ['$', '€', '£', '¥', '%', ' '];
/// Digits of a telephone number behind its plus, or between blanks.
const FEWEST_PHONE_DIGITS: usize = 9;

static PATTERNS: LazyLock<Vec<(String, TimePattern)>> = LazyLock::new(|| {
    let texts = DATES.iter().flat_map(|date| TIMES.iter().map(move |time| format!("{date}{time}")));
    texts.filter_map(|text| TimePattern::new(&text).ok().map(|pattern| (text, pattern))).collect()
});

/// What a text is when it is read as it stands.
pub(super) fn kind_of(text: &str) -> Kind {
    if is_whole_number(text) {
        // Digits that no bigint holds would lose some as a double.
        if is_code(text) || values::integer(text).is_none() { Kind::Text } else { Kind::Integer }
    } else if values::looks_like_double(text) {
        Kind::Double
    } else if values::looks_like_boolean(text) {
        Kind::Boolean
    } else if values::looks_like_date(text) {
        Kind::Date
    } else if values::looks_like_timestamp(text) {
        Kind::Timestamp
    } else {
        Kind::Text
    }
}

fn is_whole_number(text: &str) -> bool {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a number would lose a part of these digits: zeros at their start, or the plus of a telephone number.
#[inline]
pub(super) fn is_code(text: &str) -> bool {
    let has_plus = matches!(text.as_bytes(), [b'+', digits @ ..] if digits.len() >= FEWEST_PHONE_DIGITS);
    has_plus || matches!(text.as_bytes(), [b'-' | b'+', b'0', b'0'..=b'9', ..] | [b'0', b'0'..=b'9', ..])
}

/// Whether a text is written like a telephone number: `+49 151 234 567`, `600 123 456`.
fn is_phone(text: &str) -> bool {
    let digits = text.strip_prefix('+').unwrap_or(text);
    let is_spaced = digits.contains(' ') && digits.bytes().all(|byte| byte == b' ' || byte.is_ascii_digit());
    is_spaced && (digits.len() < text.len() || digits.replace(' ', "").len() >= FEWEST_PHONE_DIGITS)
}

/// Ways to read numbers, as a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Readings(u8);

impl Default for Readings {
    /// All of them, as long as no value was seen.
    fn default() -> Self {
        Self(u8::MAX)
    }
}

impl Readings {
    const NONE: Self = Self(0);
    /// As it stands.
    const PLAIN: u8 = 1;
    const POINT: u8 = 2;
    const COMMA: u8 = 4;
    /// Without a fraction when read with a decimal comma.
    const WHOLE_WITH_COMMA: u8 = 8;
    const WHOLE_WITH_POINT: u8 = 16;

    fn of(text: &str, is_plain: bool) -> Self {
        // An address such as 192.168.178.101 has its points where a number has them between thousands.
        if text.parse::<Ipv4Addr>().is_ok() {
            return Self::NONE;
        }
        let mut set = if is_plain { Self::PLAIN } else { 0 };
        let mut scratch = String::new();
        for (decimal, reads, is_whole) in
            [('.', Self::POINT, Self::WHOLE_WITH_POINT), (',', Self::COMMA, Self::WHOLE_WITH_COMMA)]
        {
            let spelling = Spelling::Number { decimal, thousands: None };
            if let Some(plain) = spelling.plain(text, &mut scratch) {
                set |= reads | if values::integer(plain).is_some() { is_whole } else { 0 };
            }
        }
        Self(set)
    }

    fn has(self, any: u8) -> bool {
        self.0 & any != 0
    }

    /// Every value can be read as it stands.
    pub(super) fn is_plain(self) -> bool {
        self.has(Self::PLAIN)
    }

    /// Whether every value can be read with this decimal sign, perhaps with other signs between thousands.
    pub(super) fn with(self, decimal: char) -> bool {
        self.has(if decimal == ',' { Self::COMMA } else { Self::POINT | Self::PLAIN })
    }

    /// The decimal sign: the only one that fits, else that of the other columns, else a point where it makes no
    /// difference.
    pub(super) fn sign(self, common: Option<char>) -> Option<char> {
        let is_whole = self.whole_with('.') && self.whole_with(',');
        self.decimal().or(common.filter(|sign| self.with(*sign))).or(is_whole.then_some('.'))
    }

    /// Whether no value has a fraction then.
    pub(super) fn whole_with(self, decimal: char) -> bool {
        self.has(if decimal == ',' { Self::WHOLE_WITH_COMMA } else { Self::WHOLE_WITH_POINT })
    }

    /// The decimal sign, where only one fits.
    pub(super) fn decimal(self) -> Option<char> {
        match (self.with('.'), self.with(',')) {
            (true, false) => Some('.'),
            (false, true) => Some(','),
            _ => None,
        }
    }
}

/// A column as far as its values were seen.
#[derive(Debug, Clone, Default)]
pub(super) struct Evidence {
    /// What all values are as they stand.
    pub kind: Kind,
    /// How all that are numbers can be read.
    pub readings: Readings,
    /// The number that left the fewest readings.
    pub number: Option<String>,
    /// Patterns that fit all values that are dates or times and not in ISO form; `None` before the first one.
    patterns: Option<Vec<usize>>,
    /// The value that left the fewest patterns.
    pub time: Option<String>,
    /// Values that are numbers, dates or times, dates or times in ISO form, and none of these.
    numbers: u32,
    times: u32,
    iso_times: u32,
    texts: u32,
    text: Option<String>,
    /// Those of the numbers that may be telephone numbers.
    phones: u32,
    /// The day that spreadsheets could mean by the first number, as long as all could be days.
    serial: Option<i64>,
    /// The first number, as long as all could be dates without signs.
    compact: Option<String>,
}

impl Evidence {
    /// Takes in a value, not NULL, of a column of which nothing is known.
    pub(super) fn add(&mut self, text: &str) {
        if self.kind == Kind::Text && self.texts > ENOUGH_TEXTS.max(self.numbers + self.times) {
            return;
        }
        let kind = kind_of(text);
        self.kind = self.kind.merge(kind);
        match kind {
            Kind::Null => {}
            Kind::Integer => {
                self.add_day(text);
                self.numbers += 1;
            }
            Kind::Double => self.add_plain_number(text),
            Kind::Date | Kind::Timestamp => self.add_iso_time(),
            Kind::Boolean => self.add_text(text),
            // Digits that are no bigint are a code.
            Kind::Text if is_whole_number(text) => self.add_text(text),
            Kind::Text => self.add_foreign(text),
        }
    }

    /// Whether a text is a number, a date in ISO form or a truth value.
    pub(super) fn is_typed(text: &str) -> bool {
        kind_of(text) != Kind::Text || Readings::of(text, false) != Readings::NONE
    }

    /// Takes in a value of a column that is declared as a number.
    pub(super) fn add_number(&mut self, text: &str) {
        let text = text.trim();
        if is_whole_number(text) {
            self.numbers += 1;
        } else if values::double(text).is_some() {
            self.add_plain_number(text);
        } else if !self.narrow_readings(text, Readings::of(text, false)) {
            self.add_text(text);
        }
    }

    /// Takes in a value of a column that is declared as a date or time.
    pub(super) fn add_time(&mut self, text: &str) {
        let text = text.trim();
        if values::timestamp(text, &Zone::UTC).is_some() {
            self.add_iso_time();
        } else if !self.narrow_patterns(text) {
            self.add_text(text);
        }
    }

    fn add_day(&mut self, text: &str) {
        if self.numbers == 0 || self.serial.is_some() {
            let day = days::serial(text);
            self.serial = self.serial.or(day).filter(|_| day.is_some());
        }
        if self.numbers == 0 || self.compact.is_some() {
            let first = self.compact.take().unwrap_or_else(|| text.to_owned());
            self.compact = days::is_compact(text).then_some(first);
        }
    }

    fn add_plain_number(&mut self, text: &str) {
        self.add_day(text);
        // Once a comma and whole numbers are out of question, a plain number says nothing new.
        if self.readings.with(',') || self.readings.whole_with('.') || self.number.is_none() {
            self.narrow_readings(text, Readings::of(text, true));
        } else {
            self.numbers += 1;
        }
    }

    fn add_iso_time(&mut self) {
        self.times += 1;
        self.iso_times += 1;
    }

    fn add_foreign(&mut self, text: &str) {
        if self.narrow_readings(text, Readings::of(text, false)) {
            self.phones += u32::from(is_phone(text));
        } else if !self.narrow_patterns(text) {
            self.add_text(text);
        }
    }

    fn add_text(&mut self, text: &str) {
        self.texts += 1;
        self.text.get_or_insert_with(|| text.to_owned());
    }

    /// Whether the value is a number in some reading.
    fn narrow_readings(&mut self, text: &str, readings: Readings) -> bool {
        if readings == Readings::NONE {
            return false;
        }
        self.numbers += 1;
        let narrowed = Readings(self.readings.0 & readings.0);
        if self.number.is_none() || narrowed != self.readings {
            self.number = Some(text.to_owned());
        }
        self.readings = narrowed;
        true
    }

    /// Whether the value is a date or a time in a form that fits those before it.
    fn narrow_patterns(&mut self, text: &str) -> bool {
        // All patterns are tried until a first one fits, which would take long for each of many texts.
        let is_hopeless = self.patterns.is_none() && self.texts > ENOUGH_TEXTS;
        if is_hopeless || text.len() > LONGEST_TIME || !text.bytes().any(|byte| byte.is_ascii_digit()) {
            return false;
        }
        let fits = |at: &usize| PATTERNS.get(*at).is_some_and(|(_, pattern)| fits(pattern, text));
        let fitting: Vec<usize> = match &self.patterns {
            None => (0..PATTERNS.len()).filter(fits).collect(),
            Some(known) => known.iter().copied().filter(fits).collect(),
        };
        if fitting.is_empty() {
            return false;
        }
        self.times += 1;
        if self.patterns.as_ref().is_none_or(|known| known.len() > fitting.len()) {
            self.time = Some(text.to_owned());
            self.patterns = Some(fitting);
        }
        true
    }

    /// Of several orders of day and month that fit, keeps that of an `earlier` pattern.
    pub(super) fn prefer(&mut self, earlier: Option<&str>) {
        let (Some(earlier), Some(fitting)) = (earlier, &mut self.patterns) else { return };
        let is_alike =
            |at: &usize| PATTERNS.get(*at).is_some_and(|(text, _)| text.split(' ').next() == earlier.split(' ').next());
        if fitting.iter().any(is_alike) {
            fitting.retain(is_alike);
        }
    }

    /// Every value is a number, and not all of them can be telephone numbers.
    pub(super) fn is_numeric(&self) -> bool {
        self.numbers > self.phones && self.times == 0 && self.texts == 0
    }

    /// The decimal sign, where only one fits and the values are numbers but for a few.
    pub(super) fn decimal(&self) -> Option<char> {
        let are_numbers = self.number.is_some() && self.times == 0 && self.texts * 2 <= self.numbers;
        self.readings.decimal().filter(|_| are_numbers)
    }

    /// Every value is a date or time, none of them in ISO form.
    pub(super) fn is_foreign_time(&self) -> bool {
        self.times > 0 && self.iso_times == 0 && self.numbers == 0 && self.texts == 0
    }

    /// Every value is a date or time, some of them in ISO form and others not: one of these.
    pub(super) fn mixed_time(&self) -> Option<&str> {
        let is_mixed = self.iso_times > 0 && self.numbers == 0 && self.texts == 0;
        self.time.as_deref().filter(|_| is_mixed)
    }

    /// Whether some value is a date or time in ISO form.
    pub(super) fn has_iso_time(&self) -> bool {
        self.iso_times > 0
    }

    /// The first two patterns that fit all dates or times, each with what it makes of [`Self::time`].
    pub(super) fn patterns(&self, with_time_of_day: bool) -> Vec<(&'static str, String)> {
        let time = self.time.as_deref().unwrap_or_default().trim();
        let found = self.patterns.iter().flatten().filter_map(|at| PATTERNS.get(*at));
        let reading = |(text, pattern): &'static (String, TimePattern)| {
            let mut iso = String::new();
            let read =
                if pattern.has_time() { pattern.timestamp(time, &mut iso) } else { pattern.date(time, &mut iso) };
            read.map(|()| (text.as_str(), iso))
        };
        found.filter(|(_, pattern)| with_time_of_day || !pattern.has_time()).filter_map(reading).take(2).collect()
    }

    /// Few texts among many numbers or dates: how many of how many values, and the first of them.
    pub(super) fn outlier(&self) -> Option<(u32, u32, &str)> {
        // Among codes some have no zeros at their start.
        let text = self.text.as_deref().filter(|text| !is_whole_number(text))?;
        let all = self.numbers + self.times + self.texts;
        (self.texts * 2 <= self.numbers.max(self.times)).then_some((self.texts, all, text))
    }

    /// A text as some programs write codes, so that Excel keeps their zeros: `="00123"`.
    pub(super) fn formula(&self) -> Option<&str> {
        self.text.as_deref().filter(|text| text.len() > 3 && text.starts_with("=\"") && text.ends_with('"'))
    }

    /// A text that is a number but for the sign of a currency or of percents.
    pub(super) fn amount(&self) -> Option<&str> {
        let text = self.text.as_deref()?;
        let bare = text.trim().trim_matches(UNITS);
        (bare.len() < text.trim().len() && Readings::of(bare, false) != Readings::NONE).then_some(text)
    }

    /// A value that spreadsheets could mean as a day, where all could.
    pub(super) fn serial_day(&self) -> Option<i64> {
        self.serial.filter(|_| matches!(self.kind, Kind::Integer | Kind::Double))
    }

    /// A number such as 20260115, where all could be dates.
    pub(super) fn compact_day(&self) -> Option<&str> {
        self.compact.as_deref().filter(|_| self.kind == Kind::Integer)
    }

    /// A number of which a spreadsheet has left only the first digits, as it shows long ones.
    pub(super) fn shortened(&self) -> Option<&str> {
        let is_shortened = |text: &&str| {
            text.split_once("E+").is_some_and(|(digits, power)| {
                digits.len() <= LONGEST_SHORTENED && power.parse::<u32>().is_ok_and(|power| power >= FEWEST_SHORTENED)
            })
        };
        self.number.as_deref().filter(|_| self.kind == Kind::Double).filter(is_shortened)
    }
}

/// What else the texts of a column could be, where all are dates or numbers.
pub(crate) fn other_reading<'a>(texts: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut evidence = Evidence::default();
    let mut texts = texts.peekable();
    let first = *texts.peek()?;
    texts.for_each(|text| evidence.add(text));
    if matches!(evidence.kind, Kind::Integer | Kind::Double) {
        return Some(format!("{} is a number that was typed as text", shown(first)));
    }
    if evidence.is_foreign_time() {
        let readings: Vec<String> = match evidence.patterns(true).as_slice() {
            // Versions look so, too: 1.2.15.
            [("d.M.yy", _)] | [] => return None,
            readings => readings.iter().map(|(pattern, iso)| format!("{iso} by {pattern:?}")).collect(),
        };
        return Some(format!("{} is {}", shown(evidence.time.as_deref()?), readings.join(" and ")));
    }
    if let Some(amount) = evidence.amount() {
        return Some(format!("its numbers have a unit, as in {}", shown(amount)));
    }
    let number = evidence.number.as_deref().filter(|_| evidence.kind == Kind::Text && evidence.is_numeric())?;
    let how = match evidence.readings.decimal() {
        Some(',') => "a number with a decimal comma",
        _ => "a number that was typed as text",
    };
    Some(format!("{} is {how}", shown(number)))
}

/// Whether the text is a date or time of the pattern that exists.
pub(super) fn fits(pattern: &TimePattern, text: &str) -> bool {
    let mut iso = String::new();
    pattern.timestamp(text.trim(), &mut iso).is_some() && values::timestamp(&iso, &Zone::UTC).is_some()
}

#[cfg(test)]
mod tests;
