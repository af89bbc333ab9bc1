//! Connections to logs that stay open between the rounds of a driver (docs/design/external-systems.md#the-replication-connection). Edge.
//!
//! For each new connection the server decodes its log again, from long before the position that is asked for. Nothing depends on
//! a kept one: it is dropped at any doubt.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lake_engine_base::Result;
use parking_lot::Mutex;
use pgwire_replication::{Lsn, ReplicationClient};

use super::fingerprint::Baseline;
use super::rows::Changes;
use super::shared::Place;
use super::tunnel::Tunnel;
use crate::session::Session;

/// What the last round has left open, by the names of slots. A slot that is in here is in use for everybody else.
#[derive(Default)]
pub struct Kept {
    slots: Mutex<BTreeMap<String, (Session, Box<Stream>)>>,
    /// The slots that several steps read.
    shared: Mutex<BTreeMap<String, Place>>,
    /// The sessions that those steps have left.
    sessions: Mutex<BTreeMap<String, Vec<Session>>>,
    /// The last document that each reader has read, with its number.
    baselines: Mutex<BTreeMap<String, (i64, Arc<Baseline>)>>,
    /// How many rounds have begun.
    round: AtomicU64,
    is_for_one_run: bool,
}

/// A replication connection between two transactions. Dropping it frees its slot.
pub(super) struct Stream {
    pub(super) client: ReplicationClient,
    pub(super) tunnel: Option<Arc<Tunnel>>,
    /// Those of the last round. They know the columns, which a connection sends only once.
    pub(super) changes: Changes,
    /// From here to `reached` the log has no change of the table.
    pub(super) quiet_since: u64,
    /// Every transaction that ends before it was read.
    pub(super) reached: u64,
}

impl Stream {
    /// Whether it will send exactly the changes behind `position`. After a round that was not committed it will not.
    pub(super) fn goes_on_at(&self, position: u64) -> bool {
        self.client.is_running() && (self.quiet_since..=self.reached).contains(&position)
    }
}

impl Kept {
    /// For the steps of one run. They share what was read, and no connection stays open.
    pub fn for_one_run() -> Self {
        Self { is_for_one_run: true, ..Self::default() }
    }

    pub fn is_for_one_run(&self) -> bool {
        self.is_for_one_run
    }

    /// Lets the next step that shares a log read on to its end. The other steps of the round end where that one does.
    pub fn begin_round(&self) {
        self.round.fetch_add(1, Ordering::SeqCst);
    }

    pub(super) fn round(&self) -> u64 {
        self.round.load(Ordering::SeqCst)
    }

    /// The document with this number, if an earlier round has read it.
    pub fn baseline(&self, reader: &str, number: i64) -> Option<Arc<Baseline>> {
        self.baselines.lock().get(reader).filter(|(known, _)| *known == number).map(|(_, baseline)| baseline.clone())
    }

    pub fn put_baseline(&self, reader: &str, number: i64, baseline: Arc<Baseline>) {
        self.baselines.lock().insert(reader.to_owned(), (number, baseline));
    }

    /// Closes all connections. Whether there were any.
    pub async fn close(&self) -> bool {
        let slots = std::mem::take(&mut *self.slots.lock());
        let mut had_any = !slots.is_empty();
        for (session, stream) in slots.into_values() {
            drop(stream);
            session.close().await;
        }
        let shared = std::mem::take(&mut *self.shared.lock());
        for place in shared.into_values() {
            had_any |= place.close().await;
        }
        let sessions = std::mem::take(&mut *self.sessions.lock());
        let sessions: Vec<Session> = sessions.into_values().flatten().collect();
        for session in sessions {
            session.close().await;
        }
        had_any
    }

    /// Lets the server forget its log up to `position` within a few seconds, over the connection that has the slot. False when
    /// there is none that can do so: then the slot is left free.
    pub fn acknowledge(&self, slot: &str, position: Option<u64>) -> bool {
        let Some((session, stream)) = self.take(slot) else {
            return self.shared.lock().get(slot).is_some_and(|place| place.acknowledge(position));
        };
        let is_possible = |position: &u64| stream.client.is_running() && *position <= stream.reached;
        let Some(position) = position.filter(is_possible) else { return false };
        stream.client.update_applied_lsn(Lsn::from_u64(position));
        self.put(slot.to_owned(), session, stream);
        true
    }

    /// A session of the last round, with its connection to the log where that is its own.
    pub(super) fn earlier(&self, slot: &str) -> Option<(Session, Option<Box<Stream>>)> {
        match self.take(slot) {
            Some((session, stream)) => Some((session, Some(stream))),
            None => self.sessions.lock().get_mut(slot)?.pop().map(|session| (session, None)),
        }
    }

    /// Where the steps that read this slot take turns.
    pub(super) fn place(&self, slot: &str) -> Place {
        self.shared.lock().entry(slot.to_owned()).or_default().clone()
    }

    pub(super) fn put_session(&self, slot: String, session: Session) {
        self.sessions.lock().entry(slot).or_default().push(session);
    }

    fn take(&self, slot: &str) -> Option<(Session, Box<Stream>)> {
        self.slots.lock().remove(slot)
    }

    pub(super) fn put(&self, slot: String, session: Session, stream: Box<Stream>) {
        self.slots.lock().insert(slot, (session, stream));
    }
}

/// Whether the server would take a connection that acknowledges for a synchronous standby, and let its commits wait for it.
/// A replication connection has the application name of its session.
///
/// # Errors
/// The server's class.
pub(super) async fn passes_for_standby(session: &Session) -> Result<bool> {
    let standbys = session.value("SHOW synchronous_standby_names").await?;
    if standbys.is_empty() {
        return Ok(false);
    }
    let application = session.value("SHOW application_name").await?;
    Ok(is_among(&application, &standbys))
}

/// `standbys` is a list such as `ANY 1 (a, "b c")`.
fn is_among(application: &str, standbys: &str) -> bool {
    let mut names = standbys.split([',', '(', ')', '"']).map(str::trim);
    names.any(|name| name == "*" || name.eq_ignore_ascii_case(application))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_is_a_standby_by_its_name_or_by_a_star() {
        for standbys in ["*", "ANY 1 (*)", "lake", "a, LAKE", "FIRST 2 (a, \"lake\")"] {
            assert!(is_among("lake", standbys), "{standbys}");
        }
        for standbys in ["a", "ANY 1 (lake_2, \"lake b\")"] {
            assert!(!is_among("lake", standbys), "{standbys}");
        }
    }
}
