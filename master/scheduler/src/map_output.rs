//! The files that tasks have written for the next stage. Pure.

use std::sync::Arc;

use ballista_core::serde::scheduler::ExecutorMetadata;
use lake_engine_base::EngineError;
use lake_proto::v1;
use lake_scheduler_core::{StageId, TaskIndex};

/// What one done task left, and who serves it.
pub(crate) struct MapOutput {
    pub(crate) task: TaskIndex,
    pub(crate) holder: Arc<ExecutorMetadata>,
    /// As [`lake_proto::map_status::compress`] gives them: an entry may stand for many blocks.
    pub(crate) outputs: Arc<[v1::ShuffleOutput]>,
}

/// All outputs of a complete stage, by partition. It takes memory for each entry of their reports, not for each block.
pub(crate) struct Shuffle {
    outputs: Vec<MapOutput>,
    /// For each partition, the entries of one block.
    exact: Vec<Vec<Position>>,
    /// The entries of several.
    summaries: Vec<Position>,
    /// Of all map tasks together.
    pub(crate) total: ShuffleSize,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ShuffleSize {
    pub(crate) blocks: u64,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
}

#[derive(Clone, Copy)]
struct Position {
    map: usize,
    entry: usize,
    blocks: u64,
}

/// What one map task has written for one partition. The figures of a small block are a mean.
pub(crate) struct WrittenBlock<'a> {
    pub(crate) map: &'a MapOutput,
    pub(crate) file: &'a v1::ShuffleOutput,
    pub(crate) rows: u64,
    pub(crate) batches: u64,
    pub(crate) bytes: u64,
}

impl Shuffle {
    /// Of `stage`, which has so many tasks, and whose readers look at so many partitions.
    ///
    /// # Errors
    /// `internal` when an output is missing or a partition would not be read: either would lose rows in silence.
    pub(crate) fn new(
        stage: StageId,
        tasks: u32,
        partitions: usize,
        outputs: Vec<MapOutput>,
    ) -> lake_engine_base::Result<Self> {
        if !outputs.iter().map(|output| output.task).eq((0..tasks).map(TaskIndex)) {
            return Err(EngineError::internal(format!(
                "input stage {stage} has outputs of {} tasks; expected exactly one of each of {tasks}",
                outputs.len()
            )));
        }
        let mut exact: Vec<Vec<Position>> = vec![Vec::new(); partitions];
        let (mut summaries, mut total) = (Vec::new(), ShuffleSize::default());
        for (map, output) in outputs.iter().enumerate() {
            for (entry, file) in output.outputs.iter().enumerate() {
                let position = Position { map, entry, blocks: file.blocks() };
                let first = file.partitions(0..partitions).next().and_then(|partition| exact.get_mut(partition));
                match (first, file.partitions(partitions..usize::MAX).next()) {
                    (Some(entries), None) if position.blocks == 1 => entries.push(position),
                    (Some(_), None) => summaries.push(position),
                    (_, beyond) => {
                        let partition = beyond.unwrap_or(usize::MAX);
                        return Err(EngineError::internal(format!(
                            "task {map} of input stage {stage} wrote partition {partition}; its readers look at {partitions} partitions"
                        )));
                    }
                }
                total.blocks += position.blocks;
                total.rows = total.rows.saturating_add(file.num_rows);
                total.bytes = total.bytes.saturating_add(file.num_bytes);
            }
        }
        Ok(Self { outputs, exact, summaries, total })
    }

    pub(crate) fn partitions(&self) -> usize {
        self.exact.len()
    }

    pub(crate) fn blocks(&self, partition: usize) -> impl Iterator<Item = WrittenBlock<'_>> {
        let positions = self.exact.get(partition).into_iter().flatten().chain(&self.summaries);
        let blocks = positions.filter_map(move |position| self.block(*position));
        blocks.filter(move |block| block.file.partitions(partition..partition + 1).next().is_some())
    }

    /// The bytes of each partition, where a block counts `block_bytes` more than it has.
    pub(crate) fn bytes_by_partition(&self, block_bytes: u64) -> Vec<u64> {
        let mut sizes = vec![0_u64; self.partitions()];
        for block in self.exact.iter().flatten().chain(&self.summaries).filter_map(|position| self.block(*position)) {
            let bytes = block.bytes.saturating_add(block_bytes);
            for partition in block.file.partitions(0..self.partitions()) {
                if let Some(size) = sizes.get_mut(partition) {
                    *size = size.saturating_add(bytes);
                }
            }
        }
        sizes
    }

    /// The same for each map task, of one partition.
    pub(crate) fn bytes_by_map(&self, partition: usize, block_bytes: u64) -> Vec<u64> {
        let mut sizes = vec![0_u64; self.outputs.len()];
        for block in self.blocks(partition) {
            if let Some(size) = sizes.get_mut(block.map.task.0 as usize) {
                *size = size.saturating_add(block.bytes).saturating_add(block_bytes);
            }
        }
        sizes
    }

    fn block(&self, position: Position) -> Option<WrittenBlock<'_>> {
        let map = self.outputs.get(position.map)?;
        let file = map.outputs.get(position.entry)?;
        let [rows, batches, bytes] =
            [file.num_rows, file.num_batches, file.num_bytes].map(|sum| sum.div_ceil(position.blocks));
        Some(WrittenBlock { map, file, rows, batches, bytes })
    }
}
