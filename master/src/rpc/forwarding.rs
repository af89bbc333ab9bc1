//! A follower forwards the calls of clients that cannot reach the leader, streams included. Edge.
//!
//! It connects with what the caller has shown, a token or nothing, and never with its own certificate. So the leader decides as
//! if the caller had come itself, whichever release it is of.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use http_body::{Body as HttpBody, Frame};
use lake_proto::channel::Way;
use lake_proto::masters::{LEADER_HEADER, connects_directly};
use lake_proto::{ErrorClass, Fault};
use lake_raft::Role;
use lake_security::dial::Dialer;
use lake_security::listener::{Hangup, Link, Peer};
use lake_security::token::Token;
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tonic::Status;
use tonic::codegen::Service as _;

use super::security::check_private;
use super::{outcome, stopping};
use crate::master::Master;
use crate::security::Recorded;

/// Marks a forwarded call, which is not forwarded again: during an election two masters may take each other for the leader.
const FORWARDED_HEADER: &str = "lake-forwarded";
const CREATE_TOKEN: &str = "/lake.v1.Security/CreateToken";
/// How the paths of clients' calls begin. Workers and masters reach every master.
const CLIENT_CALLS: [&str; 11] = [
    "/lake.v1.Submissions/",
    "/lake.v1.Drivers/",
    "/lake.v1.Members/",
    CREATE_TOKEN,
    "/lake.v1.Security/ListTokens",
    "/lake.v1.Security/RevokeToken",
    "/lake.v1.Security/RotateAuthority",
    "/lake.v1.Security/Grant",
    "/lake.v1.Security/JoinGrants",
    "/lake.v1.Security/TransferJob",
    "/lake.v1.Security/Identify",
];

/// Answers with the leader's response, or leaves the call to this master's own services.
pub(super) async fn forward(State(master): State<Arc<Master>>, mut request: Request, next: Next) -> Response {
    if request.headers().contains_key(FORWARDED_HEADER)
        && let Some(peer) = request.extensions_mut().get_mut::<Peer>()
    {
        // The end of a follower's connection says nothing about the caller's.
        peer.hangup = Hangup::default();
    }
    let Some((leader, way)) = route(&master, &request) else { return next.run(request).await };
    let path = request.uri().path().to_owned();
    let is_stranger = master.security.admit(&path, request.extensions()).is_err();
    // The leader's audit log has this master as the origin, so the caller's address is recorded here.
    let caller = master.security.is_recorded(&path).then(|| Recorded {
        object: format!("forwarded to {leader}"),
        is_stranger,
        ..Recorded::refused(request.extensions())
    });
    let sent = master.stop.run_until_cancelled(Box::pin(send(&way, &leader, request, master.stop.clone()))).await;
    let (mut response, is_answered) = match sent.unwrap_or_else(|| Err(stopping())) {
        Ok(response) => (response, true),
        Err(fault) => (Status::from(fault).into_http::<Body>(), false),
    };
    let outcome = outcome(&response);
    // With the header, a refusal by the leader would send the caller there.
    if (!is_answered || outcome == "ok")
        && let Ok(leader) = HeaderValue::from_str(&leader)
    {
        response.headers_mut().insert(LEADER_HEADER, leader);
    }
    if let Some(caller) = caller {
        master.security.record_as(&path, caller, &outcome).await;
    }
    response
}

/// The leader's address and the caller's way to it, when this call is to be forwarded.
fn route(master: &Master, request: &Request) -> Option<(String, Way)> {
    let (path, headers) = (request.uri().path(), request.headers());
    let is_client_call = CLIENT_CALLS.iter().any(|start| path.starts_with(*start));
    if !is_client_call || master.raft.status().role != Role::Follower || headers.contains_key(FORWARDED_HEADER) {
        return None;
    }
    let user_agent = headers.get(header::USER_AGENT).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let leader = master.raft.leader_address().filter(|leader| !connects_directly(user_agent, leader))?;
    // The leader sees only the second half of the way that the new token takes.
    if path == CREATE_TOKEN && check_private(request.extensions()).is_err() {
        return None;
    }
    let way = match &request.extensions().get::<Peer>()?.link {
        Link::Holder(token) => Dialer::with_token(Token::clone(token)).ok()?.way(),
        Link::Plain if !master.security.is_required => Way::default(),
        Link::Plain | Link::Encrypted | Link::Certified(_) => return None,
    };
    Some((leader, way))
}

/// Each call has a connection of its own, which ends with it: no token is kept, and a slow reader holds up nobody else.
async fn send(way: &Way, leader: &str, request: Request, stop: CancellationToken) -> Result<Response, Fault> {
    let mut request = request.map(tonic::body::Body::new);
    request.extensions_mut().clear();
    request.headers_mut().insert(FORWARDED_HEADER, HeaderValue::from_static("1"));
    let mut channel = way.connect(leader).await.map_err(leader_lost)?;
    std::future::poll_fn(|context| channel.poll_ready(context)).await.map_err(leader_lost)?;
    let response = channel.call(request).await.map_err(leader_lost)?;
    Ok(response.map(|inner| Body::new(ForwardedBody { inner, stopped: Box::pin(stop.cancelled_owned()) })))
}

fn leader_lost(cause: impl std::fmt::Display) -> Fault {
    let message = format!("this master does not lead, and cannot forward the call to the leader: {cause}");
    Fault::new(ErrorClass::Unavailable, "not-leader", message)
}

/// The leader's response until this master stops. An error resets the stream, which callers take for a lost master.
struct ForwardedBody {
    inner: tonic::body::Body,
    stopped: Pin<Box<WaitForCancellationFutureOwned>>,
}

impl HttpBody for ForwardedBody {
    type Data = Bytes;
    type Error = Fault;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Fault>>> {
        let this = self.get_mut();
        if this.stopped.as_mut().poll(context).is_ready() {
            return Poll::Ready(Some(Err(stopping())));
        }
        Pin::new(&mut this.inner).poll_frame(context).map_err(leader_lost)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }
}
