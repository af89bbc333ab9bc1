//! The snapshot that the driver exports and every task reads: a transaction that stays open while anybody needs it.
//! Edge.

use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use datafusion::common::runtime::SpawnedTask;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::{Entry, Holders};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tracing::Instrument;

use super::connect::Server;
use super::describe::get;
use super::errors;
use super::session::Session;

const PING_EVERY: Duration = Duration::from_secs(30);

/// The snapshots of a program. Its views and caches keep them between its statements.
static RELEASABLE: Mutex<Vec<Weak<Snapshot>>> = Mutex::new(Vec::new());

/// An exported snapshot as tasks find it. Nothing of it is a secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Held {
    /// The identifier for `SET TRANSACTION SNAPSHOT`.
    pub(super) id: String,
    /// Where it exists, and nowhere else.
    pub(super) server: Server,
    /// When that server was started.
    pub(super) started: String,
    /// The server's process that holds it.
    pub(super) process: i32,
}

/// An exported snapshot. It exists at the server until it is released, or the last clone of its `Arc` is dropped.
pub(super) struct Snapshot {
    held: Held,
    lost: Arc<OnceLock<EngineError>>,
    keeper: Mutex<Option<SpawnedTask<()>>>,
    _entry: Entry,
}

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Snapshot").field(&self.held).finish()
    }
}

impl Snapshot {
    /// Exports what is committed by now; the session goes on to be used for planning. What the snapshot is for must have
    /// been looked at before in the same transaction: to a snapshot that is older than a TRUNCATE or a rewriting ALTER
    /// TABLE the table is empty (PostgreSQL manual, "Caveats" of concurrency control). The locks that a look leaves keep
    /// both away until the end.
    ///
    /// # Errors
    /// The server's class.
    pub(super) async fn export(session: &Session) -> Result<Held> {
        let row = session.client().query_one("SELECT pg_export_snapshot(), pg_backend_pid()", &[]).await;
        let row = row.map_err(|error| session.explain(&error, None))?;
        let (id, process) = (get(&row, 0)?, get(&row, 1)?);
        Ok(Held { id, server: session.server.clone(), started: session.started().await?, process })
    }

    /// Takes over the session that exported the snapshot and keeps its transaction open.
    pub(super) fn hold(session: Session, held: Held, holders: &Holders) -> Arc<Self> {
        let lost = Arc::new(OnceLock::new());
        let span = tracing::info_span!("postgres_snapshot", snapshot = %held.id);
        // It is aborted, and with it the session closed, when the snapshot is released or dropped. When the server goes away it
        // ends by itself, leaving the reason in `lost`.
        let keeper = SpawnedTask::spawn(keep(session, Arc::clone(&lost)).instrument(span));
        let entry = holders.enter(&held.started, held.process);
        Arc::new(Self { held, lost, keeper: Mutex::new(Some(keeper)), _entry: entry })
    }

    /// Lets [`release_snapshots`] end it.
    pub(super) fn make_releasable(self: &Arc<Self>) {
        let mut all = RELEASABLE.lock();
        all.retain(|snapshot| snapshot.strong_count() > 0);
        all.push(Arc::downgrade(self));
    }

    pub(super) fn is_released(&self) -> bool {
        self.keeper.lock().is_none()
    }

    /// What tasks need to know of it.
    pub(super) fn held(&self) -> &Held {
        &self.held
    }

    /// Whether it is still there, as far as this process knows.
    ///
    /// # Errors
    /// `unavailable` with code `source-snapshot` when its connection is lost.
    pub(super) fn check(&self) -> Result<()> {
        match self.lost.get() {
            None => Ok(()),
            Some(reason) => Err(EngineError::unavailable(
                errors::SNAPSHOT_GONE,
                format!("the connection that holds the snapshot of this step is lost: run the step again ({reason})"),
            )),
        }
    }
}

/// Ends the snapshots by which this program locks a table that `session` is about to empty or drop. `table` is its name in SQL.
///
/// # Errors
/// The server's class.
pub async fn release_snapshots(session: &Session, table: &str) -> Result<()> {
    const LOCKERS: &str = "SELECT ARRAY(SELECT pid FROM pg_locks JOIN pg_database d ON d.oid = database \
                           WHERE datname = current_database() AND relation = to_regclass($1::text) AND pid IS NOT NULL)";
    let snapshots: Vec<Arc<Snapshot>> = RELEASABLE.lock().iter().filter_map(Weak::upgrade).collect();
    if snapshots.is_empty() {
        return Ok(());
    }
    let row = session.client().query_one(LOCKERS, &[&table]).await.map_err(|error| session.explain(&error, None))?;
    let lockers: Vec<i32> = get(&row, 0)?;
    let started = session.started().await?;
    for snapshot in snapshots {
        if snapshot.held.started == started && lockers.contains(&snapshot.held.process) {
            snapshot.keeper.lock().take();
        }
    }
    Ok(())
}

async fn keep(session: Session, lost: Arc<OnceLock<EngineError>>) {
    loop {
        tokio::time::sleep(PING_EVERY).await;
        if let Err(error) = session.run("SELECT 1").await {
            tracing::warn!(error.class = %error.class(), error.code = error.code(), %error, "snapshot lost");
            let _ = lost.set(error);
            break;
        }
    }
}
