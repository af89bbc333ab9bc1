//! Arithmetic over the offsets of topics. Pure.

use super::settings::Positions;

pub(super) fn partitions(positions: &Positions) -> impl Iterator<Item = ((&str, i32), i64)> {
    positions.iter().flat_map(|(topic, all)| all.iter().map(move |(partition, at)| ((topic.as_str(), *partition), *at)))
}

pub(super) fn get(positions: &Positions, (topic, partition): (&str, i32)) -> Option<i64> {
    positions.get(topic)?.get(&partition).copied()
}

pub(super) fn backlog(start: &Positions, ends: &Positions) -> u64 {
    partitions(ends).map(|(key, end)| u64::try_from(end - get(start, key).unwrap_or(0)).unwrap_or(0)).sum()
}

/// Divides `max` records among the partitions by their backlog. Each that has one gets a record at least.
pub(super) fn limit_ends(start: &Positions, ends: &mut Positions, max: u64) {
    let total = i128::from(backlog(start, ends).max(1));
    for (topic, ends) in ends {
        for (partition, end) in ends {
            let at = get(start, (topic, *partition)).unwrap_or(0);
            let share = i128::from(max) * i128::from(*end - at) / total;
            *end = at.saturating_add(i64::try_from(share.max(1)).unwrap_or(i64::MAX)).min(*end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_is_shared_by_backlog_and_starves_no_partition() {
        let positions = |offsets: [i64; 4]| Positions::from([("t".to_owned(), (0..).zip(offsets).collect())]);
        let mut ends = positions([1_010, 3_000, 6, 7]);
        limit_ends(&positions([10, 0, 5, 7]), &mut ends, 100);
        assert_eq!(ends, positions([34, 74, 6, 7]));
    }
}
