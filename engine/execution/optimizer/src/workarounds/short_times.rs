//! Constant texts that become times and end with the minute: `at >= '2026-01-31 10:00'`. Arrow wants their seconds. Pure.

use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Cast, Expr};

/// How long the text of a time is up to its minute.
const TO_THE_MINUTE: usize = 16;

/// Adds the seconds. It has to run where types are coerced already, because a comparison has no cast before.
#[derive(Debug)]
pub struct ShortTimes;

impl FunctionRewrite for ShortTimes {
    fn name(&self) -> &str {
        "short_times"
    }

    fn rewrite(&self, mut expression: Expr, _: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        if let Expr::Cast(Cast { expr, field }) = &mut expression
            && matches!(field.data_type(), DataType::Timestamp(..))
            && let Expr::Literal(ScalarValue::Utf8(Some(text)) | ScalarValue::Utf8View(Some(text)), _) = &mut **expr
            && let Some(whole) = with_seconds(text)
        {
            *text = whole;
            return Ok(Transformed::yes(expression));
        }
        Ok(Transformed::no(expression))
    }
}

/// `None` for a text that has its seconds, or is no time.
fn with_seconds(text: &str) -> Option<String> {
    let (time, zone) = text.split_at_checked(TO_THE_MINUTE)?;
    let is_time = time.bytes().enumerate().all(|(at, byte)| match at {
        4 | 7 => byte == b'-',
        10 => matches!(byte, b' ' | b'T'),
        13 => byte == b':',
        _ => byte.is_ascii_digit(),
    });
    (is_time && !zone.starts_with(':')).then(|| format!("{time}:00{zone}"))
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn only_times_without_seconds_get_them() {
        assert_eq!(with_seconds("2026-03-29 04:30+02").unwrap(), "2026-03-29 04:30:00+02");
        assert_eq!(with_seconds("2026-03-29T04:30").unwrap(), "2026-03-29T04:30:00");
        for text in ["2026-03-29 04:30:10", "2026-03-29", "a text of any length", "2026-03-29 at four"] {
            assert_eq!(with_seconds(text), None, "{text}");
        }
    }
}
