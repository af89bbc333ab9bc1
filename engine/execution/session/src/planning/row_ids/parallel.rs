//! Numbers the rows of a scan in several tasks, which give each row the id that one task would give it. Pure.
//!
//! The files are cut into runs. A first stage counts the rows of each run, and its task adds those of the runs before it.
//!
//! ```text
//! Window: row_number              Projection: row_number + offset
//!   Filter                 ─►       HashJoin on run
//!     Scan: files 1 to 4              offsets of the runs
//!                                     Union
//!                                       Window, Filter, Scan: files 1, 2
//!                                       Window, Filter, Scan: files 3, 4
//! ```

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::common::{JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::functions_aggregate::sum::sum_udaf;
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::{Expr, ExprFunctionExt, LogicalPlan, LogicalPlanBuilder, Operator, ident, lit};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{self, Column, binary, cast, col};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::limit::GlobalLimitExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use lake_engine_base::volatile::{calls_volatile, windows};
use lake_engine_base::worklist;

use crate::repeatable::is_row_by_row;

/// The plan of each task has the operators of all runs.
const MAX_RUNS: usize = 64;
const RUN: &str = "__run";
const ROWS: &str = "__rows";
const OFFSET: &str = "__offset";

type Plan = Arc<dyn ExecutionPlan>;

/// Both plans with a partition for each run, and its number as a last column. `rows` has all columns that are read, and `ids` only the
/// ids. `None` unless both number the same rows of one scan.
pub(in crate::planning) fn split(rows: &Plan, ids: &Plan, cores: usize) -> Result<Option<(Plan, Plan)>> {
    let Some(pieces) = scanned_pieces(rows, 1).filter(|pieces| Some(pieces) == scanned_pieces(ids, 1).as_ref()) else {
        return Ok(None);
    };
    let runs = worklist::split_in_order(pieces, cores.min(MAX_RUNS), |piece| piece.1);
    if runs.len() < 2 || ids.exists(|node| Ok(calls_volatile(node)))? {
        return Ok(None);
    }
    Ok(Some((in_runs(rows, &runs)?, in_runs(ids, &runs)?)))
}

/// Whether the node is the union of the runs, each of which is a task.
pub fn is_union_of_runs(node: &Plan) -> bool {
    node.is::<UnionExec>() && node.schema().fields().last().is_some_and(|field| field.name() == RUN)
}

/// For each run, how many rows those before it have. `runs` has the run of each row as its last column.
pub(in crate::planning) fn offsets(runs: LogicalPlan) -> Result<LogicalPlan> {
    let run = runs.schema().columns().pop().map(|column| Expr::Column(column).alias(RUN));
    let total =
        Expr::from(WindowFunction::new(sum_udaf(), vec![ident(ROWS)])).order_by(vec![ident(RUN).sort(true, true)]);
    LogicalPlanBuilder::from(runs)
        .project(run)?
        .aggregate([ident(RUN)], [count(lit(1_i64)).alias(ROWS)])?
        .window([total.build()?.alias(OFFSET)])?
        .project([ident(RUN), (ident(OFFSET) - ident(ROWS)).alias(OFFSET)])?
        .build()
}

/// The rows of [`split`] without their runs, and with their `offsets` added to the ids, which are their last column then.
pub(in crate::planning) fn add_offsets(rows: Plan, offsets: Plan) -> Result<Plan> {
    let on = vec![(col(RUN, &offsets.schema())?, col(RUN, &rows.schema())?)];
    let (skipped, offsets) = (offsets.schema().fields().len(), Arc::new(CoalescePartitionsExec::new(offsets)));
    let (mode, nulls) = (PartitionMode::CollectLeft, NullEquality::NullEqualsNothing);
    let join: Plan =
        Arc::new(HashJoinExec::try_new(offsets, rows, on, None, &JoinType::Inner, None, mode, nulls, false)?);
    let (schema, mut items) = (join.schema(), columns(&join).split_off(skipped));
    items.pop();
    if let Some((id, _)) = items.last_mut() {
        let offset = cast(col(OFFSET, &schema)?, &schema, id.data_type(&schema)?)?;
        *id = binary(id.clone(), Operator::Plus, offset, &schema)?;
    }
    Ok(Arc::new(ProjectionExec::try_new(items, join)?))
}

/// The work list below so many window functions, if all other operators take each row by itself.
fn scanned_pieces(node: &Plan, window_calls: usize) -> Option<Vec<(&str, u64)>> {
    if node.fetch().is_some() || node.is::<GlobalLimitExec>() || node.output_partitioning().partition_count() != 1 {
        return None;
    }
    match (node.children().as_slice(), windows(node)) {
        ([], _) if window_calls == 0 => worklist::sized_pieces(node),
        ([input], Some(calls)) => scanned_pieces(input, window_calls.checked_sub(calls.len())?),
        ([input], None) if is_row_by_row(node) => scanned_pieces(input, window_calls),
        _ => None,
    }
}

fn in_runs(plan: &Plan, runs: &[Vec<(&str, u64)>]) -> Result<Plan> {
    let mut parts = Vec::<Plan>::with_capacity(runs.len());
    for (number, pieces) in (0_i64..).zip(runs) {
        let part = plan.clone().transform_up(|node| match node.children().is_empty() {
            true => Ok(Transformed::yes(worklist::ordered_leaf(pieces.clone())?)),
            false => Ok(Transformed::no(node)),
        })?;
        let items = columns(plan).into_iter().chain([(expressions::lit(number), RUN.to_owned())]);
        parts.push(Arc::new(ProjectionExec::try_new(items, part.data)?));
    }
    UnionExec::try_new(parts)
}

fn columns(plan: &Plan) -> Vec<(PhysicalExprRef, String)> {
    let schema = plan.schema();
    let names = schema.fields().iter().map(|field| field.name()).enumerate();
    names.map(|(index, name)| (Arc::new(Column::new(name, index)) as PhysicalExprRef, name.clone())).collect()
}
