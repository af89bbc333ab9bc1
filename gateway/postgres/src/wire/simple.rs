//! Statements as text, answers as text: what psql sends. Edge.

use futures::SinkExt as _;
use pgwire::api::ClientInfo as _;
use pgwire::api::portal::Format;
use pgwire::api::query::send_ready_for_query;
use pgwire::api::results::Response;
use pgwire::error::{PgWireError, PgWireResult};
use pgwire::messages::PgWireBackendMessage;
use pgwire::messages::response::EmptyQueryResponse;

use super::copy_in;
use super::door::Client;
use super::replies::{self, Socket};
use crate::parsing::split;

/// Runs the statements of a message one after the other, as one transaction. Each is answered before the next one begins; the
/// first that fails ends the message.
pub(super) async fn answer(socket: &mut Socket, client: &Client, message: &str) -> PgWireResult<()> {
    let connection = client.connection()?;
    let mut first = Some(connection.interrupts.begin(connection.facts.variables().statement_timeout()));
    connection.facts.backend.begin(message);
    let mut pieces = split(&connection.interrupts, message).await?.into_iter().peekable();
    if pieces.peek().is_none() {
        replies::commit_implicit(socket, connection).await?;
        socket.feed(PgWireBackendMessage::EmptyQueryResponse(EmptyQueryResponse::new())).await?;
    }
    while let Some((text, begin)) = pieces.next() {
        let timeout = connection.facts.variables().statement_timeout();
        let _running = first.take().unwrap_or_else(|| connection.interrupts.begin(timeout));
        let is_last = pieces.peek().is_none();
        if is_last {
            connection.begin_single();
        } else {
            connection.begin_implicit();
        }
        let response = Box::pin(run(socket, client, &text)).await.map_err(|error| moved(error, begin))?;
        // The last command is complete when it is committed. Rows may still fail, so they come before the commit.
        if is_last && matches!(response, Response::Execution(_)) {
            replies::commit_implicit(socket, connection).await?;
        }
        replies::send(socket, connection, response).await?;
        if is_last {
            replies::commit_implicit(socket, connection).await?;
        }
    }
    let status = socket.transaction_status();
    connection.facts.backend.wait(status);
    send_ready_for_query(socket, status).await
}

async fn run(socket: &mut Socket, client: &Client, text: &str) -> PgWireResult<Response> {
    let connection = client.confirmed().await?;
    let statement = Box::pin(connection.prepare(text, &[])).await?;
    match copy_in::requested(&statement) {
        Some(copy) => Box::pin(copy_in::receive(socket, connection, copy)).await,
        None => replies::run(socket, connection, &statement, Vec::new(), &Format::UnifiedText).await,
    }
}

/// The error with its place in the whole message.
fn moved(error: PgWireError, begin: usize) -> PgWireError {
    match error {
        PgWireError::UserError(mut info) => {
            let place = info.position.take().and_then(|place| place.parse::<usize>().ok());
            info.position = place.map(|place| (place + begin).to_string());
            PgWireError::UserError(info)
        }
        other => other,
    }
}
