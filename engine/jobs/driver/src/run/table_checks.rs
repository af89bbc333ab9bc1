//! What a run has found out about the commits of others to its tables. Edge.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_delta::transaction::publication::staged_log;
use lake_engine_tables::log_audit::LogAudit;
use parking_lot::Mutex;

/// What the rounds of a job have checked already.
#[derive(Default)]
pub(crate) struct TableChecks {
    audit: LogAudit,
    /// By the index of the step. They wait until it has pinned its inputs, which replaces its notes.
    pub(crate) warnings: Mutex<BTreeMap<usize, Vec<String>>>,
    /// By the id of the table, a version whose positions go with its rows.
    consistent: Mutex<BTreeMap<String, i64>>,
}

impl TableChecks {
    /// # Errors
    /// As [`LogAudit::check`].
    pub(crate) async fn audit(&self, index: usize, table: &Snapshot) -> Result<()> {
        if let Some(warning) = self.audit.check(table).await? {
            self.warn(index, warning);
        }
        Ok(())
    }

    pub(crate) fn warn(&self, index: usize, warning: String) {
        self.warnings.lock().entry(index).or_default().push(warning);
    }

    /// A staged version is not marked: its number may go to a commit of others.
    pub(crate) fn mark_consistent(&self, table: &Snapshot, version: i64) {
        if staged_log(table.stores(), table.location()).is_none() {
            self.consistent.lock().insert(table.id().to_owned(), version);
        }
    }

    pub(crate) fn is_consistent(&self, table: &Snapshot) -> bool {
        self.consistent.lock().get(table.id()) == Some(&table.version())
    }
}
