//! The digits that Java prints for a floating-point number from its version 19 on: the fewest that identify it. Pure.

use super::Float;
use super::digits::Decimal;

/// Of a finite number other than zero, without its sign.
pub(super) fn to_decimal<T: Float>(value: T) -> Decimal {
    // Unlike the standard library, and as Java, `ryu` takes the even one of two candidates that are equally close.
    let fewest = parse(ryu::Buffer::new().format_finite(value)).trim();
    // Java prints two digits anyway, and so takes the closest two: 4.9E-324. Only subnormal numbers are far enough from the one.
    if fewest.digits < 10 && fewest.exponent < -37 { parse(&format!("{:.1e}", value.into())) } else { fewest }
}

fn parse(text: &str) -> Decimal {
    let (significand, exponent) = text.split_once('e').unwrap_or((text, "0"));
    let places = significand.split_once('.').map_or(0, |(_, fraction)| fraction.len());
    let digits = significand.bytes().filter(u8::is_ascii_digit);
    Decimal {
        digits: digits.fold(0, |number, digit| number * 10 + u64::from(digit - b'0')),
        exponent: exponent.parse().unwrap_or(0) - i32::try_from(places).unwrap_or(0),
    }
}
