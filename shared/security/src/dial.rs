//! Connections to processes of a cluster, by TLS. Edge.

use std::error::Error;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use hyper_util::rt::TokioIo;
use lake_proto::channel::Way;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::version::TLS13;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{ClientTlsConfig, Endpoint, Uri};
use tower::Service;

use crate::credentials::Credentials;
use crate::identity::Kind;
use crate::token::Token;
use crate::trust::{Servers, Trust, fault_in};
use crate::{ALPN, ALPN_WITH_TOKEN, provider};

/// What is sent in clear as the server's name. The real one is that of the cluster, which a joining process does not know.
const SENT_NAME: &str = "lake.internal";

/// Opens connections to servers of one kind, for `Endpoint::connect_with_connector`. Cheap to clone.
#[derive(Clone)]
pub struct Dialer {
    tls: TlsConnector,
    /// What is sent before everything else.
    greeting: Option<Arc<Token>>,
}

impl Dialer {
    /// Shows the certificate that `credentials` have when a connection is opened.
    ///
    /// # Errors
    /// `internal` when the cryptography of the build has no TLS 1.3.
    pub fn new(credentials: &Credentials, trust: &Trust, to: Kind) -> Result<Self, Fault> {
        Self::speaking(ALPN, credentials, trust, to)
    }

    /// Sends this token to the masters of its cluster, and to nobody else.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn with_token(token: Token) -> Result<Self, Fault> {
        let dialer = Self::speaking(ALPN_WITH_TOKEN, &Credentials::none(), &Trust::pinned(token.pin()), Kind::Master)?;
        Ok(Self { greeting: Some(Arc::new(token)), ..dialer })
    }

    fn speaking(alpn: &[u8], credentials: &Credentials, trust: &Trust, to: Kind) -> Result<Self, Fault> {
        let mut config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| Fault::internal(format!("TLS cannot be set up: {error}")))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Servers::new(trust.clone(), to)))
            .with_client_cert_resolver(Arc::new(credentials.clone()));
        config.alpn_protocols = vec![alpn.to_vec()];
        // A resumed session would go on with the certificates of the first one.
        config.resumption = Resumption::disabled();
        Ok(Self { tls: TlsConnector::from(Arc::new(config)), greeting: None })
    }

    /// Opens a connection to `host`, which may be an address in brackets.
    ///
    /// # Errors
    /// `unavailable` when nobody answers there, or not by TLS; `denied` when the other side is not the expected one.
    pub async fn open(&self, host: &str, port: u16) -> Result<TlsStream<TcpStream>, Fault> {
        let host = host.trim_start_matches('[').trim_end_matches(']');
        let cannot = |error: io::Error| unavailable(format!("cannot connect to {host}:{port}: {error}"));
        let stream = TcpStream::connect((host, port)).await.map_err(cannot)?;
        if let Err(error) = stream.set_nodelay(true) {
            tracing::trace!("nodelay: {error}");
        }
        let name = ServerName::try_from(SENT_NAME).map_err(|error| Fault::internal(format!("{SENT_NAME}: {error}")))?;
        let mut stream = self.tls.connect(name, stream).await.map_err(|error| failed(&error))?;
        if let Some(token) = &self.greeting {
            let token = token.reveal();
            let length = u16::try_from(token.len()).map_err(|_| Fault::internal("the token is too long"))?;
            let greeting = [length.to_be_bytes().as_slice(), token.as_bytes()].concat();
            stream.write_all(&greeting).await.map_err(|error| failed(&error))?;
        }
        Ok(stream)
    }

    /// For channels to the servers of this kind.
    pub fn way(self) -> Way {
        Way::through(move |endpoint| {
            let dialer = self.clone();
            Box::pin(async move { endpoint.connect_with_connector(dialer).await.map_err(|error| fault_of(&error)) })
        })
    }

    /// The same in a cluster that takes calls in clear, whose processes get their certificates one after the other: a channel to
    /// a server without TLS is in clear.
    pub fn way_or_clear(self) -> Way {
        Way::through(move |endpoint| {
            let dialer = self.clone();
            Box::pin(async move {
                let refusal = match endpoint.connect_with_connector(dialer).await {
                    Ok(channel) => return Ok(channel),
                    Err(error) => fault_of(&error),
                };
                if refusal.kind() != ErrorCode::Tls {
                    return Err(refusal);
                }
                endpoint.connect().await.map_err(|error| fault_of(&error))
            })
        })
    }
}

/// TLS for a connection that a library opens itself. tonic copies the certificate, so the endpoint is for one connection, and
/// its URI begins with `https`.
///
/// # Errors
/// `unavailable` for a process that has no certificate yet.
pub fn protected(endpoint: Endpoint, credentials: &Credentials, trust: &Trust, to: Kind) -> Result<Endpoint, Fault> {
    let identity = credentials.identity();
    let identity = identity.ok_or_else(|| unavailable("this process has no certificate yet".to_owned()))?;
    let tls = ClientTlsConfig::new().domain_name(SENT_NAME).identity(identity);
    let servers = Arc::new(Servers::new(trust.clone(), to));
    let endpoint = endpoint.tls_config_with_verifier(tls, servers);
    endpoint.map_err(|error| Fault::internal(format!("TLS cannot be set up: {error}")))
}

/// The fault of a [`Dialer`] behind what tonic makes of it.
fn fault_of(error: &(dyn Error + 'static)) -> Fault {
    let mut cause = Some(error);
    while let Some(found) = cause {
        if let Some(fault) = found.downcast_ref::<Fault>() {
            return fault.clone();
        }
        cause = found.source();
    }
    unavailable(error.to_string())
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<TlsStream<TcpStream>>;
    type Error = Fault;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Fault>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Fault>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let dialer = self.clone();
        Box::pin(async move {
            let (Some(host), Some(port)) = (uri.host(), uri.port_u16()) else {
                return Err(Fault::internal(format!("{uri} has no host or no port")));
            };
            dialer.open(host, port).await.map(TokioIo::new)
        })
    }
}

/// The fault of our own check when that refused the server, and otherwise what a port without TLS does to a handshake.
fn failed(error: &io::Error) -> Fault {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    match cause {
        Some(cause) => fault_in(cause).unwrap_or_else(|| {
            let message = format!(
                "the server does not speak TLS as a lake cluster does ({cause}); check the address; if the cluster \
                 has no tokens, remove yours from --token-file, LAKE_TOKEN or ~/.config/lake/token"
            );
            Fault::new(ErrorClass::Denied, ErrorCode::Tls, message)
        }),
        None => unavailable(format!("the connection broke in the TLS handshake: {error}")),
    }
}

fn unavailable(message: String) -> Fault {
    Fault::new(ErrorClass::Unavailable, "connect", message)
}
