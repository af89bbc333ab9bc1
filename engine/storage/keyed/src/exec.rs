//! The plan node that decides about keys: an interior node over rows that come together by key, sorted. Edge.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::functions::string::rtrim;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalExpr, PhysicalSortExpr, ScalarFunctionExpr};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, Partitioning, PlanProperties};
use futures::{TryStreamExt, stream};
use lake_engine_base::EngineError;
use lake_engine_base::wire_node::{Expressions, WireNode, only_input, over_one_input, properties};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::decision::{Plan, SortedBy, answer, width};
use super::sequence_order::SequenceCheck;

/// What a mode decides by. It travels with the plan of the query.
pub trait Decisions: fmt::Debug + Clone + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Of the plan node, as [`WireNode::KIND`].
    const KIND: u8;
    /// Of the plan node.
    const NAME: &'static str;
    /// What decides.
    type Decider: Decider;

    /// The part that all modes have.
    fn common(&self) -> &Plan;

    /// The order that rows must come in; `width` is the number of the table's columns.
    fn order(&self, width: usize) -> Vec<SortedBy>;

    /// Begins with rows of these columns.
    ///
    /// # Errors
    /// `internal` when columns of the plan are not there.
    fn decider(&self, rows: &Schema) -> lake_engine_base::Result<Self::Decider>;
}

/// Decides about keys, batch by batch, in the order of [`Decisions::order`].
pub trait Decider: Send + 'static {
    /// Takes the next rows, and answers about the keys that are complete.
    ///
    /// # Errors
    /// `data-quality` for rows that cannot be decided.
    fn take(&mut self, rows: RecordBatch) -> lake_engine_base::Result<RecordBatch>;

    /// Answers about the last key, and how many rows need nothing.
    ///
    /// # Errors
    /// As [`Self::take`].
    fn finish(&mut self) -> lake_engine_base::Result<RecordBatch>;
}

/// Answers what becomes of each key among the rows of its child.
#[derive(Debug, Clone)]
pub struct DecideExec<P> {
    plan: Arc<P>,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
}

impl<P: Decisions> DecideExec<P> {
    /// Over `input`, which has all rows of a key in one partition, in the order of the plan.
    fn new(plan: Arc<P>, input: Arc<dyn ExecutionPlan>) -> Self {
        let properties = Arc::new(properties(answer(&input.schema()), &input));
        Self { plan, input, properties }
    }

    /// Brings the rows of `input` together by key, over `tasks` tasks, and sorts them.
    ///
    /// # Errors
    /// `internal` when the plan has no keys.
    pub fn over(
        input: Arc<dyn ExecutionPlan>,
        plan: P,
        tasks: usize,
    ) -> lake_engine_base::Result<Arc<dyn ExecutionPlan>> {
        let schema = input.schema();
        let mut columns: Vec<Arc<dyn PhysicalExpr>> = Vec::with_capacity(schema.fields().len());
        for (index, field) in schema.fields().iter().enumerate() {
            let mut value: Arc<dyn PhysicalExpr> = Arc::new(Column::new(field.name(), index));
            if plan.common().char_keys.contains(&index) {
                value = Arc::new(ScalarFunctionExpr::try_new(rtrim(), vec![value], &schema, Arc::default())?);
            }
            columns.push(value);
        }
        let column = |index: usize| columns[index].clone();
        let keys = plan.common().keys.iter().map(|key| column(*key)).collect();
        let by = |by: SortedBy| {
            let options = arrow::compute::SortOptions { descending: by.is_descending, nulls_first: !by.is_descending };
            PhysicalSortExpr::new(column(by.column), options)
        };
        let order = LexOrdering::new(plan.order(width(&schema)).into_iter().map(by));
        let order = order.ok_or_else(|| EngineError::internal("rows that are to be decided have no keys"))?;
        let gathered = RepartitionExec::try_new(input, Partitioning::Hash(keys, tasks.max(1)))?;
        let sorted = SortExec::new(order, Arc::new(gathered)).with_preserve_partitioning(true);
        Ok(Arc::new(Self::new(Arc::new(plan), Arc::new(sorted))))
    }
}

impl<P: Decisions> DisplayAs for DecideExec<P> {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let schema = self.input.schema();
        let name = |key: &usize| schema.fields().get(*key).map(|field| field.name().clone());
        let keys: Vec<String> = self.plan.common().keys.iter().filter_map(name).collect();
        write!(f, "{}: table={}, keys=[{}]", P::NAME, self.plan.common().table, keys.join(", "))
    }
}

impl<P: Decisions> ExecutionPlan for DecideExec<P> {
    over_one_input!(P::NAME);

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(self.plan.clone(), only_input(P::NAME, &children)?)))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let rows = self.input.execute(partition, context)?;
        let mut sequences = SequenceCheck::new(self.plan.common(), &self.input.schema());
        let rows = rows.and_then(move |batch| {
            let checked = sequences.as_mut().map_or(Ok(()), |sequences| sequences.check(&batch));
            std::future::ready(checked.map(|()| batch).map_err(DataFusionError::from))
        });
        let decider = Box::new(self.plan.decider(&self.input.schema())?);
        let answers = stream::try_unfold(Some((rows, decider)), |under_way| async move {
            let Some((mut rows, mut decider)) = under_way else { return Ok(None) };
            Ok::<_, DataFusionError>(match rows.try_next().await? {
                Some(batch) => Some((decider.take(batch)?, Some((rows, decider)))),
                None => Some((decider.finish()?, None)),
            })
        });
        Ok(Box::pin(RecordBatchStreamAdapter::new(answer(&self.input.schema()), answers)))
    }
}

impl<P: Decisions> WireNode for DecideExec<P> {
    const KIND: u8 = P::KIND;

    fn to_bytes(&self, _: &Expressions<'_>) -> Result<Vec<u8>> {
        serde_json::to_vec(self.plan.as_ref()).map_err(|error| EngineError::internal(error.to_string()).into())
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], _: &Expressions<'_>) -> Result<Self> {
        let plan: P = serde_json::from_slice(bytes)
            .map_err(|error| EngineError::internal(format!("plan of {}: {error}", P::NAME)))?;
        Ok(Self::new(Arc::new(plan), only_input(P::NAME, inputs)?))
    }
}
