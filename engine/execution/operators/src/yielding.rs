//! Makes each operator give its thread back after a time slice, so that a dropped query ends and others get their turn. Edge:
//! a clock.
//!
//! DataFusion's cooperative streams count the batches of leaves, and one such batch can be minutes of work for a join.

mod checkpoint;
mod offload;
#[cfg(test)]
mod tests;

use std::any::Any;
use std::fmt;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_plan::joins::{
    HashJoinExec, NestedLoopJoinExec, NestedLoopJoinExecBuilder, SortMergeJoinExec,
};
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    ChildrenPropertiesMode, DisplayAs, DisplayFormatType, ExecutionPlan, ReplaceChildrenOptions,
};
use futures::{StreamExt, stream};
use lake_engine_base::{memory, plan_methods};

use self::checkpoint::{TIME_SLICE, pausing, unless_paused};
pub(crate) use self::offload::start_blocking;

type Plan = Arc<dyn ExecutionPlan>;

/// The plan with operators that yield. Its shape, names, types and metrics stay as they are.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn put(plan: Plan) -> Result<Plan> {
    // Below a scan is only its work list. A rebuilt scan would have other metrics than the plan that the caller keeps.
    if plan.name().ends_with("ScanExec") {
        return wrap(plan);
    }
    wrap(plan.map_children(|input| put(input).map(Transformed::yes))?.data)
}

/// As [`put`], for one node without its inputs.
pub(crate) fn wrap(node: Plan) -> Result<Plan> {
    // A join that is rebuilt from behind another wrapper would lose that wrapper.
    if node.downcast_delegate().is_some() {
        return Ok(node);
    }
    let running: Plan = if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        join.builder().with_filter(pausing(join.filter(), *join.join_type())).build_exec()?
    } else if let Some(join) = node.downcast_ref::<NestedLoopJoinExec>() {
        let filter = pausing(join.filter(), *join.join_type());
        Arc::new(NestedLoopJoinExecBuilder::from(join).with_filter(filter).build()?)
    } else {
        Arc::clone(&node)
    };
    Ok(Arc::new(YieldingExec { node, running }))
}

/// To all that look at the plan it is `node` itself.
struct YieldingExec {
    node: Plan,
    /// The same, but a join has a checkpoint in its filter. It is never handed out: only [`time_sliced`] can resume it.
    running: Plan,
}

impl fmt::Debug for YieldingExec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.node, f)
    }
}

impl DisplayAs for YieldingExec {
    fn fmt_as(&self, kind: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.node.fmt_as(kind, f)
    }
}

impl ExecutionPlan for YieldingExec {
    plan_methods!(node: name, properties, children, fetch, apply_expressions, child_stats_requests, statistics_from_inputs);
    plan_methods!(running: metrics);

    fn downcast_delegate(&self) -> Option<&dyn ExecutionPlan> {
        Some(self.node.as_ref())
    }

    fn replace_children(self: Arc<Self>, children: Vec<Plan>, options: ReplaceChildrenOptions) -> Result<Plan> {
        wrap(Arc::clone(&self.node).replace_children(children, options)?)
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        self.replace_children(children, ReplaceChildrenOptions::new(ChildrenPropertiesMode::Recompute))
    }

    fn reset_state(self: Arc<Self>) -> Result<Plan> {
        wrap(Arc::clone(&self.node).reset_state()?)
    }

    fn with_new_state(&self, state: Arc<dyn Any + Send + Sync>) -> Option<Plan> {
        wrap(self.node.with_new_state(state)?).ok()
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        match self.running.downcast_ref::<SortMergeJoinExec>() {
            Some(join) if join.filter.is_some() => offload::execute(join, partition, context),
            _ => Ok(time_sliced(self.running.execute(partition, context)?)),
        }
    }
}

/// The same rows from a stream that is pending once in each time slice. The time of its consumer counts, too.
pub(crate) fn time_sliced(mut rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let schema = rows.schema();
    let mut busy_since: Option<Instant> = None;
    let sliced = stream::poll_fn(move |context| {
        memory::check()?;
        let began = match busy_since.take() {
            Some(began) if began.elapsed() >= TIME_SLICE => return yield_thread(context),
            Some(began) => began,
            None => Instant::now(),
        };
        let Some(polled) = unless_paused(|| rows.poll_next_unpin(context)) else { return yield_thread(context) };
        busy_since = polled.is_ready().then_some(began);
        polled
    });
    Box::pin(RecordBatchStreamAdapter::new(schema, sliced))
}

/// As [`time_sliced`], for a loop that reads no stream.
pub(crate) struct TimeSlice(Instant);

impl TimeSlice {
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) async fn checkpoint(&mut self) -> Result<()> {
        if self.0.elapsed() >= TIME_SLICE {
            memory::check()?;
            tokio::task::yield_now().await;
            *self = Self::start();
        }
        Ok(())
    }
}

/// A task that woke itself would run again before Tokio looks at timers and sockets.
fn yield_thread<T>(context: &mut Context<'_>) -> Poll<T> {
    if pin!(tokio::task::yield_now()).poll(context).is_ready() {
        context.waker().wake_by_ref();
    }
    Poll::Pending
}
