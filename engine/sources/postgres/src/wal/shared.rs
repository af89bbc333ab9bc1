//! One read of a log for all steps that follow it (docs/design/external-systems.md#the-replication-connection). Edge.
//!
//! Steps take turns. What the connection sends in one turn is on a [`Tape`] for the next ones. A step takes both out of their
//! place, and puts them back when it has read to the end. So a failure leaves nothing half done.

use std::sync::Arc;

use lake_engine_base::Result;
use pgwire_replication::{Lsn, ReplicationClient, ReplicationEvent};
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::log::{self, Entry, IDLE_BYTES};
use super::rows::Changes;
use super::tape::{Reader, Tape, Transaction};
use super::tunnel::Tunnel;
use super::{Following, client, slot};

/// A connection starts where the slot is, so that it serves all tables, unless that is further back than this. Tables without
/// changes are not, but one that runs leave out may be.
const LONGEST_DETOUR: u64 = 2 * IDLE_BYTES;

/// Where a step leaves the log of one slot to the next step.
#[derive(Clone, Default)]
pub(super) struct Place(Arc<Mutex<Option<Left>>>);

struct Left {
    tape: Tape,
    /// `None` = the log was read once for this run or round.
    link: Option<Link>,
    /// The round whose steps end where the tape does, so that all their tables have the same transactions.
    round: u64,
}

/// A replication connection between two transactions. Dropping it frees its slot.
pub(super) struct Link {
    pub(super) client: ReplicationClient,
    pub(super) tunnel: Option<Arc<Tunnel>>,
}

/// The turn of one step. The others wait until it is dropped.
pub(super) struct Turn {
    place: OwnedMutexGuard<Option<Left>>,
    pub(super) tape: Tape,
    reader: Reader,
    round: u64,
    /// No step of the round has read this tape to the end of the log.
    pub(super) is_first: bool,
}

impl Place {
    /// Waits for the turn of a step that reads its table behind `position`. It gets a new connection when what was left does
    /// not have all that it needs.
    ///
    /// # Errors
    /// As [`client::route`] and [`log::start`].
    pub(super) async fn enter(self, following: &Following<'_>, position: u64, round: u64) -> Result<Entry> {
        let (session, name, table) = (&following.session, following.slot_name, following.table.id);
        let mut place = self.0.lock_owned().await;
        // A tape without a connection does not go on into another round.
        let mut left =
            place.take().filter(|left| left.tape.has(table, position) && (left.link.is_some() || left.round == round));
        let is_running = left.as_ref().and_then(|left| left.link.as_ref()).map(|link| link.client.is_running());
        if let Some(is_running) = is_running {
            // The server may have ended the connection before this process has found that out.
            let is_active = slot::find(session, name).await?.is_some_and(|slot| slot.is_active);
            left = left.filter(|_| is_running && is_active);
        }
        let is_first = left.as_ref().is_none_or(|left| left.round != round);
        let (tape, link) = match left {
            Some(left) => (left.tape, left.link),
            None => {
                let confirmed = following.slot.map_or(position, |slot| slot.confirmed.min(position));
                let first = if position - confirmed <= LONGEST_DETOUR { confirmed } else { position };
                (Tape::new(first), Some(Box::pin(connect(following, first)).await?))
            }
        };
        let reader = tape.reader(table, position);
        Ok(Entry::Shared(Box::new(Turn { place, tape, reader, round, is_first }), link.map(Box::new)))
    }

    /// Waits for the turn of a step that takes nothing from the others, and leaves them nothing.
    ///
    /// # Errors
    /// As [`Self::enter`].
    pub(super) async fn enter_alone(self, following: &Following<'_>, position: u64) -> Result<Entry> {
        let mut place = self.0.lock_owned().await;
        *place = None;
        let (tape, link) = (Tape::new(position), Box::pin(connect(following, position)).await?);
        let reader = tape.reader(following.table.id, position);
        Ok(Entry::Shared(Box::new(Turn { place, tape, reader, round: 0, is_first: true }), Some(Box::new(link))))
    }

    /// As [`super::Kept::acknowledge`].
    pub(super) fn acknowledge(&self, position: Option<u64>) -> bool {
        let Ok(mut place) = self.0.try_lock() else { return false };
        let Some(Left { mut tape, link: Some(link), round }) = place.take() else { return false };
        let is_possible = |position: &u64| link.client.is_running() && *position <= tape.reached;
        let Some(position) = position.filter(is_possible) else { return false };
        link.client.update_applied_lsn(Lsn::from_u64(position));
        tape.forget_before(position);
        *place = Some(Left { tape, link: Some(link), round });
        true
    }

    /// Closes its connection. Whether there was one.
    pub(super) async fn close(self) -> bool {
        let left = self.0.lock().await.take();
        left.is_some_and(|left| left.link.is_some())
    }
}

impl Turn {
    /// Puts the next event of the connection on the tape.
    ///
    /// # Errors
    /// As [`Tape::record`].
    pub(super) fn take(&mut self, event: ReplicationEvent) -> Result<()> {
        match event {
            ReplicationEvent::Begin { final_lsn, xid, commit_time_micros } => {
                self.tape.begin(Transaction { final_lsn: final_lsn.as_u64(), committed_us: commit_time_micros, xid });
            }
            ReplicationEvent::Commit { end_lsn, .. } => self.tape.commit(end_lsn.as_u64()),
            ReplicationEvent::XLogData { data, .. } => self.tape.record(&data)?,
            ReplicationEvent::KeepAlive { wal_end, .. } => self.tape.pass(wal_end.as_u64()),
            ReplicationEvent::Message { .. } | ReplicationEvent::StoppedAt { .. } => {}
        }
        Ok(())
    }

    /// Gives the step what the tape has for it.
    ///
    /// # Errors
    /// As [`Tape::play`].
    pub(super) fn play(&mut self, changes: &mut Changes) -> Result<()> {
        self.tape.play(&mut self.reader, changes)
    }

    /// Leaves the tape to the next step, with the connection that goes on behind it.
    pub(super) fn pass_on(self, link: Option<Link>) {
        let Self { mut place, tape, round, .. } = self;
        *place = Some(Left { tape, link, round });
    }
}

async fn connect(following: &Following<'_>, first: u64) -> Result<Link> {
    let client::Route { config, tunnel } = following.route().await?;
    let config = config.with_start_lsn(Lsn::from_u64(first));
    Ok(Link { client: Box::pin(log::start(&following.session, &config, following.slot_name)).await?, tunnel })
}
