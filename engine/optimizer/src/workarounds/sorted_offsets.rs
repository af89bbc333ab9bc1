//! Sorts above and below the `OFFSET` of a subquery. Pure.
//!
//! DataFusion moves an outer sort below the offset, which then skips other rows. With a `LIMIT`, that sort also keeps too few.
//! And it removes the subquery's own sort when nothing else reads its keys.

use std::fmt;
use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::common::{Statistics, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::ensure_requirements::EnsureRequirements;
use datafusion::physical_optimizer::output_requirements::OutputRequirements;
use datafusion::physical_plan::limit::GlobalLimitExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{
    ChildStats, DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, StatisticsArgs,
};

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
        if guarded.transformed { plan.transform_up(remove_barrier).data() } else { Ok(plan) }
    }
}

/// As for the order of the whole query, whose rule also removes these marks later. A sort with a limit stays by itself.
fn require_own_order(node: Plan, config: &ConfigOptions) -> Result<Transformed<Plan>> {
    if node.is::<GlobalLimitExec>() && node.fetch().is_none() {
        return OutputRequirements::new_add_mode().optimize(node, config).map(Transformed::yes);
    }
    Ok(Transformed::no(node))
}

fn add_barrier(node: Plan) -> Result<Transformed<Plan>> {
    match node.downcast_ref::<GlobalLimitExec>() {
        Some(limit) if limit.skip() > 0 => Ok(Transformed::yes(Arc::new(SortBarrierExec(node)))),
        _ => Ok(Transformed::no(node)),
    }
}

fn remove_barrier(node: Plan) -> Result<Transformed<Plan>> {
    let input = node.downcast_ref::<SortBarrierExec>().map(|barrier| Arc::clone(&barrier.0));
    Ok(input.map_or(Transformed::no(node), Transformed::yes))
}

/// Has the rows of its input in their order. It does not say that it maintains any order, so no sort moves below it.
#[derive(Debug)]
struct SortBarrierExec(Plan);

impl DisplayAs for SortBarrierExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for SortBarrierExec {
    fn name(&self) -> &'static str {
        "SortBarrierExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        self.0.properties()
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.0]
    }

    fn benefits_from_input_partitioning(&self) -> Vec<bool> {
        vec![false]
    }

    fn apply_expressions(
        &self,
        _: &mut dyn FnMut(&PhysicalExprRef) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        Ok(TreeNodeRecursion::Continue)
    }

    fn child_stats_requests(&self, partition: Option<usize>) -> Vec<ChildStats> {
        vec![ChildStats::At(partition)]
    }

    fn statistics_from_inputs(&self, inputs: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        only(inputs)
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        Ok(Arc::new(Self(only(&children)?)))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.0.execute(partition, context)
    }
}

fn only<T: Clone>(inputs: &[T]) -> Result<T> {
    inputs.first().cloned().ok_or_else(|| internal_datafusion_err!("a barrier has no input"))
}
