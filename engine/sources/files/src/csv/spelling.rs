//! How numbers and dates are spelled in a column, and their plain form: `1.234,56` is `1234.56`, `31/12/2025` is
//! `2025-12-31`. Only columns with another spelling than the plain one come here. Pure.

use std::fmt::Write as _;

use arrow::datatypes::DataType;
use lake_engine_base::{EngineError, Result};
use lake_job::TimePattern;
use serde::{Deserialize, Serialize};

/// Signs between thousands besides the point or comma: blanks of several widths,
const BLANKS: [char; 4] = [' ', '\u{a0}', '\u{202f}', '\u{2009}'];
/// and what Swiss programs write, of which newer ones take the second.
const APOSTROPHES: [char; 2] = ['\'', '\u{2019}'];
/// The minus sign of word processors.
const TYPOGRAPHIC_MINUS: char = '\u{2212}';

/// How the values of a column are written, when not plainly. Travels in plans.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Written {
    /// Numbers with this decimal sign and this sign between thousands; `None` = the usual ones.
    Number {
        /// `.` or `,`.
        decimal: char,
        /// Between thousands.
        thousands: Option<char>,
    },
    /// Dates or times by a pattern of Spark's letters.
    Time(String),
}

/// The same, ready to read values.
#[derive(Debug, Clone)]
pub(super) enum Spelling {
    Number { decimal: char, thousands: Option<char> },
    Date(TimePattern),
    Timestamp(TimePattern),
}

impl Spelling {
    /// For a column of this type; `None` where the type has no other spelling.
    ///
    /// # Errors
    /// `invalid-job` (code `csv-options`) for a pattern that is none.
    pub(super) fn new(written: &Written, data_type: &DataType) -> Result<Option<Self>> {
        Ok(match (written, data_type) {
            (Written::Number { decimal, thousands }, data_type) if data_type.is_numeric() => {
                Some(Self::Number { decimal: *decimal, thousands: *thousands })
            }
            (Written::Time(text), DataType::Date32 | DataType::Timestamp(..)) => {
                let pattern = TimePattern::new(text).map_err(|problem| {
                    EngineError::invalid("csv-options", format!("'{text}' is not a pattern of dates: {problem}"))
                })?;
                Some(if *data_type == DataType::Date32 { Self::Date(pattern) } else { Self::Timestamp(pattern) })
            }
            _ => None,
        })
    }

    /// The value in plain form; `None` when it is not written so.
    pub(super) fn plain<'a>(&self, text: &str, plain: &'a mut String) -> Option<&'a str> {
        let text = text.trim();
        plain.clear();
        match self {
            Self::Number { decimal, thousands } => number(text, *decimal, *thousands, plain)?,
            Self::Date(pattern) => pattern.date(text, plain)?,
            Self::Timestamp(pattern) => pattern.timestamp(text, plain)?,
        }
        Some(plain)
    }
}

/// Whether a sign may stand between thousands.
fn is_between_thousands(sign: char, decimal: char, thousands: Option<char>) -> bool {
    match thousands {
        Some(' ' | '\u{a0}' | '\u{202f}') => BLANKS.contains(&sign),
        Some('\'') => APOSTROPHES.contains(&sign),
        Some(thousands) => sign == thousands,
        None => {
            let usual = if decimal == ',' { '.' } else { ',' };
            sign == usual || BLANKS.contains(&sign) || APOSTROPHES.contains(&sign)
        }
    }
}

/// Puts a number into `plain` with a point and nothing between its thousands. A minus may stand behind it, and brackets
/// are one, as accountants write them. `None` when the signs do not stand where this spelling has them: `12.5` is no
/// number with a decimal comma.
fn number(text: &str, decimal: char, thousands: Option<char>, plain: &mut String) -> Option<()> {
    let (is_negative, digits) = without_sign(text);
    if is_negative {
        plain.push('-');
    }
    let (mantissa, exponent) = match digits.find(['e', 'E']) {
        Some(at) => digits.split_at_checked(at)?,
        None => (digits, ""),
    };
    if !is_exponent(exponent) {
        return None;
    }
    let (whole, fraction) = match mantissa.split_once(decimal) {
        Some((whole, fraction)) => (whole, Some(fraction)),
        None => (mantissa, None),
    };
    let mut between: Option<char> = None;
    let mut groups = 0;
    let mut group = 0;
    for character in whole.chars() {
        if character.is_ascii_digit() {
            plain.push(character);
            group += 1;
            continue;
        }
        let is_first = groups == 0 && (1..=3).contains(&group);
        let is_same = between.is_none_or(|known| known == character);
        if !is_between_thousands(character, decimal, thousands) || !is_same || !(is_first || (groups > 0 && group == 3))
        {
            return None;
        }
        between = Some(character);
        groups += 1;
        group = 0;
    }
    // 0.123 has no thousands, nor has 030 123 456.
    if groups > 0 && (group != 3 || whole.starts_with('0')) {
        return None;
    }
    let fraction = fraction.filter(|fraction| !fraction.is_empty());
    if fraction.is_some_and(|fraction| !fraction.bytes().all(|byte| byte.is_ascii_digit())) {
        return None;
    }
    if whole.is_empty() && fraction.is_none() {
        return None;
    }
    if let Some(fraction) = fraction {
        write!(plain, ".{fraction}").ok()?;
    }
    plain.push_str(exponent);
    Some(())
}

/// Nothing, or as in `1e5` and `1E-05`; `250EUR` and `3e` are no numbers.
fn is_exponent(text: &str) -> bool {
    let Some(power) = text.strip_prefix(['e', 'E']) else { return text.is_empty() };
    let digits = power.strip_prefix(['-', '+']).unwrap_or(power);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

fn without_sign(text: &str) -> (bool, &str) {
    let minus = ['-', TYPOGRAPHIC_MINUS];
    if let Some(inner) = text.strip_prefix('(').and_then(|text| text.strip_suffix(')')) {
        return (true, inner.trim());
    }
    if let Some(rest) = text.strip_prefix(minus) {
        return (true, rest.trim_start());
    }
    if let Some(rest) = text.strip_suffix(minus) {
        return (true, rest.trim_end());
    }
    (false, text.strip_prefix('+').unwrap_or(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain(decimal: char, thousands: Option<char>, text: &str) -> Option<String> {
        let mut plain = String::new();
        Spelling::Number { decimal, thousands }.plain(text, &mut plain).map(str::to_owned)
    }

    #[test]
    fn numbers_are_read_only_where_their_signs_stand_right() {
        for (decimal, text, number) in [
            (',', "1.234,56", "1234.56"),
            (',', "99,90", "99.90"),
            (',', "-0,05", "-0.05"),
            (',', "1.234", "1234"),
            (',', "12\u{a0}345\u{a0}678,9", "12345678.9"),
            (',', ",5", ".5"),
            (',', "1,5e3", "1.5e3"),
            ('.', "1,234.50", "1234.50"),
            ('.', "1'234.50", "1234.50"),
            ('.', "1\u{2019}234\u{2019}567.89", "1234567.89"),
            ('.', "(7.05)", "-7.05"),
            ('.', "7.05-", "-7.05"),
            ('.', "\u{2212}7.05", "-7.05"),
            ('.', " 12 ", "12"),
        ] {
            assert_eq!(plain(decimal, None, text).as_deref(), Some(number), "{text}");
        }
        for (decimal, text) in [
            (',', "12.5"),
            (',', "1.2345"),
            (',', "1234.567"),
            (',', "1,2,3"),
            (',', "1.234'567"),
            ('.', "1,23"),
            ('.', "12,34,567"),
            (',', ""),
            (',', "x"),
            (',', ","),
            (',', "1 23"),
            (',', "0.123"),
            (',', "030 123 456"),
            (',', "250EUR"),
            ('.', "3e"),
            ('.', "10e arrondissement"),
        ] {
            assert_eq!(plain(decimal, None, text), None, "{text}");
        }
        assert_eq!(plain('.', Some('\''), "1,234"), None);
        assert_eq!(plain('.', Some('\''), "1\u{2019}234").as_deref(), Some("1234"));
        assert_eq!(plain(',', Some(' '), "1\u{202f}234,5").as_deref(), Some("1234.5"));
    }

    #[test]
    fn a_spelling_goes_with_types_that_have_one() {
        let time = Written::Time("dd/MM/yyyy".to_owned());
        let spelling = Spelling::new(&time, &DataType::Date32).unwrap().unwrap();
        assert_eq!(spelling.plain(" 31/12/2025", &mut String::new()), Some("2025-12-31"));
        assert!(Spelling::new(&time, &DataType::Int64).unwrap().is_none());
        assert_eq!(
            Spelling::new(&Written::Time("DD".to_owned()), &DataType::Date32).unwrap_err().code(),
            "csv-options"
        );
    }
}
