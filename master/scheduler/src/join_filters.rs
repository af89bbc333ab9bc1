//! Join filters: a stage whose rows go through a shuffle to a join leaves out those whose keys the smaller side of the join
//! does not have. Pure.
//!
//! A filter is a semi join with what the stage of the smaller side has written. So the filtered stage reads that stage like
//! any other input: it waits for it, and what is said about lost, repeated and adopted inputs holds for filters, too. The
//! join still compares all rows that it gets, so its answer does not depend on a filter.

mod size;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ballista_core::execution_plans::{ShuffleReaderExec, UnresolvedShuffleExec};
use datafusion::common::{JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::{ExecutionPlan, replace_children_if_necessary};
use lake_engine_base::origins::{is_filtered_scan, origins};

use self::size::Size;
use crate::map_output::ShuffleSize;

/// Each task of a filtered stage has the keys in memory, with what was written beside them. Spilling them is costly.
const MAX_KEY_BYTES: u64 = 128 << 20;
/// More bytes of keys are read only by a task that would shuffle as many without them.
const CHEAP_KEY_BYTES: u64 = 32 << 20;
/// What a shuffled row takes at least: a key and a value.
const MIN_ROW_BYTES: u64 = 16;
/// Each task of a filtered stage opens all parts of the stage that has the keys.
pub(crate) const MOST_PARTS: u32 = 1_024;

/// The plans of a query's stages by their numbers.
pub(crate) type Stages = BTreeMap<usize, Arc<dyn ExecutionPlan>>;
/// The filters of one stage: by the stage that has the keys, how many rows of it are worth their price.
pub(crate) type Filters = BTreeMap<usize, u64>;

/// Puts filters where the plan says that the keys are few, and worth waiting for. When they are chained, the keys may be few
/// because of another filter. The filters by stage.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn put(
    stages: &mut Stages,
    shared: &BTreeSet<usize>,
    are_chained: bool,
) -> Result<BTreeMap<usize, Filters>> {
    let mut joins = Vec::new();
    if are_chained {
        // Readers first: what they leave out of a stage makes it a filter for others.
        stages.values().rev().for_each(|stage| find(stage, &mut joins));
    } else {
        stages.values().for_each(|stage| find(stage, &mut joins));
    }
    let mut work = Work { sizes: size::of_stages(stages), stages, shared, filters: BTreeMap::new() };
    for Join { keys, larger, columns } in joins {
        work.follow(&larger, &columns, &keys)?;
        if are_chained {
            work.sizes = size::of_stages(work.stages);
        }
    }
    Ok(work.filters)
}

/// Whether a filter saves more than its keys cost, of which `most` are worth it.
pub(crate) fn is_worth_reading(keys: ShuffleSize, most: u64) -> bool {
    let max_bytes = most.saturating_mul(MIN_ROW_BYTES).clamp(CHEAP_KEY_BYTES, MAX_KEY_BYTES);
    keys.rows <= most && keys.bytes <= max_bytes && keys.blocks <= u64::from(MOST_PARTS)
}

/// The plan of a task, in which the filters with keys of these stages let all rows pass. It keeps its operators, because
/// tasks report figures for those of the stage: an anti join with nothing hands its rows on.
///
/// # Errors
/// As [`put`].
pub(crate) fn open(plan: Arc<dyn ExecutionPlan>, stages: &BTreeSet<usize>) -> Result<Arc<dyn ExecutionPlan>> {
    let children = plan.children().into_iter().map(|child| open(Arc::clone(child), stages));
    let children = children.collect::<Result<Vec<_>>>()?;
    let plan = replace_children_if_necessary(plan, children)?;
    let Some(join) = plan.downcast_ref::<HashJoinExec>() else { return Ok(plan) };
    let Some(reader) = reader_of_keys(join).filter(|reader| stages.contains(&reader.stage_id)) else {
        return Ok(plan);
    };
    let (stage, partitions) = (reader.stage_id, reader.upstream_partition_count);
    let nothing = ShuffleReaderExec::try_new_broadcast(stage, Vec::new(), reader.schema(), partitions)?;
    let keys = replace_children_if_necessary(Arc::clone(join.left()), vec![Arc::new(nothing)])?;
    let children = vec![keys, Arc::clone(join.right())];
    join.builder().with_type(JoinType::RightAnti).with_new_children(children)?.build_exec()
}

/// Of a join that is a filter, what reads its keys.
fn reader_of_keys(join: &HashJoinExec) -> Option<&ShuffleReaderExec> {
    let keys = join.left().downcast_ref::<ProjectionExec>()?;
    keys.input().downcast_ref::<ShuffleReaderExec>().filter(|_| *join.join_type() == JoinType::RightSemi)
}

/// A join that has use for a filter.
struct Join {
    keys: Keys,
    /// The side whose rows mean nothing without a match, and its columns that are compared with the keys.
    larger: Arc<dyn ExecutionPlan>,
    columns: Vec<usize>,
}

/// Columns of what another stage has written.
struct Keys {
    read: UnresolvedShuffleExec,
    columns: Vec<Column>,
    null_equality: NullEquality,
}

fn find(node: &Arc<dyn ExecutionPlan>, found: &mut Vec<Join>) {
    found.extend(node.downcast_ref::<HashJoinExec>().and_then(Join::of));
    node.children().into_iter().for_each(|child| find(child, found));
}

impl Join {
    fn of(join: &HashJoinExec) -> Option<Self> {
        // The others give out rows of the right side that have no match. With NOT IN, one NULL there decides about all rows.
        let has_use = !join.null_aware
            && matches!(
                join.join_type(),
                JoinType::Inner | JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::RightSemi
            );
        let read = join.left().downcast_ref::<UnresolvedShuffleExec>().filter(|_| has_use)?;
        let column = |key: &PhysicalExprRef| key.downcast_ref::<Column>().cloned();
        let mut keys = Keys { read: read.clone(), columns: Vec::new(), null_equality: join.null_equality() };
        let mut columns = Vec::new();
        for (smaller, larger) in join.on() {
            let key = column(smaller)?;
            // Whether 0.0 and -0.0 are one value is not the same question to every operator that a filter passes.
            if read.schema.field(key.index()).data_type().is_floating() {
                return None;
            }
            keys.columns.push(key);
            columns.push(column(larger)?.index());
        }
        Some(Self { keys, larger: Arc::clone(join.right()), columns })
    }
}

impl Keys {
    /// The rows of `node` whose `columns` are among the keys, in the order that they have.
    fn filter(&self, node: &Arc<dyn ExecutionPlan>, columns: &[usize]) -> Result<Arc<dyn ExecutionPlan>> {
        let UnresolvedShuffleExec { stage_id, schema, upstream_partition_count, .. } = &self.read;
        let read = UnresolvedShuffleExec::new_broadcast(*stage_id, Arc::clone(schema), *upstream_partition_count);
        let mut kept: Vec<(PhysicalExprRef, String)> = Vec::new();
        let mut on: Vec<(PhysicalExprRef, PhysicalExprRef)> = Vec::new();
        for (position, (key, column)) in self.columns.iter().zip(columns).enumerate() {
            let name = node.schema().field(*column).name().clone();
            kept.push((Arc::new(key.clone()), key.name().to_owned()));
            on.push((Arc::new(Column::new(key.name(), position)), Arc::new(Column::new(&name, *column))));
        }
        let keys = Arc::new(ProjectionExec::try_new(kept, Arc::new(read))?);
        let (rows, kind, mode) = (Arc::clone(node), JoinType::RightSemi, PartitionMode::CollectLeft);
        let join = HashJoinExec::try_new(keys, rows, on, None, &kind, None, mode, self.null_equality, false)?;
        Ok(Arc::new(join))
    }
}

struct Work<'a> {
    stages: &'a mut Stages,
    /// Stages with several readers, which need other rows each.
    shared: &'a BTreeSet<usize>,
    sizes: BTreeMap<usize, Size>,
    filters: BTreeMap<usize, Filters>,
}

impl Work<'_> {
    /// Filters the stages that a node of the join's own stage reads.
    fn follow(&mut self, node: &Arc<dyn ExecutionPlan>, columns: &[usize], keys: &Keys) -> Result<()> {
        if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() {
            return self.filter_stage(read.stage_id, columns, keys);
        }
        let children = node.children();
        for (position, columns) in origins(node, columns) {
            if let Some(child) = children.get(position) {
                self.follow(child, &columns, keys)?;
            }
        }
        Ok(())
    }

    fn filter_stage(&mut self, stage: usize, columns: &[usize], keys: &Keys) -> Result<()> {
        // A stage reads only stages with smaller numbers.
        let Some(writer) =
            self.stages.get(&stage).filter(|_| keys.read.stage_id < stage && !self.shared.contains(&stage)).cloned()
        else {
            return Ok(());
        };
        let children = writer.children().into_iter().map(|child| self.filter_node(stage, child, columns, keys));
        let children = children.collect::<Result<Vec<_>>>()?;
        self.stages.insert(stage, replace_children_if_necessary(writer, children)?);
        Ok(())
    }

    /// The node with the filter as far below it as the columns can be followed, in other stages, too: what is left out early
    /// is neither joined, grouped nor sent.
    fn filter_node(
        &mut self,
        stage: usize,
        node: &Arc<dyn ExecutionPlan>,
        columns: &[usize],
        keys: &Keys,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        if let Some(read) = node.downcast_ref::<UnresolvedShuffleExec>() {
            self.filter_stage(read.stage_id, columns, keys)?;
            return Ok(Arc::clone(node));
        }
        let looked_up = self.looked_up(node);
        if looked_up == columns {
            return Ok(Arc::clone(node));
        }
        // The conditions of a query cost less than a filter, so they come first. So does a look at one of the columns.
        let is_last = is_filtered_scan(node) || looked_up.iter().any(|column| columns.contains(column));
        let origins = if is_last { Vec::new() } else { origins(node, columns) };
        if origins.is_empty() {
            return self.put_over(stage, node, columns, keys);
        }
        let mut children: Vec<Arc<dyn ExecutionPlan>> = node.children().into_iter().cloned().collect();
        for (position, columns) in origins {
            if let Some(child) = children.get_mut(position) {
                *child = self.filter_node(stage, child, &columns, keys)?;
            }
        }
        replace_children_if_necessary(Arc::clone(node), children)
    }

    /// The columns that the node itself looks for in few rows of another stage.
    fn looked_up(&self, node: &Arc<dyn ExecutionPlan>) -> Vec<usize> {
        let join = node.downcast_ref::<HashJoinExec>().filter(|join| *join.join_type() == JoinType::RightSemi);
        let Some(join) = join.filter(|join| join.projection.is_none() && join.left().is::<UnresolvedShuffleExec>())
        else {
            return Vec::new();
        };
        if !size::of(join.left(), &self.sizes).is_some_and(Size::has_condition) {
            return Vec::new();
        }
        join.on().iter().filter_map(|(_, key)| key.downcast_ref::<Column>().map(Column::index)).collect()
    }

    fn put_over(
        &mut self,
        stage: usize,
        node: &Arc<dyn ExecutionPlan>,
        columns: &[usize],
        keys: &Keys,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let known = self.sizes.get(&keys.read.stage_id).copied().zip(size::of(node, &self.sizes));
        let tasks = node.properties().partitioning.partition_count();
        let Some(most) = known.and_then(|(keys, rows)| size::most_keys(keys, rows, tasks)) else {
            return Ok(Arc::clone(node));
        };
        let limit = self.filters.entry(stage).or_default().entry(keys.read.stage_id).or_insert(most);
        *limit = most.min(*limit);
        keys.filter(node, columns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_larger_side_is_worth_more_bytes_of_keys() {
        let keys = |mebibytes: u64| ShuffleSize { rows: 700_000, bytes: mebibytes << 20, blocks: 4 };
        for (mebibytes, most, expected) in [
            (30, 600_000, false),
            (30, 1_000_000, true),
            (40, 1_000_000, false),
            (40, 6_000_000, true),
            (130, u64::MAX, false),
        ] {
            assert_eq!(is_worth_reading(keys(mebibytes), most), expected, "{mebibytes} MiB, up to {most} rows");
        }
    }
}
