//! How the rows of a join reach the tasks of a cluster. Pure.
//!
//! A side is broadcast only where that sends less than a shuffle of both. A join that explodes keeps its broadcast, and its other
//! side is dealt out to all tasks, however small it is and however few keys it has.

use std::fmt;
use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::internal_err;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{Distribution, PhysicalExprRef};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::ensure_requirements::EnsureRequirements;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, InputDistributionRequirements,
    PlanProperties, replace_children_if_necessary,
};
use lake_engine_base::plan_methods;
use lake_engine_base::wire_node::{only_input, properties};
use lake_engine_sql::join_hints::JoinHint;

use super::Plan;
use super::estimate::Estimates;
use super::hints::has_hint;
use super::sides::{is_changeable, is_for_cluster, is_worth_broadcast};
use super::sizes::{estimated_scan_bytes, exploding_pairs, output_bytes};

/// Takes the place of DataFusion's rule that puts exchanges and sorts in, and runs it.
#[derive(Debug)]
pub(super) struct Exchanges;

impl PhysicalOptimizerRule for Exchanges {
    fn name(&self) -> &'static str {
        "EnsureRequirements"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        if !is_for_cluster(config) || config.execution.target_partitions <= 1 || !config.optimizer.repartition_joins {
            return EnsureRequirements::new().optimize(plan, config);
        }
        let mut estimates = Estimates::default();
        let chosen = plan.transform_down(|node| choose(node, &mut estimates, config)).data()?;
        let exchanged = EnsureRequirements::new().optimize(chosen, config)?;
        let opened = exchanged.transform_up(|node| match node.downcast_ref::<SpreadExec>() {
            Some(spread) => Ok(Transformed::yes(Arc::clone(&spread.input))),
            None => Ok(Transformed::no(node)),
        });
        opened.data()
    }
}

fn choose(node: Plan, estimates: &mut Estimates, config: &ConfigOptions) -> Result<Transformed<Plan>> {
    let sides: Vec<Plan> = node.children().into_iter().cloned().collect();
    let [build, probe] = sides.as_slice() else { return Ok(Transformed::no(node)) };
    let join = node.downcast_ref::<HashJoinExec>();
    if join.is_some_and(|join| *join.partition_mode() != PartitionMode::CollectLeft || !is_changeable(join)) {
        return Ok(Transformed::no(node));
    }
    if probe.output_ordering().is_none()
        && exploding_pairs(&node, estimates).is_some()
        && !flat_columns(probe).is_empty()
    {
        let sides = vec![Arc::clone(build), SpreadExec::over(Arc::clone(probe))];
        return replace_children_if_necessary(node, sides).map(Transformed::yes);
    }
    let Some(join) = join else { return Ok(Transformed::no(node)) };
    // The first two tests need no estimates.
    if has_hint(build, probe, JoinHint::Broadcast)
        || is_worth_broadcast(estimated_scan_bytes(build) as f64, 0.0, config)
        || is_worth_broadcast(output_bytes(build, estimates), output_bytes(probe, estimates), config)
    {
        return Ok(Transformed::no(node));
    }
    join.builder().with_partition_mode(PartitionMode::Partitioned).build_exec().map(Transformed::yes)
}

fn flat_columns(node: &Plan) -> Vec<PhysicalExprRef> {
    let schema = node.schema();
    let flat = schema.fields().iter().enumerate().filter(|(_, field)| !field.data_type().is_nested());
    flat.map(|(position, field)| Arc::new(Column::new(field.name(), position)) as PhysicalExprRef).collect()
}

/// Asks for a shuffle by all columns. DataFusion removes an exchange that no operator asks for. It neither runs nor travels.
#[derive(Debug)]
struct SpreadExec {
    input: Plan,
    properties: Arc<PlanProperties>,
}

impl SpreadExec {
    fn over(input: Plan) -> Plan {
        Arc::new(Self { properties: Arc::new(properties(input.schema(), &input)), input })
    }
}

impl DisplayAs for SpreadExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl ExecutionPlan for SpreadExec {
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        "SpreadExec"
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Plan> {
        vec![&self.input]
    }

    fn input_distribution_requirements(&self) -> InputDistributionRequirements {
        InputDistributionRequirements::new(vec![Distribution::KeyPartitioned(flat_columns(&self.input))])
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        only_input(self.name(), &children).map(Self::over)
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        internal_err!("a side of a join is run before it was spread")
    }
}
