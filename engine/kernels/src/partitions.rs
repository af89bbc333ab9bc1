//! The rows of each partition of a shuffle. Pure.

/// Adds the position of each row of a batch to the partition of its hash, which is the remainder by their count.
pub fn scatter(batch: usize, hashes: &[u64], partitions: &mut [Vec<(usize, usize)>]) {
    let count = partitions.len() as u64;
    let mut push = |row: usize, partition: u64| partitions[usize::try_from(partition).unwrap_or(0)].push((batch, row));
    if count.is_power_of_two() {
        hashes.iter().enumerate().for_each(|(row, hash)| push(row, hash & (count - 1)));
    } else {
        hashes.iter().enumerate().for_each(|(row, hash)| push(row, hash % count));
    }
}
