//! Joins of two shuffles build their table from the side that is really smaller. Pure.
//!
//! The planner has chosen by estimates. A task knows the sizes of the files that it reads, so each task decides for itself.
//! The rows are the same either way, so the master need not know: attempts of one task may decide differently, and a new
//! leader takes over any of them.
//!
//! Trap: a join keeps the order of its probe side, and a later stage may rely on it. A reader does not say whether its rows
//! are sorted. It reads files in any order, so they can be sorted only when there is one file.

use std::sync::Arc;

use ballista_core::execution_plans::ShuffleReaderExec;
use ballista_core::serde::protobuf::PartitionStats;
use datafusion::common::JoinType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::union::InterleaveExec;
use lake_engine_base::switches::Switches;
use lake_proto::v1::OperatorMetrics;

/// The planned build side must have so many times the rows and the bytes of the other side.
const FACTOR: u64 = 2;
/// A smaller table is quick to build anyway.
const LEAST_BYTES: u64 = 1 << 20;

/// The joins whose sides have changed places, by their numbers among the hash joins of the plan from its root on.
#[derive(Debug, Default)]
pub(super) struct Swapped(Vec<usize>);

/// The plan with such joins, where the job wants them. It has the same operators as before.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(super) fn put(plan: Arc<dyn ExecutionPlan>, options: &ConfigOptions) -> Result<(Arc<dyn ExecutionPlan>, Swapped)> {
    let mut swapped = Swapped::default();
    // The inputs of an interleave must name the same columns as their partitioning, and a swapped join names others.
    if !Switches::of(options).adapted_stages || plan.exists(|node| Ok(node.is::<InterleaveExec>()))? {
        return Ok((plan, swapped));
    }
    let mut joins = 0_usize;
    let changed = plan.transform_down(|node| {
        let Some(join) = node.downcast_ref::<HashJoinExec>() else { return Ok(Transformed::no(node)) };
        joins += 1;
        let other = if should_swap(join) { swap(join)? } else { None };
        let Some(other) = other else { return Ok(Transformed::no(node)) };
        swapped.0.push(joins - 1);
        Ok(Transformed::yes(other))
    })?;
    Ok((changed.data, swapped))
}

impl Swapped {
    /// Puts the figures of the readers where the master's plan has these. The master matches operators by position.
    pub(super) fn restore(&self, operators: &mut [OperatorMetrics]) {
        for number in &self.0 {
            let mut joins = operators.iter().enumerate().filter(|(_, operator)| operator.name == "HashJoinExec");
            let position = joins.nth(*number).map(|(position, _)| position);
            if let Some(position) = position.filter(|position| position + 2 < operators.len()) {
                operators.swap(position + 1, position + 2);
            }
        }
    }
}

fn should_swap(join: &HashJoinExec) -> bool {
    let (Some(build), Some(probe)) = (size(join.left()), size(join.right())) else { return false };
    let is_larger = build.bytes / FACTOR >= probe.bytes && build.rows / FACTOR >= probe.rows;
    let may_be_sorted = probe.files == 1;
    build.bytes >= LEAST_BYTES && is_larger && !may_be_sorted
}

#[derive(Default)]
struct Size {
    /// Of the partition that has most.
    files: usize,
    rows: u64,
    bytes: u64,
}

/// Of the files that a side reads. None unless it is its part of a shuffle, and all sizes are known.
fn size(side: &Arc<dyn ExecutionPlan>) -> Option<Size> {
    let reader = side.downcast_ref::<ShuffleReaderExec>().filter(|reader| !reader.broadcast)?;
    let mut size = Size { files: reader.partition.iter().map(Vec::len).max()?, ..Size::default() };
    for file in reader.partition.iter().flatten() {
        let written: PartitionStats = file.partition_stats.into();
        size.rows = size.rows.saturating_add(u64::try_from(written.num_rows).ok()?);
        size.bytes = size.bytes.saturating_add(u64::try_from(written.num_bytes).ok()?);
    }
    Some(size)
}

/// One node that gives the same rows and columns with the sides in each other's place. None when there is no such node.
fn swap(join: &HashJoinExec) -> Result<Option<Arc<dyn ExecutionPlan>>> {
    let is_mark = matches!(join.join_type(), JoinType::LeftMark | JoinType::RightMark);
    if *join.partition_mode() != PartitionMode::Partitioned || is_mark || join.null_aware || join.fetch().is_some() {
        return Ok(None);
    }
    // Without a projection of its own, the swapped join would get a further operator that puts the columns in order.
    let all: Vec<usize> = (0..join.schema().fields().len()).collect();
    let swapped = join.with_projection(Some(all))?.swap_inputs(PartitionMode::Partitioned)?;
    let is_alike = swapped.is::<HashJoinExec>() && swapped.schema() == join.schema();
    Ok(is_alike.then_some(swapped))
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, RecordBatch};
    use arrow::util::pretty::pretty_format_batches;
    use ballista_core::JobId;
    use ballista_core::serde::scheduler::{self, ExecutorMetadata, PartitionId, PartitionLocation};
    use datafusion::common::NullEquality;
    use datafusion::datasource::memory::MemorySourceConfig;
    use datafusion::execution::TaskContext;
    use datafusion::physical_expr::PhysicalExprRef;
    use datafusion::physical_expr::expressions::Column;
    use datafusion::physical_plan::{Partitioning, collect};

    use super::*;

    type Plan = Arc<dyn ExecutionPlan>;

    /// The columns `NAME_key` and `NAME_row`.
    fn table(name: &str, keys: &[Option<i64>]) -> Plan {
        let rows: ArrayRef = Arc::new(Int64Array::from_iter_values((0_i64..).take(keys.len())));
        let keys: ArrayRef = Arc::new(Int64Array::from(keys.to_vec()));
        let batch = RecordBatch::try_from_iter([(format!("{name}_key"), keys), (format!("{name}_row"), rows)]).unwrap();
        let schema = batch.schema();
        MemorySourceConfig::try_new_exec(&[vec![batch]], schema, None).unwrap()
    }

    /// Reads so many files of this size each, with the columns of [`table`].
    fn reader(name: &str, stage: usize, (files, rows, bytes): (usize, u64, u64)) -> Plan {
        let file = PartitionLocation {
            map_partition_id: 0,
            partition_id: PartitionId::new(&JobId::new("q"), stage, 0),
            executor_meta: ExecutorMetadata {
                id: "worker".to_owned(),
                host: "127.0.0.1".to_owned(),
                port: 0,
                grpc_port: 0,
                specification: scheduler::ExecutorSpecification::default(),
                os_info: scheduler::ExecutorOperatingSystemSpecification::default(),
            },
            partition_stats: scheduler::PartitionStats::new(Some(rows), Some(1), Some(bytes)),
            file_id: None,
            is_sort_shuffle: false,
        };
        let (schema, partitioning) = (table(name, &[None]).schema(), Partitioning::UnknownPartitioning(1));
        Arc::new(ShuffleReaderExec::try_new(stage, vec![vec![file; files]], schema, partitioning).unwrap())
    }

    fn join(left: Plan, right: Plan, kind: JoinType) -> HashJoinExec {
        let key = |side: &Plan| Arc::new(Column::new(side.schema().field(0).name(), 0)) as PhysicalExprRef;
        let on = vec![(key(&left), key(&right))];
        let (mode, nulls) = (PartitionMode::Partitioned, NullEquality::NullEqualsNothing);
        HashJoinExec::try_new(left, right, on, None, &kind, None, mode, nulls, false).unwrap()
    }

    async fn lines(plan: Plan) -> Vec<String> {
        let batches = collect(plan, Arc::new(TaskContext::default())).await.unwrap();
        let text = pretty_format_batches(&batches).unwrap().to_string();
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    }

    #[tokio::test]
    async fn a_swapped_join_is_one_operator_with_the_same_rows() {
        use JoinType::{Full, Inner, Left, LeftAnti, LeftSemi, Right, RightAnti, RightSemi};
        for kind in [Inner, Left, Right, Full, LeftSemi, LeftAnti, RightSemi, RightAnti] {
            for projection in [None, Some(vec![1_usize])] {
                let planned = || {
                    let left = table("a", &[Some(1), Some(2), Some(2), None]);
                    let right = table("b", &[Some(2), None, Some(3), Some(2)]);
                    join(left, right, kind).with_projection(projection.clone()).unwrap()
                };
                let swapped = swap(&planned()).unwrap().unwrap();
                assert_eq!(swapped.children()[0].schema().field(0).name(), "b_key", "{kind}");
                assert_eq!(lines(swapped).await, lines(Arc::new(planned())).await, "{kind} {projection:?}");
            }
        }
    }

    #[test]
    fn sides_change_places_only_for_a_clear_gain_and_their_figures_do_not() {
        const MIB: u64 = 1 << 20;
        let rows = [
            // The switch; the files of the planned build side and of the other side; the stage that is built from.
            (true, (1, 1_000, 4 * MIB), (2, 250, MIB), 2),
            (false, (1, 1_000, 4 * MIB), (2, 250, MIB), 1),
            (true, (1, 1_000, 4 * MIB), (3, 167, 1), 1),
            (true, (1, 1_000, 4 * MIB), (3, 10, MIB), 1),
            (true, (1, 1_000, MIB - 1), (2, 1, 1), 1),
            // The rows of one file may be sorted.
            (true, (1, 1_000, 4 * MIB), (1, 250, MIB), 1),
        ];
        for (adapted_stages, build, probe, expected) in rows {
            let mut options = ConfigOptions::default();
            options.extensions.insert(Switches { adapted_stages, ..Switches::default() });
            let inner = Arc::new(join(reader("a", 1, build), reader("b", 2, probe), JoinType::Inner));
            let outer = Arc::new(join(inner, reader("c", 3, (1, 1, 1)), JoinType::Inner));
            let (plan, swapped) = put(outer, &options).unwrap();
            let inner = plan.children()[0];
            let stage = |side: usize| inner.children()[side].downcast_ref::<ShuffleReaderExec>().unwrap().stage_id;
            assert_eq!(stage(0), expected, "{build:?} {probe:?}");
            let names =
                ["HashJoinExec".to_owned(), "HashJoinExec".to_owned(), stage(0).to_string(), stage(1).to_string()];
            let mut operators = names.map(|name| OperatorMetrics { name, ..OperatorMetrics::default() });
            swapped.restore(&mut operators);
            assert_eq!([operators[2].name.as_str(), operators[3].name.as_str()], ["1", "2"]);
        }
    }
}
