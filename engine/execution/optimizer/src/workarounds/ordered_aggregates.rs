//! `ORDER BY` in an aggregate whose result has nothing to do with an order. Pure.
//!
//! DataFusion gives such a function the keys of the order as further arguments. `count` then leaves out rows with a NULL key, and
//! others panic.

use datafusion::common::DFSchema;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;

const ORDER_FREE: [&str; 17] = [
    "approx_distinct",
    "approx_median",
    "avg",
    "bit_and",
    "bit_or",
    "bit_xor",
    "corr",
    "count",
    "covar_pop",
    "covar_samp",
    "max",
    "median",
    "min",
    "stddev",
    "stddev_pop",
    "var",
    "var_pop",
];

/// Drops such an order.
#[derive(Debug)]
pub struct OrderedAggregates;

impl FunctionRewrite for OrderedAggregates {
    fn name(&self) -> &str {
        "ordered_aggregates"
    }

    fn rewrite(&self, expression: Expr, _: &DFSchema, _: &ConfigOptions) -> Result<Transformed<Expr>> {
        match expression {
            Expr::AggregateFunction(mut call)
                if !call.params.order_by.is_empty() && is_order_free(call.func.name()) =>
            {
                call.params.order_by.clear();
                Ok(Transformed::yes(Expr::AggregateFunction(call)))
            }
            other => Ok(Transformed::no(other)),
        }
    }
}

/// Whether the result of the aggregate with this name is the same in any order of its rows.
pub fn is_order_free(function: &str) -> bool {
    ORDER_FREE.contains(&function) || function.starts_with("regr_")
}
