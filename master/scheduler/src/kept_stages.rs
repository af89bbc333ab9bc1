//! Stages keep the operators that the driver has planned. Pure.
//!
//! Ballista's planner optimizes the stage below an exchange again, without the order of its inputs and without our guards. That
//! removes merges with their limits, the order below an offset or a write, and the gathering of rows for a Python function.
//! No setting turns it off. So each such stage is hidden as soon as it is cut, until [`sealed::open`].

use std::fmt;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{Statistics, internal_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, Partitioning};
use lake_engine_base::plan_methods;

use crate::sealed;

type Plan = Arc<dyn ExecutionPlan>;

/// The plan with a guard wherever the planner would optimize. It must be the last rewrite: any other would hide uncut plans.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn keep(plan: Plan) -> Result<Plan> {
    let guarded = plan.transform_up(|node| match may_exchange_inputs(&node) {
        true => node.map_children(guard),
        false => Ok(Transformed::no(node)),
    })?;
    Ok(guarded.data)
}

/// The planner adds exchanges of its own below some joins that share a side.
fn may_exchange_inputs(node: &Plan) -> bool {
    let join = node.downcast_ref::<HashJoinExec>();
    node.is::<CoalescePartitionsExec>()
        || (node.is::<RepartitionExec>() && matches!(node.output_partitioning(), Partitioning::Hash(..)))
        || join.is_some_and(|join| *join.partition_mode() == PartitionMode::CollectLeft)
}

fn guard(stage: Plan) -> Result<Transformed<Plan>> {
    // Its stage has no other operator and no order, and the planner looks for it below joins.
    if stage.is::<CoalescePartitionsExec>() && stage.fetch().is_none() {
        return Ok(Transformed::no(stage));
    }
    // The planner drops this exchange, so the guard gets a new input even when nothing below it is cut.
    let input: Plan = Arc::new(RepartitionExec::try_new(Arc::clone(&stage), Partitioning::RoundRobinBatch(1))?);
    let guard: Plan = Arc::new(StageGuardExec { stage, input });
    Ok(Transformed::yes(guard))
}

/// Becomes a leaf when it gets a new input. It neither runs nor travels.
#[derive(Debug)]
struct StageGuardExec {
    stage: Plan,
    input: Plan,
}

impl DisplayAs for StageGuardExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StageGuardExec")
    }
}

impl ExecutionPlan for StageGuardExec {
    plan_methods!(stage: properties);
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        "StageGuardExec"
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.input]
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<Plan>) -> Result<Plan> {
        let Some(stage) = children.pop() else { return internal_err!("a guard has lost its stage") };
        Ok(sealed::leaf(stage))
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a guarded stage is run before it was cut")
    }

    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        StatisticsContext::new().compute(self.stage.as_ref(), &StatisticsArgs::new())
    }
}
