//! Whether a commit was made before or after a transaction took its snapshot. Pure.
//!
//! Each table has a log of its own, so only time orders the commits of two tables.

use std::collections::VecDeque;

use chrono::{DateTime, TimeDelta, Utc};

/// How far the time of an object in a store may be from the moment at which it appeared. Stores count whole seconds, by their
/// own clocks.
const STORE_MARGIN: TimeDelta = TimeDelta::seconds(3);
const MAX_RECENT_COMMITS: usize = 4096;

/// Two times of this process, between which something has happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// It had not happened before this.
    pub since: DateTime<Utc>,
    /// It had happened by then.
    pub until: DateTime<Utc>,
}

impl Window {
    /// When an entry of a log has appeared whose time in the store is `written`. `None` when the store's clock is ahead of `now`.
    pub fn from_entry(written: DateTime<Utc>, scheme: &str, now: DateTime<Utc>) -> Option<Self> {
        let (since, until) = (written.checked_sub_signed(STORE_MARGIN)?, written.checked_add_signed(STORE_MARGIN)?);
        if since > now {
            return None;
        }
        // A local file has the time of this host, unless its file system cuts that to seconds.
        let is_exact = scheme == "file" && written.timestamp_subsec_nanos() != 0 && written <= now;
        Some(if is_exact { Self { since: written, until: written } } else { Self { since, until } })
    }

    /// `None` when either may have come first.
    pub fn is_before(self, snapshot: Self) -> Option<bool> {
        if self.until <= snapshot.since {
            return Some(true);
        }
        (self.since > snapshot.until).then_some(false)
    }
}

/// The last commits of this process, whose times it knows better than a store does.
#[derive(Debug, Default)]
pub struct RecentCommits(VecDeque<(String, i64, Window)>);

impl RecentCommits {
    /// Remembers a commit, and forgets the oldest.
    pub fn add(&mut self, table_id: &str, version: i64, window: Window) {
        if self.0.len() >= MAX_RECENT_COMMITS {
            self.0.pop_front();
        }
        self.0.push_back((table_id.to_owned(), version, window));
    }

    /// When this process made the commit, if it did.
    pub fn find(&self, table_id: &str, version: i64) -> Option<Window> {
        self.0.iter().rfind(|(id, known, _)| *known == version && id == table_id).map(|(.., window)| *window)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_near_the_snapshot_is_in_doubt_unless_its_time_is_exact() {
        let at = |millis| DateTime::from_timestamp_millis(millis).unwrap();
        let (snapshot, now) = (Window { since: at(10_500), until: at(10_500) }, at(20_000));
        for (scheme, written, expected) in [
            ("file", 10_499, Some(true)),
            ("file", 10_501, Some(false)),
            ("file", 10_000, None),
            ("file", 60_001, None),
            ("s3", 7_000, Some(true)),
            ("s3", 10_499, None),
            ("s3", 13_000, None),
            ("s3", 14_000, Some(false)),
        ] {
            let found = Window::from_entry(at(written), scheme, now).and_then(|entry| entry.is_before(snapshot));
            assert_eq!(found, expected, "{scheme} {written}");
        }
    }
}
