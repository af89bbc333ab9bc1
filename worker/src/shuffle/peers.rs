//! Connections to the Flight ports of other workers, and whether a worker that sends nothing can be reached. Edge.
//!
//! A worker that is short of CPU or bandwidth may take seconds to answer, even a ping of HTTP/2. Its kernel still accepts a
//! connection at once. So only a failed TCP probe makes a peer unreachable.

use std::collections::HashMap;
use std::error::Error;
use std::fmt;
use std::time::{Duration, Instant};

use arrow_flight::flight_service_client::FlightServiceClient;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use lake_proto::channel::MAX_MESSAGE_BYTES;
use lake_proto::v1::Holder;
use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::time::sleep;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use super::outages::Outages;
use crate::membership::Membership;

/// What a peer may send before the reader takes it.
pub(crate) const WINDOW_BYTES: u32 = 1 << 20;
const IDLE_LIMIT: Duration = Duration::from_secs(30);
/// A peer is probed each time that it has sent nothing for so long.
const QUIET_PERIOD: Duration = Duration::from_secs(1);
const MAX_QUIET_PERIODS: u32 = 10;
/// Each probe is a new connection, because TCP waits longer and longer before it repeats a packet.
const PROBES: u32 = 4;
const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// Serves one fetch at a time. Fetches that shared a connection would share its window, and one that is not read would
/// block the others.
pub(crate) struct Connection {
    pub(crate) client: FlightServiceClient<Channel>,
    url: String,
}

/// The connections that all tasks of a worker share.
#[derive(Default)]
pub(crate) struct Peers {
    idle: Mutex<HashMap<String, Vec<(Instant, Connection)>>>,
    membership: Membership,
    pub(crate) outages: Outages,
}

impl Peers {
    /// Of a worker that shows its certificate to the others where they want it.
    pub(crate) fn new(membership: Membership) -> Self {
        Self { idle: Mutex::default(), membership, outages: Outages::default() }
    }

    /// It has no time limit: see [`silence`].
    pub(crate) async fn connect(&self, peer: &Holder) -> Result<Connection, Status> {
        let url = self.url(peer);
        if let Some(idle) = self.take_idle(&url) {
            return Ok(idle);
        }
        let mut endpoint = Endpoint::from_shared(url.clone())
            .map_err(|error| unconnected(&error))?
            .tcp_nodelay(true)
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES);
        if url.starts_with("https:") {
            endpoint = self.membership.protected(endpoint)?;
        }
        let channel = Box::pin(endpoint.connect()).await.map_err(|error| unconnected(&error))?;
        Ok(Connection { client: FlightServiceClient::new(channel).max_decoding_message_size(MAX_MESSAGE_BYTES), url })
    }

    /// Keeps a connection whose fetch has succeeded.
    pub(crate) fn release(&self, connection: Connection) {
        self.idle.lock().entry(connection.url.clone()).or_default().push((Instant::now(), connection));
    }

    /// When one connection to a peer is broken, the idle ones probably are, too.
    pub(crate) fn disconnect(&self, peer: &Holder) {
        self.idle.lock().remove(&self.url(peer));
    }

    fn take_idle(&self, url: &str) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|_, connections| {
            connections.retain(|(since, _)| since.elapsed() < IDLE_LIMIT);
            !connections.is_empty()
        });
        idle.get_mut(url)?.pop().map(|(_, connection)| connection)
    }

    /// A connection in clear is of no use any more when the cluster begins to want certificates.
    fn url(&self, peer: &Holder) -> String {
        format!("{}://{}", if self.membership.is_shown() { "https" } else { "http" }, address(peer))
    }
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peers").finish_non_exhaustive()
    }
}

/// Why waiting for a peer is of no use.
pub(crate) enum Silence {
    Unreachable,
    /// Its host accepts connections.
    Stalled,
}

/// Ends when a peer has been waited for long enough; to be dropped when it answers. Periods are counted instead of
/// time, so that a reader that was busy or stopped does not blame the peer.
pub(crate) async fn silence(peer: &Holder) -> Silence {
    for _ in 0..MAX_QUIET_PERIODS {
        sleep(QUIET_PERIOD).await;
        if !is_reachable(peer).await {
            return Silence::Unreachable;
        }
    }
    Silence::Stalled
}

/// `host:port`.
pub(crate) fn address(peer: &Holder) -> String {
    format!("{}:{}", peer.host, peer.flight_port)
}

pub(crate) async fn is_reachable(peer: &Holder) -> bool {
    let mut probes = FuturesUnordered::new();
    for _ in 0..PROBES {
        probes.push(TcpStream::connect(address(peer)));
        tokio::select! {
            biased;
            Some(Ok(_)) = probes.next() => return true,
            () = sleep(PROBE_INTERVAL) => {}
        }
    }
    false
}

fn unconnected(mut error: &(dyn Error + 'static)) -> Status {
    while let Some(cause) = error.source() {
        error = cause;
    }
    Status::unavailable(format!("cannot connect: {error}"))
}
