//! Constants with a point that meet a decimal: `price = 8.03`. Pure.
//!
//! In DataFusion's SQL such a constant is a double. Arrow would make 8.029999999999999 of it, which no price equals.

use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Cast, Expr};

/// Takes the digits of the constant's shortest text. It has to run where types are coerced already, because a comparison has no
/// cast before.
#[derive(Debug)]
pub struct WrittenDecimals;

impl FunctionRewrite for WrittenDecimals {
    fn name(&self) -> &str {
        "written_decimals"
    }

    fn rewrite(&self, mut expression: Expr, _: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        if let Expr::Cast(Cast { expr, field }) = &mut expression
            && let DataType::Decimal128(precision, scale) = *field.data_type()
            && let Expr::Literal(constant, _) = &mut **expr
            && let ScalarValue::Float64(Some(value)) = *constant
            && let Some(digits) = digits(value, precision, scale)
        {
            *constant = ScalarValue::Decimal128(Some(digits), precision, scale);
            return Ok(Transformed::yes(expression));
        }
        Ok(Transformed::no(expression))
    }
}

/// The value times ten to the `scale`. `None` when it would have to be rounded, or does not fit.
fn digits(value: f64, precision: u8, scale: i8) -> Option<i128> {
    let (text, scale) = (value.to_string(), usize::try_from(scale).ok()?);
    let (whole, fraction) = text.split_once('.').unwrap_or((text.as_str(), ""));
    let digits: i128 = format!("{whole}{fraction:0<scale$}").parse().ok()?;
    let beyond = 10_u128.checked_pow(u32::from(precision))?;
    (fraction.len() <= scale && digits.unsigned_abs() < beyond).then_some(digits)
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn only_constants_that_fit_without_rounding_are_taken() {
        assert_eq!(digits(8.03, 30, 15), Some(8_030_000_000_000_000));
        assert_eq!(digits(-0.5, 3, 2), Some(-50));
        assert_eq!(digits(999.0, 3, 0), Some(999));
        for value in [1.005, 10.0, 1e300, f64::NAN, f64::INFINITY] {
            assert_eq!(digits(value, 3, 2), None, "{value}");
        }
    }
}
