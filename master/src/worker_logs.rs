//! What drivers printed: from their workers, or from the copies in the history. Edge.

use std::time::Duration;

use futures::stream::{self, BoxStream, FuturesUnordered};
use futures::{StreamExt, TryStreamExt};
use lake_master_core::Worker;
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::v1::worker_logs_client::WorkerLogsClient;
use lake_proto::{ErrorClass, Fault, v1};
use lake_record::ApplicationSummary;
use lake_web::api::logs::{Log, Source, Tail};
use tokio::time::timeout;
use tonic::{Status, Streaming};

use crate::master::Master;

/// For a worker to send all of a stream.
const TIME_LIMIT: Duration = Duration::from_secs(20);
/// For a worker to begin, unless the reader follows a driver that runs.
const ANSWER_TIME_LIMIT: Duration = Duration::from_secs(3);
/// Workers that are asked whether they have the work directory of one that is gone.
const MAX_NEIGHBOURS: usize = 16;

/// A log as it is read.
pub(crate) type Chunks = BoxStream<'static, Result<v1::LogChunk, Status>>;

/// Begins to read the log of a driver's last launch: at its worker, else in the history, else at a worker with the same work
/// directory.
///
/// # Errors
/// `not-found` when nobody has it; `unavailable` when the worker of a driver that runs does not answer.
pub(crate) async fn open(
    master: &Master,
    summary: &ApplicationSummary,
    request: v1::ReadLogRequest,
) -> Result<Chunks, Fault> {
    let driver = &summary.driver_id;
    if summary.worker_id.is_empty() {
        // While it waits for its next launch, the last one says why.
        let last = master.raft.read(|state| state.find(&summary.app_id)?.launches.last()?.worker.clone());
        if let Some(worker) = last.filter(|_| !request.follow || summary.is_over())
            && let Some(chunk) = read_copy(master, &summary.app_id, worker.as_str(), &request).await
        {
            return Ok(stream::iter([Ok(chunk)]).boxed());
        }
        let why = match summary.deploy_mode.as_str() {
            "client" => "it runs in its client's process, which has its output".to_owned(),
            _ if summary.is_over() => format!("it is {} and no worker has it", summary.state),
            _ => format!("it is {} and no worker has it yet", summary.state),
        };
        return Err(Fault::new(ErrorClass::NotFound, "no-log", format!("{driver} has no log: {why}")));
    }
    if request.follow && !summary.is_over() {
        let chunks = ask(master, &summary.worker_address, request).await;
        return Ok(chunks.map_err(|fault| fault.within("the driver's worker"))?.boxed());
    }
    let (is_alive, neighbours) = candidates(master, summary);
    let mut fault = Fault::new(ErrorClass::NotFound, "no-log", "its worker has left");
    if is_alive {
        match ask_briefly(master, &summary.worker_address, request.clone()).await {
            Ok(chunks) => return Ok(chunks),
            Err(refusal) => fault = refusal,
        }
    }
    if let Some(chunk) = read_copy(master, &summary.app_id, &summary.worker_id, &request).await {
        return Ok(stream::iter([Ok(chunk)]).boxed());
    }
    if !summary.is_over() {
        return Err(fault.within("the driver's worker"));
    }
    let mut asked = FuturesUnordered::new();
    for address in &neighbours {
        asked.push(ask_briefly(master, address, request.clone()));
    }
    while let Some(answer) = asked.next().await {
        if answer.is_ok() {
            return answer;
        }
    }
    let message = format!("the log of {driver} is gone, and the history has no copy: {fault}");
    Err(Fault::new(ErrorClass::NotFound, "no-log", message))
}

/// The end of a stream on one worker, or why it is not there.
pub(crate) async fn end_of(master: &Master, summary: &ApplicationSummary, source: Source, stream: &'static str) -> Log {
    let Source { worker_id, address } = source;
    let driver_id = summary.driver_id.clone();
    let request = v1::ReadLogRequest { driver_id, stream: stream.to_owned(), offset: 0, follow: false, tail_bytes: 0 };
    let mut content = match address {
        Ok(address) => {
            let read = timeout(TIME_LIMIT, read_tail(master, &address, request.clone())).await;
            read.unwrap_or_else(|_| Err(silent(&worker_id, TIME_LIMIT)))
        }
        Err(fault) => Err(fault),
    };
    if content.is_err()
        && let Some(chunk) = read_copy(master, &summary.app_id, &worker_id, &request).await
    {
        let mut tail = Tail::default();
        tail.push(&chunk.data);
        content = Ok(tail);
    }
    Log { worker_id, stream, content }
}

/// Begins to read a log at the worker with this address.
pub(crate) async fn ask(
    master: &Master,
    address: &str,
    request: v1::ReadLogRequest,
) -> Result<Streaming<v1::LogChunk>, Fault> {
    let channel = master.security.keys.to_workers.connect(address).await?;
    let mut client = WorkerLogsClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES);
    Ok(client.read_log(request).await?.into_inner())
}

/// `host:port` of a worker's logs.
pub(crate) fn address(worker: &Worker) -> String {
    format!("{}:{}", worker.registration.host, worker.registration.grpc_port)
}

/// Whether a worker is at the address of the driver's last launch, and the addresses of those that may share its work directory.
/// A worker of an earlier launch would answer with the log of that one.
fn candidates(master: &Master, summary: &ApplicationSummary) -> (bool, Vec<String>) {
    master.raft.read(|state| {
        let alive = || state.workers().filter(|worker| worker.is_alive());
        let launches = state.find(&summary.app_id).map(|app| app.launches.as_slice()).unwrap_or_default();
        let others = alive().filter(|worker| launches.iter().all(|launch| launch.worker.as_ref() != Some(&worker.id)));
        let is_alive = alive().any(|worker| address(worker) == summary.worker_address);
        (is_alive, others.take(MAX_NEIGHBOURS).map(address).collect())
    })
}

async fn ask_briefly(master: &Master, address: &str, request: v1::ReadLogRequest) -> Result<Chunks, Fault> {
    let answer = timeout(ANSWER_TIME_LIMIT, Box::pin(ask(master, address, request))).await;
    Ok(answer.map_err(|_| silent(address, ANSWER_TIME_LIMIT))??.boxed())
}

async fn read_tail(master: &Master, address: &str, request: v1::ReadLogRequest) -> Result<Tail, Fault> {
    let mut chunks = ask(master, address, request).await?;
    let mut tail = Tail::default();
    while let Some(chunk) = chunks.try_next().await? {
        tail.push(&chunk.data);
        tail.written_at(chunk.modified_ms);
    }
    Ok(tail)
}

async fn read_copy(master: &Master, app: &str, worker: &str, request: &v1::ReadLogRequest) -> Option<v1::LogChunk> {
    let copies = master.history.log_copies(app, worker);
    let Some(name) = copies.iter().rfind(|name| name.stream == request.stream) else {
        // An empty stream has no file.
        return (!copies.is_empty()).then(v1::LogChunk::default);
    };
    let content = master.history.read_log(name).await.ok()?;
    let tail_start = if request.tail_bytes > 0 { name.end.saturating_sub(request.tail_bytes) } else { 0 };
    let offset = request.offset.max(tail_start).max(name.start);
    let data = content.get(usize::try_from(offset - name.start).ok()?..).unwrap_or_default();
    Some(v1::LogChunk { data: data.to_vec().into(), offset, modified_ms: 0 })
}

fn silent(worker: &str, limit: Duration) -> Fault {
    Fault::new(ErrorClass::Unavailable, "no-log", format!("{worker} did not send it within {} s", limit.as_secs()))
}
