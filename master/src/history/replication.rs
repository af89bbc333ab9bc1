//! The files of the history as masters offer them to each other, and take them. Edge; `crate::replicator` sends them.

use std::sync::atomic::Ordering;

use lake_proto::host::now_ms;
use lake_proto::v1::HistoryFile;
use lake_proto::{AppId, ErrorClass, Fault};
use lake_record::file::{EXTENSION, MOST_FILE_BYTES};
use lake_record::history::Listed;
use lake_record::history::logs::LogName;

use super::History;

impl History {
    /// Waits until there may be files that other masters lack.
    pub(crate) async fn has_grown(&self) {
        self.new_files.notified().await;
    }

    /// All files, without content, the newest first. Records come before logs, which are deleted where they have none.
    pub(crate) fn files(&self) -> Vec<HistoryFile> {
        let file = |name: String, ended_at_ms: u64| HistoryFile { name, ended_at_ms, ..HistoryFile::default() };
        let mut files: Vec<HistoryFile> =
            self.index.lock().newest().map(|record| file(record.name.clone(), record.summary.ended_at_ms)).collect();
        files.extend(self.logs.lock().iter().rev().map(|name| file(name.to_string(), 0)));
        files
    }

    /// The content of one of [`Self::files`].
    pub(crate) async fn read_file(&self, name: &str) -> Result<Vec<u8>, Fault> {
        match LogName::parse(name) {
            Some(log) => self.read_log(&log).await,
            None => self.directory.read(name, MOST_FILE_BYTES).await,
        }
    }

    /// Those of another master's files that are not here, and would be kept.
    ///
    /// # Errors
    /// `unavailable` until the directory has been read.
    pub(crate) fn missing(&self, mut offered: Vec<HistoryFile>) -> Result<Vec<HistoryFile>, Fault> {
        if !self.is_listed.load(Ordering::Acquire) {
            return Err(Fault::new(ErrorClass::Unavailable, "busy", "this master has not read its history yet"));
        }
        offered.retain(|file| match LogName::parse(&file.name) {
            Some(log) => !self.logs.lock().contains(&log),
            None => {
                app_of(&file.name).is_some_and(|app| !self.has(&app) && self.would_keep(file.ended_at_ms, now_ms()))
            }
        });
        Ok(offered)
    }

    /// Writes another master's file, unless it is there.
    ///
    /// # Errors
    /// `invalid-job` for a name that no file of a history has; the store's class.
    pub(crate) async fn accept(&self, file: HistoryFile) -> Result<(), Fault> {
        let HistoryFile { name, content, .. } = file;
        if let Some(log) = LogName::parse(&name) {
            return self.write_log(log, content.into()).await;
        }
        if app_of(&name).is_none() {
            return Err(Fault::new(ErrorClass::InvalidJob, "request", "expected the name of a record or of a log"));
        }
        let bytes = content.len() as u64;
        self.directory.create(&name, content.into()).await?;
        self.read_start(Listed { name, bytes, modified_ms: now_ms(), is_regular: true }).await;
        self.new_files.notify_one();
        Ok(())
    }
}

fn app_of(name: &str) -> Option<AppId> {
    name.strip_suffix(EXTENSION)?.parse().ok()
}
