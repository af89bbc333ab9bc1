//! The batches of a row group that comes as blocks, from a file or from the cache. Pure.

use std::mem;
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, RecordBatch};
use arrow::buffer::BooleanBuffer;
use arrow::compute::concat;
use arrow::datatypes::{Fields, Schema, SchemaRef};
use datafusion::common::utils::transpose;
use datafusion::common::{ScalarValue, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::utils::{collect_columns, split_conjunction};
use datafusion::physical_plan::coop::make_cooperative;
use datafusion::physical_plan::metrics::Count;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt, future};
use lake_engine_base::key_filter::KeyFilter;
use lake_engine_parquet::selection::{BlockSource, RowCondition, RowSelector};

use super::conditions::{ExactFilter, cannot_fail, row_conditions};
use super::layout::Layout;

/// What the row groups of one task have in common.
pub(super) struct BlockScan {
    /// The columns that are read of files, as indices into the layout's `file`.
    pub(super) read: Vec<usize>,
    /// The same as a schema.
    pub(super) columns: SchemaRef,
    /// Of the rows that it gives.
    schema: SchemaRef,
    origins: Vec<Origin>,
    /// The places among `columns` of those that become arrays.
    gathered: Vec<usize>,
    conditions: Arc<[RowCondition]>,
    /// Rows of a block, and at most those of a batch.
    block_rows: usize,
    dropped: Vec<Count>,
}

/// Where a column of the output comes from.
enum Origin {
    Blocks,
    Partition(usize),
    /// Nothing reads it.
    Placeholder,
}

/// What takes rows away.
#[derive(Default)]
pub(super) struct Filters<'a> {
    pub(super) exact: Option<&'a ExactFilter>,
    /// Without an exact filter, its parts that cannot fail are applied. A node above tests the rows again.
    pub(super) inexact: Option<&'a PhysicalExprRef>,
    pub(super) keys: &'a [KeyFilter],
    /// Each counts the rows that these drop.
    pub(super) dropped: Vec<Count>,
}

impl BlockScan {
    /// For a layout that [has blocks](Layout::has_blocks).
    pub(super) fn new(layout: &Layout, filters: Filters<'_>, block_rows: usize) -> Result<Arc<Self>> {
        let output = filters.exact.and_then(|exact| exact.output.as_deref());
        let (mut read, mut origins, mut gathered, mut by_keys) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (position, index) in layout.projection.iter().enumerate() {
            if let Some(partition) = index.checked_sub(layout.file.fields().len()) {
                origins.push(Origin::Partition(partition));
                continue;
            }
            let is_struct = layout.stored_field(position).is_some_and(|field| field.data_type().is_nested());
            if is_struct || output.is_none_or(|output| output.contains(&position)) {
                origins.push(Origin::Blocks);
                gathered.push(read.len());
            } else {
                origins.push(Origin::Placeholder);
            }
            for filter in filters.keys.iter().filter(|filter| filter.column == position) {
                by_keys.push(RowCondition::from_keys(read.len(), filter.keys.clone()));
            }
            read.push(*index);
        }
        let (source, columns) = (layout.source_schema(), Arc::new(layout.read_schema().project(&read)?));
        let predicate = filters.exact.map(|exact| &exact.predicate).or(filters.inexact);
        let mut parts = predicate.map(split_conjunction).unwrap_or_default();
        if filters.exact.is_none() {
            parts.retain(|part| cannot_fail(part, &source));
            // One of them may guard a part that can fail, so it is all or none.
            if !parts.iter().all(|part| is_over(part, &columns)) {
                parts.clear();
            }
        }
        let [cheap, costly] = row_conditions(parts, &columns)?;
        let conditions = cheap.into_iter().chain(by_keys).chain(costly).collect();
        let fields: Fields = layout.read_schema().fields().iter().chain(&layout.partitions).cloned().collect();
        let schema = Arc::new(Schema::new(fields).project(&layout.projection)?);
        let (block_rows, dropped) = (block_rows.max(1), filters.dropped);
        Ok(Arc::new(Self { read, columns, schema, origins, gathered, conditions, block_rows, dropped }))
    }

    /// The rows that stay of a row group with so many `rows`. `live` has a bit for each that is to be looked at.
    pub(super) fn batches(
        self: Arc<Self>,
        source: Box<dyn BlockSource>,
        rows: usize,
        live: Option<BooleanBuffer>,
        partition_values: Vec<ScalarValue>,
    ) -> BoxStream<'static, Result<RecordBatch>> {
        let (schema, empty) = (self.schema.clone(), RecordBatch::new_empty(self.schema.clone()));
        let mut group = RowGroup {
            selector: RowSelector::new(source, self.conditions.clone(), live),
            unread: 0..rows,
            partition_values,
            constants: vec![None; self.origins.len()],
            pending: Vec::new(),
            pending_rows: 0,
            scan: self,
        };
        // Each step gives a batch, even an empty one, so a condition that drops all rows does not keep the thread.
        let steps = std::iter::from_fn(move || {
            let has_rows = !group.unread.is_empty() || group.pending_rows > 0;
            has_rows.then(|| Ok(group.step()?.unwrap_or_else(|| empty.clone())))
        });
        let steps = make_cooperative(Box::pin(RecordBatchStreamAdapter::new(schema, stream::iter(steps))));
        steps.try_filter(|batch| future::ready(batch.num_rows() > 0)).boxed()
    }
}

/// Whether the expression reads only these columns, and no struct among them.
pub(super) fn is_over(expression: &PhysicalExprRef, columns: &SchemaRef) -> bool {
    let is_flat = |name: &str| columns.fields().find(name).is_some_and(|(_, field)| !field.data_type().is_nested());
    collect_columns(expression).iter().all(|column| is_flat(column.name()))
}

struct RowGroup {
    scan: Arc<BlockScan>,
    selector: RowSelector,
    unread: Range<usize>,
    partition_values: Vec<ScalarValue>,
    /// For each column of the output that has one value, the longest array of it so far.
    constants: Vec<Option<ArrayRef>>,
    /// The arrays of blocks that have left few rows.
    pending: Vec<Vec<ArrayRef>>,
    pending_rows: usize,
}

impl RowGroup {
    /// Reads at most one block. Rows wait until they are half a batch.
    fn step(&mut self) -> Result<Option<RecordBatch>> {
        let size = self.scan.block_rows;
        if self.unread.is_empty() || self.pending_rows * 2 > size {
            return self.flush().map(Some);
        }
        let rows = self.unread.start..self.unread.end.min(self.unread.start.saturating_add(size));
        self.unread.start = rows.end;
        let selected = self.selector.select(rows, &self.scan.gathered)?;
        if self.unread.is_empty() {
            self.selector.finish()?;
        }
        self.scan.dropped.iter().for_each(|count| count.add(selected.dropped));
        if selected.count == 0 {
            return Ok(None);
        }
        let earlier = (self.pending_rows + selected.count > size).then(|| self.flush()).transpose()?;
        self.pending.push(selected.arrays);
        self.pending_rows += selected.count;
        Ok(earlier)
    }

    fn flush(&mut self) -> Result<RecordBatch> {
        let lacking = || internal_datafusion_err!("a row group lacks a column");
        let (rows, mut parts) =
            (mem::take(&mut self.pending_rows), transpose(mem::take(&mut self.pending)).into_iter());
        let mut columns = Vec::with_capacity(self.constants.len());
        for ((origin, field), constant) in
            self.scan.origins.iter().zip(self.scan.schema.fields()).zip(&mut self.constants)
        {
            columns.push(match origin {
                Origin::Blocks => {
                    let arrays = parts.next().ok_or_else(lacking)?;
                    concat(&arrays.iter().map(AsRef::as_ref).collect::<Vec<&dyn Array>>())?
                }
                Origin::Partition(at) => repeat(self.partition_values.get(*at).ok_or_else(lacking)?, rows, constant)?,
                Origin::Placeholder => repeat(&ScalarValue::new_default(field.data_type())?, rows, constant)?,
            });
        }
        Ok(RecordBatch::try_new(self.scan.schema.clone(), columns)?)
    }
}

fn repeat(value: &ScalarValue, rows: usize, longest: &mut Option<ArrayRef>) -> Result<ArrayRef> {
    match longest {
        Some(array) if array.len() >= rows => Ok(array.slice(0, rows)),
        _ => Ok(longest.insert(value.to_array_of_size(rows)?).clone()),
    }
}
