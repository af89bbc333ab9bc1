//! The stream to the leading master: found in any start order, opened again for ever, with nothing lost between. Edge.
//!
//! One task owns the connection. Running tasks and drivers do not notice that it breaks: they go on, and their
//! statuses wait in the [`Outbox`]. Only `Rejected` ends them, because then the master has given this worker up and
//! runs their work elsewhere.

mod offer;
mod refusals;

use std::sync::Arc;
use std::time::Duration;

use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::error::names_class;
use lake_proto::v1::workers_client::WorkersClient;
use lake_proto::v1::{
    EffectiveSetting, Heartbeat, MasterMessage, Register, Registered, WorkerMessage, master_message, worker_message,
};
use lake_proto::{ErrorClass, Fault};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use uuid::Uuid;

pub use self::offer::{Bound, Offer, State};
use self::refusals::Refusals;
use crate::drain::Drain;
use crate::drivers::Drivers;
use crate::host;
use crate::membership::Membership;
use crate::outbox::Outbox;
use crate::tasks::Tasks;
use crate::workdir::WorkDir;

/// Messages to the master that may wait for the network.
const OUTBOUND: usize = 64;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const DEFAULT_HEARTBEAT: Duration = Duration::from_secs(2);
const ABANDON_TIME_LIMIT: Duration = Duration::from_secs(30);

/// What the registration needs of the worker.
pub struct Registration {
    /// Addresses of all masters.
    pub masters: Vec<String>,
    /// Opens the channels.
    pub membership: Membership,
    /// What is offered.
    pub offer: Offer,
    /// Statuses to deliver.
    pub outbox: Arc<Outbox>,
    /// Gets queries, launches and cancels.
    pub tasks: Arc<Tasks>,
    /// Gets drivers.
    pub drivers: Arc<Drivers>,
    /// For the free space in heartbeats.
    pub work: Arc<WorkDir>,
    /// Whether the worker drains. It reports that to the master, and the master can ask for it.
    pub drain: Drain,
    /// How long it waits at most for its release.
    pub drain_timeout: Duration,
    /// What it runs with, to be shown.
    pub settings: Vec<EffectiveSetting>,
    /// Where the state is shown.
    pub state: watch::Sender<State>,
}

/// Why a connection ended.
enum End {
    /// It did not come to a registration.
    Unreachable(Fault),
    /// It broke after one.
    Lost(Fault),
    /// The master gave this worker up.
    Rejected(Fault),
}

/// Who this worker is to the master.
struct Identity {
    instance: String,
    worker_id: String,
}

impl Identity {
    fn fresh() -> Self {
        Self { instance: Uuid::new_v4().to_string(), worker_id: String::new() }
    }
}

impl Registration {
    /// Keeps the worker registered; ends only with the refusal of a token that has never let it in.
    ///
    /// A worker that was registered once goes on, because masters may come back with other data or another authority.
    pub async fn run(self) -> Fault {
        let mut was_registered = false;
        let mut identity = Identity::fresh();
        let mut pause = FIRST_PAUSE;
        let mut refusals = Refusals::default();
        loop {
            let began = Instant::now();
            for address in &self.masters {
                let end = self.attach(address, &mut identity).await;
                was_registered |= !identity.worker_id.is_empty();
                match end {
                    End::Unreachable(fault) => self.searching(&fault, &mut refusals),
                    End::Lost(fault) => {
                        self.searching(&fault, &mut refusals);
                        pause = FIRST_PAUSE;
                    }
                    End::Rejected(fault) => {
                        self.searching(&fault, &mut refusals);
                        if !identity.worker_id.is_empty() {
                            self.start_over().await;
                            if self.drain.has_begun() {
                                // Nothing is left here that anybody could need; it comes back under no other id.
                                self.drain.release();
                                return std::future::pending().await;
                            }
                            identity = Identity::fresh();
                            pause = FIRST_PAUSE;
                        }
                    }
                }
            }
            if let Some(fault) = refusals.end_round().filter(|_| !was_registered) {
                let message = format!("the masters refuse the token of this worker: {}", fault.message);
                return Fault::new(fault.class, fault.code.as_str(), message);
            }
            // The time in which connections went unanswered was pause enough.
            sleep_until(began + pause).await;
            pause = refusals.pause_after(pause);
        }
    }

    /// Says so once, not at every try, and once more for each kind of refusal.
    fn searching(&self, fault: &Fault, refusals: &mut Refusals) {
        let is_new_refusal = refusals.note(fault);
        let before = self.state.send_replace(State::Searching(fault.message.clone()));
        match before {
            State::Registered { worker_id, master, .. } => {
                *refusals = Refusals::default();
                tracing::warn!(worker_id, master, error.class = fault.class.name(), error = %fault,
                    "the master is lost, looking for one");
            }
            State::Searching(_) if is_new_refusal => {
                tracing::warn!(error.class = fault.class.name(), error.code = fault.code.as_str(), error = %fault,
                    "this worker is refused and tries again; if that lasts, start it with another token");
            }
            State::Searching(why) if why.is_empty() => {
                tracing::info!(error = %fault, "no master yet, looking for one");
            }
            State::Searching(_) => {}
        }
    }

    async fn start_over(&self) {
        tokio::join!(self.tasks.abandon(ABANDON_TIME_LIMIT), self.drivers.abandon(ABANDON_TIME_LIMIT));
        self.outbox.clear();
    }

    async fn attach(&self, address: &str, identity: &mut Identity) -> End {
        let (outbound, mut inbound) = match self.open(address, identity).await {
            Ok(streams) => streams,
            // What it runs belongs to a name that it has lost.
            Err(fault) if fault.class == ErrorClass::Denied && self.membership.is_out() => return End::Rejected(fault),
            Err(fault) => return End::Unreachable(fault),
        };
        let first = match timeout(ANSWER_TIMEOUT, inbound.message()).await {
            Ok(Ok(Some(MasterMessage { message: Some(message) }))) => message,
            Ok(Ok(_)) => return End::Unreachable(closed_by(address)),
            Ok(Err(status)) => return End::Unreachable(status.into()),
            Err(_) => return End::Unreachable(unavailable(format!("{address} does not answer a registration"))),
        };
        let registered = match first {
            master_message::Message::Registered(registered) => registered,
            master_message::Message::Rejected(rejected) => return End::Rejected(reason(rejected.failure)),
            _ => return End::Unreachable(unavailable(format!("{address} did not answer the registration"))),
        };
        identity.worker_id.clone_from(&registered.worker_id);
        self.membership.guard(registered.wants_certificates);
        tracing::info!(worker_id = registered.worker_id, master = address, "registered");
        self.state.send_replace(State::Registered {
            worker_id: registered.worker_id.clone(),
            master: address.to_owned(),
            pages: pages_of(address, &registered),
        });
        // Reading and writing never wait for each other, or two full buffers would stop both sides.
        tokio::select! {
            end = self.read(inbound, address) => end,
            end = self.write(outbound, &registered, address) => end,
        }
    }

    async fn open(
        &self,
        address: &str,
        identity: &Identity,
    ) -> Result<(mpsc::Sender<WorkerMessage>, Streaming<MasterMessage>), Fault> {
        let channel = self.membership.connect(address).await?;
        let mut client = WorkersClient::new(channel)
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES);
        let (outbound, receiver) = mpsc::channel(OUTBOUND);
        let register = WorkerMessage { message: Some(worker_message::Message::Register(self.register(identity))) };
        outbound.send(register).await.map_err(|_| closed_by(address))?;
        let answer = timeout(ANSWER_TIMEOUT, client.attach(ReceiverStream::new(receiver)))
            .await
            .map_err(|_| unavailable(format!("{address} does not answer a registration")))?;
        let answer = answer.inspect_err(|status| {
            if !names_class(status) {
                self.membership.doubt();
            }
        });
        let answer = answer.map_err(Fault::from).inspect_err(|fault| {
            if fault.class == ErrorClass::Denied {
                self.membership.refused();
            }
        });
        Ok((outbound, answer?.into_inner()))
    }

    fn register(&self, identity: &Identity) -> Register {
        Register {
            instance: self.membership.instance(&identity.instance),
            worker_id: identity.worker_id.clone(),
            host: self.offer.host.clone(),
            grpc_port: u32::from(self.offer.grpc_port),
            flight_port: u32::from(self.offer.flight_port),
            http_port: u32::from(self.offer.http_port),
            cores: self.offer.cores,
            memory_bytes: self.offer.memory_bytes,
            codec_version: lake_engine_session::codec::VERSION,
            has_python: self.tasks.python.is_some(),
            running: self.tasks.running().into_iter().map(|running| running.task).collect(),
            drivers: self.drivers.running(),
            is_draining: self.drain.has_begun(),
            drain_timeout_ms: u64::try_from(self.drain_timeout.as_millis()).unwrap_or(u64::MAX),
            reports_held: true,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            settings: self.settings.clone(),
            http_is_encrypted: self.offer.http_is_encrypted,
        }
    }

    async fn read(&self, mut inbound: Streaming<MasterMessage>, address: &str) -> End {
        loop {
            let message = match inbound.message().await {
                Ok(Some(MasterMessage { message: Some(message) })) => message,
                // A message this version does not know.
                Ok(Some(MasterMessage { message: None })) => continue,
                Ok(None) => return End::Lost(closed_by(address)),
                Err(status) => return End::Lost(status.into()),
            };
            match message {
                master_message::Message::Ack(ack) => self.outbox.acknowledge(ack.seq),
                master_message::Message::PrepareQuery(prepare) => self.tasks.prepare(&prepare),
                master_message::Message::LaunchTask(launch) => self.tasks.launch(launch),
                master_message::Message::CancelTask(cancel) => self.tasks.cancel(&cancel.task.unwrap_or_default()),
                master_message::Message::DropQuery(drop) => self.tasks.drop_query(&drop.query_id),
                master_message::Message::CopyOutput(copy) => self.tasks.copy_output(copy),
                master_message::Message::OutputsMoved(moved) => self.tasks.outputs_moved(moved),
                master_message::Message::PeerStatus(status) => self.tasks.peers.outages.answer(status),
                master_message::Message::LaunchDriver(launch) => self.drivers.launch(launch),
                master_message::Message::KillDriver(kill) => self.drivers.kill(&kill.driver_id, kill.epoch),
                master_message::Message::Drain(_) => self.drain.begin(),
                master_message::Message::Released(_) => self.drain.release(),
                master_message::Message::RenewCertificate(_) => self.membership.renew(),
                master_message::Message::Registered(_) => {}
                master_message::Message::Rejected(rejected) => return End::Rejected(reason(rejected.failure)),
            }
        }
    }

    async fn write(&self, outbound: mpsc::Sender<WorkerMessage>, registered: &Registered, address: &str) -> End {
        let every = match registered.heartbeat_ms {
            0 => DEFAULT_HEARTBEAT,
            ms => Duration::from_millis(u64::from(ms)),
        };
        let mut beat = interval(every);
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        if registered.wants_held {
            // Before any status: an attempt that it names may end at once.
            let held = worker_message::Message::Held(self.tasks.held());
            if outbound.send(WorkerMessage { message: Some(held) }).await.is_err() {
                return End::Lost(closed_by(address));
            }
        }
        let mut cursor = 0;
        let mut questions = self.tasks.peers.outages.questions();
        // The first heartbeat goes out at once.
        let mut is_reported = self.drain.has_begun();
        loop {
            let changed = self.outbox.changed();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if self.flush(&outbound, &mut cursor).await.is_err() {
                return End::Lost(closed_by(address));
            }
            tokio::select! {
                () = changed => {}
                question = questions.recv() => {
                    let Ok(question) = question else { continue };
                    let message = WorkerMessage { message: Some(worker_message::Message::PeerUnreachable(question)) };
                    if outbound.send(message).await.is_err() {
                        return End::Lost(closed_by(address));
                    }
                }
                () = self.drain.begun(), if !is_reported => {
                    is_reported = true;
                    beat.reset_immediately();
                }
                _ = beat.tick() => {
                    // An attempt missing from this heartbeat has its status in the outbox: that goes first.
                    let heartbeat = self.heartbeat();
                    let message = WorkerMessage { message: Some(worker_message::Message::Heartbeat(heartbeat)) };
                    if self.flush(&outbound, &mut cursor).await.is_err() || outbound.send(message).await.is_err() {
                        return End::Lost(closed_by(address));
                    }
                }
            }
        }
    }

    async fn flush(
        &self,
        outbound: &mpsc::Sender<WorkerMessage>,
        cursor: &mut u64,
    ) -> Result<(), mpsc::error::SendError<()>> {
        while let Some((seq, message)) = self.outbox.next_after(*cursor) {
            outbound.reserve().await?.send(message);
            *cursor = seq;
        }
        Ok(())
    }

    fn heartbeat(&self) -> Heartbeat {
        let mut heartbeat = Heartbeat {
            memory_used_bytes: host::resident_bytes(std::process::id()).unwrap_or(0),
            disk_free_bytes: host::disk(self.work.root()).free_bytes,
            drivers: self.drivers.running(),
            is_draining: self.drain.has_begun(),
            shuffle_bytes: self.tasks.shuffle_bytes(),
            authority_generation: self.membership.generation(),
            ..Heartbeat::default()
        };
        for running in self.tasks.running() {
            heartbeat.running.push(running.task);
            heartbeat.metrics.push(running.metrics);
        }
        heartbeat
    }
}

/// Where the pages of the master at this address are, which has them at another port of its host.
fn pages_of(address: &str, registered: &Registered) -> Option<String> {
    let port = registered.webui_port;
    let (host, _) = address.rsplit_once(':').filter(|_| port > 0)?;
    let scheme = if registered.webui_is_encrypted { "https" } else { "http" };
    Some(format!("{scheme}://{host}:{port}/"))
}

fn reason(failure: Option<lake_proto::v1::Failure>) -> Fault {
    failure.map_or_else(|| unavailable("the master no longer knows this worker".to_owned()), Fault::from)
}

fn closed_by(address: &str) -> Fault {
    unavailable(format!("{address} closed the connection"))
}

fn unavailable(message: String) -> Fault {
    Fault::new(ErrorClass::Unavailable, "master-lost", message)
}

#[cfg(test)]
mod tests;
