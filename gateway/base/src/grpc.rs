//! Ports of gRPC: their connections, with TLS where the gateway has a certificate. Edge: sockets.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::stream::poll_fn;
use lake_engine_warehouse::Warehouse;
use lake_metrics::gateway::Tally;
use lake_proto::Fault;
use lake_proto::listener::{Listener, Slot, SlotHandle, first_byte};
use pgwire::tokio::TlsAcceptor;
use pgwire::tokio::tokio_rustls::server::TlsStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::Connected;

use crate::held::Held;
use crate::login::Users;

/// What clients name the protocol when they begin with TLS.
pub const PROTOCOL: &[u8] = b"h2";
/// From the first byte to the end of the TLS handshake.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(10);
/// A client that has gone without a word is noticed after both.
const SILENCE: Duration = Duration::from_secs(30);
const LAST_CHANCE: Duration = Duration::from_secs(20);
/// How long clients may take to read the end of their answers when the gateway stops.
const LAST_WORDS: Duration = Duration::from_secs(2);

/// What the services of these ports work with.
#[derive(Clone)]
pub struct Settings {
    pub warehouse: Held<Arc<Warehouse>>,
    /// The file of users. Without it everybody is who they say.
    pub users: Option<Users>,
    /// With it clients must encrypt what they send.
    pub tls: Option<TlsAcceptor>,
    /// One for each client that may be connected.
    pub places: Arc<Semaphore>,
    /// The longest that a statement may take; zero is no limit.
    pub statement_timeout: Duration,
    pub stopping: CancellationToken,
    pub tally: Arc<Tally>,
}

/// Serves clients until the gateway stops and their answers have ended. Calls find what `visitor` gives for their connection
/// in their extensions.
///
/// # Errors
/// `internal` when the port fails.
pub async fn serve<V: Clone + Send + Sync + Unpin + 'static>(
    listener: Listener,
    tls: Option<TlsAcceptor>,
    stopping: CancellationToken,
    routes: Routes,
    visitor: impl Fn(SlotHandle) -> V,
) -> Result<(), Fault> {
    let (accepted, mut connections) = mpsc::channel(1);
    let serving = Server::builder()
        .http2_keepalive_interval(Some(SILENCE))
        .http2_keepalive_timeout(Some(LAST_CHANCE))
        .add_routes(routes)
        .serve_with_incoming_shutdown(
            poll_fn(move |context| connections.poll_recv(context)),
            stopping.clone().cancelled_owned(),
        );
    let serving = async {
        let late = async {
            stopping.cancelled().await;
            sleep(LAST_WORDS).await;
        };
        tokio::select! {
            ended = serving => ended,
            () = late => Ok(()),
        }
    };
    // The first one ends when the other takes no more connections.
    let ((), served) = tokio::join!(accept(listener, tls, visitor, accepted), Box::pin(serving));
    served.map_err(|error| Fault::internal(format!("the port has failed: {error}")))
}

type Accepted<V> = mpsc::Sender<io::Result<Socket<V>>>;

async fn accept<V: Send + 'static>(
    mut listener: Listener,
    tls: Option<TlsAcceptor>,
    visitor: impl Fn(SlotHandle) -> V,
    accepted: Accepted<V>,
) {
    let mut handshakes = JoinSet::new();
    loop {
        let next = tokio::select! {
            () = accepted.closed() => return,
            Some(_) = handshakes.join_next() => continue,
            next = listener.accept() => next,
        };
        match next {
            Ok((stream, _, slot)) => {
                handshakes.spawn(shake_hands(stream, tls.clone(), visitor(slot.handle()), slot, accepted.clone()));
            }
            Err(error) => tracing::warn!("a client could not connect: {error}"),
        }
    }
}

/// In a task of its own, so that a silent client stops no other.
async fn shake_hands<V>(stream: TcpStream, tls: Option<TlsAcceptor>, visitor: V, slot: Slot, accepted: Accepted<V>) {
    if let Err(error) = first_byte(&stream).await {
        return tracing::debug!("a connection was not accepted: {error}");
    }
    let stream = match tls {
        None => Either::Left(stream),
        Some(tls) => match timeout(HANDSHAKE_LIMIT, tls.accept(stream)).await {
            Ok(Ok(stream)) => Either::Right(Box::new(stream)),
            Ok(Err(error)) => return tracing::debug!("a client did not begin with TLS: {error}"),
            Err(_) => return tracing::debug!("a client did not end its TLS handshake"),
        },
    };
    // When the server has ended, so has its client.
    let _ = accepted.send(Ok(Socket { stream, visitor, _slot: slot })).await;
}

struct Socket<V> {
    stream: Either<TcpStream, Box<TlsStream<TcpStream>>>,
    visitor: V,
    _slot: Slot,
}

impl<V: Clone + Send + Sync + 'static> Connected for Socket<V> {
    type ConnectInfo = V;

    fn connect_info(&self) -> V {
        self.visitor.clone()
    }
}

impl<V: Unpin> AsyncRead for Socket<V> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<V: Unpin> AsyncWrite for Socket<V> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
