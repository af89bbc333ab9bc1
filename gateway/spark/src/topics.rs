//! `spark.read` and `df.write` in the format `kafka`. Edge.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::catalog::TableProvider;
use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_base::EngineError;
use lake_engine_kafka::spark::{Compression, Connection, Isolation, ProducerOptions, Writer, check_columns};
use lake_engine_streaming::Options;
use lake_engine_streaming::source::{KafkaTable, brokers};
use lake_gateway_base::apart::apart;
use lake_proto::Fault;

use crate::client::Client;
use crate::options::{Direction, check};
use crate::problem::unsupported;

/// The options of such a reader or writer.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for one that is refused, and on a shared gateway, whose programs choose no hosts.
pub(crate) fn options(
    client: &Client,
    direction: Direction,
    given: &HashMap<String, String>,
) -> Result<Options, Fault> {
    if !client.warehouse.policy().has_process_rights {
        return Err(unsupported("the format 'kafka' on a shared gateway", "start the program with spark-submit"));
    }
    check("kafka", direction, given)?;
    Ok(Options::new(given))
}

/// # Errors
/// Those of the options and of the brokers.
pub(crate) async fn read(client: &Client, options: Options) -> Result<Arc<dyn TableProvider>, Fault> {
    let table = apart(move || KafkaTable::open(options)).await?;
    client.session.warn_of_topic_read(table.offsets);
    Ok(Arc::new(table))
}

/// # Errors
/// Those of the options, the rows and the brokers.
pub(crate) async fn write(options: Options, rows: SendableRecordBatchStream) -> Result<(), Fault> {
    check_rows(&options, &rows.schema())?;
    Ok(apart(move || async move { writer(&options).await?.write(rows).await.map(drop) }).await?)
}

pub(crate) fn check_rows(options: &Options, columns: &Schema) -> Result<(), EngineError> {
    brokers(options)?;
    producer_options(options)?;
    check_columns(columns, options.get("topic").is_some())
}

pub(crate) async fn writer(options: &Options) -> Result<Writer, EngineError> {
    let (topic, producer) = (options.get("topic").map(|topic| topic.trim().to_owned()), producer_options(options)?);
    Ok(Writer::new(Connection::open(&brokers(options)?, Isolation::ReadCommitted).await?, topic, producer))
}

fn producer_options(options: &Options) -> Result<ProducerOptions, EngineError> {
    const COMPRESSION: &str = "kafka.compression.type";
    let compression = Compression::parse(options.get(COMPRESSION).unwrap_or("none").trim());
    Ok(ProducerOptions {
        max_request_bytes: options.positive("kafka.max.request.size")?,
        compression: compression
            .ok_or_else(|| options.invalid_value(COMPRESSION, "none, gzip, snappy, lz4 or zstd"))?,
    })
}
