//! Binds the names of SHOW, DESCRIBE and `spark.catalog`, and asks the warehouse. Edge.

use std::sync::Arc;

use arrow::array::ArrayRef;
use lake_engine_tables::catalog::Objects;
use lake_engine_warehouse::Entry;
use lake_engine_warehouse::spark::{self, ListedTable, SparkNames, TableDescription};
pub(super) use lake_engine_warehouse::spark::{flags, texts};
use lake_gateway_base::apart;
use lake_gateway_base::held::Held;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_syntax::{Show, Statement, StatementKind, Tree, quote_parts};

use super::client::Client;
use super::lending::collect;
use super::names::table;
use super::part::Asked;
use super::rows::Rows;
use super::tables::{delta_path, name_parts};

/// The only catalogue.
pub(super) const CATALOG: &str = lake_engine_warehouse::SPARK_CATALOG;

/// Runs SHOW or DESCRIBE.
pub(super) async fn show(client: &Client, mut statement: Statement) -> Result<Rows, Fault> {
    let written = statement.kind.table_names_mut().pop().cloned().unwrap_or_default();
    let names = spark_names(client, &written).await?;
    Box::pin(client.bind_tables(&mut statement)).await?;
    let session = client.session.clone();
    let prepare = move || async move { session.prepare_show(statement, names).await.map(Held::new) };
    collect(client.start(&Box::pin(apart::apart(prepare)).await?).await?).await
}

/// The same for a call of the client, which the audit has as `description`.
pub(super) async fn show_call(client: &Client, call: Show, description: &str) -> Result<Rows, Fault> {
    Box::pin(show(client, Statement::new(StatementKind::Show(call), Tree::default(), description))).await
}

/// The answer to a call of `DeltaTable`.
pub(super) async fn delta_table(client: &Client, asked: &Asked) -> Result<Rows, Fault> {
    match asked {
        Asked::History { table, most } => {
            show_call(client, Show::History(name_parts(table), *most), &format!("DESCRIBE HISTORY {table}")).await
        }
        Asked::Detail(table) => {
            show_call(client, Show::Detail(name_parts(table)), &format!("DESCRIBE DETAIL {table}")).await
        }
        Asked::IsTable(table) => {
            rows([("value", flags([is_delta_table(client, &name_parts(table)).await?].into_iter()))])
        }
    }
}

/// What the folders of the warehouse cannot say.
pub(super) async fn catalog(client: &Client) -> Result<Arc<Objects>, Fault> {
    let warehouse = client.warehouse.clone();
    Ok(apart::apart(move || async move { warehouse.catalog().await }).await?)
}

/// As [`spark::schemas`].
pub(super) async fn schemas(client: &Client) -> Result<Vec<String>, Fault> {
    let warehouse = client.warehouse.clone();
    Ok(apart::apart(move || async move { spark::schemas(&warehouse).await }).await?)
}

/// As [`spark::list`].
pub(super) async fn list(
    client: &Client,
    schema: Option<String>,
    pattern: Option<String>,
) -> Result<Vec<ListedTable>, Fault> {
    let schema = schema
        .and_then(|schema| name_parts(&schema).pop())
        .map_or_else(|| client.schema(), |schema| schema.to_lowercase());
    let (warehouse, views) = (client.warehouse.clone(), client.views());
    Ok(apart::apart(move || async move { spark::list(&warehouse, &schema, pattern.as_deref(), &views).await }).await?)
}

/// As [`spark::describe`].
pub(super) async fn description(client: &Client, parts: &[String]) -> Result<TableDescription, Fault> {
    let names = spark_names(client, parts).await?;
    let (session, name) = (client.session.clone(), table(&client.bind_name(parts).await?, &client.schema()));
    Ok(Box::pin(apart::apart(move || async move { spark::describe(&session, &name, &names).await })).await?)
}

/// A table or view of the warehouse by its name.
pub(super) async fn entry(client: &Client, parts: &[String]) -> Result<Option<Entry>, Fault> {
    if let [view] = parts
        && client.views().contains(&view.to_lowercase())
    {
        return Ok(None);
    }
    let bound = client.bind_name(parts).await?;
    let (wanted, warehouse) = (table(&bound, &client.schema()), client.warehouse.clone());
    Ok(apart::apart(move || async move { warehouse.entry(&wanted).await }).await?)
}

/// As [`spark::batch`].
pub(super) fn rows<const N: usize>(columns: [(&str, ArrayRef); N]) -> Result<Rows, Fault> {
    Ok(Rows::of(spark::batch(columns)?))
}

async fn spark_names(client: &Client, written: &[String]) -> Result<SparkNames, Fault> {
    let mut query = None;
    if !written.is_empty() {
        Box::pin(client.bind_tables(query.insert(client.parse(&format!("SELECT * FROM {}", quote_parts(written)))?)))
            .await?;
    }
    Ok(SparkNames {
        written: written.to_vec(),
        query,
        is_path: delta_path(written).is_some(),
        views: client.all_views(),
    })
}

async fn is_delta_table(client: &Client, name: &[String]) -> Result<bool, Fault> {
    match description(client, name).await {
        Ok(table) => Ok(table.snapshot.is_some()),
        // A shared gateway opens no table there, but it must not deny that there is one.
        Err(fault)
            if fault.kind() == ErrorCode::SparkUnsupported
                && let Some(path) = delta_path(name) =>
        {
            client.files.has_delta_log(path).await.ok_or(fault)
        }
        Err(fault) if matches!(fault.class, ErrorClass::NotFound | ErrorClass::InvalidJob) => Ok(false),
        Err(fault) => Err(fault),
    }
}
