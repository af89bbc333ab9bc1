//! A port that speaks TLS, and notices who does not. Edge.
//!
//! The first byte distinguishes TLS from everything else. A connection without TLS is passed on as such, so that the service
//! refuses or counts each of its calls with an answer that its client understands. Each handshake has a task and a time
//! limit of its own, or one silent client would stop the port.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::Duration;

use lake_proto::Fault;
use lake_proto::host::now_ms;
use lake_proto::listener::{Listener, Slot, SlotHandle, first_byte};
use rustls::ServerConfig;
use rustls::version::TLS13;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tonic::transport::server::Connected;

use crate::credentials::Credentials;
use crate::identity::Name;
use crate::token::Token;
use crate::trust::{Clients, Trust, name_of};
use crate::{ALPN, ALPN_WITH_TOKEN, provider};

/// From the first byte to the end of the handshake, and before it for a client that sends nothing.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(10);
/// A server that has just started may not have its certificate yet. Shorter than clients wait for a connection.
const CERTIFICATE_LIMIT: Duration = Duration::from_secs(2);
/// What a TLS connection begins with: the type of a handshake record.
const HANDSHAKE: u8 = 0x16;

/// How a port accepts connections.
#[derive(Clone)]
pub struct Acceptor {
    /// `None`: the port speaks no TLS at all.
    tls: Option<(TlsAcceptor, Credentials)>,
    limit: Duration,
}

/// Who is at the other end of a connection; handlers find it in the extensions of a request.
#[derive(Debug, Clone)]
pub struct Peer {
    /// Our end.
    pub local: Option<SocketAddr>,
    /// Their end.
    pub remote: Option<SocketAddr>,
    /// How it is protected.
    pub link: Link,
    /// Whether the connection has ended.
    pub hangup: Hangup,
    /// Its place on the port, which is safe once a call was admitted.
    pub slot: SlotHandle,
}

/// The end of a connection by its client or by an error. It is recorded before the server learns of it, so a handler whose
/// stream is dropped can tell a lost connection from a cancelled call.
#[derive(Debug, Clone, Default)]
pub struct Hangup(Arc<OnceLock<u64>>);

impl Hangup {
    /// When it happened; `None` until then.
    pub fn at_ms(&self) -> Option<u64> {
        self.0.get().copied()
    }

    /// It happens now. The first call counts.
    pub fn record(&self) {
        self.0.get_or_init(now_ms);
    }

    fn record_if_failed<T>(&self, polled: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        if matches!(polled, Poll::Ready(Err(_))) {
            self.record();
        }
        polled
    }
}

/// How a connection is protected, and what its client has shown.
#[derive(Debug, Clone)]
pub enum Link {
    /// Not at all.
    Plain,
    /// By TLS; the client has shown nothing.
    Encrypted,
    /// By TLS, with the name in the client's certificate.
    Certified(Name),
    /// By TLS, with the client's token. Whether it counts is for the masters to say, at each call.
    Holder(Arc<Token>),
}

/// An accepted connection.
pub struct Connection {
    stream: Stream,
    peer: Peer,
    _slot: Slot,
}

/// With TLS or without it.
type Stream = Pin<Box<dyn Io>>;

trait Io: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> Io for T {}

impl Acceptor {
    /// Accepts TLS with the certificate that `credentials` have at that moment, and everything else as plain.
    ///
    /// # Errors
    /// `internal` when the cryptography of the build has no TLS 1.3.
    pub fn new(credentials: &Credentials, trust: &Trust) -> Result<Self, Fault> {
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| Fault::internal(format!("TLS cannot be set up: {error}")))?
            .with_client_cert_verifier(Arc::new(Clients::new(trust.clone())))
            .with_cert_resolver(Arc::new(credentials.clone()));
        config.alpn_protocols = vec![ALPN.to_vec(), ALPN_WITH_TOKEN.to_vec()];
        // A resumed session would keep an identity whose certificate has expired.
        config.send_tls13_tickets = 0;
        let tls = (TlsAcceptor::from(Arc::new(config)), credentials.clone());
        Ok(Self { tls: Some(tls), limit: HANDSHAKE_LIMIT })
    }

    /// Accepts everything as plain.
    pub const fn plain() -> Self {
        Self { tls: None, limit: HANDSHAKE_LIMIT }
    }

    /// The connection behind this stream, once it is known how it is protected.
    ///
    /// # Errors
    /// When the handshake fails, or takes too long.
    async fn accept(&self, stream: TcpStream, slot: Slot) -> io::Result<Connection> {
        let (local, remote) = (stream.local_addr().ok(), stream.peer_addr().ok());
        let (stream, link): (Stream, Link) = match &self.tls {
            Some((tls, credentials)) => match timeout(self.limit, protect(tls, credentials, stream)).await {
                Ok(protected) => protected?,
                Err(_) => return Err(io::Error::new(io::ErrorKind::TimedOut, "the client did not end its handshake")),
            },
            None => {
                first_byte(&stream).await?;
                (Box::pin(stream), Link::Plain)
            }
        };
        if matches!(link, Link::Certified(_)) {
            slot.handle().set_logged_in();
        }
        let peer = Peer { local, remote, link, hangup: Hangup::default(), slot: slot.handle() };
        Ok(Connection { stream, peer, _slot: slot })
    }

    /// Accepts connections until the receiver of `accepted` is gone. Failed handshakes are log lines.
    pub async fn serve(self, listener: TcpListener, accepted: mpsc::Sender<io::Result<Connection>>) {
        let (mut listener, mut handshakes) = (Listener::new(listener), JoinSet::new());
        loop {
            let arrived = tokio::select! {
                biased;
                () = accepted.closed() => return,
                Some(_) = handshakes.join_next() => continue,
                arrived = listener.accept() => arrived,
            };
            match arrived {
                Ok((stream, remote, slot)) => {
                    let (acceptor, accepted) = (self.clone(), accepted.clone());
                    handshakes.spawn(async move {
                        match acceptor.accept(stream, slot).await {
                            // When the server has ended, so has its client.
                            Ok(connection) => drop(accepted.send(Ok(connection)).await),
                            Err(error) => tracing::debug!(%remote, "a connection was not accepted: {error}"),
                        }
                    });
                }
                Err(error) => tracing::warn!("a connection could not be accepted: {error}"),
            }
        }
    }
}

async fn protect(tls: &TlsAcceptor, credentials: &Credentials, stream: TcpStream) -> io::Result<(Stream, Link)> {
    let mut first = [0];
    if stream.peek(&mut first).await? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    if first != [HANDSHAKE] {
        return Ok((Box::pin(stream), Link::Plain));
    }
    credentials.wait(CERTIFICATE_LIMIT).await;
    let mut stream = tls.accept(stream).await?;
    let session = stream.get_ref().1;
    let name = session.peer_certificates().and_then(<[_]>::first).and_then(name_of);
    let has_token = session.alpn_protocol() == Some(ALPN_WITH_TOKEN);
    let link = match name {
        Some(name) => Link::Certified(name),
        None if has_token => Link::Holder(Arc::new(read_token(&mut stream).await?)),
        None => Link::Encrypted,
    };
    Ok((Box::pin(stream), link))
}

/// What [`crate::dial`] sends first: the length of the token, and the token.
async fn read_token(stream: &mut TlsStream<TcpStream>) -> io::Result<Token> {
    let mut token = vec![0; usize::from(stream.read_u16().await?)];
    stream.read_exact(&mut token).await?;
    let token = std::str::from_utf8(&token).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    token.parse().map_err(|fault: Fault| io::Error::new(io::ErrorKind::InvalidData, fault))
}

impl Connected for Connection {
    type ConnectInfo = Peer;

    fn connect_info(&self) -> Peer {
        self.peer.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { stream, peer, .. } = self.get_mut();
        let room = buffer.remaining();
        let polled = stream.as_mut().poll_read(context, buffer);
        // Both an error and the end of the stream leave the buffer as it was.
        if polled.is_ready() && room > 0 && buffer.remaining() == room {
            peer.hangup.record();
        }
        polled
    }
}

impl AsyncWrite for Connection {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Self { stream, peer, .. } = self.get_mut();
        peer.hangup.record_if_failed(stream.as_mut().poll_write(context, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let Self { stream, peer, .. } = self.get_mut();
        peer.hangup.record_if_failed(stream.as_mut().poll_write_vectored(context, parts))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { stream, peer, .. } = self.get_mut();
        peer.hangup.record_if_failed(stream.as_mut().poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.get_mut().stream.as_mut().poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests;
