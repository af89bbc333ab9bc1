//! `COPY … FROM STDIN`: the client's bytes go to the engine while they come. Edge.
//!
//! Rooms: [`lines`] (text and CSV), [`tuples`] (binary), [`reader`] (their values as batches).

mod lines;
mod reader;
mod tuples;

use std::sync::{Arc, OnceLock};

use arrow::array::RecordBatch;
use bytes::{Bytes, BytesMut};
use chrono::Utc;
use futures::stream::{BoxStream, try_unfold};
use futures::{SinkExt as _, StreamExt as _};
use lake_engine_base::{EngineError, ErrorCode};
use lake_gateway_base::problem::Problem;
use lake_pg_values::{Settings, Zone};
use pgwire::api::ClientInfo as _;
use pgwire::api::results::{Response, Tag};
use pgwire::error::{PgWireError, PgWireResult};
use pgwire::messages::copy::CopyInResponse;
use pgwire::messages::response::TransactionStatus;
use pgwire::messages::{PgWireBackendMessage, PgWireFrontendMessage};
use tokio::sync::mpsc;

use self::reader::{Reader, RowError};
use super::copy_out;
use super::replies::{self, Socket};
use crate::connection::Connection;
use crate::connection::prepared::{Action, Statement};
use crate::statement::copy::CopyFrom;

/// Messages are gathered and cut to this size, because clients send anything from one row to a whole file in one.
const CHUNK_BYTES: usize = 64 << 10;
/// Chunks that wait for the engine.
const MAX_CHUNKS: usize = 8;

/// `None` is CopyDone. Without it nothing is committed.
type Chunk = Option<Bytes>;

/// The copy that a statement is, if it is one.
pub(super) fn requested(statement: &Statement) -> Option<&CopyFrom> {
    if let Action::CopyFrom(copy) = statement.action() { Some(copy) } else { None }
}

/// Asks for the rows, and adds them to their table. After an error the rest of them is skipped, as messages out of their place.
pub(super) async fn receive(socket: &mut Socket, connection: &Connection, copy: &CopyFrom) -> PgWireResult<Response> {
    if socket.transaction_status() == TransactionStatus::Error {
        let message = "current transaction is aborted, commands ignored until end of transaction block";
        return Err(Problem::new("25P02", message).into());
    }
    let target = Box::pin(connection.copy_target(copy)).await?;
    let (zone, _) = connection.facts.variables().time_zone()?;
    let zone = Zone::from_setting(&zone).map_err(|error| Problem::new(error.state, error.message))?;
    let reader = Reader::new(copy, &target.columns, Settings { zone, now: Some(Utc::now().timestamp_micros()) })?;
    let (format, count) = (copy_out::code(&copy.format), target.columns.fields().len());
    let columns = i16::try_from(count).map_err(|_| Problem::new("54011", "COPY has too many columns"))?;
    replies::notify(socket, connection).await?;
    socket
        .send(PgWireBackendMessage::CopyInResponse(CopyInResponse::new(format, columns, vec![format.into(); count])))
        .await?;

    // The engine starts with the first chunk. An earlier error would be followed by the Sync that drivers send with Execute.
    let mut incoming = Incoming { socket, unread: BytesMut::new(), is_done: false };
    let first = connection.interrupts.unless(incoming.next()).await??;
    let ((sender, receiver), failure) = (mpsc::channel(MAX_CHUNKS), Arc::new(OnceLock::new()));
    let mut writing = Box::pin(connection.copy_into(target, batches(reader, receiver, failure.clone()), &copy.text));
    let written = tokio::select! {
        written = &mut writing => written,
        Err(error) = incoming.forward(first, &sender) => return Err(error.into()),
    };
    match (written, failure.get()) {
        (Ok(rows), _) => {
            Ok(Response::Execution(Tag::new("COPY").with_rows(usize::try_from(rows).unwrap_or(usize::MAX))))
        }
        (Err(_), Some(failure)) => Err(with_place(failure, &copy.table)),
        (Err(problem), None) => Err(problem.into()),
    }
}

struct Incoming<'a> {
    socket: &'a mut Socket,
    unread: BytesMut,
    is_done: bool,
}

impl Incoming<'_> {
    async fn next(&mut self) -> Result<Chunk, Problem> {
        while !self.is_done && self.unread.len() < CHUNK_BYTES {
            match self.socket.next().await.and_then(Result::ok) {
                Some(PgWireFrontendMessage::CopyData(message)) => self.unread.extend_from_slice(&message.data),
                Some(PgWireFrontendMessage::CopyDone(_)) => self.is_done = true,
                Some(PgWireFrontendMessage::CopyFail(failure)) => {
                    return Err(Problem::new("57014", format!("COPY from stdin failed: {}", failure.message)));
                }
                Some(PgWireFrontendMessage::Flush(_) | PgWireFrontendMessage::Sync(_)) => {}
                Some(PgWireFrontendMessage::Terminate(_)) | None => return Err(replies::lost()),
                Some(_) => return Err(Problem::fatal("08P01", "unexpected message type during COPY from stdin")),
            }
        }
        let chunk = self.unread.split_to(self.unread.len().min(CHUNK_BYTES));
        Ok((!chunk.is_empty()).then(|| chunk.freeze()))
    }

    /// Passes chunks on until the last one, or until the engine has stopped reading.
    async fn forward(&mut self, mut chunk: Chunk, sender: &mpsc::Sender<Chunk>) -> Result<(), Problem> {
        loop {
            let is_last = chunk.is_none();
            if sender.send(chunk).await.is_err() || is_last {
                return Ok(());
            }
            chunk = self.next().await?;
        }
    }
}

/// The chunks as rows, which are parsed on the threads of the engine. Its errors have no SQLSTATE, so `failure` keeps ours.
fn batches(
    reader: Reader,
    chunks: mpsc::Receiver<Chunk>,
    failure: Arc<OnceLock<RowError>>,
) -> BoxStream<'static, lake_engine_base::Result<RecordBatch>> {
    try_unfold((reader, chunks, failure), |(mut reader, mut chunks, failure)| async move {
        loop {
            match reader.next_batch() {
                Ok(Some(batch)) => return Ok(Some((batch, (reader, chunks, failure)))),
                Ok(None) if reader.is_finished() => return Ok(None),
                Ok(None) => {}
                Err(error) => {
                    let message = failure.get_or_init(|| *error).problem.message.clone();
                    return Err(EngineError::invalid(ErrorCode::SqlRuntime, message));
                }
            }
            match chunks.recv().await {
                Some(Some(bytes)) => reader.push(&bytes),
                Some(None) => reader.finish(),
                None => {
                    return Err(EngineError::invalid(
                        ErrorCode::SqlRuntime,
                        "the client has not sent all rows of COPY",
                    ));
                }
            }
        }
    })
    .boxed()
}

fn with_place(failure: &RowError, table: &str) -> PgWireError {
    let mut error = PgWireError::from(failure.problem.clone());
    if let PgWireError::UserError(info) = &mut error {
        let column = failure.column.as_ref().map(|column| format!(", column {column}")).unwrap_or_default();
        info.where_context = Some(format!("COPY {table}, line {}{column}", failure.line));
    }
    error
}
