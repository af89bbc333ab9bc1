//! A session of a gateway. Spark Connect and Flight SQL deliver Arrow, so their dialects have one format of values.

use std::sync::Arc;

use anyhow::{Context, Result};
use arrow::array::{ArrayRef, RecordBatch, StringArray};
use arrow::datatypes::{DataType, Field, Schema};
use arrow::ipc::reader::StreamReader;
use arrow_flight::error::FlightError;
use arrow_flight::sql::client::FlightSqlServiceClient;
use futures::TryStreamExt as _;
use lake_proto::Fault;
use lake_spark_proto::execute_plan_response::ResponseType;
use lake_spark_proto::plan::OpType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::spark_connect_service_client::SparkConnectServiceClient;
use lake_spark_proto::{ExecutePlanRequest, Plan, Relation, Sql};
use lake_tests::DEADLINE;
use prost::Message as _;
use sqllogictest::{DB, DBOutput, DefaultColumnType};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tokio_postgres::{NoTls, SimpleQueryMessage};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};
use uuid::Uuid;

use crate::rows;

/// A query that begins with this line has the names of its columns as its first row.
pub(crate) const WITH_HEADER: &str = "-- header\n";

#[derive(Clone, Copy)]
pub(crate) enum Dialect {
    /// The SQL of jobs of version 2, over Spark Connect.
    Spark,
    /// The SQL of jobs of version 1, over Flight SQL.
    Version1,
    /// PostgreSQL's, over its protocol.
    Postgres,
}

impl Dialect {
    pub(crate) const ALL: [Self; 3] = [Self::Spark, Self::Version1, Self::Postgres];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Spark => "spark",
            Self::Version1 => "version1",
            Self::Postgres => "postgres",
        }
    }
}

pub(crate) struct Client {
    connection: Connection,
    runtime: Runtime,
}

enum Connection {
    Spark(Channel, Uuid),
    /// In Flight SQL the connection is the session.
    Flight(Channel),
    Postgres(tokio_postgres::Client),
}

impl Client {
    pub(crate) fn connect(dialect: Dialect, url: &str) -> Result<Self, Fault> {
        let runtime = Builder::new_current_thread().enable_all().build().map_err(fault)?;
        let channel = || runtime.block_on(Endpoint::from_shared(url.to_owned())?.connect());
        let connection = match dialect {
            Dialect::Spark => Connection::Spark(channel().map_err(fault)?, Uuid::new_v4()),
            Dialect::Version1 => Connection::Flight(channel().map_err(fault)?),
            Dialect::Postgres => {
                let (client, socket) = runtime.block_on(tokio_postgres::connect(url, NoTls)).map_err(fault)?;
                runtime.spawn(socket);
                Connection::Postgres(client)
            }
        };
        Ok(Self { connection, runtime })
    }

    async fn query(&self, sql: &str) -> Result<(Schema, Vec<RecordBatch>)> {
        match &self.connection {
            Connection::Spark(channel, session) => {
                timeout(DEADLINE, Self::query_spark_connect(channel, *session, sql)).await?
            }
            Connection::Flight(channel) => timeout(DEADLINE, Self::query_flight(channel, sql)).await?,
            Connection::Postgres(client) => timeout(DEADLINE, Self::query_postgres(client, sql)).await?,
        }
    }

    /// Values are strings, as the server writes them.
    async fn query_postgres(client: &tokio_postgres::Client, sql: &str) -> Result<(Schema, Vec<RecordBatch>)> {
        let (mut schema, mut batches) = (Schema::empty(), Vec::new());
        for message in client.simple_query(sql).await? {
            if let SimpleQueryMessage::RowDescription(columns) = message {
                let fields = columns.iter().map(|column| Field::new(column.name(), DataType::Utf8, true));
                schema = Schema::new(fields.collect::<Vec<_>>());
            } else if let SimpleQueryMessage::Row(row) = message {
                let values = (0..row.len()).map(|index| Arc::new(StringArray::from(vec![row.get(index)])) as ArrayRef);
                batches.push(RecordBatch::try_new(Arc::new(schema.clone()), values.collect())?);
            }
        }
        Ok((schema, batches))
    }

    async fn query_spark_connect(channel: &Channel, session: Uuid, sql: &str) -> Result<(Schema, Vec<RecordBatch>)> {
        let query = Sql { query: sql.to_owned(), ..Sql::default() };
        let relation = Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() };
        let plan = Plan { op_type: Some(OpType::Root(relation.encode_to_vec().into())) };
        let request = ExecutePlanRequest {
            session_id: session.to_string(),
            operation_id: Some(Uuid::new_v4().to_string()),
            plan: Some(plan.encode_to_vec().into()),
            ..ExecutePlanRequest::default()
        };
        let mut responses = SparkConnectServiceClient::new(channel.clone()).execute_plan(request).await?.into_inner();
        let (mut schema, mut batches) = (Schema::empty(), Vec::new());
        while let Some(response) = responses.message().await? {
            if let Some(ResponseType::ArrowBatch(batch)) = response.response_type {
                let reader = StreamReader::try_new(&batch.data[..], None)?;
                schema = reader.schema().as_ref().clone();
                batches.extend(reader.collect::<Result<Vec<_>, _>>()?);
            }
        }
        Ok((schema, batches))
    }

    async fn query_flight(channel: &Channel, sql: &str) -> Result<(Schema, Vec<RecordBatch>)> {
        let mut client = FlightSqlServiceClient::new(channel.clone());
        let info = client.execute(sql.to_owned(), None).await?;
        let mut batches = Vec::new();
        for endpoint in &info.endpoint {
            let part = client.do_get(endpoint.ticket.clone().context("an endpoint without a ticket")?).await?;
            batches.extend(part.try_collect::<Vec<_>>().await?);
        }
        // A statement without rows has no schema.
        let schema = if info.schema.is_empty() { Schema::empty() } else { info.try_decode_schema()? };
        Ok((schema, batches))
    }
}

impl DB for Client {
    type Error = Fault;
    type ColumnType = DefaultColumnType;

    fn run(&mut self, sql: &str) -> Result<DBOutput<DefaultColumnType>, Fault> {
        let (schema, batches) =
            self.runtime.block_on(self.query(sql.trim_start_matches(WITH_HEADER))).map_err(fault)?;
        let mut lines = Vec::from_iter(sql.starts_with(WITH_HEADER).then(|| rows::header(&schema)));
        for batch in &batches {
            lines.extend(rows::lines(batch).map_err(fault)?);
        }
        // A row is one value to `sqllogictest`, which would join several by blanks.
        let rows = lines.into_iter().map(|line| vec![line]).collect();
        Ok(DBOutput::Rows { types: vec![DefaultColumnType::Text; schema.fields().len()], rows })
    }
}

/// The error as files match it: `message (class/code)`, which is how Spark Connect sends it, or `message (SQLSTATE)`.
fn fault(error: impl Into<anyhow::Error>) -> Fault {
    let error = error.into();
    if let Some(error) = error.downcast_ref().and_then(tokio_postgres::Error::as_db_error) {
        return Fault::internal(format!("{} ({})", error.message(), error.code().code()));
    }
    match (error.downcast_ref::<Status>(), error.downcast_ref::<FlightError>()) {
        (Some(status), _) => Fault::from(status.clone()),
        (_, Some(FlightError::Tonic(status))) => {
            let fault = Fault::from(Status::clone(status));
            Fault { message: format!("{fault} ({}/{})", fault.class, fault.code), ..fault }
        }
        _ => Fault::internal(format!("{error:#}")),
    }
}
