//! One view of DataFusion's hash, nested-loop and cross joins. Pure.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::common::{JoinType, NullEquality, internal_err};
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::joins::{CrossJoinExec, HashJoinExec, NestedLoopJoinExec, PartitionMode};

use super::indexed_join::IndexCondition;
use super::key_filters::KeyFilters;
use super::{Plan, keeps_order, passes_order};

pub(super) struct Join {
    /// It never runs itself.
    pub(super) node: Plan,
    pub(super) left: Plan,
    pub(super) right: Plan,
    pub(super) kind: JoinType,
    pub(super) indexed: Option<Arc<IndexCondition>>,
    /// Those of [`Self::plain`] are empty, because it may have only a part of the left rows.
    pub(super) key_filters: KeyFilters,
}

impl Join {
    pub(super) fn new(node: Plan) -> Result<Self> {
        let (left, right) = match node.children().as_slice() {
            [left, right] => (Arc::clone(left), Arc::clone(right)),
            _ => return internal_err!("a join has two inputs"),
        };
        let kind = node.downcast_ref::<HashJoinExec>().map(HashJoinExec::join_type);
        let kind = kind.or(node.downcast_ref::<NestedLoopJoinExec>().map(NestedLoopJoinExec::join_type));
        let kind = kind.copied().unwrap_or(JoinType::Inner);
        let indexed = IndexCondition::find(&node).map(Arc::new);
        Ok(Self { node, left, right, kind, indexed, key_filters: KeyFilters::default() })
    }

    /// A join with the same condition, for sides that begin with the same columns. It has no projection and no limit, and
    /// lacks the rules of `NOT IN`.
    pub(super) fn plain(&self, kind: JoinType, left: SchemaRef, right: SchemaRef) -> Result<Self> {
        let (left, right): (Plan, Plan) = (Arc::new(EmptyExec::new(left)), Arc::new(EmptyExec::new(right)));
        let node: Plan = if let Some(join) = self.hash() {
            let (on, filter, mode) = (join.on().to_vec(), join.filter().cloned(), PartitionMode::CollectLeft);
            Arc::new(HashJoinExec::try_new(left, right, on, filter, &kind, None, mode, self.nulls(), false)?)
        } else if let Some(join) = self.node.downcast_ref::<NestedLoopJoinExec>() {
            Arc::new(NestedLoopJoinExec::try_new(left, right, join.filter().cloned(), &kind, None)?)
        } else {
            Arc::new(CrossJoinExec::new(left, right))
        };
        Self::new(node)
    }

    pub(super) fn hash(&self) -> Option<&HashJoinExec> {
        self.node.downcast_ref()
    }

    pub(super) fn nulls(&self) -> NullEquality {
        self.hash().map_or(NullEquality::NullEqualsNothing, HashJoinExec::null_equality)
    }

    /// The columns of [`Self::plain`] that it gives.
    pub(super) fn projection(&self) -> Vec<usize> {
        let chosen = match self.node.downcast_ref::<NestedLoopJoinExec>() {
            Some(join) => join.projection().as_deref(),
            None => self.hash().and_then(|join| join.projection.as_deref()),
        };
        chosen.map_or_else(|| (0..self.node.schema().fields().len()).collect(), <[usize]>::to_vec)
    }

    /// Whether each partition has a left side of its own.
    pub(super) fn is_partitioned(&self) -> bool {
        self.hash().is_some_and(|join| *join.partition_mode() == PartitionMode::Partitioned)
    }

    /// How many partitions of the right side meet the same left rows.
    pub(super) fn probe_partitions(&self) -> usize {
        if self.is_partitioned() { 1 } else { self.right.output_partitioning().partition_count() }
    }

    /// Whether its rows must come in the order of the right side.
    pub(super) fn is_ordered(&self) -> bool {
        // Where the right side is sorted by constants, it states no order, but the join states that of its left side.
        let states_order = !marks_left(self.kind) && self.node.output_ordering().is_some();
        self.hash().is_some_and(|join| states_order || keeps_order(join) || passes_order(join))
    }
}

/// Whether the answer for a left row depends on all right rows.
pub(super) fn marks_left(kind: JoinType) -> bool {
    matches!(kind, JoinType::Left | JoinType::Full | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark)
}
