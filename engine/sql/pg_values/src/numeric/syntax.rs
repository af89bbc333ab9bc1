//! The parts of a written number. Pure.

pub(crate) struct Digits<'a> {
    pub(crate) is_negative: bool,
    pub(crate) whole: &'a str,
    pub(crate) fraction: &'a str,
    /// The least or the greatest number, if it is beyond them.
    pub(crate) exponent: i32,
}

impl<'a> Digits<'a> {
    /// The number at the start of a text, and what follows it.
    pub(crate) fn read(text: &'a str) -> Option<(Self, &'a str)> {
        let (is_negative, rest) = split_sign(text);
        let (whole, rest) = split_digits(rest);
        let (fraction, rest) = rest.strip_prefix('.').map_or(("", rest), split_digits);
        let (exponent, rest) = rest.strip_prefix(['e', 'E']).and_then(read_exponent).unwrap_or((0, rest));
        (!whole.is_empty() || !fraction.is_empty()).then_some((Self { is_negative, whole, fraction, exponent }, rest))
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.whole.bytes().chain(self.fraction.bytes()).all(|digit| digit == b'0')
    }
}

/// Without the white space of ASCII around it.
pub(crate) fn trim(text: &str) -> &str {
    text.trim_matches(is_space)
}

/// Whether the sign is a minus, and what follows it.
pub(crate) fn split_sign(text: &str) -> (bool, &str) {
    (text.starts_with('-'), text.strip_prefix(['+', '-']).unwrap_or(text))
}

pub(crate) fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

fn is_space(character: char) -> bool {
    matches!(character, ' ' | '\t'..='\r')
}

fn read_exponent(text: &str) -> Option<(i32, &str)> {
    let (is_negative, rest) = split_sign(text.trim_start_matches(is_space));
    let (digits, rest) = split_digits(rest);
    let size = digits.parse().unwrap_or(i32::MAX);
    (!digits.is_empty()).then_some((if is_negative { -size } else { size }, rest))
}
