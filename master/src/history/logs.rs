//! The files with copies of drivers' logs. Edge; `lake_record::history::logs` names them and decides which are kept.

use lake_proto::{AppId, Fault};
use lake_record::history::logs::{LogName, MAX_LOG_BYTES, expired};

use super::History;

/// Listings of the history leave out names with a leading dot.
const FOLDER: &str = ".logs";

impl History {
    /// Writes a copy; a repeat changes nothing.
    pub(crate) async fn write_log(&self, name: LogName, content: Vec<u8>) -> Result<(), Fault> {
        let folder = self.directory.child(FOLDER);
        folder.make().await?;
        folder.create(&name.to_string(), content).await?;
        self.logs.lock().insert(name);
        self.new_files.notify_one();
        Ok(())
    }

    /// The copies of what an application's driver has printed on a worker. Of one stream the longest comes last.
    pub(crate) fn log_copies(&self, app: &str, worker: &str) -> Vec<LogName> {
        let logs = self.logs.lock();
        logs.iter().filter(|name| name.app.as_str() == app && name.worker.as_str() == worker).cloned().collect()
    }

    pub(crate) async fn read_log(&self, name: &LogName) -> Result<Vec<u8>, Fault> {
        self.directory.child(FOLDER).read(&name.to_string(), MAX_LOG_BYTES as u64).await
    }

    /// Names are only added: a copy that another master has deleted expires here too.
    pub(super) async fn list_logs(&self) -> Result<(), Fault> {
        let files = self.directory.child(FOLDER).list().await?;
        self.logs.lock().extend(files.iter().filter_map(|file| LogName::parse(&file.name)));
        Ok(())
    }

    /// Deletes copies with their records. `awaits_record` says of an application whether its record is still to come.
    pub(crate) async fn expire_logs(&self, awaits_record: impl Fn(&AppId) -> bool) {
        let copies = self.logs.lock().clone();
        let names = expired(&copies, |app| self.has(app) || awaits_record(app));
        for name in names {
            if let Err(fault) = self.directory.child(FOLDER).delete(&name.to_string()).await {
                tracing::warn!(file = %name, error.class = %fault.class, "a copy of a log cannot be deleted: {fault}");
                return;
            }
            self.logs.lock().remove(&name);
        }
    }
}
