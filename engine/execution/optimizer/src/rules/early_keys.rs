//! Rows without a match are left out before they are grouped, or collected for a join. Pure.
//!
//! `SELECT … FROM parts JOIN sales ON … WHERE brand = 'A' AND amount < (SELECT avg(amount) … WHERE part = parts.id)`
//! needs the averages of a few parts. DataFusion groups the sales of all, and drops nearly all groups in the join. Here the
//! few parts are read once more, and a semi join with them stands below the groups.
//!
//! The join still compares all rows that it gets, so the semi join may only let too many pass.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{JoinType, NullEquality};
use datafusion::datasource::source::DataSourceExec;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::execution_plan::reset_plan_states;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, replace_children_if_necessary};
use lake_engine_base::origins::{is_filtered_scan, is_scan, origins};
use lake_engine_base::switches::Switches;
use lake_engine_base::volatile::calls_volatile;

/// Fewer rows are grouped or collected before the keys are read.
const LEAST_ROWS: usize = 500_000;
/// So many times smaller is the table with the keys, because it is read once more.
const TIMES_SMALLER: usize = 4;
/// Rows of that table. The condition may be true for all of them, and their keys cannot spill.
const MOST_KEYS: usize = 4_000_000;

/// Puts such semi joins where rows are read.
#[derive(Debug)]
pub struct EarlyKeys {
    least_rows: usize,
}

impl Default for EarlyKeys {
    fn default() -> Self {
        Self { least_rows: LEAST_ROWS }
    }
}

impl PhysicalOptimizerRule for EarlyKeys {
    fn name(&self) -> &'static str {
        "early_keys"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Arc<dyn ExecutionPlan>, config: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
        if !Switches::of(config).early_keys {
            return Ok(plan);
        }
        let changed = plan.transform_down(|node| {
            let Some(join) = node.downcast_ref::<HashJoinExec>() else { return Ok(Transformed::no(node)) };
            match self.sides(join)? {
                Some(sides) => Ok(Transformed::yes(replace_children_if_necessary(node, sides)?)),
                None => Ok(Transformed::no(node)),
            }
        });
        changed.data()
    }
}

impl EarlyKeys {
    /// Both sides of the join, of which at least one has fewer rows than it had.
    fn sides(&self, join: &HashJoinExec) -> Result<Option<Vec<Arc<dyn ExecutionPlan>>>> {
        let (is_left_matched, is_right_matched) = needs_match(join);
        let (mut left, mut right) = (Arc::clone(join.left()), Arc::clone(join.right()));
        let (nulls, mut is_changed) = (join.null_equality(), false);
        for (left_key, right_key) in join.on() {
            let (Some(left_key), Some(right_key)) = (position(left_key), position(right_key)) else { continue };
            if is_left_matched
                && let Some(keys) = Keys::of(&right, right_key, nulls)
                && let Some(fewer) = self.limited(&left, left_key, &keys, true)?
            {
                (left, is_changed) = (fewer, true);
            }
            if is_right_matched
                && let Some(keys) = Keys::of(&left, left_key, nulls)
                && let Some(fewer) = self.limited(&right, right_key, &keys, false)?
            {
                (right, is_changed) = (fewer, true);
            }
        }
        Ok(is_changed.then(|| vec![left, right]))
    }

    /// The node over fewer rows. None where that saves nothing: rows that are not kept for a while, in groups or for a
    /// join, are looked up by the join itself as quickly. Rows that an outer join looks up first count as kept, because no
    /// order of joins puts it last.
    fn limited(
        &self,
        node: &Arc<dyn ExecutionPlan>,
        column: usize,
        keys: &Keys,
        are_kept: bool,
    ) -> Result<Option<Arc<dyn ExecutionPlan>>> {
        if is_filtered_scan(node) {
            let are_many = |rows: usize| rows >= self.least_rows && rows / TIMES_SMALLER >= keys.rows;
            return if are_kept && rows(node).is_some_and(are_many) { keys.semi_join(node, column) } else { Ok(None) };
        }
        // What depends on chance may count the rows that it sees.
        if calls_volatile(node) {
            return Ok(None);
        }
        let join = node.downcast_ref::<HashJoinExec>();
        let mut children: Vec<Arc<dyn ExecutionPlan>> = node.children().into_iter().cloned().collect();
        let mut is_changed = false;
        for (input, column) in inputs(node, column) {
            // Another join looks the same column up. It may be one of ours.
            if join.is_some_and(|join| is_key(join, input, column)) {
                return Ok(None);
            }
            let is_costly = join.is_some_and(|join| input == 0 || *join.join_type() == JoinType::Right);
            let are_kept = are_kept || node.is::<AggregateExec>() || is_costly;
            let Some(child) = children.get_mut(input) else { continue };
            if let Some(fewer) = self.limited(child, column, keys, are_kept)? {
                (*child, is_changed) = (fewer, true);
            }
        }
        if is_changed { replace_children_if_necessary(Arc::clone(node), children).map(Some) } else { Ok(None) }
    }
}

/// A small table with a condition, which has all keys that can find a match.
struct Keys {
    plan: Arc<dyn ExecutionPlan>,
    column: usize,
    /// Of the table, without the condition.
    rows: usize,
    nulls: NullEquality,
}

impl Keys {
    /// The smallest one below the node that has all values of this column.
    fn of(node: &Arc<dyn ExecutionPlan>, column: usize, nulls: NullEquality) -> Option<Self> {
        if is_filtered_scan(node) {
            let rows = rows(node).filter(|rows| *rows <= MOST_KEYS && is_worth_reading_twice(node))?;
            return Some(Self { plan: Arc::clone(node), column, rows, nulls });
        }
        let children = node.children();
        let inputs = inputs(node, column).into_iter().chain(looked_up(node, column));
        let found = inputs.filter_map(|(input, column)| Self::of(children.get(input)?, column, nulls));
        found.min_by_key(|keys| keys.rows)
    }

    /// The rows whose column is among the keys, in their order and partitions. None for types of which joins and other
    /// operators may not agree on what is equal.
    fn semi_join(&self, rows: &Arc<dyn ExecutionPlan>, column: usize) -> Result<Option<Arc<dyn ExecutionPlan>>> {
        let (few, many) = (self.plan.schema(), rows.schema());
        let (key, looked_up) = (few.field(self.column), many.field(column));
        if key.data_type().is_floating() || key.data_type() != looked_up.data_type() {
            return Ok(None);
        }
        let chosen: (PhysicalExprRef, String) = (Arc::new(Column::new(key.name(), self.column)), key.name().clone());
        let key: PhysicalExprRef = Arc::new(Column::new(key.name(), 0));
        let looked_up: PhysicalExprRef = Arc::new(Column::new(looked_up.name(), column));
        // The same nodes must not run in two places at once.
        let again = reset_plan_states(Arc::clone(&self.plan))?;
        // Each task keeps these rows in memory, so the other columns are left out.
        let mut keys: Arc<dyn ExecutionPlan> = Arc::new(ProjectionExec::try_new([chosen], again)?);
        if keys.output_partitioning().partition_count() > 1 {
            keys = Arc::new(CoalescePartitionsExec::new(keys));
        }
        let (on, kind, mode) = (vec![(key, looked_up)], JoinType::RightSemi, PartitionMode::CollectLeft);
        let join = HashJoinExec::try_new(keys, Arc::clone(rows), on, None, &kind, None, mode, self.nulls, false)?;
        Ok(Some(Arc::new(join)))
    }
}

/// Whether rows of the left side, and those of the right one, mean nothing to the join without a match.
fn needs_match(join: &HashJoinExec) -> (bool, bool) {
    match join.join_type() {
        // One NULL on the right decides about all rows.
        _ if join.null_aware => (false, false),
        JoinType::Inner | JoinType::LeftSemi | JoinType::RightSemi => (true, true),
        JoinType::Left | JoinType::LeftAnti => (false, true),
        JoinType::Right | JoinType::RightAnti => (true, false),
        JoinType::Full | JoinType::LeftMark | JoinType::RightMark => (false, false),
    }
}

/// Whether a condition leaves rows of the scan out, and each time the same. Other systems are not asked twice.
fn is_worth_reading_twice(node: &Arc<dyn ExecutionPlan>) -> bool {
    // By name, because Delta tables are read by sessions, which have this rule.
    let is_quick = scan(node).is_some_and(|scan| scan.name() == "DeltaFilesScanExec" || scan.is::<DataSourceExec>());
    is_quick && has_condition(node) && has_same_rows_again(node)
}

/// Of a filtered scan.
fn has_same_rows_again(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.fetch().is_none()
        && !calls_volatile(node)
        && (is_scan(node) || node.children().into_iter().all(has_same_rows_again))
}

fn has_condition(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.is::<FilterExec>() || (!is_scan(node) && node.children().into_iter().any(has_condition))
}

/// What a filtered scan reads, without its conditions.
fn scan(node: &Arc<dyn ExecutionPlan>) -> Option<&Arc<dyn ExecutionPlan>> {
    if is_scan(node) { Some(node) } else { scan(node.children().into_iter().next()?) }
}

fn rows(node: &Arc<dyn ExecutionPlan>) -> Option<usize> {
    let statistics = StatisticsContext::new().compute(scan(node)?.as_ref(), &StatisticsArgs::new()).ok()?;
    statistics.num_rows.get_value().copied()
}

/// [`origins`] of one column, also through nodes that only move rows.
fn inputs(node: &Arc<dyn ExecutionPlan>, column: usize) -> Vec<(usize, usize)> {
    if node.fetch().is_none() && (node.is::<CoalescePartitionsExec>() || node.is::<RepartitionExec>()) {
        return vec![(0, column)];
    }
    let origins = origins(node, &[column]).into_iter();
    origins.filter_map(|(input, columns)| Some((input, *columns.first()?))).collect()
}

/// The side in which a semi join looks for the column, and the column there.
fn looked_up(node: &Arc<dyn ExecutionPlan>, column: usize) -> Option<(usize, usize)> {
    let join = node.downcast_ref::<HashJoinExec>()?;
    let column = match join.projection.as_deref() {
        Some(chosen) => *chosen.get(column)?,
        None => column,
    };
    let mut pairs = join.on().iter().map(|(left, right)| (position(left), position(right)));
    match join.join_type() {
        JoinType::LeftSemi => Some((1, pairs.find(|(left, _)| *left == Some(column))?.1?)),
        JoinType::RightSemi => Some((0, pairs.find(|(_, right)| *right == Some(column))?.0?)),
        _ => None,
    }
}

/// Whether the join compares this column of an input.
fn is_key(join: &HashJoinExec, input: usize, column: usize) -> bool {
    join.on().iter().any(|(left, right)| position(if input == 0 { left } else { right }) == Some(column))
}

fn position(key: &PhysicalExprRef) -> Option<usize> {
    key.downcast_ref::<Column>().map(Column::index)
}

#[cfg(test)]
mod tests;
