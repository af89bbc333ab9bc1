//! A large `NOT IN (SELECT …)` as joins that can be cut into tasks. Pure.
//!
//! DataFusion's own join keeps all rows of the query in the memory of one process, and looks out for a NULL among all keys. Here a
//! plain anti join finds the rows without a match, and the keys are read once more to count their NULLs.

use std::sync::Arc;

use arrow::datatypes::{Field, Schema};
use datafusion::common::JoinType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::functions_aggregate::count::count_udaf;
use datafusion::logical_expr::Operator;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::aggregate::AggregateExprBuilder;
use datafusion::physical_expr::expressions::{BinaryExpr, Column, is_not_null, lit};
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::ensure_requirements::EnsureRequirements;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, PhysicalGroupBy};
use datafusion::physical_plan::execution_plan::reset_plan_states;
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec, PartitionMode};
use lake_engine_base::switches::Switches;

use super::Plan;
use super::estimate::Estimates;
use super::sizes::{estimated_scan_bytes, output_bytes};
use crate::repeatable::is_repeatable;

/// A join whose sides read less stays as it is.
const MIN_BYTES: u64 = 32 << 20;
/// So many keys may be compared with each row one by one.
const MAX_COMPARED_KEYS: f64 = 128.0;

/// Must follow DataFusion's choice of sides, which could put the rows in the place of the counts.
#[derive(Debug)]
pub(super) struct NotIn;

impl PhysicalOptimizerRule for NotIn {
    fn name(&self) -> &'static str {
        "not_in"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let changed = plan.transform_up(|node| {
            let join = node.downcast_ref::<HashJoinExec>().filter(|join| join.null_aware && node.fetch().is_none());
            let Some(join) = join else { return Ok(Transformed::no(node)) };
            // The metadata of a join's schema depends on the order of its sides.
            match rewrite(join, config)?.filter(|plain| plain.schema() == node.schema()) {
                Some(plain) => Ok(Transformed::yes(plain)),
                None => Ok(Transformed::no(node)),
            }
        });
        changed.data()
    }
}

fn rewrite(join: &HashJoinExec, config: &ConfigOptions) -> Result<Option<Plan>> {
    let (rows, keys) = (join.left(), join.right());
    let is_small = estimated_scan_bytes(rows).saturating_add(estimated_scan_bytes(keys)) < MIN_BYTES;
    let [(value, key)] = join.on() else { return Ok(None) };
    let (Some(value), Some(key)) = (value.downcast_ref::<Column>(), key.downcast_ref::<Column>()) else {
        return Ok(None);
    };
    if (is_small && !Switches::of(config).plain_not_in) || join.filter().is_some() || join.projection.is_some() {
        return Ok(None);
    }
    // Only with its exchanges does a plan show where rows come in any order.
    if is_repeatable(&EnsureRequirements::new().optimize(Arc::clone(keys), config)?) {
        return check_nulls(anti_join(join, config)?, value, count_keys(keys, key)?).map(Some);
    }
    let are_few = Estimates::default().of(keys).is_some_and(|keys| keys.whole <= MAX_COMPARED_KEYS);
    are_few.then(|| compare_all(join, value, key)).transpose()
}

/// The rows without a match, with the smaller side in memory.
fn anti_join(join: &HashJoinExec, config: &ConfigOptions) -> Result<Plan> {
    let mut estimates = Estimates::default();
    let (rows, keys) = (output_bytes(join.left(), &mut estimates), output_bytes(join.right(), &mut estimates));
    let is_small = rows.min(keys) < config.optimizer.hash_join_single_partition_threshold as f64;
    let is_shared = is_small || config.execution.target_partitions <= 1;
    let mode = if is_shared { PartitionMode::CollectLeft } else { PartitionMode::Partitioned };
    let plain = join.builder().reset_state().with_null_aware(false).with_partition_mode(mode);
    if keys <= rows { plain.build()?.swap_inputs(mode) } else { plain.build_exec() }
}

/// One row: how many keys there are, and how many of them are not NULL.
fn count_keys(keys: &Plan, key: &Column) -> Result<Plan> {
    let (mut counts, schema) = (Vec::new(), keys.schema());
    for (name, counted) in [("__keys", lit(1_i64)), ("__known_keys", column(key.name(), key.index()))] {
        let count = AggregateExprBuilder::new(count_udaf(), vec![counted]).schema(Arc::clone(&schema)).alias(name);
        counts.push(Arc::new(count.build()?));
    }
    let mut plan = reset_plan_states(Arc::clone(keys))?;
    for mode in [AggregateMode::Partial, AggregateMode::Final] {
        let (groups, filters) = (PhysicalGroupBy::default(), vec![None, None]);
        plan = Arc::new(AggregateExec::try_new(mode, groups, counts.clone(), filters, plan, Arc::clone(&schema))?);
    }
    Ok(plan)
}

/// A NULL among the keys keeps all rows out. A value that is NULL stays only where there are no keys.
fn check_nulls(unmatched: Plan, value: &Column, counts: Plan) -> Result<Plan> {
    let fields = vec![field(&counts, 0, "keys"), field(&counts, 1, "known"), field(&unmatched, value.index(), "value")];
    let has_no_null = binary(column("keys", 0), Operator::Eq, column("known", 1));
    let has_no_keys = binary(column("keys", 0), Operator::Eq, lit(0_i64));
    let stays = binary(has_no_null, Operator::And, binary(has_no_keys, Operator::Or, is_not_null(column("value", 2))?));
    let columns = JoinFilter::build_column_indices(vec![0, 1], vec![value.index()]);
    let filter = JoinFilter::new(stays, columns, Arc::new(Schema::new(fields)));
    Ok(Arc::new(NestedLoopJoinExec::try_new(counts, unmatched, Some(filter), &JoinType::RightSemi, None)?))
}

/// For keys that must be read only once: a hash join on a constant.
fn compare_all(join: &HashJoinExec, value: &Column, key: &Column) -> Result<Plan> {
    let fields = vec![field(join.left(), value.index(), "value"), field(join.right(), key.index(), "key")];
    let is_equal = binary(column("value", 0), Operator::Eq, column("key", 1));
    let may_be_equal = binary(is_equal, Operator::IsDistinctFrom, lit(false));
    let columns = JoinFilter::build_column_indices(vec![value.index()], vec![key.index()]);
    let filter = JoinFilter::new(may_be_equal, columns, Arc::new(Schema::new(fields)));
    let plain = join.builder().reset_state().with_null_aware(false).with_on(vec![(lit(0_i32), lit(0_i32))]);
    plain.with_filter(Some(filter)).build()?.swap_inputs(PartitionMode::CollectLeft)
}

fn field(plan: &Plan, position: usize, name: &str) -> Field {
    Field::new(name, plan.schema().field(position).data_type().clone(), true)
}

fn column(name: &str, position: usize) -> PhysicalExprRef {
    Arc::new(Column::new(name, position))
}

fn binary(left: PhysicalExprRef, operator: Operator, right: PhysicalExprRef) -> PhysicalExprRef {
    Arc::new(BinaryExpr::new(left, operator, right))
}
