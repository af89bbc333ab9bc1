//! `numeric` in binary: digits of base 10,000. Pure.
//!
//! Layout: digit count, weight of the first digit, sign, display scale (16 bits each), then the digits.

use bytes::BufMut;

use crate::error::{Error, Result};

const NEGATIVE: u16 = 0x4000;
/// The signs that stand for values without digits.
const SPECIAL: [(&str, u16); 3] = [("NaN", 0xc000), ("Infinity", 0xd000), ("-Infinity", 0xf000)];
const BASE: i128 = 10_000;
const DIGITS: usize = 4;

/// Writes a decimal that is given as text, such as `-1.50`.
///
/// # Errors
/// When it is none, or has more digits than the format can say.
pub fn write(text: &str, out: &mut impl BufMut) -> Result<()> {
    if let Some((_, sign)) = SPECIAL.iter().find(|(name, _)| *name == text) {
        [0, 0, *sign, 0].into_iter().for_each(|part| out.put_u16(part));
        return Ok(());
    }
    let wrong = || Error::new("22003", format!("the number {text} cannot be sent in binary"));
    let (sign, digits) = text.strip_prefix('-').map_or((0, text), |rest| (NEGATIVE, rest));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let scale = u16::try_from(fraction.len()).ok().filter(|_| !digits.is_empty()).ok_or_else(wrong)?;

    let padded_before = whole.len().div_ceil(DIGITS) * DIGITS;
    let padded_after = fraction.len().div_ceil(DIGITS) * DIGITS;
    // A width in `format!` panics above 65,535.
    let (before, after) = ("0".repeat(padded_before - whole.len()), "0".repeat(padded_after - fraction.len()));
    let padded = format!("{before}{whole}{fraction}{after}");
    let mut groups = Vec::with_capacity(padded.len() / DIGITS);
    for group in padded.as_bytes().chunks(DIGITS) {
        let digit = |value: u16, byte: &u8| byte.is_ascii_digit().then(|| value * 10 + u16::from(byte - b'0'));
        groups.push(group.iter().try_fold(0_u16, digit).ok_or_else(wrong)?);
    }

    let leading = groups.iter().take_while(|group| **group == 0).count();
    let used = groups.iter().rposition(|group| *group != 0).map_or(0, |last| last + 1);
    let groups = groups.get(leading..used).unwrap_or_default();
    let weight = i16::try_from(padded_before / DIGITS).map_err(|_| wrong())? - 1;
    let weight = weight - i16::try_from(leading).map_err(|_| wrong())?;
    out.put_u16(u16::try_from(groups.len()).map_err(|_| wrong())?);
    out.put_i16(if groups.is_empty() { 0 } else { weight });
    out.put_u16(if groups.is_empty() { 0 } else { sign });
    out.put_u16(scale);
    groups.iter().for_each(|group| out.put_u16(*group));
    Ok(())
}

/// Writes `value` times 10^-scale, without the detour over text. Zeros at both ends stay, which a server strips.
pub fn write_scaled(value: i128, scale: u8, out: &mut Vec<u8>) {
    let one = 10_u128.pow(u32::from(scale));
    let (mut whole, mut part) = (value.unsigned_abs() / one, value.unsigned_abs() % one);
    let mut groups: Vec<u128> = Vec::new();
    while whole > 0 {
        groups.push(whole % BASE.unsigned_abs());
        whole /= BASE.unsigned_abs();
    }
    groups.reverse();
    let weight = groups.len();
    let mut left = u32::from(scale);
    while left >= 4 {
        left -= 4;
        let below = 10_u128.pow(left);
        groups.push(part / below);
        part %= below;
    }
    if left > 0 {
        groups.push(part * 10_u128.pow(4 - left));
    }
    // Neither count exceeds twenty.
    let short = |count: usize| i16::try_from(count).unwrap_or(i16::MAX);
    out.extend_from_slice(&short(groups.len()).to_be_bytes());
    out.extend_from_slice(&(short(weight) - 1).to_be_bytes());
    out.extend_from_slice(&(if value < 0 { NEGATIVE } else { 0 }).to_be_bytes());
    out.extend_from_slice(&u16::from(scale).to_be_bytes());
    for group in groups {
        out.extend_from_slice(&u16::try_from(group).unwrap_or(0).to_be_bytes());
    }
}

/// The text of a decimal in binary.
///
/// # Errors
/// When it is none.
pub fn read_text(mut value: &[u8]) -> Result<String> {
    let wrong = || Error::new("22P03", "a value of type numeric is not valid in binary");
    let mut next = || {
        let (two, rest) = value.split_first_chunk::<2>()?;
        value = rest;
        Some(u16::from_be_bytes(*two))
    };
    let (Some(count), Some(weight), Some(sign), Some(scale)) = (next(), next(), next(), next()) else {
        return Err(wrong());
    };
    if sign != 0 && sign != NEGATIVE {
        return SPECIAL.iter().find(|(_, known)| *known == sign).map(|(name, _)| (*name).to_owned()).ok_or_else(wrong);
    }
    let weight = i64::from(weight.cast_signed());
    let mut groups = Vec::with_capacity(usize::from(count));
    for _ in 0..count {
        groups.push(next().filter(|group| *group < 10_000).ok_or_else(wrong)?);
    }
    let group = |at: i64| {
        let index = usize::try_from(weight - at).ok();
        index.and_then(|index| groups.get(index)).copied().unwrap_or_default()
    };
    let mut digits = String::new();
    for at in (0..=weight.max(0)).rev() {
        digits.push_str(&format!("{:04}", group(at)));
    }
    let whole = digits.trim_start_matches('0');
    let mut text = format!("{}{}", if sign == NEGATIVE { "-" } else { "" }, if whole.is_empty() { "0" } else { whole });
    let scale = usize::from(scale);
    if scale > 0 {
        let mut fraction = String::new();
        for at in 1..=i64::try_from(scale.div_ceil(DIGITS)).map_err(|_| wrong())? {
            fraction.push_str(&format!("{:04}", group(-at)));
        }
        fraction.truncate(scale);
        text.push('.');
        text.push_str(&fraction);
    }
    Ok(text)
}

/// The value times 10^scale, rounded half away from zero. `None` when it is no finite number, has more than `precision` digits,
/// or would become 0 only by rounding; [`read_text`] then says what it is.
#[inline]
pub fn read_scaled(value: &[u8], precision: u8, scale: i8) -> Option<i128> {
    let (&[c0, c1, w0, w1, s0, s1, _, _], digits) = value.split_first_chunk()?;
    let sign = u16::from_be_bytes([s0, s1]);
    if !matches!(sign, 0 | NEGATIVE) || digits.len() != 2 * usize::from(u16::from_be_bytes([c0, c1])) {
        return None;
    }
    let magnitude = magnitude(digits, i16::from_be_bytes([w0, w1]), scale)?;
    let is_lost = magnitude == 0 && digits.iter().any(|byte| *byte != 0);
    let fits = power_of_ten(precision.into()).is_none_or(|limit| magnitude < limit);
    (fits && !is_lost).then_some(if sign == NEGATIVE { -magnitude } else { magnitude })
}

/// The absolute value times 10^scale; `None` when it does not fit.
fn magnitude(digits: &[u8], weight: i16, scale: i8) -> Option<i128> {
    // `value` counts units of 10^(power + 4): one more base-10000 digit makes it units of 10^power.
    let mut value: i128 = 0;
    let mut power = 4 * i32::from(weight) + i32::from(scale);
    for digit in digits.as_chunks().0 {
        let digit = i128::from(u16::from_be_bytes(*digit));
        match power {
            0.. => value = value.checked_mul(BASE)?.checked_add(digit)?,
            -3..0 => {
                let divisor = power_of_ten(-power)?;
                let rounded = (digit + divisor / 2) / divisor;
                return value.checked_mul(power_of_ten(power + 4)?)?.checked_add(rounded);
            }
            -4 => return value.checked_add(i128::from(digit >= BASE / 2)),
            _ => return Some(value),
        }
        power -= 4;
    }
    // Zeros at the end are not sent.
    match power + 4 {
        _ if value == 0 => Some(0),
        zeros @ 1.. => value.checked_mul(power_of_ten(zeros)?),
        _ => Some(value),
    }
}

fn power_of_ten(exponent: i32) -> Option<i128> {
    10_i128.checked_pow(u32::try_from(exponent).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What `numeric_send` of PostgreSQL 15 gives.
    const SENT: [(&str, &str); 14] = [
        ("NaN", "00000000c0000000"),
        ("0", "0000000000000000"),
        ("0.00", "0000000000000002"),
        ("1", "00010000000000000001"),
        ("-1.50", "000200004000000200011388"),
        ("12345678.90", "000300010000000204d2162e2328"),
        ("0.0001", "0001ffff000000040001"),
        ("0.00012", "0002ffff00000005000107d0"),
        ("10000", "00010001000000000001"),
        ("10000.5", "0003000100000001000100001388"),
        ("-0.5", "0001ffff400000011388"),
        ("10000000000", "00010002000000000064"),
        ("0.000000000000000001", "0001fffb000000120064"),
        ("123456.7", "0003000100000001000c0d801b58"),
    ];

    fn hex(bytes: &[u8]) -> String {
        bytes.iter().map(|byte| format!("{byte:02x}")).collect()
    }

    fn numeric(value: i128, scale: u8) -> Vec<u16> {
        let mut out = Vec::new();
        write_scaled(value, scale, &mut out);
        out.chunks(2).map(|pair| u16::from_be_bytes([pair[0], pair[1]])).collect()
    }

    #[test]
    fn numbers_are_cut_at_the_point_into_groups_of_four_digits() {
        const MINUS: u16 = 0x4000;
        // Count, weight, sign, scale, groups.
        assert_eq!(numeric(0, 0), [0, u16::MAX, 0, 0]);
        assert_eq!(numeric(12_345, 0), [2, 1, 0, 0, 1, 2345]);
        assert_eq!(numeric(-12_345, 2), [2, 0, MINUS, 2, 123, 4500]);
        assert_eq!(numeric(5, 6), [2, u16::MAX, 0, 6, 0, 500]);
        let widest = numeric(10_i128.pow(38) - 1, 38);
        assert_eq!((widest[0], widest[1], widest[4], widest[13]), (10, u16::MAX, 9999, 9900));
    }

    #[test]
    fn decimals_are_those_of_postgresql_both_ways() {
        for (value, expected) in SENT {
            let mut out = Vec::new();
            write(value, &mut out).unwrap();
            assert_eq!(hex(&out), expected, "{value}");
            assert_eq!(read_text(&out).unwrap(), value);
        }
    }

    #[test]
    fn what_is_no_decimal_is_refused() {
        assert!(write("1e5", &mut Vec::new()).is_err());
        assert!(read_text(&[0, 1]).is_err());
        assert_eq!(read_text(&[0, 0, 0, 0, 0x80, 0, 0, 0]).unwrap_err().state, "22P03");
    }
}
