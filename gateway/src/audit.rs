//! The thread that writes the audit of a gateway. Edge.

use std::time::Duration;

use lake_engine_base::Result;
use lake_engine_warehouse::Warehouse;
use lake_gateway_base::apart::start_thread;
use tokio_util::sync::{CancellationToken, DropGuard};

/// It outlives the clients, whose last statements are recorded when they end.
#[derive(Debug)]
pub(crate) struct AuditWriter {
    stopping: DropGuard,
    ended: CancellationToken,
}

impl AuditWriter {
    /// Without a retention nothing is recorded.
    ///
    /// # Errors
    /// As [`start_thread`].
    pub(crate) fn start(warehouse: &Warehouse, retention: Duration) -> Result<Self> {
        let (stopping, ended) = (CancellationToken::new(), CancellationToken::new());
        let (stop, running) = (stopping.clone(), ended.clone().drop_guard());
        if !retention.is_zero() {
            let audit = warehouse.start_audit();
            start_thread("audit", move || async move {
                audit.run(Some(retention), stop).await;
                drop(running);
            })?;
        }
        Ok(Self { stopping: stopping.drop_guard(), ended })
    }

    /// Writes the last events.
    pub(crate) async fn stop(self) {
        drop(self.stopping);
        self.ended.cancelled().await;
    }
}
