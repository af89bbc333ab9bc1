//! One connection to a broker, with one request at a time. Edge.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{BufMut as _, Bytes};
use futures::future::{BoxFuture, select_ok};
use kafka_protocol::messages::{ApiVersionsRequest, RequestHeader, ResponseHeader};
use kafka_protocol::protocol::{Decodable, Encodable as _, HeaderVersion, Request, StrBytes};
use lake_engine_base::{EngineError, Result};
use lake_engine_stores::tls::{self, Trust};
use lake_engine_stores::{BrokerTls, Brokers};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};

use super::errors::{broken, invalid, unavailable};
use super::sasl::Authenticator;

/// With the handshake and the login.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const ATTEMPT_DELAY: Duration = Duration::from_millis(50);
/// How long a broker may be silent within a request.
const READ_TIMEOUT: Duration = Duration::from_secs(25);
/// Brokers and load balancers close idle connections after some minutes.
const MAX_IDLE_TIME: Duration = Duration::from_secs(120);
const MAX_RESPONSE_BYTES: usize = 256 << 20;
const TLS_ALERT: [u8; 2] = [21, 3];

trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

/// Opens the connections of one client.
pub(super) struct Connector {
    tls: Option<TlsConnector>,
    authenticator: Option<Authenticator>,
}

/// After a failed or cancelled request it must be dropped.
pub(super) struct Connection {
    pub(super) address: String,
    socket: Box<dyn Socket>,
    /// What the broker speaks, by the keys of requests.
    versions: BTreeMap<i16, RangeInclusive<i16>>,
    correlation_id: i32,
    last_used: Instant,
    /// A new connection replaces it before the broker ends its login (KIP-368).
    expires: Option<Instant>,
}

impl Connector {
    pub(super) fn new(brokers: &Brokers) -> Result<Self> {
        let tls = brokers.tls.as_ref().map(tls_connector).transpose()?;
        Ok(Self { tls, authenticator: brokers.login.clone().map(Authenticator::new) })
    }

    /// The type of the future is erased, because the compiler would follow it to its recursion limit in every scan.
    pub(super) fn connect<'a>(&'a self, address: &'a str) -> BoxFuture<'a, Result<Connection>> {
        let silent = move |_| unavailable(format!("{address} is silent; check the address, and firewalls on the way"));
        Box::pin(async move { timeout(CONNECT_TIMEOUT, self.handshake(address)).await.map_err(silent)? })
    }

    async fn handshake(&self, address: &str) -> Result<Connection> {
        let (socket, began) = (self.socket(address).await.map_err(|error| broken(address, &error))?, Instant::now());
        let versions = BTreeMap::from([(ApiVersionsRequest::KEY, 0..=0)]);
        let mut connection = Connection {
            address: address.to_owned(),
            socket,
            versions,
            correlation_id: 0,
            last_used: began,
            expires: None,
        };
        let known = connection.send(&ApiVersionsRequest::default(), 0..=0).await?.api_keys;
        connection.versions = known.iter().map(|api| (api.api_key, api.min_version..=api.max_version)).collect();
        if let Some(authenticator) = &self.authenticator {
            let lifetime = authenticator.log_in(&mut connection).await?;
            connection.expires = lifetime.and_then(|lifetime| began.checked_add(lifetime / 4 * 3));
        }
        Ok(connection)
    }

    async fn socket(&self, address: &str) -> io::Result<Box<dyn Socket>> {
        let socket = connect_to_first(address).await?;
        socket.set_nodelay(true)?;
        let Some(tls) = &self.tls else { return Ok(Box::new(socket)) };
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
        let host = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        Ok(Box::new(tls.connect(host, socket).await?))
    }
}

impl Connection {
    pub(super) fn is_usable(&self) -> bool {
        self.last_used.elapsed() < MAX_IDLE_TIME && self.expires.is_none_or(|expires| Instant::now() < expires)
    }

    /// Sends the request in the highest of these versions that the broker speaks.
    pub(super) async fn send<R: Request>(&mut self, request: &R, versions: RangeInclusive<i16>) -> Result<R::Response> {
        let spoken = self.versions.get(&R::KEY);
        let version = versions.rev().find(|version| spoken.is_some_and(|spoken| spoken.contains(version)));
        let version = version.ok_or_else(|| {
            invalid(format!(
                "{} has no version of request {} that Lake speaks; use Kafka 3.5 or later",
                self.address,
                R::KEY
            ))
        })?;
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let frame = encode(request, version, self.correlation_id)?;
        let mut response = self.exchange(&frame).await?;
        self.last_used = Instant::now();
        let header = ResponseHeader::decode(&mut response, <R::Response as HeaderVersion>::header_version(version));
        if !header.is_ok_and(|header| header.correlation_id == self.correlation_id) {
            return Err(self.no_broker());
        }
        <R::Response as Decodable>::decode(&mut response, version).map_err(|_| self.no_broker())
    }

    async fn exchange(&mut self, frame: &[u8]) -> Result<Bytes> {
        let mut head = [0; 4];
        let asked = async {
            for part in frame.chunks(1 << 16) {
                timeout(READ_TIMEOUT, self.socket.write_all(part)).await??;
            }
            timeout(READ_TIMEOUT, self.socket.flush()).await??;
            timeout(READ_TIMEOUT, self.socket.read_exact(&mut head)).await?
        };
        asked.await.map_err(|error| broken(&self.address, &error))?;
        if head.starts_with(&TLS_ALERT) {
            return Err(invalid(format!("{} wants TLS; set ca, or kafka.security.protocol", self.address)));
        }
        let length = usize::try_from(u32::from_be_bytes(head)).ok().filter(|length| *length <= MAX_RESPONSE_BYTES);
        let length = length.ok_or_else(|| self.no_broker())?;
        self.read(length).await.map_err(|error| broken(&self.address, &error))
    }

    async fn read(&mut self, length: usize) -> io::Result<Bytes> {
        let mut body = Vec::with_capacity(length).limit(length);
        while body.has_remaining_mut() {
            if timeout(READ_TIMEOUT, self.socket.read_buf(&mut body)).await?? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(body.into_inner().into())
    }

    fn no_broker(&self) -> EngineError {
        invalid(format!("{} does not answer as a broker of Kafka does; check the port", self.address))
    }
}

/// A name may stand for several hosts, of which some are silent. So each begins a little later than the one before it.
async fn connect_to_first(address: &str) -> io::Result<TcpStream> {
    let mut attempts = Vec::new();
    for (position, host) in (0..).zip(lookup_host(address).await?) {
        attempts.push(Box::pin(async move {
            if position > 0 {
                sleep(ATTEMPT_DELAY * position).await;
            }
            TcpStream::connect(host).await
        }));
    }
    if attempts.is_empty() {
        return Err(io::Error::other("the name has no address"));
    }
    Ok(select_ok(attempts).await?.0)
}

/// The request behind its length and header.
fn encode<R: Request>(request: &R, version: i16, correlation_id: i32) -> Result<Vec<u8>> {
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_correlation_id(correlation_id)
        .with_client_id(Some(StrBytes::from_static_str("lake")));
    let mut frame = vec![0; 4];
    let encoded =
        header.encode(&mut frame, R::header_version(version)).and_then(|()| request.encode(&mut frame, version));
    encoded.map_err(|error| invalid(format!("request {} cannot be sent: {error}", R::KEY)))?;
    let length = u32::try_from(frame.len() - 4).unwrap_or(u32::MAX);
    frame.splice(..4, length.to_be_bytes());
    Ok(frame)
}

fn tls_connector(settings: &BrokerTls) -> Result<TlsConnector> {
    let given = match &settings.authorities {
        Some(pem) => certificates(pem, "ca")?,
        None => tls::system_certificates(),
    };
    let mut trust = Trust::new(given, !settings.accepts_any_host);
    // A host may have no certificates at all.
    if let (Trust::Given { authorities, .. }, None) = (&mut trust, &settings.authorities) {
        authorities.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    }
    let identity = match &settings.identity {
        Some((chain, key)) => {
            let key = PrivateKeyDer::from_pem_slice(key.as_bytes());
            let key = key.map_err(|_| invalid("key holds no private key as PEM without a passphrase".to_owned()))?;
            Some((certificates(chain, "certificate")?, key))
        }
        None => None,
    };
    let config =
        tls::client_config(trust, identity).map_err(|problem| invalid(format!("the client's key {problem}")))?;
    Ok(TlsConnector::from(Arc::new(config)))
}

fn certificates(pem: &str, name: &str) -> Result<Vec<CertificateDer<'static>>> {
    let found = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>().ok();
    found.filter(|found| !found.is_empty()).ok_or_else(|| invalid(format!("{name} holds no certificates as PEM")))
}
