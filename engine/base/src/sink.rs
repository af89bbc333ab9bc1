//! The plan node whose tasks consume their rows, and answer with one value each. Edge.
//!
//! ```text
//! FolderWriteExec          one row for each partition: the files that it has written
//!   DeltaFilesScanExec
//! ```
//!
//! A task may run several times. So what an attempt leaves behind counts only when the planning process has its answer.

use std::fmt;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, RecordBatch, StringArray};
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{
    DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, SendableRecordBatchStream,
};
use futures::future::BoxFuture;
use futures::{TryStreamExt, stream};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::wire_node::{Expressions, WireNode, only_input, over_one_input, properties};
use crate::{EngineError, ErrorCode};

const OUTPUT: &str = "lake_sink_output";

/// What a task does with its rows. It travels in the plan, so it has no secret.
pub trait Sink: fmt::Debug + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// As [`WireNode::KIND`].
    const KIND: u8;
    /// The name of its plan node.
    const NAME: &'static str;
    /// The answer of one partition.
    type Output: Serialize + DeserializeOwned;

    /// Consumes one partition.
    fn write(
        &self,
        rows: SendableRecordBatchStream,
        context: Arc<TaskContext>,
    ) -> BoxFuture<'_, crate::Result<Self::Output>>;
}

/// Runs a plan that reads so many bytes on workers. `None` leaves the work to the caller.
pub type Offload<'a> =
    &'a (dyn Fn(Arc<dyn ExecutionPlan>, u64) -> BoxFuture<'static, crate::Result<Option<Vec<RecordBatch>>>> + Sync);

/// Gives each partition of its input to a [`Sink`].
#[derive(Debug)]
pub struct SinkExec<S> {
    sink: Arc<S>,
    input: Arc<dyn ExecutionPlan>,
    properties: Arc<PlanProperties>,
}

impl<S: Sink> SinkExec<S> {
    /// It is put above a finished plan.
    pub fn new(sink: impl Into<Arc<S>>, input: Arc<dyn ExecutionPlan>) -> Self {
        let schema = Arc::new(Schema::new(vec![Field::new(OUTPUT, DataType::Utf8, false)]));
        Self { sink: sink.into(), properties: Arc::new(properties(schema, &input)), input }
    }

    /// The answers in its rows, in the order of their partitions.
    ///
    /// # Errors
    /// `internal` for rows of another node.
    pub fn outputs(rows: &[RecordBatch]) -> crate::Result<Vec<S::Output>> {
        let mut outputs: Vec<(usize, S::Output)> = Vec::new();
        for batch in rows {
            let column = batch.column_by_name(OUTPUT).and_then(|column| column.as_string_opt::<i32>());
            for json in column.ok_or_else(|| damaged("it has no output"))?.iter().flatten() {
                outputs.push(serde_json::from_str(json).map_err(damaged)?);
            }
        }
        // Tasks answer in order, but one with several partitions does not.
        outputs.sort_by_key(|(partition, _)| *partition);
        Ok(outputs.into_iter().map(|(_, output)| output).collect())
    }
}

/// Whether the node is a [`SinkExec`] of any sink.
pub fn is_sink(node: &Arc<dyn ExecutionPlan>) -> bool {
    node.schema().fields().iter().map(|field| field.name()).eq([OUTPUT])
}

/// The error of a task that does not find what the planning process has prepared for it.
pub fn not_shared(message: impl Into<String>) -> EngineError {
    EngineError::invalid(ErrorCode::NotShared, message.into())
}

impl<S: Sink> DisplayAs for SinkExec<S> {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(S::NAME)
    }
}

impl<S: Sink> ExecutionPlan for SinkExec<S> {
    over_one_input!(S::NAME);

    fn with_new_children(self: Arc<Self>, children: Vec<Arc<dyn ExecutionPlan>>) -> Result<Arc<dyn ExecutionPlan>> {
        Ok(Arc::new(Self::new(self.sink.clone(), only_input(S::NAME, &children)?)))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        // An error of the input keeps its type, by which the scheduler learns which stage to run again.
        let input_error = Arc::new(Mutex::new(None));
        let slot = input_error.clone();
        let rows = self.input.execute(partition, context.clone())?.map_err(move |error| {
            *slot.lock() = Some(error);
            DataFusionError::Internal("the input of a sink has failed".to_owned())
        });
        let rows = Box::pin(RecordBatchStreamAdapter::new(self.input.schema(), rows));
        let (sink, schema) = (self.sink.clone(), self.schema());
        let answer = async move {
            let output = sink.write(rows, context).await;
            let output = output.map_err(|error| input_error.lock().take().unwrap_or_else(|| error.into()))?;
            let json = serde_json::to_string(&(partition, output)).map_err(damaged)?;
            Ok(RecordBatch::try_new(schema, vec![Arc::new(StringArray::from(vec![json])) as ArrayRef])?)
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), stream::once(answer))))
    }
}

impl<S: Sink> WireNode for SinkExec<S> {
    const KIND: u8 = S::KIND;

    fn to_bytes(&self, _: &Expressions<'_>) -> Result<Vec<u8>> {
        Ok(serde_json::to_vec(self.sink.as_ref()).map_err(damaged)?)
    }

    fn from_bytes(bytes: &[u8], inputs: &[Arc<dyn ExecutionPlan>], _: &Expressions<'_>) -> Result<Self> {
        Ok(Self::new(serde_json::from_slice::<S>(bytes).map_err(damaged)?, only_input(S::NAME, inputs)?))
    }
}

fn damaged(why: impl fmt::Display) -> EngineError {
    EngineError::internal(format!("a sink does not decode: {why}"))
}
