//! What one connection has sent of a log, table by table, for all steps that follow it
//! (docs/design/external-systems.md#the-replication-connection). Pure.
//!
//! A reader at a position gets the transactions whose commits begin there or later. A server does the same for a connection
//! that starts at that position.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use lake_engine_base::{EngineError, Result};

use super::pgoutput::{self, Message, Relation};
use super::rows::Changes;
use super::trace::{Commit, Trace};

/// More than this is forgotten. A step that needs it reads the log again.
const MOST_BYTES: usize = 32 << 20;
/// What a change takes besides its message.
const ENTRY_BYTES: usize = 128;

/// The changes that have come since a connection was started.
#[derive(Debug)]
pub(super) struct Tape {
    started_at: u64,
    /// Every transaction that ends before it has come.
    pub(super) reached: u64,
    transaction: Option<Transaction>,
    /// By the ids of their tables.
    tracks: BTreeMap<u32, Track>,
    pub(super) trace: Trace,
    bytes: usize,
}

/// A transaction, as its first message describes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Transaction {
    /// Where the entry of its commit begins.
    pub(super) final_lsn: u64,
    pub(super) committed_us: i64,
    pub(super) xid: u32,
}

/// The changes of one table, in the order of their commits.
#[derive(Debug, Default)]
struct Track {
    /// Of the next changes. A connection sends them only once.
    columns: Option<Arc<Relation>>,
    entries: VecDeque<Entry>,
    bytes: usize,
    /// How many entries were before those that are left.
    forgotten: usize,
    /// Readers before this position would miss some of them.
    whole_from: u64,
}

#[derive(Debug)]
struct Entry {
    transaction: Transaction,
    columns: Option<Arc<Relation>>,
    message: Bytes,
}

/// Where a step is in the changes of its table.
#[derive(Debug)]
pub(super) struct Reader {
    position: u64,
    /// The number of its next entry, counted with the forgotten ones.
    next: usize,
    /// Those of the last change that it has got.
    transaction: Option<Transaction>,
    columns: Option<Arc<Relation>>,
}

impl Tape {
    /// For a connection that starts at this position.
    pub(super) fn new(started_at: u64) -> Self {
        Self {
            started_at,
            reached: started_at,
            transaction: None,
            tracks: BTreeMap::new(),
            trace: Trace::default(),
            bytes: 0,
        }
    }

    /// Whether it has, or will get, every change of the table behind `position`.
    pub(super) fn has(&self, table: u32, position: u64) -> bool {
        self.started_at <= position && self.tracks.get(&table).is_none_or(|track| track.whole_from <= position)
    }

    /// A reader of the changes that it [has](Self::has).
    pub(super) fn reader(&self, table: u32, position: u64) -> Reader {
        let is_before = |entry: &Entry| entry.transaction.final_lsn < position;
        let next =
            self.tracks.get(&table).map_or(0, |track| track.forgotten + track.entries.partition_point(is_before));
        Reader { position, next, transaction: None, columns: None }
    }

    /// Whether a transaction has begun and not ended.
    pub(super) fn is_inside(&self) -> bool {
        self.transaction.is_some()
    }

    pub(super) fn begin(&mut self, transaction: Transaction) {
        self.trace.begin(Commit { lsn: transaction.final_lsn, time_us: transaction.committed_us }, transaction.xid);
        self.transaction = Some(transaction);
    }

    /// Ends the transaction, whose commit ends at this position.
    pub(super) fn commit(&mut self, end: u64) {
        self.transaction = None;
        self.pass(end);
    }

    /// The server has read up to this position. Within a transaction that says nothing of what was sent.
    pub(super) fn pass(&mut self, position: u64) {
        if !self.is_inside() {
            self.reached = self.reached.max(position);
        }
    }

    /// Takes the next message of the log. Older ones may be forgotten for it, so the reader must have [got](Self::play) its own.
    ///
    /// # Errors
    /// `internal` for a message that is not understood.
    pub(super) fn record(&mut self, message: &Bytes) -> Result<()> {
        self.make_room(MOST_BYTES);
        let parsed = decoded(message)?;
        self.trace.record(&parsed);
        match parsed {
            Message::Relation(relation) => {
                let track = self.tracks.entry(relation.id).or_default();
                track.columns = Some(Arc::new(relation));
                Ok(())
            }
            Message::Insert { relation, .. } | Message::Update { relation, .. } | Message::Delete { relation, .. } => {
                self.add(relation, message)
            }
            Message::Truncate(tables) => tables.into_iter().try_for_each(|table| self.add(table, message)),
            Message::Other => Ok(()),
        }
    }

    /// Gives `changes` those of their table that the reader has not got, until they are full.
    ///
    /// # Errors
    /// As [`Changes::take`].
    pub(super) fn play(&self, reader: &mut Reader, changes: &mut Changes) -> Result<()> {
        let Some(track) = self.tracks.get(&changes.table.id) else { return Ok(()) };
        while !changes.is_full() {
            let Some(index) = reader.next.checked_sub(track.forgotten) else {
                return Err(EngineError::internal("changes of the log were forgotten before they were read"));
            };
            let Some(Entry { transaction, columns, message }) = track.entries.get(index) else { break };
            reader.next += 1;
            if transaction.final_lsn < reader.position {
                continue;
            }
            if reader.transaction.replace(*transaction) != Some(*transaction) {
                changes.begin(transaction.final_lsn, transaction.committed_us, transaction.xid);
            }
            if let Some(columns) = columns
                && !reader.columns.as_ref().is_some_and(|known| Arc::ptr_eq(known, columns))
            {
                changes.take(Message::Relation(Relation::clone(columns)))?;
                reader.columns = Some(columns.clone());
            }
            changes.take(decoded(message)?)?;
        }
        Ok(())
    }

    /// Forgets what readers at `position` and behind it do not need.
    pub(super) fn forget_before(&mut self, position: u64) {
        for track in self.tracks.values_mut() {
            while track.entries.front().is_some_and(|entry| entry.transaction.final_lsn < position) {
                self.bytes -= track.forget_first();
            }
        }
    }

    fn add(&mut self, table: u32, message: &Bytes) -> Result<()> {
        let transaction =
            self.transaction.ok_or_else(|| EngineError::internal("the log has a change outside of a transaction"))?;
        let track = self.tracks.entry(table).or_default();
        // A part of the connection's buffer would keep all of that in memory.
        let message = Bytes::copy_from_slice(message);
        track.bytes += ENTRY_BYTES + message.len();
        self.bytes += ENTRY_BYTES + message.len();
        track.entries.push_back(Entry { transaction, columns: track.columns.clone(), message });
        Ok(())
    }

    /// The table with the most changes gives way, so that the others need no further read.
    fn make_room(&mut self, most_bytes: usize) {
        while self.bytes > most_bytes {
            let Some(largest) = self.tracks.values_mut().max_by_key(|track| track.bytes) else { break };
            self.bytes -= largest.forget_first();
        }
    }
}

impl Track {
    /// Returns the bytes that are free now.
    fn forget_first(&mut self) -> usize {
        let Some(entry) = self.entries.pop_front() else { return 0 };
        let bytes = ENTRY_BYTES + entry.message.len();
        self.bytes -= bytes;
        self.forgotten += 1;
        self.whole_from = entry.transaction.final_lsn.saturating_add(1);
        bytes
    }
}

/// A message of the log.
///
/// # Errors
/// `internal` when it is not understood.
pub(super) fn decoded(message: &Bytes) -> Result<Message> {
    pgoutput::decode(message).map_err(|pgoutput::Malformed(what)| {
        EngineError::internal(format!("the log of the database is not understood: {what}"))
    })
}

#[cfg(test)]
mod tests {
    use arrow::array::AsArray;
    use arrow::datatypes::Int32Type;

    use super::super::rows::{Clock, Table};
    use super::*;
    use crate::types::{Column, Wire};

    const INT4: u32 = 23;
    const TEXT: u32 = 25;

    /// The message that says that the table has one column `id`, of this type.
    fn columns(table: u32, kind: u32) -> Bytes {
        let parts: [&[u8]; 5] =
            [b"R", &table.to_be_bytes(), b"public\0t\0d\0\x01\x01id\0", &kind.to_be_bytes(), &[0xff; 4]];
        parts.concat().into()
    }

    /// A transaction with a commit at `lsn` that inserts these ids of one digit into these tables.
    fn insert(tape: &mut Tape, lsn: u64, rows: &[(u32, u8)]) {
        tape.begin(Transaction { final_lsn: lsn, committed_us: 0, xid: 1 });
        for (table, id) in rows {
            let parts: [&[u8]; 4] = [b"I", &table.to_be_bytes(), b"N\0\x01t\0\0\0\x01", &[b'0' + id]];
            tape.record(&parts.concat().into()).unwrap();
        }
        tape.commit(lsn + 5);
    }

    /// It has started at 100, and has changes of the tables 1 and 2 at 110, 120 and 130.
    fn tape() -> Tape {
        let mut tape = Tape::new(100);
        for table in [1, 2] {
            tape.record(&columns(table, INT4)).unwrap();
        }
        insert(&mut tape, 110, &[(1, 1), (2, 2), (1, 3)]);
        insert(&mut tape, 120, &[(1, 4)]);
        insert(&mut tape, 130, &[(2, 5), (1, 6)]);
        tape
    }

    fn changes(id: u32) -> Changes {
        let (name, type_name) = ("id".to_owned(), "int4".to_owned());
        let columns = vec![Column { name, wire: Wire::Int4, type_name, as_text: false, nullable: true }];
        Changes::new(Table { name: "t".to_owned(), id, columns, types: vec![INT4] }, Clock::default(), false)
    }

    fn ids(tape: &Tape, table: u32, reader: &mut Reader) -> Vec<i32> {
        let mut changes = changes(table);
        tape.play(reader, &mut changes).unwrap();
        changes.batch().unwrap().column(0).as_primitive::<Int32Type>().values().to_vec()
    }

    #[test]
    fn each_reader_gets_the_changes_of_its_table_from_its_own_position() {
        let mut tape = tape();
        let read = |table, position| ids(&tape, table, &mut tape.reader(table, position));
        assert_eq!(read(1, 100), [1, 3, 4, 6]);
        assert_eq!(read(1, 120), [4, 6]);
        assert_eq!(read(1, 121), [6]);
        assert_eq!(read(2, 100), [2, 5]);
        assert!(tape.has(3, 100) && !tape.has(1, 99));

        // This one is ahead of the connection.
        let mut reader = tape.reader(1, 145);
        insert(&mut tape, 140, &[(1, 7)]);
        insert(&mut tape, 150, &[(1, 8)]);
        assert_eq!((ids(&tape, 1, &mut reader), tape.reached), (vec![8], 155));
    }

    #[test]
    fn a_reader_that_would_miss_a_forgotten_change_is_not_served() {
        let mut tape = tape();
        // One of the two changes that the first transaction has made in the larger table.
        tape.make_room(tape.bytes - 1);
        assert!(!tape.has(1, 110) && tape.has(1, 115) && tape.has(2, 100));
        assert_eq!(ids(&tape, 1, &mut tape.reader(1, 115)), [4, 6]);
        tape.forget_before(125);
        assert!(!tape.has(2, 100) && tape.has(2, 115) && !tape.has(1, 115));
        assert_eq!(ids(&tape, 2, &mut tape.reader(2, 115)), [5]);
        tape.forget_before(135);
        assert_eq!(tape.bytes, 0);
    }

    #[test]
    fn a_change_is_read_with_the_columns_that_its_table_had_then() {
        let mut tape = Tape::new(100);
        for (lsn, kind) in [(110, TEXT), (120, INT4)] {
            tape.record(&columns(1, kind)).unwrap();
            insert(&mut tape, lsn, &[(1, 1)]);
        }
        let refused = tape.play(&mut tape.reader(1, 100), &mut changes(1)).unwrap_err();
        assert_eq!(refused.code(), "columns-changed");
        assert_eq!(ids(&tape, 1, &mut tape.reader(1, 115)), [1]);
    }
}
