//! Which records a step reads: those behind what its table has, up to the ends of the partitions when it was planned. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::client::Topic;

/// A part with fewer records is not worth a task of its own.
const LEAST_RECORDS: u64 = 50_000;

/// Records of a partition, by their offsets. A piece of a work list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Range {
    pub partition: i32,
    pub from: i64,
    pub until: i64,
}

impl Range {
    /// How many records there are at most: some offsets have none.
    pub(super) fn records(&self) -> u64 {
        u64::try_from(self.until.saturating_sub(self.from)).unwrap_or(0)
    }
}

/// What happens to a partition whose next record is not there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missing {
    Refused,
    /// It goes on with the first record that is there.
    First,
    /// It goes on with what arrives from now on.
    Later,
}

/// A position that leads to no record of the partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gap {
    /// The records from `from` to `first` were removed before they were read.
    Removed { partition: i32, from: i64, first: i64 },
    /// The partition ends before what was read of it.
    Lost { partition: i32, from: i64, end: i64 },
    /// Other records have taken offsets before `from` since these were read.
    Cut { partition: i32, from: i64 },
}

/// What there is behind the positions that a table knows. A table that knows none begins with the first records. Otherwise
/// partitions that it does not know are new, and all of their records are due, from offset 0. Compaction leaves holes, and does
/// not move the first offset.
pub fn behind(known: &BTreeMap<i32, i64>, topic: &Topic, missing: Missing) -> Result<Vec<Range>, Gap> {
    let mut ranges = Vec::with_capacity(topic.partitions.len());
    for (&partition, offsets) in &topic.partitions {
        let begin = if known.is_empty() { offsets.first } else { 0 };
        let from = known.get(&partition).copied().unwrap_or(begin);
        let is_there = (offsets.first..=offsets.end).contains(&from);
        let from = match missing {
            _ if is_there => from,
            Missing::First => offsets.first,
            Missing::Later => offsets.end,
            Missing::Refused if from < offsets.first => {
                return Err(Gap::Removed { partition, from, first: offsets.first });
            }
            Missing::Refused => return Err(Gap::Lost { partition, from, end: offsets.end }),
        };
        ranges.push(Range { partition, from, until: offsets.end });
    }
    Ok(ranges)
}

/// The last offsets before a position, where they are still there. Several, because some offsets have no record.
pub(super) fn before(topic: &Topic, partition: i32, position: i64) -> Option<Range> {
    const LAST: i64 = 100;
    let offsets =
        topic.partitions.get(&partition).filter(|offsets| offsets.first < position && position <= offsets.end)?;
    Some(Range { partition, from: offsets.first.max(position - LAST), until: position })
}

/// The first and the last records of a few partitions: they say what columns there are, also when these change.
pub(super) fn samples(topic: &Topic) -> Vec<Range> {
    const PARTITIONS: usize = 8;
    const FIRST: i64 = 20;
    const LAST: i64 = 200;
    let mut samples = Vec::new();
    let filled = topic.partitions.iter().filter(|(_, offsets)| offsets.first < offsets.end);
    for (&partition, offsets) in filled.take(PARTITIONS) {
        let last = offsets.first.max(offsets.end - LAST);
        let first = last.min(offsets.first + FIRST);
        samples.push(Range { partition, from: offsets.first, until: first });
        samples.push(Range { partition, from: last, until: offsets.end });
    }
    samples.retain(|sample| sample.from < sample.until);
    samples
}

/// The same records in parts that `tasks` can read at once.
pub(super) fn split(ranges: &[Range], tasks: usize) -> Vec<Range> {
    let all: u64 = ranges.iter().map(Range::records).sum();
    let most = (all / u64::try_from(tasks.max(1)).unwrap_or(1)).max(LEAST_RECORDS);
    let step = i64::try_from(most).unwrap_or(i64::MAX);
    let mut parts = Vec::new();
    for range in ranges {
        let mut from = range.from;
        while from < range.until {
            let until = from.saturating_add(step).min(range.until);
            parts.push(Range { from, until, ..*range });
            from = until;
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::super::client::Offsets;
    use super::*;

    fn topic(partitions: &[(i32, i64, i64)]) -> Topic {
        let offsets = |&(partition, first, end): &(i32, i64, i64)| (partition, Offsets { first, end });
        Topic { id: "t".to_owned(), partitions: partitions.iter().map(offsets).collect(), epochs: BTreeMap::new() }
    }

    fn range(partition: i32, from: i64, until: i64) -> Range {
        Range { partition, from, until }
    }

    #[test]
    fn a_step_goes_on_behind_what_its_table_has_and_begins_with_new_partitions() {
        let found =
            behind(&BTreeMap::from([(0, 7), (1, 4)]), &topic(&[(0, 2, 9), (1, 4, 4), (2, 0, 3)]), Missing::Refused);
        assert_eq!(found.unwrap(), [range(0, 7, 9), range(1, 4, 4), range(2, 0, 3)]);
    }

    #[test]
    fn records_that_are_not_there_are_missed() {
        let known = BTreeMap::from([(0, 7)]);
        for (offsets, gap, first, later) in [
            ((0, 8, 12), Gap::Removed { partition: 0, from: 7, first: 8 }, 8, 12),
            ((0, 0, 5), Gap::Lost { partition: 0, from: 7, end: 5 }, 0, 5),
        ] {
            let topic = topic(&[offsets]);
            assert_eq!(behind(&known, &topic, Missing::Refused), Err(gap));
            assert_eq!(behind(&known, &topic, Missing::First), Ok(vec![range(0, first, offsets.2)]));
            assert_eq!(behind(&known, &topic, Missing::Later), Ok(vec![range(0, later, offsets.2)]));
        }
    }

    #[test]
    fn a_new_partition_that_has_lost_records_is_a_gap_unless_nothing_was_read_before() {
        let (known, topic) = (BTreeMap::from([(0, 7)]), topic(&[(0, 2, 9), (1, 4, 6)]));
        assert_eq!(behind(&known, &topic, Missing::Refused), Err(Gap::Removed { partition: 1, from: 0, first: 4 }));
        assert_eq!(behind(&known, &topic, Missing::First), Ok(vec![range(0, 7, 9), range(1, 4, 6)]));
        assert_eq!(behind(&known, &topic, Missing::Later), Ok(vec![range(0, 7, 9), range(1, 6, 6)]));
        assert_eq!(behind(&BTreeMap::new(), &topic, Missing::Refused), Ok(vec![range(0, 2, 9), range(1, 4, 6)]));
    }

    #[test]
    fn only_offsets_that_are_there_are_looked_at_before_a_position() {
        let topic = topic(&[(0, 5, 1_000)]);
        let found = [5, 6, 1_000, 1_001].map(|position| before(&topic, 0, position));
        assert_eq!(found, [None, Some(range(0, 5, 6)), Some(range(0, 900, 1_000)), None]);
    }

    #[test]
    fn samples_are_the_first_and_the_last_records_and_none_twice() {
        assert_eq!(samples(&topic(&[(0, 5, 1_000), (1, 3, 3)])), [range(0, 5, 25), range(0, 800, 1_000)]);
        assert_eq!(samples(&topic(&[(0, 0, 210)])), [range(0, 0, 10), range(0, 10, 210)]);
        assert_eq!(samples(&topic(&[(0, 0, 50)])), [range(0, 0, 50)]);
    }

    #[test]
    fn large_partitions_are_read_by_several_tasks() {
        let whole = [range(0, 10, 200_010), range(1, 0, 0), range(2, 0, 9)];
        let parts = split(&whole, 2);
        assert_eq!(parts, [range(0, 10, 100_014), range(0, 100_014, 200_010), range(2, 0, 9)]);
        assert_eq!(split(&whole, 100).len(), 5);
        assert_eq!(split(&[], 4), []);
    }
}
