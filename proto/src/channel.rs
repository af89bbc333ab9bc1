//! The one way to open a connection between our processes. Edge.

use std::fmt;
use std::io::ErrorKind;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpStream, ToSocketAddrs};
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};

use crate::error::{ErrorClass, Fault};

/// The largest message any of our services sends or accepts.
pub const MAX_MESSAGE_BYTES: usize = 256 * 1024 * 1024;

const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Short, because TCP doubles its pause with each lost retransmission: after an outage a new connection works many seconds
/// before the old one would. Callers must therefore outlive their connections.
const KEEP_ALIVE: Duration = Duration::from_secs(2);

/// Opens a channel to `address` (`host:port`), in clear.
///
/// # Errors
/// `unavailable` when nobody answers there within three seconds.
pub async fn connect(address: &str) -> Result<Channel, Fault> {
    Way::default().connect(address).await
}

/// What came of a TCP connection to a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Probe {
    /// A process listens there.
    Accepted,
    /// The host answers, and no process listens there.
    Refused,
    /// The host is gone, or the way to it.
    Unanswered,
}

/// Tells a process that has ended from one that cannot be reached.
pub async fn probe(address: impl ToSocketAddrs) -> Probe {
    match timeout(PROBE_TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => Probe::Accepted,
        Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => Probe::Refused,
        Ok(Err(_)) | Err(_) => Probe::Unanswered,
    }
}

/// How channels are opened: in clear by default, or as a token or certificate wants it. Cheap to clone.
#[derive(Clone, Default)]
pub struct Way {
    dial: Option<Arc<Dial>>,
    is_in_use: Option<Arc<Condition>>,
}

/// Opens the channel of an endpoint.
type Dial = dyn Fn(Endpoint) -> Opening + Send + Sync;

type Condition = dyn Fn() -> bool + Send + Sync;

/// A channel that is being opened.
pub type Opening = Pin<Box<dyn Future<Output = Result<Channel, Fault>> + Send>>;

impl Way {
    /// Opens channels with `dial`.
    pub fn through(dial: impl Fn(Endpoint) -> Opening + Send + Sync + 'static) -> Self {
        Self { dial: Some(Arc::new(dial)), is_in_use: None }
    }

    /// The same way while `is_in_use` says so, and in clear otherwise. It is asked for each channel.
    #[must_use]
    pub fn while_in_use(self, is_in_use: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        Self { is_in_use: Some(Arc::new(is_in_use)), ..self }
    }

    /// Whether all channels are opened in clear.
    pub const fn is_plain(&self) -> bool {
        self.dial.is_none()
    }

    /// Opens a channel to `address` (`host:port`).
    ///
    /// # Errors
    /// `unavailable` when nobody answers there within three seconds; `denied` when it is not the expected cluster.
    pub async fn connect(&self, address: &str) -> Result<Channel, Fault> {
        self.connect_as(address, "lake").await
    }

    /// As [`Self::connect`], with this in the header `user-agent` of each call.
    pub(crate) async fn connect_as(&self, address: &str, user_agent: &str) -> Result<Channel, Fault> {
        let unavailable = |error: &dyn std::error::Error| {
            let cause = error.source().map_or_else(|| error.to_string(), ToString::to_string);
            Fault::new(ErrorClass::Unavailable, "connect", format!("cannot connect to {address}: {cause}"))
        };
        let endpoint = Endpoint::from_shared(format!("http://{address}"))
            .and_then(|endpoint| endpoint.user_agent(user_agent))
            .map_err(|error| unavailable(&error))?
            .connect_timeout(CONNECT_TIMEOUT)
            .tcp_nodelay(true)
            .http2_keep_alive_interval(KEEP_ALIVE)
            .keep_alive_timeout(KEEP_ALIVE)
            .keep_alive_while_idle(true);
        let is_in_use = self.is_in_use.as_ref().is_none_or(|is_in_use| is_in_use());
        let opening = async {
            match self.dial.as_ref().filter(|_| is_in_use) {
                Some(dial) => dial(endpoint).await,
                None => endpoint.connect().await.map_err(|error| unavailable(&error)),
            }
        };
        // The endpoint's own limit does not count the time to find the name.
        timeout(CONNECT_TIMEOUT, opening).await.unwrap_or_else(|late| Err(unavailable(&late)))
    }
}

impl fmt::Debug for Way {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_plain() { "Way(plain)" } else { "Way(protected)" })
    }
}
