//! Grouping sets over rows that are sorted by a key which all sets have: `GROUP BY day, ROLLUP (shop)`. Pure.
//!
//! DataFusion takes the groups for sorted by that key, and finishes a group when the key changes. But it passes over each batch once
//! for each set, so a key comes back, and its group is given twice. It also goes on taking a key for constant to which a set adds
//! NULL. So each key passes through a call whose result it knows nothing about:
//!
//! ```text
//! AggregateExec: gby=[(day, shop), (day, NULL)], ordering_mode=PartiallySorted([0])
//! ```
//! becomes
//! ```text
//! AggregateExec: gby=[(lake_varying(day), lake_varying(shop)), (lake_varying(day), NULL)]
//! ```

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, PhysicalGroupBy};

use super::padded_constants::varying;

/// It must come before DataFusion's rules for physical plans, which add sorts and leave them out.
#[derive(Debug)]
pub struct SortedGroupingSets;

impl PhysicalOptimizerRule for SortedGroupingSets {
    fn name(&self) -> &'static str {
        "sorted_grouping_sets"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        let changed = plan.transform_up(|node| match node.downcast_ref::<AggregateExec>() {
            Some(aggregate) if aggregate.group_expr().groups().len() > 1 => {
                hide_keys(aggregate, config).map(Transformed::yes)
            }
            _ => Ok(Transformed::no(node)),
        });
        changed.data()
    }
}

fn hide_keys(aggregate: &AggregateExec, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
    let grouping = aggregate.group_expr();
    let mut keys = grouping.expr().to_vec();
    for (key, _) in &mut keys {
        *key = varying(Arc::clone(key), key.return_field(&aggregate.input().schema())?, config);
    }
    let rebuilt = AggregateExec::try_new(
        *aggregate.mode(),
        PhysicalGroupBy::new(keys, grouping.null_expr().to_vec(), grouping.groups().to_vec(), true),
        aggregate.aggr_expr().to_vec(),
        aggregate.filter_expr().to_vec(),
        Arc::clone(aggregate.input()),
        aggregate.input_schema(),
    )?;
    Ok(Arc::new(rebuilt.with_limit_options(aggregate.limit_options())))
}
