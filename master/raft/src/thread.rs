//! The thread that owns a member: a mailbox, a clock, and the end of the process when it cannot go on. Edge.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

use lake_metrics::Moves;
use lake_proto::host::now_ms;
use tokio::sync::watch;

use crate::member::Directory;
use crate::node::{Error, Node};
use crate::peers::Outbound;
use crate::request::Request;
use crate::service::Desk;
use crate::{Status, replacement};

const TICK: Duration = Duration::from_millis(100);
/// Requests taken together, so that they share an fsync.
const MAX_REQUESTS_PER_READY: usize = 512;

pub(crate) struct Thread {
    pub(crate) node: Node,
    pub(crate) outbound: Outbound,
    pub(crate) status: watch::Sender<Status>,
    pub(crate) members: watch::Sender<Directory>,
    pub(crate) moves: Arc<Moves>,
    /// The masters as the operator lists them.
    pub(crate) listed: Directory,
    pub(crate) desk: Arc<Desk>,
}

impl Thread {
    /// Runs until [`Request::Stop`] or until every handle is gone. Ends the process on a panic or a failed write.
    pub(crate) fn run(mut self, requests: &Receiver<Request>) {
        let _guard = AbortOnPanic;
        if let Err(error) = self.serve(requests) {
            tracing::error!(error = %error, error.class = "internal", "raft cannot go on; the process ends");
            std::process::abort();
        }
    }

    fn serve(&mut self, requests: &Receiver<Request>) -> Result<(), Error> {
        if self.node.is_alone() {
            self.node.campaign()?;
        }
        let mut ticked = Instant::now();
        loop {
            self.handle_ready()?;
            let wait = TICK.saturating_sub(ticked.elapsed());
            match requests.recv_timeout(wait) {
                Ok(request) => {
                    let more = std::iter::from_fn(|| requests.try_recv().ok()).take(MAX_REQUESTS_PER_READY);
                    for request in std::iter::once(request).chain(more) {
                        if matches!(request, Request::Stop) {
                            return self.node.close();
                        }
                        self.handle(request)?;
                    }
                }
                Err(RecvTimeoutError::Disconnected) => return self.node.close(),
                Err(RecvTimeoutError::Timeout) => {}
            }
            if ticked.elapsed() >= TICK {
                ticked = Instant::now();
                self.node.tick();
            }
        }
    }

    fn handle(&mut self, request: Request) -> Result<(), Error> {
        match request {
            Request::Propose { command, reply } => self.node.propose(now_ms(), &command, reply)?,
            Request::Change { change, reply } => self.node.propose_change(&change, reply),
            Request::ReadIndex { reply } => self.node.read_index(reply),
            // An asker that has gone away needs no answer.
            Request::Group { reply } => drop(reply.send(self.node.group())),
            Request::Step(messages) => {
                for message in messages {
                    replacement::add_sender(&mut self.listed, message.from);
                    self.node.step(message);
                }
            }
            Request::Unreachable(id) => self.node.unreachable(id),
            Request::SnapshotSent { to, has_arrived } => self.node.snapshot_sent(to, has_arrived),
            Request::HandOver => self.node.hand_over(),
            Request::Stop => {}
        }
        Ok(())
    }

    fn handle_ready(&mut self) -> Result<(), Error> {
        let outbound = &self.outbound;
        self.node.handle_ready(&mut |message| outbound.send(message))?;
        let members = self.node.members().reached_at(&self.listed);
        if publish(&self.members, &members) {
            self.desk.know(&members);
        }
        let status = self.node.status();
        if status.leader != self.status.borrow().leader {
            self.moves.leader_changes.add_one();
            tell_leader(&status, self.node.members());
        }
        publish(&self.status, &status);
        Ok(())
    }
}

/// Every member says whom it follows, so that each log shows what the whole group did.
fn tell_leader(status: &Status, members: &Directory) {
    let (leader, term) = (status.leader, status.term);
    match members.get(leader) {
        None if leader == 0 => tracing::info!(term, "no leader is known"),
        member => {
            let address = member.map(|member| member.address.as_str());
            tracing::info!(leader, term, address, "leader changed");
        }
    }
}

/// Answers whether the value is another one than before.
fn publish<T: PartialEq + Clone>(channel: &watch::Sender<T>, value: &T) -> bool {
    channel.send_if_modified(|published| {
        let changed = published != value;
        if changed {
            published.clone_from(value);
        }
        changed
    })
}

struct AbortOnPanic;

impl Drop for AbortOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            std::process::abort();
        }
    }
}
