//! Reading the log from one position to where it ends now. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arrow::array::RecordBatch;
use bytes::Bytes;
use lake_engine_base::{EngineError, ErrorCode, Result};
use pgwire_replication::{Lsn, ReplicationClient, ReplicationConfig, ReplicationEvent};
use tokio_postgres::SimpleQueryMessage;

use super::client::{Route, explain, is_taken, position};
use super::completion::{Completion, Live, Requirements};
use super::fingerprint::{Catalog, Drift, DriftKind, Fingerprint};
use super::kept::{Kept, Stream, passes_for_standby};
use super::migrations::Migrations;
use super::pgoutput::{Message, Value};
use super::rows::{Changes, Clock, Holes, Lookup};
use super::shared::{Link, Turn};
use super::tape::decoded;
use super::trace::{Commit, Trace, unknown_label};
use super::tunnel::Tunnel;
use super::{catalog, slot};
use crate::session::Session;
use crate::sql;
use crate::types::Column;

/// A server that reads through much log of other tables says nothing meanwhile.
const LONGEST_SILENCE: Duration = Duration::from_secs(900);
/// Another step, or the session of a driver that was lost, may have the slot.
const LONGEST_WAIT: Duration = Duration::from_secs(600);
/// Rows that are asked for at once.
const ROWS_AT_ONCE: usize = 1000;
/// So much log without a change of the table is passed over in silence. With more of it the table remembers its new position,
/// so that the server can throw it away.
pub(super) const IDLE_BYTES: u64 = 64 << 20;

/// The changes of a table, up to where the log ended when they were asked for.
pub struct Log {
    session: Session,
    /// `None` = there is nothing new.
    client: Option<ReplicationClient>,
    tunnel: Option<Arc<Tunnel>>,
    slot: String,
    /// FROM item of the table, with alias `src`.
    from: String,
    /// Of the moment when the columns of the changes were looked at.
    catalog: Catalog,
    /// Of a connection that no other step reads.
    trace: Trace,
    /// Enums have labels that the reader's fingerprint lacks.
    has_new_labels: bool,
    renamed_label: Option<Drift>,
    migrations: Box<Migrations>,
    changes: Changes,
    completion: Box<Completion>,
    began: u64,
    until: u64,
    /// No transaction behind `until` may be read.
    is_end_exact: bool,
    /// Every transaction that ends before it was read.
    reached: u64,
    rows: usize,
    /// Where other steps follow the same log. It comes last, so that the next step finds the connection dropped.
    turn: Option<Box<Turn>>,
}

/// The connection over which a log is read.
pub(super) enum Entry {
    New(Box<Route>),
    /// It [goes on](Stream::goes_on_at) where the reader is.
    Kept(Box<Stream>),
    /// That of all steps, unless it was closed for this run.
    Shared(Box<Turn>, Option<Box<Link>>),
}

/// What was read of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct End {
    pub position: u64,
    pub clock: Clock,
    /// There was no change, and so little log that the position need not be remembered.
    pub is_idle: bool,
    /// The last transaction that was read, of any table.
    pub commit: Option<Commit>,
}

impl Log {
    /// Reads `slot` of the session's server behind `began`, for the table that `from` names.
    ///
    /// # Errors
    /// `unavailable` while another session reads the slot, or when the server is away.
    pub(super) async fn open(
        session: Session,
        entry: Entry,
        slot: String,
        from: String,
        catalog: Catalog,
        changes: Changes,
        began: u64,
    ) -> Result<Self> {
        let end_of_round = match &entry {
            Entry::Shared(turn, _) if !turn.is_first => Some(turn.tape.reached),
            Entry::Shared(..) | Entry::Kept(_) | Entry::New(_) => None,
        };
        let until = match end_of_round {
            Some(end) => end,
            None => position(&session.value("SELECT pg_current_wal_flush_lsn()").await?)?,
        };
        let mut turn = None;
        let (client, tunnel, changes, reached) = match entry {
            Entry::Shared(own, link) => {
                let (client, tunnel) = link.map_or((None, None), |link| (Some(link.client), link.tunnel));
                let reached = own.tape.reached;
                turn = Some(own);
                (client, tunnel, changes, reached)
            }
            Entry::Kept(stream) => {
                let Stream { client, tunnel, changes: earlier, reached, .. } = *stream;
                (Some(client), tunnel, changes.after(earlier), reached)
            }
            Entry::New(route) if until > began => {
                let Route { config, tunnel } = *route;
                let client = Box::pin(start(&session, &config.with_start_lsn(Lsn::from_u64(began)), &slot)).await?;
                (Some(client), tunnel, changes, began)
            }
            Entry::New(_) => (None, None, changes, began),
        };
        Ok(Self {
            session,
            client,
            tunnel,
            slot,
            from,
            catalog,
            trace: Trace::default(),
            has_new_labels: false,
            renamed_label: None,
            migrations: Box::default(),
            completion: Box::default(),
            changes,
            began,
            until,
            is_end_exact: false,
            reached,
            rows: 0,
            turn,
        })
    }

    /// Without the transactions whose commits begin at `end` or later.
    pub(super) fn ending_at(self, end: u64, migrations: Migrations) -> Self {
        Self { until: end, is_end_exact: true, migrations: Box::new(migrations), ..self }
    }

    /// For a reader that has stored this with its position.
    #[must_use]
    pub fn since(self, known: Option<&Fingerprint>) -> Self {
        let has_new_labels = known.is_some_and(|known| known.catalog.labels != self.catalog.labels);
        Self { has_new_labels, ..self }
    }

    /// Says what the changes are for, before any is read.
    pub fn require(&mut self, requirements: Requirements) {
        self.completion.requirements = requirements;
    }

    /// The next changes, as many as fit into memory; `None` after the last ones.
    ///
    /// # Errors
    /// As [`Changes::take`]; those of the server.
    pub async fn next(&mut self) -> Result<Option<RecordBatch>> {
        Box::pin(self.read()).await?;
        Box::pin(self.batch()).await
    }

    /// The first half of [`Self::next`]. For a history it returns the large values that only the history itself may still have.
    ///
    /// # Errors
    /// As [`Self::next`].
    pub async fn read(&mut self) -> Result<Option<Lookup>> {
        if let Some(turn) = &mut self.turn {
            turn.play(&mut self.changes)?;
        }
        while (self.reached < self.until || self.is_inside()) && !self.changes.is_full() {
            let Some(client) = &mut self.client else { break };
            let event = match tokio::time::timeout(LONGEST_SILENCE, client.recv()).await {
                Ok(Ok(Some(event))) => event,
                Ok(Ok(None)) => {
                    return Err(EngineError::unavailable(ErrorCode::SourceUnavailable, "the database ended its log"));
                }
                Ok(Err(error)) => return Err(reason(&self.session, &self.slot, explain(&error)).await),
                Err(_) => {
                    let message = format!("the database sent nothing of its log for {} s", LONGEST_SILENCE.as_secs());
                    return Err(EngineError::unavailable(ErrorCode::SourceUnavailable, message));
                }
            };
            self.take(event)?;
        }
        if self.completion.requirements.is_history {
            let live = Live { session: &self.session, from: &self.from };
            return Box::pin(self.completion.fill_history(live, &mut self.changes)).await;
        }
        if let Some(holes) = self.changes.holes()? {
            let found = Box::pin(missing(&self.session, &self.from, &self.changes.table.columns, &holes)).await?;
            self.changes.fill(&holes, &found);
        }
        Ok(None)
    }

    /// Takes answers to a [`Lookup`]: the number of its row as `UInt64`, then some of the wanted columns.
    pub fn take_earlier(&mut self, found: &RecordBatch) {
        self.completion.take_earlier(&mut self.changes, found);
    }

    /// The second half of [`Self::next`].
    ///
    /// # Errors
    /// As [`Self::next`].
    pub async fn batch(&mut self) -> Result<Option<RecordBatch>> {
        let live = Live { session: &self.session, from: &self.from };
        Box::pin(self.completion.finish(live, &mut self.changes)).await?;
        if self.changes.is_empty() && !self.changes.is_full() {
            return Ok(None);
        }
        let rows = self.changes.batch()?;
        if self.has_new_labels && self.renamed_label.is_none() {
            self.renamed_label = unknown_label(&self.catalog, &rows);
        }
        self.rows += rows.num_rows();
        Ok(Some(rows))
    }

    /// What the changes that were read may lack, for people.
    pub fn notes(&self) -> Vec<String> {
        self.completion.notes()
    }

    /// Whether an update was read.
    pub fn has_updates(&self) -> bool {
        self.changes.has_updates
    }

    /// Whether a delete was read, or the old row of an update.
    pub fn has_deletes(&self) -> bool {
        self.changes.has_deletes
    }

    /// Whether the table was altered since it was looked at, and changes that were read may be from after that. Whatever else
    /// was altered meanwhile differs from the fingerprint in the next run.
    ///
    /// # Errors
    /// The server's class.
    pub async fn is_outdated(&mut self) -> Result<bool> {
        let transactions = self.trace().transactions(self.catalog.table, self.began);
        if transactions.is_empty() {
            return Ok(false);
        }
        slot::wait_until_visible(&self.session, transactions.into_iter()).await?;
        let now = catalog::read(&self.session, self.catalog.table, &self.slot).await?;
        Ok(now.as_ref() != Some(&self.catalog))
    }

    /// What the changes that were read show, and the catalogue does not. `are_applied`: by keys.
    pub fn drift(&self, are_applied: bool) -> Option<Drift> {
        let described = self.trace().drift(&self.catalog, self.began, are_applied);
        described.into_iter().chain(self.renamed_label.clone()).max_by_key(|drift| drift.kind)
    }

    /// The drift of a new partition that lacks rows which the transaction that made it has inserted.
    ///
    /// # Errors
    /// The server's class.
    pub async fn truncated_load(&mut self) -> Result<Option<Drift>> {
        let loads = self.trace().loads(&self.catalog, self.began);
        for load in loads {
            slot::wait_until_visible(&self.session, std::iter::once(load.xid)).await?;
            let mut rows = 0;
            for partition in load.partitions {
                rows += catalog::rows_written_by(&self.session, &self.from, partition, load.xid).await?;
            }
            if rows != load.inserts {
                let cause = "a partition may have been truncated by the transaction that made it".to_owned();
                return Ok(Some(Drift { cause, kind: DriftKind::Removed }));
            }
        }
        Ok(None)
    }

    /// In a log that ends at a copy, the `_changed_at` of the transactions that may have altered the table after changing its rows,
    /// in microseconds since 2000.
    pub fn migrations(&self) -> Vec<i64> {
        self.migrations.times(self.catalog.is_partitioned)
    }

    /// Ends the sessions, after the last changes.
    pub async fn close(self) -> End {
        let end = self.end();
        if let Some(mut client) = self.client
            && let Err(error) = client.shutdown().await
        {
            tracing::debug!("the log was not closed in order: {error}");
        }
        self.session.close().await;
        end
    }

    /// Leaves what was read to the next step and the sessions to the next round, after the last changes.
    pub async fn keep(mut self, kept: &Kept) -> End {
        let stays_open = !kept.is_for_one_run() && matches!(passes_for_standby(&self.session).await, Ok(false));
        let Some(client) = self.client.take_if(|_| stays_open) else {
            let (end, turn) = (self.end(), self.turn.take());
            Box::pin(self.close()).await;
            if let Some(turn) = turn {
                turn.pass_on(None);
            }
            return end;
        };
        let end = self.end();
        if let Some(turn) = self.turn {
            turn.pass_on(Some(Link { client, tunnel: self.tunnel }));
            kept.put_session(self.slot, self.session);
            return end;
        }
        let quiet_since = if self.rows == 0 { self.began } else { self.reached };
        let stream = Stream { client, tunnel: self.tunnel, changes: self.changes, quiet_since, reached: self.reached };
        kept.put(self.slot, self.session, Box::new(stream));
        end
    }

    fn end(&self) -> End {
        // A log that steps share may end before the position of this one.
        let position = self.reached.max(self.began);
        let is_idle = self.rows == 0 && position - self.began < IDLE_BYTES;
        End { position, clock: self.changes.clock, is_idle, commit: self.trace().commit }
    }

    fn trace(&self) -> &Trace {
        self.turn.as_ref().map_or(&self.trace, |turn| &turn.tape.trace)
    }

    /// Whether the connection is within a transaction.
    fn is_inside(&self) -> bool {
        self.turn.as_ref().map_or_else(|| self.changes.is_inside(), |turn| turn.tape.is_inside())
    }

    fn record_migrations(&mut self, event: &ReplicationEvent) -> Result<()> {
        let (xid, lsn) = (self.trace().xid, self.trace().commit.unwrap_or_default().lsn);
        if let ReplicationEvent::Commit { end_lsn, .. } = event
            && let Some(changed_us) = self.changes.changed_us(lsn)
        {
            self.migrations.record_commit(xid, changed_us, end_lsn.as_u64().saturating_sub(lsn));
        }
        if let ReplicationEvent::XLogData { data, .. } = event
            && matches!(decoded(data)?, Message::Relation(relation) if relation.id == self.catalog.table)
        {
            self.migrations.record_description(self.changes.clock.changed_us);
        }
        Ok(())
    }

    fn take(&mut self, event: ReplicationEvent) -> Result<()> {
        if self.is_end_exact
            && matches!(&event, ReplicationEvent::Begin { final_lsn, .. } if final_lsn.as_u64() >= self.until)
        {
            self.reached = self.until;
            return Ok(());
        }
        if self.is_end_exact {
            self.record_migrations(&event)?;
        }
        if let Some(turn) = &mut self.turn {
            turn.take(event)?;
            self.reached = turn.tape.reached;
            return turn.play(&mut self.changes);
        }
        match event {
            ReplicationEvent::Begin { final_lsn, xid, commit_time_micros } => {
                self.trace.begin(Commit { lsn: final_lsn.as_u64(), time_us: commit_time_micros }, xid);
                self.changes.begin(final_lsn.as_u64(), commit_time_micros, xid);
            }
            ReplicationEvent::Commit { end_lsn, .. } => {
                self.changes.commit();
                self.reached = self.reached.max(end_lsn.as_u64());
            }
            ReplicationEvent::XLogData { data, .. } => {
                let message = decoded(&data)?;
                self.trace.record(&message);
                self.changes.take(message)?;
            }
            // Between transactions it says how far the server has read: all that ended before has been sent.
            ReplicationEvent::KeepAlive { wal_end, .. } if !self.changes.is_inside() => {
                self.reached = self.reached.max(wal_end.as_u64());
            }
            ReplicationEvent::KeepAlive { .. }
            | ReplicationEvent::Message { .. }
            | ReplicationEvent::StoppedAt { .. } => {}
        }
        Ok(())
    }
}

/// Takes the slot as soon as nobody else has it.
///
/// # Errors
/// As [`slot::wait_until_free`]; the server's class.
pub(super) async fn start(session: &Session, way: &ReplicationConfig, slot: &str) -> Result<ReplicationClient> {
    loop {
        slot::wait_until_free(session, slot, LONGEST_WAIT).await?;
        let mut client = ReplicationClient::connect(way.clone()).await.map_err(|error| explain(&error))?;
        let Err(error) = client.wait_started().await else { return Ok(client) };
        // Another step was quicker, and may have ended since.
        if !is_taken(&error) {
            return Err(reason(session, slot, explain(&error)).await);
        }
    }
}

/// What is wrong with the slot, if that is why its log has ended.
async fn reason(session: &Session, slot: &str, error: EngineError) -> EngineError {
    match slot::find(session, slot).await {
        Ok(None) => super::missing_slot(slot),
        Ok(Some(found)) if found.is_lost => found.lost(slot),
        Ok(Some(_)) | Err(_) => error,
    }
}

/// The values that the log has left out, as the table has them now: one that was changed since comes with a later change.
async fn missing(
    session: &Session,
    from: &str,
    columns: &[Column],
    holes: &Holes,
) -> Result<BTreeMap<Vec<Bytes>, Vec<Value>>> {
    // Its texts are those of the log.
    session.begin().await?;
    slot::wait_until_visible(session, holes.transactions.iter().copied()).await?;
    let quoted = |positions: &[usize]| -> Vec<String> {
        let names = positions.iter().filter_map(|position| columns.get(*position));
        names.map(|column| format!("src.{}", sql::identifier(&column.name))).collect()
    };
    let (keys, wanted) = (quoted(&holes.keys), quoted(&holes.columns));
    let rows: Vec<&Vec<Bytes>> = holes.rows.iter().collect();
    let mut found = BTreeMap::new();
    for rows in rows.chunks(ROWS_AT_ONCE) {
        let row = |row: &&Vec<Bytes>| {
            let values = row.iter().map(|value| sql::literal(&String::from_utf8_lossy(value)));
            format!("({})", values.collect::<Vec<_>>().join(", "))
        };
        let query = format!(
            "SELECT {}, {} FROM {from} WHERE ({}) IN ({})",
            keys.join(", "),
            wanted.join(", "),
            keys.join(", "),
            rows.iter().map(row).collect::<Vec<_>>().join(", ")
        );
        let answer = session.client().simple_query(&query).await.map_err(|error| session.explain(&error, None))?;
        for message in answer {
            let SimpleQueryMessage::Row(row) = message else { continue };
            let text = |column: usize| row.get(column).map(|text| Bytes::copy_from_slice(text.as_bytes()));
            let key = (0..keys.len()).map(|column| text(column).unwrap_or_default()).collect();
            let values =
                (keys.len()..keys.len() + wanted.len()).map(|column| text(column).map_or(Value::Null, Value::Text));
            found.insert(key, values.collect());
        }
    }
    session.run("COMMIT").await?;
    Ok(found)
}
