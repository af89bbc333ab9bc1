//! Statements as text, answers as text: what psql sends. Edge.

use std::fmt::Debug;

use async_trait::async_trait;
use futures::{Sink, SinkExt as _};
use pgwire::api::portal::Format;
use pgwire::api::query::{SimpleQueryHandler, send_ready_for_query};
use pgwire::api::results::Response;
use pgwire::api::store::PortalStore;
use pgwire::api::{ClientInfo, ClientPortalStore, PgWireConnectionState};
use pgwire::error::{PgWireError, PgWireResult};
use pgwire::messages::PgWireBackendMessage;
use pgwire::messages::response::EmptyQueryResponse;
use pgwire::messages::simplequery::Query;

use super::door::Client;
use super::replies;
use crate::parsing::split;

#[async_trait]
impl SimpleQueryHandler for Client {
    /// Runs the statements of a message one after the other. Each is answered before the next one begins; the first that fails
    /// ends the message.
    async fn on_query<C>(&self, client: &mut C, message: Query) -> PgWireResult<()>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        if !matches!(client.state(), PgWireConnectionState::ReadyForQuery) {
            return Err(PgWireError::NotReadyForQuery);
        }
        client.set_state(PgWireConnectionState::QueryInProgress);
        let connection = self.connection()?;
        let mut first = Some(connection.interrupts.begin(connection.facts.variables().statement_timeout()));
        let pieces = split(&connection.interrupts, &message.query).await?;
        if pieces.is_empty() {
            client.feed(PgWireBackendMessage::EmptyQueryResponse(EmptyQueryResponse::new())).await?;
        }
        for (text, begin) in pieces {
            let timeout = connection.facts.variables().statement_timeout();
            let _running = first.take().unwrap_or_else(|| connection.interrupts.begin(timeout));
            let answers = self.do_query(client, &text).await.map_err(|error| moved(error, begin))?;
            for answer in answers {
                replies::send(client, connection, answer).await?;
            }
        }
        client.set_state(PgWireConnectionState::ReadyForQuery);
        let status = client.transaction_status();
        send_ready_for_query(client, status).await
    }

    async fn do_query<C>(&self, client: &mut C, text: &str) -> PgWireResult<Vec<Response>>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let connection = self.confirmed().await?;
        let statement = Box::pin(connection.prepare(text, &[])).await?;
        let answer = replies::run(client, connection, &statement, Vec::new(), &Format::UnifiedText).await?;
        Ok(vec![answer])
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
