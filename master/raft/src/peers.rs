//! Messages to the other members: one queue and one connection each, loss instead of waiting. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use lake_proto::channel::{MAX_MESSAGE_BYTES, Way};
use lake_proto::v1::raft_peers_client::RaftPeersClient;
use lake_proto::{ErrorClass, ErrorCode, Fault, v1};
use parking_lot::Mutex;
use raft::eraftpb::{Message, MessageType};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::transport::Channel;

use crate::member::{Directory, Member};
use crate::request::Request;
use crate::wire;

/// Messages to one member that may wait; raft repeats what is dropped.
const QUEUE: usize = 1_024;
const MAX_BATCH: usize = 128;
const SEND_TIMEOUT: Duration = Duration::from_secs(2);
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(60);
const SNAPSHOT_PART_BYTES: usize = 1024 * 1024;
/// After a failure nothing is tried for this long.
const PAUSE: Duration = Duration::from_millis(200);

/// The queues. The raft thread puts messages in; a message for somebody unknown is dropped.
#[derive(Clone, Default)]
pub(crate) struct Outbound {
    queues: Arc<Mutex<BTreeMap<u64, mpsc::Sender<Message>>>>,
}

impl Outbound {
    pub(crate) fn send(&self, message: Message) {
        let queues = self.queues.lock();
        if let Some(queue) = queues.get(&message.to) {
            // A full queue drops the message.
            let _ = queue.try_send(message);
        }
    }

    fn set(&self, queues: BTreeMap<u64, mpsc::Sender<Message>>) {
        *self.queues.lock() = queues;
    }
}

/// Keeps one sender per other member, as the directory changes.
pub(crate) struct Peers {
    pub(crate) identity: v1::PeerIdentity,
    pub(crate) outbound: Outbound,
    pub(crate) members: watch::Receiver<Directory>,
    pub(crate) raft: SyncSender<Request>,
    pub(crate) way: Way,
    pub(crate) stop: CancellationToken,
    /// Its senders; each ends when its queue is dropped, or with `stop`.
    pub(crate) tasks: TaskTracker,
}

impl Peers {
    pub(crate) async fn run(mut self) {
        let mut senders: BTreeMap<u64, (Member, mpsc::Sender<Message>)> = BTreeMap::new();
        loop {
            let members = self.members.borrow_and_update().clone();
            // Dropping a queue ends its sender.
            senders.retain(|id, (member, _)| members.get(*id) == Some(member));
            for member in members.iter().filter(|member| member.id != self.identity.id) {
                senders.entry(member.id).or_insert_with(|| (member.clone(), self.start(member.clone())));
            }
            self.outbound.set(senders.iter().map(|(id, (_, queue))| (*id, queue.clone())).collect());
            tokio::select! {
                () = self.stop.cancelled() => break,
                changed = self.members.changed() => if changed.is_err() { break },
            }
        }
        self.outbound.set(BTreeMap::new());
    }

    fn start(&self, to: Member) -> mpsc::Sender<Message> {
        let (queue, messages) = mpsc::channel(QUEUE);
        let (identity, raft, way) = (self.identity.clone(), self.raft.clone(), self.way.clone());
        let sender = Sender { identity, to, raft, way, channel: None };
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(sender.run(messages)));
        queue
    }
}

/// Sends to one member. Ends when its queue is dropped.
#[derive(Clone)]
struct Sender {
    identity: v1::PeerIdentity,
    to: Member,
    raft: SyncSender<Request>,
    way: Way,
    channel: Option<Channel>,
}

impl Sender {
    async fn run(mut self, mut messages: mpsc::Receiver<Message>) {
        let mut is_reachable = true;
        let mut batch = Vec::new();
        let mut snapshot = JoinSet::new();
        while messages.recv_many(&mut batch, MAX_BATCH).await > 0 {
            let sent = self.send_all(std::mem::take(&mut batch), &mut snapshot).await;
            match &sent {
                Ok(()) if !is_reachable => {
                    tracing::info!(member = self.to.id, address = self.to.address, "a master is reachable again");
                }
                Err(fault) if is_reachable => {
                    let (member, address) = (self.to.id, self.to.address.as_str());
                    tracing::warn!(member, address, "a master is not reachable: {fault}");
                }
                Ok(()) | Err(_) => {}
            }
            is_reachable = sent.is_ok();
            if !is_reachable {
                self.channel = None;
                self.tell(Request::Unreachable(self.to.id));
                tokio::time::sleep(PAUSE).await;
                // What waited is old by now.
                while messages.try_recv().is_ok() {}
            }
        }
    }

    /// A snapshot has a task of its own. Heartbeats do not wait for it: a leader that needs the answers of its receiver for
    /// its majority would step down meanwhile, and the next one would begin with another snapshot.
    async fn send_all(&mut self, batch: Vec<Message>, under_way: &mut JoinSet<()>) -> Result<(), Fault> {
        let (snapshots, small): (Vec<_>, Vec<_>) =
            batch.into_iter().partition(|message| message.msg_type() == MessageType::MsgSnapshot);
        if let Some(newest) = snapshots.into_iter().next_back() {
            // Its receiver has no use for an older one any more.
            *under_way = JoinSet::new();
            under_way.spawn(self.clone().install_and_tell(newest));
        }
        if small.is_empty() { Ok(()) } else { self.send(&small).await }
    }

    async fn install_and_tell(mut self, snapshot: Message) {
        let installed = self.install(&snapshot).await;
        if let Err(fault) = &installed {
            tracing::warn!(member = self.to.id, address = self.to.address, "a snapshot has not arrived: {fault}");
        }
        self.tell(Request::SnapshotSent { to: self.to.id, has_arrived: installed.is_ok() });
    }

    async fn send(&mut self, messages: &[Message]) -> Result<(), Fault> {
        let request = v1::RaftMessages {
            identity: Some(self.identity.clone()),
            to: self.to.id,
            to_incarnation: self.to.incarnation.clone(),
            messages: messages.iter().map(|message| wire::encode(message).into()).collect(),
        };
        let mut service = self.service().await?;
        within(SEND_TIMEOUT, service.send(request)).await
    }

    async fn install(&mut self, snapshot: &Message) -> Result<(), Fault> {
        let bytes = wire::encode(snapshot);
        tracing::info!(member = self.to.id, bytes = bytes.len(), "a snapshot is sent");
        let mut parts = Vec::new();
        for data in bytes.chunks(SNAPSHOT_PART_BYTES) {
            let is_first = parts.is_empty();
            parts.push(v1::RaftSnapshotPart {
                identity: is_first.then(|| self.identity.clone()),
                to: self.to.id,
                to_incarnation: self.to.incarnation.clone(),
                data: data.to_vec().into(),
            });
        }
        let mut service = self.service().await?;
        within(SNAPSHOT_TIMEOUT, service.install_snapshot(tokio_stream::iter(parts))).await
    }

    async fn service(&mut self) -> Result<RaftPeersClient<Channel>, Fault> {
        let channel = match &self.channel {
            Some(channel) => channel.clone(),
            None => self.channel.insert(self.way.connect(&self.to.address).await?).clone(),
        };
        Ok(RaftPeersClient::new(channel)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
            .max_decoding_message_size(MAX_MESSAGE_BYTES))
    }

    /// A full mailbox loses the news; the next failure repeats it.
    fn tell(&self, news: Request) {
        let _ = self.raft.try_send(news);
    }
}

async fn within(
    limit: Duration,
    call: impl Future<Output = Result<tonic::Response<v1::Ack>, tonic::Status>>,
) -> Result<(), Fault> {
    match timeout(limit, call).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(status)) => Err(status.into()),
        Err(_) => {
            let message = format!("no answer within {} s", limit.as_secs());
            Err(Fault::new(ErrorClass::Unavailable, ErrorCode::NoAnswer, message))
        }
    }
}

#[cfg(test)]
mod tests;
