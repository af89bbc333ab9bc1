//! Chooses how a window function is computed over a large partition. Edge.

use std::iter;
use std::sync::Arc;

use arrow::array::{ArrayRef, NullArray, RecordBatch, RecordBatchOptions, UInt64Array};
use arrow::compute::{concat_batches, take, take_record_batch};
use arrow::datatypes::{DataType, Field, Schema};
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::logical_expr::{WindowFrameBound, WindowFrameUnits};
use datafusion::physical_expr::expressions::Literal;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::window::WindowExpr;
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::InputOrderMode;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowUDFExpr};
use futures::{FutureExt, StreamExt, TryStreamExt, stream};
use lake_engine_base::large_values::{MAX_BATCH_BYTES, logical_bytes};
use lake_engine_base::volatile::{window_aggregate, window_function};

use super::buffer::Partition;
use super::cursors::{Arrays, Peers};
use super::execute_bounded;
use super::frames::{FrameAggregate, FrameStart, FrameValue};
use crate::spill_files::{holding, value_bytes};
use crate::spilling::{Batches, Plan, offload, slices};
use crate::yielding::TimeSlice;

pub(super) struct Call {
    pub(super) expression: Arc<dyn WindowExpr>,
    strategy: Strategy,
}

enum Strategy {
    /// It does not need the end of the partition, so this node of DataFusion streams it.
    Bounded(Plan),
    Passes(Function),
    InMemory,
}

/// What is computed by reading the partition a few times.
#[derive(Clone, Copy)]
enum Function {
    Ntile(usize),
    PercentRank,
    CumeDist,
    Aggregate(FrameStart),
    Value { start: FrameStart, nth: isize, ignores_nulls: bool },
}

impl Call {
    pub(super) fn new(expression: &Arc<dyn WindowExpr>, input: &Plan) -> Result<Self> {
        let strategy = match Function::from_call(expression.as_ref()) {
            Some(function) => Strategy::Passes(function),
            None if expression.uses_bounded_memory() && !needs_later_peers(expression.as_ref()) => {
                let (calls, input) = (vec![Arc::clone(expression)], Arc::clone(input));
                Strategy::Bounded(Arc::new(BoundedWindowAggExec::try_new(calls, input, InputOrderMode::Sorted, false)?))
            }
            None => Strategy::InMemory,
        };
        Ok(Self { expression: Arc::clone(expression), strategy })
    }

    /// One for each row.
    pub(super) fn results(&self, partition: &Arc<Partition>) -> Result<Arrays> {
        let (call, partition) = (Arc::clone(&self.expression), Arc::clone(partition));
        Ok(match &self.strategy {
            Strategy::Bounded(window) => {
                last_column(execute_bounded(window, partition.read(), partition.resources.clone())?)
            }
            Strategy::Passes(function) => stream::once(function.start(call, partition).boxed()).try_flatten().boxed(),
            Strategy::InMemory => stream::once(in_memory(call, partition).boxed()).try_flatten().boxed(),
        })
    }
}

impl Function {
    fn from_call(call: &dyn WindowExpr) -> Option<Self> {
        // Each pass evaluates the arguments again.
        let start = FrameStart::from_call(call).filter(|_| !call.expressions().iter().any(is_volatile));
        if window_aggregate(call).is_some() {
            return start.filter(|_| !has_filter(call)).map(Self::Aggregate);
        }
        let function = window_function(call)?;
        // Only our own names for these functions say whether they ignore NULL, and they are never reversed.
        let name = function.fun().name();
        let nth = match name.trim_end_matches("_ignoring_nulls") {
            "ntile" => return usize::try_from(constant(function, 0)?).ok().map(Self::Ntile),
            "percent_rank" => return Some(Self::PercentRank),
            "cume_dist" => return Some(Self::CumeDist),
            "lake_first_value" => 1,
            "lake_last_value" => -1,
            "lake_nth_value" => constant(function, 1)?,
            _ => return None,
        };
        Some(Self::Value { start: start?, nth, ignores_nulls: name.ends_with("_ignoring_nulls") })
    }

    async fn start(self, call: Arc<dyn WindowExpr>, partition: Arc<Partition>) -> Result<Arrays> {
        let state = match self {
            Self::Ntile(tiles) => State::Ntile { tiles, tile: 0 },
            Self::PercentRank => State::PercentRank,
            Self::CumeDist => State::CumeDist,
            Self::Aggregate(start) => State::Aggregate(start, FrameAggregate::new(&call, &partition).await?),
            Self::Value { start, nth, ignores_nulls } => {
                State::Value(start, FrameValue::new(&call, &partition, nth, ignores_nulls).await?)
            }
        };
        let peers = Peers::new(&partition, call.order_by());
        let evaluator =
            Evaluator { state, peers, partition, row: 0, value: ScalarValue::Null, value_bytes: 0, run_end: 0 };
        Ok(stream::try_unfold(Box::new(evaluator), Evaluator::next_array).boxed())
    }
}

enum State {
    Ntile { tiles: usize, tile: usize },
    PercentRank,
    CumeDist,
    Aggregate(FrameStart, FrameAggregate),
    Value(FrameStart, FrameValue),
}

/// Computes one value for each run of rows that share it.
struct Evaluator {
    state: State,
    peers: Peers,
    partition: Arc<Partition>,
    /// The next row to get a result. All rows up to `run_end` get `value`.
    row: usize,
    value: ScalarValue,
    value_bytes: usize,
    run_end: usize,
}

impl Evaluator {
    async fn next_array(mut self: Box<Self>) -> Result<Option<(ArrayRef, Box<Self>)>> {
        let end = self.partition.rows.min(self.row + self.partition.resources.batch_rows());
        let (mut values, mut indices, mut bytes, mut time_slice) = (Vec::new(), Vec::new(), 0, TimeSlice::start());
        while self.row < end && bytes < MAX_BATCH_BYTES {
            if self.row == self.run_end {
                (self.value, self.run_end) = self.next_run().await?;
                self.value_bytes = scalar_bytes(&self.value)?.max(1);
                time_slice.checkpoint().await?;
            }
            let rows = (self.run_end.min(end) - self.row).min((MAX_BATCH_BYTES - bytes).div_ceil(self.value_bytes));
            indices.extend(iter::repeat_n(values.len() as u64, rows));
            values.push(self.value.clone());
            bytes += rows * self.value_bytes;
            self.row += rows;
        }
        if values.is_empty() {
            return Ok(None);
        }
        let results = take(&ScalarValue::iter_to_array(values)?, &UInt64Array::from(indices), None)?;
        Ok(Some((results, self)))
    }

    /// The value of the next row, and the end of the rows that share it.
    async fn next_run(&mut self) -> Result<(ScalarValue, usize)> {
        let rows = self.partition.rows;
        Ok(match &mut self.state {
            State::Ntile { tiles, tile } => {
                *tile += 1;
                (ScalarValue::from(*tile as u64), self.row + rows / *tiles + usize::from(*tile <= rows % *tiles))
            }
            State::PercentRank => {
                let peers = self.peers.next_group().await?;
                (ScalarValue::from(peers.start as f64 / (rows - 1).max(1) as f64), peers.end)
            }
            State::CumeDist => {
                let peers = self.peers.next_group().await?;
                (ScalarValue::from(peers.end as f64 / rows as f64), peers.end)
            }
            State::Aggregate(start, aggregate) => {
                let (first, run_end) = start.locate(self.row, rows, &mut self.peers).await?;
                (aggregate.evaluate(first).await?, run_end)
            }
            State::Value(start, value) => {
                let (first, run_end) = start.locate(self.row, rows, &mut self.peers).await?;
                (value.evaluate(first).await?, run_end)
            }
        })
    }
}

/// DataFusion computes the call at once, from the columns that it reads. They must fit.
async fn in_memory(call: Arc<dyn WindowExpr>, partition: Arc<Partition>) -> Result<Arrays> {
    let (resources, mut rows, mut batches) = (&partition.resources, partition.read(), Vec::new());
    let (memory, schema) = (resources.unspillable(), Arc::new(narrow_schema(call.as_ref(), &partition.schema)));
    let read: Vec<usize> = (0..schema.fields().len()).filter(|at| !schema.field(*at).data_type().is_null()).collect();
    while let Some(batch) = rows.try_next().await? {
        let mut columns = batch.columns().to_vec();
        for (column, field) in columns.iter_mut().zip(schema.fields()) {
            if field.data_type().is_null() {
                *column = Arc::new(NullArray::new(batch.num_rows()));
            }
        }
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        let batch = RecordBatch::try_new_with_options(Arc::clone(&schema), columns, &options)?;
        resources.require(
            &memory,
            memory.size() + 2 * value_bytes(&batch.project(&read)?) + batch.num_rows() * size_of::<ScalarValue>(),
        )?;
        // The columns of a batch from a file share one allocation.
        batches.push(copy(&batch)?);
    }
    let results = offload(move || call.evaluate(&concat_batches(&schema, &batches)?)).await?;
    let results = RecordBatch::try_from_iter([("result", results)])?;
    memory.resize(value_bytes(&results));
    let results = stream::iter(slices(results, resources.batch_rows(), MAX_BATCH_BYTES).map(Ok));
    Ok(last_column(holding(results.boxed(), memory)))
}

/// The columns that the call does not read have the type NULL, so the others keep their places.
fn narrow_schema(call: &dyn WindowExpr, schema: &Schema) -> Schema {
    if has_filter(call) {
        return schema.clone();
    }
    let expressions = call.all_expressions();
    let columns = expressions.args.iter().chain(&expressions.order_by_exprs).flat_map(collect_columns);
    let read: Vec<usize> = columns.map(|column| column.index()).collect();
    let fields = schema.fields().iter().enumerate().map(|(at, field)| {
        if read.contains(&at) { field.as_ref().clone() } else { Field::new(field.name(), DataType::Null, true) }
    });
    Schema::new(fields.collect::<Vec<Field>>())
}

fn copy(batch: &RecordBatch) -> Result<RecordBatch> {
    if batch.num_columns() == 0 {
        return Ok(batch.clone());
    }
    Ok(take_record_batch(batch, &UInt64Array::from_iter_values(0..batch.num_rows() as u64))?)
}

/// DataFusion shows the `FILTER` of an aggregate nowhere else. Should the text change, calls are only computed in memory.
pub(super) fn has_filter(call: &dyn WindowExpr) -> bool {
    window_aggregate(call).is_some() && !format!("{call:?}").ends_with("filter: None }")
}

/// A `RANGE` frame that ends `n PRECEDING` has all rows with a NULL key when the current row is one. DataFusion's streaming operator
/// takes it for ended at the last row that it has read.
pub(super) fn needs_later_peers(call: &dyn WindowExpr) -> bool {
    let frame = call.get_window_frame();
    frame.units == WindowFrameUnits::Range && matches!(frame.end_bound, WindowFrameBound::Preceding(_))
}

/// An integer argument other than zero.
pub(super) fn constant(function: &WindowUDFExpr, at: usize) -> Option<isize> {
    let value = function.args().get(at)?.downcast_ref::<Literal>()?.value().cast_to(&DataType::Int64).ok()?;
    isize::try_from(i64::try_from(value).ok()?).ok().filter(|value| *value != 0)
}

fn scalar_bytes(value: &ScalarValue) -> Result<usize> {
    Ok(if value.data_type().is_nested() { logical_bytes(value.to_array()?.as_ref(), 0..1) } else { value.size() })
}

fn last_column(rows: Batches) -> Arrays {
    let column = |batch: Result<RecordBatch>| -> Result<ArrayRef> {
        batch?.columns().last().cloned().ok_or_else(|| internal_datafusion_err!("a window has no result"))
    };
    rows.map(column).boxed()
}
