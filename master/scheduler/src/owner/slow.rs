//! Attempts that take long, looked for at every tick: second ones beside them, and their end when they take too long.
//! Edge.

use lake_engine_session::effects::has_effects;
use lake_proto::QueryId;
use lake_scheduler_core::{Attempt, Event, Speculation};
use tokio::time::Instant;

use super::Owner;
use crate::entry::Entry;

/// Unless a job asks for speculation, an attempt is compared with the slower tasks of its stage, so that tasks of uneven
/// size cost no second attempts.
const CAUTIOUS_PERCENTILE: usize = 90;
/// An attempt that takes so much longer than those is worth a core that a waiting task wants.
const SEVERE_MULTIPLIER_PERCENT: u32 = 300;

impl Owner {
    /// Tells the machine which attempts take too long, and which straggle.
    pub(super) fn look_for_slow_attempts(&mut self) {
        let now = Instant::now();
        let mut events = Vec::new();
        for (query, entry) in self.entries.iter().filter(|(_, entry)| entry.events.is_some()) {
            if let Some(limit) = entry.policy.timeout {
                for attempt in entry.pace.overdue(limit, now) {
                    tracing::warn!(query_id = %query, %attempt, ?limit, "attempt runs too long and is given up");
                    events.push(Event::AttemptOverdue { query: query.clone(), attempt, limit });
                }
            }
            let is_without_effects = || entry.stages.values().all(|stage| !has_effects(&stage.plan));
            if self.machine.silent_workers().next().is_some()
                && entry.policy.speculation.unwrap_or_else(is_without_effects)
            {
                events.push(Event::SilenceContinued { query: query.clone() });
            }
            let attempts = self.stragglers(query, entry, now);
            if !attempts.is_empty() {
                let severe = self.severe_stragglers(query, entry, &attempts, now);
                if !severe.is_empty() {
                    events.push(Event::SevereStragglers { query: query.clone(), attempts: severe });
                }
                events.push(Event::Stragglers { query: query.clone(), attempts });
            }
        }
        for event in events {
            if let Event::AttemptOverdue { query, attempt, limit } = &event {
                self.note_overdue(query, *attempt, *limit);
            }
            self.event(event);
        }
    }

    /// The attempts that are slow or on a silent worker, and may have a second one.
    fn stragglers(&self, query: &QueryId, entry: &Entry, now: Instant) -> Vec<Attempt> {
        let policy = match entry.policy.speculation {
            Some(false) => return Vec::new(),
            Some(true) => self.services.settings.speculation,
            None => Speculation { percentile: CAUTIOUS_PERCENTILE, ..self.services.settings.speculation },
        };
        let stages = self.machine.stages(query).unwrap_or_default();
        let mut attempts = entry.pace.stragglers(&policy, &stages, now);
        // Nothing shows that these are slow, so the guess may cost only one core, and needs a host that could be faster.
        attempts.extend(entry.pace.lone_stragglers(&stages, now).into_iter().filter(|attempt| {
            self.machine.booking(query, *attempt).is_some_and(|booking| booking.cores == 1) && self.has_several_hosts
        }));
        let unheard = self.machine.silent_workers().flat_map(|worker| self.machine.attempts_on(worker));
        attempts.extend(unheard.filter(|attempt| attempt.query == *query).map(|attempt| attempt.attempt));
        if entry.policy.speculation.is_none() {
            attempts.retain(|attempt| {
                let Some(booking) = self.machine.booking(query, *attempt) else { return false };
                // A draining worker is slowed by the files that it hands over, and its notice bounds the wait.
                !self.machine.is_draining(&booking.worker)
                    && entry.stages.get(&booking.attempt.stage).is_some_and(|stage| !has_effects(&stage.plan))
            });
        }
        attempts
    }

    /// Those of the `stragglers` that suggest a slow host.
    fn severe_stragglers(&self, query: &QueryId, entry: &Entry, stragglers: &[Attempt], now: Instant) -> Vec<Attempt> {
        // Tasks that wait for a silent worker are not slow, and those on it may be done.
        if !self.has_several_hosts || self.machine.silent_workers().next().is_some() {
            return Vec::new();
        }
        let policy = Speculation {
            percentile: CAUTIOUS_PERCENTILE,
            multiplier_percent: SEVERE_MULTIPLIER_PERCENT,
            ..self.services.settings.speculation
        };
        let mut severe = entry.pace.stragglers(&policy, &self.machine.stages(query).unwrap_or_default(), now);
        severe.retain(|attempt| stragglers.contains(attempt));
        severe
    }
}
