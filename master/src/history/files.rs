//! The files of the history: written, listed, read and deleted. Edge; `crate::keeper` decides when.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::StreamExt;
use lake_proto::host::now_ms;
use lake_proto::{AppId, ErrorClass, Fault};
use lake_record::file::{self, BEGINNING_BYTES, MOST_FILE_BYTES, START_BYTES, Unreadable};
use lake_record::history::{Listed, name_of};
use lake_record::{ApplicationRecord, DriverAttempt, Origin};
use tokio::time::Instant;

use super::History;

const CONCURRENT_READS: usize = 3;

impl History {
    /// Whether a record of an application that ended then would be kept.
    pub(crate) fn would_keep(&self, ended_at_ms: u64, now_ms: u64) -> bool {
        self.index.lock().would_keep(ended_at_ms, &self.retention, now_ms)
    }

    /// A record that can be written now; `is_settled` says of an application whether nothing is missing from it.
    pub(crate) fn due(&self, is_settled: impl Fn(&AppId) -> bool) -> Option<(AppId, Arc<ApplicationRecord>)> {
        self.waiting.lock().due(Instant::now(), is_settled)
    }

    /// Writes a record that waits, with the drivers' launches as they are known now, when they are.
    ///
    /// # Errors
    /// The store's class; then it still waits.
    pub(crate) async fn write(
        &self,
        app: &AppId,
        record: Arc<ApplicationRecord>,
        attempts: Vec<DriverAttempt>,
    ) -> Result<(), Fault> {
        if self.would_keep(record.summary.ended_at_ms, now_ms()) {
            match encoded(record, attempts).await {
                Ok((bytes, start)) => {
                    let (name, size) = (name_of(app.as_str()), bytes.len() as u64);
                    self.directory.create(&name, bytes).await?;
                    self.index
                        .lock()
                        .found(Listed { name, bytes: size, modified_ms: now_ms(), is_regular: true }, Ok(start));
                    self.new_files.notify_one();
                }
                Err(fault) => tracing::error!(app_id = %app, error.code = fault.code, "no history is written: {fault}"),
            }
        }
        self.waiting.lock().remove(app);
        Ok(())
    }

    /// Finds out what is in the directory, and reads the start of what is new.
    ///
    /// # Errors
    /// The store's class when it cannot be listed.
    pub(crate) async fn refresh(&self) -> Result<(), Fault> {
        let began = self.index.lock().moment();
        let files = self.directory.list().await?;
        let unread = self.index.lock().listed(began, files);
        let reads = futures::stream::iter(unread).map(|file| self.read_start(file));
        reads.buffer_unordered(CONCURRENT_READS).for_each(|()| std::future::ready(())).await;
        if let Err(fault) = self.list_logs().await {
            tracing::debug!("the copies of logs are not listed now: {fault}");
        }
        self.is_listed.store(true, Ordering::Release);
        self.new_files.notify_one();
        Ok(())
    }

    /// One that cannot be read now is read at the next look.
    pub(super) async fn read_start(&self, listed: Listed) {
        let bytes = listed.bytes;
        if bytes > MOST_FILE_BYTES {
            return self.index.lock().found(listed, Err(Unreadable::TooLarge { bytes }));
        }
        let start = u64::try_from(START_BYTES).unwrap_or(u64::MAX);
        for most in [start, BEGINNING_BYTES, MOST_FILE_BYTES] {
            let bytes = match self.directory.read(&listed.name, most).await {
                Ok(bytes) => bytes,
                Err(fault) if fault.class == ErrorClass::NotFound => return self.index.lock().forget(&listed.name),
                Err(fault) => {
                    tracing::debug!(file = listed.name, "a history file is not read now: {fault}");
                    return;
                }
            };
            let decoded = tokio::task::spawn_blocking(move || file::decode_start(&bytes)).await;
            let Ok(decoded) = decoded else { return };
            let is_whole = decoded.as_ref().is_ok_and(|record| record.origin != Origin::Damaged);
            // One whose beginning says nothing is not read to its end for that.
            let is_foreign = decoded.is_err() && most >= BEGINNING_BYTES;
            if is_whole || is_foreign || most >= listed.bytes {
                return self.index.lock().found(listed, decoded);
            }
        }
    }

    /// Deletes what was kept long enough.
    pub(crate) async fn expire(&self, now_ms: u64) {
        let expired = self.index.lock().expired(&self.retention, now_ms);
        let mut deleted: usize = 0;
        for name in &expired {
            if let Err(fault) = self.directory.delete(name).await {
                tracing::warn!(file = name, error.class = %fault.class, "a history file cannot be deleted: {fault}");
                break;
            }
            self.index.lock().forget(name);
            self.cache.lock().forget(name);
            deleted += 1;
        }
        if deleted > 0 {
            tracing::info!(files = deleted, "history files were kept long enough and are deleted");
        }
    }
}

/// The bytes of a record, and of the record what lists need.
async fn encoded(
    record: Arc<ApplicationRecord>,
    attempts: Vec<DriverAttempt>,
) -> Result<(Vec<u8>, ApplicationRecord), Fault> {
    let encoding = tokio::task::spawn_blocking(move || {
        let mut record = Arc::unwrap_or_clone(record);
        record.origin = Origin::History;
        if !attempts.is_empty() {
            record.attempts = attempts;
        }
        let bytes = file::encode(&record)?;
        Ok::<_, std::io::Error>((bytes, ApplicationRecord { queries: Vec::new(), ..record }))
    });
    let failed = |why: String| Fault::internal(format!("a record cannot be encoded: {why}"));
    encoding.await.map_err(|error| failed(error.to_string()))?.map_err(|error| failed(error.to_string()))
}
