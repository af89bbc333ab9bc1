//! Numbers and dates in their plainest spelling. Pure.
//!
//! `None` says only that a text is not that plain. The caller then asks a parser that knows all spellings, such as
//! [`rounded_decimal`].

use arrow::array::{Array, ArrayAccessor, AsArray, Decimal128Array};
use arrow::datatypes::DataType;

use crate::calendar::days_from_civil;

/// Digits that an `i64` always holds.
const MOST_DIGITS: usize = 18;

/// A column of text as decimals, when each text is `[+-]digits[.digits]` and fits the type without rounding.
pub fn plain_decimals(texts: &dyn Array, precision: u8, scale: i8) -> Option<Decimal128Array> {
    let digits = Digits::of(precision, scale)?;
    let values = match texts.data_type() {
        DataType::Utf8View => unscaled(texts.as_string_view(), digits),
        DataType::Utf8 => unscaled(texts.as_string::<i32>(), digits),
        DataType::LargeUtf8 => unscaled(texts.as_string::<i64>(), digits),
        _ => None,
    }?;
    Decimal128Array::new(values.into(), texts.logical_nulls()).with_precision_and_scale(precision, scale).ok()
}

fn unscaled<'a>(texts: impl ArrayAccessor<Item = &'a str>, digits: Digits) -> Option<Vec<i128>> {
    let mut values = vec![0; texts.len()];
    for (row, value) in values.iter_mut().enumerate() {
        if texts.is_valid(row) {
            *value = i128::from(decimal(texts.value(row).as_bytes(), digits)?);
        }
    }
    Some(values)
}

/// How many digits a decimal may have before and after its point.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Digits {
    whole: usize,
    scale: usize,
}

impl Digits {
    pub(crate) fn of(precision: u8, scale: i8) -> Option<Self> {
        let scale = usize::try_from(scale).ok()?;
        // A longer number could overflow.
        Some(Self { whole: usize::from(precision).min(MOST_DIGITS).checked_sub(scale)?, scale })
    }
}

/// `[+-]digits[.digits]` times ten to the power of the scale.
#[inline]
pub(crate) fn decimal(text: &[u8], digits: Digits) -> Option<i64> {
    let (sign, text) = match text {
        [b'-', rest @ ..] => (-1, rest),
        [b'+', rest @ ..] => (1, rest),
        rest => (1, rest),
    };
    let (mut value, mut point) = (0_i64, None);
    for (at, byte) in text.iter().enumerate() {
        match *byte {
            // A text with so many digits that this wraps is refused below.
            b'0'..=b'9' => value = value.wrapping_mul(10).wrapping_add(i64::from(byte - b'0')),
            b'.' if point.is_none() && at + 1 < text.len() => point = Some(at),
            _ => return None,
        }
    }
    let (before, after) = point.map_or((text.len(), 0), |at| (at, text.len() - at - 1));
    if before == 0 || before > digits.whole || after > digits.scale {
        return None;
    }
    Some((after..digits.scale).fold(sign * value, |value, _| value * 10))
}

/// `[-]digits` without a leading zero, which could be a part of a code.
#[inline]
pub(crate) fn integer(text: &[u8]) -> Option<i64> {
    let (sign, text) = text.strip_prefix(b"-").map_or((1, text), |rest| (-1, rest));
    if text.len() > MOST_DIGITS || matches!(text, [] | [b'0', _, ..]) {
        return None;
    }
    Some(sign * number(text)?)
}

/// Days since 1970-01-01 of `YYYY-MM-DD`.
#[inline]
pub(crate) fn date(text: &[u8]) -> Option<i64> {
    let [y0, y1, y2, y3, b'-', m0, m1, b'-', d0, d1] = *text else { return None };
    let (year, month, day) = (number(&[y0, y1, y2, y3])?, number(&[m0, m1])?, number(&[d0, d1])?);
    let last_day = match month {
        1 | 3 | 5 | 7 | 8 | 10 | 12 => 31,
        4 | 6 | 9 | 11 => 30,
        2 => 28 + i64::from(year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)),
        _ => return None,
    };
    (1..=last_day).contains(&day).then_some(days_from_civil(year, month, day))
}

/// The text has at most [`MOST_DIGITS`] bytes.
#[inline]
fn number(text: &[u8]) -> Option<i64> {
    text.iter().try_fold(0_i64, |value, byte| byte.is_ascii_digit().then(|| value * 10 + i64::from(byte - b'0')))
}

/// The unscaled value of a decimal, rounded half up to `scale` as Spark does; `None` when it has more than
/// `precision` digits. Takes an exponent.
pub fn rounded_decimal(text: &str, precision: u8, scale: i8) -> Option<i128> {
    if let Some(plain) = Digits::of(precision, scale).and_then(|digits| decimal(text.as_bytes(), digits)) {
        return Some(plain.into());
    }
    let (negative, digits) = match text.as_bytes() {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] => (false, rest),
        rest => (false, rest),
    };
    let mut unscaled: i128 = 0;
    let mut digits_seen = 0_u32;
    // Digits after the point that are in `unscaled`.
    let mut fraction: i64 = 0;
    let mut dropped: Option<u8> = None;
    let mut after_point = false;
    let mut exponent: i64 = 0;
    for (at, byte) in digits.iter().enumerate() {
        match byte {
            b'0'..=b'9' => {
                digits_seen += 1;
                let digit = i128::from(byte - b'0');
                // Beyond 38 digits only fraction digits may be left out, and the first of them rounds.
                match unscaled.checked_mul(10).and_then(|value| value.checked_add(digit)) {
                    Some(value) if dropped.is_none() && value < 10_i128.pow(38) => {
                        unscaled = value;
                        fraction += i64::from(after_point);
                    }
                    _ if after_point => {
                        dropped.get_or_insert(byte - b'0');
                    }
                    _ => return None,
                }
            }
            b'.' if !after_point => after_point = true,
            b'e' | b'E' => {
                exponent = std::str::from_utf8(digits.get(at + 1..)?).ok()?.parse::<i32>().ok()?.into();
                break;
            }
            _ => return None,
        }
    }
    if digits_seen == 0 {
        return None;
    }
    let shift = i64::from(scale) - fraction + exponent;
    let magnitude = if shift >= 0 {
        if dropped.is_some() && shift > 0 {
            return None;
        }
        let rounding = i128::from(dropped.is_some_and(|digit| digit >= 5));
        let factor = u32::try_from(shift).ok().and_then(|shift| 10_i128.checked_pow(shift));
        match factor {
            Some(factor) => unscaled.checked_mul(factor)?.checked_add(rounding)?,
            None if unscaled == 0 => 0,
            None => return None,
        }
    } else {
        match u32::try_from(-shift).ok().and_then(|shift| 10_i128.checked_pow(shift)) {
            Some(divisor) => unscaled / divisor + i128::from(unscaled % divisor >= divisor / 2),
            None => 0,
        }
    };
    let limit = 10_i128.checked_pow(u32::from(precision)).unwrap_or(i128::MAX);
    (magnitude < limit).then_some(if negative { -magnitude } else { magnitude })
}

#[cfg(test)]
mod tests {
    use arrow::compute::kernels::cast_utils::Parser;
    use arrow::datatypes::Date32Type;

    use super::*;

    #[test]
    fn decimals_are_exact_rounded_half_up_and_bounded_by_their_precision() {
        assert_eq!(rounded_decimal("12.345", 10, 2), Some(1235));
        assert_eq!(rounded_decimal("-12.345", 10, 2), Some(-1235));
        assert_eq!(rounded_decimal("12.344", 10, 2), Some(1234));
        assert_eq!(rounded_decimal("0.1", 38, 18), Some(100_000_000_000_000_000));
        assert_eq!(rounded_decimal("1e3", 10, 2), Some(100_000));
        assert_eq!(rounded_decimal("12345e-3", 10, 2), Some(1235));
        assert_eq!(rounded_decimal("1234.5", 5, 2), None);
        assert_eq!(rounded_decimal("999.995", 5, 2), None);
        assert_eq!(rounded_decimal("99999999999999999999999999999999999999", 38, 0), Some(10_i128.pow(38) - 1));
        assert_eq!(rounded_decimal("999999999999999999999999999999999999999", 38, 0), None);
        assert_eq!(rounded_decimal("0.99999999999999999999999999999999999999999", 38, 0), Some(1));
        assert_eq!(rounded_decimal("1500", 5, -2), Some(15));
        assert_eq!(rounded_decimal("1550", 5, -2), Some(16));
        for wrong in ["", "-", ".", "1.2.3", "1,2", " 1", "1x", "e5", "1e"] {
            assert_eq!(rounded_decimal(wrong, 10, 2), None, "{wrong}");
        }
    }

    #[test]
    fn dates_are_those_of_arrow() {
        for year in [0, 1, 1600, 1900, 1969, 1970, 2000, 2023, 2024, 9999] {
            for month in 0..=13 {
                for day in 0..=32 {
                    let text = format!("{year:04}-{month:02}-{day:02}");
                    assert_eq!(date(text.as_bytes()), Date32Type::parse(&text).map(i64::from), "{text}");
                }
            }
        }
    }

    #[test]
    fn only_plain_integers_are_read() {
        for text in ["0", "-7", "120", "999999999999999999"] {
            assert_eq!(integer(text.as_bytes()), text.parse().ok(), "{text}");
        }
        for text in ["", "-", "+1", "007", "-01", "1.0", " 1", "1e3", "9999999999999999999"] {
            assert_eq!(integer(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn only_decimals_that_need_no_rounding_are_read() {
        let read = |text: &str| decimal(text.as_bytes(), Digits::of(5, 2).unwrap());
        assert_eq!(["7", "+7.5", "-999.99"].map(read), [Some(700), Some(750), Some(-99_999)]);
        for text in ["", "-", ".5", "5.", "1.2.3", "1.255", "1000", "1e1", "18446744073709551617"] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
