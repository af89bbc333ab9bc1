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

fn trim(string: &str) -> &str {
    string.trim_matches(|character: char| character <= ' ')
}

fn are_digits(string: &str) -> bool {
    string.bytes().all(|byte| byte.is_ascii_digit())
}
