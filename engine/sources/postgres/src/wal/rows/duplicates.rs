//! Changes by keys that the database does not keep unique. Pure.
//!
//! A delete takes its key out of our table, although another row may still have that key. Such a row is stated again, as an
//! update behind the delete.

use std::collections::BTreeMap;

use super::super::pgoutput::Tuple;
use super::{Change, Changes, Clock, Key};

/// The last change of a key.
#[derive(Debug, Clone, Copy)]
pub(in crate::wal) struct LastChange {
    pub(in crate::wal) is_delete: bool,
    pub(in crate::wal) changed_us: i64,
}

impl Changes {
    /// Repeats a waiting row when it is the only one left of its key after a delete.
    pub(in crate::wal) fn restate_survivors(&mut self, keys: &[usize]) {
        let identity = self.identity();
        if !keys.iter().all(|key| identity.contains(key)) {
            return;
        }
        let mut live: BTreeMap<Key, BTreeMap<Key, usize>> = BTreeMap::new();
        let mut deleted: Option<Key> = None;
        let mut changes = std::mem::take(&mut self.waiting).into_iter().peekable();
        let mut altered_after = std::mem::take(&mut self.altered_after).into_iter().peekable();
        while let Some(change) = changes.next() {
            // A default or a rewrite changes rows without the log, so their deletes would not find them here.
            while altered_after.next_if(|sequence| *sequence < change.clock.sequence).is_some() {
                live.clear();
            }
            let (key, clock, transaction) = (change.values_at(keys), change.clock, change.transaction);
            let rows = live.entry(key.clone()).or_default();
            if change.op == "delete" {
                rows.remove(&change.values_at(&identity));
                deleted = Some(key);
            } else {
                rows.insert(change.values_at(&identity), self.waiting.len());
                deleted = deleted.filter(|deleted| *deleted != key);
            }
            self.append(change);
            // The halves of an update keep neighbouring numbers.
            if changes.peek().is_some_and(|next| next.has_old_row) {
                continue;
            }
            let rows = deleted.take().and_then(|key| live.get(&key)).filter(|rows| rows.len() == 1);
            let survivor = rows.and_then(|rows| rows.values().next()).and_then(|index| self.waiting.get(*index));
            if let Some(values) = survivor.map(|survivor| survivor.values.clone()) {
                self.append(Change { op: "update", clock, transaction, values, has_old_row: false });
            }
        }
    }

    /// The waiting changes in their order, each with its key.
    pub(in crate::wal) fn by_keys(&self, keys: &[usize]) -> Vec<(Key, LastChange)> {
        let last =
            |change: &Change| LastChange { is_delete: change.op == "delete", changed_us: change.clock.changed_us };
        self.waiting.iter().map(|change| (change.values_at(keys), last(change))).collect()
    }

    /// Adds rows of the database, each with a time. They share one `_sequence` like those of a copy, so that two different
    /// rows of one key are refused as they would be there.
    pub(in crate::wal) fn restate(&mut self, rows: Vec<(i64, Tuple)>) {
        self.clock.sequence = self.clock.sequence.saturating_add(i64::from(!rows.is_empty()));
        for (changed_us, values) in rows {
            let clock = Clock { sequence: self.clock.sequence, changed_us };
            self.waiting.push(Change { op: "update", clock, transaction: 0, values, has_old_row: false });
        }
    }

    fn append(&mut self, mut change: Change) {
        if let Some(last) = self.waiting.last() {
            change.clock.sequence = change.clock.sequence.max(last.clock.sequence.saturating_add(1));
        }
        self.clock.sequence = self.clock.sequence.max(change.clock.sequence);
        self.waiting.push(change);
    }
}
