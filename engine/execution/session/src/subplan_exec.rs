//! The operator over a part of a query that was planned by itself. Edge.
//!
//! With several readers, the first one stores the rows for all. In a query that is cut, they are the output of a stage instead.

mod stored_rows;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{Statistics, not_impl_err};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties};
use lake_engine_base::plan_methods;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, properties};
use lake_engine_operators::python::PythonMapExec;
pub use lake_engine_unnest::shared_rows::SharedId;

use self::stored_rows::StoredRows;
use crate::security_barrier::SecurityBarrierExec;

const NAME: &str = "SubplanExec";

type Plan = Arc<dyn ExecutionPlan>;

/// One reader of a subplan, with the partitions of that.
#[derive(Clone)]
pub struct SubplanExec {
    input: Plan,
    /// `None` for the only reader.
    shared: Option<(SharedId, Arc<StoredRows>)>,
    /// A closed one looks like a leaf, because the optimizer would change its input for one reader, or take the order out of it.
    is_open: bool,
    properties: Arc<PlanProperties>,
}

/// Opens the subplans, and connects the readers of each id. Security barriers are opened in the same walk, because either may hide
/// the other.
pub(crate) fn link(plan: Plan) -> Result<Plan> {
    let mut stored: BTreeMap<SharedId, Arc<StoredRows>> = BTreeMap::new();
    let linked = plan.transform_down(|node| {
        if let Some(barrier) = node.downcast_ref::<SecurityBarrierExec>() {
            return Ok(Transformed::yes(barrier.opened()));
        }
        if let Some(python) = node.downcast_ref::<PythonMapExec>().filter(|_| node.children().is_empty()) {
            return Ok(Transformed::yes(Arc::new(python.with_input(link(python.input().clone())?)) as Plan));
        }
        let Some(reader) = node.downcast_ref::<SubplanExec>() else { return Ok(Transformed::no(node)) };
        let shared = reader.shared.clone().map(|(id, rows)| (id, stored.entry(id).or_insert(rows).clone()));
        Ok(Transformed::yes(Arc::new(SubplanExec { shared, is_open: true, ..reader.clone() }) as Plan))
    });
    linked.data()
}

/// The children of a node, also that of a closed barrier or subplan, for rules that only look at the sizes of scans.
pub(crate) fn inputs(node: &Plan) -> Vec<&Plan> {
    if let Some(subplan) = node.downcast_ref::<SubplanExec>() {
        return vec![subplan.input()];
    }
    node.downcast_ref::<SecurityBarrierExec>().map_or_else(|| node.children(), |barrier| vec![barrier.input()])
}

/// For a finished plan that becomes a part of another.
pub(crate) fn close(plan: Plan) -> Result<Plan> {
    let closed = plan.transform_down(|node| {
        if let Some(barrier) = node.downcast_ref::<SecurityBarrierExec>() {
            return Ok(Transformed::yes(barrier.closed()));
        }
        let Some(reader) = node.downcast_ref::<SubplanExec>() else { return Ok(Transformed::no(node)) };
        Ok(Transformed::yes(Arc::new(SubplanExec { is_open: false, ..reader.clone() }) as Plan))
    });
    closed.data()
}

impl SubplanExec {
    pub(crate) fn new(id: Option<SharedId>, input: Plan) -> Self {
        let properties = Arc::new(properties(input.schema(), &input));
        Self { input, shared: id.map(|id| (id, Arc::default())), is_open: false, properties }
    }

    /// What all readers of its rows have in common, if there are several.
    pub fn shared_id(&self) -> Option<SharedId> {
        self.shared.as_ref().map(|(id, _)| *id)
    }

    /// The subplan.
    pub const fn input(&self) -> &Plan {
        &self.input
    }
}

impl fmt::Debug for SubplanExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NAME)?;
        self.shared_id().map_or(Ok(()), |id| write!(f, ": shared={}", id.0))
    }
}

impl DisplayAs for SubplanExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl ExecutionPlan for SubplanExec {
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        NAME
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Plan> {
        if self.is_open { vec![&self.input] } else { Vec::new() }
    }

    fn with_new_children(self: Arc<Self>, mut children: Vec<Plan>) -> Result<Plan> {
        let Some(input) = children.pop() else { return Ok(self) };
        let properties = Arc::new(properties(input.schema(), &input));
        Ok(Arc::new(Self { input, properties, ..Self::clone(&self) }))
    }

    fn statistics_from_inputs(&self, _: &[Arc<Statistics>], _: &StatisticsArgs) -> Result<Arc<Statistics>> {
        let statistics = StatisticsContext::new().compute(self.input.as_ref(), &StatisticsArgs::new())?;
        Ok(Arc::new(Statistics::clone(&statistics).to_inexact()))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        match &self.shared {
            Some((_, rows)) => Ok(rows.read(&self.input, partition, context)),
            None => self.input.execute(partition, context),
        }
    }
}

impl WireNode for SubplanExec {
    const KIND: u8 = 21;

    fn to_bytes(&self, _: &Expressions<'_>) -> Result<Vec<u8>> {
        match &self.shared {
            Some((_, rows)) if rows.has_started() => not_impl_err!(
                "a large nondeterministic query that is read both by a recursive CTE and on workers: write it to a table first"
            ),
            Some((id, _)) => Ok(id.0.to_le_bytes().to_vec()),
            None => Ok(Vec::new()),
        }
    }

    fn from_bytes(bytes: &[u8], inputs: &[Plan], _: &Expressions<'_>) -> Result<Self> {
        let id = bytes.first_chunk().map(|id| SharedId(u64::from_le_bytes(*id)));
        Ok(Self { is_open: true, ..Self::new(id, only_input(NAME, inputs)?) })
    }
}
