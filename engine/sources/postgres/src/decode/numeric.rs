//! Binary `numeric`: base-10000 digits with a weight, to an integer at the column's scale. Pure.

use lake_pg_values::binary::numeric::{read_scaled, read_text};

use super::Bad;

/// The value times 10^scale, rounded half away from zero. Refused when nothing would be left of it.
pub(super) fn decimal(value: &[u8], precision: u8, scale: i8) -> Result<i128, Bad> {
    read_scaled(value, precision, scale).ok_or_else(|| {
        let Ok(text) = read_text(value) else { return Bad::Malformed("an invalid numeric") };
        let text = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { &text };
        Bad::Value(match text.trim_start_matches('-') {
            "NaN" | "Infinity" => format!("the numeric '{text}', and a decimal has none"),
            _ if text.parse::<f64>().is_ok_and(|number| number.abs() < 10_f64.powi(-i32::from(scale))) => {
                format!("the numeric {text}, which would become 0 in a decimal({precision},{scale})")
            }
            _ => format!("the numeric {text}, which does not fit a decimal({precision},{scale})"),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEGATIVE: u16 = 0x4000;
    const NAN: u16 = 0xc000;
    const INFINITY: u16 = 0xd000;

    fn numeric(weight: i16, sign: u16, digits: &[u16]) -> Vec<u8> {
        let count = u16::try_from(digits.len()).unwrap();
        let mut bytes = [count.to_be_bytes(), weight.to_be_bytes(), sign.to_be_bytes(), [0, 20]].concat();
        bytes.extend(digits.iter().flat_map(|digit| digit.to_be_bytes()));
        bytes
    }

    #[test]
    fn digits_land_at_the_scale() {
        for (weight, sign, digits, scale, expected) in [
            (0, 0, [].as_slice(), 2, 0_i128),
            (0, 0, &[1], 0, 1),
            (0, NEGATIVE, &[12, 3400], 2, -1234),
            (0, 0, &[12, 3400], 4, 123_400),
            (0, 0, &[12, 3400], 18, 12_340_000_000_000_000_000),
            // 10^8 and 10^-8.
            (2, 0, &[1], 0, 100_000_000),
            (-2, 0, &[1], 8, 1),
            (-2, 0, &[5000], 4, 1),
        ] {
            assert_eq!(decimal(&numeric(weight, sign, digits), 38, scale), Ok(expected), "{weight} {digits:?} {scale}");
        }
    }

    #[test]
    fn excess_digits_round_half_away_from_zero() {
        // 1.2345 at scales 3 to 0, 0.5, 0.49995, 9.9999.
        assert_eq!(decimal(&numeric(0, 0, &[1, 2345]), 38, 3), Ok(1235));
        assert_eq!(decimal(&numeric(0, NEGATIVE, &[1, 2345]), 38, 3), Ok(-1235));
        assert_eq!(decimal(&numeric(0, 0, &[1, 2345]), 38, 2), Ok(123));
        assert_eq!(decimal(&numeric(-1, 0, &[5000]), 38, 0), Ok(1));
        assert_eq!(decimal(&numeric(0, 0, &[7, 4999, 9999]), 38, 0), Ok(7));
        assert_eq!(decimal(&numeric(0, 0, &[9, 9999]), 38, 1), Ok(100));
    }

    #[test]
    fn what_does_not_fit_is_named() {
        let error = decimal(&numeric(1, NEGATIVE, &[12, 3456, 7800]), 5, 1).unwrap_err();
        assert_eq!(error, Bad::Value("the numeric -123456.78, which does not fit a decimal(5,1)".to_owned()));
        let Err(Bad::Value(large)) = decimal(&numeric(9, 0, &[1]), 38, 18) else { panic!("10^36 fits decimal(38,18)") };
        assert!(large.contains(&format!("1{}", "0".repeat(36))), "{large}");
        let Err(Bad::Value(small)) = decimal(&numeric(-5, 0, &[10]), 38, 18) else { panic!("10^-19 became 0") };
        assert!(small.contains("0.0000000000000000001,"), "{small}");
        assert!(decimal(&numeric(0, NAN, &[]), 38, 18).is_err());
        assert!(decimal(&numeric(0, INFINITY, &[]), 38, 18).is_err());
    }

    #[test]
    fn the_widest_decimal_fits() {
        let digits = [99].into_iter().chain(std::iter::repeat_n(9999, 9)).collect::<Vec<u16>>();
        assert_eq!(decimal(&numeric(9, 0, &digits), 38, 0), Ok(10_i128.pow(38) - 1));
        assert!(decimal(&numeric(9, 0, &[100]), 38, 0).is_err());
        // Rounding up may leave the precision.
        assert!(decimal(&numeric(0, 0, &[9, 9990]), 2, 1).is_err());
    }
}
