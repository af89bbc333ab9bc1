//! The audit of a warehouse: who has logged in, was refused, and has read or changed what. Edge.
//!
//! Events wait in memory, and are committed together every few seconds, so that no statement waits for the store. `event` has
//! their columns, and `table` the Delta table.

mod event;
mod table;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use chrono::Utc;
use datafusion::execution::runtime_env::RuntimeEnv;
use lake_engine_base::Result;
use lake_engine_tables::catalog::Tables;
use parking_lot::Mutex;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;

pub use self::event::{Event, Kind};
use self::table::AuditTable;
pub use self::table::open;

const FLUSH_EVERY: Duration = Duration::from_secs(5);
const EXPIRE_EVERY: Duration = Duration::from_secs(3_600);
/// For the last events of a process that stops.
const LAST_FLUSH_LIMIT: Duration = Duration::from_secs(5);
/// Of the events that wait. Further ones are only counted.
const MAX_PENDING_BYTES: usize = 32 << 20;

/// What one process adds to the audit.
pub struct Audit {
    table: AuditTable,
    pending: Mutex<Pending>,
    /// Locked during a commit.
    outbox: tokio::sync::Mutex<Outbox>,
}

#[derive(Default)]
struct Pending {
    events: Vec<Event>,
    bytes: usize,
    /// Since the last flush.
    lost: u64,
}

/// The events of a commit stay here until it is known to be in the log. Its number keeps a repeat from adding them twice.
#[derive(Default)]
struct Outbox {
    events: Vec<Event>,
    number: i64,
}

impl Audit {
    /// For the warehouse of these tables. Nothing is written yet.
    pub fn new(tables: Arc<Tables>, runtime: Arc<RuntimeEnv>) -> Self {
        let audit =
            Self { table: AuditTable::new(tables, runtime), pending: Mutex::default(), outbox: Default::default() };
        audit.record(Event::new(Kind::Start));
        audit
    }

    /// Never waits.
    pub fn record(&self, event: Event) {
        let (bytes, mut pending) = (event.bytes(), self.pending.lock());
        if pending.bytes + bytes > MAX_PENDING_BYTES {
            pending.lost += 1;
            if pending.lost == 1 {
                tracing::error!("audit events are being lost: too many wait for the table .lake/audit");
            }
            return;
        }
        pending.bytes += bytes;
        pending.events.push(event);
    }

    /// Commits all that was recorded so far.
    ///
    /// # Errors
    /// Those of the store. The events then wait for the next call.
    pub async fn flush(&self) -> Result<()> {
        let mut outbox = self.outbox.lock().await;
        Box::pin(self.send(&mut outbox)).await?;
        let Pending { mut events, lost, .. } = std::mem::take(&mut *self.pending.lock());
        events.extend((lost > 0).then(|| Event { rows: Some(lost), ..Event::new(Kind::Lost) }));
        *outbox = Outbox { events, number: outbox.number + 1 };
        Box::pin(self.send(&mut outbox)).await
    }

    async fn send(&self, outbox: &mut Outbox) -> Result<()> {
        if !outbox.events.is_empty() {
            self.table.append(&outbox.events, outbox.number).await?;
            outbox.events.clear();
        }
        Ok(())
    }

    /// Commits events until `stop`, and then the last ones. With a `retention` it also removes old days. Failures are logged, and
    /// tried again.
    pub async fn run(&self, retention: Option<Duration>, stop: CancellationToken) {
        let (mut ticks, mut next_expiry, mut is_failing) = (interval(FLUSH_EVERY), Instant::now(), false);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let work = async {
            loop {
                ticks.tick().await;
                let flushed = self.flush().await;
                if let Some(error) = flushed.as_ref().err().filter(|_| !is_failing) {
                    tracing::error!(error.code = error.code(), "audit events cannot be written, and wait: {error}");
                }
                is_failing = flushed.is_err();
                if let Some(retention) = retention.filter(|_| !is_failing && Instant::now() >= next_expiry) {
                    next_expiry = Instant::now() + EXPIRE_EVERY;
                    if let Err(error) = Box::pin(self.table.expire(Utc::now(), retention)).await {
                        tracing::warn!(error.code = error.code(), "old audit events were not removed: {error}");
                    }
                }
            }
        };
        stop.run_until_cancelled(Box::pin(work)).await;
        self.record(Event::new(Kind::Stop));
        if !matches!(timeout(LAST_FLUSH_LIMIT, self.flush()).await, Ok(Ok(()))) {
            tracing::error!("the last audit events are lost: the table .lake/audit cannot be written");
        }
    }
}
