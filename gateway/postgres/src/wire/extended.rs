//! Statements that are prepared, get their parameters, and are run as often as a client likes: what drivers send. Edge.

use std::fmt::Debug;
use std::sync::Arc;

use arrow::datatypes::Schema;
use async_trait::async_trait;
use datafusion::common::ScalarValue;
use futures::{Sink, SinkExt as _};
use lake_gateway_base::problem::Problem;
use pgwire::api::portal::{Format, Portal, PortalExecutionState};
use pgwire::api::query::{
    ExtendedQueryHandler, send_describe_response, send_execution_response, send_partial_query_response,
};
use pgwire::api::results::{DescribePortalResponse, FieldInfo, Response, Tag};
use pgwire::api::stmt::{QueryParser, StoredStatement};
use pgwire::api::store::{Entry, PortalStore};
use pgwire::api::{ClientInfo, ClientPortalStore, DEFAULT_NAME, PgWireConnectionState, Type};
use pgwire::error::{PgWireError, PgWireResult};
use pgwire::messages::PgWireBackendMessage;
use pgwire::messages::data::{NoData, ParameterDescription};
use pgwire::messages::extendedquery::{
    Close, CloseComplete, Describe, Execute, Parse, ParseComplete, Sync as PgSync, TARGET_TYPE_BYTE_PORTAL,
    TARGET_TYPE_BYTE_STATEMENT,
};
use pgwire::messages::response::{ReadyForQuery, TransactionStatus};

use super::door::Client;
use super::replies;
use crate::connection::prepared::{Query, Statement};
use crate::parsing::split;
use crate::types::{parameters, rows};

#[async_trait]
impl QueryParser for Client {
    type Statement = Statement;

    async fn parse_sql<C>(&self, _client: &C, text: &str, types: &[Option<Type>]) -> PgWireResult<Option<Statement>>
    where
        C: ClientInfo + Unpin + Send + Sync,
    {
        let connection = self.confirmed().await?;
        let _running = connection.interrupts.begin(connection.facts.variables().statement_timeout());
        connection.facts.backend.begin(text);
        let pieces = split(&connection.interrupts, text).await?;
        if pieces.is_empty() {
            return Ok(None);
        }
        if pieces.len() > 1 {
            return Err(Problem::new("42601", "cannot insert multiple commands into a prepared statement").into());
        }
        let mut statement = Box::pin(connection.prepare(text, types)).await?;
        statement.text = text.into();
        Ok(Some(statement))
    }

    fn get_parameter_types(&self, statement: &Statement) -> PgWireResult<Vec<Type>> {
        Ok(statement.query().map(|query| query.parameters().to_vec()).unwrap_or_default())
    }

    fn get_result_schema(&self, statement: &Statement, format: Option<&Format>) -> PgWireResult<Vec<FieldInfo>> {
        let Some(columns) = statement.columns() else { return Ok(Vec::new()) };
        Ok(described(&columns, format.unwrap_or(&Format::UnifiedText))?)
    }
}

fn described(columns: &Schema, format: &Format) -> Result<Vec<FieldInfo>, Problem> {
    Ok(rows::fields(columns, &rows::formats(format, columns.fields().len())?))
}

#[async_trait]
impl ExtendedQueryHandler for Client {
    type Statement = Statement;
    type QueryParser = Client;

    fn query_parser(&self) -> Arc<Client> {
        Arc::new(self.clone())
    }

    async fn on_parse<C>(&self, client: &mut C, message: Parse) -> PgWireResult<()>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore<Statement = Statement>,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let name = message.name.as_deref().unwrap_or(DEFAULT_NAME).to_owned();
        match StoredStatement::parse(client, &message, self.clone()).await? {
            Some(statement) => client.portal_store().put_statement(Arc::new(statement)),
            None => client.portal_store().put_empty_statement(&name),
        }
        // So that DEALLOCATE finds it.
        self.connection()?.note_statement(&name);
        client.send(PgWireBackendMessage::ParseComplete(ParseComplete::new())).await?;
        Ok(())
    }

    /// As PostgreSQL does it. For a command it says that there are no rows, where the default describes rows without columns, which
    /// JDBC takes for an answer. And cursors are portals: psycopg asks for the columns of one that it has declared.
    async fn on_describe<C>(&self, client: &mut C, message: Describe) -> PgWireResult<()>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore<Statement = Statement>,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let name = message.name.as_deref().unwrap_or(DEFAULT_NAME);
        if message.target_type == TARGET_TYPE_BYTE_STATEMENT {
            let stored = client.portal_store().get_statement(name);
            if let Some(Entry::Value(stored)) = stored
                && stored.statement.columns().is_none()
            {
                let types = self.do_describe_statement(client, &stored).await?.parameters;
                let types = ParameterDescription::new(types.iter().map(Type::oid).collect());
                client.feed(PgWireBackendMessage::ParameterDescription(types)).await?;
                client.feed(PgWireBackendMessage::NoData(NoData::new())).await?;
                return Ok(());
            }
        } else if client.portal_store().get_portal(name).is_none()
            && let Some(columns) = self.connection()?.cursor_columns(name)
        {
            let fields = DescribePortalResponse::new(described(&columns, &Format::UnifiedText)?);
            return send_describe_response(client, &fields).await;
        }
        self._on_describe(client, message).await
    }

    /// Sends rows as they are made, up to the client's limit. The next call goes on behind them.
    async fn on_execute<C>(&self, client: &mut C, message: Execute) -> PgWireResult<()>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore<Statement = Statement>,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let found = client.portal_store().get_portal(message.name.as_deref().unwrap_or(DEFAULT_NAME));
        let Some(Entry::Value(portal)) = found else {
            // Nothing to run, or no such portal.
            return self._on_execute(client, message).await;
        };
        if !matches!(client.state(), PgWireConnectionState::ReadyForQuery) {
            return Err(PgWireError::NotReadyForQuery);
        }
        client.set_state(PgWireConnectionState::QueryInProgress);
        let connection = self.confirmed().await?;
        let _running = connection.interrupts.begin(connection.facts.variables().statement_timeout());
        connection.facts.backend.begin(&portal.statement.statement.text);
        let most = usize::try_from(message.max_rows).unwrap_or_default();
        let shared = portal.state();
        let mut state = shared.lock().await;
        if matches!(*state, PortalExecutionState::Initial) {
            match self.do_query(client, &portal, most).await? {
                Response::Query(rows) => *state = PortalExecutionState::Suspended(rows),
                other => {
                    replies::send(client, connection, other).await?;
                    // A command is done once, however often the client asks.
                    *state = PortalExecutionState::Finished;
                    client.set_state(PgWireConnectionState::ReadyForQuery);
                    return Ok(());
                }
            }
        }
        let is_suspended = match &mut *state {
            PortalExecutionState::Suspended(rows) => send_partial_query_response(client, rows, most).await?,
            PortalExecutionState::Initial | PortalExecutionState::Finished => {
                send_execution_response(client, Tag::new("SELECT").with_rows(0)).await?;
                false
            }
        };
        if !is_suspended {
            *state = PortalExecutionState::Finished;
        }
        client.set_state(PgWireConnectionState::ReadyForQuery);
        Ok(())
    }

    /// Outside of a transaction block portals end here, and with them their queries.
    async fn on_sync<C>(&self, client: &mut C, _message: PgSync) -> PgWireResult<()>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore<Statement = Statement>,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let status = client.transaction_status();
        if status == TransactionStatus::Idle {
            client.portal_store().clear_portals();
        } else {
            client.portal_store().rm_portal(DEFAULT_NAME);
        }
        self.connection()?.facts.backend.wait(status);
        client.send(PgWireBackendMessage::ReadyForQuery(ReadyForQuery::new(status))).await?;
        Ok(())
    }

    async fn on_close<C>(&self, client: &mut C, message: Close) -> PgWireResult<()>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore<Statement = Statement>,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let name = message.name.as_deref().unwrap_or(DEFAULT_NAME);
        match message.target_type {
            TARGET_TYPE_BYTE_STATEMENT => {
                self.connection()?.forget_statement(name);
                client.portal_store().rm_statement(name);
            }
            TARGET_TYPE_BYTE_PORTAL => client.portal_store().rm_portal(name),
            other => return Err(PgWireError::InvalidTargetType(other)),
        }
        client.send(PgWireBackendMessage::CloseComplete(CloseComplete::new())).await?;
        Ok(())
    }

    async fn do_query<C>(&self, client: &mut C, portal: &Portal<Statement>, _most: usize) -> PgWireResult<Response>
    where
        C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
        C::PortalStore: PortalStore<Statement = Statement>,
        C::Error: Debug,
        PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
    {
        let connection = self.connection()?;
        let statement = &portal.statement.statement;
        let parameters = match statement.query() {
            Some(query) => values(query, portal)?,
            None => Vec::new(),
        };
        replies::run(client, connection, statement, parameters, &portal.result_column_format).await
    }
}

/// The values that the client has bound.
fn values(query: &Query, portal: &Portal<Statement>) -> Result<Vec<ScalarValue>, Problem> {
    let (wires, bound) = (query.parameters(), &portal.parameters);
    // A client may declare more of them than its statement has.
    let required = wires.len().max(portal.statement.parameter_types.len());
    if required != bound.len() {
        let message =
            format!("bind message supplies {} parameters, but the statement requires {required}", bound.len());
        return Err(Problem::new("08P01", message));
    }
    let formats = rows::formats(&portal.parameter_format, required)?;
    let each = wires.iter().zip(bound).zip(formats);
    each.map(|((wire, bytes), format)| parameters::value(bytes.as_deref(), format, wire)).collect()
}
