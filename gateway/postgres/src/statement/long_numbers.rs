//! Written numbers whose digits a double would change. Pure.
//!
//! To PostgreSQL each number with a point is a `numeric`, to the engine a double. Only those that need it become decimals: the
//! engine compares a double with a decimal by 15 digits behind the point, and products of long decimals overflow.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{CastKind, DataType, ExactNumberInfo, Expr, Statement, Value};
use lake_job::walk::each_expression_mut;

use super::rewrite::string;

const MOST_DIGITS: usize = 38;
/// A number with more digits behind its point is a constant of mathematics, and no amount.
const MOST_SCALE: usize = 18;
/// Programs in C print a double with so many digits: `0.10000000000000001`.
const PRINTED_DIGITS: usize = 17;
/// With no more digits behind its point, such a number is rather an amount than a printed double.
const SCALE_OF_AMOUNTS: usize = 9;

/// Makes a decimal of each of them.
pub(crate) fn keep_digits(statement: &mut Statement) {
    let _ = each_expression_mut(statement, |node| {
        if let Expr::Value(constant) = node
            && let Value::Number(text, false) = &constant.value
            && let Some(data_type) = decimal_type(text)
        {
            let expr = Box::new(string(text));
            *node = Expr::Cast { kind: CastKind::Cast, expr, data_type, array: false, format: None };
        }
        ControlFlow::<()>::Continue(())
    });
}

/// `None` for a number that stays as it is.
fn decimal_type(text: &str) -> Option<DataType> {
    if text.parse::<u64>().is_ok() || !text.bytes().all(|letter| letter.is_ascii_digit() || letter == b'.') {
        return None;
    }
    let double: f64 = text.parse().ok()?;
    let (whole, fraction) = parts(text);
    let (precision, scale) = (whole.len() + fraction.len(), fraction.len());
    let is_same = |other: &str| parts(other) == (whole, fraction);
    let digits = if whole.is_empty() { fraction.trim_start_matches('0').len() } else { precision };
    let is_printed = digits == PRINTED_DIGITS && scale > SCALE_OF_AMOUNTS && is_same(&format!("{double:.scale$}"));
    if precision > MOST_DIGITS || scale > MOST_SCALE || is_printed || is_same(&double.to_string()) {
        return None;
    }
    let (precision, scale) = (u64::try_from(precision).ok()?, i64::try_from(scale).ok()?);
    Some(DataType::Decimal(ExactNumberInfo::PrecisionAndScale(precision, scale)))
}

/// The digits before and behind the point, without the zeros that say nothing.
fn parts(text: &str) -> (&str, &str) {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    (whole.trim_start_matches('0'), fraction.trim_end_matches('0'))
}

#[cfg(test)]
mod tests {
    use crate::statement::query::sql;
    use crate::statement::tokens;

    fn compared(number: &str) -> String {
        let text = format!("SELECT m FROM t WHERE m > {number}");
        let rewritten = sql(&text, tokens(&text).unwrap(), &[]).unwrap().statement.to_string();
        rewritten.strip_prefix("SELECT m FROM t WHERE m > ").unwrap().to_owned()
    }

    #[test]
    fn a_number_that_a_double_would_change_is_a_decimal() {
        for (number, expected) in [
            ("9999999999999999.99", "CAST('9999999999999999.99' AS DECIMAL(18,2))"),
            ("-1234567890123456.75", "-CAST('1234567890123456.75' AS DECIMAL(18,2))"),
            ("0.123456789012345678", "CAST('0.123456789012345678' AS DECIMAL(18,18))"),
            ("123456789012345678901", "CAST('123456789012345678901' AS DECIMAL(21,0))"),
        ] {
            assert_eq!(compared(number), expected);
        }
    }

    #[test]
    fn other_numbers_stay() {
        for number in [
            "0.0",
            "8.03",
            "1.500000000000000000",
            "0.30000000000000004",
            "0.10000000000000001",
            "3.14159265358979323846",
            "9223372036854775807",
            "1e300",
            "1234567890123456789012345678901234567890",
        ] {
            assert_eq!(compared(number), number);
        }
    }
}
