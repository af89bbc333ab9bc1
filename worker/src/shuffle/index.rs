//! The index of a map output: where its data file has the batches of each partition. Edge.
//!
//! All numbers have eight bytes, the lowest first: the count of partitions, for each partition and behind the last one the count of
//! all earlier extents, and then the start and the end of each extent.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const NUMBER_BYTES: u64 = size_of::<u64>() as u64;

/// The bytes of one Arrow IPC stream in a data file.
pub(crate) type Extent = Range<u64>;

/// The index of a data file.
pub(crate) fn path(data: &Path) -> PathBuf {
    data.with_extension("arrow.index")
}

pub(crate) fn encode(partitions: &[Vec<Extent>]) -> Vec<u8> {
    let ends = partitions.iter().scan(0, |count, extents| {
        *count += extents.len() as u64;
        Some(*count)
    });
    let bounds = partitions.iter().flatten().flat_map(|extent| [extent.start, extent.end]);
    [partitions.len() as u64, 0].into_iter().chain(ends).chain(bounds).flat_map(u64::to_le_bytes).collect()
}

/// Reads only what the index of `data` says of one partition.
pub(crate) fn extents(data: &Path, partition: u64) -> io::Result<Vec<Extent>> {
    let invalid = || io::Error::from(io::ErrorKind::InvalidData);
    let file = File::open(path(data))?;
    let all = file.metadata()?.len() / NUMBER_BYTES;
    let numbers = |first: u64, count: u64| {
        let count = first.checked_add(count).filter(|end| *end <= all).map(|_| count).ok_or_else(invalid)?;
        let mut bytes = vec![0; usize::try_from(count * NUMBER_BYTES).map_err(|_| invalid())?];
        file.read_exact_at(&mut bytes, first * NUMBER_BYTES)?;
        io::Result::Ok(Vec::from_iter(bytes.as_chunks().0.iter().map(|number| u64::from_le_bytes(*number))))
    };
    let partitions = numbers(0, 1)?.pop().filter(|count| partition < *count && *count < all).ok_or_else(invalid)?;
    let (first, end) = match numbers(1 + partition, 2)?[..] {
        [first, end] if first <= end && end <= all => (first, end),
        _ => return Err(invalid()),
    };
    let bounds = numbers(2 + partitions + 2 * first, 2 * (end - first))?;
    let extent = |[start, end]: &[u64; 2]| if start < end { Ok(*start..*end) } else { Err(invalid()) };
    bounds.as_chunks().0.iter().map(extent).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_finds_its_extents_and_no_damage_gives_those_of_another() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data.arrow");
        let partitions = [vec![0..8, 24..32], vec![], Vec::from_iter(Some(8..24))];
        let whole = encode(&partitions);
        for length in 0..=whole.len() {
            std::fs::write(path(&data), &whole[..length]).unwrap();
            for (partition, expected) in (0..).zip(&partitions) {
                let found = extents(&data, partition).ok();
                assert!(found.as_ref() == Some(expected) || (found.is_none() && length < whole.len()), "{length}");
            }
            assert!(extents(&data, 3).is_err());
        }
    }
}
