//! The rows of one side of a join, divided into files by their keys. Edge.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, RecordBatch, UInt32Array};
use arrow::buffer::NullBuffer;
use arrow::compute::take_record_batch;
use datafusion::common::NullEquality;
use datafusion::common::hash_utils::{RandomState, create_hashes};
use datafusion::error::Result;
use datafusion::execution::{SendableRecordBatchStream, SpillFile};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::{EmptyRecordBatchStream, SpillManager};
use futures::TryStreamExt;

/// Files of one side. All of them are open at once, and each gets a part of every batch.
const BUCKETS: usize = 16;

/// How rows find their file. Equal keys of both sides find the same one.
pub(super) struct Division {
    pub(super) keys: Vec<PhysicalExprRef>,
    pub(super) nulls: NullEquality,
    /// How often the rows were divided before. Each time needs another hash, and shuffles have used one, too.
    pub(super) depth: u64,
}

/// A file, which is removed when it has been read or is dropped.
pub(super) struct Bucket {
    files: SpillManager,
    /// None without rows.
    file: Option<Arc<dyn SpillFile>>,
}

impl Bucket {
    pub(super) fn rows(self) -> Result<SendableRecordBatchStream> {
        match self.file {
            Some(file) => self.files.read_spill_as_stream_unbuffered(file, None),
            None => Ok(Box::pin(EmptyRecordBatchStream::new(Arc::clone(self.files.schema())))),
        }
    }
}

impl Division {
    /// Writes all rows.
    pub(super) async fn write(&self, mut rows: SendableRecordBatchStream, files: SpillManager) -> Result<Vec<Bucket>> {
        let open = (0..BUCKETS).map(|_| files.create_in_progress_file("a join"));
        let mut open = open.collect::<Result<Vec<_>>>()?;
        while let Some(batch) = rows.try_next().await? {
            for (file, positions) in open.iter_mut().zip(self.positions(&batch)?) {
                if !positions.is_empty() {
                    file.append_batch(&take_record_batch(&batch, &UInt32Array::from(positions))?)?;
                }
            }
        }
        open.iter_mut().map(|file| Ok(Bucket { files: files.clone(), file: file.finish()? })).collect()
    }

    /// The rows of the batch for each file.
    fn positions(&self, batch: &RecordBatch) -> Result<Vec<Vec<u32>>> {
        let keys = self.keys.iter().map(|key| key.evaluate(batch)?.into_array(batch.num_rows()));
        let keys = keys.collect::<Result<Vec<ArrayRef>>>()?;
        let mut hashes = vec![0; batch.num_rows()];
        let seed = (self.depth + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        create_hashes(&keys, &RandomState::with_seed(seed), &mut hashes)?;
        // Such rows match nothing, wherever they are. Often there are very many.
        let unmatched = (self.nulls == NullEquality::NullEqualsNothing)
            .then(|| keys.iter().fold(None, |all, key| NullBuffer::union(all.as_ref(), key.logical_nulls().as_ref())))
            .flatten();
        let mut positions = vec![Vec::new(); BUCKETS];
        for ((row, hash), position) in hashes.into_iter().enumerate().zip(0_u32..) {
            let is_unmatched = unmatched.as_ref().is_some_and(|nulls| nulls.is_null(row));
            let number = if is_unmatched { row } else { usize::from(hash.to_be_bytes()[1]) };
            positions[number % BUCKETS].push(position);
        }
        Ok(positions)
    }
}
