//! The gRPC services. Edge: decode, propose or read, encode. One file per service.

mod drivers;
mod forwarding;
mod history;
mod members;
mod pages;
mod programs;
mod results;
mod schedules;
mod security;
mod submissions;
mod workers;

use std::pin::Pin;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request as HttpRequest, State};
use axum::http::{HeaderName, HeaderValue};
use axum::middleware::{Next, from_fn, from_fn_with_state, map_response_with_state};
use axum::response::Response as HttpResponse;
use futures::{Stream, StreamExt};
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::masters::LEADER_HEADER;
use lake_proto::v1::drivers_server::DriversServer;
use lake_proto::v1::history_files_server::HistoryFilesServer;
use lake_proto::v1::members_server::MembersServer;
use lake_proto::v1::pages_server::PagesServer;
use lake_proto::v1::program_files_server::ProgramFilesServer;
use lake_proto::v1::raft_peers_server::RaftPeersServer;
use lake_proto::v1::security_server::SecurityServer;
use lake_proto::v1::submissions_server::SubmissionsServer;
use lake_proto::v1::workers_server::WorkersServer;
use lake_proto::{ErrorClass, Fault};
use lake_raft::{PeersService, Role};
use lake_telemetry::trace;
use tokio_util::sync::CancellationToken;
use tonic::service::RoutesBuilder;
use tonic::{Code, Status};
use tracing::Instrument;

pub(crate) use self::pages::{RELAYED_HEADERS, Relayed};
use crate::master::Master;
use crate::security::{Recorded, origin};

/// Calls that belong to a run and come once or a few times in it. The others would be most of what is traced: messages of
/// raft, heartbeats, signs of life.
const TRACED: [&str; 8] = [
    "/lake.v1.Submissions/Submit",
    "/lake.v1.Submissions/Kill",
    "/lake.v1.Drivers/Start",
    "/lake.v1.Drivers/PermitCommit",
    "/lake.v1.Drivers/RecordStep",
    "/lake.v1.Drivers/Finish",
    "/lake.v1.Drivers/RunQuery",
    "/lake.v1.Drivers/AttachQuery",
];

/// What masters say to each other has no protection yet, and is not counted.
const OF_MASTERS: [&str; 4] =
    ["/lake.v1.RaftPeers/", "/lake.v1.HistoryFiles/", "/lake.v1.ProgramFiles/", "/lake.v1.Pages/"];

/// What services answer streams with.
pub(crate) type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// What clients, drivers, workers and operators call: each file implements one of the services for it.
pub(crate) struct Service {
    master: Arc<Master>,
}

impl Service {
    pub(crate) const fn new(master: Arc<Master>) -> Self {
        Self { master }
    }
}

/// All services. `pages` are the leader's, for the visitors of other masters.
pub(crate) fn services(master: &Arc<Master>, peers: PeersService, pages: Router) -> tonic::service::Routes {
    let mut routes = RoutesBuilder::default();
    let service = || Service::new(Arc::clone(master));
    let submissions = SubmissionsServer::new(service());
    let drivers = DriversServer::new(service());
    let workers = WorkersServer::new(service());
    routes
        .add_service(
            submissions.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES),
        )
        .add_service(drivers.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES))
        .add_service(workers.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES));
    let peers = RaftPeersServer::new(peers);
    let pages = PagesServer::new(pages::Service::new(pages));
    routes
        .add_service(peers.max_decoding_message_size(MAX_MESSAGE_BYTES).max_encoding_message_size(MAX_MESSAGE_BYTES))
        .add_service(HistoryFilesServer::new(service()).max_decoding_message_size(MAX_MESSAGE_BYTES))
        .add_service(
            ProgramFilesServer::new(service())
                .max_decoding_message_size(MAX_MESSAGE_BYTES)
                .max_encoding_message_size(MAX_MESSAGE_BYTES),
        )
        .add_service(MembersServer::new(service()))
        .add_service(SecurityServer::new(service()))
        .add_service(pages.max_encoding_message_size(MAX_MESSAGE_BYTES));
    let redirecting = map_response_with_state(Arc::clone(master), name_leader);
    let admitting = from_fn_with_state(Arc::clone(master), admit);
    let forwarding = from_fn_with_state(Arc::clone(master), forwarding::forward);
    routes
        .routes()
        .into_axum_router()
        .layer(admitting)
        .layer(redirecting)
        .layer(forwarding)
        .layer(from_fn(in_span))
        .into()
}

/// Lets a call through to its service when its sender may make it; where that depends on the message, the service decides.
async fn admit(State(master): State<Arc<Master>>, mut request: HttpRequest, next: Next) -> HttpResponse {
    let path = request.uri().path();
    match master.security.admit(path, request.extensions()) {
        Ok(admitted) => {
            if admitted.is_open() && !OF_MASTERS.iter().any(|service| path.starts_with(service)) {
                master.tally.plain_call();
                master.security.called_openly(request.extensions());
            }
            let is_recorded = master.security.is_recorded(admitted.name());
            let recorded = is_recorded.then(|| (admitted.clone(), origin(request.extensions())));
            request.extensions_mut().insert(admitted);
            let response = next.run(request).await;
            if let Some((admitted, origin)) = recorded {
                master.security.record(&admitted, origin, &outcome(&response)).await;
            }
            response
        }
        Err(fault) => {
            tracing::debug!(path, error.code = fault.code, "a call was refused: {fault}");
            if master.security.is_recorded(path) {
                let (call, caller) = (path.to_owned(), Recorded::refused(request.extensions()));
                master.security.record_as(&call, caller, &fault.code).await;
            }
            Status::from(fault).into_http()
        }
    }
}

/// What came of a call that has one answer: an error is in the head of the response.
fn outcome(response: &HttpResponse) -> String {
    let status = Status::from_header_map(response.headers()).filter(|status| status.code() != Code::Ok);
    status.map_or_else(|| "ok".to_owned(), |status| Fault::from(status).code)
}

/// Calls of runs have a span each, in the trace of their caller.
async fn in_span(request: HttpRequest, next: Next) -> HttpResponse {
    let path = request.uri().path();
    if !TRACED.contains(&path) {
        return next.run(request).await;
    }
    let span = tracing::info_span!("request", method = path);
    let caller = request.headers().get(trace::HEADER).and_then(|context| context.to_str().ok());
    trace::follow(&span, caller.unwrap_or_default());
    next.run(request).instrument(span).await
}

/// A refusal by a master that does not lead says who does.
async fn name_leader(State(master): State<Arc<Master>>, mut response: HttpResponse) -> HttpResponse {
    if master.raft.status().role != Role::Leader
        && let Some(leader) = master.raft.leader_address().and_then(|address| HeaderValue::from_str(&address).ok())
    {
        response.headers_mut().insert(HeaderName::from_static(LEADER_HEADER), leader);
    }
    response
}

/// The stream until the master stops, which ends it as `unavailable`, so that the caller looks for a master again.
fn until_stopped<T: Send + 'static>(
    stream: impl Stream<Item = Result<T, Status>> + Send + 'static,
    stop: CancellationToken,
) -> Answers<T> {
    let state = Some((Box::pin(stream), stop));
    Box::pin(futures::stream::unfold(state, |state| async {
        let (mut stream, stop) = state?;
        tokio::select! {
            biased;
            () = stop.cancelled() => Some((Err(stopping().into()), None)),
            item = stream.next() => item.map(|item| (item, Some((stream, stop)))),
        }
    }))
}

fn stopping() -> Fault {
    Fault::new(ErrorClass::Unavailable, "stopping", "the master is stopping; look for the leading one again")
}

fn invalid(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "request", message)
}
