//! What a table remembers of a database's log. Edge.
//!
//! Transactions have the position, and the values that the last change got, so that later ones are greater. The fingerprint is a
//! document, which is written again only when it differs.

use std::sync::Arc;

use lake_engine_base::Result;
use lake_engine_delta::Memory;
use lake_engine_postgres::wal::{Baseline, Clock, Commit, End, Fingerprint, Kept};
use lake_engine_stores::Stores;
use lake_job::Start;
use lake_proto::ErrorClass;
use url::Url;

use super::{Cursor, Reader};

/// What the last change got.
const SEQUENCE: &str = "sequence";
const CHANGED_US: &str = "changed_us";
/// The last transaction that was read.
const COMMIT_LSN: &str = "commit_lsn";
const COMMIT_US: &str = "commit_us";
/// The run that has stored the position. Unlike the step's own transaction it goes back with a restored version.
const RUN: &str = "run";

/// What a reader has stored of one source.
pub struct LogPosition {
    id: String,
    memory: Memory,
    /// `None` = the reader begins.
    pub position: Option<u64>,
    pub clock: Clock,
    /// `--start-at` has left rows of the source out, or has kept others.
    pub is_partial: bool,
    /// The table has rows from before its first fingerprint.
    pub is_inherited: bool,
    /// Of the document. Release 0.1.0 has stored none.
    number: Option<i64>,
    document: Option<Arc<Baseline>>,
}

/// What a commit has to remember.
#[derive(Debug)]
pub struct LogRead {
    id: String,
    transactions: Vec<(String, i64)>,
    /// `None` = `transactions` name the stored one.
    document: Option<(Memory, Baseline)>,
}

/// The transaction that has a table's position in the log that `source` is read from. `reader` is the application id of its
/// commits.
pub fn position_id(reader: &str, source: &str) -> String {
    format!("{reader}/from/{source}")
}

/// The transaction that has [`Fingerprint::started_us`] for that position.
pub fn started_id(position_id: &str) -> String {
    format!("{position_id}/started_us")
}

impl LogPosition {
    pub(super) async fn read(reader: &Reader<'_>, source: &str, kept: Option<&Kept>) -> Result<Self> {
        let id = position_id(&reader.id, source);
        let memory = Memory::of_reader(&reader.id, &format!("fingerprint.{source}"));
        let clock = Clock {
            sequence: reader.position(&format!("{id}/{SEQUENCE}")).await?.unwrap_or_default(),
            changed_us: reader.position(&format!("{id}/{CHANGED_US}")).await?.unwrap_or_default(),
        };
        let mut stored = Self {
            id,
            memory,
            position: None,
            clock,
            is_partial: false,
            is_inherited: false,
            number: None,
            document: None,
        };
        if reader.streams.start == Start::Anew {
            return Ok(stored);
        }
        stored.position = reader.position(&stored.id).await?.and_then(|position| u64::try_from(position).ok());
        stored.number = reader.position(stored.memory.id()).await?;
        stored.document = kept.zip(stored.number).and_then(|(kept, number)| kept.baseline(&stored.id, number));
        if let Some((table, number)) = reader.table.zip(stored.number).filter(|_| stored.document.is_none()) {
            stored.document = match stored.memory.read::<Baseline>(table, number).await {
                Ok(document) => Some(Arc::new(document)),
                Err(error) if error.class() == ErrorClass::NotFound => None,
                Err(error) => return Err(error),
            };
            if let Some((kept, document)) = kept.zip(stored.document.clone()) {
                kept.put_baseline(&stored.id, number, document);
            }
        }
        stored.is_inherited =
            stored.document.as_ref().map_or(stored.position.is_some(), |document| document.is_inherited);
        // Without the document it is not known whether a copy may remove rows.
        stored.is_partial = stored.document.as_ref().map_or(stored.number.is_some(), |document| document.is_partial);
        Ok(stored)
    }

    pub fn fingerprint(&self) -> Option<&Fingerprint> {
        self.document.as_ref().map(|document| &document.fingerprint)
    }

    /// For the commit of a log that was read to its `end`.
    pub fn moved_to(&self, end: End, fingerprint: Fingerprint) -> Cursor {
        let signed = |position: u64| i64::try_from(position).unwrap_or(i64::MAX);
        let mut transactions = vec![
            (self.of(&fingerprint.system), signed(end.position)),
            (self.id.clone(), signed(end.position)),
            (self.of(SEQUENCE), end.clock.sequence),
            (self.of(CHANGED_US), end.clock.changed_us),
            (started_id(&self.id), fingerprint.started_us),
        ];
        if let Some(commit) = end.commit {
            transactions.extend([(self.of(COMMIT_LSN), signed(commit.lsn)), (self.of(COMMIT_US), commit.time_us)]);
        }
        let document = Baseline {
            fingerprint: fingerprint.after(self.fingerprint()),
            is_partial: self.is_partial,
            is_inherited: self.is_inherited,
        };
        let number = self.number.filter(|_| self.document.as_deref() == Some(&document));
        // Each commit repeats it, so that it is found without reading older ones.
        transactions.extend(number.map(|number| (self.memory.id().to_owned(), number)));
        let document = number.is_none().then(|| (self.memory.clone(), document));
        Cursor::Log(Box::new(LogRead { id: self.id.clone(), transactions, document }))
    }

    /// For a commit that owes nothing to the log before `position`.
    pub fn begun_at(&self, position: u64, clock: Clock, fingerprint: Fingerprint) -> Cursor {
        self.moved_to(End { position, clock, is_idle: false, commit: Some(Commit::default()) }, fingerprint)
    }

    /// Whether the position is one in the log of these servers.
    pub(super) async fn is_of(&self, reader: &Reader<'_>, system: &str) -> Result<bool> {
        if let Some(fingerprint) = self.fingerprint() {
            return Ok(fingerprint.system == system);
        }
        Ok(reader.position(&self.of(system)).await?.and_then(|position| u64::try_from(position).ok()) == self.position)
    }

    /// Whether the document was removed.
    pub(super) fn is_lost(&self) -> bool {
        self.number.is_some() && self.document.is_none()
    }

    /// Whether later runs were taken back.
    pub(super) async fn is_restored(&self, reader: &Reader<'_>) -> Result<bool> {
        let (stored_by, newest) = (reader.position(&self.of(RUN)).await?, reader.position(&reader.id).await?);
        Ok(stored_by.is_some() && stored_by < newest)
    }

    pub(super) async fn last_commit(&self, reader: &Reader<'_>) -> Result<Option<Commit>> {
        let lsn = reader.position(&self.of(COMMIT_LSN)).await?.and_then(|lsn| u64::try_from(lsn).ok());
        let time_us = reader.position(&self.of(COMMIT_US)).await?;
        Ok(lsn.zip(time_us).map(|(lsn, time_us)| Commit { lsn, time_us }))
    }

    /// The id of something that is remembered beside the position.
    fn of(&self, what: &str) -> String {
        format!("{}/{what}", self.id)
    }
}

impl LogRead {
    /// The transactions for a commit of the run to the table at `location`.
    pub(super) async fn keep(&self, stores: &Stores, location: &Url, run_number: i64) -> Result<Vec<(String, i64)>> {
        let mut transactions = self.transactions.clone();
        transactions.push((format!("{}/{RUN}", self.id), run_number));
        if let Some((memory, document)) = &self.document {
            transactions.push(memory.keep(stores, location, run_number, document).await?);
        }
        Ok(transactions)
    }
}
