//! The messages of one socket, in their order. Edge.
//!
//! The loop is ours, and not that of `pgwire`, because a statement reads on: COPY for its rows, and Execute to see whether it is
//! the only one before Sync.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::{FutureExt as _, StreamExt as _};
use pgwire::api::store::{Entry, PortalStore as _};
use pgwire::api::{ClientInfo as _, ClientPortalStore as _, DEFAULT_NAME, NoopHandler, PgWireConnectionState};
use pgwire::error::{PgWireError, PgWireResult};
use pgwire::messages::PgWireFrontendMessage as Message;
use pgwire::messages::extendedquery::Execute;
use pgwire::messages::startup::PasswordMessageFamily;
use pgwire::tokio::TlsAcceptor;
use pgwire::tokio::server::{negotiate_tls, process_error, process_message};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

use super::door::{Client, Door};
use super::replies::{self, Socket};
use super::{copy_in, simple};

/// As in PostgreSQL.
const MAX_PASSWORD_BYTES: usize = 65_535;

const MAX_LOGIN_TIME: Duration = Duration::from_secs(60);
/// Messages that are read in search of a Sync.
const MAX_AHEAD: usize = 4;

/// Serves a client until it leaves.
///
/// # Errors
/// When the socket breaks.
pub async fn serve_socket(socket: TcpStream, tls: Option<TlsAcceptor>, door: Arc<Door>) -> io::Result<()> {
    let login_ends = Instant::now() + MAX_LOGIN_TIME;
    let Ok(negotiated) = timeout_at(login_ends, Box::pin(negotiate_tls(socket, tls))).await else { return Ok(()) };
    let Some(socket) = negotiated? else { return Ok(()) };
    let client = Arc::new(door.client.clone());
    let mut conversation = Conversation { socket, ahead: VecDeque::new(), door, client };
    while let Some(message) = conversation.next(login_ends).await {
        let (is_extended, mut is_last) = (message.is_extended_query(), matches!(message, Message::CancelRequest(_)));
        if let Err(error) = Box::pin(conversation.answer(message)).await {
            is_last |= error.is_fatal();
            Box::pin(conversation.roll_back(&error)).await;
            process_error(&mut conversation.socket, error, is_extended).await?;
        }
        if is_last {
            break;
        }
    }
    Ok(())
}

struct Conversation {
    socket: Socket,
    /// Read, and not answered yet. Only the last one can begin a COPY.
    ahead: VecDeque<Message>,
    door: Arc<Door>,
    client: Arc<Client>,
}

impl Conversation {
    /// `None` when the client has left, or has sent what is no message.
    async fn next(&mut self, login_ends: Instant) -> Option<Message> {
        let message = match (self.ahead.pop_front(), self.socket.state()) {
            (Some(message), _) => message,
            (None, PgWireConnectionState::AwaitingStartup) => {
                timeout_at(login_ends, self.socket.next()).await.ok()??.ok()?
            }
            (None, PgWireConnectionState::AuthenticationInProgress) => {
                timeout_at(login_ends, self.next_in_login()).await.ok()??
            }
            (None, _) => self.socket.next().await?.ok()?,
        };
        (!matches!(message, Message::Terminate(_))).then_some(message)
    }

    /// pgwire refuses a password of more than 10,000 bytes, which a token with many groups has.
    async fn next_in_login(&mut self) -> Option<Message> {
        self.fill(5).await?;
        let [b'p', length @ ..] = *self.socket.read_buffer().first_chunk::<5>()? else {
            return self.socket.next().await?.ok();
        };
        let length = usize::try_from(u32::from_be_bytes(length))
            .ok()
            .filter(|length| (4..=MAX_PASSWORD_BYTES).contains(length))?;
        self.fill(1 + length).await?;
        let body = self.socket.read_buffer_mut().split_to(1 + length).split_off(5);
        Some(Message::PasswordMessageFamily(PasswordMessageFamily::Raw(body)))
    }

    /// Reads until the buffer of the codec has so many bytes.
    async fn fill(&mut self, bytes: usize) -> Option<()> {
        let mut chunk = vec![0; 4096];
        while self.socket.read_buffer().len() < bytes {
            let count = self.socket.get_mut().read(&mut chunk).await.ok().filter(|count| *count > 0)?;
            self.socket.read_buffer_mut().extend_from_slice(chunk.get(..count)?);
        }
        Some(())
    }

    async fn answer(&mut self, message: Message) -> PgWireResult<()> {
        if !matches!(self.socket.state(), PgWireConnectionState::ReadyForQuery) {
            return self.dispatch(message).await;
        }
        match message {
            Message::Query(query) => Box::pin(simple::answer(&mut self.socket, &self.client, &query.query)).await,
            Message::Execute(execute) => self.execute(execute).await,
            Message::Sync(_) => {
                let connection = self.client.connection()?;
                if connection.is_implicit() {
                    let _running = connection.interrupts.begin(connection.facts.variables().statement_timeout());
                    if let Err(error) = replies::commit_implicit(&mut self.socket, connection).await {
                        // The client is ready again by this Sync, and sends no other.
                        self.ahead.push_front(message);
                        return Err(error);
                    }
                }
                self.dispatch(message).await
            }
            other => self.dispatch(other).await,
        }
    }

    async fn execute(&mut self, execute: Execute) -> PgWireResult<()> {
        let client = self.client.clone();
        let connection = client.connection()?;
        if let Some(Entry::Value(portal)) =
            self.socket.portal_store().get_portal(execute.name.as_deref().unwrap_or(DEFAULT_NAME))
            && let Some(copy) = copy_in::requested(&portal.statement.statement)
        {
            client.confirmed().await?;
            connection.facts.backend.begin(&portal.statement.statement.text);
            connection.begin_implicit();
            let _running = connection.interrupts.begin(connection.facts.variables().statement_timeout());
            let response = Box::pin(copy_in::receive(&mut self.socket, connection, copy)).await?;
            return replies::send(&mut self.socket, connection, response).await;
        }
        if !connection.is_in_block() && self.is_sync_next().await? {
            connection.begin_single();
        } else {
            connection.begin_implicit();
        }
        self.dispatch(Message::Execute(execute)).await
    }

    /// Whether no statement comes before the next Sync. A client waits for answers only after Flush or Sync.
    async fn is_sync_next(&mut self) -> PgWireResult<bool> {
        let mut may_wait = true;
        while self.ahead.len() < MAX_AHEAD {
            let read = if may_wait { Some(self.socket.next().await) } else { self.socket.next().now_or_never() };
            let Some(read) = read else { break };
            let message = read.and_then(Result::ok).ok_or_else(replies::lost)?;
            let found = match message {
                Message::Flush(_) | Message::Close(_) => None,
                _ => Some(matches!(message, Message::Sync(_))),
            };
            may_wait &= !matches!(message, Message::Flush(_));
            self.ahead.push_back(message);
            if let Some(is_sync) = found {
                return Ok(is_sync);
            }
        }
        Ok(false)
    }

    async fn dispatch(&mut self, message: Message) -> PgWireResult<()> {
        let (door, client, unused) = (self.door.clone(), self.client.clone(), Arc::new(NoopHandler));
        let cancels = door.shared.cancels.clone();
        Box::pin(process_message(message, &mut self.socket, door, unused.clone(), client, unused, cancels)).await
    }

    /// An error ends the implicit transaction. Faults of ours are in the log; what clients do wrong is for them.
    async fn roll_back(&mut self, error: &PgWireError) {
        let address = self.socket.socket_addr();
        match error.code() {
            "XX000" => tracing::error!(%address, "a statement failed: {error}"),
            code => tracing::debug!(%address, code, "refused: {error}"),
        }
        let Ok(connection) = self.client.connection() else { return };
        if let Err(error) = replies::roll_back_implicit(&mut self.socket, connection).await {
            tracing::debug!(%address, "a rollback could not be reported: {error}");
        }
        connection.facts.backend.wait(self.socket.transaction_status().to_error_state());
    }
}
