//! Rows of the partitions for which a task has no file open. They wait on disk until the open files are finished. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{RecordBatch, UInt32Array};
use arrow::compute::{concat_batches, take_record_batch};
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::execution::{SendableRecordBatchStream, SpillFile};
use datafusion::physical_plan::SpillManager;
use datafusion::physical_plan::metrics::SpillMetrics;
use futures::stream::Fuse;
use futures::{StreamExt, TryStreamExt};
use lake_engine_base::Result;
use lake_engine_base::batches::compact;
use lake_engine_base::large_values::{MAX_BATCH_BYTES, batch_bytes};

/// The partitions are dealt to so many spill files. One that has too many partitions itself is dealt again.
const BUCKETS: usize = 32;
/// The slices of a spill file are joined to so many rows, because each write into a data file has a cost of its own.
const JOINED_ROWS: usize = 32_768;

/// All rows of a partition are in one bucket, in their order.
pub(super) struct DeferredRows {
    runtime: Arc<RuntimeEnv>,
    metrics: SpillMetrics,
    bucket_of: BTreeMap<usize, usize>,
    /// By bucket: its rows in the batch at hand.
    members: Vec<Vec<u32>>,
    writers: BTreeMap<usize, Writer>,
}

/// DataFusion does not export the type of an open spill file. `None` closes it.
type Append = Box<dyn FnMut(Option<RecordBatch>) -> Result<Option<Arc<dyn SpillFile>>> + Send>;

struct Writer {
    manager: SpillManager,
    append: Append,
}

/// The rows of some partitions. Its file is removed with it.
pub(super) struct Bucket {
    manager: SpillManager,
    file: Arc<dyn SpillFile>,
}

impl DeferredRows {
    pub(super) fn new(runtime: Arc<RuntimeEnv>, metrics: SpillMetrics) -> Self {
        Self { runtime, metrics, bucket_of: BTreeMap::new(), members: Vec::new(), writers: BTreeMap::new() }
    }

    /// Whether rows of the partition wait here. Its later rows must follow them.
    pub(super) fn has(&self, partition: usize) -> bool {
        self.bucket_of.contains_key(&partition)
    }

    /// Notes rows of the batch at hand for [`Self::spill`].
    pub(super) fn add(&mut self, partition: usize, rows: &UInt32Array) {
        let next = self.bucket_of.len() % BUCKETS;
        let bucket = *self.bucket_of.entry(partition).or_insert(next);
        self.members.resize_with(BUCKETS, Vec::new);
        if let Some(members) = self.members.get_mut(bucket) {
            members.extend_from_slice(rows.values());
        }
    }

    /// Writes the noted rows of `batch` to disk.
    ///
    /// # Errors
    /// Those of the disk.
    pub(super) fn spill(&mut self, batch: &RecordBatch) -> Result<()> {
        for (bucket, members) in std::mem::take(&mut self.members).into_iter().enumerate() {
            if members.is_empty() {
                continue;
            }
            let mut writer = match self.writers.remove(&bucket) {
                Some(writer) => writer,
                None => self.create_file(batch)?,
            };
            (writer.append)(Some(compact(&take_record_batch(batch, &UInt32Array::from(members))?)?))?;
            self.writers.insert(bucket, writer);
        }
        Ok(())
    }

    /// Hands out all that waits, and begins anew.
    ///
    /// # Errors
    /// Those of the disk.
    pub(super) fn take_buckets(&mut self) -> Result<Vec<Bucket>> {
        self.bucket_of.clear();
        let mut buckets = Vec::new();
        for Writer { manager, mut append } in std::mem::take(&mut self.writers).into_values() {
            buckets.extend(append(None)?.map(|file| Bucket { manager, file }));
        }
        Ok(buckets)
    }

    fn create_file(&self, first: &RecordBatch) -> Result<Writer> {
        let manager = SpillManager::new(self.runtime.clone(), self.metrics.clone(), first.schema());
        let mut file = manager.create_in_progress_file("rows of further partitions")?;
        let append = move |batch: Option<RecordBatch>| -> Result<Option<Arc<dyn SpillFile>>> {
            match batch {
                Some(batch) => Ok(file.append_batch(&batch).map(|_| None)?),
                None => Ok(file.finish()?),
            }
        };
        Ok(Writer { manager, append: Box::new(append) })
    }
}

impl Bucket {
    /// # Errors
    /// Those of the disk.
    pub(super) fn open(self) -> Result<BucketReader> {
        Ok(BucketReader(self.manager.read_spill_as_stream_unbuffered(self.file, None)?.fuse()))
    }
}

pub(super) struct BucketReader(Fuse<SendableRecordBatchStream>);

impl BucketReader {
    /// The next rows; `None` at the end.
    ///
    /// # Errors
    /// Those of the disk.
    pub(super) async fn next_batch(&mut self) -> Result<Option<RecordBatch>> {
        let (mut slices, mut rows, mut bytes) = (Vec::new(), 0, 0);
        while rows < JOINED_ROWS
            && bytes < MAX_BATCH_BYTES
            && let Some(slice) = self.0.try_next().await?
        {
            rows += slice.num_rows();
            bytes += batch_bytes(&slice, 0..slice.num_rows());
            slices.push(slice);
        }
        Ok(slices.first().map(|first| concat_batches(first.schema_ref(), &slices)).transpose()?)
    }
}
