//! Who is connected and what each connection does, as `pg_stat_activity` shows it. Edge: a clock.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use chrono::Utc;
use lake_engine_warehouse::User;
use lake_gateway_base::interrupts::Interrupts;
use parking_lot::Mutex;
use pgwire::messages::response::TransactionStatus;

/// So much of a statement is kept, as by default in PostgreSQL.
const MAX_QUERY_BYTES: usize = 1_023;

/// Who is connected.
#[derive(Debug, Clone)]
pub struct Identity {
    pub user: String,
    /// Every name means the one warehouse.
    pub(crate) database: String,
    pub(crate) process: i32,
    /// `None` for a connection without a socket.
    pub(crate) address: Option<SocketAddr>,
}

/// One connection as others see it.
#[derive(Debug)]
pub(crate) struct Backend {
    pub(super) identity: Identity,
    pub(super) user: User,
    pub(super) interrupts: Arc<Interrupts>,
    pub(super) started: i64,
    activity: Mutex<Activity>,
}

/// Times are microseconds since 1970.
#[derive(Debug, Clone, Default)]
pub(super) struct Activity {
    pub(super) application: String,
    /// The statement that runs, or the last one.
    pub(super) query: String,
    pub(super) state: &'static str,
    pub(super) state_change: i64,
    pub(super) query_start: Option<i64>,
    pub(super) transaction_start: Option<i64>,
}

/// The connections of a gateway, by their process ids.
#[derive(Debug, Default)]
pub(crate) struct Backends(Mutex<BTreeMap<i32, Arc<Backend>>>);

/// A connection in the list, until it is dropped.
#[derive(Debug)]
pub(crate) struct Registration {
    process: i32,
    backends: Arc<Backends>,
}

impl Backend {
    pub(crate) fn new(identity: Identity, user: User, interrupts: Arc<Interrupts>) -> Self {
        let started = now();
        let activity = Mutex::new(Activity { state: "idle", state_change: started, ..Activity::default() });
        Self { identity, user, interrupts, started, activity }
    }

    /// Notes that a statement begins.
    pub(crate) fn begin(&self, text: &str) {
        let (mut activity, now) = (self.activity.lock(), now());
        text.get(..text.floor_char_boundary(MAX_QUERY_BYTES)).unwrap_or_default().clone_into(&mut activity.query);
        (activity.state, activity.state_change, activity.query_start) = ("active", now, Some(now));
        activity.transaction_start.get_or_insert(now);
    }

    /// Notes that the connection waits for its client.
    pub(crate) fn wait(&self, status: TransactionStatus) {
        let mut activity = self.activity.lock();
        activity.state_change = now();
        (activity.state, activity.transaction_start) = match status {
            TransactionStatus::Idle => ("idle", None),
            TransactionStatus::Transaction => ("idle in transaction", activity.transaction_start),
            TransactionStatus::Error => ("idle in transaction (aborted)", None),
        };
    }

    pub(super) fn set_application(&self, name: String) {
        self.activity.lock().application = name;
    }

    pub(super) fn activity(&self) -> Activity {
        self.activity.lock().clone()
    }

    /// Whether this client may see the statements of another one, and end them.
    pub(super) fn controls(&self, other: &Self) -> bool {
        self.user == User::Administrator || (self.user == other.user && self.identity.user == other.identity.user)
    }
}

impl Backends {
    pub(crate) fn add(self: &Arc<Self>, backend: &Arc<Backend>) -> Registration {
        let process = backend.identity.process;
        self.0.lock().insert(process, backend.clone());
        Registration { process, backends: self.clone() }
    }

    pub(super) fn all(&self) -> Vec<Arc<Backend>> {
        self.0.lock().values().cloned().collect()
    }

    pub(super) fn find(&self, process: i32) -> Option<Arc<Backend>> {
        self.0.lock().get(&process).cloned()
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.backends.0.lock().remove(&self.process);
    }
}

pub(super) fn now() -> i64 {
    Utc::now().timestamp_micros()
}

#[cfg(test)]
mod tests {
    use tokio_util::sync::CancellationToken;

    use super::*;

    fn backend(name: &str, user: User) -> Backend {
        let identity = Identity { user: name.to_owned(), database: "lake".to_owned(), process: 1, address: None };
        Backend::new(identity, user, Arc::new(Interrupts::new(&CancellationToken::new())))
    }

    #[test]
    fn a_user_controls_only_their_own_connections_and_an_administrator_all() {
        let named = |name: &str| backend(name, User::Named(name.to_owned()));
        let root = backend("root", User::Administrator);
        assert!(named("ann").controls(&named("ann")) && root.controls(&named("ann")));
        assert!(!named("ann").controls(&named("bob")) && !named("ann").controls(&root));
        assert!(!backend("ann", User::Unknown).controls(&named("ann")));
    }

    #[test]
    fn a_transaction_begins_with_its_first_statement_and_a_long_text_is_cut() {
        let backend = backend("ann", User::Unknown);
        backend.begin("BEGIN");
        let first = backend.activity().query_start;
        backend.wait(TransactionStatus::Transaction);
        backend.begin(&"ä".repeat(MAX_QUERY_BYTES));
        assert_eq!((backend.activity().transaction_start, backend.activity().query.len()), (first, 1_022));
        backend.wait(TransactionStatus::Idle);
        assert_eq!((backend.activity().transaction_start, backend.activity().state), (None, "idle"));
    }
}
