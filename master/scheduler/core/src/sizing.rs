//! How many tasks a stage gets, and which blocks of a shuffle each of them reads. Pure.
//!
//! As in Spark's adaptive execution, a shuffle has more partitions than its readers need. Neighbours are coalesced by their
//! measured sizes, and a skewed partition is split by the map tasks that have written it.

#[cfg(test)]
mod tests;

/// Tiny partitions are read by so many tasks. Fewer would save nothing that can be measured.
const MIN_TASKS: u64 = 4;
/// Beyond these, only more cores make more tasks and partitions. A map task that spills has a file open for each partition.
const MAX_TASKS: u64 = 8_192;
const MAX_PARTITIONS: u64 = 1_024;
/// A shuffle gets up to so many partitions at a quarter of the usual size, for a small cluster that gains or loses workers.
const MAX_SPARE_PARTITIONS: u64 = 32;
/// Tasks for each core that are worth smaller files or blocks. With them, a core is free again after a quarter of the stage.
const SHORT_WAVES: u32 = 4;
/// A task with so many times the usual bytes fills a data file.
const TASKS_PER_FULL_FILE: u64 = 16;

/// The sizes that tasks follow, in bytes of rows in memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SizeLimits {
    /// What a task should read at most, as `spark.sql.adaptive.advisoryPartitionSizeInBytes`.
    pub advisory_bytes: u64,
    /// Fewer bytes are not worth a task.
    pub min_task_bytes: u64,
    /// A partition with fewer bytes is never split.
    pub skewed_bytes: u64,
    /// Fetching a block costs as much as reading so many bytes.
    pub block_bytes: u64,
}

impl Default for SizeLimits {
    fn default() -> Self {
        Self { advisory_bytes: 64 << 20, min_task_bytes: 1 << 20, skewed_bytes: 4 << 20, block_bytes: 16 << 10 }
    }
}

/// Where the rows of a stage go, which says what a further task costs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Destination {
    /// A shuffle by keys: hardly anything.
    Shuffle,
    /// Each task leaves a file that every reader opens.
    Files,
    /// The same, where shorter tasks are not worth smaller files.
    FullFiles,
}

/// A stage that is about to start.
#[derive(Debug, Clone, Copy)]
pub struct StageLoad {
    /// What its tasks divide among them.
    pub bytes: u64,
    /// What each of them reads besides.
    pub broadcast_bytes: u64,
    /// Cores that it may use.
    pub cores: u32,
    /// Where its rows go.
    pub destination: Destination,
}

impl SizeLimits {
    /// The partitions of a shuffle that is expected to have `bytes`: those that were `planned`, doubled as often as needed and
    /// as `most` permits, so that they divide evenly among the planned cores.
    #[must_use]
    pub fn partitions(self, bytes: u64, planned: u32, most: u32) -> u32 {
        let most_spare = u64::from(planned.saturating_mul(SHORT_WAVES)).min(MAX_SPARE_PARTITIONS);
        let spare = (bytes / (self.advisory_bytes / 4).max(1)).min(most_spare);
        let wanted = bytes.div_ceil(self.advisory_bytes.max(1)).max(spare);
        let mut partitions = planned.max(1);
        while u64::from(partitions) < wanted && u64::from(partitions) * 2 <= MAX_PARTITIONS.min(u64::from(most)) {
            partitions *= 2;
        }
        partitions
    }

    /// The tasks that a stage should have: few for a tiny input, else the same number for each core.
    #[must_use]
    pub fn tasks(self, load: StageLoad) -> u32 {
        let cores = u64::from(load.cores.max(1));
        let worthwhile = load.bytes.div_ceil(self.min_task_bytes.max(1)).max(MIN_TASKS);
        // A task should not spend most of its time on what all of them read.
        let task_bytes = self.advisory_bytes.max(load.broadcast_bytes.saturating_mul(4)).max(1);
        let needed = load.bytes.div_ceil(task_bytes).div_ceil(cores);
        let full_files = needed / TASKS_PER_FULL_FILE;
        let waves = match load.destination {
            Destination::Shuffle => needed,
            Destination::Files => needed.min(u64::from(SHORT_WAVES)).max(full_files),
            Destination::FullFiles => full_files,
        };
        // Partitions come in powers of two.
        let waves = waves.min(MAX_TASKS).next_power_of_two().min(MAX_TASKS / cores).max(1);
        let tasks = if worthwhile <= cores / 2 { worthwhile } else { waves * cores };
        u32::try_from(tasks).unwrap_or(u32::MAX)
    }

    /// As [`Self::tasks`], but of half the size while a core has few. A host that is slow, or joins late, costs about one task.
    #[must_use]
    pub fn short_tasks(self, load: StageLoad) -> u32 {
        let halved = Self { advisory_bytes: self.advisory_bytes / 2, ..self };
        halved.tasks(load).min(load.cores.saturating_mul(SHORT_WAVES)).max(self.tasks(load))
    }

    /// As [`Self::tasks`], for a stage that reads so many partitions of a shuffle.
    #[must_use]
    pub fn reduce_tasks(self, load: StageLoad, partitions: u32) -> u32 {
        let (tasks, cores) = (self.tasks(load), load.cores.max(1));
        if tasks <= cores || tasks >= partitions {
            // With more tasks, even partitions would pass for skewed, and the other side of a join would be fetched again.
            return tasks.min(partitions.max(cores));
        }
        // Tasks take whole partitions, which may leave most cores idle in the last wave.
        let even = partitions.div_ceil(cores);
        let fills_waves = |each: &u32| partitions.div_ceil(*each).div_ceil(cores) * *each <= even + even / 10;
        let each = (1..=partitions.div_ceil(tasks)).rev().find(fills_waves).unwrap_or(1);
        tasks.max(partitions.div_ceil(each))
    }
}

/// What one map task writes for one partition. Blocks are ordered by partition first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Block {
    /// The partition.
    pub partition: u32,
    /// The map task.
    pub map_task: u32,
}

/// What was written for one partition of a stage, over all of its inputs.
#[derive(Debug, Clone, Copy, Default)]
pub struct PartitionSize {
    /// Bytes that every task reads that has a part of the partition.
    pub whole: u64,
    /// Bytes of the one input that may be split.
    pub splittable: u64,
}

impl PartitionSize {
    /// Both together.
    #[must_use]
    pub const fn bytes(&self) -> u64 {
        self.whole.saturating_add(self.splittable)
    }
}

/// The first block of each of at most `tasks` tasks, so that the largest task is as small as it can be. `by_map` gives the
/// splittable bytes of a partition for each map task; it is asked only for skewed ones.
///
/// A task reads up to the first block of the next one. So each block has exactly one reader, also when map tasks run again
/// and write other sizes.
pub fn first_blocks(
    partitions: &[PartitionSize],
    by_map: impl Fn(u32) -> Vec<u64>,
    tasks: u32,
    limits: SizeLimits,
) -> Vec<Block> {
    let tasks = tasks.max(1);
    let mean = partitions.iter().map(PartitionSize::bytes).fold(0, u64::saturating_add) / u64::from(tasks);
    let mut pieces = Vec::with_capacity(partitions.len());
    for (partition, size) in (0_u32..).zip(partitions) {
        // An empty partition counts, so that a stage with a task for each partition stays as it was planned.
        let piece = Piece { first: Block { partition, map_task: 0 }, whole: size.whole.max(1), bytes: size.splittable };
        let is_skewed = size.bytes() >= limits.skewed_bytes && size.bytes() > mean.saturating_add(mean / 4);
        if is_skewed && size.splittable > 0 {
            // Small enough to fill gaps, but not smaller than what a piece makes a task read once more.
            split(piece, &by_map(partition), (mean / 4).max(size.whole), &mut pieces);
        } else {
            pieces.push(piece);
        }
    }
    let (mut low, mut enough) = (0, u64::MAX);
    while low < enough {
        let capacity = low + (enough - low) / 2;
        if coalesce(&pieces, capacity).len() <= tasks as usize {
            enough = capacity;
        } else {
            low = capacity + 1;
        }
    }
    coalesce(&pieces, enough)
}

/// Blocks of one partition that stay together.
#[derive(Clone, Copy)]
struct Piece {
    first: Block,
    whole: u64,
    bytes: u64,
}

/// Adds pieces of a partition with about `step` splittable bytes each.
fn split(partition: Piece, by_map: &[u64], step: u64, pieces: &mut Vec<Piece>) {
    let mut piece = Piece { bytes: 0, ..partition };
    for (map_task, bytes) in (0_u32..).zip(by_map.iter().copied()) {
        if piece.bytes > 0 && bytes > 0 && piece.bytes.saturating_add(bytes / 2) > step {
            pieces.push(piece);
            piece = Piece { first: Block { map_task, ..piece.first }, bytes: 0, ..piece };
        }
        piece.bytes = piece.bytes.saturating_add(bytes);
    }
    pieces.push(piece);
}

/// Fills one task after the other up to `capacity` bytes. A larger piece has a task of its own.
fn coalesce(pieces: &[Piece], capacity: u64) -> Vec<Block> {
    let mut firsts = Vec::new();
    let mut load = 0_u64;
    for piece in pieces {
        let alone = piece.whole.saturating_add(piece.bytes);
        load = load.saturating_add(if piece.first.map_task == 0 { alone } else { piece.bytes });
        if firsts.is_empty() || load > capacity {
            firsts.push(piece.first);
            load = alone;
        }
    }
    firsts
}
