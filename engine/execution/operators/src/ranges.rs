//! Range partitioning for a sort that many tasks share: sample the keys, choose bounds, route each row. Pure.
//!
//! Each step is a stage. The bounds are thus a map output, and the rules for lost and adopted outputs hold for them.
//!
//! Trap: Ballista's shuffle writer partitions only by hashes. So a row is routed with a further column, whose hash leads to the
//! partition of its range.

mod sample;

use std::fmt;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, BinaryArray, RecordBatch, UInt64Array};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use datafusion::common::internal_err;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::{PhysicalExprRef, PhysicalSortExpr};
use datafusion::physical_plan::common::collect;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{DisplayAs, DisplayFormatType, ExecutionPlan, PlanProperties, apply_expression_roots};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::wire_node::{Expressions, WireNode, properties};
use prost::Message;

use self::sample::{Sample, comparable, key_columns, prefix};
use crate::partitioner::routes;
use crate::wire_keys::{self, WireKey};

/// The last column of routed rows.
pub const ROUTE_COLUMN: &str = "__lake_range";

type Plan = Arc<dyn ExecutionPlan>;

/// What a [`RangeExec`] does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RangeStep {
    /// From rows to a sample of their keys.
    Sample,
    /// From all samples to the bounds of at most `ranges` ranges, of about `min_rows` or more each.
    Bounds { ranges: u32, min_rows: u64 },
    /// From the bounds and rows, in this order, to the rows with [`ROUTE_COLUMN`] for a shuffle into `ranges` partitions.
    Route { ranges: u32 },
}

/// One step of range partitioning. The same rows in any order give the same result.
#[derive(Debug)]
pub struct RangeExec {
    step: RangeStep,
    /// Over the last input.
    keys: Vec<PhysicalSortExpr>,
    inputs: Vec<Plan>,
    properties: Arc<PlanProperties>,
}

impl RangeExec {
    /// # Errors
    /// `internal` for other inputs than the step takes.
    pub fn try_new(step: RangeStep, keys: Vec<PhysicalSortExpr>, inputs: Vec<Plan>) -> Result<Self> {
        let properties = match (step, inputs.as_slice()) {
            (RangeStep::Sample, [rows]) => properties(Sample::schema(), rows),
            (RangeStep::Bounds { .. }, [samples]) => {
                properties(Arc::new(Schema::new(vec![Field::new("bound", DataType::Binary, false)])), samples)
            }
            (RangeStep::Route { .. }, [_, rows]) => {
                let schema = rows.schema();
                let mut fields = schema.fields().to_vec();
                fields.push(Arc::new(Field::new(ROUTE_COLUMN, DataType::UInt64, false)));
                properties(Arc::new(Schema::new_with_metadata(fields, schema.metadata().clone())), rows)
            }
            _ => return internal_err!("{step:?} of ranges has {} inputs", inputs.len()),
        };
        Ok(Self { step, keys, inputs, properties: Arc::new(properties) })
    }
}

impl DisplayAs for RangeExec {
    fn fmt_as(&self, _: DisplayFormatType, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let keys: Vec<String> = self.keys.iter().map(ToString::to_string).collect();
        write!(f, "{}: {:?}, keys=[{}]", self.name(), self.step, keys.join(", "))
    }
}

impl ExecutionPlan for RangeExec {
    fn name(&self) -> &'static str {
        match self.step {
            RangeStep::Sample => "RangeSampleExec",
            RangeStep::Bounds { .. } => "RangeBoundsExec",
            RangeStep::Route { .. } => "RangeRouteExec",
        }
    }

    fn properties(&self) -> &Arc<PlanProperties> {
        &self.properties
    }

    fn children(&self) -> Vec<&Plan> {
        self.inputs.iter().collect()
    }

    fn apply_expressions(
        &self,
        visit: &mut dyn FnMut(&PhysicalExprRef) -> Result<TreeNodeRecursion>,
    ) -> Result<TreeNodeRecursion> {
        apply_expression_roots(self.keys.iter().map(|key| &key.expr), visit)
    }

    fn with_new_children(self: Arc<Self>, children: Vec<Plan>) -> Result<Plan> {
        Ok(Arc::new(Self::try_new(self.step, self.keys.clone(), children)?))
    }

    fn execute(&self, partition: usize, context: Arc<TaskContext>) -> Result<SendableRecordBatchStream> {
        let (keys, schema) = (self.keys.clone(), self.schema());
        let batches = match (self.step, self.inputs.as_slice()) {
            (RangeStep::Sample, [rows]) => stream::once(take_sample(rows.execute(partition, context)?, keys)).boxed(),
            (RangeStep::Bounds { ranges, min_rows }, [samples]) => {
                stream::once(choose_bounds(samples.execute(partition, context)?, ranges, min_rows, schema)).boxed()
            }
            (RangeStep::Route { ranges }, [bounds, rows]) => {
                let (bounds, rows) = (bounds.execute(0, Arc::clone(&context))?, rows.execute(partition, context)?);
                stream::once(route(bounds, rows, keys, ranges, schema)).try_flatten().boxed()
            }
            _ => return internal_err!("a step of ranges has lost an input"),
        };
        Ok(Box::pin(RecordBatchStreamAdapter::new(self.schema(), batches)))
    }
}

async fn take_sample(mut rows: SendableRecordBatchStream, keys: Vec<PhysicalSortExpr>) -> Result<RecordBatch> {
    let mut sample = Sample::new(1);
    while let Some(batch) = rows.try_next().await? {
        sample.add_rows(&batch, &keys)?;
    }
    sample.to_batch()
}

async fn choose_bounds(
    mut samples: SendableRecordBatchStream,
    ranges: u32,
    min_rows: u64,
    schema: SchemaRef,
) -> Result<RecordBatch> {
    let mut sample = Sample::new(ranges as usize);
    while let Some(batch) = samples.try_next().await? {
        sample.merge(&batch);
    }
    let bounds: ArrayRef = Arc::new(BinaryArray::from_iter_values(sample.bounds(ranges, min_rows)));
    Ok(RecordBatch::try_new(schema, vec![bounds])?)
}

async fn route(
    bounds: SendableRecordBatchStream,
    rows: SendableRecordBatchStream,
    keys: Vec<PhysicalSortExpr>,
    ranges: u32,
    schema: SchemaRef,
) -> Result<BoxStream<'static, Result<RecordBatch>>> {
    let batches = collect(bounds).await?;
    let mut bounds: Vec<Vec<u8>> = Vec::new();
    for batch in &batches {
        bounds.extend(batch.column(0).as_binary::<i32>().iter().flatten().map(<[u8]>::to_vec));
    }
    bounds.sort_unstable();
    let routes = routes(ranges as usize)?;
    let routed = rows.map(move |batch| -> Result<RecordBatch> {
        let batch = batch?;
        let mut column: Vec<u64> = Vec::with_capacity(batch.num_rows());
        for key in comparable(&key_columns(&batch, &keys)?, &keys)?.iter() {
            let range = bounds.partition_point(|bound| bound.as_slice() <= prefix(key.data()));
            let Some(route) = routes.get(range) else { return internal_err!("there are more bounds than ranges") };
            column.push(*route);
        }
        let mut columns = batch.columns().to_vec();
        columns.push(Arc::new(UInt64Array::from(column)));
        Ok(RecordBatch::try_new(Arc::clone(&schema), columns)?)
    });
    Ok(routed.boxed())
}

#[derive(Clone, PartialEq, Message)]
struct WireRange {
    #[prost(uint32, optional, tag = "1")]
    ranges: Option<u32>,
    #[prost(uint64, optional, tag = "2")]
    min_rows: Option<u64>,
    #[prost(message, repeated, tag = "3")]
    keys: Vec<WireKey>,
}

impl WireNode for RangeExec {
    const KIND: u8 = 20;

    fn to_bytes(&self, expressions: &Expressions<'_>) -> Result<Vec<u8>> {
        let (ranges, min_rows) = match self.step {
            RangeStep::Sample => (None, None),
            RangeStep::Bounds { ranges, min_rows } => (Some(ranges), Some(min_rows)),
            RangeStep::Route { ranges } => (Some(ranges), None),
        };
        let keys = wire_keys::encode(&self.keys, expressions)?;
        Ok(WireRange { ranges, min_rows, keys }.encode_to_vec())
    }

    fn from_bytes(bytes: &[u8], inputs: &[Plan], expressions: &Expressions<'_>) -> Result<Self> {
        let (Ok(wire), Some(rows)) = (WireRange::decode(bytes), inputs.last()) else {
            return internal_err!("a step of ranges does not decode");
        };
        let step = match (wire.ranges, wire.min_rows) {
            (None, _) => RangeStep::Sample,
            (Some(ranges), Some(min_rows)) => RangeStep::Bounds { ranges, min_rows },
            (Some(ranges), None) => RangeStep::Route { ranges },
        };
        Self::try_new(step, wire_keys::decode(&wire.keys, &rows.schema(), expressions)?, inputs.to_vec())
    }
}
