//! Durations, byte sizes and column types as text. Pure.

use lake_job::ColumnType;

use crate::spec::Scalar;

/// Milliseconds of `90s`, `1h30m`, `2d`, `500ms`.
///
/// # Errors
/// What was expected, when it is something else.
pub(crate) fn duration_ms(text: &str) -> Result<u64, String> {
    let invalid = || format!("expected a duration such as 90s, 30m, 1h30m or 2d, found '{text}'");
    let mut rest = text.trim();
    if rest.is_empty() {
        return Err(invalid());
    }
    let mut total: u64 = 0;
    while !rest.is_empty() {
        let (number, after) = split_number(rest);
        let unit_length = after.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(after.len());
        let (unit, after) = after.split_at(unit_length);
        let factor = match unit {
            "ms" => 1,
            "s" => 1_000,
            "m" | "min" => 60_000,
            "h" => 3_600_000,
            "d" => 86_400_000,
            _ => return Err(invalid()),
        };
        let part = number.parse::<u64>().ok().and_then(|number| number.checked_mul(factor));
        total = part.and_then(|part| total.checked_add(part)).ok_or_else(invalid)?;
        rest = after.trim_start();
    }
    Ok(total)
}

/// Hundredths of a percent of a share such as `5` or `0.25`, without its sign; at most 100 percent.
pub(crate) fn basis_points(text: &str) -> Option<u16> {
    let (whole, part) = text.trim().split_once('.').unwrap_or((text.trim(), "0"));
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number(whole) || !is_number(part) || part.len() > 2 {
        return None;
    }
    let points = whole.parse::<u16>().ok()?.checked_mul(100)?.checked_add(format!("{part:0<2}").parse().ok()?)?;
    (points <= 10_000).then_some(points)
}

/// `number` of a text or integer such as `100`, or `share` of the hundredths of a percent of a text such as `5%`.
pub(crate) fn number_or_share<T>(
    written: &Scalar,
    number: impl FnOnce(u64) -> T,
    share: impl FnOnce(u16) -> T,
) -> Option<T> {
    match written {
        Scalar::Integer(value) => u64::try_from(*value).ok().map(number),
        Scalar::Text(text) => match text.trim().strip_suffix('%') {
            Some(percent) => basis_points(percent).map(share),
            None => text.trim().parse::<u64>().ok().map(number),
        },
        Scalar::Float(_) | Scalar::Boolean(_) => None,
    }
}

fn split_number(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()))
}

/// Names of column types, for messages and suggestions.
pub(crate) const COLUMN_TYPES: [&str; 14] = [
    "tinyint",
    "smallint",
    "int",
    "bigint",
    "float",
    "double",
    "decimal(10,2)",
    "string",
    "boolean",
    "date",
    "timestamp",
    "timestamp_ntz",
    "binary",
    "decimal",
];

/// A column type by its Spark SQL name or one of Spark's synonyms.
pub(crate) fn column_type(text: &str) -> Option<ColumnType> {
    let text: String = text.trim().to_ascii_lowercase();
    Some(match text.as_str() {
        "tinyint" | "byte" => ColumnType::TinyInt,
        "smallint" | "short" => ColumnType::SmallInt,
        "int" | "integer" => ColumnType::Int,
        "bigint" | "long" => ColumnType::BigInt,
        "float" | "real" => ColumnType::Float,
        "double" => ColumnType::Double,
        "string" => ColumnType::String,
        "boolean" => ColumnType::Boolean,
        "date" => ColumnType::Date,
        "timestamp" | "timestamp_ltz" => ColumnType::Timestamp,
        "timestamp_ntz" => ColumnType::TimestampNtz,
        "binary" => ColumnType::Binary,
        other => return decimal(other),
    })
}

fn decimal(text: &str) -> Option<ColumnType> {
    let rest = ["decimal", "numeric", "dec"].iter().find_map(|name| text.strip_prefix(name))?.trim();
    // Spark's default.
    let (mut precision, mut scale) = (10_u8, 0_i8);
    if !rest.is_empty() {
        let inside = rest.strip_prefix('(')?.strip_suffix(')')?;
        let mut numbers = inside.split(',').map(str::trim);
        precision = numbers.next()?.parse().ok()?;
        scale = numbers.next().map_or(Some(0), |number| number.parse().ok())?;
        if numbers.next().is_some() {
            return None;
        }
    }
    let valid = (1..=38).contains(&precision) && scale >= 0 && u8::try_from(scale).ok()? <= precision;
    valid.then_some(ColumnType::Decimal { precision, scale })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_sums_of_numbers_with_units() {
        let cases = [("30s", 30_000), ("1h", 3_600_000), ("1h30m", 5_400_000), ("2d", 172_800_000), ("500ms", 500)];
        for (text, expected) in cases {
            assert_eq!(duration_ms(text), Ok(expected), "{text}");
        }
        for text in ["", "1", "h", "1 hour", "-1s", "1.5h", "99999999999999999999s", "1s x"] {
            assert!(duration_ms(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn shares_are_percents_with_two_digits_at_most() {
        for (text, expected) in [("5", 500), ("0.25", 25), ("0.5", 50), ("100", 10_000), (" 1 ", 100)] {
            assert_eq!(basis_points(text), Some(expected), "{text}");
        }
        for text in ["", "101", "-1", "1.", ".5", "0.001", "x", "100.01", "99999"] {
            assert_eq!(basis_points(text), None, "{text}");
        }
    }

    #[test]
    fn column_types_have_spark_names() {
        assert_eq!(column_type("Decimal(12, 2)"), Some(ColumnType::Decimal { precision: 12, scale: 2 }));
        assert_eq!(column_type("decimal"), Some(ColumnType::Decimal { precision: 10, scale: 0 }));
        assert_eq!(column_type("LONG"), Some(ColumnType::BigInt));
        for name in COLUMN_TYPES {
            assert!(column_type(name).is_some(), "{name}");
        }
        for text in ["", "text", "decimal(39,2)", "decimal(2,3)", "decimal(0,0)", "decimal(1,2,3)", "decimal(10,-1)"] {
            assert_eq!(column_type(text), None, "{text:?}");
        }
    }
}
