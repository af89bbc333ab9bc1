//! `CAST` as Spark 4 has it, where that is not what Arrow does: texts as times in the session's zone, times as seconds. Pure.
//!
//! Such a cast becomes the call of Spark's function that does the same. All others stay casts, which the optimizer knows.
//! These are rules of the analyzer, because writes and functions cast values too, after the resolver.

use arrow::datatypes::{DataType, TimeUnit};
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Cast, Expr, ExprSchemable, Operator, TryCast, binary_expr, cast, lit, try_cast};
use lake_engine_functions::{is_converted, timestamp, variant_type, write_type};

use super::known::Known;

/// Rewrites casts before types are coerced.
#[derive(Debug)]
pub(super) struct Casts {
    pub(super) functions: Known,
}

impl FunctionRewrite for Casts {
    fn name(&self) -> &str {
        "spark_casts"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let (value, to, is_try) = match &expression {
            Expr::Cast(Cast { expr, field }) => (expr.as_ref(), field.data_type(), false),
            Expr::TryCast(TryCast { expr, field }) => (expr.as_ref(), field.data_type(), true),
            _ => return Ok(Transformed::no(expression)),
        };
        let Ok(from) = value.get_type(schema) else { return Ok(Transformed::no(expression)) };
        let is_moment = *to == timestamp();
        let call = |name| self.functions.call(name, vec![value.clone()]);
        let convert = |value: Expr| -> Result<Expr> {
            let name = if is_try { "try_converted" } else { "converted" };
            self.functions.call(name, vec![value, lit(ScalarValue::try_from(to)?)])
        };
        let narrow = |number: Expr| if is_try { try_cast(number, to.clone()) } else { cast(number, to.clone()) };
        if from == variant_type() && *to != from {
            let name = if is_try { "try_variant_get" } else { "variant_get" };
            let found = self.functions.call(name, vec![value.clone(), lit("$"), lit(write_type(to))])?;
            return Ok(Transformed::yes(cast(found, to.clone())));
        }
        let found = match (&from, to) {
            (from, DataType::Date32) if from.is_string() => call(if is_try { "try_to_date" } else { "to_date" })?,
            (from, _) if is_moment && from.is_string() => {
                call(if is_try { "try_to_timestamp" } else { "to_timestamp" })?
            }
            (DataType::Timestamp(_, Some(_)), DataType::Date32) => call("to_date")?,
            (DataType::Date32 | DataType::Timestamp(_, None), _) if is_moment => call("to_timestamp")?,
            (DataType::Timestamp(_, Some(_)), DataType::Timestamp(TimeUnit::Microsecond, None)) => {
                call("to_timestamp_ntz")?
            }
            (DataType::Timestamp(_, Some(_)), to) if to.is_integer() => narrow(call("unix_seconds")?),
            (DataType::Time64(_) | DataType::Timestamp(_, Some(_)), to) if to.is_numeric() => convert(value.clone())?,
            (from, _) if is_moment && (from.is_floating() || is_try && from.is_numeric()) => convert(value.clone())?,
            (from, _) if is_moment && from.is_numeric() => call("timestamp_seconds")?,
            (DataType::Duration(_), to) if to.is_numeric() => convert(value.clone())?,
            (from, DataType::Decimal128(..)) if from.is_string() && !is_plain_number(value) => convert(value.clone())?,
            (from, DataType::Boolean) if from.is_decimal() => binary_expr(value.clone(), Operator::NotEq, lit(0)),
            (DataType::Boolean, to) if to.is_decimal() => narrow(cast(value.clone(), DataType::Int32)),
            (DataType::Date32, to) if to.is_numeric() => {
                return plan_err!("a date is no number: write unix_date(value) for its days since 1970");
            }
            (from, DataType::Date32) if from.is_numeric() => {
                return plan_err!("a number is no date: write date_from_unix_date(value) for days since 1970");
            }
            _ => return Ok(Transformed::no(expression)),
        };
        Ok(Transformed::yes(found))
    }
}

/// Whether it is a string such as that of `1.5BD`. Its cast stays one, which is known not to be NULL.
fn is_plain_number(value: &Expr) -> bool {
    let Expr::Literal(constant, _) = value else { return false };
    constant
        .try_as_str()
        .flatten()
        .is_some_and(|text| !text.contains(char::is_alphabetic) && text.parse::<f64>().is_ok())
}

/// Rewrites the casts that are left when types have been coerced, and those that this has made: `array(day, moment)`.
#[derive(Debug)]
pub(super) struct Conversions {
    pub(super) functions: Known,
    /// Whether clocks of the session show UTC.
    pub(super) is_utc: bool,
}

impl FunctionRewrite for Conversions {
    fn name(&self) -> &str {
        "spark_conversions"
    }

    fn rewrite(&self, expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let (value, to, name) = match &expression {
            Expr::Cast(Cast { expr, field }) => (expr, field.data_type(), "converted"),
            Expr::TryCast(TryCast { expr, field }) => (expr, field.data_type(), "try_converted"),
            _ => return Ok(Transformed::no(expression)),
        };
        let is_as_in_arrow = |from: &DataType| {
            self.is_utc && from.is_temporal() && matches!(to, DataType::Date32 | DataType::Timestamp(..))
        };
        if !value.get_type(schema).is_ok_and(|from| is_converted(&from, to) && !is_as_in_arrow(&from)) {
            return Ok(Transformed::no(expression));
        }
        let arguments = vec![value.as_ref().clone(), lit(ScalarValue::try_from(to)?)];
        self.functions.call(name, arguments).map(Transformed::yes)
    }
}
