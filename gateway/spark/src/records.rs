//! The records of sessions in the warehouse, a file for each. Edge: the store.

use std::sync::Arc;
use std::time::Duration;

use chrono::{DateTime, Utc};
use datafusion::object_store::path::Path;
use datafusion::object_store::{Error as StoreError, ObjectStore, ObjectStoreExt as _, PutPayload};
use futures::TryStreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_stores::{Profiles, RetryLimit, Stores};
use prost::Message as _;
use ring::digest::{SHA256, digest};
use tokio::time::{Instant, timeout};

use super::record::Record;

/// Below the root of the warehouse.
const FOLDER: &str = ".lake/sessions";
/// A session whose record is older has ended.
const KEPT_DAYS: i64 = 7;
/// The record of a session that is in use is written again after so long, also without a change.
const RENEWAL: Duration = Duration::from_secs(3_600);
/// After a write that has failed.
const RETRY: Duration = Duration::from_secs(60);
/// How long a call waits for what it can do without.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) struct Records {
    /// Rooted at their folder.
    store: Arc<dyn ObjectStore>,
}

/// What this gateway knows of the file of one session.
#[derive(Default)]
pub(super) struct Stored {
    file: String,
    /// What was last read or written.
    known: Option<Record>,
    /// What was last sent to the store, and when it is sent again. A write that has failed may have arrived.
    sent: Option<(Record, Instant)>,
    /// Then nothing is written any more.
    pub(super) is_over: bool,
}

impl Stored {
    pub(super) fn new(file: String, known: Option<Record>) -> Self {
        Self { file, known, sent: None, is_over: false }
    }
}

/// The file of a user's session. A name that was only said never leads to the session of one that was proved.
pub(super) fn file_of(user: &str, is_proved: bool, session: &str) -> String {
    let owner = format!("{is_proved} {} {user} {session}", user.len());
    let digits: Vec<String> =
        digest(&SHA256, owner.as_bytes()).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    digits.concat()
}

impl Records {
    /// Those of the warehouse with this URL. The store is not asked yet.
    ///
    /// # Errors
    /// As [`Stores::rooted`].
    pub(super) fn of(root: &str) -> Result<Self, EngineError> {
        let stores = Stores::new(Profiles::default()).with_retry_limit(RetryLimit::Short);
        let url = format!("{}/{FOLDER}", root.trim_end_matches('/'));
        let url = url.parse().map_err(|_| EngineError::internal(format!("'{url}' is no URL")))?;
        let store = stores.rooted(&url)?;
        Ok(Self { store })
    }

    /// The record in a file; `None` when there is none, or one that is too old or damaged.
    ///
    /// # Errors
    /// Those of the store.
    pub(super) async fn read(&self, file: &str) -> Result<Option<Record>, EngineError> {
        let path = Path::from(file);
        let found = match self.store.get(&path).await {
            Ok(found) => found,
            Err(StoreError::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        if is_old(found.meta.last_modified, Utc::now()) {
            return Ok(None);
        }
        let bytes = found.bytes().await?;
        Ok(Record::decode(bytes).ok().filter(|record| !record.id.is_empty()))
    }

    /// The same for a call that goes on when the store does not answer.
    pub(super) async fn glance(&self, file: &str) -> Option<Record> {
        timeout(PATIENCE, Box::pin(self.read(file))).await.ok()?.ok()?
    }

    /// Whether another gateway has written the record of this session.
    pub(super) async fn has_changed(&self, stored: &Stored) -> bool {
        let Some(known) = &stored.known else { return false };
        let Some(found) = self.glance(&stored.file).await else { return false };
        let is_own = found == *known || stored.sent.as_ref().is_some_and(|(sent, _)| *sent == found);
        found.id == known.id && !is_own
    }

    /// Writes a record unless it is there. The session goes on when that fails: the warehouse may be one that is only read.
    pub(super) async fn write(&self, stored: &mut Stored, record: Record) {
        let is_sent = stored.sent.as_ref().is_some_and(|(sent, due)| *sent == record && Instant::now() < *due);
        if is_sent || stored.is_over {
            return;
        }
        let (path, payload) = (Path::from(stored.file.as_str()), PutPayload::from(record.encode_to_vec()));
        // Before the wait, because the call may be given up during it.
        let is_first = stored.sent.replace((record.clone(), Instant::now() + RETRY)).is_none();
        let why = match timeout(PATIENCE, self.store.put(&path, payload)).await {
            Ok(Ok(_)) => {
                stored.sent = Some((record.clone(), Instant::now() + RENEWAL));
                stored.known = Some(record);
                return;
            }
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the store does not answer".to_owned(),
        };
        if is_first || stored.known.is_some() {
            tracing::warn!("a session of Spark Connect was not written down, and may not outlive the gateway: {why}");
        }
    }

    /// Removes the record of a session that has ended.
    pub(super) async fn remove(&self, file: &str) {
        let path = Path::from(file);
        if !matches!(timeout(PATIENCE, self.store.delete(&path)).await, Ok(Ok(()) | Err(StoreError::NotFound { .. }))) {
            tracing::debug!(file, "the record of a session of Spark Connect stays until it is old");
        }
    }

    /// Removes the records that are too old at this time.
    ///
    /// # Errors
    /// Those of the store.
    pub(super) async fn sweep(&self, now: DateTime<Utc>) -> Result<(), EngineError> {
        let mut files = self.store.list(None);
        while let Some(file) = files.try_next().await? {
            if is_old(file.last_modified, now) {
                let name = file.location.to_string();
                self.remove(&name).await;
            }
        }
        Ok(())
    }
}

fn is_old(written: DateTime<Utc>, now: DateTime<Utc>) -> bool {
    (now - written).num_days() >= KEPT_DAYS
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_record_is_there_for_a_week() {
        let directory = tempfile::tempdir().unwrap();
        let records = Records::of(&format!("file://{}", directory.path().display())).unwrap();
        let record = Record { id: "1".to_owned(), ..Record::default() };
        assert_eq!(records.read("a").await.unwrap(), None);
        records.write(&mut Stored::new("a".to_owned(), None), record.clone()).await;

        records.sweep(Utc::now() + TimeDelta::days(6)).await.unwrap();
        assert_eq!(records.read("a").await.unwrap(), Some(record));
        records.sweep(Utc::now() + TimeDelta::days(8)).await.unwrap();
        assert_eq!(records.read("a").await.unwrap(), None);
    }

    #[test]
    fn each_user_has_files_of_their_own() {
        let anns = file_of("ann", true, "1 2");
        for other in [file_of("bo", true, "1 2"), file_of("ann", false, "1 2"), file_of("ann 1", true, "2")] {
            assert_ne!(other, anns);
        }
    }
}
