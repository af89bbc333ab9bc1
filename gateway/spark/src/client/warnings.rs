//! Warnings of a session. Edge: writes the log.
//!
//! The protocol has a place for them only in the answer to a change of settings, so the gateway's log has them first.

use std::collections::BTreeSet;

use lake_proto::Fault;

use super::Client;

/// Different warnings of one session. Later ones are dropped, so that no loop fills the log.
const MAX_WARNINGS: usize = 100;

#[derive(Default)]
pub(super) struct Warnings {
    logged: BTreeSet<String>,
    unsent: Vec<String>,
}

impl Client {
    /// Logs a warning once for this session, and keeps it for the client. It must have no secret.
    pub(crate) fn warn(&self, message: String) {
        let mut warnings = self.warnings.lock();
        if warnings.logged.len() < MAX_WARNINGS && warnings.logged.insert(message.clone()) {
            tracing::warn!(session = self.id, "{message}");
            warnings.unsent.push(message);
        }
    }

    /// Fails in a private gateway, as Spark does. A shared one goes on with a warning.
    pub(crate) fn tolerate(&self, fault: Fault) -> Result<(), Fault> {
        if self.warehouse.policy().follows_spark {
            return Err(fault);
        }
        self.warn(format!("the session goes on, although {}", fault.message));
        Ok(())
    }

    /// The warnings that the client has not got yet.
    pub(crate) fn take_warnings(&self) -> Vec<String> {
        std::mem::take(&mut self.warnings.lock().unsent)
    }
}
