//! Which history a position in the log belongs to. Pure.
//!
//! A promoted standby and a recovered backup keep the system identifier, and give out positions again on a new timeline
//! (PostgreSQL manual, "Timelines").

use pgwire_replication::Lsn;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Timeline {
    pub(super) id: u32,
    /// Earlier timelines, each with the position where it was left. Two recoveries of one backup differ only here.
    ancestors: Vec<(u32, u64)>,
}

impl Timeline {
    /// `history` is the text of its history file; empty when there is none.
    pub(super) fn parse(id: u32, history: &str) -> Self {
        let ancestor = |line: &str| -> Option<(u32, u64)> {
            let mut words = line.split_whitespace();
            Some((words.next()?.parse().ok()?, Lsn::parse(words.next()?).ok()?.as_u64()))
        };
        Self { id, ancestors: history.lines().filter_map(ancestor).collect() }
    }

    /// Whether it has all that `earlier` had before `position`.
    pub(super) fn contains(&self, earlier: &Self, position: u64) -> bool {
        // A server may lack its history file.
        let has_same_past = self.ancestors.is_empty() || self.ancestors.starts_with(&earlier.ancestors);
        let is_left_later = self.ancestors.iter().any(|(id, left_at)| *id == earlier.id && *left_at >= position);
        has_same_past && (self.id == earlier.id || is_left_later)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_counts_on_timelines_that_branched_behind_it() {
        let first = Timeline::parse(1, "");
        let second = Timeline::parse(2, "1\t0/100\tno recovery target specified\n");
        let twin = Timeline::parse(2, "1\t0/80\tbefore 2026-01-01\n");
        let third = Timeline::parse(3, "1\t0/100\tx\n\n2\t0/200\tx\n");
        let sibling = Timeline::parse(3, "1\t0/100\tx\n");
        for (now, earlier, position, expected) in [
            (&second, &first, 0x100, true),
            (&second, &first, 0x101, false),
            (&third, &first, 0x100, true),
            (&third, &second, 0x200, true),
            (&third, &second, 0x201, false),
            (&second, &second, 0x900, true),
            (&twin, &second, 0x110, false),
            (&sibling, &second, 0x110, false),
            (&first, &second, 0x110, false),
        ] {
            assert_eq!(now.contains(earlier, position), expected, "{now:?} {earlier:?} {position}");
        }
    }
}
