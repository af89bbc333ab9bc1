//! What readers and writers do at a table that is prepared for a publication. Edge.
//!
//! A prepared entry is a lock in the log, so no writer of ours can miss it. Readers never wait for an undecided publication.

use std::sync::Arc;
use std::time::{Duration, Instant};

use deltalake_core::kernel::Transaction;
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use url::Url;

use super::apply::finish;
use super::decision::Decision;
use super::entries::PREPARED;
use super::relocation::copied_publication;
use crate::log::entry::{Entry, find, read};
use crate::log::marker::PublicationId;
use crate::snapshot::table::{DeltaTable, Snapshot};

/// How long a publisher may take from preparing a table to its decision, before a writer that waits aborts it.
const GRACE: Duration = Duration::from_millis(if cfg!(test) { 50 } else { 10_000 });
const MIN_PAUSE: Duration = Duration::from_millis(2);
const MAX_PAUSE: Duration = Duration::from_millis(100);
/// Openings of a table that each meet another publication under way.
const MAX_REOPENS: usize = 10;

/// The publication that holds a table, as far as its log was read.
pub(crate) struct Lock {
    stores: Arc<Stores>,
    location: Url,
    holder: Option<Holder>,
    /// The log still names a publication that is over.
    is_stale: bool,
    /// On a branch that no longer follows production's log, a publication of production never comes.
    is_forked: bool,
}

struct Holder {
    publication: PublicationId,
    /// By the publisher's clock.
    prepared_ms: i64,
    seen: Instant,
}

impl Lock {
    /// As it is at the end of the snapshot.
    pub(crate) async fn find(table: &Snapshot) -> Result<Self> {
        let (stores, location) = (table.stores().clone(), table.location().clone());
        let is_forked = match stores.branch() {
            Some(branch) => Box::pin(branch.first_version(&location)).await?.is_some(),
            None => false,
        };
        let mut lock = Self { stores, location, holder: None, is_stale: false, is_forked };
        if table.may_be_prepared()
            && let Some(version) = table.txn_version(PREPARED).await?
            && let Some(entry) = read(table.stores().rooted(table.location())?.as_ref(), version).await?
        {
            lock.follow(&entry);
            if let Some((holder, marker)) = lock.holder.as_mut().zip(entry.marker)
                && let Some(copied) = Box::pin(copied_publication(table.stores(), table.location(), &marker)).await?
            {
                holder.publication = copied;
            }
        }
        Ok(lock)
    }

    /// Takes the next entry of the log into account.
    pub(crate) fn follow(&mut self, entry: &Entry) {
        if entry.txns.iter().all(|txn| txn.app_id != PREPARED) {
            return;
        }
        // A program that may write a log in a bucket must not lead us to the files of this host.
        let is_allowed = |id: &PublicationId| id.location.scheme() != "file" || self.location.scheme() == "file";
        let publication = entry.marker.as_ref().map(|marker| marker.publication.clone()).filter(is_allowed);
        self.is_stale = self.is_forked && publication.as_ref().is_some_and(|id| id.is_of_production(&self.stores));
        let publication = publication.filter(|_| !self.is_stale);
        let prepared_ms = entry.written_at_ms.unwrap_or_default();
        self.holder = publication.map(|publication| Holder { publication, prepared_ms, seen: Instant::now() });
    }

    /// Whether the next version may be written. Otherwise it has helped or waited, and the log is to be read on.
    pub(crate) async fn wait(&mut self) -> Result<bool> {
        let Some(holder) = &self.holder else { return Ok(true) };
        let publication = &holder.publication;
        let stores =
            if publication.is_of_production(&self.stores) { self.stores.production() } else { self.stores.unstaged() };
        let age_ms = chrono::Utc::now().timestamp_millis().saturating_sub(holder.prepared_ms);
        let is_late = holder.seen.elapsed().max(Duration::from_millis(age_ms.try_into().unwrap_or(0))) >= GRACE;
        let settling = async {
            let decision = match publication.read(&stores).await? {
                None if is_late => Some(publication.decide(&stores, Decision::Aborted).await?),
                found => found,
            };
            match decision {
                Some(Decision::Committed { tables }) => finish(&stores, publication, tables).await.map(|()| true),
                found => Ok(found.is_some()),
            }
        };
        match settling.await {
            Ok(true) => (self.holder, self.is_stale) = (None, true),
            // The publisher may yet do it.
            Err(error) if error.class() != ErrorClass::Denied => return Err(error),
            Err(error) if is_late => return Err(unfinished(&self.location, &error)),
            Ok(false) | Err(_) => tokio::time::sleep((holder.seen.elapsed() / 4).clamp(MIN_PAUSE, MAX_PAUSE)).await,
        }
        Ok(false)
    }

    /// The transaction by which the next commit says that the table is free, where no entry does yet.
    pub(crate) fn release(&self) -> Option<Transaction> {
        self.is_stale.then(|| Transaction::new(PREPARED, -1))
    }

    /// `None` also for a reader without a right to the table that has the record: it cannot see both ends of a tear.
    async fn decision(&self) -> Result<Option<Decision>> {
        let Some(holder) = &self.holder else { return Ok(None) };
        match holder.publication.read(&self.stores).await {
            Err(error) if error.class() == ErrorClass::Denied => Ok(None),
            found => found,
        }
    }
}

/// Whether a publication that the snapshot lacks is committed, though the log may not have it yet.
pub(crate) async fn is_decided(table: &Snapshot) -> Result<bool> {
    Ok(matches!(Lock::find(table).await?.decision().await?, Some(Decision::Committed { .. })))
}

/// The table with the publication that is committed for it, if there is one.
///
/// # Errors
/// As [`DeltaTable::open`]; `unavailable` (code `publish-unfinished`) when this process may not write what is missing.
pub(crate) async fn catch_up(mut table: Snapshot) -> Result<Option<Snapshot>> {
    for _ in 0..MAX_REOPENS {
        let mut lock = Lock::find(&table).await?;
        let root = table.stores().rooted(table.location())?;
        let has_moved = async || Ok::<_, EngineError>(find(root.as_ref(), table.version() + 1).await?.is_some());
        match lock.decision().await? {
            Some(Decision::Committed { .. }) => {
                while lock.holder.is_some() && !has_moved().await? {
                    Box::pin(lock.wait()).await?;
                }
            }
            // The publisher may have finished, and removed its record, since the log was listed.
            None if lock.holder.is_some() && has_moved().await? => {}
            None | Some(Decision::Aborted | Decision::Incomplete { .. }) => break,
        }
        let Some(newer) = Box::pin(DeltaTable::open_log(table.stores(), table.location())).await? else {
            return Ok(None);
        };
        table = newer;
    }
    Ok(Some(table))
}

fn unfinished(location: &Url, cause: &EngineError) -> EngineError {
    let message = format!(
        "table '{location}' waits for a publication whose process has ended, and this process may not finish it ({cause}): run its \
         job again, or write the table with the rights of that job"
    );
    EngineError::unavailable("publish-unfinished", message)
}
