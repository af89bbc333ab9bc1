//! Gives the rows of a batch to its sink. Edge.
//!
//! Tables, files and memory take a batch that comes again once. Kafka and functions get it again.

mod memory;
mod request;

use std::sync::Arc;

use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::TryStreamExt as _;
use futures::future::{Either, select};
use lake_engine_base::batches::plain_columns;
use lake_engine_base::dialect::STREAM_BATCH;
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_kafka::spark::Writer;
use lake_engine_streaming::{BatchRows, Checkpoint, FileSink, Options, Output, OutputMode, StreamPlan};
use lake_engine_warehouse::{Creation, SaveMode, TableWrite};
use lake_gateway_base::schemas::PUBLIC;
use lake_proto::{ErrorClass, Fault};
use lake_syntax::{Origin, Plan, Transform, Tree};
use serde_json::{Value, json};

use self::memory::MemorySink;
pub(super) use self::request::SinkRequest;
pub(crate) use self::request::check_sink_format;
use self::request::transactions;
use super::handle::Handle;
use super::views;
use crate::client::{Client, LocalCheckpoint};
use crate::part::Query;
use crate::topics;
use crate::translator::numbered_names;

/// An open sink.
pub(super) struct Sink {
    kind: Kind,
    /// Those of the query, under their own names.
    columns: SchemaRef,
}

enum Kind {
    Table(String, Box<TableWrite>),
    Files(Box<FileSink>),
    /// It connects at its first batch.
    Kafka(Options, Option<Box<Writer>>),
    Memory(Arc<MemorySink>),
    Function(String),
    Discard,
}

impl Sink {
    /// Refuses a query that the sink cannot take, and makes its table or view.
    pub(super) async fn open(
        client: &Client,
        request: SinkRequest,
        columns: SchemaRef,
        (checkpoint, plan, mode): (&Checkpoint, &StreamPlan, OutputMode),
    ) -> Result<Self, Fault> {
        let refused = |message: &str| Err(EngineError::invalid("stream-query", message).into());
        let kind = match request {
            SinkRequest::Table(..) if mode == OutputMode::Update && !plan.is_stateless() => {
                return refused("a Delta table does not take the output mode update: merge in foreachBatch()");
            }
            SinkRequest::Table(name, mut write) => {
                // The table would skip every batch up to its last one.
                let written = Box::pin(transactions(client, &name)).await?.remove(&checkpoint.id);
                if let Some(batch) = written.filter(|_| written > checkpoint.last_batch().map(u64::cast_signed)) {
                    let message = format!(
                        "{name} has batch {batch} of this query, which its checkpoint has not reached: restore the newest \
                         checkpoint, or remove all of its folder to begin again"
                    );
                    return Err(EngineError::invalid("stream-checkpoint", message).into());
                }
                if write.creation == Creation::InCatalog {
                    let empty = Arc::new(datafusion::datasource::empty::EmptyTable::new(numbered(&columns)));
                    let create = TableWrite { mode: SaveMode::Ignore, is_streaming: false, ..write.as_ref().clone() };
                    Box::pin(write_table(client, (&name, create), empty, &columns)).await?;
                }
                write.mode = if mode == OutputMode::Complete { SaveMode::Overwrite } else { SaveMode::Append };
                write.is_dynamic = Some(false);
                Kind::Table(name, write)
            }
            SinkRequest::Files(_) if mode != OutputMode::Append => {
                return refused(
                    "plain files take only the output mode append: write a Delta table, or use foreachBatch()",
                );
            }
            SinkRequest::Files(target) => {
                let stores = client.warehouse.stores().clone();
                Kind::Files(Box::new(FileSink::open(stores, target, checkpoint).await?))
            }
            SinkRequest::Kafka(options) => {
                topics::check_rows(&options, &columns)?;
                Kind::Kafka(options, None)
            }
            SinkRequest::Memory(_) if mode != OutputMode::Complete && checkpoint.last_batch().is_some() => {
                return refused(
                    "the sink 'memory' has lost the rows of this checkpoint: remove the folder, or name none",
                );
            }
            SinkRequest::Memory(name) => {
                let nullable = columns.fields().iter().map(|field| field.as_ref().clone().with_nullable(true));
                let plain = plain_columns(&Schema::new(nullable.collect::<Vec<_>>()));
                let table = Arc::new(MemorySink::new(plain, mode == OutputMode::Complete));
                let lent = Box::pin(views::view_of_table(client, vec![name.clone()], table.clone(), true)).await?;
                client.add_view(&name, vec![lent]);
                Kind::Memory(table)
            }
            SinkRequest::Function(format) => Kind::Function(format),
            SinkRequest::Discard => Kind::Discard,
        };
        Ok(Self { kind, columns })
    }

    /// Gives the number of rows, where that is known.
    pub(super) async fn write(
        &mut self,
        client: &Client,
        handle: &Handle,
        batch: u64,
        output: &Output,
    ) -> Result<Option<u64>, Fault> {
        let columns = &self.columns;

        Ok(match &mut self.kind {
            Kind::Table(name, write) => {
                let table = client.session.plan_as_table(output.context.clone(), output.plan.clone())?;
                let write = TableWrite {
                    transaction: Some((handle.id.clone(), batch.cast_signed())),
                    ..write.as_ref().clone()
                };
                Box::pin(write_table(client, (name, write), table, columns)).await.map(|()| None)?
            }
            Kind::Files(files) => {
                Box::pin(files.write(batch, &client.session, &output.context, named_plan(output, columns)?))
                    .await
                    .map(|()| None)?
            }
            Kind::Kafka(options, writer) => {
                let writer = match writer {
                    Some(writer) => writer,
                    None => writer.insert(Box::new(Box::pin(topics::writer(options)).await?)),
                };
                let plan = named_plan(output, columns)?;
                let rows = Box::pin(client.session.execute_plan(&output.context, &plan, &handle.explanation)).await?;
                Some(writer.write(rows).await?)
            }
            Kind::Memory(table) => Some(table.write(batch, execute(client, handle, output).await?).await?),
            Kind::Function(_) => {
                Box::pin(call_function(client, handle, batch, (output, columns))).await.map(|()| None)?
            }
            Kind::Discard => {
                let count = execute(client, handle, output)
                    .await?
                    .try_fold(0, |sum, rows| async move { Ok(sum + rows.num_rows()) });
                Some(count.await.map_err(EngineError::from)? as u64)
            }
        })
    }

    /// Its part of a query's progress. As in Spark, -1 is a number that is not known.
    pub(super) fn progress(&self, rows: Option<u64>) -> Value {
        let description = match &self.kind {
            Kind::Table(name, _) => format!("DeltaSink[{name}]"),
            Kind::Files(files) => format!("FileSink[{}]", files.target.url),
            Kind::Kafka(..) => "KafkaSink".to_owned(),
            Kind::Memory(_) => "MemorySink".to_owned(),
            Kind::Function(format) if format == "console" => "ConsoleSink".to_owned(),
            Kind::Function(_) => "ForeachBatchSink".to_owned(),
            Kind::Discard => "noop-table".to_owned(),
        };
        json!({"description": description, "numOutputRows": rows.map_or(-1, u64::cast_signed)})
    }
}

/// Writes a table with numbered columns under the names of `columns`.
async fn write_table(
    client: &Client,
    (target, write): (&str, TableWrite),
    rows: Arc<dyn datafusion::catalog::TableProvider>,
    columns: &Schema,
) -> Result<(), Fault> {
    let (name, mut tree) = (batch_name(), Tree::default());
    let _lent = client.lend(&name, rows)?;
    let table = Plan::Table { name: vec![PUBLIC.to_owned(), name], version: None, is_stream: false };
    let input = tree.add_plan(table, Origin::Unknown);
    let root =
        tree.add_plan(Plan::Transform { input, transform: Box::new(Transform::ToDf(names(columns))) }, Origin::Unknown);
    let query =
        Query { tree: Some(lake_syntax::Query { tree, root }), ..Query::new("-- a batch of a stream".to_owned()) };
    client.write(target, &query, write).await
}

/// Stores the rows, so that they are the same each time they are read, and waits for them and for the program's function.
async fn call_function(
    client: &Client,
    handle: &Handle,
    batch: u64,
    (output, columns): (&Output, &Schema),
) -> Result<(), Fault> {
    /// Takes the rows away, also when the query is aborted.
    struct Offer<'a>(&'a Client, String);
    impl Drop for Offer<'_> {
        fn drop(&mut self) {
            self.0.local_checkpoints.lock().remove(&self.1);
        }
    }
    let BatchRows { table, rest } =
        Box::pin(BatchRows::store(&client.session, output, &handle.explanation, numbered(columns))).await?;
    let offer = Offer(client, batch_name());
    let stored = LocalCheckpoint { names: names(columns), _table: client.lend(&offer.1, table)? };
    client.local_checkpoints.lock().insert(offer.1.clone(), stored);
    handle.status.send_modify(|status| (status.offered, status.outcome) = (Some((batch, offer.1.clone())), None));
    let function = Box::pin(async move {
        let outcome = handle.wait(|status| status.outcome.clone()).await;
        drop(offer);
        outcome.map_err(|error| {
            let message = format!("the function has failed on batch {batch}: {error}");
            Fault::new(ErrorClass::InvalidJob, ErrorCode::PythonException, message)
        })
    });
    match select(rest, function).await {
        // An error of the rows is the cause of the function's, and its class decides whether the batch is tried again.
        Either::Left((stored, function)) => stored.map_err(Fault::from).and(function.await),
        Either::Right((Ok(()), rest)) => Ok(rest.await?),
        Either::Right((failure, _)) => failure,
    }
}

async fn execute(client: &Client, handle: &Handle, output: &Output) -> Result<SendableRecordBatchStream, EngineError> {
    Box::pin(client.session.execute_plan(&output.context, &output.plan, &handle.explanation)).await
}

/// The rows under the names of `columns`.
fn named_plan(output: &Output, columns: &Schema) -> Result<LogicalPlan, EngineError> {
    let values = output
        .plan
        .schema()
        .columns()
        .into_iter()
        .zip(names(columns))
        .map(|(column, name)| Expr::Column(column).alias(name));
    Ok(LogicalPlanBuilder::from(output.plan.clone()).project(values)?.build()?)
}

fn names(columns: &Schema) -> Vec<String> {
    columns.fields().iter().map(|field| field.name().clone()).collect()
}

fn numbered(columns: &Schema) -> SchemaRef {
    let fields = columns.fields().iter().zip(numbered_names(columns.fields().len()));
    let fields = fields.map(|(field, name)| field.as_ref().clone().with_name(name).with_nullable(true));
    Arc::new(Schema::new(fields.collect::<Vec<Field>>()))
}

fn batch_name() -> String {
    format!("{STREAM_BATCH}{}", uuid::Uuid::new_v4().simple())
}
