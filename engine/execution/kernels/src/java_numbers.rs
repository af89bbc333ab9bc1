//! Numbers as Java prints them, and so Spark. Pure, but for the choice of [`Digits`].

mod digits;
mod shortest;

use std::fmt::{self, Write as _};
use std::sync::atomic::{AtomicBool, Ordering};

use self::digits::{Binary, Decimal};

static IS_SHORTEST: AtomicBool = AtomicBool::new(false);

/// Java has changed the digits that it prints with version 19.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Digits {
    Java17,
    Shortest,
}

impl Digits {
    /// Those of this process.
    pub fn current() -> Self {
        if IS_SHORTEST.load(Ordering::Relaxed) { Self::Shortest } else { Self::Java17 }
    }

    pub fn install(self) {
        IS_SHORTEST.store(self == Self::Shortest, Ordering::Relaxed);
    }

    /// Of a finite number other than zero, without its sign and without zeros at the end.
    fn to_decimal<T: Float>(self, value: T) -> Decimal {
        match self {
            Self::Java17 => decompose(value.into().abs(), T::PRECISION, T::MIN_EXPONENT).to_decimal().trim(),
            Self::Shortest => shortest::to_decimal(value).trim(),
        }
    }
}

/// `f32` and `f64`.
pub trait Float: Into<f64> + ryu::Float {
    /// Bits of the significand.
    const PRECISION: i32;
    /// The least positive number is 2 to this power.
    const MIN_EXPONENT: i32;
}

impl Float for f32 {
    const PRECISION: i32 = 24;
    const MIN_EXPONENT: i32 = -149;
}

impl Float for f64 {
    const PRECISION: i32 = 53;
    const MIN_EXPONENT: i32 = -1074;
}

/// Writes a number as Java does: with an exponent from ten million on and below a thousandth, and always with a point.
///
/// # Errors
/// None: a string takes all.
pub fn write_number<T: Float>(value: T, text: &mut String) -> fmt::Result {
    write_with(Digits::current(), value, text)
}

/// The digits that [`write_number`] gives a double, and the power of ten of the last one. Spark makes decimals of these. `None` for
/// a number that is not finite.
pub fn double_digits(value: f64) -> Option<(i128, i32)> {
    double_digits_with(Digits::current(), value)
}

/// As [`double_digits`], for `DecimalFormat`, which has kept the older digits.
pub fn decimal_format_digits(value: f64) -> Option<(i128, i32)> {
    double_digits_with(Digits::Java17, value)
}

fn double_digits_with(digits: Digits, value: f64) -> Option<(i128, i32)> {
    if !value.is_finite() || value == 0.0 {
        return value.is_finite().then_some((0, 0));
    }
    let Decimal { digits, exponent } = digits.to_decimal(value);
    Some((if value < 0.0 { -i128::from(digits) } else { i128::from(digits) }, exponent))
}

fn write_with<T: Float>(digits: Digits, number: T, text: &mut String) -> fmt::Result {
    let value: f64 = number.into();
    if value.is_nan() {
        return text.write_str("NaN");
    }
    text.write_str(if value.is_sign_negative() { "-" } else { "" })?;
    if value.is_infinite() || value == 0.0 {
        return text.write_str(if value == 0.0 { "0.0" } else { "Infinity" });
    }
    let Decimal { digits, exponent } = digits.to_decimal(number);
    let (start, length) = (text.len(), digits.checked_ilog10().unwrap_or(0) + 1);
    write!(text, "{digits}")?;
    match exponent + length.cast_signed() - 1 {
        power @ -3..0 => text.insert_str(start, &"0.00"[..=power.unsigned_abs() as usize]),
        0..7 if exponent >= 0 => text.push_str(&"000000.0"[6 - exponent.unsigned_abs() as usize..]),
        power @ 0..7 => text.insert(start + power.unsigned_abs() as usize + 1, '.'),
        power if length == 1 => write!(text, ".0E{power}")?,
        power => {
            text.insert(start + 1, '.');
            write!(text, "E{power}")?;
        }
    }
    Ok(())
}

/// A positive, finite number with the significand of its own type.
fn decompose(value: f64, precision: i32, min_exponent: i32) -> Binary {
    let (fraction, biased) = (value.to_bits() & ((1 << 52) - 1), i32::try_from(value.to_bits() >> 52).unwrap_or(0));
    let (significand, wide) = if biased == 0 { (fraction, -1074) } else { (fraction | (1 << 52), biased - 1075) };
    let exponent = (wide + f64::PRECISION - precision).max(min_exponent);
    Binary { significand: significand >> (exponent - wide), exponent }
}

/// A decimal below a millionth as `BigDecimal.toString` has it, such as `1.5E-9`; `None` for those that it prints plainly.
pub fn scientific_decimal(unscaled: i128, scale: u8) -> Option<String> {
    let digits = unscaled.unsigned_abs().to_string();
    let (first, rest) = digits.split_at_checked(1)?;
    let exponent = usize::from(scale).checked_sub(rest.len()).filter(|exponent| *exponent > 6)?;
    let sign = if unscaled < 0 { "-" } else { "" };
    let point = if rest.is_empty() { "" } else { "." };
    Some(format!("{sign}{first}{point}{rest}E-{exponent}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn print(value: impl Float) -> String {
        let mut text = String::new();
        write_number(value, &mut text).unwrap();
        text
    }

    /// OpenJDK 17 prints each of these for the number that it is read as.
    #[test]
    fn numbers_have_the_digits_of_java_17() {
        let both = "0.0 -0.0 NaN -Infinity 1.0 -12.34 100.0 9999999.0 1.0E7 0.001 0.0123 9.99E-4";
        for text in both.split(' ').chain(FLOATS.split_whitespace()) {
            assert_eq!(print(text.parse::<f32>().unwrap()), text);
        }
        for text in both.split(' ').chain(DOUBLES.split_whitespace()) {
            assert_eq!(print(text.parse::<f64>().unwrap()), text);
        }
    }

    /// Java 25 prints each of these for the number that it is read as.
    #[test]
    fn numbers_have_the_digits_of_java_25() {
        fn shortest(value: impl Float) -> String {
            let mut text = String::new();
            write_with(Digits::Shortest, value, &mut text).unwrap();
            text
        }
        for text in "1.2345679E8 3.355445E7 1.4E-45 9.8E-45 1.0E-38 1.1754944E-38 2097152.2 -0.001 100.0".split(' ') {
            assert_eq!(shortest(text.parse::<f32>().unwrap()), text);
        }
        for text in "1.0E23 2.0E23 4.9E-324 9.9E-324 1.0E-300 1.2345678901234568E18 -9.99E-4 1.0E15".split(' ') {
            assert_eq!(shortest(text.parse::<f64>().unwrap()), text);
        }
    }

    const FLOATS: &str = "1.23456792E8 3.3554448E7 1.4E-45 3.4028235E38 1.17549435E-38 1.56597815E16 5.5756808E13 -1.25371408E11 9.1124101E17";
    const DOUBLES: &str = "1.23456789012345677E18 9.999999999999999E22 1.9999999999999998E23 4.9E-324 1.7976931348623157E308 \
                           815.9934692382812 8.9856956819938867E17 7.9375943432404992E16 5.6843418860808015E-14";

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, rng_seed: RngSeed::Fixed(17), ..ProptestConfig::default() })]

        #[test]
        fn a_printed_number_is_read_as_itself(float: f32, double: f64) {
            prop_assert_eq!(print(float).parse::<f32>().unwrap().to_bits(), float.to_bits());
            prop_assert_eq!(print(double).parse::<f64>().unwrap().to_bits(), double.to_bits());
        }
    }
}
