//! Changes of a partition whose times and positions in the database's log disagree. Pure.

use std::collections::BTreeMap;

/// Of so many records, the last change of each key is remembered at least.
pub(super) const MAX_REMEMBERED: i64 = 500_000;
/// One file of PostgreSQL's log.
const SEGMENT_BYTES: i64 = 16 << 20;

/// When and where a database has made the change that a record describes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stamp {
    pub(super) offset: i64,
    /// A hash of the record's key.
    pub(super) key: Option<u64>,
    pub(super) changed_us: i64,
    pub(super) is_snapshot: bool,
    pub(super) position: LogPosition,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LogPosition {
    /// Of PostgreSQL: that of the change, and that of the commit before its transaction.
    Wal { lsn: i64, last_commit: Option<i64> },
    /// Of MySQL and MariaDB.
    Binlog { file: i64, position: i64, row: i64 },
}

impl Stamp {
    /// Whether its time is that at which its statement began, which may have waited for the row.
    pub(super) fn may_be_early(&self) -> bool {
        matches!(self.position, LogPosition::Binlog { .. }) && !self.is_snapshot
    }
}

/// The recent changes of a partition.
#[derive(Debug, Default)]
pub(super) struct ChangeOrder {
    latest: BTreeMap<Option<u64>, Stamp>,
    /// What changes have become, by key, position and time: a connector sends them again after a crash.
    raised: BTreeMap<(Option<u64>, LogPosition, i64), Stamp>,
    pruned_at: i64,
    newest_us: i64,
    highest_lsn: i64,
    highest_commit: Option<i64>,
}

impl ChangeOrder {
    /// New times, by offset, for changes that follow another one of their key in the binlog and have an earlier time.
    pub(super) fn raise_times(&mut self, stamps: &[Stamp]) -> BTreeMap<i64, i64> {
        let mut times = BTreeMap::new();
        for stamp in stamps.iter().filter(|stamp| matches!(stamp.position, LogPosition::Binlog { .. })) {
            self.prune(stamp.offset);
            let identity = (stamp.key, stamp.position, stamp.changed_us);
            let latest = self.latest.entry(stamp.key).or_insert(*stamp);
            if let Some(known) = self.raised.get(&identity) {
                times.insert(stamp.offset, known.changed_us);
            } else if stamp.changed_us >= latest.changed_us {
                *latest = *stamp;
            } else if stamp.position >= latest.position {
                *latest = Stamp { changed_us: latest.changed_us.saturating_add(1), ..*stamp };
                times.insert(stamp.offset, latest.changed_us);
                self.raised.insert(identity, *latest);
            }
        }
        times
    }

    /// Takes the next change, and says whether it is the first one of another log of PostgreSQL, whose positions are lower.
    ///
    /// A lower position alone says nothing: a long transaction has one, and so has a change that is sent again.
    pub(super) fn begins_new_log(&mut self, stamp: &Stamp) -> bool {
        let LogPosition::Wal { lsn, last_commit } = stamp.position else { return false };
        let is_lower = match self.highest_commit {
            // Only a new connector knows no commit.
            Some(highest) => last_commit.unwrap_or(lsn).max(lsn) < highest,
            None => {
                let before = self.latest.get(&stamp.key).map(|latest| latest.position);
                matches!(before, Some(LogPosition::Wal { lsn: earlier, .. }) if lsn < earlier)
                    || lsn < (self.highest_lsn / 2).min(self.highest_lsn - SEGMENT_BYTES)
            }
        };
        let is_new = is_lower && stamp.changed_us > self.newest_us;
        if is_new {
            *self = Self::default();
        }
        self.prune(stamp.offset);
        if last_commit.is_none() && stamp.key.is_some() && !stamp.is_snapshot {
            self.latest.insert(stamp.key, *stamp);
        }
        self.newest_us = self.newest_us.max(stamp.changed_us);
        self.highest_lsn = self.highest_lsn.max(lsn);
        self.highest_commit = self.highest_commit.max(last_commit);
        is_new
    }

    fn prune(&mut self, offset: i64) {
        let oldest = offset - MAX_REMEMBERED;
        if self.pruned_at < oldest {
            self.latest.retain(|_, stamp| stamp.offset >= oldest);
            self.raised.retain(|_, stamp| stamp.offset >= oldest);
            self.pruned_at = offset;
        }
    }
}
