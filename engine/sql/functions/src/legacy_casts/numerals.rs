//! Numbers in strings, as casts read them without ANSI mode. `None` is NULL. Pure.

use std::str::FromStr;

/// A fraction is cut off, and an exponent is invalid.
pub(super) fn integer(string: &str) -> Option<i64> {
    let string = trim(string);
    let Some((whole, fraction)) = string.split_once('.') else { return string.parse().ok() };
    if !are_digits(fraction) {
        return None;
    }
    if matches!(whole, "" | "+" | "-") { Some(0) } else { whole.parse().ok() }
}

/// It may end as a literal of Java does: `1.5d`, `2F`.
pub(super) fn float<T: FromStr>(string: &str) -> Option<T> {
    let string = trim(string);
    let is_number = |rest: &&str| rest.ends_with(|last: char| last.is_ascii_digit() || last == '.');
    string.strip_suffix(['d', 'D', 'f', 'F']).filter(is_number).unwrap_or(string).parse().ok()
}

/// The unscaled value, with halves rounded away from zero. ANSI mode reads the same.
pub(crate) fn decimal(string: &str, precision: u8, scale: i8) -> Option<i128> {
    if let Some(ascii) = with_ascii_digits(string) {
        return decimal(&ascii, precision, scale);
    }
    let string = trim(string);
    let (mantissa, exponent) = match string.split_once(['e', 'E']) {
        Some((mantissa, exponent)) => (mantissa, exponent.parse::<i32>().ok()?),
        None => (string, 0),
    };
    let unsigned = mantissa.strip_prefix(['+', '-']).unwrap_or(mantissa);
    let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    if whole.is_empty() && fraction.is_empty() || !are_digits(whole) || !are_digits(fraction) {
        return None;
    }
    let mut digits_left = i64::try_from(whole.len()).ok()? + i64::from(exponent) + i64::from(scale);
    let mut value = 0_i128;
    for digit in whole.bytes().chain(fraction.bytes()) {
        if digits_left <= 0 {
            value = value.checked_add(i128::from(digits_left == 0 && digit >= b'5'))?;
            break;
        }
        value = value.checked_mul(10)?.checked_add(i128::from(digit - b'0'))?;
        digits_left -= 1;
    }
    if digits_left > 0 && value != 0 {
        value = value.checked_mul(10_i128.checked_pow(u32::try_from(digits_left).ok()?)?)?;
    }
    let fits = value < 10_i128.checked_pow(u32::from(precision))?;
    fits.then_some(if mantissa.starts_with('-') { -value } else { value })
}

/// Java reads the digits of other scripts in integers and decimals, such as `１２`. `None` for a string that is none of these.
pub(crate) fn with_ascii_digits(string: &str) -> Option<String> {
    const ZEROS: [u32; 36] = [
        0x660, 0x6F0, 0x7C0, 0x966, 0x9E6, 0xA66, 0xAE6, 0xB66, 0xBE6, 0xC66, 0xCE6, 0xD66, 0xDE6, 0xE50, 0xED0, 0xF20,
        0x1040, 0x1090, 0x17E0, 0x1810, 0x1946, 0x19D0, 0x1A80, 0x1A90, 0x1B50, 0x1BB0, 0x1C40, 0x1C50, 0xA620, 0xA8D0,
        0xA900, 0xA9D0, 0xA9F0, 0xAA50, 0xABF0, 0xFF10,
    ];
    if string.is_ascii() {
        return None;
    }
    let digit =
        |character: char| ZEROS.iter().find_map(|zero| char::from_digit(u32::from(character).checked_sub(*zero)?, 10));
    string.chars().map(|character| if character.is_ascii() { Some(character) } else { digit(character) }).collect()
}

fn trim(string: &str) -> &str {
    string.trim_matches(|character: char| character <= ' ')
}

fn are_digits(string: &str) -> bool {
    string.bytes().all(|byte| byte.is_ascii_digit())
}
