//! One bidirectional stream per worker. Edge.
//!
//! A status is acknowledged when the scheduler has it or raft has committed it, never before; a stream on which that
//! fails is closed, so that the worker repeats it.

use std::sync::Arc;
use std::time::Duration;

use lake_master_core::{Command, Event, Exit, Registration};
use lake_proto::v1::workers_server::Workers;
use lake_proto::v1::{driver_status, master_message, worker_message};
use lake_proto::{DriverId, ErrorClass, Fault, WorkerId, v1};
use lake_scheduler::{CODEC_VERSION, WorkerInfo};
use lake_security::listener::Peer;
use tokio::sync::mpsc;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::{Answers, Service, invalid, until_stopped};
use crate::effects;
use crate::leadership::Leadership;
use crate::liveness::{Link, OUTBOUND};
use crate::master::Master;
use crate::security::Admitted;

const HEARTBEAT_MS: u32 = 2_000;
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);

impl Service {
    /// The URL under which this worker and its drivers reach the masters.
    fn master_url(&self, request: &Request<Streaming<v1::WorkerMessage>>) -> String {
        let members = self.master.raft.members();
        if members.len() > 1 {
            let addresses: Vec<&str> = members.iter().map(|member| member.address.as_str()).collect();
            return format!("lake://{}", addresses.join(","));
        }
        let local = request.extensions().get::<Peer>().and_then(|peer| peer.local);
        match (&self.master.reachable_host, local) {
            (None, Some(address)) => format!("lake://{address}"),
            (host, _) => format!("lake://{}:{}", host.as_deref().unwrap_or("127.0.0.1"), self.master.ports.grpc),
        }
    }

    /// The worker's id: fresh, or the one it had; `conflict` or `not-found` when that is gone, `invalid-job` for a new
    /// worker with plans of another version.
    async fn admit(&self, register: &v1::Register) -> Result<WorkerId, Fault> {
        let command = if register.worker_id.is_empty() {
            check_codec(register)?;
            Command::WorkerRegistered(registration(register)?)
        } else {
            let worker: WorkerId = register.worker_id.parse().map_err(|error| invalid(format!("{error}")))?;
            if let Err(fault) = check_codec(register) {
                // It worked for a leader of another release. Once it is lost, it is rejected and ends its work, so it can be
                // stopped without a drain, and its drivers can start elsewhere.
                self.master.raft.propose(Command::WorkerLost { worker: worker.clone(), reason: fault.message }).await?;
            }
            Command::WorkerBack { worker }
        };
        let id = self.master.raft.propose(command).await?.into_iter().find_map(|event| match event {
            Event::WorkerRegistered { worker, .. } | Event::WorkerBack { worker } => Some(worker),
            _ => None,
        });
        id.ok_or_else(|| Fault::internal("a registration led to no worker id"))
    }
}

#[lake_macros::async_impl]
impl Workers for Service {
    type AttachStream = Answers<v1::MasterMessage>;

    async fn attach(
        &self,
        request: Request<Streaming<v1::WorkerMessage>>,
    ) -> Result<Response<Self::AttachStream>, Status> {
        self.master.raft.check_leader()?;
        let master_url = self.master_url(&request);
        let admitted = request.extensions().get::<Admitted>().cloned();
        let mut inbound = request.into_inner();
        let register = first_message(&mut inbound).await?;
        self.master.security.check_worker(admitted.as_ref(), &register)?;
        let worker = match self.admit(&register).await {
            Ok(worker) => worker,
            // Its id is gone: it is to stop all work and come back under a fresh one.
            Err(fault) if matches!(fault.class, ErrorClass::Conflict | ErrorClass::NotFound) => {
                let rejected = v1::Rejected { failure: Some(fault.into()) };
                let only = to_worker(master_message::Message::Rejected(rejected));
                return Ok(Response::new(Box::pin(tokio_stream::once(Ok(only)))));
            }
            // It tries again.
            Err(fault) => return Err(fault.into()),
        };
        let (sender, outbound) = mpsc::channel(OUTBOUND);
        let registered = v1::Registered {
            worker_id: worker.to_string(),
            heartbeat_ms: HEARTBEAT_MS,
            wants_held: true,
            webui_port: u32::from(self.master.ports.http),
            wants_certificates: self.master.security.is_required,
            webui_is_encrypted: self.master.ports.http_is_encrypted,
        };
        // The channel is new and empty.
        let _ = sender.try_send(to_worker(master_message::Message::Registered(registered)));
        let info = worker_info(&worker, &register)?;
        let is_certified = admitted.as_ref().is_some_and(Admitted::is_worker);
        let link = Link { sender: sender.clone(), master_url, is_certified };
        let leadership = self.master.leadership();
        let attaching = leadership.attaching.lock().await;
        leadership.scheduler.worker_attached(info, sender.clone()).await;
        let stream = leadership.fleet.attach(&worker, link, &register);
        drop(attaching);
        if !register.reports_held {
            // Nothing that it runs can be taken over: the scheduler tells it to end what is not known here.
            let running = v1::Heartbeat {
                metrics: vec![v1::TaskMetrics::default(); register.running.len()],
                running: register.running,
                ..v1::Heartbeat::default()
            };
            leadership.scheduler.heartbeat(worker.clone(), running).await;
        }
        let stop = leadership.stop.clone();
        let reader = Reader { master: Arc::clone(&self.master), leadership, worker, stream, sender, admitted };
        self.master.tasks.spawn(reader.run(inbound));
        let outbound = ReceiverStream::new(outbound).map(Ok);
        Ok(Response::new(until_stopped(outbound, stop)))
    }
}

/// Reads what one worker sends, until its stream ends.
struct Reader {
    master: Arc<Master>,
    leadership: Arc<Leadership>,
    worker: WorkerId,
    stream: u64,
    sender: mpsc::Sender<v1::MasterMessage>,
    /// As whom the worker has opened the stream.
    admitted: Option<Admitted>,
}

impl Reader {
    async fn run(self, mut inbound: Streaming<v1::WorkerMessage>) {
        loop {
            let message = tokio::select! {
                () = self.leadership.stop.cancelled() => return,
                () = self.sender.closed() => break,
                message = inbound.message() => message,
            };
            let Ok(Some(v1::WorkerMessage { message })) = message else { break };
            if let Err(fault) = self.master.security.check_member(self.admitted.as_ref()) {
                self.shut_out(fault).await;
                break;
            }
            // A registration that the network has held back can replace the stream that the worker uses. It then opens another.
            if !self.leadership.fleet.heard(&self.worker, self.stream) {
                break;
            }
            // One that this version does not know.
            let Some(message) = message else { continue };
            if let Err(fault) = self.handle(message).await {
                tracing::warn!(worker_id = %self.worker, error.class = %fault.class, "the stream is closed: {fault}");
                break;
            }
        }
        if self.leadership.fleet.detach(&self.worker, self.stream) {
            tracing::warn!(worker_id = %self.worker, "the stream of a worker has ended");
            effects::probe(&self.master, &self.leadership, self.worker);
        }
    }

    /// The worker ends its work, and finds out that its token does not count any more. A master that does not lead cannot
    /// know that for certain.
    async fn shut_out(&self, fault: Fault) {
        tracing::warn!(worker_id = %self.worker, error.code = fault.code, "the stream of a worker is closed: {fault}");
        if fault.class == ErrorClass::Denied {
            let lost = Command::WorkerLost { worker: self.worker.clone(), reason: fault.message.clone() };
            let rejected = v1::Rejected { failure: Some(fault.into()) };
            // A full stream is that of a worker that does not read.
            let _ = self.sender.try_send(to_worker(master_message::Message::Rejected(rejected)));
            // Nothing of it is worth the grace time. When this fails, the worker timeout loses it.
            let _ = self.master.raft.propose(lost).await;
        }
    }

    async fn handle(&self, message: worker_message::Message) -> Result<(), Fault> {
        match message {
            worker_message::Message::Register(_) => {
                Err(invalid(format!("{} registered twice on one stream", self.worker)))
            }
            worker_message::Message::Held(held) => {
                // In this order: when `is_complete` says that all have reported, the scheduler has the reports.
                self.leadership.scheduler.worker_holds(self.worker.clone(), held).await;
                self.leadership.fleet.reported(&self.worker);
                Ok(())
            }
            worker_message::Message::Heartbeat(heartbeat) => {
                if heartbeat.is_draining {
                    // Before the leader's loop can see it. A repeat changes nothing.
                    self.leadership.scheduler.worker_draining(self.worker.clone()).await;
                }
                self.leadership.fleet.heartbeat(&self.worker, &heartbeat);
                if self.leadership.fleet.is_outdated(&self.worker, self.master.security.agreed_generation()) {
                    // Where it is lost, the next heartbeat repeats it.
                    let renew = master_message::Message::RenewCertificate(v1::RenewCertificate {});
                    let _ = self.sender.try_send(to_worker(renew));
                }
                self.leadership.scheduler.heartbeat(self.worker.clone(), heartbeat).await;
                Ok(())
            }
            worker_message::Message::TaskStatus(status) => {
                let seq = status.seq;
                self.leadership.scheduler.task_status(self.worker.clone(), status).await;
                self.acknowledge(seq).await
            }
            worker_message::Message::CopyStatus(status) => {
                let seq = status.seq;
                self.leadership.scheduler.copy_status(self.worker.clone(), status).await;
                self.acknowledge(seq).await
            }
            worker_message::Message::PeerUnreachable(v1::PeerUnreachable { worker_id }) => {
                let is_awaited =
                    worker_id.parse::<WorkerId>().is_ok_and(|peer| self.leadership.fleet.is_awaited(&peer));
                let status = master_message::Message::PeerStatus(v1::PeerStatus { worker_id, is_awaited });
                // Without an answer the worker asks again.
                let _ = self.sender.try_send(to_worker(status));
                Ok(())
            }
            worker_message::Message::DriverStatus(status) => {
                let seq = status.seq;
                if let Some(command) = driver_command(status) {
                    match self.master.raft.propose(command).await {
                        // Nothing about it will be different another time.
                        Ok(_) => {}
                        Err(fault) if fault.class != ErrorClass::Unavailable => {
                            tracing::warn!(worker_id = %self.worker, "a driver status was refused: {fault}");
                        }
                        Err(fault) => return Err(fault),
                    }
                }
                self.acknowledge(seq).await
            }
        }
    }

    async fn acknowledge(&self, seq: u64) -> Result<(), Fault> {
        let ack = to_worker(master_message::Message::Ack(v1::StatusAck { seq }));
        let closed = |_| Fault::new(ErrorClass::Unavailable, "worker-stream", "the worker has closed its stream");
        self.sender.send(ack).await.map_err(closed)
    }
}

fn to_worker(message: master_message::Message) -> v1::MasterMessage {
    v1::MasterMessage { message: Some(message) }
}

async fn first_message(inbound: &mut Streaming<v1::WorkerMessage>) -> Result<v1::Register, Status> {
    let first = tokio::time::timeout(FIRST_MESSAGE_TIMEOUT, inbound.message())
        .await
        .map_err(|_| invalid("a worker opened a stream and did not register".to_owned()))??;
    match first.and_then(|first| first.message) {
        Some(worker_message::Message::Register(register)) => Ok(register),
        _ => Err(invalid("a worker's first message must be its registration".to_owned()).into()),
    }
}

fn check_codec(register: &v1::Register) -> Result<(), Fault> {
    if register.codec_version == CODEC_VERSION {
        return Ok(());
    }
    Err(Fault::new(
        ErrorClass::InvalidJob,
        "codec-version",
        format!(
            "the worker at {}:{} has plan codec {}, this master has {CODEC_VERSION}; run the same version on both",
            register.host, register.grpc_port, register.codec_version
        ),
    ))
}

fn registration(register: &v1::Register) -> Result<Registration, Fault> {
    if register.instance.is_empty() || register.host.is_empty() {
        return Err(invalid("a worker registered without instance or host".to_owned()));
    }
    Ok(Registration {
        instance: register.instance.clone(),
        host: register.host.clone(),
        grpc_port: port(register.grpc_port)?,
        flight_port: port(register.flight_port)?,
        http_port: port(register.http_port)?,
        cores: register.cores,
        memory_bytes: register.memory_bytes,
    })
}

fn worker_info(worker: &WorkerId, register: &v1::Register) -> Result<WorkerInfo, Fault> {
    Ok(WorkerInfo {
        has_python: register.has_python,
        id: worker.clone(),
        host: register.host.clone(),
        grpc_port: port(register.grpc_port)?,
        flight_port: port(register.flight_port)?,
        cores: register.cores,
        is_draining: register.is_draining,
    })
}

fn port(number: u32) -> Result<u16, Fault> {
    u16::try_from(number).map_err(|_| invalid(format!("{number} is not a port")))
}

/// `None` for a status this version does not know.
fn driver_command(status: v1::DriverStatus) -> Option<Command> {
    let driver: DriverId = status.driver_id.parse().ok()?;
    let epoch = status.epoch;
    match status.outcome? {
        driver_status::Outcome::Started(_) => Some(Command::DriverStarted { driver, epoch }),
        driver_status::Outcome::Exited(exited) => {
            let exit = Exit { code: exited.exit_code, signal: exited.signal, fault: exited.failure.map(Fault::from) };
            Some(Command::DriverExited { driver, epoch, exit })
        }
    }
}
