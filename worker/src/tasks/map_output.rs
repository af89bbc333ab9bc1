//! Writes the shuffle files that the root of a task's plan asks for. Edge.
//!
//! Rows that are divided by their keys go to [`MapOutputWriter`]. Ballista writes those that keep their partitions.

use std::sync::Arc;

use ballista_core::JobId;
use ballista_core::execution_plans::{ShuffleWriterExec, SortShuffleWriterExec};
use ballista_executor::execution_engine::{DefaultExecutionEngine, ExecutionEngine};
use datafusion::common::internal_err;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning};
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_operators::compressed_shuffle::{CompressExec, PartitionSize};
use lake_proto::ErrorClass;
use lake_proto::v1::shuffle_block::Kind;
use lake_proto::v1::{LaunchTask, ShuffleBlock, ShuffleOutput};

use crate::shuffle::blocks::StageFiles;
use crate::shuffle::writer::MapOutputWriter;

type Plan = Arc<dyn ExecutionPlan>;
/// The partitions that have rows, sized as in memory, and their bytes after compression.
type Written = (Vec<ShuffleOutput>, u64);

/// Where the output of one attempt goes.
pub(super) struct MapTarget<'a> {
    pub(super) files: StageFiles,
    pub(super) attempt: u64,
    pub(super) launch: &'a LaunchTask,
}

impl MapTarget<'_> {
    /// `input` takes the place of the input of `root`.
    pub(super) async fn write(&self, root: Plan, input: Plan, context: Arc<TaskContext>) -> Result<Written> {
        if root.is::<ShuffleWriterExec>() {
            return self.pass_through(input, context).await;
        }
        let partitioning = root.downcast_ref::<SortShuffleWriterExec>().map(|root| root.shuffle_output_partitioning());
        let Some(Partitioning::Hash(keys, partitions)) = partitioning.cloned() else {
            return internal_err!("expected a shuffle writer at the plan's root, found {}", root.name());
        };
        let data =
            self.files.path(&ShuffleBlock { attempt: self.attempt, partition: 0, kind: Kind::SortedData.into() })?;
        let writer = MapOutputWriter { input, keys, partitions, compresses: self.launch.compresses };
        let sizes = writer.write(&data, context).await?;
        let output = |(partition_id, size): (u64, &PartitionSize)| ShuffleOutput {
            partition_id,
            num_batches: size.batches,
            num_rows: size.rows,
            num_bytes: size.bytes,
            file_id: Some(self.attempt),
            is_sort_shuffle: true,
            ..ShuffleOutput::default()
        };
        let outputs = (0..).zip(&sizes).filter(|(_, size)| size.rows > 0).map(output).collect();
        Ok((outputs, sizes.iter().map(|size| size.stored_bytes).sum()))
    }

    async fn pass_through(&self, input: Plan, context: Arc<TaskContext>) -> Result<Written> {
        // The sizes of several partitions could not be distinguished.
        let can_compress = input.output_partitioning().partition_count() == 1 && !input.schema().fields().is_empty();
        let frames = (self.launch.compresses && can_compress).then(|| Arc::new(CompressExec::new(Arc::clone(&input))));
        let input = frames.clone().map_or(input, |frames| frames as Plan);
        let (job, stage, attempt) =
            (JobId::new(self.files.query.as_str()), self.files.stage as usize, index(self.attempt)?);
        let writer = Arc::new(ShuffleWriterExec::try_new(job.clone(), stage, input, String::new())?);
        let partitions = self.launch.output_partitions.iter().copied().map(index).collect::<Result<_>>()?;
        let (engine, directory, config) = (DefaultExecutionEngine::new(), self.directory()?, context.session_config());
        let task = engine.create_query_stage_exec(job, stage, attempt, partitions, writer, directory, config)?;
        let written = task.execute_query_stage(attempt, context).await?;
        // The writer has counted frames, and later stages are sized by rows and their bytes in memory.
        let (size, mut outputs) = (frames.map(|frames| frames.size()), Vec::with_capacity(written.len()));
        for partition in &written {
            outputs.push(ShuffleOutput {
                partition_id: partition.partition_id,
                num_batches: partition.num_batches,
                num_rows: size.map_or(partition.num_rows, |size| size.rows),
                num_bytes: size.map_or(partition.num_bytes, |size| size.bytes),
                file_id: partition.file_id,
                ..ShuffleOutput::default()
            });
        }
        Ok((outputs, size.map_or_else(|| written.iter().map(|own| own.num_bytes).sum(), |size| size.stored_bytes)))
    }

    fn directory(&self) -> Result<&str> {
        self.files.shuffle.to_str().ok_or_else(|| {
            let message =
                format!("work directory {} is not UTF-8: choose another --work-dir", self.files.shuffle.display());
            EngineError::new(ErrorClass::Internal, ErrorCode::WorkDir, message).into()
        })
    }
}

fn index(number: u64) -> Result<usize> {
    usize::try_from(number)
        .map_err(|_| DataFusionError::Internal(format!("the number {number} of a task is too large")))
}
