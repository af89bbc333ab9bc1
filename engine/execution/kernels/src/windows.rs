//! Window functions over many whole partitions at once. Pure.
//!
//! Rows are sorted by partition and order. *Bounds* are the first row of each run and then the number of rows, so they begin with 0.

mod aggregates;

use std::iter;
use std::ops::Range;
use std::sync::Arc;

use arrow::array::{ArrayRef, Float64Array, UInt64Array};
use arrow::buffer::NullBuffer;
use arrow::compute::partition;
use arrow::error::ArrowError;

/// A function of the place that a row has in its partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ranking {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    /// At least one tile.
    Ntile(usize),
}

/// One end of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FrameBound {
    Unbounded,
    /// So many rows after the current one.
    Rows(isize),
    /// The first or last peer of the current row.
    Peers,
}

/// The frame of each row. Neither starts nor ends ever decrease.
#[derive(Debug)]
pub struct Frames(Vec<Range<usize>>);

/// The bounds of the peer groups: the rows of a partition that have equal keys.
///
/// # Errors
/// For keys that cannot be compared.
pub fn peer_bounds(partitions: &[usize], keys: &[ArrayRef]) -> Result<Vec<usize>, ArrowError> {
    if keys.is_empty() {
        return Ok(partitions.to_vec());
    }
    let mut is_bound = vec![false; rows(partitions) + 1];
    partition(keys)?.ranges().into_iter().for_each(|run| is_bound[run.start] = true);
    partitions.iter().for_each(|bound| is_bound[*bound] = true);
    Ok((0..is_bound.len()).filter(|row| is_bound[*row]).collect())
}

impl Ranking {
    /// Whether it reads the peer groups. Otherwise any will do, such as the partitions.
    pub fn needs_peers(self) -> bool {
        !matches!(self, Self::RowNumber | Self::Ntile(_))
    }

    /// Doubles for the two fractions, unsigned longs for the others.
    pub fn evaluate(self, partitions: &[usize], peers: &[usize]) -> ArrayRef {
        let (mut numbers, mut fractions): (Vec<u64>, Vec<f64>) = (Vec::new(), Vec::new());
        let mut dense_rank = 0;
        for (partition, group) in peer_groups(partitions, peers) {
            let (first, end) = (group.start - partition.start, group.end - partition.start);
            dense_rank = if first == 0 { 1 } else { dense_rank + 1 };
            match self {
                Self::RowNumber => numbers.extend(first as u64 + 1..end as u64 + 1),
                Self::Rank => numbers.extend(iter::repeat_n(first as u64 + 1, group.len())),
                Self::DenseRank => numbers.extend(iter::repeat_n(dense_rank, group.len())),
                Self::Ntile(tiles) => numbers.extend((first..end).map(|row| tile(row, partition.len(), tiles))),
                Self::PercentRank => {
                    fractions.extend(iter::repeat_n(first as f64 / (partition.len() - 1).max(1) as f64, group.len()));
                }
                Self::CumeDist => fractions.extend(iter::repeat_n(end as f64 / partition.len() as f64, group.len())),
            }
        }
        match self {
            Self::PercentRank | Self::CumeDist => Arc::new(Float64Array::from(fractions)),
            _ => Arc::new(UInt64Array::from(numbers)),
        }
    }
}

impl Frames {
    /// Both bounds are inclusive. `peers` matter only for [`FrameBound::Peers`].
    pub fn new(partitions: &[usize], peers: &[usize], start: FrameBound, end: FrameBound) -> Self {
        let mut frames = Vec::with_capacity(rows(partitions));
        for (partition, group) in peer_groups(partitions, peers) {
            let shifted = |row: usize, by: isize| row.saturating_add_signed(by).clamp(partition.start, partition.end);
            frames.extend(group.clone().map(|row| {
                let first = match start {
                    FrameBound::Unbounded => partition.start,
                    FrameBound::Rows(offset) => shifted(row, offset),
                    FrameBound::Peers => group.start,
                };
                let after = match end {
                    FrameBound::Unbounded => partition.end,
                    FrameBound::Rows(offset) => shifted(row + 1, offset),
                    FrameBound::Peers => group.end,
                };
                first..after.max(first)
            }));
        }
        Self(frames)
    }

    /// The row that is `nth` in each frame, from 1, or from -1 at its end; NULL when there is none. Rows that are NULL in `skipped`
    /// do not count.
    pub fn nth(&self, nth: isize, skipped: Option<&NullBuffer>) -> UInt64Array {
        let distance = nth.unsigned_abs().max(1);
        let pick = |frame: Range<usize>| {
            (distance <= frame.len()).then(|| if nth > 0 { frame.start + distance - 1 } else { frame.end - distance })
        };
        let Some(nulls) = skipped else {
            return self.0.iter().map(|frame| pick(frame.clone()).map(|row| row as u64)).collect();
        };
        let (before, candidates) = (valid_before(nulls), nulls.valid_indices().collect::<Vec<usize>>());
        let row = |frame: &Range<usize>| pick(before[frame.start]..before[frame.end]).map(|at| candidates[at] as u64);
        self.0.iter().map(row).collect()
    }
}

/// Each peer group with its partition.
fn peer_groups<'a>(
    partitions: &'a [usize],
    peers: &'a [usize],
) -> impl Iterator<Item = (Range<usize>, Range<usize>)> + 'a {
    let mut at = 0;
    peers.windows(2).filter(|group| group[0] < group[1]).map(move |group| {
        while partitions[at + 1] <= group[0] {
            at += 1;
        }
        (partitions[at]..partitions[at + 1], group[0]..group[1])
    })
}

fn rows(bounds: &[usize]) -> usize {
    bounds.last().copied().unwrap_or(0)
}

/// From 1. The first tiles have one row more when the rows do not divide evenly.
fn tile(row: usize, rows: usize, tiles: usize) -> u64 {
    let (size, larger) = (rows / tiles.max(1), rows % tiles.max(1));
    let tile = if row < larger * (size + 1) { row / (size + 1) } else { (row - larger) / size };
    tile as u64 + 1
}

/// How many values there are before each row, and before the end.
fn valid_before(nulls: &NullBuffer) -> Vec<usize> {
    let mut count = 0;
    let after = nulls.iter().map(|is_valid| {
        count += usize::from(is_valid);
        count
    });
    iter::once(0).chain(after).collect()
}
