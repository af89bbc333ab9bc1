//! The block nested-loop join: each block of left rows meets all right rows. It needs no keys, and any amount of memory will do. Edge.
//!
//! The answer for a left row is known after its block. That for a right row is known after all blocks, so a bit notes its matches.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, AsArray, BooleanArray, BooleanBufferBuilder, RecordBatch, RecordBatchOptions, UInt64Array, new_null_array,
};
use arrow::buffer::BooleanBuffer;
use arrow::compute::{filter_record_batch, not};
use arrow::datatypes::{ArrowNativeType, DataType, Field, Schema, SchemaRef, UInt64Type};
use datafusion::common::{JoinType, internal_err};
use datafusion::error::Result;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::physical_plan::joins::utils::build_join_schema;
use futures::{FutureExt, StreamExt, TryStreamExt, future, stream};

use super::Batches;
use super::spilled::GraceJoin;
use super::table::Block;
use crate::spill_files::{SpilledRows, with_schema};

pub(super) const ROW_NUMBER: &str = "row_number";

/// All columns of the join. The left side is `first` and then `rest`.
pub(super) fn join(grace: GraceJoin, first: Block, rest: SendableRecordBatchStream, right: SpilledRows) -> Batches {
    let schema = Arc::new(build_join_schema(&grace.join.left.schema(), &right.schema(), &grace.join.kind).0);
    let marks = matching_kind(grace.join.kind).map(|kind| {
        let mut bits = BooleanBufferBuilder::new(right.rows);
        bits.append_n(right.rows, false);
        (kind, bits)
    });
    let current = stream::empty().boxed();
    let start = BlockJoin { grace, schema, first: Some(first), rest: Some(rest), right, current, marks };
    let rows = stream::try_unfold(start, |join| join.advance().boxed());
    rows.try_filter(|batch| future::ready(batch.num_rows() > 0)).boxed()
}

/// For a join that marks right rows: the join of a block that gives only those with a match.
fn matching_kind(kind: JoinType) -> Option<JoinType> {
    match kind {
        JoinType::Right => Some(JoinType::Inner),
        JoinType::Full => Some(JoinType::Left),
        JoinType::RightSemi | JoinType::RightAnti | JoinType::RightMark => Some(JoinType::RightSemi),
        JoinType::Inner | JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti | JoinType::LeftMark => None,
    }
}

struct BlockJoin {
    grace: GraceJoin,
    schema: SchemaRef,
    first: Option<Block>,
    /// None after the last block.
    rest: Option<SendableRecordBatchStream>,
    right: SpilledRows,
    current: Batches,
    /// The [`matching_kind`], and a bit for each right row. None also after the last block.
    marks: Option<(JoinType, BooleanBufferBuilder)>,
}

impl BlockJoin {
    async fn advance(mut self) -> Result<Option<(RecordBatch, Self)>> {
        loop {
            if let Some(batch) = self.current.try_next().await? {
                return Ok(Some((self.mark(batch)?, self)));
            }
            if let Some(block) = self.next_block().await? {
                let (kind, right) = match &self.marks {
                    Some((kind, _)) => (*kind, numbered(self.right.read())),
                    None => (self.grace.join.kind, self.right.read()),
                };
                self.current = self.grace.join_block(kind, block, right).await?;
            } else if let Some((_, mut bits)) = self.marks.take() {
                self.current = self.right_rows(bits.finish());
            } else {
                return Ok(None);
            }
        }
    }

    async fn next_block(&mut self) -> Result<Option<Block>> {
        let Some(rest) = &mut self.rest else { return Ok(None) };
        let block = match self.first.take() {
            Some(first) => first,
            None => Block::read(&self.grace.join, rest, &self.grace.context).await?,
        };
        if block.is_last {
            self.rest = None;
        }
        Ok((block.rows > 0).then_some(block))
    }

    /// Notes the right rows in a batch of a block, and returns what of it belongs to the answer.
    fn mark(&mut self, batch: RecordBatch) -> Result<RecordBatch> {
        let Some((kind, bits)) = &mut self.marks else { return Ok(batch) };
        let Some((numbers, columns)) = batch.columns().split_last() else {
            return internal_err!("joined rows have no numbers");
        };
        for number in numbers.as_primitive::<UInt64Type>().iter().flatten() {
            bits.set_bit(number.as_usize(), true);
        }
        if *kind == JoinType::RightSemi {
            return Ok(RecordBatch::new_empty(Arc::clone(&self.schema)));
        }
        assemble(&self.schema, columns.to_vec(), batch.num_rows())
    }

    /// The rows that follow the last block.
    fn right_rows(&self, bits: BooleanBuffer) -> Batches {
        let (kind, schema, mut start) = (self.grace.join.kind, Arc::clone(&self.schema), 0);
        let answer = move |batch: Result<RecordBatch>| -> Result<RecordBatch> {
            let batch = batch?;
            let has_match = BooleanArray::new(bits.slice(start, batch.num_rows()), None);
            start += batch.num_rows();
            if kind == JoinType::RightMark {
                return with_column(&schema, &batch, Arc::new(has_match));
            }
            let is_kept = if kind == JoinType::RightSemi { has_match } else { not(&has_match)? };
            let kept = filter_record_batch(&batch, &is_kept)?;
            let left = schema.fields().iter().take(schema.fields().len() - kept.num_columns());
            let nulls = left.map(|field| new_null_array(field.data_type(), kept.num_rows()));
            assemble(&schema, nulls.chain(kept.columns().iter().cloned()).collect(), kept.num_rows())
        };
        self.right.read().map(answer).boxed()
    }
}

/// The rows with a last column that counts them from 0.
pub(super) fn numbered(rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
    let schema = with_row_number(&rows.schema());
    let (output, mut end) = (Arc::clone(&schema), 0_u64);
    let number = move |batch: Result<RecordBatch>| -> Result<RecordBatch> {
        let (batch, start) = (batch?, end);
        end += batch.num_rows() as u64;
        with_column(&output, &batch, Arc::new(UInt64Array::from_iter_values(start..end)))
    };
    with_schema(schema, rows.map(number))
}

pub(super) fn with_row_number(schema: &Schema) -> SchemaRef {
    let mut fields = schema.fields().to_vec();
    fields.push(Arc::new(Field::new(ROW_NUMBER, DataType::UInt64, false)));
    Arc::new(Schema::new(fields))
}

fn with_column(schema: &SchemaRef, batch: &RecordBatch, last: ArrayRef) -> Result<RecordBatch> {
    assemble(schema, batch.columns().iter().cloned().chain([last]).collect(), batch.num_rows())
}

/// A batch that may have no columns.
pub(super) fn assemble(schema: &SchemaRef, columns: Vec<ArrayRef>, rows: usize) -> Result<RecordBatch> {
    let options = RecordBatchOptions::new().with_row_count(Some(rows));
    Ok(RecordBatch::try_new_with_options(Arc::clone(schema), columns, &options)?)
}
