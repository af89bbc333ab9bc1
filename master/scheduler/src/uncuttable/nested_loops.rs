//! A join without `=` that gives out rows of its collected side, as two joins that can be cut. Pure.
//!
//! An inner join finds the matches of each distinct value that the condition reads of that side. A hash join on these values then
//! tells for each row whether it has a match. In a full join, the first join also keeps the rows of the other side that have none.
//! They lack a mark that the values have, so the hash join does not take them for matches of NULLs.

use std::sync::Arc;

use datafusion::common::{JoinSide, JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{Column, lit};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::aggregates::{AggregateExec, AggregateMode, PhysicalGroupBy};
use datafusion::physical_plan::joins::utils::JoinFilter;
use datafusion::physical_plan::joins::{HashJoinExec, NestedLoopJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;
use lake_engine_base::volatile::calls_volatile;
use lake_engine_session::repeatable::is_repeatable;

type Plan = Arc<dyn ExecutionPlan>;

/// The hash join that gives the rows of `node`. None when that is no such join, or the rows could differ.
pub(super) fn as_hash_join(node: &Plan) -> Result<Option<Plan>> {
    let Some(join) = node.downcast_ref::<NestedLoopJoinExec>() else { return Ok(None) };
    let (left, kind) = (join.left(), *join.join_type());
    let Some(filter) = join.filter() else { return Ok(None) };
    let (mut read, mut keys) = (filter.column_indices().to_vec(), Vec::new());
    for column in read.iter_mut().filter(|column| column.side == JoinSide::Left) {
        keys.push(column.index);
        column.index = keys.len() - 1;
    }
    // A condition can tell 0.0 from -0.0, which are one key.
    let schema = left.schema();
    let is_exact =
        keys.iter().map(|key| schema.field(*key).data_type()).all(|key| !key.is_floating() && !key.is_nested());
    if keys.is_empty() || !is_exact || calls_volatile(node) || !is_repeatable(left) {
        return Ok(None);
    }
    let filter = JoinFilter::new(Arc::clone(filter.expression()), read, Arc::clone(filter.schema()));
    let mut values = distinct(AggregateMode::Single, left, &keys)?;
    let mut left_keys: Vec<PhysicalExprRef> = keys.iter().map(|key| column(left, *key)).collect();
    if kind == JoinType::Full {
        values = with_mark(values)?;
        left_keys.push(lit(true));
    }
    let (right, first_kind) =
        (Arc::clone(join.right()), if kind == JoinType::Full { JoinType::Right } else { JoinType::Inner });
    let mut matches: Plan = Arc::new(NestedLoopJoinExec::try_new(values, right, Some(filter), &first_kind, None)?);
    let all = || (0..node.schema().fields().len()).collect();
    let mut projection: Vec<usize> = join.projection().as_deref().map_or_else(all, <[usize]>::to_vec);
    if matches!(kind, JoinType::Left | JoinType::Full) {
        projection
            .iter_mut()
            .filter(|column| **column >= schema.fields().len())
            .for_each(|column| *column += left_keys.len());
    } else {
        matches = distinct(AggregateMode::Partial, &matches, &(0..keys.len()).collect::<Vec<usize>>())?;
    }
    let on = left_keys.into_iter().enumerate().map(|(position, key)| (key, column(&matches, position))).collect();
    let (left, mode, nulls) = (Arc::clone(left), PartitionMode::CollectLeft, NullEquality::NullEqualsNull);
    Ok(Some(Arc::new(HashJoinExec::try_new(left, matches, on, None, &kind, Some(projection), mode, nulls, false)?)))
}

fn distinct(mode: AggregateMode, rows: &Plan, columns: &[usize]) -> Result<Plan> {
    let groups = columns.iter().enumerate().map(|(position, key)| (column(rows, *key), format!("__key_{position}")));
    let groups = PhysicalGroupBy::new_single(groups.collect());
    Ok(Arc::new(AggregateExec::try_new(mode, groups, Vec::new(), Vec::new(), Arc::clone(rows), rows.schema())?))
}

fn with_mark(values: Plan) -> Result<Plan> {
    let mut columns: Vec<(PhysicalExprRef, String)> = Vec::new();
    for (position, field) in values.schema().fields().iter().enumerate() {
        columns.push((column(&values, position), field.name().clone()));
    }
    columns.push((lit(true), "__mark".to_owned()));
    Ok(Arc::new(ProjectionExec::try_new(columns, values)?))
}

fn column(plan: &Plan, position: usize) -> PhysicalExprRef {
    Arc::new(Column::new(plan.schema().field(position).name(), position))
}
