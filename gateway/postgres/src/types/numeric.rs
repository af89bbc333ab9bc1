//! `numeric` in binary: digits of base 10,000. Pure.

use bytes::{BufMut, BytesMut};
use lake_gateway_base::problem::Problem;

const NEGATIVE: u16 = 0x4000;
/// The signs that stand for values without digits.
const SPECIAL: [(&str, u16); 3] = [("NaN", 0xc000), ("Infinity", 0xd000), ("-Infinity", 0xf000)];
const DIGITS: usize = 4;

/// Writes a decimal that is given as text, such as `-1.50`.
///
/// # Errors
/// When it is none, or has more digits than the format can say.
pub(crate) fn binary(text: &str, out: &mut BytesMut) -> Result<(), Problem> {
    if let Some((_, sign)) = SPECIAL.iter().find(|(name, _)| *name == text) {
        [0, 0, *sign, 0].into_iter().for_each(|part| out.put_u16(part));
        return Ok(());
    }
    let wrong = || Problem::new("22003", format!("the number {text} cannot be sent in binary"));
    let (sign, digits) = text.strip_prefix('-').map_or((0, text), |rest| (NEGATIVE, rest));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let scale = u16::try_from(fraction.len()).map_err(|_| wrong())?;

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

/// The text of a decimal in binary.
///
/// # Errors
/// When it is none.
pub(crate) fn text(mut value: &[u8]) -> Result<String, Problem> {
    let wrong = || Problem::new("22P03", "a value of type numeric is not valid in binary");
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

    #[test]
    fn decimals_are_those_of_postgresql_both_ways() {
        for (value, expected) in SENT {
            let mut out = BytesMut::new();
            binary(value, &mut out).unwrap();
            assert_eq!(hex(&out), expected, "{value}");
            assert_eq!(text(&out).unwrap(), value);
        }
    }

    #[test]
    fn what_is_no_decimal_is_refused() {
        assert!(binary("1e5", &mut BytesMut::new()).is_err());
        assert!(text(&[0, 1]).is_err());
        assert_eq!(text(&[0, 0, 0, 0, 0x80, 0, 0, 0]).unwrap_err().state, "22P03");
    }
}
