//! What is known of a Delta table: its commits, where it is and how large, whether it is there. Edge: opens tables.

mod history;

use std::sync::Arc;

use arrow::array::{
    ArrayRef, Int32Array, Int64Array, ListBuilder, MapBuilder, StringBuilder, TimestampMicrosecondArray,
};
use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_delta::Snapshot;
use lake_engine_tables::maintain::{commits, commits_in_full};
use lake_gateway_base::apart::{self, apart};
use lake_proto::{ErrorClass, Fault};

use self::history::History;
use super::client::Client;
use super::part::Asked;
use super::problem::unsupported;
use super::rows::Rows;
use super::shown::{entry, flags, rows, texts};
use super::tables::{delta_path, name_parts};

/// The answer to a question.
///
/// # Errors
/// `not-found` for a table that is not there; `denied` when the user may not read it; those of the store.
pub(super) async fn answer(client: &Client, asked: &Asked) -> Result<Rows, Fault> {
    match asked {
        Asked::History { table: name, most } => {
            let (table, most) = (table(client, name, "history").await?, most.unwrap_or(usize::MAX));
            let history = History(apart(move || async move { commits_in_full(&table, most).await }).await?);
            if client.warehouse.policy().follows_spark { history.private_rows() } else { history.shared_rows() }
        }
        Asked::Detail(name) => {
            let table = table(client, name, "details").await?;
            let files = apart::files(&table).await?;
            let bytes = files.iter().map(|file| file.size).sum();
            let asked = table.clone();
            let last = apart(move || async move { commits(&asked, 1).await }).await?;
            let is_unnamed = client.warehouse.policy().follows_spark && delta_path(&name_parts(name)).is_some();
            let name = (!is_unnamed).then(|| name.replace('`', ""));
            detail(name, &table, files.len(), bytes, last.first().map(|commit| commit.committed_at_ms))
        }
        Asked::IsTable(name) => match table(client, name, "details").await {
            Ok(_) => rows([("value", flags([true].into_iter()))]),
            // A shared gateway opens no table there, but it must not deny that there is one.
            Err(fault)
                if fault.kind() == ErrorCode::SparkUnsupported
                    && let Some(path) = delta_path(&name_parts(name)).map(str::to_owned) =>
            {
                rows([("value", flags([client.files.has_delta_log(&path).await.ok_or(fault)?].into_iter()))])
            }
            Err(fault) if matches!(fault.class, ErrorClass::NotFound | ErrorClass::InvalidJob) => {
                rows([("value", flags([false].into_iter()))])
            }
            Err(fault) => Err(fault),
        },
    }
}

/// A table by its name in SQL. `wanted` is what a view does not have.
async fn table(client: &Client, name: &str, wanted: &str) -> Result<Snapshot, Fault> {
    // The engine says what is wrong with a name.
    client.columns(&format!("SELECT * FROM {name}")).await?;

    let found = match entry(client, &name_parts(name)).await? {
        Some(entry) => lake_gateway_base::apart::table(&client.warehouse, entry.name, client.user()).await?,
        None => None,
    };
    found.ok_or_else(|| {
        unsupported(
            &format!("asking for the {wanted} of {name}, which is a view or has plain files,"),
            "name a Delta table",
        )
    })
}

/// With Spark's columns in their order. `modified_ms` is the time of the last commit.
fn detail(
    name: Option<String>,
    table: &Snapshot,
    files: usize,
    bytes: u64,
    modified_ms: Option<i64>,
) -> Result<Rows, Fault> {
    let mut properties = MapBuilder::new(None, StringBuilder::new(), StringBuilder::new());
    for (key, value) in table.properties() {
        properties.keys().append_value(key);
        properties.values().append_value(value);
    }
    properties.append(true).map_err(EngineError::from)?;
    let properties: ArrayRef = Arc::new(properties.finish());
    let time = |ms: Option<i64>| -> ArrayRef {
        Arc::new(TimestampMicrosecondArray::from(vec![ms.map(|ms| ms.saturating_mul(1_000))]).with_timezone("UTC"))
    };
    let version = |version: i32| -> ArrayRef { Arc::new(Int32Array::from(vec![version])) };
    let ((reader, writer), features) = (table.protocol_versions(), table.features());
    let partitions: Vec<&str> = table.partition_columns().iter().map(String::as_str).collect();
    // The columns of liquid clustering are not read, so they are unknown where a table has some.
    let clustering = (!features.contains(&"clustering")).then(|| table.cluster_columns());
    let text = |text: &str| texts([Some(text.to_owned())].into_iter());
    let number = |number: u64| -> ArrayRef { Arc::new(Int64Array::from(vec![i64::try_from(number).ok()])) };
    rows([
        ("format", text("delta")),
        ("id", text(table.id())),
        ("name", texts([name].into_iter())),
        ("description", texts([table.description().map(str::to_owned)].into_iter())),
        ("location", text(table.location().as_str())),
        ("createdAt", time(table.created_at_ms())),
        ("lastModified", time(modified_ms)),
        ("partitionColumns", list(Some(partitions))),
        ("clusteringColumns", list(clustering)),
        ("numFiles", number(u64::try_from(files).unwrap_or(u64::MAX))),
        ("sizeInBytes", number(bytes)),
        ("properties", properties),
        ("minReaderVersion", version(reader)),
        ("minWriterVersion", version(writer)),
        ("tableFeatures", list(Some(features))),
    ])
}

/// One row with a list of names, or with NULL.
fn list(names: Option<Vec<&str>>) -> ArrayRef {
    let mut list = ListBuilder::new(StringBuilder::new());
    names.iter().flatten().for_each(|name| list.values().append_value(name));
    list.append(names.is_some());
    Arc::new(list.finish())
}
