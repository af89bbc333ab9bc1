//! Writes the output of a map task that is divided by the hash of its keys. Edge.
//!
//! Each batch of a partition is appended to one data file as soon as it is full, as an Arrow IPC stream of its own. So a task holds
//! only a small buffer, and writes each row once. The [`index`] follows at the end.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arrow::ipc::writer::StreamWriter;
use datafusion::common::runtime::JoinSet;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use lake_engine_operators::compressed_shuffle::{Encoder, PartitionSize, compress};
use lake_engine_operators::partitioner::{Partitioner, without_unused_strings};
use parking_lot::Mutex;

use super::index::{self, Extent};

/// How the rows of a task become its output.
pub(crate) struct MapOutputWriter {
    pub(crate) input: Arc<dyn ExecutionPlan>,
    pub(crate) keys: Vec<PhysicalExprRef>,
    pub(crate) partitions: usize,
    pub(crate) compresses: bool,
}

/// What the partitions of the input write to at once.
struct DataFile {
    file: File,
    length: AtomicU64,
    sizes: Mutex<Vec<PartitionSize>>,
}

impl MapOutputWriter {
    /// Answers with the size of each partition. Its rows are in the order of the input's partitions.
    pub(crate) async fn write(self, data: &Path, context: Arc<TaskContext>) -> Result<Vec<PartitionSize>> {
        fs::create_dir_all(data.parent().unwrap_or(data))?;
        let sizes = Mutex::new(vec![PartitionSize::default(); self.partitions]);
        let file = Arc::new(DataFile { file: File::create(data)?, length: AtomicU64::new(0), sizes });
        let (writer, mut tasks, mut written) = (Arc::new(self), JoinSet::new(), Vec::new());
        for input in 0..writer.input.output_partitioning().partition_count() {
            let (writer, file, context) = (Arc::clone(&writer), Arc::clone(&file), Arc::clone(&context));
            tasks.spawn(async move { writer.append(input, &file, context).await.map(|extents| (input, extents)) });
        }
        while let Some(joined) = tasks.join_next().await {
            written.push(joined.map_err(|error| DataFusionError::ExecutionJoin(Box::new(error)))??);
        }
        written.sort_by_key(|(input, _)| *input);
        let mut partitions: Vec<Vec<Extent>> = vec![Vec::new(); writer.partitions];
        for (partition, extent) in written.into_iter().flat_map(|(_, extents)| extents) {
            partitions[partition].push(extent);
        }
        fs::write(index::path(data), index::encode(&partitions))?;
        Ok(std::mem::take(&mut *file.sizes.lock()))
    }

    /// Writes one partition of the input. Answers with each extent after its partition.
    async fn append(&self, input: usize, data: &DataFile, context: Arc<TaskContext>) -> Result<Vec<(usize, Extent)>> {
        let rows = self.input.execute(input, Arc::clone(&context))?;
        let mut batches = Partitioner::new(rows, self.keys.clone(), self.partitions, &context);
        let mut encoder = self.compresses.then(Encoder::new).transpose()?;
        let (mut extents, mut bytes) = (Vec::new(), Vec::new());
        while let Some((partition, rows)) = batches.next_batch().await? {
            let (stored, frame_bytes) = match &mut encoder {
                Some(encoder) => compress(&rows, encoder).map(|(frame, bytes)| (frame, Some(bytes)))?,
                None => (without_unused_strings(&rows)?, None),
            };
            bytes.clear();
            let mut stream = StreamWriter::try_new(&mut bytes, stored.schema_ref())?;
            stream.write(&stored)?;
            stream.finish()?;
            let start = data.length.fetch_add(bytes.len() as u64, Ordering::Relaxed);
            data.file.write_all_at(&bytes, start)?;
            extents.push((partition, start..start + bytes.len() as u64));
            data.sizes.lock()[partition].add(&rows, frame_bytes);
        }
        Ok(extents)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Cursor;

    use arrow::array::{ArrayRef, Int64Array, ListArray, RecordBatch, StringViewArray};
    use arrow::buffer::OffsetBuffer;
    use arrow::compute::concat_batches;
    use arrow::datatypes::{DataType, Field};
    use arrow::ipc::reader::StreamReader;
    use datafusion::datasource::memory::MemorySourceConfig;
    use datafusion::physical_expr::expressions::col;
    use datafusion::physical_plan::repartition::BatchPartitioner;
    use lake_engine_operators::compressed_shuffle::{Decoder, frames};

    use super::*;

    fn rows(count: usize) -> RecordBatch {
        let numbers: Int64Array = (0_i64..).take(count).map(|row| (row % 9 > 0).then_some(row)).collect();
        let strings = (0..count).map(|row| format!("{row:0width$}", width = row % 40));
        let strings: ArrayRef = Arc::new(StringViewArray::from_iter_values(strings));
        let item = Arc::new(Field::new_list_field(DataType::Utf8View, true));
        let lists = ListArray::new(item, OffsetBuffer::from_lengths(vec![1; count]), strings.clone(), None);
        RecordBatch::try_from_iter([("n", Arc::new(numbers) as ArrayRef), ("s", strings), ("l", Arc::new(lists))])
            .unwrap()
    }

    fn read(data: &Path, file: &[u8], partition: usize, like: &RecordBatch) -> RecordBatch {
        let mut batches = Vec::new();
        for extent in index::extents(data, partition as u64).unwrap() {
            let bytes = &file[extent.start.try_into().unwrap()..extent.end.try_into().unwrap()];
            for batch in StreamReader::try_new(Cursor::new(bytes), None).unwrap().map(Result::unwrap) {
                let decode = |frame| Decoder::new().unwrap().decode(frame, like.schema_ref()).unwrap();
                batches.push(frames(&batch).map_or_else(|| batch.clone(), |frames| decode(frames.value(0))));
            }
        }
        concat_batches(like.schema_ref(), &batches).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn partitions_have_the_rows_that_datafusion_gives_them_in_their_order() {
        for (count, partitions, compresses) in
            [(40_000, 1, false), (40_000, 2, false), (40_000, 2, true), (200, 300, false)]
        {
            let (all, directory) = (rows(count), tempfile::tempdir().unwrap());
            let parts: Vec<RecordBatch> = (0..20).map(|part| all.slice(part * count / 20, count / 20)).collect();
            let input =
                MemorySourceConfig::try_new_exec(&[parts[..19].to_vec(), parts[19..].to_vec()], all.schema(), None);
            let keys = vec![col("n", &all.schema()).unwrap(), col("s", &all.schema()).unwrap()];
            let writer = MapOutputWriter { input: input.unwrap(), keys: keys.clone(), partitions, compresses };
            let data = directory.path().join("7/data.arrow");
            let sizes = writer.write(&data, Arc::default()).await.unwrap();

            let mut expected = vec![all.slice(0, 0); partitions];
            let mut theirs = BatchPartitioner::new_hash_partitioner(keys, partitions, Default::default()).unwrap();
            let keep = |partition: usize, rows| {
                expected[partition] = rows;
                Ok(())
            };
            theirs.partition(all.clone(), keep).unwrap();
            let file = fs::read(&data).unwrap();
            for (partition, expected) in expected.iter().enumerate() {
                assert_eq!(read(&data, &file, partition, &all), *expected, "{partition} of {partitions}");
                assert_eq!(sizes[partition].rows, expected.num_rows() as u64);
            }
            // No batch has the strings of another one.
            assert!(file.len() < 150 * count + 2_000 * partitions, "{} bytes", file.len());
        }
    }
}
