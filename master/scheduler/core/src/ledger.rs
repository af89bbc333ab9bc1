//! Who holds which cores. Pure.
//!
//! A booking is made when an attempt is launched and removed once. An attempt that is not in the ledger does not run,
//! so reports of it are late, repeated or invented, and do not count.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use lake_proto::{AppId, QueryId, WorkerId};

use crate::event::Action;
use crate::ids::{Attempt, AttemptRef, StageId, TaskIndex};
use crate::shares::Shares;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Booking {
    pub(crate) worker: WorkerId,
    pub(crate) app: AppId,
    pub(crate) stage: StageId,
    pub(crate) task: TaskIndex,
    pub(crate) cores: u32,
}

#[derive(Debug, Default)]
pub(crate) struct Ledger {
    bookings: BTreeMap<(QueryId, Attempt), Booking>,
    by_worker: BTreeMap<WorkerId, u32>,
    by_app: BTreeMap<AppId, u32>,
    pub(crate) shares: Shares,
    /// The keys of the bookings of each worker. No set is empty.
    attempts: BTreeMap<WorkerId, BTreeSet<(QueryId, Attempt)>>,
    changed: BTreeSet<WorkerId>,
}

impl Ledger {
    pub(crate) fn book(&mut self, attempt: &AttemptRef, worker: &WorkerId, app: &AppId, cores: u32) {
        let booking =
            Booking { worker: worker.clone(), app: app.clone(), stage: attempt.stage, task: attempt.task, cores };
        let previous = self.bookings.insert((attempt.query.clone(), attempt.attempt), booking);
        debug_assert!(previous.is_none(), "attempt {attempt:?} was booked twice");
        *self.by_worker.entry(worker.clone()).or_default() += cores;
        *self.by_app.entry(app.clone()).or_default() += cores;
        self.shares.book(app, &attempt.query, cores);
        self.attempts.entry(worker.clone()).or_default().insert((attempt.query.clone(), attempt.attempt));
        self.changed.insert(worker.clone());
    }

    /// Frees what the attempt holds on this worker; nothing when it holds nothing there.
    pub(crate) fn release(&mut self, query: &QueryId, attempt: Attempt, worker: &WorkerId) -> Option<Booking> {
        let key = (query.clone(), attempt);
        if self.bookings.get(&key).is_none_or(|booking| booking.worker != *worker) {
            return None;
        }
        let booking = self.bookings.remove(&key)?;
        subtract(&mut self.by_worker, &booking.worker, booking.cores);
        subtract(&mut self.by_app, &booking.app, booking.cores);
        self.shares.release(&booking.app, query, booking.cores);
        if let Some(attempts) = self.attempts.get_mut(worker) {
            attempts.remove(&key);
            if attempts.is_empty() {
                self.attempts.remove(worker);
            }
        }
        self.changed.insert(worker.clone());
        Some(booking)
    }

    /// Frees everything on a worker.
    pub(crate) fn release_worker(&mut self, worker: &WorkerId) {
        let attempts: Vec<(QueryId, Attempt)> =
            self.on_worker(worker).map(|(attempt, _)| (attempt.query, attempt.attempt)).collect();
        for (query, attempt) in attempts {
            self.release(&query, attempt, worker);
        }
    }

    pub(crate) fn used_on(&self, worker: &WorkerId) -> u32 {
        self.by_worker.get(worker).copied().unwrap_or(0)
    }

    pub(crate) fn used_by(&self, app: &AppId) -> u32 {
        self.by_app.get(app).copied().unwrap_or(0)
    }

    /// The workers whose bookings have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> BTreeSet<WorkerId> {
        mem::take(&mut self.changed)
    }

    /// Whether people wait for the application has changed, and so has what they hold of its workers.
    pub(crate) fn reconsider(&mut self, app: &AppId) {
        if self.by_app.contains_key(app) {
            let bookings = self.bookings.values().filter(|booking| booking.app == *app);
            self.changed.extend(bookings.map(|booking| booking.worker.clone()));
        }
    }

    pub(crate) fn get(&self, query: &QueryId, attempt: Attempt) -> Option<&Booking> {
        self.bookings.get(&(query.clone(), attempt))
    }

    /// What tells the worker of an attempt that holds cores to end it. They stay booked.
    pub(crate) fn cancel<O>(&self, query: &QueryId, attempt: Attempt) -> Option<Action<O>> {
        let booking = self.get(query, attempt)?;
        let attempt = AttemptRef { query: query.clone(), stage: booking.stage, task: booking.task, attempt };
        Some(Action::Cancel { worker: booking.worker.clone(), attempt })
    }

    /// The attempts of a query that hold cores.
    pub(crate) fn of_query(&self, query: &QueryId) -> impl Iterator<Item = (AttemptRef, &Booking)> {
        let first = (query.clone(), Attempt(0));
        let last = (query.clone(), Attempt(u64::MAX));
        self.bookings.range(first..=last).map(named)
    }

    /// The attempts on a worker that hold cores.
    pub(crate) fn on_worker(&self, worker: &WorkerId) -> impl Iterator<Item = (AttemptRef, &Booking)> {
        let attempts = self.attempts.get(worker).into_iter().flatten();
        attempts.filter_map(move |key| self.bookings.get_key_value(key)).map(named)
    }

    #[cfg(test)]
    pub(crate) fn is_empty(&self) -> bool {
        self.bookings.is_empty() && self.by_worker.is_empty() && self.by_app.is_empty() && self.attempts.is_empty()
    }

    /// The sums, counted anew.
    #[cfg(test)]
    pub(crate) fn audit(&self) {
        let mut by_worker: BTreeMap<WorkerId, u32> = BTreeMap::new();
        let mut by_app: BTreeMap<AppId, u32> = BTreeMap::new();
        for booking in self.bookings.values() {
            *by_worker.entry(booking.worker.clone()).or_default() += booking.cores;
            *by_app.entry(booking.app.clone()).or_default() += booking.cores;
        }
        assert_eq!(by_worker, self.by_worker);
        assert_eq!(by_app, self.by_app);
        let mut by_pool: BTreeMap<String, u32> = BTreeMap::new();
        for (app, cores) in &by_app {
            *by_pool.entry(self.shares.pool(app).name.clone()).or_default() += cores;
        }
        assert_eq!(by_pool, self.shares.cores_by_pool());
        for (worker, cores) in &by_worker {
            assert_eq!(self.on_worker(worker).map(|(_, booking)| booking.cores).sum::<u32>(), *cores);
        }
    }
}

fn named<'a>(((query, attempt), booking): (&'a (QueryId, Attempt), &'a Booking)) -> (AttemptRef, &'a Booking) {
    let attempt = AttemptRef { query: query.clone(), stage: booking.stage, task: booking.task, attempt: *attempt };
    (attempt, booking)
}

fn subtract<K: Ord>(sums: &mut BTreeMap<K, u32>, key: &K, cores: u32) {
    if let Some(sum) = sums.get_mut(key) {
        debug_assert!(*sum >= cores, "more cores are freed than were booked");
        *sum = sum.saturating_sub(cores);
        if *sum == 0 {
            sums.remove(key);
        }
    }
}
