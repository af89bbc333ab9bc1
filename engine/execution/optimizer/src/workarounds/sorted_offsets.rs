//! Sorts above and below the `OFFSET` of a subquery. Pure.
//!
//! DataFusion moves an outer sort below the offset, which then skips other rows. With a `LIMIT`, that sort also keeps too few.
//! And it removes the subquery's own sort when nothing else reads its keys.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::ensure_requirements::EnsureRequirements;
use datafusion::physical_optimizer::output_requirements::OutputRequirements;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::limit::GlobalLimitExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::sorts::sort::SortExec;

use crate::barrier::BarrierKind;

type Plan = Arc<dyn ExecutionPlan>;
type Rule = Arc<dyn PhysicalOptimizerRule + Send + Sync>;

/// Wraps the rule that places sorts.
pub fn guard(rules: &mut [Rule]) {
    for rule in rules.iter_mut().filter(|rule| rule.name() == EnsureRequirements::new().name()) {
        *rule = Arc::new(SortedOffsets(Arc::clone(rule)));
    }
}

#[derive(Debug)]
struct SortedOffsets(Rule);

impl PhysicalOptimizerRule for SortedOffsets {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let plan = plan.transform_up(|node| require_own_order(node, config)).data()?;
        let guarded = plan.transform_down(|node| {
            if !node.is::<SortExec>() && node.required_input_ordering().iter().all(Option::is_none) {
                return Ok(Transformed::no(node));
            }
            node.transform_up(add_barrier).map(|below| Transformed { tnr: TreeNodeRecursion::Jump, ..below })
        })?;
        let plan = self.0.optimize(guarded.data, config)?;
        if guarded.transformed { BarrierKind::Sorts.remove_from(plan) } else { Ok(plan) }
    }
}

/// As for the order of the whole query, whose rule also removes these marks later. A sort with a limit stays by itself.
fn require_own_order(node: Plan, config: &ConfigOptions) -> Result<Transformed<Plan>> {
    if node.is::<GlobalLimitExec>() && (node.fetch().is_none() || node.children().into_iter().any(is_whole_sort)) {
        return OutputRequirements::new_add_mode().optimize(node, config).map(Transformed::yes);
    }
    Ok(Transformed::no(node))
}

fn is_whole_sort(node: &Plan) -> bool {
    match node.downcast_ref::<ProjectionExec>() {
        Some(projection) => is_whole_sort(projection.input()),
        None => node.is::<SortExec>() && node.fetch().is_none(),
    }
}

fn add_barrier(node: Plan) -> Result<Transformed<Plan>> {
    match node.downcast_ref::<GlobalLimitExec>() {
        Some(limit) if limit.skip() > 0 => Ok(Transformed::yes(BarrierKind::Sorts.insert_above(node))),
        _ => Ok(Transformed::no(node)),
    }
}
