//! The values of intervals as they are written. Pure.

use crate::tree::IntervalField::{Day, Hour, Minute, Month, Second, Year};
use crate::tree::{IntervalField, IntervalFields, Literal};

/// Amounts are counted in billionths.
const ONE: i128 = 1_000_000_000;
const NANOS_PER_DAY: i128 = 86_400 * ONE;
const MICROS_PER_DAY: i128 = NANOS_PER_DAY / 1_000;

/// The field of a unit, and its size in months or nanoseconds.
pub(crate) type Unit = (IntervalField, i128);

/// Names, and the abbreviations that are read inside a string.
const UNITS: [(&str, &[&str], Unit); 12] = [
    ("year", &["y", "yr", "yrs"], (Year, 12)),
    ("month", &["mon", "mons"], (Month, 1)),
    ("day", &["d"], (Day, NANOS_PER_DAY)),
    ("hour", &["h", "hr", "hrs"], (Hour, 3_600 * ONE)),
    ("minute", &["m", "min", "mins"], (Minute, 60 * ONE)),
    ("second", &["s", "sec", "secs"], (Second, ONE)),
    ("week", &["w"], (Day, 7 * NANOS_PER_DAY)),
    ("millisecond", &["ms", "msec", "msecs", "msecond", "mseconds"], (Second, 1_000_000)),
    ("microsecond", &["us", "usec", "usecs", "usecond", "useconds"], (Second, 1_000)),
    ("nanosecond", &[], (Second, 1)),
    ("decade", &["dec", "decs"], (Year, 120)),
    ("century", &["c", "cent", "cents", "centuries"], (Year, 1_200)),
];
/// So many of the units, from the first, are fields.
const FIELDS: usize = 6;

/// The months, days and microseconds of a string that is cast to `INTERVAL`: `1 month -2 days 3.5 seconds`.
pub fn parse_calendar_interval(text: &str) -> Option<(i32, i32, i64)> {
    let has_unit = text.trim_end().ends_with(char::is_alphabetic);
    totals(&quantities(text).filter(|found| has_unit && !found.is_empty())?)
}

/// The months or microseconds of a string that is cast to an interval with these fields: `-1 02:03`, or
/// `INTERVAL -'1 02:03' DAY TO MINUTE`.
pub fn parse_interval(text: &str, fields: IntervalFields) -> Option<i64> {
    let (sign, value) = match text.split('\'').collect::<Vec<_>>().as_slice() {
        [keyword, value, names] => {
            let keyword = keyword.trim().to_ascii_lowercase();
            let (sign, rest) = split_sign(keyword.strip_prefix("interval")?);
            let (start, end) = match names.split_whitespace().collect::<Vec<_>>().as_slice() {
                [only] => (field(only)?, field(only)?),
                [start, to, end] if to.eq_ignore_ascii_case("TO") => (field(start)?, field(end)?),
                _ => return None,
            };
            (rest.is_empty() && (start, end) == (fields.start, fields.end)).then_some((sign, *value))?
        }
        _ => (1, text),
    };
    let signed: Vec<_> =
        field_quantities(value, fields)?.into_iter().map(|(amount, unit)| (sign * amount, unit)).collect();
    let Literal::Interval { months, micros, .. } = sum(&signed)? else { return None };
    Some(if fields.end <= Month { i64::from(months) } else { micros })
}

/// The unit of this name, in the singular or plural.
pub(crate) fn unit(word: &str) -> Option<Unit> {
    find_unit(word, UNITS.len())
}

pub(crate) fn field(word: &str) -> Option<IntervalField> {
    find_unit(word, FIELDS).map(|(field, _)| field)
}

fn find_unit(word: &str, among: usize) -> Option<Unit> {
    let singular = word.strip_suffix(['s', 'S']).unwrap_or(word);
    UNITS.into_iter().take(among).find(|(name, ..)| name.eq_ignore_ascii_case(singular)).map(|(.., unit)| unit)
}

/// A number with a sign, in billionths.
pub(crate) fn amount(text: &str) -> Option<i128> {
    let (sign, digits) = split_sign(text);
    let digits = digits.trim_start();
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    if matches!(digits, "" | ".") || !whole.bytes().chain(fraction.bytes()).all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    Some(sign * format!("{whole}{fraction:0<9.9}").parse::<i128>().ok()?)
}

/// The amounts and units in `1 day -2 hours`.
pub(crate) fn quantities(text: &str) -> Option<Vec<(i128, Unit)>> {
    let text = text.trim().to_ascii_lowercase();
    let (mut rest, mut found) = (text.strip_prefix("interval").unwrap_or(&text), Vec::new());
    while !rest.is_empty() {
        let (digits, after) = rest.split_at(rest.find(char::is_alphabetic).unwrap_or(rest.len()));
        let (word, after) = after.split_at(after.find(|letter: char| !letter.is_alphabetic()).unwrap_or(after.len()));
        // Stored queries may end one with seconds that have no unit.
        let word = if word.is_empty() && !found.is_empty() { "s" } else { word };
        let abbreviated = || UNITS.into_iter().find(|(_, short, _)| short.contains(&word)).map(|(.., unit)| unit);
        found.push((amount(digits)?, unit(word).or_else(abbreviated)?));
        rest = after;
    }
    // An interval counts microseconds, so other nanoseconds would be lost.
    found.iter().all(|(amount, unit)| *unit != (Second, 1) || amount % (1_000 * ONE) == 0).then_some(found)
}

/// The amounts and units in `1-2` for `YEAR TO MONTH`, or in `1 02:03:04.5` for `DAY TO SECOND`.
pub(crate) fn field_quantities(text: &str, fields: IntervalFields) -> Option<Vec<(i128, Unit)>> {
    let (sign, mut rest) = split_sign(text);
    let mut found: Vec<(i128, Unit)> = Vec::new();
    let units = UNITS.into_iter().take(FIELDS).map(|(.., unit)| unit);
    for (field, size) in units.filter(|(field, _)| (fields.start..=fields.end).contains(field)) {
        let separator = match field {
            Year => '-',
            Day => ' ',
            _ => ':',
        };
        let (digits, after) = if field == fields.end { (rest, "") } else { rest.split_once(separator)? };
        let is_number = digits.bytes().all(|digit| digit.is_ascii_digit() || (digit == b'.' && field == Second));
        let value = amount(digits).filter(|_| is_number)?;
        if found.last().is_some_and(|(_, (_, larger))| value >= larger / size * ONE) {
            return None;
        }
        found.push((sign * value, (field, size)));
        rest = after;
    }
    Some(found)
}

/// The interval of all quantities together.
pub(crate) fn sum(quantities: &[(i128, Unit)]) -> Option<Literal> {
    let mut used = Vec::new();
    for &(amount, (field, _)) in quantities {
        used.push(field);
        used.extend((amount % ONE != 0).then_some(if field == Year { Month } else { Second }));
    }
    let (start, end) = (*used.iter().min()?, *used.iter().max()?);
    let fields = (end <= Month || start >= Day).then_some(IntervalFields { start, end });
    let (months, mut days, mut micros) = totals(quantities)?;
    if fields.is_some() {
        (days, micros) = (0, i64::try_from(i128::from(micros) + i128::from(days) * MICROS_PER_DAY).ok()?);
    }
    Some(Literal::Interval { months, days, micros, fields })
}

/// Months, days and microseconds. A fraction goes to the smaller fields, where a month has 30 days.
fn totals(quantities: &[(i128, Unit)]) -> Option<(i32, i32, i64)> {
    let (mut months, mut days, mut micros) = (0_i128, 0_i128, 0_i128);
    for &(amount, (field, size)) in quantities {
        let scaled = amount.checked_mul(size)?;
        let nanos = match field {
            Year => 0,
            Month => scaled % ONE * 30 * NANOS_PER_DAY / ONE,
            _ => scaled / ONE,
        };
        let whole_days = if field <= Day { nanos / NANOS_PER_DAY } else { 0 };
        months += if field <= Month { scaled / ONE } else { 0 };
        days += whole_days;
        micros += nanos / 1_000 - whole_days * MICROS_PER_DAY;
    }
    Some((i32::try_from(months).ok()?, i32::try_from(days).ok()?, i64::try_from(micros).ok()?))
}

fn split_sign(text: &str) -> (i128, &str) {
    let text = text.trim();
    (if text.starts_with('-') { -1 } else { 1 }, text.strip_prefix(['+', '-']).unwrap_or(text))
}
