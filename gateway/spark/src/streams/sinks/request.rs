//! The sink that `df.writeStream` names. Edge: looks at the session, and at the sink's table.

use std::collections::BTreeMap;

use lake_engine_connectors::export::FolderTarget;
use lake_engine_streaming::Options;
use lake_engine_warehouse::{Creation, SaveMode, TableWrite};
use lake_gateway_base::apart::{self, apart};
use lake_proto::Fault;
use lake_spark_proto::write_stream_operation_start::SinkDestination;
use lake_spark_proto::{WriteOperation, WriteStreamOperationStart};
use lake_syntax::split_name;

use crate::client::Client;
use crate::files::{FileWrite, default_format, file_format, path_option};
use crate::iceberg::{FORMAT, prepare_write};
use crate::names::table;
use crate::options::{Direction, Verdict, check_stream, verdict};
use crate::pipelines::stream_job;
use crate::problem::unsupported;
use crate::stream_sources::invalid;
use crate::tables::{by_path, dotted, whole_name};
use crate::write_options;

const CALL: &str = "df.writeStream";
/// The formats whose batches `lake_spark` takes.
const FUNCTIONS: [&str; 3] = ["foreachbatch", "foreach", "console"];

pub(in crate::streams) enum SinkRequest {
    /// By its name in SQL.
    Table(String, Box<TableWrite>),
    Files(FolderTarget),
    Kafka(Options),
    /// By the name of its view.
    Memory(String),
    /// By its format.
    Function(String),
    Discard,
}

impl SinkRequest {
    pub(in crate::streams) fn parse(client: &Client, asked: &WriteStreamOperationStart) -> Result<Self, Fault> {
        if asked.foreach_batch.is_some() || asked.foreach_writer.is_some() {
            return Err(unsupported("a pickled function of a stream", "start the query with df.writeStream"));
        }
        let (name, path) = match asked.sink_destination.clone() {
            Some(SinkDestination::TableName(name)) => (Some(name), None),
            Some(SinkDestination::Path(path)) => (None, Some(path)),
            None => (None, path_option(&asked.options)),
        };
        let format = match asked.format.to_lowercase() {
            named if !named.is_empty() => file_format(&named, CALL).map_or(named, |format| format.name().to_owned()),
            _ if name.is_some() => "delta".to_owned(),
            _ => default_format(client),
        };
        check_sink_format(&format)?;
        for warning in check_stream(&format, Direction::Write, &asked.options)? {
            client.warn(warning);
        }
        let has_partitions = !asked.partitioning_column_names.is_empty();
        if !["delta", FORMAT].contains(&format.as_str())
            && (name.is_some() || !asked.clustering_column_names.is_empty())
        {
            return Err(unsupported(&format!("toTable() or clusterBy() in the format '{format}'"), "write delta"));
        }
        let missing = |what: &str| invalid(format!("the sink '{format}' has no {what}"));
        match format.as_str() {
            "delta" => Self::table(client, asked, (name, path)),
            FORMAT => {
                let (name, path) = match (name, path) {
                    (None, Some(table)) if !table.contains('/') => (Some(table), None),
                    place => place,
                };
                let mut sink = Self::table(client, asked, (name, path))?;
                if let Self::Table(_, write) = &mut sink {
                    // The option `path` may have the name of the table.
                    write.location.take_if(|location| !location.contains('/'));
                    prepare_write(write);
                }
                Ok(sink)
            }
            "foreachbatch" if has_partitions => {
                Err(unsupported("partitionBy() of foreachBatch()", "call it in the function"))
            }
            "kafka" => Ok(Self::Kafka(Options::new(&asked.options))),
            "memory" if asked.query_name.is_empty() => Err(missing("name: call queryName()")),
            "memory" => Ok(Self::Memory(asked.query_name.clone())),
            "noop" => Ok(Self::Discard),
            function if FUNCTIONS.contains(&function) => Ok(Self::Function(format)),
            _ => {
                let is_of_writer = |option: &String| verdict(&format, Direction::Write, option) == Verdict::Honoured;
                let options = asked.options.clone().into_iter().filter(|(option, _)| is_of_writer(option)).collect();
                let partitioning_columns = asked.partitioning_column_names.clone();
                let write = WriteOperation { options, partitioning_columns, ..WriteOperation::default() };
                let path = path.ok_or_else(|| missing("path: name one in start()"))?;
                Ok(Self::Files(FileWrite::new(&format, &path, &write)?.stream_target(client)?))
            }
        }
    }

    /// The name is complete, because the program may change its schema or its folder while the query runs.
    fn table(
        client: &Client,
        asked: &WriteStreamOperationStart,
        place: (Option<String>, Option<String>),
    ) -> Result<Self, Fault> {
        let (name, creation) = match place {
            (Some(name), _) => match split_name(&name) {
                Some(one) if one.len() == 1 => (whole_name(&table(&one, &client.schema())), Creation::InCatalog),
                _ => (dotted(&name), Creation::InCatalog),
            },
            (None, Some(path)) if path.contains(":/") => (by_path(&path), Creation::AtPath),
            (None, Some(path)) => {
                (by_path(&std::path::absolute(&path).map_or(path, |path| path.display().to_string())), Creation::AtPath)
            }
            (None, None) => {
                return Err(invalid("the sink 'delta' has no path: name one in start(), or call toTable()".into()));
            }
        };
        let options = write_options::parse(asked.options.iter(), drop)?;
        let write = TableWrite {
            mode: SaveMode::Append,
            creation,
            location: options.location.clone().filter(|_| creation == Creation::InCatalog),
            partition_by: asked.partitioning_column_names.clone(),
            cluster_by: asked.clustering_column_names.clone(),
            is_streaming: true,
            ..options
        };
        Ok(Self::Table(name, Box::new(write)))
    }

    /// Whether a shared gateway has begun this query, so that its table knows what it has read, and not its checkpoint.
    pub(in crate::streams) async fn is_filled_by_job(
        &self,
        client: &Client,
        asked: &WriteStreamOperationStart,
    ) -> Result<bool, Fault> {
        let Self::Table(name, _) = self else { return Ok(false) };
        let job = stream_job(client, &table(&client.table_name(name).await?, &client.schema()), &asked.options);
        let prefix = format!("lake/{job}/");
        Ok(transactions(client, name).await?.keys().any(|id| id.starts_with(&prefix)))
    }

    /// The URL of a checkpoint for a query that names none, where Spark takes that.
    pub(in crate::streams) fn temporary_folder(&self, client: &Client) -> Result<String, Fault> {
        let (Self::Memory(_) | Self::Function(_) | Self::Discard, Some(program)) = (self, &client.files.program) else {
            let message =
                "checkpointLocation must be specified, as an option or by spark.sql.streaming.checkpointLocation";
            return Err(lake_engine_base::EngineError::invalid("stream-query", message).into());
        };
        let folder = program.directory.join(format!("checkpoint-{}", uuid::Uuid::new_v4().simple()));
        client.files.locate(&folder.display().to_string(), CALL)
    }
}

/// The last version that each writer has committed to a table, which may not be there yet.
pub(super) async fn transactions(client: &Client, name: &str) -> Result<BTreeMap<String, i64>, Fault> {
    let name = table(&client.table_name(name).await?, &client.schema());
    let Some(found) = apart::table(&client.warehouse, name, client.user()).await? else { return Ok(BTreeMap::new()) };
    Ok(apart(move || async move { found.transactions().await }).await?)
}

/// # Errors
/// `invalid-job` (code `spark-unsupported`) for a format that is no sink.
pub(crate) fn check_sink_format(format: &str) -> Result<(), Fault> {
    if ["delta", FORMAT, "kafka", "memory", "noop"].contains(&format)
        || FUNCTIONS.contains(&format)
        || file_format(format, CALL).is_ok()
    {
        return Ok(());
    }
    let remedy = "use delta, kafka, parquet, csv, json, text, console or memory, or write it in foreachBatch()";
    Err(unsupported(&format!("{CALL} in the format '{format}'"), remedy))
}
