//! Leads the views that no call reads around DataFusion's streaming window. Pure.
//!
//! That operator appends each batch to the rest of the earlier ones, and views keep all buffers of both. So it gets empty strings
//! in their place. It gives its rows in the order in which they came.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use arrow::array::{ArrayRef, BinaryViewArray, RecordBatch, StringViewArray};
use arrow::compute::concat_batches;
use arrow::datatypes::{DataType, Schema};
use datafusion::common::internal_err;
use datafusion::error::Result;
use datafusion::physical_expr::utils::collect_columns;
use datafusion::physical_expr::window::WindowExpr;
use lake_kernels::views::compact;

use super::calls::has_filter;

pub(super) struct Bypass {
    columns: Vec<usize>,
    /// These columns of the rows that are in the operator.
    waiting: VecDeque<RecordBatch>,
}

impl Bypass {
    /// The columns of a `FILTER` are not among the expressions of a call, so with one, any column may be read.
    pub(super) fn new(calls: &[Arc<dyn WindowExpr>], input: &Schema) -> Self {
        let mut read = BTreeSet::new();
        for all in calls.iter().map(|call| call.all_expressions()) {
            let expressions = all.args.iter().chain(&all.partition_by_exprs).chain(&all.order_by_exprs);
            read.extend(expressions.flat_map(collect_columns).map(|column| column.index()));
        }
        let has_filters = calls.iter().any(|call| has_filter(call.as_ref()));
        let is_view = |at: &usize| matches!(input.field(*at).data_type(), DataType::Utf8View | DataType::BinaryView);
        let columns =
            (0..input.fields().len()).filter(|at| !has_filters && is_view(at) && !read.contains(at)).collect();
        Self { columns, waiting: VecDeque::new() }
    }

    /// The batch for the operator.
    pub(super) fn detach(&mut self, batch: RecordBatch) -> Result<RecordBatch> {
        if self.columns.is_empty() || batch.num_rows() == 0 {
            return Ok(batch);
        }
        let views = compact(&batch.project(&self.columns)?)?;
        let empty = BinaryViewArray::from_iter_values(vec![b""; batch.num_rows()]);
        let empty: [ArrayRef; 2] =
            [Arc::new(StringViewArray::from_iter_values(vec![""; batch.num_rows()])), Arc::new(empty)];
        let placeholder =
            |column: &ArrayRef| Arc::clone(&empty[usize::from(*column.data_type() == DataType::BinaryView)]);
        let detached = self.replaced(&batch, views.columns().iter().map(placeholder));
        self.waiting.push_back(views);
        detached
    }

    /// A batch of the operator with its own strings.
    pub(super) fn attach(&mut self, batch: RecordBatch) -> Result<RecordBatch> {
        let (mut parts, mut missing) = (Vec::new(), if self.columns.is_empty() { 0 } else { batch.num_rows() });
        while missing > 0 {
            let Some(next) = self.waiting.pop_front() else {
                return internal_err!("a window gave more rows than it got");
            };
            let rows = missing.min(next.num_rows());
            if rows < next.num_rows() {
                self.waiting.push_front(next.slice(rows, next.num_rows() - rows));
            }
            parts.push(next.slice(0, rows));
            missing -= rows;
        }
        let Some(first) = parts.first() else { return Ok(batch) };
        self.replaced(&batch, concat_batches(first.schema_ref(), &parts)?.columns().iter().cloned())
    }

    fn replaced(&self, batch: &RecordBatch, values: impl Iterator<Item = ArrayRef>) -> Result<RecordBatch> {
        let mut columns = batch.columns().to_vec();
        self.columns.iter().zip(values).for_each(|(at, values)| columns[*at] = values);
        Ok(RecordBatch::try_new(batch.schema(), columns)?)
    }
}
