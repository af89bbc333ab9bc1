//! Carries the events of each query from the scheduler to its driver, over any number of connections. Edge.
//!
//! A driver that drops its stream cancels the query. When the connection ends instead, the query goes on, and a driver that
//! attaches it again gets its events from the start. Bytes in a socket's buffer may never arrive, so the answer is kept
//! until the driver drops the stream.

use std::collections::BTreeMap;
use std::time::Duration;

use lake_master_core::{DeployMode, State};
use lake_proto::v1::query_event::Event;
use lake_proto::v1::{QueryEvent, QueryFinished};
use lake_proto::{DriverId, ErrorClass, Fault};
use lake_security::listener::Hangup;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::sleep;

/// Events that wait for the network.
const WAITING_EVENTS: usize = 16;
/// New connections of one query that wait for its relay.
const WAITING_SUBSCRIBERS: usize = 4;
/// How long tasks go on for a driver in client mode after its connection has ended. That end has crossed the network, so a
/// driver that lives is back sooner. In cluster mode the worker reports a driver's death.
const CLIENT_RECONNECT: Duration = Duration::from_secs(10);

/// A driver's call for the events of a query.
pub(crate) struct Subscription {
    pub(crate) query: String,
    pub(crate) driver: DriverId,
    pub(crate) epoch: u64,
    pub(crate) deploy_mode: DeployMode,
    /// Grows with each call for the same query.
    pub(crate) attachment: u32,
    /// Of the connection of the call.
    pub(crate) hangup: Hangup,
}

/// The queries of one leadership.
pub(crate) struct QueryStreams {
    /// By the driver's epoch, which no other driver has, and the query's id. Removing one cancels the query.
    entries: Mutex<BTreeMap<(u64, String), Entry>>,
    /// How long a driver may be silent.
    grace: Duration,
}

struct Entry {
    driver: DriverId,
    attachment: u32,
    subscribers: mpsc::Sender<Subscriber>,
}

struct Subscriber {
    events: mpsc::Sender<QueryEvent>,
    hangup: Hangup,
}

impl QueryStreams {
    pub(crate) fn new(grace: Duration) -> Self {
        Self { entries: Mutex::default(), grace }
    }

    /// The driver's end of a query that the scheduler has accepted, and the relay that must run to feed it.
    pub(crate) fn open(
        &self,
        subscription: Subscription,
        source: mpsc::Receiver<QueryEvent>,
    ) -> (mpsc::Receiver<QueryEvent>, Relay) {
        let Subscription { query, driver, epoch, deploy_mode, attachment, hangup } = subscription;
        let (events, receiver) = mpsc::channel(WAITING_EVENTS);
        let (subscribers, successors) = mpsc::channel(WAITING_SUBSCRIBERS);
        self.entries.lock().insert((epoch, query), Entry { driver, attachment, subscribers });
        let feed = Feed { source, history: Vec::new(), deploy_mode, grace: self.grace };
        (receiver, Relay { feed, subscriber: Subscriber { events, hangup }, successors })
    }

    /// All events of a query that goes on here. `None` also for a call that a later one has overtaken.
    pub(crate) fn resume(&self, subscription: &Subscription) -> Option<mpsc::Receiver<QueryEvent>> {
        let mut entries = self.entries.lock();
        let entry = entries.get_mut(&(subscription.epoch, subscription.query.clone()));
        let entry = entry.filter(|entry| entry.attachment < subscription.attachment)?;
        entry.attachment = subscription.attachment;
        let (events, receiver) = mpsc::channel(WAITING_EVENTS);
        entry.subscribers.try_send(Subscriber { events, hangup: subscription.hangup.clone() }).ok()?;
        Some(receiver)
    }

    /// Cancels a query of the driver with this epoch, if it is here.
    pub(crate) fn cancel(&self, epoch: u64, query: &str) {
        self.entries.lock().remove(&(epoch, query.to_owned()));
    }

    /// Cancels the queries of drivers that have ended or were given up, and forgets those that are over.
    pub(crate) fn cancel_orphans(&self, state: &State) {
        self.entries.lock().retain(|(epoch, _), entry| {
            let attempt = state.application_of(&entry.driver).and_then(|application| application.running());
            !entry.subscribers.is_closed() && attempt.is_some_and(|attempt| attempt.epoch == *epoch)
        });
    }
}

/// Serves one query. Dropping it cancels the query and frees its results.
pub(crate) struct Relay {
    feed: Feed,
    subscriber: Subscriber,
    successors: mpsc::Receiver<Subscriber>,
}

impl Relay {
    pub(crate) async fn run(mut self) {
        loop {
            let successor = tokio::select! {
                biased;
                successor = self.successors.recv() => successor,
                () = self.feed.serve(&self.subscriber) => return,
            };
            let Some(successor) = successor else { break };
            self.subscriber = successor;
        }
        let fault =
            Fault::new(ErrorClass::Cancelled, "query-cancelled", "the query was cancelled: its driver has ended");
        let finished = Event::Finished(QueryFinished { tasks: 0, failure: Some(fault.into()), ..Default::default() });
        // A driver that does not read sees the end of its stream.
        let _ = self.subscriber.events.try_send(QueryEvent { event: Some(finished) });
    }
}

struct Feed {
    source: mpsc::Receiver<QueryEvent>,
    /// What has come from `source`, with only the latest progress.
    history: Vec<QueryEvent>,
    deploy_mode: DeployMode,
    grace: Duration,
}

impl Feed {
    /// Returns when nobody wants the query any more. No event is lost when this future is dropped.
    async fn serve(&mut self, subscriber: &Subscriber) {
        tokio::select! {
            () = subscriber.events.closed() => {}
            () = self.forward(&subscriber.events) => {}
        }
        if subscriber.hangup.at_ms().is_some() {
            // A driver that has the answer does not attach again, and may still be fetching its rows from workers.
            let is_answered = matches!(self.history.last(), Some(QueryEvent { event: Some(Event::Finished(_)) }));
            let is_patient = is_answered || self.deploy_mode == DeployMode::Cluster;
            sleep(if is_patient { self.grace } else { CLIENT_RECONNECT }).await;
        }
    }

    async fn forward(&mut self, events: &mpsc::Sender<QueryEvent>) {
        for event in &self.history {
            if events.send(event.clone()).await.is_err() {
                return;
            }
        }
        while let Some(event) = self.source.recv().await {
            if is_progress(&event) && self.history.last().is_some_and(is_progress) {
                self.history.pop();
            }
            self.history.push(event.clone());
            if events.send(event).await.is_err() {
                return;
            }
        }
        sleep(self.grace).await;
    }
}

fn is_progress(event: &QueryEvent) -> bool {
    matches!(event.event, Some(Event::Progress(_)))
}

#[cfg(test)]
mod tests {
    use lake_proto::v1::{QueryAccepted, QueryProgress, TaskResult};
    use tokio::time::timeout;

    use super::*;

    const DEADLINE: Duration = Duration::from_secs(60);
    const FOREVER: Duration = Duration::from_secs(3_600);

    fn subscription(attachment: u32, hangup: &Hangup) -> Subscription {
        let (query, driver) = ("q".to_owned(), "driver-1".parse().unwrap());
        Subscription { query, driver, epoch: 7, deploy_mode: DeployMode::Cluster, attachment, hangup: hangup.clone() }
    }

    #[tokio::test]
    async fn an_answer_that_went_with_its_connection_comes_again_until_the_driver_drops_its_stream() {
        let (streams, hangup) = (QueryStreams::new(FOREVER), Hangup::default());
        let (scheduler, source) = mpsc::channel(8);
        let (mut first, relay) = streams.open(subscription(0, &hangup), source);
        let events = [
            Event::Accepted(QueryAccepted::default()),
            Event::Progress(QueryProgress::default()),
            Event::Progress(QueryProgress::default()),
            Event::Result(TaskResult::default()),
            Event::Finished(QueryFinished::default()),
        ];
        let events = events.map(|event| QueryEvent { event: Some(event) });
        let driver = async {
            for event in &events {
                scheduler.send(event.clone()).await.unwrap();
                assert_eq!(first.recv().await.as_ref(), Some(event));
            }
            hangup.record();
            drop((scheduler, first));
            tokio::task::yield_now().await;
            let mut second = streams.resume(&subscription(2, &Hangup::default())).unwrap();
            assert!(streams.resume(&subscription(1, &hangup)).is_none(), "an overtaken call");
            assert!(streams.resume(&Subscription { epoch: 8, ..subscription(3, &hangup) }).is_none(), "another driver");
            for index in [0, 2, 3, 4] {
                assert_eq!(second.recv().await.as_ref(), Some(&events[index]));
            }
        };
        timeout(DEADLINE, async { tokio::join!(relay.run(), driver) }).await.unwrap();
    }

    #[tokio::test]
    async fn a_query_is_cancelled_when_its_driver_is_given_up_or_does_not_come_back() {
        for grace in [FOREVER, Duration::ZERO] {
            let (streams, hangup) = (QueryStreams::new(grace), Hangup::default());
            let (scheduler, source) = mpsc::channel(1);
            let (_, relay) = streams.open(subscription(0, &hangup), source);
            hangup.record();
            if grace == FOREVER {
                streams.cancel_orphans(&State::default());
            }
            timeout(DEADLINE, relay.run()).await.unwrap();
            assert!(scheduler.is_closed());
        }
    }
}
