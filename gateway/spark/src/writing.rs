//! Writes the rows of data frames into tables and folders. Edge.

use datafusion::physical_plan::SendableRecordBatchStream;
use futures::TryStreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_warehouse::{Answer, ExportRows, Matching, TableWrite};
use lake_gateway_base::apart::apart;
use lake_job::DatabaseTarget;
use lake_proto::Fault;

use super::buckets::MAX_BUCKETS_KEY;
use super::client::Client;
use super::lending::lend;
use super::part::Query;
use super::problem::unsupported;
use super::saved::{Save, Target, of_tables};
use super::topics;

/// The format of a writer that names none.
const DEFAULT_FORMAT: &str = "spark.sql.sources.default";

/// Writes rows into a table or a folder.
///
/// # Errors
/// What is wrong with the rows or the table; those of the store.
pub(super) async fn write(client: &Client, save: Save) -> Result<(), Fault> {
    let Save { query, table, mut target, buckets, for_workers } = save;
    if client.warehouse.branch().is_some() {
        check_on_branch(client, &target).await?;
    }
    let _lent = lend(client, &query.lent).await?;
    if let Target::Files(files, _) = &mut target {
        files.declare(client, &query).await?;
    }
    if let Some(rows) = for_workers.filter(|_| client.session.has_own_workers())
        && Box::pin(write_on_workers(client, &target, *rows)).await?
    {
        return Ok(());
    }
    match target {
        Target::Files(files, found) => {
            let rows = query_rows(client, &query).await?;
            Box::pin(files.write(client, found, rows, &query.text)).await
        }
        Target::Database(database, found) => {
            Box::pin(database.write(&client.files, found, query_rows(client, &query).await?)).await
        }
        Target::Topic(options) => Box::pin(topics::write(options, query_rows(client, &query).await?)).await,
        Target::Discard => {
            let rows = query_rows(client, &query).await?;
            Ok(rows.try_for_each(|_| std::future::ready(Ok(()))).await.map_err(EngineError::from)?)
        }
        Target::Table(mut write) => {
            if let Some(buckets) = buckets {
                let columns = Box::pin(client.query_columns(&query)).await?;
                let max_count = client.settings().own().get(MAX_BUCKETS_KEY).and_then(|count| count.parse().ok());
                buckets.check(&columns, &write.partition_by, max_count)?;
                write.bucket_by = buckets.bucket_by;
            }
            Box::pin(write_table(client, &table, &query, *write)).await
        }
    }
}

/// Only Delta tables have branches.
async fn check_on_branch(client: &Client, target: &Target) -> Result<(), Fault> {
    let names = match target {
        Target::Table(_) | Target::Discard => return Ok(()),
        Target::Files(files, found) => vec![files.target(client, *found).await?.url],
        Target::Database(database, _) => {
            let DatabaseTarget { schema, table, .. } = &database.table.target;
            vec![schema.as_ref().map_or_else(|| table.clone(), |schema| format!("{schema}.{table}"))]
        }
        Target::Topic(options) => Vec::from_iter(options.get("topic").map(|topic| topic.trim().to_owned())),
    };
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    Ok(client.warehouse.stores().check_outside_write("a write to plain files, a database or a topic", &names)?)
}

/// Returns whether they have written the rows.
async fn write_on_workers(client: &Client, target: &Target, rows: ExportRows) -> Result<bool, Fault> {
    client.check_statement(&rows.text)?;
    let session = client.session.clone();
    match *target {
        Target::Files(ref files, found) => {
            let target = files.target(client, found).await?;
            Ok(apart(move || async move { session.export_files(rows, &target, found).await }).await?)
        }
        Target::Database(ref database, _) if !database.is_for_workers() => Ok(false),
        Target::Database(ref database, found) => {
            let (stores, table, max_connections) =
                (database.stores()?, database.table.clone(), database.max_connections);
            Ok(apart(
                move || async move { session.export_table(rows, (&stores, max_connections), &table, found).await },
            )
            .await?)
        }
        Target::Topic(_) => {
            Ok(apart(move || async move { session.warn_of_topic_write(rows).await.map(|()| false) }).await?)
        }
        Target::Table(_) | Target::Discard => Ok(false),
    }
}

async fn write_table(client: &Client, table: &str, query: &Query, mut write: TableWrite) -> Result<(), Fault> {
    if write.file_format.is_none() && write.matching == Matching::LikeParquet {
        apply_default_format(client, &mut write)?;
    }
    client.write(table, query, write).await
}

/// Completes a `saveAsTable` that names no format.
fn apply_default_format(client: &Client, write: &mut TableWrite) -> Result<(), Fault> {
    let chosen = client.settings().own().get(DEFAULT_FORMAT).map(|format| format.to_lowercase());
    match chosen {
        Some(format) if format == "delta" => write.matching = Matching::ByName,
        Some(format) if format == crate::iceberg::FORMAT => crate::iceberg::prepare_write(write),
        _ if !client.warehouse.policy().follows_spark || !write.properties.is_empty() => {}
        Some(_) if !write.cluster_by.is_empty() => {
            return Err(unsupported("clusterBy() without the format delta", "use partitionBy()"));
        }
        Some(format) => {
            of_tables(Some(&format))?;
            write.file_format = Some(format);
        }
        // A reader that takes the folder for plain Parquet files would see overwritten rows, too.
        None if write.location.is_none() => client.warn(format!(
            "a new table without a format is a Delta table here, and Parquet in Spark: name one, or set {DEFAULT_FORMAT}"
        )),
        None => {}
    }
    Ok(())
}

async fn query_rows(client: &Client, query: &Query) -> Result<SendableRecordBatchStream, Fault> {
    match client.run_query(query).await? {
        Answer::Rows(rows) => Ok(rows),
        Answer::Done { .. } => Err(unsupported("writing the answer of a command", "write a query")),
    }
}
