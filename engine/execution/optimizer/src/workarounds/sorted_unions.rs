//! An order over `UNION ALL` where one side has the same value in two of its keys. Pure.
//!
//! DataFusion moves the sort into the sides, and then knows only the keys that differ in each of them. Its last check refuses the plan.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::OrderingRequirements;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::sanity_checker::SanityCheckPlan;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::{
    ChildrenPropertiesMode, ExecutionPlan, ExecutionPlanProperties, ReplaceChildrenOptions,
};

type Plan = Arc<dyn ExecutionPlan>;

/// Puts our rule before that check.
pub fn guard(rules: &mut Vec<Arc<dyn PhysicalOptimizerRule + Send + Sync>>) {
    let check = SanityCheckPlan::new();
    let position = rules.iter().position(|rule| rule.name() == check.name()).unwrap_or(rules.len());
    rules.insert(position, Arc::new(SortedUnions));
}

/// Sorts again where the order that a node needs is not known.
#[derive(Debug)]
struct SortedUnions;

impl PhysicalOptimizerRule for SortedUnions {
    fn name(&self) -> &'static str {
        "sorted_unions"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, _: &ConfigOptions) -> Result<Plan> {
        if !plan.exists(|node| Ok(node.is::<UnionExec>()))? {
            return Ok(plan);
        }
        plan.transform_up(sort_inputs).data()
    }
}

fn sort_inputs(node: Plan) -> Result<Transformed<Plan>> {
    let (mut inputs, mut is_changed): (Vec<Plan>, bool) = (node.children().into_iter().cloned().collect(), false);
    for (input, required) in inputs.iter_mut().zip(node.required_input_ordering()) {
        let Some(required) = required.map(OrderingRequirements::into_single) else { continue };
        if !input.equivalence_properties().ordering_satisfy_requirement(required.clone())? {
            *input = Arc::new(SortExec::new(required.into(), Arc::clone(input)).with_preserve_partitioning(true));
            is_changed = true;
        }
    }
    if !is_changed {
        return Ok(Transformed::no(node));
    }
    node.replace_children(inputs, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute)).map(Transformed::yes)
}
