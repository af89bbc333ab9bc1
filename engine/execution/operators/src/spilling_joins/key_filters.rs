//! Lets the scans of a join's right side drop the rows that can have no match, before they decode them. Pure.
//!
//! DataFusion's dynamic filters skip row groups and pages. For single rows they would cost as much as the join itself.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch};
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::physical_expr::expressions::{BinaryExpr, CastExpr, Column};
use datafusion::physical_expr::{PhysicalExprRef, ScalarFunctionExpr};
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ChildrenPropertiesMode, ExecutionPlanProperties, ReplaceChildrenOptions};
use lake_engine_base::key_filter::{KeyFilter, SharedKeys};
use lake_engine_base::origins::{is_filtered_scan, is_scan, origins};
use lake_kernels::key_set::KeySet;

use super::{Plan, SECURITY_BARRIER};

/// A set of more keys no longer fits the caches of a processor.
const MAX_KEYS: usize = 1 << 21;

/// The columns of the left side whose keys some scan waits for.
#[derive(Debug, Clone, Default)]
pub(super) struct KeyFilters(Vec<(usize, SharedKeys)>);

/// The keys of columns of the left side.
pub(super) type KeySets = Vec<(usize, Arc<KeySet>)>;

impl KeyFilters {
    /// The join with filters in the scans that take them.
    pub(super) fn push_down(node: Plan) -> Result<(Plan, Self)> {
        let mut filters = Self::default();
        let Some(join) = node.downcast_ref::<HashJoinExec>().filter(|join| ignores_unmatched_right_rows(join)) else {
            return Ok((node, filters));
        };
        let (left, mut right) = (Arc::clone(join.left()), Arc::clone(join.right()));
        for (left_key, right_key) in join.on() {
            let keys = SharedKeys::default();
            if let Some((from, to)) = left_key.downcast_ref::<Column>().zip(right_key.downcast_ref::<Column>())
                && KeySet::supports(&left_key.data_type(&left.schema())?)
                && let Some(filtered) = with_filter(&right, to.index(), &keys)?
            {
                right = filtered;
                filters.0.push((from.index(), keys));
            }
        }
        Ok((if filters.0.is_empty() { node } else { with_inputs(&node, vec![left, right])? }, filters))
    }

    /// The sets of these left rows.
    pub(super) fn collect(&self, left: &[RecordBatch]) -> KeySets {
        if left.iter().map(RecordBatch::num_rows).sum::<usize>() > MAX_KEYS {
            return Vec::new();
        }
        let set = |column: usize| {
            let keys: Option<Vec<ArrayRef>> = left.iter().map(|batch| batch.columns().get(column).cloned()).collect();
            Some((column, Arc::new(KeySet::new(&keys?)?)))
        };
        self.0.iter().filter_map(|(column, _)| set(*column)).collect()
    }

    /// Hands the scans the sets of all left rows. A scan without a set gives all its rows.
    pub(super) fn publish(&self, sets: &[(usize, Arc<KeySet>)]) {
        for (column, keys) in &self.0 {
            *keys.lock() =
                sets.iter().find(|(own, _)| own == column).map(|(_, set)| Arc::downgrade(set)).unwrap_or_default();
        }
    }
}

/// False also for a join whose partitions have different left rows.
fn ignores_unmatched_right_rows(join: &HashJoinExec) -> bool {
    use JoinType::{Inner, Left, LeftAnti, LeftMark, LeftSemi, RightSemi};
    let has_one_table = *join.partition_mode() == PartitionMode::CollectLeft
        || join.right().output_partitioning().partition_count() == 1;
    let ignores_nulls = !join.null_aware && join.null_equality() == NullEquality::NullEqualsNothing;
    has_one_table
        && ignores_nulls
        && matches!(join.join_type(), Inner | Left | LeftSemi | LeftAnti | LeftMark | RightSemi)
}

/// `None` when no scan below the node takes the filter.
fn with_filter(node: &Plan, column: usize, keys: &SharedKeys) -> Result<Option<Plan>> {
    if is_scan(node) {
        return Ok(node.with_new_state(Arc::new(KeyFilter { column, keys: Arc::clone(keys) })));
    }
    // A scan may drop only some rows of a key, and an expression could fail for the aggregates of the others.
    if node.fetch().is_some() || node.is::<AggregateExec>() || depends_on_other_rows(node)? {
        return Ok(None);
    }
    let passes_rows =
        node.is::<RepartitionExec>() || node.is::<CoalescePartitionsExec>() || node.is::<CooperativeExec>();
    // A lookup of a stored integer cannot fail, so it tells nothing about hidden rows.
    let is_policy = node.name() == SECURITY_BARRIER && node.children().into_iter().all(is_filtered_scan);
    let sources = if passes_rows || is_policy { vec![(0, vec![column])] } else { origins(node, &[column]) };
    let (mut inputs, mut is_taken): (Vec<Plan>, _) = (node.children().into_iter().cloned().collect(), false);
    for (side, columns) in sources {
        if let Some((input, column)) = inputs.get_mut(side).zip(columns.first())
            && let Some(filtered) = with_filter(input, *column, keys)?
        {
            (*input, is_taken) = (filtered, true);
        }
    }
    is_taken.then(|| with_inputs(node, inputs)).transpose()
}

/// What `rand(seed)` gives for a row depends on the rows before it.
fn depends_on_other_rows(node: &Plan) -> Result<bool> {
    let mut is_found = false;
    node.apply_expressions(&mut |expression| {
        is_found |= is_volatile(expression) || expression.exists(has_guarded_operand)?;
        Ok(TreeNodeRecursion::Continue)
    })?;
    Ok(is_found)
}

/// DataFusion evaluates the right side of `d <> 0 AND 1 / d > 2` for all rows, unless the left one leaves few of them.
fn has_guarded_operand(expression: &PhysicalExprRef) -> Result<bool> {
    let can_fail = |part: &PhysicalExprRef| {
        let computes = part.downcast_ref::<BinaryExpr>().is_some_and(|binary| binary.op().is_numerical_operators());
        Ok(computes || part.is::<CastExpr>() || part.is::<ScalarFunctionExpr>())
    };
    let logical = expression.downcast_ref::<BinaryExpr>().filter(|binary| binary.op().is_logic_operator());
    logical.map_or(Ok(false), |binary| binary.right().exists(can_fail))
}

fn with_inputs(node: &Plan, inputs: Vec<Plan>) -> Result<Plan> {
    Arc::clone(node).replace_children(inputs, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Keep))
}
