//! Answers as messages. Edge: writes to the client.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use arrow::array::RecordBatch;
use datafusion::common::ScalarValue;
use futures::{Sink, SinkExt as _, StreamExt as _, TryStreamExt as _};
use lake_gateway_base::interrupts::Interrupts;
use lake_gateway_base::problem::Problem;
use lake_syntax::ConnectionCommand;
use pgwire::api::portal::Format;
use pgwire::api::query::{send_execution_response, send_query_response};
use pgwire::api::results::{CopyResponse, QueryResponse, Response, Tag};
use pgwire::api::store::PortalStore;
use pgwire::api::{ClientInfo, ClientPortalStore};
use pgwire::error::{ErrorInfo, PgWireError, PgWireResult};
use pgwire::messages::PgWireBackendMessage;
use pgwire::messages::copy::{CopyDone, CopyOutResponse};
use pgwire::messages::data::DataRow;
use pgwire::messages::response::TransactionStatus;
use pgwire::messages::startup::ParameterStatus;
use pgwire::tokio::server::{MaybeTls, PgWireMessageServerCodec};
use sync_wrapper::SyncStream;
use tokio_util::codec::Framed;

use super::{copy_out, encoding};
use crate::connection::Connection;
use crate::connection::answer::{Answer, Rows};
use crate::connection::prepared::{Action, Statement};
use crate::types::{Zone, rows};
use crate::variables::Variables;

pub(super) type Socket = Framed<MaybeTls, PgWireMessageServerCodec<Statement>>;

/// Runs a statement, tells the client of variables that it has changed, and returns its answer.
pub(super) async fn run<C>(
    client: &mut C,
    connection: &Connection,
    statement: &Statement,
    parameters: Vec<ScalarValue>,
    format: &Format,
) -> PgWireResult<Response>
where
    C: ClientInfo + ClientPortalStore + Sink<PgWireBackendMessage> + Unpin + Send + Sync,
    C::PortalStore: PortalStore,
    C::Error: Debug,
    PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
{
    let before = connection.facts.variables();
    let is_failed = client.transaction_status() == TransactionStatus::Error;
    let answer = {
        let (mut queue, mut running) =
            (connection.queue_number(), Box::pin(connection.run_in_turn(statement, parameters, is_failed)));
        loop {
            tokio::select! {
                biased;
                answer = &mut running => break answer,
                Ok(()) = queue.changed() => {}
            }
            let number = *queue.borrow_and_update();
            client.send(PgWireBackendMessage::NoticeResponse(waiting(number, connection.pool_name()).into())).await?;
        }
    };
    if answer.is_err() && matches!(statement.action(), Action::Command(ConnectionCommand::Commit)) {
        // The block is over, though nothing of it is there.
        client.set_transaction_status(TransactionStatus::Idle);
    }
    let answer = answer?;
    notify(client, connection).await?;
    if let Action::Command(command) = statement.action() {
        follow(client, connection, command);
        for status in changed(&before, &connection.facts.variables()) {
            client.feed(PgWireBackendMessage::ParameterStatus(status)).await?;
        }
    }
    Ok(response(connection, answer, format)?)
}

/// Sends what the connection and the last statement have to say besides an answer.
pub(super) async fn notify<C>(client: &mut C, connection: &Connection) -> PgWireResult<()>
where
    C: Sink<PgWireBackendMessage> + Unpin + Send,
    PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
{
    for message in connection.take_notice().map(str::to_owned).into_iter().chain(connection.take_warning()) {
        let notice = ErrorInfo::new("NOTICE".to_owned(), "00000".to_owned(), message);
        client.feed(PgWireBackendMessage::NoticeResponse(notice.into())).await?;
    }
    Ok(())
}

/// Commits the implicit transaction, if there is one, and reports the variables that end with it.
pub(super) async fn commit_implicit(socket: &mut Socket, connection: &Connection) -> PgWireResult<()> {
    if !connection.is_implicit() {
        return Ok(());
    }
    let before = connection.facts.variables();
    Box::pin(connection.commit_implicit()).await?;
    report(socket, connection, &before).await
}

/// Rolls it back after an error, whose statement may have left a notice.
pub(super) async fn roll_back_implicit(socket: &mut Socket, connection: &Connection) -> PgWireResult<()> {
    let before = connection.facts.variables();
    Box::pin(connection.roll_back_implicit()).await?;
    report(socket, connection, &before).await
}

async fn report(socket: &mut Socket, connection: &Connection, before: &Variables) -> PgWireResult<()> {
    for status in changed(before, &connection.facts.variables()) {
        socket.feed(PgWireBackendMessage::ParameterStatus(status)).await?;
    }
    notify(socket, connection).await
}

/// The client has left within a statement, or has sent what is no message.
pub(super) fn lost() -> Problem {
    Problem::fatal("08006", "connection to client lost")
}

/// What a client reads while its statement waits for others.
fn waiting(number: usize, pool: Option<&str>) -> ErrorInfo {
    let pool = pool.map(|name| format!(", in pool '{name}'")).unwrap_or_default();
    let message = match number {
        0 => "the query runs now".to_owned(),
        number => format!("the query waits for others to end: it is number {number} in the queue{pool}"),
    };
    ErrorInfo::new("NOTICE".to_owned(), "00000".to_owned(), message)
}

/// What drivers follow: each variable that they are notified of, with its new value.
fn changed(before: &Variables, after: &Variables) -> Vec<ParameterStatus> {
    let changed = before.reported().zip(after.reported()).filter(|(before, after)| before != after);
    changed.map(|(_, (name, value))| ParameterStatus::new(name.to_owned(), value.to_owned())).collect()
}

/// What the protocol keeps of a command: the status of the transaction, and what ends with it or with the session.
fn follow<C>(client: &mut C, connection: &Connection, command: &ConnectionCommand)
where
    C: ClientInfo + ClientPortalStore,
    C::PortalStore: PortalStore,
{
    match command {
        ConnectionCommand::Begin(_) | ConnectionCommand::RollbackTo(_) => {
            client.set_transaction_status(TransactionStatus::Transaction)
        }
        ConnectionCommand::Commit | ConnectionCommand::Rollback => {
            client.set_transaction_status(TransactionStatus::Idle);
            client.portal_store().clear_portals();
        }
        ConnectionCommand::Deallocate(None) | ConnectionCommand::Discard("ALL") => {
            for name in connection.take_statements() {
                client.portal_store().rm_statement(&name);
            }
        }
        ConnectionCommand::Deallocate(Some(name)) => client.portal_store().rm_statement(name),
        _ => {}
    }
}

fn response(connection: &Connection, answer: Answer, format: &Format) -> Result<Response, Problem> {
    let (_, zone) = connection.facts.variables().time_zone()?;
    match answer {
        Answer::Rows(rows) => query_response(rows, format, zone, connection.interrupts.clone()).map(Response::Query),
        Answer::Copy { rows, format } => {
            let (code, columns) = (copy_out::code(&format), rows.columns.fields().len());
            let lines = copy_out::lines(rows, format, zone, connection.interrupts.clone(), connection.copied.clone());
            Ok(Response::CopyOut(CopyResponse::new(code, columns, SyncStream::new(lines))))
        }
        Answer::Done { command, rows } => {
            let tag = Tag::new(&command);
            let rows = rows.and_then(|rows| usize::try_from(rows).ok());
            Ok(Response::Execution(match rows {
                Some(rows) => tag.with_rows(rows),
                None => tag,
            }))
        }
    }
}

fn query_response(
    rows: Rows,
    format: &Format,
    zone: Zone,
    interrupts: Arc<Interrupts>,
) -> Result<QueryResponse, Problem> {
    let Rows { tag, columns, batches } = rows;
    let formats = rows::formats(format, columns.fields().len())?;
    let fields = rows::fields(&columns, &formats);
    let encode = move |batch: &RecordBatch| rows::Rows::of(batch, &columns, &formats, zone);
    let rows =
        encoding::messages(batches, encode, |row: &DataRow| row.data.len(), interrupts).map_err(PgWireError::from);
    let mut response = QueryResponse::new(Arc::new(fields), rows);
    response.set_command_tag(tag);
    Ok(response)
}

/// Sends an answer, rows behind a description of their columns.
pub(super) async fn send<C>(client: &mut C, connection: &Connection, response: Response) -> PgWireResult<()>
where
    C: Sink<PgWireBackendMessage> + Unpin + Send,
    C::Error: Debug,
    PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
{
    match response {
        Response::Query(rows) => send_query_response(client, rows, true).await,
        Response::Execution(tag) => send_execution_response(client, tag).await,
        Response::CopyOut(copy) => send_copy(client, connection, copy).await,
        // [`response`] makes no others.
        _ => Err(Problem::new("XX000", "a statement has an answer of no known kind").into()),
    }
}

async fn send_copy<C>(client: &mut C, connection: &Connection, copy: CopyResponse) -> PgWireResult<()>
where
    C: Sink<PgWireBackendMessage> + Unpin + Send,
    C::Error: Debug,
    PgWireError: From<<C as Sink<PgWireBackendMessage>>::Error>,
{
    let formats = copy.column_formats();
    let CopyResponse { format, columns, mut data_stream, .. } = copy;
    let columns = i16::try_from(columns).map_err(|_| Problem::new("54011", "COPY has too many columns"))?;
    let begin = CopyOutResponse::new(format, columns, formats);
    client.feed(PgWireBackendMessage::CopyOutResponse(begin)).await?;
    while let Some(line) = data_stream.next().await {
        client.feed(PgWireBackendMessage::CopyData(line?)).await?;
    }
    client.feed(PgWireBackendMessage::CopyDone(CopyDone::new())).await?;
    let rows = connection.copied.load(Ordering::Relaxed);
    send_execution_response(client, Tag::new("COPY").with_rows(rows)).await
}
