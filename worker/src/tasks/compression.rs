//! Has the shuffle writer of a task write compressed rows, and corrects what it reports. Pure.

use std::sync::Arc;

use arrow::datatypes::DataType;
use ballista_core::execution_plans::sort_shuffle::SortShuffleConfig;
use ballista_core::execution_plans::{ShuffleWriterExec, SortShuffleWriterExec};
use ballista_core::serde::protobuf::ShuffleWritePartition;
use datafusion::error::Result;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use lake_engine_operators::compressed_shuffle::CompressExec;

/// A reader decompresses all frames of a batch at once.
const FRAMES_PER_BATCH: usize = 1;
/// At its end the writer copies the frames that it has not spilled, outside the memory pool.
const MAX_UNSPILLED_BYTES: usize = 64 << 20;

/// A writer of frames.
pub(super) struct Compression {
    pub(super) writer: Arc<dyn ExecutionPlan>,
    node: Arc<CompressExec>,
}

impl Compression {
    /// Ballista's writer compacts only views that are columns. Each batch of nested ones would have the strings of all batches.
    pub(super) fn is_required(writer: &Arc<dyn ExecutionPlan>) -> bool {
        let is_view = |kind: &DataType| matches!(kind, DataType::Utf8View | DataType::BinaryView);
        writer.is::<SortShuffleWriterExec>()
            && writer.children().iter().map(|input| input.schema()).any(|schema| {
                let all = schema.flattened_fields().iter().filter(|field| is_view(field.data_type())).count();
                all > schema.fields().iter().filter(|field| is_view(field.data_type())).count()
            })
    }

    /// The replacement of `writer`. `None` for rows without columns, and for a writer that passes several partitions
    /// through, whose sizes could not be distinguished.
    pub(super) fn new(writer: &Arc<dyn ExecutionPlan>) -> Result<Option<Self>> {
        let input = writer.children().pop().filter(|input| !input.schema().fields().is_empty());
        let Some(input) = input.cloned() else { return Ok(None) };
        if let Some(sorting) = writer.downcast_ref::<SortShuffleWriterExec>()
            && let Partitioning::Hash(keys, partitions) = sorting.shuffle_output_partitioning()
        {
            let node = Arc::new(CompressExec::try_new(input, keys.clone(), *partitions)?);
            let config =
                SortShuffleConfig::new(true, FRAMES_PER_BATCH).with_memory_limit_per_task_bytes(MAX_UNSPILLED_BYTES);
            let (job, stage) = (sorting.job_id().clone(), sorting.stage_id());
            let writer =
                SortShuffleWriterExec::try_new(job, stage, node.clone(), String::new(), node.routing(), config)?;
            return Ok(Some(Self { writer: Arc::new(writer), node }));
        }
        let is_single = input.properties().partitioning.partition_count() == 1;
        let Some(passing) = writer.downcast_ref::<ShuffleWriterExec>().filter(|_| is_single) else { return Ok(None) };
        let node = Arc::new(CompressExec::try_new(input, Vec::new(), 1)?);
        let writer =
            ShuffleWriterExec::try_new(passing.job_id().clone(), passing.stage_id(), node.clone(), String::new())?;
        Ok(Some(Self { writer: Arc::new(writer), node }))
    }

    /// The writer has counted frames, and later stages are sized by rows and their bytes in memory. Returns the
    /// compressed bytes.
    pub(super) fn restore_sizes(&self, written: &mut [ShuffleWritePartition]) -> u64 {
        let sizes = self.node.sizes();
        for partition in written {
            let position = if partition.is_sort_shuffle { partition.partition_id } else { 0 };
            if let Some(size) = usize::try_from(position).ok().and_then(|position| sizes.get(position)) {
                (partition.num_rows, partition.num_bytes) = (size.rows, size.bytes);
            }
        }
        sizes.iter().map(|size| size.compressed_bytes).sum()
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringViewArray};
    use ballista_executor::execution_engine::{DefaultExecutionEngine, ExecutionEngine};
    use datafusion::datasource::memory::MemorySourceConfig;
    use datafusion::physical_expr::expressions::col;
    use datafusion::prelude::SessionContext;
    use lake_engine_session::session::cluster_config;

    use super::*;

    async fn write(writer: Arc<dyn ExecutionPlan>) -> Vec<ShuffleWritePartition> {
        let directory = tempfile::tempdir().unwrap();
        let context = SessionContext::new_with_config(cluster_config(1)).task_ctx();
        let (path, config) = (directory.path().to_str().unwrap(), context.session_config());
        let stage =
            DefaultExecutionEngine::new().create_query_stage_exec("q1".into(), 1, 1, vec![0], writer, path, config);
        let mut written = stage.unwrap().execute_query_stage(1, context).await.unwrap();
        written.sort_by_key(|partition| partition.partition_id);
        written
    }

    #[test]
    fn only_nested_views_require_frames() {
        let list = |item| DataType::new_list(item, true);
        for (kind, expected) in
            [(DataType::Utf8View, false), (list(DataType::Utf8), false), (list(list(DataType::Utf8View)), true)]
        {
            let schema = RecordBatch::try_from_iter([("s", arrow::array::new_empty_array(&kind))]).unwrap().schema();
            let keys = Partitioning::Hash(vec![col("s", &schema).unwrap()], 2);
            let input = MemorySourceConfig::try_new_exec(&[Vec::new()], schema, None).unwrap();
            let writer = SortShuffleWriterExec::try_new(
                "q1".into(),
                1,
                input,
                String::new(),
                keys,
                SortShuffleConfig::new(true, 8192),
            );
            let writer: Arc<dyn ExecutionPlan> = Arc::new(writer.unwrap());
            assert_eq!(Compression::is_required(&writer), expected, "{kind}");
        }
    }

    /// With more partitions than rows, the partitions that the writer reports show where it has put the frames.
    #[tokio::test(flavor = "multi_thread")]
    async fn rows_go_to_the_same_partitions_with_and_without_compression() {
        let numbers: ArrayRef = Arc::new(Int64Array::from_iter((0..200).map(|row| (row % 9 > 0).then_some(row))));
        let strings: ArrayRef = Arc::new(StringViewArray::from_iter_values((0..200).map(|row| "x".repeat(row % 20))));
        let batch = RecordBatch::try_from_iter([("n", numbers), ("s", strings)]).unwrap();
        let schema = batch.schema();
        for partitions in [1, 7, 8, 300] {
            let input = MemorySourceConfig::try_new_exec(&[vec![batch.clone()]], schema.clone(), None).unwrap();
            let keys = Partitioning::Hash(vec![col("n", &schema).unwrap(), col("s", &schema).unwrap()], partitions);
            let config = SortShuffleConfig::new(true, 8192);
            let plain: Arc<dyn ExecutionPlan> =
                Arc::new(SortShuffleWriterExec::try_new("q1".into(), 1, input, String::new(), keys, config).unwrap());
            let compression = Compression::new(&plain).unwrap().unwrap();
            let mut compressed = write(compression.writer.clone()).await;
            compression.restore_sizes(&mut compressed);
            let rows = |written: &[ShuffleWritePartition]| -> Vec<(u64, u64)> {
                written.iter().map(|partition| (partition.partition_id, partition.num_rows)).collect()
            };
            assert_eq!(rows(&compressed), rows(&write(plain).await));
        }
    }
}
