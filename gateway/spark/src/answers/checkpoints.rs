//! `df.checkpoint()` and `df.localCheckpoint()`. Edge.
//!
//! The rows go into a temporary Delta table, which is read in parallel. Those that no such table takes are kept as a cache's are,
//! with their partitions and their order.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{DataType, Fields, Schema};
use chrono::Utc;
use datafusion::catalog::TableProvider;
use lake_engine_sql::variant_type;
use lake_engine_warehouse::Answer;
use lake_gateway_base::apart::apart;
use lake_gateway_base::schemas::PUBLIC;
use lake_proto::Fault;
use lake_spark_proto::execute_plan_response::ResponseType;
use lake_spark_proto::{CachedRemoteRelation, CheckpointCommandResult, ExecutePlanResponse};
use lake_syntax::{CreateTable, Origin, Plan, StatementKind, TableSource, Transform, quote_name};

use crate::client::{Client, LocalCheckpoint};
use crate::columns::plain;
use crate::lending::lend;
use crate::operation::Operation;
use crate::part::Query;
use crate::translator::numbered_names;

pub(super) async fn create(client: &Client, operation: &Operation, mut query: Query) -> Result<(), Fault> {
    let relation_id = format!("kept_{}", uuid::Uuid::new_v4().simple());
    let _lent = lend(client, &query.lent).await?;
    query.text.insert_str(0, "-- checkpoint\n");
    let columns = client.query_columns(&query).await?;
    client.partitionings.lock().extend(query.partitioning.clone().map(|found| (relation_id.clone(), found)));
    if fit_delta(columns.fields()) {
        let name = vec![PUBLIC.to_owned(), relation_id.clone()];
        let table = CreateTable { name, is_temporary: true, ..CreateTable::default() };
        let create =
            |root| StatementKind::CreateTable(Box::new(CreateTable { source: TableSource::Query(root), ..table }));
        client.run_frame(&query, create, &query.text).await?;
    } else {
        Box::pin(store_as_cache(client, &relation_id, query, &columns)).await?;
    }
    client.tables().insert(table_name(&relation_id), "the rows of checkpoints".to_owned());
    let relation = Some(CachedRemoteRelation { relation_id });
    let response_type = Some(ResponseType::CheckpointCommandResult(CheckpointCommandResult { relation }));
    operation.send(ExecutePlanResponse { response_type, ..Default::default() }).await;
    Ok(())
}

pub(super) async fn remove(client: &Client, relation_id: &str) -> Result<(), Fault> {
    let table = table_name(relation_id);
    client.tables().remove(&table);
    client.partitionings.lock().remove(relation_id);
    if client.local_checkpoints.lock().remove(relation_id).is_some() {
        return Ok(());
    }
    client.run(&format!("DROP TABLE IF EXISTS {table}")).await.map(drop)
}

async fn store_as_cache(client: &Client, relation_id: &str, mut query: Query, columns: &Schema) -> Result<(), Fault> {
    let names: Vec<String> = columns.fields().iter().map(|field| field.name().clone()).collect();
    if let Some(rows) = &mut query.tree {
        let transform = Box::new(Transform::ToDf(numbered_names(names.len())));
        rows.root = rows.tree.add_plan(Plan::Transform { input: rows.root, transform }, Origin::Unknown);
    }
    let table = match Box::pin(store_on_workers(client, &query)).await? {
        Some(table) => table,
        None => {
            let numbered = client.query_columns(&query).await?;
            let Answer::Rows(rows) = client.run_query(&query).await? else {
                return Err(Fault::internal("a DataFrame has given no rows"));
            };
            client.session.store_rows(rows, numbered).await?
        }
    };
    let checkpoint = LocalCheckpoint { names, _table: client.lend(relation_id, table)? };
    client.local_checkpoints.lock().insert(relation_id.to_owned(), checkpoint);
    Ok(())
}

async fn store_on_workers(client: &Client, query: &Query) -> Result<Option<Arc<dyn TableProvider>>, Fault> {
    if !client.session.has_own_workers() {
        return Ok(None);
    }
    client.check_statement(&query.text)?;
    let (session, rows, label) = (client.session.clone(), query.to_tree()?, query.text.clone());
    let stored = apart(move || async move {
        let (context, plan) = Box::pin(session.resolve(&session.pin(rows), Utc::now())).await?;
        Box::pin(session.store_on_workers(&context, &plan, &label)).await
    });
    Ok(stored.await?.map(|(table, _)| table))
}

fn table_name(relation_id: &str) -> String {
    format!("{PUBLIC}.{}", quote_name(relation_id))
}

fn fit_delta(fields: &Fields) -> bool {
    let mut names = BTreeSet::new();
    !fields.is_empty()
        && fields.iter().all(|field| names.insert(field.name().to_lowercase()) && is_delta_type(field.data_type()))
}

fn is_delta_type(data_type: &DataType) -> bool {
    match plain(data_type) {
        DataType::Null | DataType::Duration(_) | DataType::Interval(_) | DataType::Time32(_) | DataType::Time64(_) => {
            false
        }
        plain if plain == variant_type() => false,
        DataType::List(item) | DataType::Map(item, _) => is_delta_type(item.data_type()),
        DataType::Struct(fields) => fit_delta(&fields),
        _ => true,
    }
}
