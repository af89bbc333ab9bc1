//! Gives local times to the casts and functions that would work them out by Arrow's rules, which end with 2099. Pure.

use arrow::datatypes::DataType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, ScalarValue};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Cast, Expr, ExprSchemable, lit};

use super::{function, has_clock_changes};

/// Shorter units begin at the same moments in summer and in winter.
const CALENDAR_UNITS: [&str; 5] = ["day", "week", "month", "quarter", "year"];

#[derive(Debug)]
pub(super) struct LocalFields;

impl FunctionRewrite for LocalFields {
    fn name(&self) -> &'static str {
        "local_fields"
    }

    fn rewrite(&self, mut expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let Some(moment) = read_locally(&mut expression) else { return Ok(Transformed::no(expression)) };
        let Some(DataType::Timestamp(unit, zone)) = moment.get_type(schema).ok().filter(has_clock_changes) else {
            return Ok(Transformed::no(expression));
        };
        *moment = convert(moment.clone(), &DataType::Timestamp(unit, None))?;
        if matches!(&expression, Expr::ScalarFunction(call) if call.name() == "date_trunc") {
            expression = convert(expression, &DataType::Timestamp(unit, zone))?;
        }
        Ok(Transformed::yes(expression))
    }
}

/// The argument of which an expression needs only the local time.
fn read_locally(expression: &mut Expr) -> Option<&mut Expr> {
    let text = |constant: &Expr| constant.as_literal()?.try_as_str()?.map(str::to_owned);
    match expression {
        Expr::Cast(Cast { expr, field }) => {
            matches!(field.data_type(), DataType::Date32 | DataType::Time32(_) | DataType::Time64(_))
                .then_some(&mut **expr)
        }
        Expr::ScalarFunction(call) => {
            let at: usize = match (call.name(), call.args.as_slice()) {
                ("to_local_time" | "to_date", [_]) => 0,
                ("to_char", [_, format]) if !text(format)?.contains(['z', 'Z', 's', '+']) => 0,
                ("date_part", [part, _]) if !text(part)?.to_lowercase().contains("epoch") => 1,
                ("date_trunc", [unit, _]) if CALENDAR_UNITS.contains(&text(unit)?.to_lowercase().as_str()) => 1,
                _ => return None,
            };
            call.args.get_mut(at)
        }
        _ => None,
    }
}

fn convert(value: Expr, to: &DataType) -> Result<Expr> {
    Ok(function().call(vec![value, lit(ScalarValue::try_from(to)?)]))
}
