//! Writes the rows of data frames into tables and folders. Edge.

use datafusion::physical_plan::SendableRecordBatchStream;
use lake_engine_warehouse::{Answer, Matching, TableWrite};
use lake_proto::{ErrorClass, Fault};

use super::answers::{lend, run};
use super::buckets::MAX_BUCKETS_KEY;
use super::client::Client;
use super::comments::unconditional;
use super::problem::{MISMATCH, unsupported};
use super::rows::Rows;
use super::saved::{Save, Target, of_tables};

/// The format of a writer that names none.
const DEFAULT_FORMAT: &str = "spark.sql.sources.default";

/// Writes rows into a table or a folder.
///
/// # Errors
/// What is wrong with the rows or the table; those of the store.
pub(super) async fn write(client: &Client, save: Save) -> Result<(), Fault> {
    let Save { query, table, target, buckets } = save;
    let _lent = lend(client, query.lent).await?;
    let text = query.text.trim_end().trim_end_matches(';');
    match target {
        Target::Files(files, found) => {
            let (rows, named) = (query_rows(client, text).await?, client.named(text).await?);
            Box::pin(files.write(client, found, rows, &named)).await
        }
        Target::Database(database, found) => {
            Box::pin(database.write(&client.files, found, query_rows(client, text).await?)).await
        }
        Target::Changed => run_with(client, text, &[]).await.map(drop),
        Target::Table(write) => {
            if let Some(buckets) = buckets {
                let columns = Box::pin(client.columns(text)).await?;
                let max_count = client.settings().own().get(MAX_BUCKETS_KEY).and_then(|count| count.parse().ok());
                buckets.check(&columns, &write.partition_by, max_count)?;
            }
            Box::pin(write_table(client, &table, text, TableWrite { column_metadata: query.metadata, ..*write })).await
        }
    }
}

async fn write_table(client: &Client, table: &str, query: &str, mut write: TableWrite) -> Result<(), Fault> {
    if write.file_format.is_none() && write.matching == Matching::LikeParquet {
        apply_default_format(client, &mut write)?;
    }
    let condition = write.replace_where.clone();
    client.write(table, query, write).await.map_err(|fault| match condition {
        Some(condition) if fault.code == "constraint" && fault.message.contains("replace_where (") => {
            let message = format!("{MISMATCH}, {condition}: leave it out, or replace more rows; nothing was written");
            Fault::new(ErrorClass::InvalidJob, "sql-runtime", message)
        }
        _ => fault,
    })
}

/// Completes a `saveAsTable` that names no format.
fn apply_default_format(client: &Client, write: &mut TableWrite) -> Result<(), Fault> {
    let chosen = client.settings().own().get(DEFAULT_FORMAT).map(|format| format.to_lowercase());
    match chosen {
        Some(format) if format == "delta" => write.matching = Matching::ByName,
        _ if !client.warehouse.is_private() || !write.properties.is_empty() => {}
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

/// Runs a statement, and others after it about what it has made. What was there, and stays as it is, gets none of them.
///
/// # Errors
/// Those of the statements.
pub(super) async fn run_with(client: &Client, text: &str, then: &[String]) -> Result<Rows, Fault> {
    let made = if then.is_empty() { None } else { unconditional(text) };
    let rows = match made {
        // The engine says that a name is taken only where there is no IF NOT EXISTS.
        Some(made) => match run(client, &made).await {
            Err(fault) if ["table-exists", "view-exists"].contains(&fault.code.as_str()) => {
                return run(client, text).await;
            }
            made => made?,
        },
        None => run(client, text).await?,
    };
    for statement in then {
        run(client, statement).await?;
    }
    Ok(rows)
}

async fn query_rows(client: &Client, query: &str) -> Result<SendableRecordBatchStream, Fault> {
    match client.run(query).await? {
        Answer::Rows(rows) => Ok(rows),
        Answer::Done { .. } => Err(unsupported("writing the answer of a command", "write a query")),
    }
}
