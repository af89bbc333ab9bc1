//! How a query gets its rows: from an answer that is remembered, from this process, or from workers of a cluster. Edge.

use std::iter;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Instant;

use arrow::array::RecordBatch;
use arrow::datatypes::{DataType, FieldRef, Schema};
use datafusion::common::tree_node::TreeNode as _;
use datafusion::datasource::source_as_provider;
use datafusion::error::DataFusionError;
use datafusion::execution::TaskContext;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream, execute_stream};
use datafusion::prelude::SessionContext;
use futures::{StreamExt as _, stream};
use lake_engine_activity::journal::Watch;
use lake_engine_activity::queue::{Place, Size, needs_place};
use lake_engine_base::switches::Switches;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_session::operators;
use lake_engine_session::partition_order::{
    coalesce_in_order, execute_in_order, is_serial, is_small, mixes_rows, serial,
};
use lake_engine_session::planning::{self, physical_plan};
use lake_proto::pools::Pool;
use lake_proto::{ErrorClass, quantity};
use parking_lot::Mutex;

use super::{Session, parts};
use crate::planner::result_key::fingerprint;
use crate::planner::view::{Planned, PlannedView};
use crate::warehouse::result_cache::Question;
use crate::{Answer, Prepared};

impl Session {
    pub(crate) async fn rows(&self, prepared: &Prepared, planned: &Planned, watch: &Watch) -> Result<Answer> {
        let of_part = match prepared.part {
            Some(part) => Some(Box::pin(parts::only(planned, part)).await?),
            None => None,
        };
        let planned = of_part.as_ref().unwrap_or(planned);
        let Planned { context, plan: query, .. } = planned;
        if prepared.parameters.is_empty() && prepared.fingerprint != Some(fingerprint(planned)) {
            check_columns(&prepared.columns, planning::columns(context, query)?.as_ref())?;
        }
        let is_work = needs_place(query)?;
        let has_defaults = Switches::of(context.state_ref().read().config_options()) == Switches::default();
        let answers = self.warehouse.result_cache().filter(|_| is_work && has_defaults && self.may_remember_answers());
        let question = answers.and_then(|_| Question::of(&self.user(), self.language, planned));
        if let (Some(answers), Some(question)) = (answers, &question)
            && let Some(rows) = answers.find(question)?
        {
            watch.remember();
            return Ok(Answer::Rows(rows));
        }
        // A query is first planned for where the last one of its session ran. Only a wrong guess plans it twice.
        let trial = match self.warehouse.cluster.get() {
            Some(cluster) if is_work && self.was_on_cluster.load(Ordering::Relaxed) => {
                Box::pin(cluster.trial(context, query)).await.ok()
            }
            _ => None,
        };
        let (mut plan, is_trial) = match &trial {
            Some(trial) => (trial.plan.clone(), true),
            None => (Box::pin(physical_plan(context, query)).await?, false),
        };
        watch.follow(&plan);
        if is_work {
            // A client that reads one part after the other may ask for all of them first. They would wait for each other.
            let shared = if prepared.part.is_some() { Some(&self.place_of_parts) } else { self.shared_place.get() };
            let size = if is_small(&plan) { Size::Small } else { Size::Large };
            self.take_place(watch, size, shared).await?;
        }
        // Tools such as dbt begin each statement with a comment that would fill its label.
        let is_shared = !self.warehouse.policy().is_single_program;
        let start = if is_shared { lake_syntax::Parser::head(&prepared.text).position().offset } else { 0 };
        let text = prepared.text.get(start..).unwrap_or_default();
        let rows = Box::pin(self.placer().rows(context, query, (&plan, trial), text)).await?;
        self.was_on_cluster.store(is_shared && rows.is_some(), Ordering::Relaxed);
        if is_trial && rows.is_none() {
            plan = Box::pin(physical_plan(context, query)).await?;
        }
        let rows = match rows {
            Some(rows) => rows,
            None => {
                let (context, plan) = if self.warehouse.policy().follows_spark {
                    Box::pin(repeatable_plan(planned, plan)).await?
                } else {
                    (context.clone(), plan)
                };
                // Programs for Spark expect the rows of a union in the order of its sides.
                let is_small_union = self.language == lake_job::Language::Spark
                    && plan.exists(|node| Ok(node.is::<UnionExec>()))?
                    && is_small(&plan);
                let (plan, task) = (operators::substitute(plan)?, self.task_context(&context));
                let is_one_stream = is_small_union && task.session_config().target_partitions() == 1;
                let plan =
                    if is_one_stream || is_serial(task.session_config()) { coalesce_in_order(plan)? } else { plan };
                // Joins, aggregations and what is above them are other nodes now, with figures of their own.
                watch.follow(&plan);
                if is_small_union || self.warehouse.policy().follows_spark {
                    execute_in_order(plan, task)?
                } else {
                    execute_stream(plan, task)?
                }
            }
        };
        let rows = match (answers, question) {
            (Some(answers), Some(question)) => answers.watch(question, rows),
            _ => rows,
        };
        Ok(Answer::Rows(match self.warehouse.most_rows().filter(|_| is_work) {
            Some(most) => at_most(most, rows),
            None => rows,
        }))
    }

    /// The pool of its user; `None` where no pools are defined.
    pub fn pool(&self) -> Option<&Pool> {
        self.warehouse.pool(&self.login.user)
    }

    /// Waits until a query of this client may run. It may at once while another one has the place that they share.
    pub(crate) async fn take_place(
        &self,
        watch: &Watch,
        size: Size,
        shared: Option<&Mutex<Weak<Place>>>,
    ) -> Result<()> {
        let Some(queue) = self.warehouse.queue().filter(|_| !watch.has_place()) else { return Ok(()) };
        let began = Instant::now();
        let known = shared.and_then(|place| place.lock().upgrade());
        let place = match known {
            Some(place) => place,
            None => {
                let report = |number| {
                    watch.wait(number);
                    self.queue_number.send_replace(number);
                };
                Arc::new(queue.enter(&self.login.user, size, report).await?)
            }
        };
        if let Some(shared) = shared {
            *shared.lock() = Arc::downgrade(&place);
        }
        watch.hold(place, began.elapsed());
        Ok(())
    }

    /// With the memory that one query may have.
    pub(crate) fn task_context(&self, context: &SessionContext) -> Arc<TaskContext> {
        Arc::new(TaskContext::from(context).with_runtime(self.warehouse.share()))
    }
}

/// A plan and its session in which the rows of a small query have one order, whichever of its columns are selected.
async fn repeatable_plan(
    planned: &Planned,
    parallel: Arc<dyn ExecutionPlan>,
) -> Result<(SessionContext, Arc<dyn ExecutionPlan>)> {
    let Planned { context, plan: query, .. } = planned;
    // A join whose columns are not selected may be missing from the parallel plan, and its input with it.
    if query.max_rows() != Some(1) && (mixes_rows(&parallel) || joins_or_sorts(query)) && is_small(&parallel) {
        let context = serial(context);
        let plan = Box::pin(physical_plan(&context, query)).await?;
        if is_small(&plan) {
            return Ok((context, plan));
        }
    }
    Ok((context.clone(), parallel))
}

/// Also looks into views.
fn joins_or_sorts(query: &LogicalPlan) -> bool {
    let is_found = |node: &LogicalPlan| match node {
        LogicalPlan::TableScan(scan) => source_as_provider(&scan.source)
            .is_ok_and(|rows| rows.downcast_ref::<PlannedView>().is_some_and(|view| joins_or_sorts(&view.plan))),
        other => matches!(other, LogicalPlan::Join(_) | LogicalPlan::Sort(_)),
    };
    query.exists(|node| Ok(is_found(node))).unwrap_or(false)
}

/// The same rows, with an error behind the last one that is allowed where there are more. So a client that reads only the first
/// rows of a large table gets these.
fn at_most(most: u64, rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let (columns, mut left) = (rows.schema(), usize::try_from(most).unwrap_or(usize::MAX));
    let limited = rows.flat_map(move |batch| {
        let (allowed, error) = match batch {
            Ok(batch) if batch.num_rows() > left => (Ok(batch.slice(0, left)), Some(Err(too_many(most)))),
            batch => (batch, None),
        };
        left -= allowed.as_ref().map_or(0, RecordBatch::num_rows);
        stream::iter(iter::once(allowed).chain(error))
    });
    Box::pin(RecordBatchStreamAdapter::new(columns, limited))
}

fn too_many(most: u64) -> DataFusionError {
    let message = format!(
        "the answer has more than {}: expected fewer, because --max-rows of the gateway limits them; add LIMIT or a condition, or \
         group the rows",
        quantity::counted(most, "row")
    );
    EngineError::new(ErrorClass::Resource, ErrorCode::AnswerRows, message).into()
}

/// Clients know the columns of a statement from when it was prepared, and take its rows for such.
pub(crate) fn check_columns(prepared: &Schema, now: &Schema) -> Result<()> {
    let is_same_type = |one: &DataType, other: &DataType| match (one, other) {
        // The session may have got another zone, and a moment is the same in all of them.
        (DataType::Timestamp(unit, Some(_)), DataType::Timestamp(other_unit, Some(_))) => unit == other_unit,
        _ => one == other,
    };
    let is_same = |(one, other): (&FieldRef, &FieldRef)| {
        one.name() == other.name() && is_same_type(one.data_type(), other.data_type())
    };
    let (before, after) = (prepared.fields(), now.fields());
    if before.len() == after.len() && before.iter().zip(after).all(is_same) {
        return Ok(());
    }
    Err(columns_changed())
}

pub(crate) fn columns_changed() -> EngineError {
    let message = "the columns of the answer have changed since the statement was prepared: prepare it again";
    EngineError::new(ErrorClass::Conflict, ErrorCode::ColumnsChanged, message)
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array};

    use super::*;

    #[tokio::test]
    async fn rows_come_up_to_the_limit_and_then_an_error_if_there_are_more() {
        let ids: ArrayRef = Arc::new(Int64Array::from(vec![1, 2, 3]));
        let batch = RecordBatch::try_from_iter([("id", ids)]).unwrap();
        for (most, expected) in
            [(7, vec![Some(3), Some(3)]), (6, vec![Some(3), Some(3)]), (4, vec![Some(3), Some(1), None])]
        {
            let batches = stream::iter([batch.clone(), batch.clone()].map(Ok::<_, DataFusionError>));
            let rows = at_most(most, Box::pin(RecordBatchStreamAdapter::new(batch.schema(), batches)));
            let given: Vec<Option<usize>> = rows.map(|batch| batch.ok().map(|batch| batch.num_rows())).collect().await;
            assert_eq!(given, expected, "{most}");
        }
    }
}
