//! Numbers as Java prints them, and so Spark. Pure.

use std::fmt::{self, Debug, LowerExp, Write as _};

/// Writes a number as Java does: with an exponent from ten million on and below a thousandth, and always with a point.
///
/// # Errors
/// None: a string takes all.
pub fn write_number<T: Debug + LowerExp + Into<f64> + Copy>(value: T, text: &mut String) -> fmt::Result {
    let size = value.into().abs();
    if size.is_nan() {
        return text.write_str("NaN");
    }
    if size.is_infinite() {
        return text.write_str(if value.into() > 0.0 { "Infinity" } else { "-Infinity" });
    }
    if size == 0.0 || (1e-3..1e7).contains(&size) {
        return write!(text, "{value:?}");
    }
    // Java has two digits at least, and takes the nearest ones.
    if size == f64::from_bits(1) {
        return text.write_str(if value.into() > 0.0 { "4.9E-324" } else { "-4.9E-324" });
    }
    let start = text.len();
    write!(text, "{value:e}")?;
    let written = text.get(start..).unwrap_or_default();
    if let Some(place) = written.find('e') {
        let sign = if written.contains('.') { "E" } else { ".0E" };
        text.replace_range(start + place..=start + place, sign);
    }
    Ok(())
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
