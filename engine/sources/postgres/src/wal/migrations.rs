//! Which transactions have changed rows of a table and then altered it, so that nobody has seen those rows. Pure.
//!
//! The log does not name them. But a commit record lists what its transaction has changed in the catalogue, and the server
//! describes an altered table again before its next change.

use std::collections::BTreeSet;

/// That of a prepared transaction with the longest name, across the end of a page.
const MAX_PLAIN_COMMIT_BYTES: u64 = 296;

/// The transactions of one log. Each is known by the `_changed_at` of its changes.
#[derive(Debug, Default)]
pub(super) struct Migrations {
    /// The numbers of those that the catalogue names in its entries for the table.
    writers: BTreeSet<u32>,
    certain: Vec<i64>,
    /// They have long commit records, as have those with temporary tables or many savepoints.
    suspects: Vec<i64>,
    /// The table was described behind a change of theirs.
    before_description: BTreeSet<i64>,
    last: Option<i64>,
}

impl Migrations {
    pub(super) fn new(writers: BTreeSet<u32>) -> Self {
        Self { writers, ..Self::default() }
    }

    /// Takes a transaction that has changed rows of the table.
    pub(super) fn record_commit(&mut self, xid: u32, changed_us: i64, commit_bytes: u64) {
        self.last = Some(changed_us);
        if self.writers.contains(&xid) {
            self.certain.push(changed_us);
        } else if commit_bytes > MAX_PLAIN_COMMIT_BYTES {
            self.suspects.push(changed_us);
        }
    }

    /// Takes a description of the table, with the time of the last change before it.
    pub(super) fn record_description(&mut self, changed_us: i64) {
        self.before_description.insert(changed_us);
    }

    /// Other partitions are not described again when one is dropped, so nothing clears the suspects of such a table.
    pub(super) fn times(&self, is_partitioned: bool) -> Vec<i64> {
        let stays = |time: &i64| is_partitioned || self.last == Some(*time) || self.before_description.contains(time);
        self.suspects.iter().copied().filter(stays).chain(self.certain.iter().copied()).collect()
    }
}
