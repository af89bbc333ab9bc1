//! Which task of a stage reads what, by the sizes of what was written for the stage. Pure.
//!
//! A stage has a task for each partition of its input. A partition that is much larger than the others is divided among tasks,
//! by the map tasks that have written it. Tiny partitions are read by a few tasks, and the others read nothing.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::ops::Range;

/// Tiny partitions are read by so many tasks. Fewer would save nothing that can be measured.
const LEAST_TASKS: usize = 4;

/// The sizes at which tasks read something else than their own partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareLimits {
    /// Bytes that are worth a task.
    pub task_bytes: u64,
    /// A partition with fewer bytes is never divided.
    pub skewed_bytes: u64,
    /// Opening a file costs as much as reading so many bytes.
    pub file_bytes: u64,
}

impl Default for ShareLimits {
    fn default() -> Self {
        Self { task_bytes: 1 << 20, skewed_bytes: 4 << 20, file_bytes: 16 << 10 }
    }
}

/// What was written for one partition of a stage, over all of its inputs.
#[derive(Debug, Clone, Default)]
pub struct PartitionSize {
    /// Bytes that every task reads that has a part of the partition.
    pub whole: u64,
    /// Of the one input that may be divided: map tasks in ascending order, each with its bytes.
    pub files: Vec<(usize, u64)>,
}

/// What one task reads: partitions, each with the map tasks whose files of the divided input are read.
pub type TaskShare = BTreeMap<usize, Vec<Range<usize>>>;

/// A share for each task, of which there are as many as partitions. `None` when each task had better read its own partition.
///
/// Each pair of a partition and a map task is in exactly one share, also where nothing was written for it. So the shares stay
/// right when map tasks run again and write other sizes.
#[must_use]
pub fn task_shares(partitions: &[PartitionSize], limits: ShareLimits) -> Option<Vec<TaskShare>> {
    let sizes: Vec<u64> =
        partitions.iter().map(|partition| partition.whole.saturating_add(partition.divisible())).collect();
    let largest = sizes.iter().copied().max()?;
    let total = sizes.iter().copied().fold(0, u64::saturating_add);
    let wanted = usize::try_from(total.div_ceil(limits.task_bytes.max(1))).unwrap_or(usize::MAX).max(LEAST_TASKS);
    let busy = if wanted <= partitions.len() / 2 { wanted } else { partitions.len() };
    let mean = total / u64::try_from(busy).ok()?;
    let mut pieces = Vec::with_capacity(partitions.len());
    for (number, (partition, size)) in partitions.iter().zip(&sizes).enumerate() {
        let is_skewed = *size >= limits.skewed_bytes && *size > mean.saturating_add(mean / 4);
        // Half of the mean, so that pieces fill gaps. No piece is smaller than what it makes a task read once more.
        let step = if is_skewed { (mean / 2).max(partition.whole) } else { u64::MAX };
        partition.cut(number, step, &mut pieces);
    }
    let (mut shares, most) = spread(pieces, busy);
    shares.resize(partitions.len(), TaskShare::new());
    let has_fewer_tasks = sizes.iter().filter(|size| **size > 0).count() > busy;
    let ends_sooner = most < largest - largest / 5;
    (has_fewer_tasks || ends_sooner).then_some(shares)
}

struct Piece {
    partition: usize,
    maps: Range<usize>,
    bytes: u64,
}

impl PartitionSize {
    fn divisible(&self) -> u64 {
        self.files.iter().map(|(_, bytes)| *bytes).fold(0, u64::saturating_add)
    }

    /// Adds pieces with about `step` bytes of the divided input each.
    fn cut(&self, partition: usize, step: u64, pieces: &mut Vec<Piece>) {
        let (mut first, mut taken) = (0, 0_u64);
        for (map, bytes) in self.files.iter().copied() {
            if taken > 0 && taken.saturating_add(bytes / 2) > step {
                pieces.push(Piece { partition, maps: first..map, bytes: self.whole.saturating_add(taken) });
                (first, taken) = (map, 0);
            }
            taken = taken.saturating_add(bytes);
        }
        pieces.push(Piece { partition, maps: first..usize::MAX, bytes: self.whole.saturating_add(taken) });
    }
}

/// Gives the largest piece that is left to the task that has least. The shares, and the bytes of the largest one.
fn spread(mut pieces: Vec<Piece>, tasks: usize) -> (Vec<TaskShare>, u64) {
    pieces.sort_by_key(|piece| Reverse(piece.bytes));
    let mut shares = vec![TaskShare::new(); tasks];
    let mut loads: BinaryHeap<Reverse<(u64, usize)>> = (0..tasks).map(|task| Reverse((0, task))).collect();
    for piece in pieces {
        if let Some(Reverse((load, task))) = loads.pop()
            && let Some(share) = shares.get_mut(task)
        {
            share.entry(piece.partition).or_default().push(piece.maps);
            loads.push(Reverse((load.saturating_add(piece.bytes), task)));
        }
    }
    (shares, loads.into_iter().map(|Reverse((load, _))| load).max().unwrap_or(0))
}
