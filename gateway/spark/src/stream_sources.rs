//! What `spark.readStream` names, as a source of the engine. Edge: opens it.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use lake_engine_base::EngineError;
use lake_engine_base::read_set::ReadSet;
use lake_engine_files::spark::Format;
use lake_engine_streaming::Options;
use lake_engine_streaming::source::{DeltaSource, FileSource, KafkaSource, RateSource, Source};
use lake_gateway_base::apart::apart;
use lake_proto::Fault;
use lake_spark_proto::read::{DataSource, ReadType};

use crate::client::Client;
use crate::files::{Reading, file_format, path_option};
use crate::names::table;
use crate::options::{Direction, Verdict, check_stream, stream_verdict};
use crate::problem::unsupported;
use crate::tables::{by_path, dotted};

const CALL: &str = "spark.readStream";
const SCHEMA_INFERENCE: &str = "spark.sql.streaming.schemaInference";

/// One source of a data frame.
#[derive(Debug, Clone)]
pub(crate) struct StreamRead {
    kind: Kind,
    pub(crate) options: Options,
    /// The client's number of the data frame. A query that has it twice reads it once.
    pub(crate) plan_id: Option<i64>,
    /// For people.
    pub(crate) description: String,
}

#[derive(Debug, Clone)]
enum Kind {
    /// By its name in SQL.
    Table(String),
    Files(Reading),
    AutoLoader(Reading),
    Kafka,
    Rate,
    RatePerBatch,
}

impl StreamRead {
    /// `format` is that of a `DataSource`, in lower case.
    ///
    /// # Errors
    /// `invalid-job` for a format or an option that is refused.
    pub(crate) fn new(client: &Client, read: &ReadType, format: &str, plan_id: Option<i64>) -> Result<Self, Fault> {
        let source = match read {
            ReadType::NamedTable(named) => {
                check_stream("delta", Direction::Read, &named.options)?
                    .into_iter()
                    .for_each(|warning| client.warn(warning));
                let (name, options) = (dotted(&named.unparsed_identifier), Options::new(&named.options));
                return Ok(Self { description: name.clone(), kind: Kind::Table(name), options, plan_id });
            }
            ReadType::DataSource(source) => source,
        };
        check_source_format(format)?;
        let options = Options::new(&source.options);
        let path = source.paths.first().cloned().or_else(|| path_option(&source.options));
        let description = format!("{format}.`{}`", path.as_deref().or(options.get("subscribe")).unwrap_or_default());
        let path =
            || path.clone().ok_or_else(|| unsupported(&format!("{CALL} of '{format}' without a path"), "name one"));
        let has_schema = source.schema.as_ref().is_some_and(|schema| !schema.is_empty());
        if ["delta", "iceberg", "kafka", "rate", "rate-micro-batch"].contains(&format) {
            check_stream(format, Direction::Read, &source.options)?
                .into_iter()
                .for_each(|warning| client.warn(warning));
            if has_schema {
                return Err(invalid(format!("the source '{format}' has its own columns: leave out schema()")));
            }
        }
        let kind = match format {
            "delta" => Kind::Table(by_path(&path()?)),
            "iceberg" if !crate::iceberg::selects(&source.options) => {
                Kind::Table(crate::iceberg::table_in_sql(&path()?))
            }
            "iceberg" => {
                return Err(unsupported("a stream of a chosen snapshot", "set startingVersion or startingTimestamp"));
            }
            "kafka" => Kind::Kafka,
            "rate" => Kind::Rate,
            "rate-micro-batch" => Kind::RatePerBatch,
            "cloudfiles" => {
                let inner = options.get("cloudFiles.format").map(str::to_lowercase);
                let inner =
                    inner.ok_or_else(|| invalid("cloudFiles has no format: set cloudFiles.format".to_owned()))?;
                Kind::AutoLoader(files(client, &inner, path()?, source)?)
            }
            _ => {
                let infers =
                    client.settings().own().get(SCHEMA_INFERENCE).is_some_and(|it| it.eq_ignore_ascii_case("true"));
                if !has_schema && !infers && file_format(format, CALL)? != Format::Text {
                    return Err(invalid(format!(
                        "a stream of files has no schema: call schema(), or set {SCHEMA_INFERENCE}"
                    )));
                }
                Kind::Files(files(client, format, path()?, source)?)
            }
        };
        Ok(Self { kind, options, plan_id, description })
    }

    /// # Errors
    /// `not-found` for a table or folder that is not there; `invalid-job` for the value of an option.
    pub(crate) async fn open(&self, client: &Client) -> Result<Box<dyn Source>, Fault> {
        fn boxed(source: impl Source + 'static) -> Box<dyn Source> {
            Box::new(source)
        }
        let options = self.options.clone();
        Ok(match &self.kind {
            Kind::Table(name) => {
                let reader = (table(&client.table_name(name).await?, &client.schema()), client.user());
                let (warehouse, zone) = (client.warehouse.clone(), client.time_zone());
                // The batches are scanned later, so the audit gets all columns, with the name in the place of a URL.
                let (reads, name) = (ReadSet::current().unwrap_or_default(), reader.0.to_string());
                reads.add_name(name.clone(), None);
                let source = apart(move || async move {
                    DeltaSource::open(Arc::clone(&warehouse), reader, &options, &zone).await.map(boxed)
                })
                .await?;
                reads.add_columns(&name, source.empty().schema().fields().iter().map(|field| field.name()));
                source
            }
            Kind::Files(reading) => {
                let request = reading.request(client).await?;
                apart(move || async move { FileSource::open(request, &options).await.map(boxed) }).await?
            }
            Kind::AutoLoader(reading) => {
                let request = reading.request(client).await?;
                let schemas =
                    options.get("cloudFiles.schemaLocation").map(|path| client.files.locate(path, CALL)).transpose()?;
                apart(move || async move { FileSource::auto_loader(request, &options, schemas.as_deref()).await.map(boxed) }).await?
            }
            Kind::Kafka => boxed(KafkaSource::new(&options)?),
            Kind::Rate => boxed(RateSource::per_second(&options)?),
            Kind::RatePerBatch => boxed(RateSource::per_batch(&options)?),
        })
    }

    /// Its columns, without rows.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub(crate) async fn empty(&self, client: &Client) -> Result<Arc<dyn TableProvider>, Fault> {
        Ok(Box::pin(self.open(client)).await?.empty())
    }
}

/// # Errors
/// `invalid-job` (code `spark-unsupported`) for a format that is no source.
pub(crate) fn check_source_format(format: &str) -> Result<(), Fault> {
    if ["delta", "iceberg", "kafka", "rate", "rate-micro-batch", "cloudfiles"].contains(&format)
        || file_format(format, CALL).is_ok()
    {
        return Ok(());
    }
    let remedy = "use delta, kafka, parquet, csv, json, text, cloudFiles or rate";
    Err(unsupported(&format!("{CALL} in the format '{format}'"), remedy))
}

/// The read of files, without the options that choose among them.
fn files(client: &Client, format: &str, path: String, source: &DataSource) -> Result<Reading, Fault> {
    let name = file_format(format, CALL)?.name();
    for warning in check_stream(name, Direction::Read, &source.options)? {
        client.warn(warning);
    }
    let is_of_reader = |option: &String| {
        crate::options::verdict(name, Direction::Read, option) == Verdict::Honoured
            && stream_verdict(name, Direction::Read, option) == Verdict::Honoured
    };
    let options: BTreeMap<_, _> =
        source.options.clone().into_iter().filter(|(option, _)| is_of_reader(option)).collect();
    Reading::new(format, &[path], &DataSource { options: options.into_iter().collect(), ..source.clone() })
}

pub(crate) fn invalid(message: String) -> Fault {
    EngineError::invalid("stream-option", message).into()
}

/// The refusal of an action on a stream. Programs know it by Spark's words.
pub(crate) fn needs_start() -> EngineError {
    let message = "Queries with streaming sources must be executed with writeStream.start(); a view of one is made with \
                   createOrReplaceTempView()";
    EngineError::invalid("stream-query", message)
}
