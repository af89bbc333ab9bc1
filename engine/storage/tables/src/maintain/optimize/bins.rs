//! Which files are written again together. Pure.

use std::collections::BTreeMap;

use lake_engine_delta::LiveFile;
use lake_engine_delta::log::stats;

use super::clusters::{is_clustered, is_free};

/// A file with this share of deleted rows is written again, whatever its size is: one in twenty, as in Spark.
const MOST_DELETED: u64 = 20;
/// A smaller file is written again in no time.
const HEAVY_BYTES: u64 = 256 << 10;
/// Tags of our own say what the rows of a file have in common: they would be lost.
pub(super) const OWN_TAGS: &str = "lake.";

/// Whether a file is worth being merged with others. One that is clustered has its size for a reason.
pub(super) fn is_wanted(file: &LiveFile, target_bytes: u64) -> bool {
    is_free(file) && (is_worn(file) || (is_small(file, target_bytes) && !is_clustered(file)))
}

/// Two of them fit into one file.
fn is_small(file: &LiveFile, target_bytes: u64) -> bool {
    file.size <= target_bytes / 2
}

pub(super) fn is_worn(file: &LiveFile) -> bool {
    let deleted = file.deleted_rows();
    let is_much = |live: u64| deleted.saturating_mul(MOST_DELETED) >= live.saturating_add(deleted);
    deleted > 0 && stats::live_rows(file).is_none_or(is_much)
}

/// Groups of files of one partition, each of which becomes one file of about the target size. A file that would be alone stays
/// as it is, unless many of its rows are deleted.
pub(super) fn bins(files: Vec<LiveFile>, target_bytes: u64) -> Vec<Vec<LiveFile>> {
    let mut bins = in_partitions(files, target_bytes);
    bins.retain(|bin| bin.len() > 1 || bin.iter().any(is_worn));
    bins
}

/// All files, in groups of one partition and about this size.
pub(super) fn in_partitions(files: Vec<LiveFile>, target_bytes: u64) -> Vec<Vec<LiveFile>> {
    let mut partitions: BTreeMap<_, Vec<LiveFile>> = BTreeMap::new();
    for file in files {
        partitions
            .entry((file.partition_values.clone(), file.hidden_partition().map(str::to_owned)))
            .or_default()
            .push(file);
    }
    let mut bins = Vec::new();
    for files in partitions.into_values() {
        bins.extend(in_order(files, target_bytes));
    }
    bins
}

/// The bin without files that outweigh all smaller ones together. So a row of a table that gets small files all the time is
/// written again a few times, and not with each merge.
pub(super) fn without_heavy(mut bin: Vec<LiveFile>) -> Vec<LiveFile> {
    let mut sizes: Vec<u64> = bin.iter().map(|file| file.size).collect();
    sizes.sort_unstable();
    let (mut bytes, mut largest) = (0_u64, 0_u64);
    for size in sizes {
        if size < HEAVY_BYTES || size <= bytes {
            largest = size;
        }
        bytes = bytes.saturating_add(size);
    }
    bin.retain(|file| file.size <= largest || is_worn(file));
    bin
}

/// Groups with `most_bytes` each, if no file has more. Files that came after each other stay together, so that statistics of
/// times and numbers remain narrow.
pub(super) fn in_order(mut files: Vec<LiveFile>, most_bytes: u64) -> Vec<Vec<LiveFile>> {
    files.sort_by(|one, other| (one.modified_ms, &one.path).cmp(&(other.modified_ms, &other.path)));
    let (mut groups, mut group, mut bytes) = (Vec::new(), Vec::new(), 0_u64);
    for file in files {
        if !group.is_empty() && bytes.saturating_add(file.size) > most_bytes {
            groups.push(std::mem::take(&mut group));
            bytes = 0;
        }
        bytes = bytes.saturating_add(file.size);
        group.push(file);
    }
    if !group.is_empty() {
        groups.push(group);
    }
    groups
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use deltalake_core::kernel::{DeletionVectorDescriptor, StorageType};
    use proptest::prelude::*;

    use super::*;

    fn file(number: usize, size: u64, day: &str, deleted: i64) -> LiveFile {
        let vector = DeletionVectorDescriptor {
            storage_type: StorageType::Inline,
            path_or_inline_dv: String::new(),
            offset: None,
            size_in_bytes: 0,
            cardinality: deleted,
        };
        LiveFile {
            path: format!("{number}"),
            size,
            modified_ms: i64::try_from(number).unwrap(),
            partition_values: [("day".to_owned(), Some(day.to_owned()))].into(),
            stats: Some("{\"numRecords\":100}".to_owned()),
            deletion_vector: (deleted > 0).then_some(vector),
            tags: None,
            base_row_id: None,
            row_version: None,
        }
    }

    #[test]
    fn small_files_and_those_with_many_deleted_rows_are_wanted() {
        for (size, deleted, expected) in [(50, 0, true), (51, 0, false), (99, 4, false), (99, 5, true), (500, 60, true)]
        {
            assert_eq!(is_wanted(&file(0, size, "a", deleted), 100), expected, "{size} {deleted}");
        }
        let tagged = LiveFile { tags: Some([("lake.slice".to_owned(), None)].into()), ..file(0, 1, "a", 0) };
        assert!(!is_wanted(&tagged, 100));
        let clustered = |deleted| {
            let tags = Some([("lake.clusterBy".to_owned(), Some("[\"a\"]".to_owned()))].into());
            LiveFile { tags, ..file(0, 1, "a", deleted) }
        };
        assert!(!is_wanted(&clustered(0), 100) && is_wanted(&clustered(5), 100));
    }

    #[test]
    fn a_heavy_file_stays_until_the_smaller_ones_weigh_as_much() {
        let merged = |kilobytes: &[u64], deleted: i64| -> Vec<u64> {
            let bin = kilobytes.iter().enumerate().map(|(number, size)| file(number, *size << 10, "a", deleted));
            without_heavy(bin.collect()).iter().map(|file| file.size >> 10).collect()
        };
        assert_eq!(merged(&[9_000, 1_000, 5, 5], 0), [5, 5]);
        assert_eq!(merged(&[9_000, 1_000, 995, 5], 0), [1_000, 995, 5]);
        assert_eq!(merged(&[1_000, 1_000, 1_000], 0), [1_000, 1_000, 1_000]);
        assert_eq!(merged(&[200, 5, 5], 0), [200, 5, 5]);
        assert_eq!(merged(&[9_000, 5], 50), [9_000, 5], "many of its rows are deleted");
    }

    proptest! {
        #[test]
        fn each_file_is_in_one_bin_of_its_partition_that_fits(
            files in proptest::collection::vec((1_u64..80, 0_usize..3, 0_i64..30), 0..60)
        ) {
            let of = |(number, (size, day, deleted)): (usize, (u64, usize, i64))| {
                file(number, size, ["a", "b", "c"][day], if deleted < 20 { 0 } else { deleted - 20 })
            };
            let files: Vec<LiveFile> = files.into_iter().enumerate().map(of).collect();
            let bins = bins(files.clone(), 100);
            let mut seen = BTreeSet::new();
            for bin in &bins {
                prop_assert!(bin.iter().all(|file| file.partition_values == bin[0].partition_values));
                prop_assert!(bin.len() == 1 || bin.iter().map(|file| file.size).sum::<u64>() <= 100);
                prop_assert!(bin.len() > 1 || is_worn(&bin[0]));
                prop_assert!(bin.iter().all(|file| seen.insert(file.path.clone())));
            }
            let left: Vec<&LiveFile> = files.iter().filter(|file| !seen.contains(&file.path)).collect();
            prop_assert!(left.iter().all(|file| !is_worn(file)));
        }
    }
}
