//! The rows of a batch in the order of their partitions. Pure.
//!
//! A batch is ordered while it is in the cache. Picking the rows of one partition from many unordered batches would load each
//! line of the cache once for each value in it.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, UInt64Array};
use arrow::compute::take;
use arrow::error::Result;

/// The rows of a partition are neighbours, and have kept their order.
pub struct PartitionedBatch {
    /// With all rows.
    pub columns: Vec<ArrayRef>,
    /// The first row of each partition, and the count of all rows.
    offsets: Vec<usize>,
}

impl PartitionedBatch {
    /// A row's partition is the remainder of its hash by their count, which is at least 1.
    ///
    /// # Errors
    /// Those of Arrow when it copies values.
    pub fn try_new(columns: Vec<ArrayRef>, hashes: &[u64], partitions: usize) -> Result<Self> {
        if partitions == 1 {
            return Ok(Self { columns, offsets: vec![0, hashes.len()] });
        }
        let count = partitions as u64;
        let remainder = |hash: &u64| if count.is_power_of_two() { hash & (count - 1) } else { hash % count };
        let targets: Vec<usize> = hashes.iter().map(|hash| usize::try_from(remainder(hash)).unwrap_or(0)).collect();
        let mut offsets = vec![0_usize; partitions + 1];
        for target in &targets {
            offsets[target + 1] += 1;
        }
        for partition in 0..partitions {
            offsets[partition + 1] += offsets[partition];
        }
        let (mut next, mut rows) = (offsets.clone(), vec![0_u64; targets.len()]);
        for (row, target) in (0_u64..).zip(targets) {
            rows[next[target]] = row;
            next[target] += 1;
        }
        let rows = UInt64Array::from(rows);
        let columns = columns.iter().map(|column| reorder(column, &rows)).collect::<Result<Vec<ArrayRef>>>()?;
        Ok(Self { columns, offsets })
    }
}

/// Batch and row of each row of the partition.
pub fn positions(batches: &[PartitionedBatch], partition: usize) -> Vec<(usize, usize)> {
    let rows = |batch: &PartitionedBatch| batch.offsets[partition]..batch.offsets[partition + 1];
    let mut positions = Vec::with_capacity(batches.iter().map(|batch| rows(batch).len()).sum());
    for (index, batch) in batches.iter().enumerate() {
        positions.extend(rows(batch).map(|row| (index, row)));
    }
    positions
}

/// Strings move with their views, unless rows share them.
fn reorder(column: &ArrayRef, rows: &UInt64Array) -> Result<ArrayRef> {
    let taken = take(column.as_ref(), rows, None)?;
    if let Some(strings) = taken.as_string_view_opt() {
        let held: usize = strings.data_buffers().iter().map(|buffer| buffer.len()).sum();
        if held > strings.len() && held >= strings.total_buffer_bytes_used() {
            return Ok(Arc::new(strings.gc()));
        }
    }
    Ok(taken)
}
