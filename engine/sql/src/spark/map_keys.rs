//! `map(k, 1, k, 2)` in a session where the last value of a key wins. Pure.
//!
//! DataFusion plans such a call as its own function, which takes no key twice. `map_from_arrays` goes by the setting.

use datafusion::common::DFSchema;
use datafusion::common::config::{ConfigOptions, MapKeyDedupPolicy};
use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr_rewriter::FunctionRewrite;

use super::known::Known;

#[derive(Debug)]
pub(super) struct MapKeys(pub(super) Known);

impl FunctionRewrite for MapKeys {
    fn name(&self) -> &str {
        "spark_map_keys"
    }

    fn rewrite(&self, expression: Expr, _: &DFSchema, options: &ConfigOptions) -> Result<Transformed<Expr>> {
        let last_wins = options.spark.map_key_dedup_policy == MapKeyDedupPolicy::LastWin;
        match expression {
            Expr::ScalarFunction(call) if last_wins && call.name() == "map" => {
                Ok(Transformed::yes(self.0.call("map_from_arrays", call.args)?))
            }
            other => Ok(Transformed::no(other)),
        }
    }
}
