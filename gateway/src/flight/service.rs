//! The calls of the protocol. Edge: each one finds its session, asks the engine, and answers.

use std::sync::Arc;
use std::time::Duration;

use arrow::array::RecordBatch;
use arrow::datatypes::Schema;
use arrow_flight::error::FlightError;
use arrow_flight::flight_service_server::FlightService;
use arrow_flight::sql::metadata::SqlInfoData;
use arrow_flight::sql::server::{DoPutError, FlightSqlService, PeekableFlightDataStream};
use arrow_flight::sql::{
    ActionClosePreparedStatementRequest, ActionCreatePreparedStatementRequest, ActionCreatePreparedStatementResult,
    CommandGetCatalogs, CommandGetCrossReference, CommandGetDbSchemas, CommandGetExportedKeys, CommandGetImportedKeys,
    CommandGetPrimaryKeys, CommandGetSqlInfo, CommandGetTableTypes, CommandGetTables, CommandPreparedStatementQuery,
    CommandPreparedStatementUpdate, CommandStatementIngest, CommandStatementQuery, CommandStatementUpdate,
    DoPutPreparedStatementResult, ProstMessageExt, SqlInfo, TicketStatementQuery,
};
use arrow_flight::{
    Action, ActionType, FlightDescriptor, FlightEndpoint, FlightInfo, HandshakeRequest, HandshakeResponse, Ticket,
};
use bytes::Bytes;
use datafusion::common::ScalarValue;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use lake_engine_warehouse::Answer;
use lake_gateway_base::grpc::Settings;
use lake_gateway_base::{apart, schemas};
use lake_job::Language;
use lake_metrics::gateway::Tally;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use prost::Message as _;
use tokio_util::sync::CancellationToken;
use tonic::metadata::AsciiMetadataValue;
use tonic::{Request, Response, Status, Streaming};

use super::answers::{self, Frames, Limit};
use super::callers::{Callers, credentials, visitor};
use super::client::Client;
use super::handle::{Handle, encoded};
use super::{dialect, ingest, listing, parameters};

const CLOSE_SESSION: &str = "CloseSession";
/// `CloseSessionResult` with the status CLOSED.
const CLOSED: &[u8] = &[0x08, 0x01];
/// Memory of values for parameters while they arrive. What is kept of them is less.
const MOST_RECEIVED: usize = 64 << 20;

/// A request for the columns of an answer, and for where its rows are.
type Asked = Request<FlightDescriptor>;
type Answered<T> = Result<Response<T>, Status>;

pub(super) struct Service {
    callers: Callers,
    statement_timeout: Duration,
    stopping: CancellationToken,
    tally: Arc<Tally>,
    facts: SqlInfoData,
}

impl Service {
    /// # Errors
    /// `internal` when what is known of this gateway cannot be written.
    pub(super) fn new(settings: Settings) -> Result<Self, Fault> {
        let Settings { warehouse, users, statement_timeout, stopping, tally, .. } = settings;
        let facts = listing::facts(Language::DataFusion).map_err(|error| Fault::internal(error.to_string()))?;
        let callers = Callers::new(warehouse, users);
        Ok(Self { callers, statement_timeout, stopping, tally, facts })
    }

    /// The outcome of a part of a statement, within its limits. Failures are counted.
    async fn limited<T>(&self, part: impl Future<Output = Result<T, Fault>>) -> Result<T, Status> {
        let outcome = Limit::begin(self.statement_timeout, &self.stopping).unless(part).await;
        outcome.map_err(|fault| {
            self.tally.failures.add_one(fault.class);
            if fault.class == ErrorClass::Internal {
                tracing::error!("a statement failed: {fault}");
            }
            fault.into()
        })
    }

    async fn rows(&self, client: &Client, handle: &Handle) -> Result<Frames, Status> {
        self.tally.statements.add_one();
        let limit = Limit::begin(self.statement_timeout, &self.stopping);
        let answer = self.limited(async {
            let values = only_row(handle)?;
            client.run(&handle.text, &values, handle.part()).await
        });
        Ok(match Box::pin(answer).await? {
            Answer::Rows(rows) => answers::frames(rows, limit, self.tally.clone()),
            Answer::Done { .. } => answers::nothing(),
        })
    }

    /// What a client asks for to get all rows of a statement: the statement itself, or its parts, which it can read at once.
    async fn parts(&self, client: &Client, handle: &Handle) -> Result<Vec<Handle>, Status> {
        let parts = self.limited(async {
            let values = only_row(handle)?;
            client.parts(&handle.text, &values).await
        });
        let parts = Box::pin(parts).await?;
        Ok(if parts.is_empty() {
            vec![handle.clone()]
        } else {
            parts.into_iter().map(|part| handle.with_part(part)).collect()
        })
    }

    /// Runs a statement that changes something; the number of rows that it has changed.
    async fn change(&self, client: &Client, text: &str, values: &[ScalarValue]) -> Result<i64, Status> {
        self.tally.statements.add_one();
        let changed = self.limited(async {
            match client.run(text, values, None).await? {
                Answer::Done { rows, .. } => Ok(rows.unwrap_or_default()),
                Answer::Rows(_) => {
                    let message = "the statement gives rows: run it as a query";
                    Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlUnsupported, message))
                }
            }
        });
        Ok(count(Box::pin(changed).await?))
    }

    /// What is asked with `asked`, which is also the ticket for its rows.
    async fn about<M: ProstMessageExt>(&self, asked: &M, columns: &Schema, request: Asked) -> Answered<FlightInfo> {
        self.callers.client(&request).await?;
        Ok(info(request, [asked], encoded(columns)?))
    }

    async fn listed(&self, request: &Request<Ticket>, rows: Result<RecordBatch, FlightError>) -> Answered<Frames> {
        self.callers.client(request).await?;
        Ok(Response::new(answers::whole(rows?)))
    }
}

/// Rows of values that the statement was given.
fn bound(handle: &Handle) -> Result<Vec<Vec<ScalarValue>>, Fault> {
    let mut rows = Vec::new();
    for batch in handle.values()? {
        rows.extend(parameters::rows(&batch)?);
    }
    Ok(rows)
}

/// The values for the parameters of a query.
fn only_row(handle: &Handle) -> Result<Vec<ScalarValue>, Fault> {
    let mut rows = bound(handle)?;
    let values = rows.pop().unwrap_or_default();
    if rows.is_empty() {
        return Ok(values);
    }
    let message = "a query takes one row of values for its parameters, and there are several";
    Err(Fault::new(ErrorClass::InvalidJob, "parameters", message))
}

fn count(rows: u64) -> i64 {
    i64::try_from(rows).unwrap_or(i64::MAX)
}

/// Where the rows of each ticket are: here, which an empty list of locations means. Workers cannot be reached from everywhere.
fn info<'a, T: ProstMessageExt + 'a>(
    request: Asked,
    tickets: impl IntoIterator<Item = &'a T>,
    columns: Bytes,
) -> Response<FlightInfo> {
    let mut info = FlightInfo::new().with_descriptor(request.into_inner());
    for ticket in tickets {
        let ticket = Ticket::new(ticket.as_any().encode_to_vec());
        info = info.with_endpoint(FlightEndpoint::new().with_ticket(ticket));
    }
    info.schema = columns;
    Response::new(info)
}

fn without_transaction(transaction: Option<&Bytes>) -> Result<(), Fault> {
    match transaction {
        None => Ok(()),
        Some(_) => {
            let message = "transactions are not supported: switch autocommit on";
            Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::SqlUnsupported, message))
        }
    }
}

#[lake_macros::async_impl]
impl FlightSqlService for Service {
    type FlightService = Self;

    async fn do_handshake(
        &self,
        request: Request<Streaming<HandshakeRequest>>,
    ) -> Answered<BoxStream<'static, Result<HandshakeResponse, Status>>> {
        let (credentials, visitor) = (credentials(&request)?, visitor(&request)?.clone());
        let token = self.callers.log_in(credentials, &visitor).await?;
        let header: AsciiMetadataValue =
            format!("Bearer {token}").parse().map_err(|_| Fault::internal("a token is no header"))?;
        let answer = HandshakeResponse { protocol_version: 0, payload: token.into() };
        let mut response = Response::new(stream::iter([Ok(answer)]).boxed());
        response.metadata_mut().insert("authorization", header);
        Ok(response)
    }

    // Statements

    async fn get_flight_info_statement(&self, query: CommandStatementQuery, request: Asked) -> Answered<FlightInfo> {
        let client = self.callers.client(&request).await?;
        without_transaction(query.transaction_id.as_ref())?;
        let prepared = self.limited(client.prepare(&query.query)).await?;
        let handle = Handle::new(query.query, prepared.columns(), client.language)?;
        let parts = self.parts(&client, &handle).await?;
        let ticket = |part: &Handle| TicketStatementQuery { statement_handle: part.written() };
        Ok(info(request, &parts.iter().map(ticket).collect::<Vec<_>>(), handle.columns))
    }

    async fn do_get_statement(&self, ticket: TicketStatementQuery, request: Request<Ticket>) -> Answered<Frames> {
        let client = self.callers.client(&request).await?;
        let handle = Handle::read(&ticket.statement_handle, client.language)?;
        Ok(Response::new(self.rows(&client, &handle).await?))
    }

    async fn do_put_statement_update(
        &self,
        update: CommandStatementUpdate,
        request: Request<PeekableFlightDataStream>,
    ) -> Result<i64, Status> {
        let client = self.callers.client(&request).await?;
        without_transaction(update.transaction_id.as_ref())?;
        self.change(&client, &update.query, &[]).await
    }

    async fn do_put_statement_ingest(
        &self,
        command: CommandStatementIngest,
        request: Request<PeekableFlightDataStream>,
    ) -> Result<i64, Status> {
        let client = self.callers.client(&request).await?;
        self.tally.statements.add_one();
        let ingested =
            ingest::ingest(&client.warehouse, client.caller(), client.schema(), command, request.into_inner());
        Ok(count(Box::pin(self.limited(Box::pin(ingested))).await?))
    }

    /// For a table without rows, ADBC sends no message at all, and so neither its name nor its columns.
    async fn do_put_error_callback(
        &self,
        _request: Request<PeekableFlightDataStream>,
        _error: DoPutError,
    ) -> Answered<<Self as FlightService>::DoPutStream> {
        let message = "the client has sent no command, as ADBC does for an ingest without rows: leave that out, or write \
                       CREATE TABLE";
        Err(ingest::invalid(message).into())
    }

    // Prepared statements

    async fn do_action_create_prepared_statement(
        &self,
        query: ActionCreatePreparedStatementRequest,
        request: Request<Action>,
    ) -> Result<ActionCreatePreparedStatementResult, Status> {
        let client = self.callers.client(&request).await?;
        without_transaction(query.transaction_id.as_ref())?;
        let text = if client.language == Language::Spark { query.query } else { parameters::numbered(&query.query) };
        let prepared = self.limited(client.prepare(&text)).await?;
        let parameter_schema = match prepared.parameters() {
            [] => Bytes::new(),
            types => encoded(&parameters::columns(types))?,
        };
        let handle = Handle::new(text, prepared.columns(), client.language)?;
        Ok(ActionCreatePreparedStatementResult {
            prepared_statement_handle: handle.written(),
            dataset_schema: handle.columns,
            parameter_schema,
        })
    }

    /// Nothing is kept of it here.
    async fn do_action_close_prepared_statement(
        &self,
        _query: ActionClosePreparedStatementRequest,
        request: Request<Action>,
    ) -> Result<(), Status> {
        self.callers.client(&request).await.map(drop)
    }

    /// The values become a part of the handle.
    async fn do_put_prepared_statement_query(
        &self,
        query: CommandPreparedStatementQuery,
        request: Request<PeekableFlightDataStream>,
    ) -> Result<DoPutPreparedStatementResult, Status> {
        let client = self.callers.client(&request).await?;
        let handle = Handle::read(&query.prepared_statement_handle, client.language)?;
        let mut received = ingest::received(request.into_inner());
        let (mut batches, mut bytes) = (Vec::new(), 0_usize);
        while let Some(batch) = received.try_next().await.map_err(ingest::refused)? {
            bytes = bytes.saturating_add(batch.get_array_memory_size());
            batches.push(batch);
            if bytes > MOST_RECEIVED {
                let message = "there are too many values for the parameters: send rows to ingest instead";
                return Err(Fault::new(ErrorClass::InvalidJob, "parameters", message).into());
            }
        }
        let handle = handle.with_values(&batches)?;
        Ok(DoPutPreparedStatementResult { prepared_statement_handle: Some(handle.written()) })
    }

    async fn get_flight_info_prepared_statement(
        &self,
        query: CommandPreparedStatementQuery,
        request: Asked,
    ) -> Answered<FlightInfo> {
        let client = self.callers.client(&request).await?;
        let handle = Handle::read(&query.prepared_statement_handle, client.language)?;
        let parts = self.parts(&client, &handle).await?;
        let ticket = |part: &Handle| CommandPreparedStatementQuery { prepared_statement_handle: part.written() };
        Ok(info(request, &parts.iter().map(ticket).collect::<Vec<_>>(), handle.columns))
    }

    async fn do_get_prepared_statement(
        &self,
        query: CommandPreparedStatementQuery,
        request: Request<Ticket>,
    ) -> Answered<Frames> {
        let client = self.callers.client(&request).await?;
        let handle = Handle::read(&query.prepared_statement_handle, client.language)?;
        Ok(Response::new(self.rows(&client, &handle).await?))
    }

    /// Runs it for each row of values: those that come with the call, or else those of the handle.
    async fn do_put_prepared_statement_update(
        &self,
        query: CommandPreparedStatementUpdate,
        request: Request<PeekableFlightDataStream>,
    ) -> Result<i64, Status> {
        let client = self.callers.client(&request).await?;
        let handle = Handle::read(&query.prepared_statement_handle, client.language)?;
        let mut received = ingest::received(request.into_inner());
        let (mut changed, mut has_run) = (0_i64, false);
        while let Some(batch) = received.try_next().await.map_err(ingest::refused)? {
            for values in parameters::rows(&batch)? {
                changed = changed.saturating_add(self.change(&client, &handle.text, &values).await?);
                has_run = true;
            }
        }
        if has_run {
            return Ok(changed);
        }
        let mut rows = bound(&handle)?;
        if rows.is_empty() {
            rows.push(Vec::new());
        }
        for values in rows {
            changed = changed.saturating_add(self.change(&client, &handle.text, &values).await?);
        }
        Ok(changed)
    }

    // What there is

    async fn get_flight_info_sql_info(&self, asked: CommandGetSqlInfo, request: Asked) -> Answered<FlightInfo> {
        self.about(&asked, &self.facts.schema(), request).await
    }

    async fn do_get_sql_info(&self, asked: CommandGetSqlInfo, request: Request<Ticket>) -> Answered<Frames> {
        let facts = listing::facts(dialect::from_headers(request.metadata())?);
        self.listed(&request, facts.and_then(|facts| facts.record_batch(asked.info))).await
    }

    async fn get_flight_info_catalogs(&self, asked: CommandGetCatalogs, request: Asked) -> Answered<FlightInfo> {
        self.about(&asked, &asked.into_builder().schema(), request).await
    }

    async fn do_get_catalogs(&self, _asked: CommandGetCatalogs, request: Request<Ticket>) -> Answered<Frames> {
        self.listed(&request, listing::catalogs()).await
    }

    async fn get_flight_info_schemas(&self, asked: CommandGetDbSchemas, request: Asked) -> Answered<FlightInfo> {
        self.about(&asked, &asked.clone().into_builder().schema(), request).await
    }

    async fn do_get_schemas(&self, asked: CommandGetDbSchemas, request: Request<Ticket>) -> Answered<Frames> {
        let client = self.callers.client(&request).await?;
        let schemas = self.limited(async { Ok(schemas::schemas(&client.warehouse).await?) }).await?;
        self.listed(&request, listing::schemas(asked, &schemas)).await
    }

    async fn get_flight_info_tables(&self, asked: CommandGetTables, request: Asked) -> Answered<FlightInfo> {
        self.about(&asked, &asked.clone().into_builder().schema(), request).await
    }

    async fn do_get_tables(&self, asked: CommandGetTables, request: Request<Ticket>) -> Answered<Frames> {
        let client = self.callers.client(&request).await?;
        let entries = self.limited(async { Ok(apart::entries(&client.warehouse).await?) }).await?;
        self.listed(&request, listing::tables(asked, &entries)).await
    }

    async fn get_flight_info_table_types(&self, asked: CommandGetTableTypes, request: Asked) -> Answered<FlightInfo> {
        self.about(&asked, &asked.into_builder().schema(), request).await
    }

    async fn do_get_table_types(&self, asked: CommandGetTableTypes, request: Request<Ticket>) -> Answered<Frames> {
        self.listed(&request, listing::table_types(asked)).await
    }

    async fn get_flight_info_primary_keys(&self, asked: CommandGetPrimaryKeys, request: Asked) -> Answered<FlightInfo> {
        self.about(&asked, &listing::PRIMARY_KEYS, request).await
    }

    async fn do_get_primary_keys(&self, _asked: CommandGetPrimaryKeys, request: Request<Ticket>) -> Answered<Frames> {
        self.listed(&request, Ok(RecordBatch::new_empty(listing::PRIMARY_KEYS.clone()))).await
    }

    async fn get_flight_info_exported_keys(
        &self,
        asked: CommandGetExportedKeys,
        request: Asked,
    ) -> Answered<FlightInfo> {
        self.about(&asked, &listing::FOREIGN_KEYS, request).await
    }

    async fn do_get_exported_keys(&self, _asked: CommandGetExportedKeys, request: Request<Ticket>) -> Answered<Frames> {
        self.listed(&request, Ok(RecordBatch::new_empty(listing::FOREIGN_KEYS.clone()))).await
    }

    async fn get_flight_info_imported_keys(
        &self,
        asked: CommandGetImportedKeys,
        request: Asked,
    ) -> Answered<FlightInfo> {
        self.about(&asked, &listing::FOREIGN_KEYS, request).await
    }

    async fn do_get_imported_keys(&self, _asked: CommandGetImportedKeys, request: Request<Ticket>) -> Answered<Frames> {
        self.listed(&request, Ok(RecordBatch::new_empty(listing::FOREIGN_KEYS.clone()))).await
    }

    async fn get_flight_info_cross_reference(
        &self,
        asked: CommandGetCrossReference,
        request: Asked,
    ) -> Answered<FlightInfo> {
        self.about(&asked, &listing::FOREIGN_KEYS, request).await
    }

    async fn do_get_cross_reference(
        &self,
        _asked: CommandGetCrossReference,
        request: Request<Ticket>,
    ) -> Answered<Frames> {
        self.listed(&request, Ok(RecordBatch::new_empty(listing::FOREIGN_KEYS.clone()))).await
    }

    /// All facts are known from the start.
    async fn register_sql_info(&self, _id: i32, _result: &SqlInfo) {}

    // Sessions

    async fn list_custom_actions(&self) -> Option<Vec<Result<ActionType, Status>>> {
        let description = "Ends the session of a client that has logged in".to_owned();
        Some(vec![Ok(ActionType { r#type: CLOSE_SESSION.to_owned(), description })])
    }

    async fn do_action_fallback(&self, request: Request<Action>) -> Answered<<Self as FlightService>::DoActionStream> {
        self.callers.client(&request).await?;
        if request.get_ref().r#type != CLOSE_SESSION {
            return Err(Status::unimplemented(format!("there is no action '{}' here", request.get_ref().r#type)));
        }
        self.callers.log_out(request.metadata());
        let closed = arrow_flight::Result::new(Bytes::from_static(CLOSED));
        Ok(Response::new(stream::iter([Ok(closed)]).boxed()))
    }
}
