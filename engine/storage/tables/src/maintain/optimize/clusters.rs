//! Which files are clustered together: written again with their rows in the order of a curve through several columns. Pure.
//!
//! Files that were clustered together are a *run*, which is known by tags of its files. Other writers do not keep tags of
//! files that they write again, and so they give no false ones. New files become a run of their own, into which smaller runs are
//! taken. So a row is written again only when its run has at least doubled: a table has few runs, and each commit costs little.

use std::collections::{BTreeMap, HashMap};

use lake_engine_delta::LiveFile;

use super::bins::{OWN_TAGS, in_order, is_worn};

/// The columns that a file is clustered by.
const BY: &str = "lake.clusterBy";
/// What the files have in common that were clustered together.
const RUN: &str = "lake.clusterRun";
/// Full files in one run: what is sorted together. More of them would be narrower, and take longer.
const FULL_FILES: u64 = 32;
/// Tasks that share a run each write at least this part of a full file, and at least so many bytes.
const PARTS_OF_A_FILE: u64 = 4;
const MIN_RANGE_BYTES: u64 = 1 << 20;

/// What the files of a table are clustered by.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::maintain) struct ClusterBy {
    /// The columns by name.
    pub(super) names: Vec<String>,
    /// Their positions in the table.
    pub(super) positions: Vec<usize>,
}

impl ClusterBy {
    /// As a tag has it: the order of the columns makes no difference.
    fn tag(&self) -> String {
        let mut names = self.names.clone();
        names.sort_unstable();
        serde_json::Value::from(names).to_string()
    }

    /// The tags of new files that belong to `run`.
    pub(super) fn tags(&self, run: String) -> HashMap<String, Option<String>> {
        HashMap::from([(BY.to_owned(), Some(self.tag())), (RUN.to_owned(), Some(run))])
    }
}

/// Whether the file is of a run, whatever it is clustered by.
pub(super) fn is_clustered(file: &LiveFile) -> bool {
    tag(file, BY).is_some()
}

fn tag<'a>(file: &'a LiveFile, name: &str) -> Option<&'a str> {
    file.tags.as_ref()?.get(name)?.as_deref()
}

/// Whether the file may be written again. Tags of ours that are about its rows would be lost.
pub(super) fn is_free(file: &LiveFile) -> bool {
    let mut names = file.tags.iter().flatten().map(|(name, _)| name.as_str());
    names.all(|name| !name.starts_with(OWN_TAGS) || name == BY || name == RUN)
}

/// How much is sorted at once, for files of this size.
pub(super) fn run_bytes(target_bytes: u64) -> u64 {
    target_bytes.saturating_mul(FULL_FILES)
}

/// Among how many tasks a run of `bytes` is divided by ranges, when runs of `all_bytes` are to be sorted. That takes a shuffle and a
/// query of its own, so it must at least halve the time.
pub(super) fn range_count(bytes: u64, all_bytes: u64, target_bytes: u64, cores: usize) -> usize {
    let ranges = (bytes / (target_bytes / PARTS_OF_A_FILE).max(MIN_RANGE_BYTES)).min(cores as u64);
    let is_faster = bytes.saturating_mul(ranges) / 2 >= all_bytes.max(1);
    if is_faster { usize::try_from(ranges).unwrap_or(cores) } else { 1 }
}

/// Groups of files of one partition with `most_bytes` each, if no file has more. Those that are clustered by these columns and
/// have few deleted rows are in none, unless new ones outweigh them.
pub(super) fn clusters(files: Vec<LiveFile>, by: &ClusterBy, target_bytes: u64, most_bytes: u64) -> Vec<Vec<LiveFile>> {
    let wanted = by.tag();
    let mut partitions: BTreeMap<_, Partition> = BTreeMap::new();
    for file in files.into_iter().filter(is_free) {
        let partition =
            partitions.entry((file.partition_values.clone(), file.hidden_partition().map(str::to_owned))).or_default();
        match tag(&file, RUN).filter(|_| tag(&file, BY) == Some(wanted.as_str()) && !is_worn(&file)) {
            Some(run) => partition.runs.entry(run.to_owned()).or_default().push(file),
            None => partition.new.push(file),
        }
    }
    partitions.into_values().flat_map(|partition| partition.groups(target_bytes, most_bytes)).collect()
}

#[derive(Default)]
struct Partition {
    new: Vec<LiveFile>,
    runs: BTreeMap<String, Vec<LiveFile>>,
}

impl Partition {
    fn groups(self, target_bytes: u64, most_bytes: u64) -> Vec<Vec<LiveFile>> {
        let mut groups = in_order(self.new, most_bytes);
        let Some(mut last) = groups.pop() else { return groups };
        let mut bytes = size(&last);
        let mut runs: Vec<Vec<LiveFile>> = self.runs.into_values().collect();
        runs.sort_by_key(|run| size(run));
        for run in runs {
            let more = size(&run);
            if more > bytes || bytes.saturating_add(more) > most_bytes {
                break;
            }
            bytes = bytes.saturating_add(more);
            last.extend(run);
        }
        groups.push(last);
        // Alone, a file would come out as it is; what arrives later may go with it.
        if let [only] = groups.as_slice()
            && let [file] = only.as_slice()
            && !is_worn(file)
            && file.size / 2 <= target_bytes
        {
            return Vec::new();
        }
        groups
    }
}

/// Bytes of the files.
pub(super) fn size(files: &[LiveFile]) -> u64 {
    files.iter().map(|file| file.size).sum()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn by(names: &str) -> ClusterBy {
        ClusterBy { names: names.split(' ').map(str::to_owned).collect(), positions: Vec::new() }
    }

    fn file(number: usize, size: u64, day: &str) -> LiveFile {
        LiveFile {
            path: format!("{number}"),
            size,
            modified_ms: i64::try_from(number).unwrap(),
            partition_values: [("day".to_owned(), Some(day.to_owned()))].into(),
            ..LiveFile::default()
        }
    }

    fn tagged(file: LiveFile, by: &ClusterBy, run: &str) -> LiveFile {
        LiveFile { tags: Some(by.tags(run.to_owned()).into_iter().collect()), ..file }
    }

    fn paths(groups: &[Vec<LiveFile>]) -> Vec<String> {
        let path = |file: &LiveFile| file.path.clone();
        groups.iter().map(|group| group.iter().map(path).collect::<Vec<_>>().join(" ")).collect()
    }

    #[test]
    fn new_files_go_with_the_runs_that_they_outweigh() {
        let columns = by("a b");
        let run = |number, size, run: &str| tagged(file(number, size, "x"), &columns, run);
        let clustered = [run(1, 90, "large"), run(2, 90, "large"), run(3, 20, "small"), run(4, 10, "small")];
        let found = |new: &[u64], by: &ClusterBy| {
            let new = new.iter().enumerate().map(|(number, size)| file(10 + number, *size, "x"));
            paths(&clusters(clustered.iter().cloned().chain(new).collect(), by, 100, 3200))
        };
        assert!(found(&[], &columns).is_empty());
        assert_eq!(found(&[10, 10], &columns), ["10 11"]);
        assert_eq!(found(&[20, 20], &columns), ["10 11 3 4"]);
        assert_eq!(found(&[100, 100], &columns), ["10 11 3 4 1 2"]);
        assert!(found(&[10], &columns).is_empty());
        // The order of the columns does not matter, but which ones they are does.
        assert!(found(&[], &by("b a")).is_empty());
        assert_eq!(found(&[], &by("a c")), ["1 2 3 4"]);
    }

    #[test]
    fn a_run_is_divided_when_cores_would_be_idle_and_its_files_stay_large() {
        for (run, all, cores, expected) in [(200, 200, 4, 4), (200, 200, 64, 6), (200, 800, 4, 1), (50, 50, 4, 1)] {
            assert_eq!(range_count(run << 20, all << 20, 128 << 20, cores), expected, "{run} {all} {cores}");
        }
    }

    #[test]
    fn one_new_file_waits_for_others_unless_it_is_cut() {
        for (size, expected) in [(100, 0), (201, 0), (202, 1)] {
            assert_eq!(clusters(vec![file(1, size, "x")], &by("a"), 100, 3200).len(), expected, "{size}");
        }
    }

    #[test]
    fn files_with_other_tags_of_ours_stay() {
        let slice = |number| {
            let tags = Some([("lake.slice".to_owned(), None)].into());
            LiveFile { tags, ..file(number, 1000, "x") }
        };
        assert!(clusters(vec![slice(1), slice(2)], &by("a"), 100, 3200).is_empty());
    }

    proptest! {
        #[test]
        fn each_file_is_in_one_group_at_most_and_a_second_time_there_is_nothing_to_do(
            files in proptest::collection::vec((1_u64..400, 0_usize..3, 0_usize..6), 0..40)
        ) {
            let columns = by("a b");
            let of = |(number, (size, day, run)): (usize, (u64, usize, usize))| {
                let file = file(number, size, ["x", "y", "z"][day]);
                if run < 3 { tagged(file, &columns, &format!("{run}")) } else { file }
            };
            let files: Vec<LiveFile> = files.into_iter().enumerate().map(of).collect();
            let groups = clusters(files.clone(), &columns, 100, 1000);
            let mut after: BTreeMap<String, LiveFile> =
                files.into_iter().map(|file| (file.path.clone(), file)).collect();
            for (number, group) in groups.iter().enumerate() {
                prop_assert!(group.iter().all(|file| file.partition_values == group[0].partition_values));
                prop_assert!(size(group) <= 1000);
                for file in group {
                    prop_assert!(after.remove(&file.path).is_some(), "{} is in two groups", file.path);
                }
                let merged = LiveFile { path: format!("new {number}"), size: size(group), ..group[0].clone() };
                after.insert(merged.path.clone(), tagged(merged, &columns, "new"));
            }
            let again = clusters(after.into_values().collect(), &columns, 100, 1000);
            prop_assert!(again.is_empty(), "{:?}", paths(&again));
        }
    }
}
