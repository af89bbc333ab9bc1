//! Hash joins as the hints of a query ask for them. Pure.

use datafusion::common::JoinType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use lake_engine_operators::spilling_joins::MAX_BUILD_BYTES;
use lake_engine_sql::join_hints::JoinHint;

use super::Plan;
use super::estimate::Estimates;
use super::sides::is_changeable;
use super::sizes::output_bytes;

#[derive(Debug)]
pub(super) struct HintedJoins;

impl PhysicalOptimizerRule for HintedJoins {
    fn name(&self) -> &'static str {
        "hinted_joins"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        plan.transform_up(|node| Ok(hinted(&node, config)?.map_or(Transformed::no(node), Transformed::yes))).data()
    }
}

/// Whether a join is the first one above a relation with the hint, and `side` has that relation.
pub(super) fn has_hint(side: &Plan, other: &Plan, hint: JoinHint) -> bool {
    let schema = side.schema();
    let mut suffixes: Vec<&str> = schema.fields().iter().filter_map(|field| hint.find_suffix(field.name())).collect();
    suffixes.dedup();
    suffixes.into_iter().any(|suffix| {
        let has_it = |node: &Plan| node.schema().fields().iter().any(|field| field.name().ends_with(suffix));
        let uses_it = |node: &Plan| {
            Ok(node.downcast_ref::<HashJoinExec>().is_some_and(|join| has_it(join.left()) != has_it(join.right())))
        };
        !has_it(other) && matches!(side.exists(uses_it), Ok(false))
    })
}

fn hinted(node: &Plan, config: &ConfigOptions) -> Result<Option<Plan>> {
    let Some(join) = node.downcast_ref::<HashJoinExec>().filter(|join| is_changeable(join)) else { return Ok(None) };
    let (left, right, kind) = (join.left(), join.right(), *join.join_type());
    // As in Spark, a side whose unmatched rows are given out is not shared. A shared side is costly to spill.
    let is_broadcast = |side: &Plan, other: &Plan, kind: JoinType| {
        matches!(kind, JoinType::Inner | JoinType::Right | JoinType::RightSemi | JoinType::RightAnti)
            && has_hint(side, other, JoinHint::Broadcast)
            && output_bytes(side, &mut Estimates::default()) <= MAX_BUILD_BYTES as f64
    };
    let is_divided = config.execution.target_partitions > 1 && config.optimizer.repartition_joins;
    let mode = if is_broadcast(left, right, kind) {
        PartitionMode::CollectLeft
    } else if kind.supports_swap() && is_broadcast(right, left, kind.swap()) {
        return join.swap_inputs(PartitionMode::CollectLeft).map(Some);
    } else if is_divided && (has_hint(left, right, JoinHint::Shuffle) || has_hint(right, left, JoinHint::Shuffle)) {
        PartitionMode::Partitioned
    } else {
        return Ok(None);
    };
    join.builder().with_partition_mode(mode).build_exec().map(Some)
}
