//! A port on which silent or slow connections cannot keep others out. Edge: sockets and a clock.
//!
//! A connection is *pending* until its client has logged in. A full port closes the one that has been pending the longest.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Shutdown, SocketAddr};
use std::os::fd::AsFd as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout};

/// A younger connection is never closed, so that a burst of real clients waits instead of failing.
pub const GRACE: Duration = Duration::from_secs(1);
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_PENDING: usize = 1_024;
const MIN_PENDING: usize = 32;
/// A pending connection takes up to three descriptors, a daemon has up to four ports, and queries need most of them.
const DESCRIPTORS_PER_PENDING: u64 = 32;
const FULL_PAUSE: Duration = Duration::from_millis(10);
const ERROR_PAUSE: Duration = Duration::from_millis(100);

/// Accepts the connections of one port.
#[derive(Debug)]
pub struct Listener {
    socket: TcpListener,
    max_connections: usize,
    max_pending: usize,
    grace: Duration,
    connections: Arc<Mutex<Connections>>,
    last_id: u64,
    /// Accepted, and waiting for room.
    next: Option<(TcpStream, SocketAddr)>,
}

#[derive(Debug, Default)]
struct Connections {
    anonymous: BTreeMap<u64, Anonymous>,
    logged_in: BTreeSet<u64>,
}

#[derive(Debug)]
struct Anonymous {
    /// A second descriptor, which closes the connection whichever library reads the first.
    socket: std::net::TcpStream,
    /// `None` while a request is answered.
    pending_since: Option<Instant>,
}

/// The place of a connection on its port. Drop it with the stream: it may keep the socket open.
#[derive(Debug, Default)]
pub struct Slot(SlotHandle);

/// Lets handlers say what has become of a connection. It does nothing once the [`Slot`] is gone.
#[derive(Debug, Clone, Default)]
pub struct SlotHandle {
    connections: Arc<Mutex<Connections>>,
    id: u64,
    address: Option<IpAddr>,
}

impl Listener {
    /// A port for any number of clients that have logged in.
    pub fn new(socket: TcpListener) -> Self {
        let affordable = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX) / DESCRIPTORS_PER_PENDING;
        let max_pending = usize::try_from(affordable).unwrap_or(usize::MAX).clamp(MIN_PENDING, MAX_PENDING);
        Self {
            socket,
            max_connections: usize::MAX,
            max_pending,
            grace: GRACE,
            connections: Arc::default(),
            last_id: 0,
            next: None,
        }
    }

    /// The same with a limit on all connections, and its own [`GRACE`].
    #[must_use]
    pub fn with_limit(self, max_connections: usize, grace: Duration) -> Self {
        Self { max_connections, grace, ..self }
    }

    /// The next connection, once there is room for it. Dropping the future loses none.
    ///
    /// # Errors
    /// After a pause, when the operating system has no descriptor or memory for it. The port can be used further.
    pub async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr, Slot)> {
        loop {
            let error = match self.next.take() {
                None => match self.socket.accept().await {
                    Ok(next) => {
                        self.next = Some(next);
                        continue;
                    }
                    Err(error) if is_of_one_connection(&error) => continue,
                    Err(error) => error,
                },
                Some(next) if self.is_full() && !self.close_oldest() => {
                    self.next = Some(next);
                    sleep(FULL_PAUSE).await;
                    continue;
                }
                Some((stream, remote)) => match self.register(&stream) {
                    Ok(slot) => return Ok((stream, remote, slot)),
                    Err(error) => {
                        self.next = Some((stream, remote));
                        error
                    }
                },
            };
            if !self.close_oldest() {
                sleep(ERROR_PAUSE).await;
                return Err(error);
            }
        }
    }

    fn is_full(&self) -> bool {
        let open = lock(&self.connections);
        let pending = open.anonymous.values().filter(|connection| connection.pending_since.is_some()).count();
        pending >= self.max_pending || open.anonymous.len() + open.logged_in.len() >= self.max_connections
    }

    /// Whether there was one to close.
    fn close_oldest(&self) -> bool {
        let mut open = lock(&self.connections);
        let oldest = open.anonymous.iter().filter_map(|(id, connection)| Some((connection.pending_since?, *id))).min();
        let overdue = oldest.filter(|(since, _)| since.elapsed() >= self.grace);
        let Some(connection) = overdue.and_then(|(_, id)| open.anonymous.remove(&id)) else { return false };
        // It fails when the client has closed it first.
        let _ = connection.socket.shutdown(Shutdown::Both);
        true
    }

    fn register(&mut self, stream: &TcpStream) -> io::Result<Slot> {
        let socket = std::net::TcpStream::from(stream.as_fd().try_clone_to_owned()?);
        // Without it every answer waits for the reader's delayed acknowledgement, which costs only time.
        let _ = stream.set_nodelay(true);
        self.last_id += 1;
        let connection = Anonymous { socket, pending_since: Some(Instant::now()) };
        lock(&self.connections).anonymous.insert(self.last_id, connection);
        let address = stream.peer_addr().ok().map(|peer| peer.ip());
        Ok(Slot(SlotHandle { connections: self.connections.clone(), id: self.last_id, address }))
    }
}

impl Slot {
    /// For the handlers of its connection.
    pub fn handle(&self) -> SlotHandle {
        self.0.clone()
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut open = lock(&self.0.connections);
        open.anonymous.remove(&self.0.id);
        open.logged_in.remove(&self.0.id);
    }
}

impl SlotHandle {
    /// Of the other end; `None` when that was gone at once.
    pub const fn address(&self) -> Option<IpAddr> {
        self.address
    }

    /// The client may use the service: its connection is never closed for another one.
    pub fn set_logged_in(&self) {
        let mut open = lock(&self.connections);
        if open.anonymous.remove(&self.id).is_some() {
            open.logged_in.insert(self.id);
        }
    }

    /// A whole request has arrived, in a protocol without logins: the connection stays until [`Self::set_pending`].
    pub fn set_busy(&self) {
        self.set_pending_since(None);
    }

    /// From now on the server waits for the client again.
    pub fn set_pending(&self) {
        self.set_pending_since(Some(Instant::now()));
    }

    fn set_pending_since(&self, since: Option<Instant>) {
        if let Some(connection) = lock(&self.connections).anonymous.get_mut(&self.id) {
            connection.pending_since = since;
        }
    }
}

/// Waits until the client has sent something or left. Nothing is read.
///
/// # Errors
/// When it stays silent for 10 s, or the connection breaks.
pub async fn first_byte(stream: &TcpStream) -> io::Result<()> {
    let peeked = timeout(FIRST_BYTE_TIMEOUT, stream.peek(&mut [0])).await;
    peeked.map_err(|_| io::Error::new(ErrorKind::TimedOut, "the client sent nothing"))?.map(drop)
}

fn lock(connections: &Mutex<Connections>) -> MutexGuard<'_, Connections> {
    connections.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether only the connection that was to be accepted is at fault.
fn is_of_one_connection(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::ConnectionAborted | ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    struct Pair {
        client: TcpStream,
        server: TcpStream,
        slot: Slot,
    }

    async fn listener() -> Listener {
        Listener::new(TcpListener::bind("127.0.0.1:0").await.unwrap())
    }

    async fn connect(listener: &mut Listener) -> Pair {
        let client = TcpStream::connect(listener.socket.local_addr().unwrap()).await.unwrap();
        let (server, _, slot) = timeout(Duration::from_secs(60), listener.accept()).await.unwrap().unwrap();
        Pair { client, server, slot }
    }

    async fn is_open(pair: &mut Pair) -> bool {
        pair.server.write_u8(1).await.is_ok() && pair.client.read_u8().await.is_ok()
    }

    #[tokio::test]
    async fn a_full_port_closes_its_oldest_pending_connection() {
        let mut listener = Listener { max_pending: 2, grace: Duration::ZERO, ..listener().await };
        let mut pairs = vec![connect(&mut listener).await, connect(&mut listener).await];
        pairs[0].slot.handle().set_logged_in();
        pairs[1].slot.handle().set_busy();
        for _ in 0..3 {
            pairs.push(connect(&mut listener).await);
        }
        for (pair, expected) in pairs.iter_mut().zip([true, true, false, true, true]) {
            assert_eq!(is_open(pair).await, expected);
        }
    }

    #[tokio::test]
    async fn a_burst_waits_for_room_and_loses_no_connection() {
        let mut listener = listener().await.with_limit(1, Duration::MAX);
        let mut first = connect(&mut listener).await;
        let client = TcpStream::connect(listener.socket.local_addr().unwrap()).await.unwrap();
        assert!(timeout(FULL_PAUSE * 3, listener.accept()).await.is_err());
        assert!(is_open(&mut first).await);
        drop(first);
        let (server, _, slot) = listener.accept().await.unwrap();
        assert!(is_open(&mut Pair { client, server, slot }).await);
    }
}
