//! What a session keeps over a restart of the gateway, what it loses, and which operations are in doubt. Edge.

use std::sync::atomic::Ordering;

use lake_proto::{ErrorClass, Fault};

use super::Client;
use crate::record::{Record, view_words, without_secrets};

/// Operations that are remembered as in doubt. Clients send them again at once.
const MOST_IN_DOUBT: usize = 1_000;

impl Client {
    /// What is written down of it.
    pub(crate) fn record(&self) -> Record {
        let views = self.sources.lock().clone();
        let mut left_out = self.lost.lock().clone();
        let is_left_out = |view: &&String| views.iter().all(|source| source.name != **view);
        left_out.extend(self.views.lock().keys().filter(is_left_out).map(|view| view_words(view)));
        left_out.extend(self.named_functions().keys().map(|function| format!("the function {function}")));
        left_out.extend(self.table_functions.lock().keys().map(|function| format!("the function {function}")));
        left_out.extend(self.tables().values().cloned());
        left_out.extend(self.streams().keys().map(|run| format!("the handle of the stream {run} (which goes on)")));
        left_out.extend(self.session.temporary_routines());

        left_out.sort();
        left_out.dedup();
        let settings = without_secrets(self.settings().own());
        let (schema, time_zone) = (self.schema(), self.engine_zone());
        Record {
            id: self.id.clone(),
            generation: self.generation,
            settings,
            schema,
            time_zone,
            views,
            left_out,
            role: self.session.role(),
        }
    }

    /// These things were not restored.
    pub(crate) fn lose(&self, lost: Vec<String>) {
        *self.lost.lock() = lost;
    }

    /// What was not restored, once. A query must not run without it: the name of a lost view may be that of a table, too.
    pub(crate) fn take_loss(&self) -> Option<Fault> {
        let lost = std::mem::take(&mut *self.lost.lock());
        if lost.is_empty() {
            return None;
        }
        let message = format!(
            "the session goes on after a restart of the gateway or a long pause, but without {}: make again what you need, and \
             repeat this call",
            lost.join(", ")
        );
        Some(Fault::new(ErrorClass::Unavailable, "spark-lost", message))
    }

    /// The client has asked for an operation that is not here, and will send it again.
    pub(crate) fn miss(&self, operation: &str) {
        if self.generation > 0 || self.has_abandoned.load(Ordering::Relaxed) {
            self.mark_in_doubt(operation);
        }
    }

    /// If a plan comes again under this id, it must change nothing.
    pub(crate) fn mark_in_doubt(&self, operation: &str) {
        let mut in_doubt = self.in_doubt.lock();
        if in_doubt.len() >= MOST_IN_DOUBT {
            in_doubt.pop_front();
        }
        in_doubt.push_back(operation.to_owned());
    }

    /// Whether the session may have run this operation before.
    pub(crate) fn is_in_doubt(&self, operation: &str) -> bool {
        self.in_doubt.lock().iter().any(|known| known == operation)
    }
}
