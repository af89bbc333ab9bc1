//! The time of day of a timestamp, and `log(0.5, x)`. Pure.
//!
//! DataFusion takes them for sorted where their argument is. So that passes through a call.

use arrow::datatypes::DataType;
use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::{Expr, ExprSchemable};

use super::padded_constants;

#[derive(Debug)]
pub struct UnorderedCalls;

impl FunctionRewrite for UnorderedCalls {
    fn name(&self) -> &str {
        "unordered_calls"
    }

    fn rewrite(&self, mut expression: Expr, schema: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        let arguments = match &mut expression {
            Expr::Cast(cast)
                if matches!(cast.field.data_type(), DataType::Time32(_) | DataType::Time64(_))
                    && matches!(cast.expr.get_type(schema), Ok(DataType::Timestamp(..))) =>
            {
                std::slice::from_mut(cast.expr.as_mut())
            }
            Expr::ScalarFunction(call) if call.name() == "log" && call.args.len() == 2 => call.args.as_mut_slice(),
            _ => return Ok(Transformed::no(expression)),
        };
        let identity = padded_constants::function();
        for argument in arguments {
            if argument.any_column_refs() && !matches!(argument, Expr::ScalarFunction(call) if call.func == identity) {
                *argument = identity.call(vec![std::mem::take(argument)]);
            }
        }
        Ok(Transformed::yes(expression))
    }
}
