//! Calls over windows, written so that workers compute the same. Pure.
//!
//! The bytes of a plan (datafusion-proto 55.2) lack three things that DataFusion keeps beside such a call: that a
//! window function ignores NULL, that it is computed backwards, and the FILTER of an aggregate. A worker would compute
//! without them and report no error. So function and arguments say all of it, in plans of this process too.

use std::sync::Arc;

use arrow::datatypes::FieldRef;
use ballista_core::config::BallistaConfig;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::common::{DFSchema, plan_err};
use datafusion::error::Result;
use datafusion::functions_window::lead_lag::{lag_udwf, lead_udwf};
use datafusion::functions_window::nth_value::{first_value_udwf, last_value_udwf, nth_value_udwf};
use datafusion::logical_expr::expr::{NullTreatment, WindowFunction};
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;
use datafusion::logical_expr::function::{ExpressionArgs, PartitionEvaluatorArgs, WindowUDFFieldArgs};
use datafusion::logical_expr::{
    Case, Expr, PartitionEvaluator, Signature, WindowFunctionDefinition, WindowUDF, WindowUDFImpl,
};
use datafusion::physical_expr::PhysicalExpr;

use super::lead_ignoring_nulls::WholePartition;

/// Puts the functions of [`functions`] in place of DataFusion's, and what FILTER leaves out into the arguments.
#[derive(Debug)]
pub struct WindowCalls;

impl FunctionRewrite for WindowCalls {
    fn name(&self) -> &str {
        "window_calls"
    }

    fn rewrite(&self, expression: Expr, _: &DFSchema, config: &ConfigOptions) -> Result<Transformed<Expr>> {
        let mut call = match expression {
            Expr::WindowFunction(call) => call,
            other => return Ok(Transformed::no(other)),
        };
        let WindowFunction { fun, params } = call.as_mut();
        let ignores_nulls = params.null_treatment == Some(NullTreatment::IgnoreNulls);
        match fun {
            WindowFunctionDefinition::WindowUDF(function) => {
                let name = name_in_plans(function.name(), ignores_nulls);
                if let Some(found) = functions().into_iter().find(|known| known.name() == name) {
                    *function = found;
                    params.null_treatment = None;
                }
            }
            WindowFunctionDefinition::AggregateUDF(function) => {
                // The only aggregate that does not pass over NULL: no argument stands for a row that is left out.
                if function.name() == "array_agg" && !ignores_nulls {
                    let is_for_tasks = config.extensions.get::<BallistaConfig>().is_some();
                    if params.filter.is_some() && is_for_tasks {
                        return plan_err!(
                            "array_agg with FILTER over a window is not supported on a cluster: \
                             write array_agg(CASE WHEN condition THEN value END) IGNORE NULLS OVER (...)"
                        );
                    }
                } else if let Some(condition) = params.filter.take() {
                    leave_out(&mut params.args, &condition);
                }
            }
        }
        Ok(Transformed::yes(Expr::WindowFunction(call)))
    }
}

/// Makes the arguments NULL in rows that do not meet the condition. Some arguments must be constants, and stay so.
fn leave_out(arguments: &mut [Expr], condition: &Expr) {
    for (place, argument) in arguments.iter_mut().enumerate() {
        if place == 0 || argument.any_column_refs() {
            let value = std::mem::take(argument);
            let when_then = vec![(Box::new(condition.clone()), Box::new(value))];
            *argument = Expr::Case(Case::new(None, when_then, None));
        }
    }
}

/// The functions that plans call; every process that decodes plans must know them.
pub fn functions() -> Vec<Arc<WindowUDF>> {
    let mut functions = Vec::new();
    for inner in [first_value_udwf(), lag_udwf(), last_value_udwf(), lead_udwf(), nth_value_udwf()] {
        for ignores_nulls in [false, true] {
            let name = name_in_plans(inner.name(), ignores_nulls);
            functions.push(Arc::new(WindowUDF::from(Taking { name, inner: inner.clone(), ignores_nulls })));
        }
    }
    functions
}

fn name_in_plans(name: &str, ignores_nulls: bool) -> String {
    format!("lake_{name}{}", if ignores_nulls { "_ignoring_nulls" } else { "" })
}

/// A function of DataFusion that takes values of other rows. It has no reverse: rows that come in the opposite order
/// are sorted.
#[derive(Debug, PartialEq, Eq, Hash)]
struct Taking {
    name: String,
    inner: Arc<WindowUDF>,
    ignores_nulls: bool,
}

impl WindowUDFImpl for Taking {
    fn name(&self) -> &str {
        &self.name
    }

    fn signature(&self) -> &Signature {
        self.inner.signature()
    }

    fn expressions(&self, arguments: ExpressionArgs<'_>) -> Vec<Arc<dyn PhysicalExpr>> {
        self.inner.expressions(arguments)
    }

    fn field(&self, arguments: WindowUDFFieldArgs<'_>) -> Result<FieldRef> {
        self.inner.field(arguments)
    }

    fn partition_evaluator(&self, arguments: PartitionEvaluatorArgs<'_>) -> Result<Box<dyn PartitionEvaluator>> {
        let (expressions, fields) = (arguments.input_exprs(), arguments.input_fields());
        let arguments = PartitionEvaluatorArgs::new(expressions, fields, false, self.ignores_nulls);
        let evaluator = self.inner.partition_evaluator_factory(arguments)?;
        let looks_ahead = !evaluator.uses_window_frame() && !evaluator.is_causal();
        if self.ignores_nulls && looks_ahead { Ok(Box::new(WholePartition::new(evaluator))) } else { Ok(evaluator) }
    }
}
