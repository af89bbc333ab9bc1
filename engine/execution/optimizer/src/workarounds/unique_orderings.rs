//! An order by several keys, over groups that are sorted by the first keys already. Pure.
//!
//! DataFusion notes the positions of the grouping keys as unique, and takes rows that are sorted by unique columns for sorted by any
//! further key. But the positions stay when a projection moves the columns, so `count(*)` can take the place of the key. Here the
//! window would get no sort. So the keys pass through a call that hides their order:
//!
//! ```text
//! BoundedWindowAggExec: rank() ORDER BY [n, city]
//!   SortExec: [n]
//!     ProjectionExec: [count(*) AS n, max(city) AS city]
//!       AggregateExec: gby=[shop]
//! ```
//! becomes
//! ```text
//! BoundedWindowAggExec: rank() ORDER BY [n, city]
//!   ProjectionExec: [lake_varying(n) AS n, lake_varying(city) AS city]
//!     SortExec: [n]
//! ```

use std::collections::HashSet;
use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateInputMode};
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};

use super::padded_constants::hide_columns;

type Plan = Arc<dyn ExecutionPlan>;
type Keys = Vec<Arc<dyn PhysicalExpr>>;

/// It must come before DataFusion's rules for physical plans, which add sorts and leave them out.
#[derive(Debug)]
pub struct UniqueOrderings;

impl PhysicalOptimizerRule for UniqueOrderings {
    fn name(&self) -> &'static str {
        "unique_orderings"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let changed = plan.transform_up(|node| {
            let mut required = required_keys(&node).into_iter();
            node.map_children(|input| {
                let keys = required.next().unwrap_or_default();
                if keys.len() < 2 || !has_unique_columns(&input) || !input.exists(|below| Ok(has_order(below)))? {
                    return Ok(Transformed::no(input));
                }
                let hidden: HashSet<usize> = keys.iter().flat_map(collect_columns).map(|key| key.index()).collect();
                hide_columns(&input, config, &|column| {
                    column.downcast_ref::<Column>().is_some_and(|column| hidden.contains(&column.index()))
                })
            })
        });
        changed.data()
    }
}

/// For each input, the keys by which the node sorts it or wants it sorted.
fn required_keys(node: &Plan) -> Vec<Keys> {
    if let Some(sort) = node.downcast_ref::<SortExec>() {
        return vec![sort.expr().iter().map(|key| Arc::clone(&key.expr)).collect()];
    }
    if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        let ordered = aggregate.aggr_expr().iter().flat_map(|call| call.order_bys());
        let mut keys: Keys = ordered.map(|key| Arc::clone(&key.expr)).collect();
        if keys.is_empty() || aggregate.mode().input_mode() != AggregateInputMode::Raw {
            return Vec::new();
        }
        keys.extend(aggregate.group_expr().input_exprs());
        return vec![keys];
    }
    let requirements = node.required_input_ordering();
    let keys = requirements.iter().map(|input| input.iter().flat_map(|required| required.first().iter()));
    keys.map(|keys| keys.map(|key| Arc::clone(&key.expr)).collect()).collect()
}

/// A projection may have dropped them, and they come back when it is merged with the next one.
fn has_unique_columns(node: &Plan) -> bool {
    !node.equivalence_properties().constraints().is_empty()
        || matches!(node.children().as_slice(), [input] if has_unique_columns(input))
}

/// Whether the node is sorted, or will get a sort below it.
fn has_order(node: &Plan) -> bool {
    node.output_ordering().is_some() || node.required_input_ordering().iter().any(Option::is_some)
}
