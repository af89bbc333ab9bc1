//! What the log shows of changes to a table that the catalogue has forgotten: a partition that came and went, names and keys that
//! were changed and changed back. Pure.
//!
//! The server describes a table before its first change in a connection, and again after each change of its definition. For a row
//! of a partition it describes the root and then the partition.

use std::collections::{BTreeMap, BTreeSet};

use arrow::array::{Array, AsArray, RecordBatch};

use super::fingerprint::{Catalog, Drift, DriftKind};
use super::pgoutput::Message;

/// How far the number of a savepoint may be above that of its transaction.
const MAX_SAVEPOINT_DISTANCE: u32 = 1 << 24;

/// A transaction in the log. No other history has the same position and time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Commit {
    pub lsn: u64,
    /// In microseconds since 2000.
    pub time_us: i64,
}

/// Partitions that one transaction may have both made and filled. Its TRUNCATE would keep their files, and is not sent.
#[derive(Debug, Default)]
pub(super) struct Load {
    pub(super) xid: u32,
    pub(super) partitions: Vec<u32>,
    /// Rows that it has inserted into their root, from the first of them on.
    pub(super) inserts: u64,
}

/// The descriptions that a connection has sent.
#[derive(Debug, Default)]
pub(super) struct Trace {
    /// The last transaction that has begun.
    pub(super) commit: Option<Commit>,
    pub(super) xid: u32,
    /// The table that was described since the last change.
    described: Option<u32>,
    /// By table, each with position and number of the last transaction that had it.
    seen: BTreeMap<u32, BTreeMap<Description, (u64, u32)>>,
    /// By root and position, the transactions in which a partition had its first change.
    loads: BTreeMap<(u32, u64), Load>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Description {
    /// Their names, and whether they identify a row.
    Columns(Vec<(String, bool)>),
    Partition(u32),
    Truncated,
}

impl Trace {
    pub(super) fn begin(&mut self, commit: Commit, xid: u32) {
        (self.commit, self.xid, self.described) = (Some(commit), xid, None);
    }

    pub(super) fn record(&mut self, message: &Message) {
        match message {
            Message::Relation(relation) => {
                let columns = relation.columns.iter().map(|column| (column.name.clone(), column.is_key));
                self.add(relation.id, Description::Columns(columns.collect()));
                self.described = Some(relation.id);
            }
            Message::Insert { relation, .. } | Message::Update { relation, .. } | Message::Delete { relation, .. } => {
                let key = (*relation, self.commit.map_or(0, |commit| commit.lsn));
                if let Some(partition) = self.described.take().filter(|described| described != relation) {
                    let description = Description::Partition(partition);
                    if self.seen.get(relation).is_none_or(|seen| !seen.contains_key(&description)) {
                        let load = self.loads.entry(key).or_default();
                        load.xid = self.xid;
                        load.partitions.push(partition);
                    }
                    self.add(*relation, description);
                }
                if let Some(load) = self.loads.get_mut(&key) {
                    load.inserts += u64::from(matches!(message, Message::Insert { .. }));
                }
            }
            Message::Truncate(tables) => {
                self.described = None;
                for table in tables {
                    self.add(*table, Description::Truncated);
                }
            }
            Message::Other => {}
        }
    }

    /// The transactions behind `position` in which the table was described.
    pub(super) fn transactions(&self, table: u32, position: u64) -> Vec<u32> {
        self.since(table, position).map(|(_, xid)| xid).collect()
    }

    /// Those behind `position`.
    pub(super) fn loads(&self, catalog: &Catalog, position: u64) -> Vec<Load> {
        let mut found = Vec::new();
        for (_, load) in self.loads.range((catalog.table, position)..=(catalog.table, u64::MAX)) {
            let is_new = |id: &u32| {
                catalog
                    .member(*id)
                    .is_some_and(|member| member.attached_by.wrapping_sub(load.xid) < MAX_SAVEPOINT_DISTANCE)
            };
            let partitions: Vec<u32> = load.partitions.iter().copied().filter(is_new).collect();
            if !partitions.is_empty() {
                found.push(Load { partitions, ..*load });
            }
        }
        found
    }

    /// The worst of what was described behind `position` and does not go with the catalogue.
    pub(super) fn drift(&self, catalog: &Catalog, position: u64, are_applied: bool) -> Option<Drift> {
        let removed = |cause: &str| Drift { cause: cause.to_owned(), kind: DriftKind::Removed };
        let mut found: Vec<Drift> = Vec::new();
        for member in &catalog.members {
            for (description, _) in self.since(member.id, position) {
                match description {
                    Description::Columns(columns) => {
                        found.extend(without_key(columns, catalog, are_applied));
                        // A partition has an order of its own.
                        found.extend(reordered(columns, catalog).filter(|_| member.id == catalog.table));
                    }
                    Description::Partition(id) if catalog.is_partitioned && catalog.member(*id).is_none() => {
                        found.push(removed("a partition with changes was dropped or detached"));
                    }
                    Description::Partition(_) => {}
                    Description::Truncated => found.push(removed("TRUNCATE does not say which rows it has removed")),
                }
            }
        }
        found.into_iter().max_by_key(|drift| drift.kind)
    }

    fn since(&self, table: u32, position: u64) -> impl Iterator<Item = (&Description, u32)> {
        let seen = self.seen.get(&table).into_iter().flatten();
        seen.filter(move |(_, (lsn, _))| *lsn >= position).map(|(description, (_, xid))| (description, *xid))
    }

    fn add(&mut self, table: u32, description: Description) {
        let lsn = self.commit.map_or(0, |commit| commit.lsn);
        self.seen.entry(table).or_default().insert(description, (lsn, self.xid));
    }
}

/// A label that was added, used and renamed looks like a new one in the catalogue. Only the changes have its first name.
pub(super) fn unknown_label(catalog: &Catalog, changes: &RecordBatch) -> Option<Drift> {
    catalog.columns.iter().find_map(|column| {
        let labels = catalog.labels.iter().filter(|label| label.column == column.number);
        let labels: BTreeSet<&str> = labels.map(|label| label.text.as_str()).collect();
        let values = changes.column_by_name(&column.name).filter(|_| !labels.is_empty())?;
        let values: &dyn Array = values.as_list_opt::<i32>().map_or(values, |list| list.values()).as_ref();
        let is_unknown = values.as_string_opt::<i32>()?.iter().flatten().any(|value| !labels.contains(value));
        is_unknown
            .then(|| Drift::changed(format!("column '{}' has an enum whose new label may be renamed", column.name)))
    })
}

fn reordered(described: &[(String, bool)], catalog: &Catalog) -> Option<Drift> {
    let mut last = 0;
    for (name, _) in described {
        let Some(column) = catalog.columns.iter().find(|column| column.name == *name) else { continue };
        if column.number < last {
            return Some(Drift::without_log(format!("column '{name}' or one before it was renamed")));
        }
        last = column.number;
    }
    // Numbers are given out in order, so a column with a lower one was there, too.
    let mut older = catalog.columns.iter().filter(|column| column.number < last);
    let skipped = older.find(|column| described.iter().all(|(name, _)| *name != column.name))?;
    Some(Drift::changed(format!("column '{}' was logged under another name, or not at all", skipped.name)))
}

/// A table that only collects such changes can take them, but lacks the deletes of some keys.
fn without_key(described: &[(String, bool)], catalog: &Catalog, are_applied: bool) -> Option<Drift> {
    let identity = &catalog.identity;
    let mut needed = catalog
        .columns
        .iter()
        .filter(|column| (are_applied && identity.is_full) || identity.key.contains(&column.number));
    let column = needed.find(|column| described.iter().any(|(name, is_key)| !is_key && *name == column.name))?;
    let cause = format!("changes were logged without '{}' in the replica identity", column.name);
    Some(Drift { cause, kind: if are_applied { DriftKind::Unreadable } else { DriftKind::Removed } })
}
