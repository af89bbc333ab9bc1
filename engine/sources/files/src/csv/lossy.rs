//! Values of which a guessed type would lose digits or letters. Pure.

use super::evidence::is_code;
use crate::values;

/// A double keeps so many digits of any number.
const DOUBLE_DIGITS: usize = 15;
/// Digits of a second that a timestamp keeps.
const MICROSECOND_DIGITS: usize = 6;

/// The first value of a column for each kind of loss.
#[derive(Debug, Default)]
pub(super) struct Losses {
    /// More digits than a double keeps.
    pub long: Option<String>,
    /// As `12E3`.
    pub code: Option<String>,
    /// As `01.10` and `1e5`, which are more often numbers than codes.
    pub respelled: Option<String>,
    /// A time with parts of a microsecond.
    pub nanoseconds: Option<String>,
    /// Some value has a decimal point.
    pub has_point: bool,
    /// Some value is no whole number; `17.0` is one.
    pub has_fraction: bool,
}

impl Losses {
    pub(super) fn add_number(&mut self, text: &str) {
        self.has_point = self.has_point || text.contains('.');
        self.has_fraction = self.has_fraction || values::whole(text).is_none();
        let first = if is_too_long(text) {
            &mut self.long
        } else if is_exponent_code(text) {
            &mut self.code
        } else if is_code(text) || has_bare_exponent(text) {
            &mut self.respelled
        } else {
            return;
        };
        first.get_or_insert_with(|| text.to_owned());
    }

    pub(super) fn add_timestamp(&mut self, text: &str) {
        let Some((_, fraction)) = text.split_once(['.', ',']) else { return };
        if fraction.bytes().take_while(u8::is_ascii_digit).skip(MICROSECOND_DIGITS).any(|digit| digit != b'0') {
            self.nanoseconds.get_or_insert_with(|| text.to_owned());
        }
    }

    pub(super) fn is_exact(&self) -> bool {
        self.long.is_none() && self.code.is_none() && self.respelled.is_none()
    }
}

/// Whether a text is a code, or a number that a double would round.
#[inline]
pub(super) fn is_changed_by_double(text: &str) -> bool {
    // Most values are short, and have their point near the end.
    if text.len() <= DOUBLE_DIGITS && matches!(text.as_bytes(), [.., b'.', _] | [.., b'.', _, _] | [_, b'.', ..]) {
        return false;
    }
    is_too_long(text) || (is_code(text) && !text.contains('.')) || is_exponent_code(text)
}

/// Whether a number has more digits than a double keeps. Programs write the doubles that they have with up to 17.
pub(crate) fn is_too_long(text: &str) -> bool {
    if text.len() <= DOUBLE_DIGITS {
        return false;
    }
    if let Some(number) = values::integer(text) {
        // JavaScript and Go write doubles below 1e21 without a point or an exponent.
        let is_double = |double: f64| double.to_string() == text || format!("{double:.0}") == text;
        return is_long_integer(number) && !values::double(text).is_some_and(is_double);
    }
    let digits = text.trim_matches(['-', '+', '0', '.']);
    digits.len() > DOUBLE_DIGITS + 2
        && !digits.contains(['e', 'E'])
        && digits.bytes().filter(u8::is_ascii_digit).count() > DOUBLE_DIGITS + 2
}

/// Whether doubles have gaps between whole numbers of this size.
pub(crate) fn is_long_integer(number: i64) -> bool {
    number.unsigned_abs() > 1 << f64::MANTISSA_DIGITS
}

/// Programs write exponents with a point or a sign, or as in `1e5`.
fn is_exponent_code(text: &str) -> bool {
    has_bare_exponent(text) && !matches!(text.as_bytes(), [b'1'..=b'9', b'e', ..])
}

fn has_bare_exponent(text: &str) -> bool {
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    digits > 0 && matches!(text.as_bytes().get(digits..), Some([b'e' | b'E', b'0'..=b'9', ..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_double_changes_codes_and_long_numbers() {
        for text in ["12E3", "0e12", "00123", "+4930123456", "9007199254740993", "12345678901234567.89"] {
            assert!(is_changed_by_double(text), "{text}");
        }
        for text in ["1e5", "1.2E3", "1E-5", "0.5", "-12", "9007199254740992", "0.30000000000000004"] {
            assert!(!is_changed_by_double(text), "{text}");
        }
    }
}
