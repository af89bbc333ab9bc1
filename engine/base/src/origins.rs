//! From which inputs a node has columns, such that rows can be left out there by these columns instead of behind the node.
//! Pure.

use std::sync::Arc;

use ballista_core::execution_plans::UnresolvedShuffleExec;
use datafusion::common::JoinType;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::aggregates::AggregateExec;
use datafusion::physical_plan::coop::CooperativeExec;
use datafusion::physical_plan::filter::FilterExec;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};

/// The position of an input, and the columns there.
type Origin = (usize, Vec<usize>);

/// Whether the node reads rows from outside. Our own scans stand on a list of what they read.
pub fn is_scan(node: &Arc<dyn ExecutionPlan>) -> bool {
    let is_leaf = node.children().is_empty() && !node.is::<UnresolvedShuffleExec>();
    is_leaf || node.name().ends_with("ScanExec")
}

/// Whether the node is a scan, or looks at each row of one by itself.
pub fn is_filtered_scan(node: &Arc<dyn ExecutionPlan>) -> bool {
    let is_plain = node.is::<FilterExec>() || node.is::<ProjectionExec>() || node.is::<CooperativeExec>();
    let repartition = node.downcast_ref::<RepartitionExec>();
    // It deals batches out, so that all cores look at rows.
    let is_dealt = repartition.is_some_and(|node| matches!(node.partitioning(), Partitioning::RoundRobinBatch(_)));
    is_scan(node) || ((is_plain || is_dealt) && node.children().into_iter().all(is_filtered_scan))
}

/// The inputs of the node in which rows can be left out by these columns of it, with the columns there. Empty when rows can
/// be left out behind the node only.
pub fn origins(node: &Arc<dyn ExecutionPlan>, columns: &[usize]) -> Vec<Origin> {
    // Of other rows, other ones would be the first.
    if node.fetch().is_some() {
        return Vec::new();
    }
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        return of_join(join, columns);
    }
    let columns = if let Some(filter) = node.downcast_ref::<FilterExec>() {
        chosen(columns, filter.projection().as_deref())
    } else if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        let expressions = projection.expr();
        columns.iter().map(|column| position(&expressions.get(*column)?.expr)).collect()
    } else if let Some(aggregate) = node.downcast_ref::<AggregateExec>() {
        of_groups(aggregate, columns)
    } else {
        None
    };
    columns.map(|columns| (0, columns)).into_iter().collect()
}

/// By a column that is grouped by, whole groups are left out.
fn of_groups(aggregate: &AggregateExec, columns: &[usize]) -> Option<Vec<usize>> {
    let groups = aggregate.group_expr();
    if !groups.is_single() || aggregate.limit_options().is_some() {
        return None;
    }
    columns.iter().map(|column| position(&groups.expr().get(*column)?.0)).collect()
}

fn of_join(join: &HashJoinExec, columns: &[usize]) -> Vec<Origin> {
    let Some(columns) = chosen(columns, join.projection.as_deref()) else { return Vec::new() };
    let width = join.left().schema().fields().len();
    let of_left = || columns.iter().all(|column| *column < width).then(|| columns.clone());
    let of_right = || columns.iter().map(|column| column.checked_sub(width)).collect::<Option<Vec<usize>>>();
    let origin = match join.join_type() {
        JoinType::Inner => of_left().map(|columns| (0, columns)).or_else(|| of_right().map(|columns| (1, columns))),
        JoinType::Left | JoinType::LeftSemi => of_left().map(|columns| (0, columns)),
        JoinType::Right => of_right().map(|columns| (1, columns)),
        // It has no columns of the left side.
        JoinType::RightSemi => Some((1, columns.clone())),
        JoinType::Full | JoinType::LeftAnti | JoinType::RightAnti | JoinType::LeftMark | JoinType::RightMark => None,
    };
    let Some(origin) = origin else { return Vec::new() };
    // What an inner join compares the columns with has the same values, so rows of the other side can be left out, too.
    let other = if *join.join_type() == JoinType::Inner { compared_with(join, &origin) } else { None };
    std::iter::once(origin).chain(other).collect()
}

fn compared_with(join: &HashJoinExec, (side, columns): &Origin) -> Option<Origin> {
    let partner = |column: &usize| {
        join.on().iter().find_map(|(left, right)| {
            let (own, other) = if *side == 0 { (left, right) } else { (right, left) };
            position(own).filter(|own| own == column).and_then(|_| position(other))
        })
    };
    Some((1 - *side, columns.iter().map(partner).collect::<Option<_>>()?))
}

/// The columns before some of them were chosen.
fn chosen(columns: &[usize], projection: Option<&[usize]>) -> Option<Vec<usize>> {
    match projection {
        None => Some(columns.to_vec()),
        Some(projection) => columns.iter().map(|column| projection.get(*column).copied()).collect(),
    }
}

fn position(expression: &PhysicalExprRef) -> Option<usize> {
    expression.downcast_ref::<Column>().map(Column::index)
}
