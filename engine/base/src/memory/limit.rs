//! Measures the process and does what `policy` says. Edge: locks, the clock and a thread.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use datafusion::error::Result;
use datafusion::execution::memory_pool::MemoryReservation;
use parking_lot::{Condvar, Mutex};

use super::account::{Balance, unaccounted};
use super::policy::{self, Load};
use super::{Usage, children, exhausted, size};

const BUSY_INTERVAL: Duration = Duration::from_millis(10);
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// Purged pages are faulted in again, so a process that does not grow is purged no more often than this.
const PURGE_INTERVAL: Duration = Duration::from_millis(50);
/// The tasks of a killed query outlive its account by up to this time.
const FREEING_TIME: Duration = Duration::from_millis(500);

/// Memory that is given up before any query spills.
pub(crate) trait Cache: Send + Sync {
    /// Drops at least `bytes`, or all. False when it was empty.
    fn evict(&self, bytes: usize) -> bool;
}

/// A limit with the queries and caches that it applies to.
pub(crate) struct Limit {
    pub(super) bytes: usize,
    measure: Box<dyn Fn() -> usize + Send + Sync>,
    purge: Box<dyn Fn() + Send + Sync>,
    /// The last measurement, without what a purge would probably return.
    used: AtomicUsize,
    /// What threads are about to allocate.
    pub(super) promised: AtomicUsize,
    kills: AtomicU64,
    accounts: Mutex<Vec<Weak<Balance>>>,
    first_account: Condvar,
    /// Held while memory is reclaimed, so threads that grow wait for that.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    caches: Vec<Weak<dyn Cache>>,
    /// When, and what was resident afterwards.
    purged: Option<(Instant, usize)>,
    /// When a killed query was last seen while the process was above its limit.
    freeing: Option<Instant>,
}

impl Limit {
    pub(super) fn new(
        bytes: usize,
        measure: Box<dyn Fn() -> usize + Send + Sync>,
        purge: Box<dyn Fn() + Send + Sync>,
    ) -> Arc<Self> {
        Arc::new(Self {
            bytes,
            measure,
            purge,
            used: AtomicUsize::new(0),
            promised: AtomicUsize::new(0),
            kills: AtomicU64::new(0),
            accounts: Mutex::default(),
            first_account: Condvar::new(),
            state: Mutex::default(),
        })
    }

    pub(crate) fn add_cache(&self, cache: Weak<dyn Cache>) {
        let mut state = self.state.lock();
        state.caches.retain(|cache| cache.strong_count() > 0);
        state.caches.push(cache);
    }

    pub(super) fn add_account(&self, balance: Weak<Balance>) {
        self.accounts.lock().push(balance);
        self.first_account.notify_one();
    }

    /// Whether a cache may load `bytes`.
    pub(crate) fn has_room_for_cache(&self, bytes: usize) -> bool {
        let wanted = self.used.load(Relaxed).saturating_add(bytes);
        wanted <= policy::reclaim_mark(self.bytes)
    }

    pub(super) fn has_room(&self, bytes: usize) -> bool {
        let fits = |used: usize| used.saturating_add(bytes) <= policy::spill_mark(self.bytes);
        fits(self.used.load(Relaxed)) || fits(self.enforce(bytes))
    }

    /// Refuses an operator that has enough to spill when the process is short of memory. Its first bytes are never refused, so
    /// it can go on after the spill.
    pub(crate) fn admit(&self, reservation: &MemoryReservation, additional: usize) -> Result<()> {
        let held = reservation.size();
        let wanted = additional.saturating_add(policy::headroom(self.bytes, held));
        if !reservation.consumer().can_spill() || held < 2 * policy::step(self.bytes) || self.has_room(wanted) {
            return Ok(());
        }
        let (held, limit) = (size(held), size(self.bytes));
        Err(exhausted(&format!("an operator needs more than its {held} of memory, near the limit of {limit}")))
    }

    pub(super) fn usage(&self) -> Usage {
        Usage { limit_bytes: self.bytes, used_bytes: (self.measure)(), kills: self.kills.load(Relaxed) }
    }

    /// Finds the growth that no query reports in time. Never returns.
    pub(super) fn monitor(&self) {
        loop {
            children::measure();
            self.enforce(0);
            let mut accounts = self.accounts.lock();
            if accounts.is_empty() {
                self.first_account.wait_for(&mut accounts, IDLE_INTERVAL);
            }
            drop(accounts);
            std::thread::park_timeout(BUSY_INTERVAL);
        }
    }

    /// Makes room for `wanted` bytes as far as caches can, and kills a query if the process is above its limit even without
    /// them. Returns the bytes in use.
    pub(super) fn enforce(&self, wanted: usize) -> usize {
        let mut state = self.state.lock();
        // Before the measurement: a query that ends in between must not leave its excess to the next one.
        let (killed, running): (Vec<_>, Vec<_>) = self.balances().into_iter().partition(|balance| balance.is_killed());
        let sizes: Vec<usize> = running.iter().map(|balance| balance.bytes()).collect();
        let mut used = unaccounted(|| self.reclaim(&mut state, wanted));
        let is_freeing = !killed.is_empty() || state.freeing.is_some_and(|at| at.elapsed() < FREEING_TIME);
        let spared = sizes.iter().copied().fold(policy::minimum(self.bytes, sizes.len()), usize::max);
        while used > policy::tolerated(self.bytes, is_freeing) && children::end_larger_than(spared) {
            self.kills.fetch_add(1, Relaxed);
            used = (self.measure)();
            state.purged = None;
        }
        self.used.store(used, Relaxed);
        if used <= self.bytes {
            state.freeing = None;
        } else if !killed.is_empty() {
            state.freeing = Some(Instant::now());
        }
        let load = Load { sizes, is_freeing: state.freeing.is_some_and(|at| at.elapsed() < FREEING_TIME) };
        for balance in &running {
            balance.cap(used.saturating_add(4 * policy::step(self.bytes)));
        }
        if let Some(victim) = policy::victim(self.bytes, used, &load).and_then(|place| running.get(place)) {
            let (limit, held) = (size(self.bytes), size(victim.bytes()));
            victim.kill(format!(
                "the query was ended because the process reached its memory limit of {limit}, and it was the largest with about {held}"
            ));
            state.freeing = Some(Instant::now());
            self.kills.fetch_add(1, Relaxed);
        }
        used
    }

    fn balances(&self) -> Vec<Arc<Balance>> {
        let mut accounts = self.accounts.lock();
        accounts.retain(|balance| balance.strong_count() > 0);
        accounts.iter().filter_map(Weak::upgrade).collect()
    }

    fn reclaim(&self, state: &mut State, wanted: usize) -> usize {
        let (mark, step) = (policy::reclaim_mark(self.bytes), policy::step(self.bytes));
        let resident = (self.measure)();
        if resident.saturating_add(wanted) <= mark {
            return resident;
        }
        if let Some((at, used)) = state.purged
            && at.elapsed() < PURGE_INTERVAL
            && resident.saturating_add(wanted) <= self.bytes.min(used + 4 * step)
        {
            return used.min(resident);
        }
        let mut used = self.purged_bytes();
        for cache in state.caches.iter().filter_map(Weak::upgrade) {
            // Chunks share pages with other values, so a round may return less than it drops.
            while let Some(excess) = used.saturating_add(wanted).checked_sub(mark)
                && cache.evict(excess.saturating_add(2 * step))
            {
                used = self.purged_bytes();
            }
        }
        while used.saturating_add(wanted) > mark && children::end_unused() {
            used = (self.measure)();
        }
        state.purged = Some((Instant::now(), used));
        used
    }

    fn purged_bytes(&self) -> usize {
        (self.purge)();
        (self.measure)()
    }
}
