//! The one task that owns the stage machine, the links to workers and the queries' channels. Edge.
//!
//! It never waits for anybody: planning threads, slow workers and slow drivers have tasks of their own.

pub(crate) mod account;
mod attach;
mod batches;
mod handovers;
mod layouts;
mod queries;
mod readout;
mod reports;
mod slow;
mod ticks;
mod workers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use lake_proto::{ErrorClass, ErrorCode, Fault, QueryId, WorkerId};
use lake_record::account::Account;
use lake_scheduler_core::{Event, Queries};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior};

use crate::choice::Cluster;
use crate::entry::{Answer, Entry};
use crate::leftovers::Leftovers;
use crate::links::Link;
use crate::message::Message;
use crate::services::Services;
use crate::status::TaskOutput;

const PROGRESS_PERIOD: Duration = Duration::from_millis(200);

pub(crate) struct Owner {
    machine: Queries<TaskOutput>,
    /// The machine counts time from here.
    began: Instant,
    links: BTreeMap<WorkerId, Link>,
    has_several_hosts: bool,
    /// As it was logged last.
    excluded: BTreeSet<WorkerId>,
    entries: BTreeMap<QueryId, Entry>,
    leftovers: Leftovers,
    account: Account,
    used: BTreeSet<QueryId>,
    used_in_order: VecDeque<QueryId>,
    unmanned_since: Option<Instant>,
    cluster: watch::Sender<Cluster>,
    services: Services,
}

impl Owner {
    pub(crate) fn new(services: Services, cluster: watch::Sender<Cluster>) -> Self {
        Self {
            machine: Queries::new(services.settings.task_pause).keeping(services.settings.kept_cores),
            began: Instant::now(),
            links: BTreeMap::new(),
            has_several_hosts: false,
            excluded: BTreeSet::new(),
            entries: BTreeMap::new(),
            leftovers: Leftovers::default(),
            account: Account::default(),
            used: BTreeSet::new(),
            used_in_order: VecDeque::new(),
            unmanned_since: Some(Instant::now()),
            cluster,
            services,
        }
    }

    /// Serves messages until the scheduler is shut down or its last handle is gone.
    pub(crate) async fn run(mut self, mut inbox: mpsc::Receiver<Message>) {
        let stop = self.services.stop.clone();
        // Also after a panic: without its owner the scheduler answers nobody.
        let _ended = stop.clone().drop_guard();
        let mut ticks = tokio::time::interval(PROGRESS_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                message = inbox.recv() => match message {
                    Some(message) => self.serve(message),
                    None => break,
                },
                _ = ticks.tick(), if !self.entries.is_empty() || !self.leftovers.is_empty() => self.tick(),
            }
        }
        stop.cancel();
        for (query, entry) in self.entries {
            let Some(driver) = entry.events else { continue };
            for event in Answer::failed(stopped(&query)).events {
                // A driver that does not read sees the end of its channel.
                let _ = driver.try_send(event);
            }
        }
    }

    fn serve(&mut self, message: Message) {
        match message {
            Message::WorkerAttached { worker, outbound } => self.worker_attached(worker, outbound),
            Message::WorkerSilent { worker } => self.worker_silent(worker),
            Message::WorkerAnswered { worker } => self.event(Event::WorkerAnswered { worker }),
            Message::WorkerLost { worker, cause } => self.worker_lost(worker, cause),
            Message::WorkerDraining { worker } => {
                self.event(Event::WorkerDraining { worker });
                self.start_handovers();
            }
            Message::TaskStatus { worker, status } => self.task_status(worker, status),
            Message::CopyStatus { worker, status } => self.copy_status(&worker, status),
            Message::Held { worker, held } => self.held(&worker, held),
            Message::Heartbeat { worker, heartbeat } => self.heartbeat(&worker, heartbeat),
            Message::Submit { submission, reply } => {
                // The driver may be gone already; then the channel is closed and the query cancelled.
                let _ = reply.send(self.submit(*submission));
            }
            Message::ApplicationAssigned { app, pool, owner } => {
                self.event(Event::ApplicationAssigned { app, pool, owner })
            }
            Message::ApplicationPreferred { app } => self.event(Event::ApplicationPreferred { app }),
            Message::ApplicationEnded { app, reply } => {
                self.drop_remains_of(&app);
                self.event(Event::ApplicationEnded { app: app.clone() });
                // Nobody may want it.
                let _ = reply.send(self.account.close(&app));
            }
            Message::Queries { app, reply } => {
                let _ = reply.send(self.account.queries(&app));
            }
            Message::Overview { reply } => {
                let _ = reply.send(self.overview());
            }
            Message::Needs { worker, reply } => {
                let _ = reply.send(self.needs(&worker));
            }
            Message::Cancel { query } => self.event(Event::QueryCancelled { query }),
            Message::Encoded { launches, messages, permit } => self.encoded(launches, messages, permit),
            Message::Delivered { query } => {
                if let Some(entry) = self.entries.get_mut(&query) {
                    entry.unfetched.clear();
                    self.drop_if_over(&query);
                }
            }
        }
    }
}

pub(crate) fn stopped(query: &QueryId) -> Fault {
    let message = format!("query {query} cannot run: this master is not scheduling any more; ask the leader");
    Fault::new(ErrorClass::Unavailable, ErrorCode::SchedulerStopped, message)
}
