//! The loop that accepts connections. Edge.
//!
//! HTTP/1.1 only: browsers, curl and Prometheus speak it with and without TLS, and what a stranger can do to a server is less
//! of it than of HTTP/2.

use std::net::SocketAddr;
use std::pin::pin;

use axum::Router;
use axum::response::Response;
use http::header::CONNECTION;
use http::{HeaderValue, Request, StatusCode, Uri};
use hyper::body::{Body as _, Incoming};
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use lake_proto::host::is_same_host;
use lake_proto::listener::{Listener, Slot};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::headers::forbid;
use crate::stall::Impatient;
use crate::tls::{Certificate, Opened};
use crate::{Limits, Remote, refusal_in_text};

/// What all connections of a port have in common.
#[derive(Clone)]
struct Port {
    router: Router,
    limits: Limits,
    /// `None`: it speaks no TLS.
    certificate: Option<Certificate>,
    stop: CancellationToken,
}

/// Serves until `stop`, then lets open requests end. Dropping it cuts them. With a certificate, the port speaks TLS, and answers
/// everything else with 400, but for clients that [`Certificate::for_others`] leaves out.
pub async fn serve(
    listener: TcpListener,
    router: Router,
    limits: Limits,
    certificate: Option<Certificate>,
    stop: CancellationToken,
) {
    let mut listener = Listener::new(listener).with_limit(limits.connections, limits.grace);
    let port = Port { router, limits, certificate, stop };
    let mut open = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            biased;
            () = port.stop.cancelled() => break,
            Some(_) = open.join_next() => continue,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, remote, slot)) => {
                open.spawn(connection(stream, remote, slot, port.clone()));
            }
            Err(error) => tracing::warn!("a connection could not be accepted: {error}"),
        }
    }
    while open.join_next().await.is_some() {}
}

async fn connection(stream: TcpStream, remote: SocketAddr, slot: Slot, port: Port) {
    let local = stream.local_addr().ok().map(|local| local.ip());
    let is_here = is_same_host(remote.ip(), local);
    let remote = Remote { address: remote.ip().to_canonical(), is_here, is_encrypted: false };
    let Some(certificate) = port.certificate.clone() else { return converse(stream, slot, remote, port).await };
    let opening = timeout(port.limits.head, certificate.accept(stream));
    let opened = port.stop.run_until_cancelled(opening).await;
    match opened {
        Some(Ok(Ok(Opened::Encrypted(stream)))) => {
            converse(stream, slot, Remote { is_encrypted: true, ..remote }, port).await;
        }
        Some(Ok(Ok(Opened::Plain(stream)))) if is_here && certificate.is_for_others => {
            converse(stream, slot, remote, port).await;
        }
        Some(Ok(Ok(Opened::Plain(stream)))) => {
            let router = Router::new().fallback(refuse_plain);
            converse(stream, slot, remote, Port { router, ..port }).await;
        }
        Some(Ok(Err(error))) => tracing::debug!("a connection was not accepted: {error}"),
        Some(Err(_)) => tracing::debug!("a client did not end its handshake"),
        None => {}
    }
}

/// The answer to every request that comes without TLS to a port that speaks it.
async fn refuse_plain(uri: Uri) -> Response {
    let message = "this port speaks TLS: write https:// in place of http://";
    let fault = Fault::new(ErrorClass::Denied, ErrorCode::PlainCall, message);
    let mut response = refusal_in_text(&uri, StatusCode::BAD_REQUEST, &fault);
    forbid(response.headers_mut());
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    response
}

/// Answers the requests of one connection.
async fn converse<S: AsyncRead + AsyncWrite + Unpin>(stream: S, slot: Slot, remote: Remote, port: Port) {
    let Port { router, limits, stop, .. } = port;
    let stream = TokioIo::new(Impatient::new(stream, limits.stall));
    let router = TowerToHyperService::new(router);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(remote);
        let slot = slot.handle();
        request.extensions_mut().insert(slot.clone());
        // With a body it is busy once the guard has read that.
        if request.body().is_end_stream() {
            slot.set_busy();
        } else {
            slot.set_pending();
        }
        let answering = router.call(request);
        async move {
            let answer = answering.await;
            // An answer of unknown length is still being made. Any other waits only for its reader.
            if answer.as_ref().is_ok_and(|response| response.body().size_hint().exact().is_some()) {
                slot.set_pending();
            }
            answer
        }
    });
    let served = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(limits.head)
        .serve_connection(stream, service);
    let mut served = pin!(served);
    let ended = tokio::select! {
        ended = served.as_mut() => ended,
        () = stop.cancelled() => {
            served.as_mut().graceful_shutdown();
            served.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!("a connection ended early: {error}");
    }
}

#[cfg(test)]
mod tests;
