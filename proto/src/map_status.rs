//! What a map task reports of its blocks, in a size that hardly grows with the partitions. Pure.
//!
//! As in Spark's `HighlyCompressedMapStatus`, the largest blocks keep their figures and the others share a mean. Which blocks
//! exist stays exact, so no row depends on it.

use std::cmp::Reverse;
use std::ops::Range;

use crate::v1::ShuffleOutput;

/// Blocks of a file that keep their own figures.
const MAX_EXACT_BLOCKS: usize = 64;

/// The report for `blocks`, each of which is of one partition. Sums over it are those over the blocks.
pub fn compress(mut blocks: Vec<ShuffleOutput>) -> Vec<ShuffleOutput> {
    let file_id = blocks.first().and_then(|block| block.file_id);
    let is_one_file = blocks.iter().all(|block| block.is_sort_shuffle && block.file_id == file_id);
    if blocks.len() <= MAX_EXACT_BLOCKS || !is_one_file {
        return blocks;
    }
    let (largest, first_small, small) =
        blocks.select_nth_unstable_by_key(MAX_EXACT_BLOCKS, |block| Reverse(block.num_bytes));
    let mut rest = ShuffleOutput { file_id, is_sort_shuffle: true, ..ShuffleOutput::default() };
    let mut bitmap: Vec<u8> = Vec::new();
    for block in small.iter().chain([&*first_small]) {
        let partition = block.partition();
        bitmap.resize(bitmap.len().max(partition / 8 + 1), 0);
        if let Some(byte) = bitmap.get_mut(partition / 8) {
            *byte |= 1 << (partition % 8);
        }
        rest.num_batches = rest.num_batches.saturating_add(block.num_batches);
        rest.num_rows = rest.num_rows.saturating_add(block.num_rows);
        rest.num_bytes = rest.num_bytes.saturating_add(block.num_bytes);
    }
    rest.partition_bitmap = bitmap.into();
    largest.iter().cloned().chain([rest]).collect()
}

impl ShuffleOutput {
    /// How many blocks it stands for; at least one.
    pub fn blocks(&self) -> u64 {
        self.partition_bitmap.iter().map(|byte| u64::from(byte.count_ones())).sum::<u64>().max(1)
    }

    /// The partitions of these blocks that are `within`, in ascending order.
    pub fn partitions(&self, within: Range<usize>) -> impl Iterator<Item = usize> {
        let own = if self.partition_bitmap.is_empty() {
            self.partition()..self.partition().saturating_add(1)
        } else {
            0..self.partition_bitmap.len() * 8
        };
        (own.start.max(within.start)..own.end.min(within.end)).filter(move |partition| {
            self.partition_bitmap.get(*partition / 8).is_none_or(|byte| (*byte >> (*partition % 8)) & 1 == 1)
        })
    }

    fn partition(&self) -> usize {
        usize::try_from(self.partition_id).unwrap_or(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    #[test]
    fn a_wide_report_is_small_and_keeps_partitions_sums_and_hot_blocks() {
        let written: Vec<usize> = (0..10_000).filter(|partition| partition % 7 != 0).collect();
        let block = |partition: &usize| ShuffleOutput {
            partition_id: *partition as u64,
            num_rows: 3,
            num_bytes: if *partition == 9_001 { 1 << 30 } else { 100 },
            file_id: Some(4),
            is_sort_shuffle: true,
            ..ShuffleOutput::default()
        };
        let report = compress(written.iter().map(block).collect());
        assert!(report.iter().map(Message::encoded_len).sum::<usize>() < 2_500);
        let mut found: Vec<usize> = report.iter().flat_map(|entry| entry.partitions(0..usize::MAX)).collect();
        found.sort_unstable();
        assert_eq!(found, written);
        assert!(report.iter().all(|entry| entry.num_rows == 3 * entry.blocks() && entry.file_id == Some(4)));
        assert!(report.contains(&block(&9_001)));
        assert_eq!(report.iter().flat_map(|entry| entry.partitions(699..702)).count(), 2);
    }
}
