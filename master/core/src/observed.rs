//! What the leader sees but never replicates: streams, heartbeats, drivers that workers report. Pure values.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lake_proto::pools::Pools;
use lake_proto::{DEFAULT_WORKER_TIMEOUT, DriverId, MIN_DRIVER_LEASE, WorkerId};

/// The time that workers need to find a new leader. They get it however short the worker timeout is.
pub const RECOVERY_MS: u64 = 10_000;
/// Two heartbeats. Also more than a living worker needs to open its stream again.
pub(crate) const SILENT_AFTER_MS: u64 = 4_000;
/// More than a heartbeat, and less than a reader takes to find a holder unreachable.
const OVERDUE_AFTER_MS: u64 = 2_500;
/// A stream that is opened again within this time is no silence.
const REOPENED_WITHIN_MS: u64 = 1_000;
/// More than clocks and messages can be late.
const LEASE_MARGIN_MS: u64 = 15_000;

/// How long silence is borne.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// A worker that is not heard from keeps its work for this long.
    pub worker_ms: u64,
    /// A driver goes on for this long without a leader.
    pub lease_ms: u64,
    /// A driver in client mode whose host has closed its connection. No worker reports the end of such a process.
    pub hangup_ms: u64,
    /// A driver that its attached worker does not report.
    pub driver_ms: u64,
    /// A driver that does not call: longer than its lease, so that it has ended itself by then if it lives.
    pub silence_ms: u64,
    /// A driver process that has reported its end may take this long to be gone.
    pub linger_ms: u64,
}

impl Timeouts {
    /// All that follow from `--worker-timeout`.
    pub fn new(worker_timeout: Duration) -> Self {
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let lease_ms = millis(worker_timeout.max(MIN_DRIVER_LEASE));
        Self {
            worker_ms: millis(worker_timeout),
            lease_ms,
            hangup_ms: 30_000,
            driver_ms: 6_000,
            silence_ms: lease_ms.saturating_add(LEASE_MARGIN_MS),
            linger_ms: 5_000,
        }
    }
}

impl Default for Timeouts {
    fn default() -> Self {
        Self::new(DEFAULT_WORKER_TIMEOUT)
    }
}

/// Everything seen at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Observed {
    /// Now.
    pub now_ms: u64,
    /// When this leader began to lead.
    pub leading_since_ms: u64,
    /// Workers that have attached to this leader.
    pub workers: BTreeMap<WorkerId, ObservedWorker>,
    /// Workers at whose address a probe found nobody listening.
    pub unreachable: Vec<WorkerId>,
    /// Workers that the scheduler gives no tasks for a fault of theirs.
    pub excluded: BTreeSet<WorkerId>,
    /// Last call of each driver.
    pub calls: BTreeMap<DriverId, u64>,
    /// When the connection of a driver's last call ended.
    pub hangups: BTreeMap<DriverId, u64>,
    /// Not all masters are known to have [`crate::STATE_MACHINE_VERSION`].
    pub may_have_older_master: bool,
    /// How long silence is borne.
    pub timeouts: Timeouts,
    /// As this leader's settings have them.
    pub pools: Pools,
}

/// One worker as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ObservedWorker {
    /// Its stream is open.
    pub is_attached: bool,
    /// It takes nothing new and waits to be released.
    pub is_draining: bool,
    /// Its operator has named a Python.
    pub has_python: bool,
    /// When the stream was opened last.
    pub attached_at_ms: u64,
    /// When the stream ended, unless it is open.
    pub detached_at_ms: u64,
    /// The last probe since then got no answer from its host.
    pub has_unanswered_probe: bool,
    /// Last message of any kind.
    pub heard_at_ms: u64,
    /// Last message that listed its drivers: registration or heartbeat.
    pub reported_at_ms: u64,
    /// The drivers it listed last, with their epochs.
    pub drivers: BTreeMap<DriverId, u64>,
    /// Since the stream was opened: epoch, and when it was sent there or listed last.
    pub seen: BTreeMap<DriverId, Seen>,
}

/// Last sign of a driver on its worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seen {
    /// Its attempt.
    pub epoch: u64,
    /// When it was sent or listed last.
    pub at_ms: u64,
}

impl ObservedWorker {
    /// Whether it gets no new work because the leader does not hear from it.
    pub const fn is_silent(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.heard_at_ms) > SILENT_AFTER_MS
            || (!self.is_attached && now_ms.saturating_sub(self.detached_at_ms) > REOPENED_WITHIN_MS)
    }

    /// Whether a heartbeat is missing.
    pub const fn is_overdue(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.heard_at_ms) > OVERDUE_AFTER_MS
    }

    /// Whether it lists this attempt.
    pub fn lists(&self, driver: &DriverId, epoch: u64) -> bool {
        self.drivers.get(driver) == Some(&epoch)
    }

    /// When this attempt was sent or listed last since the stream was opened.
    pub fn seen_at_ms(&self, driver: &DriverId, epoch: u64) -> Option<u64> {
        self.seen.get(driver).filter(|seen| seen.epoch == epoch).map(|seen| seen.at_ms)
    }
}
