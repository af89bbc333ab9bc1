//! Leaves to workers the stages below an operator that must run in this process. Edge.
//!
//! ```text
//! ProjectionExec: f(total)         ProjectionExec: f(total)
//!   AggregateExec             ─►     RepartitionExec
//!     …                                RemoteRowsExec
//! ```

use std::fmt;
use std::sync::Arc;

use datafusion::common::internal_datafusion_err;
use datafusion::common::tree_node::TreeNode;
use datafusion::error::Result;
use datafusion::execution::TaskContext;
use datafusion::physical_expr::expressions::UnKnownColumn;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, ExecutionPlanProperties, Partitioning, PlanProperties,
    SendableRecordBatchStream,
};
use datafusion::prelude::SessionContext;
use lake_engine_base::origins::is_filtered_scan;
use lake_engine_base::plan_methods;
use lake_engine_delta::DeltaWriteExec;
use parking_lot::Mutex;

use super::offload::can_travel;
use crate::effects::calls_python;
use crate::subplan_exec::SubplanExec;

const NAME: &str = "RemoteRowsExec";

type Plan = Arc<dyn ExecutionPlan>;

/// The largest parts of a plan that any worker can run, and that are more than a scan.
pub fn find(plan: &Plan, session: &SessionContext) -> Vec<Plan> {
    // All readers of shared rows must be in one query.
    let is_shared =
        |node: &Plan| node.downcast_ref::<SubplanExec>().is_some_and(|subplan| subplan.shared_id().is_some());
    if is_shared(plan) || is_filtered_scan(plan) {
        return Vec::new();
    }
    let stays =
        plan.exists(|node| Ok(is_shared(node) || node.is::<DeltaWriteExec>())).unwrap_or(true) || calls_python(plan);
    // The rows of a part are exchanged and sorted here in any case.
    let is_done_here = plan.is::<RepartitionExec>() || (plan.is::<SortExec>() && plan.fetch().is_none());
    if !stays && !is_done_here && can_travel(plan, session).unwrap_or(false) {
        return vec![plan.clone()];
    }
    plan.children().into_iter().flat_map(|child| find(child, session)).collect()
}

/// A plan that gives the `rows` of `part` with the partitioning and the order that the operators above rely on.
///
/// # Errors
/// Those of the exchange.
pub fn reader(part: &Plan, rows: SendableRecordBatchStream) -> Result<Plan> {
    let count = part.output_partitioning().partition_count();
    let mut equivalences = part.equivalence_properties().clone();
    if count > 1 {
        equivalences.clear_orderings();
        equivalences.clear_per_partition_constants();
    }
    let properties = PlanProperties::clone(part.properties()).with_eq_properties(equivalences);
    let properties = Arc::new(properties.with_partitioning(Partitioning::UnknownPartitioning(1)));
    let remote: Plan = Arc::new(RemoteRowsExec { rows: Mutex::new(Some(rows)), properties });
    let partitioning = match part.output_partitioning() {
        _ if count == 1 => return Ok(remote),
        Partitioning::Hash(keys, _) if !keys.iter().any(|key| key.is::<UnKnownColumn>()) => {
            Partitioning::Hash(keys.clone(), count)
        }
        _ => Partitioning::RoundRobinBatch(count),
    };
    let exchanged: Plan = Arc::new(RepartitionExec::try_new(remote, partitioning)?);
    Ok(match part.output_ordering() {
        Some(order) => Arc::new(SortExec::new(order.clone(), exchanged).with_preserve_partitioning(true)),
        None => exchanged,
    })
}

/// The result of a query on workers, which can be read once.
struct RemoteRowsExec {
    rows: Mutex<Option<SendableRecordBatchStream>>,
    properties: Arc<PlanProperties>,
}

impl fmt::Debug for RemoteRowsExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NAME)
    }
}

impl DisplayAs for RemoteRowsExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NAME)
    }
}

impl ExecutionPlan for RemoteRowsExec {
    plan_methods!(no_expressions);

    fn name(&self) -> &'static str {
        NAME
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Plan> {
        Vec::new()
    }

    fn with_new_children(self: Arc<Self>, _: Vec<Plan>) -> Result<Plan> {
        Ok(self)
    }

    fn execute(&self, _: usize, _: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        self.rows.lock().take().ok_or_else(|| internal_datafusion_err!("the rows of workers are read twice"))
    }
}
