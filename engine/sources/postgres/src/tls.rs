//! TLS to a database as libpq does it, on rustls. Edge: it reads the files that the URL names.

use std::error::Error;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::{fmt, io};

use lake_engine_base::{EngineError, Result};
use lake_engine_stores::tls::{ClientIdentity, Trust, channel_binding, client_config, system_certificates};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream as Encrypted;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{self, ClientConfig};

use super::options::{Mode, Tls, Trusted};

/// Code of everything about TLS that a repeat does not cure.
pub(super) const CODE: &str = "source-tls";

/// The protocol that is spoken inside. Servers want it named where TLS begins without a question (`sslnegotiation=direct`).
const PROTOCOL: &[u8] = b"postgresql";

/// Makes encrypted connections to one database.
#[derive(Clone)]
pub(super) struct Connector {
    config: Arc<ClientConfig>,
    has_begun: Arc<AtomicBool>,
}

impl Connector {
    /// Reads the files that the options name.
    ///
    /// # Errors
    /// `invalid-job` (code `source-tls`) for a file that cannot be read or holds something else.
    pub(super) fn new(tls: &Tls) -> Result<Self> {
        let config = client_config(trust(tls)?, identity(tls)?);
        let mut config = config.map_err(|problem| invalid(&format!("sslkey {problem}; check sslcert and sslkey")))?;
        config.alpn_protocols = vec![PROTOCOL.to_vec()];
        Ok(Self { config: Arc::new(config), has_begun: Arc::default() })
    }

    /// The same for another attempt.
    pub(super) fn fresh(&self) -> Self {
        Self { config: Arc::clone(&self.config), has_begun: Arc::default() }
    }

    /// Whether the server has agreed to speak TLS in this attempt.
    pub(super) fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::Relaxed)
    }
}

fn identity(tls: &Tls) -> Result<Option<ClientIdentity>> {
    let Some((certificate, key)) = &tls.own else { return Ok(None) };
    let chain = certificates(certificate, "sslcert")?;
    let key = PrivateKeyDer::from_pem_file(key).map_err(|error| {
        invalid(&format!("sslkey {} gives no private key without a passphrase: {error}", key.display()))
    })?;
    Ok(Some((chain, key)))
}

fn trust(tls: &Tls) -> Result<Trust> {
    if tls.mode < Mode::VerifyCa {
        return Ok(Trust::Anyone);
    }
    let given = match &tls.trusted {
        Some(Trusted::File(path)) => certificates(path, "sslrootcert")?,
        Some(Trusted::System) | None => system_certificates(),
    };
    if given.is_empty() {
        return Err(invalid("there is no certificate to check the server's against: name a file with sslrootcert"));
    }
    Ok(Trust::new(given, tls.mode == Mode::VerifyFull))
}

fn certificates(path: &Path, option: &str) -> Result<Vec<CertificateDer<'static>>> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_file_iter(path).and_then(Iterator::collect);
    match found {
        Ok(found) if found.is_empty() => Err(invalid(&format!("{option} {} holds no certificate", path.display()))),
        Ok(found) => Ok(found),
        Err(error) => Err(invalid(&format!("{option} {} cannot be read here: {error}", path.display()))),
    }
}

fn invalid(what: &str) -> EngineError {
    EngineError::invalid(CODE, what)
}

impl<S> MakeTlsConnect<S> for Connector
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    type Stream = Stream<S>;
    type TlsConnect = Handshake;
    type Error = Refused;

    fn make_tls_connect(&mut self, host: &str) -> Result<Handshake, Refused> {
        // It is asked for plain connections too, whose host may be a folder.
        let host = ServerName::try_from(host.to_owned())
            .map_err(|_| Refused { what: format!("'{host}' is no name that a certificate can have"), is_final: true });
        Ok(Handshake { connector: self.clone(), host })
    }
}

/// One handshake to come.
pub(super) struct Handshake {
    connector: Connector,
    host: Result<ServerName<'static>, Refused>,
}

impl<S> TlsConnect<S> for Handshake
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    type Stream = Stream<S>;
    type Error = Refused;
    type Future = Pin<Box<dyn Future<Output = Result<Stream<S>, Refused>> + Send>>;

    fn connect(self, stream: S) -> Self::Future {
        self.connector.has_begun.store(true, Ordering::Relaxed);
        Box::pin(async move {
            let handshake = TlsConnector::from(self.connector.config).connect(self.host?, stream);
            handshake.await.map(Stream).map_err(|error| explain(&error))
        })
    }
}

/// A handshake that failed.
#[derive(Debug)]
pub(super) struct Refused {
    what: String,
    /// A repeat fails again, because the two sides do not agree. Otherwise the connection broke.
    pub(super) is_final: bool,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl Error for Refused {}

/// The failed handshake that an error of connecting is about.
pub(super) fn refused(error: &tokio_postgres::Error) -> Option<&Refused> {
    error.source().and_then(|cause| cause.downcast_ref())
}

/// What rustls says, with what to do about it.
fn explain(error: &io::Error) -> Refused {
    use rustls::CertificateError as Bad;
    let found = error.get_ref().and_then(|error| error.downcast_ref::<rustls::Error>());
    let advice = match found {
        Some(rustls::Error::InvalidCertificate(bad)) => match bad {
            Bad::UnknownIssuer => "; sslrootcert must name the authority that signed the server's certificate",
            Bad::NotValidForName | Bad::NotValidForNameContext { .. } => {
                "; use a host that the certificate is for, or sslmode=verify-ca"
            }
            Bad::Expired | Bad::ExpiredContext { .. } => "; the server needs a new one",
            _ => "",
        },
        Some(rustls::Error::AlertReceived(_)) => "; it may want a certificate of ours: sslcert and sslkey",
        _ => "",
    };
    Refused { what: format!("{error}{advice}"), is_final: found.is_some() }
}

/// An encrypted connection.
pub(super) struct Stream<S>(Encrypted<S>);

impl<S: AsyncRead + AsyncWrite + Unpin> TlsStream for Stream<S> {
    fn channel_binding(&self) -> ChannelBinding {
        let (_, session) = self.0.get_ref();
        let hash = session.peer_certificates().and_then(|chain| channel_binding(chain.first()?));
        hash.map_or_else(ChannelBinding::none, ChannelBinding::tls_server_end_point)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, data)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
