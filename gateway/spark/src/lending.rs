//! Lends a query what it reads besides the warehouse, and collects its answer. Edge.

use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::datasource::MemTable;
use futures::TryStreamExt as _;
use lake_engine_base::EngineError;
use lake_engine_warehouse::Answer;
use lake_proto::Fault;
use lake_proto::v1::RowChanges;
use tokio_util::sync::CancellationToken;

use crate::client::{Client, Lent};
use crate::part::{Lendable, Query};
use crate::rows::Rows;
use crate::topics;
use crate::{describe, python};

/// Rows of the client and files become tables of its session, for as long as what is returned lives.
///
/// # Errors
/// Those of what is lent.
pub(super) async fn lend(client: &Client, lendable: &[(String, Lendable)]) -> Result<Vec<Lent>, Fault> {
    let mut lent = Vec::with_capacity(lendable.len());
    for pair in lendable {
        let (name, lendable) = pair.clone();
        let is_parquet = matches!(&lendable, Lendable::Files(reading) if reading.is_parquet());
        let table: Arc<dyn TableProvider> = match lendable {
            Lendable::Rows(Rows { columns, batches }) => {
                Arc::new(MemTable::try_new(columns, vec![batches]).map_err(EngineError::from)?)
            }
            Lendable::Files(reading) => Box::pin(reading.files(client)).await?,
            Lendable::Database(database) => {
                let allowed = database.allowed_hosts(&client.files);
                database.for_gateway(&client.files).open(&allowed).await?
            }
            Lendable::Function(function) => {
                lent.push(Box::pin(python::called(client, &name, &function)).await?);
                continue;
            }
            Lendable::Cached(frame) => {
                lent.push(client.lend_cached(frame));
                continue;
            }
            Lendable::Marker(marker) => {
                lent.push(client.lend_function(marker.function(&name), CancellationToken::new().drop_guard()));
                continue;
            }
            Lendable::Stream(read) => Box::pin(read.empty(client)).await?,
            Lendable::Topics(options) => Box::pin(topics::read(client, options)).await?,
            Lendable::Mapped(mapped) => Box::pin(mapped.table(client)).await?,
            Lendable::Iceberg(read) => Box::pin(read.provider(client)).await?,
            Lendable::Known(asked) => {
                let Rows { columns, batches } = Box::pin(describe::delta_table(client, &asked)).await?;
                Arc::new(MemTable::try_new(columns, vec![batches]).map_err(EngineError::from)?)
            }
        };
        let columns = table.schema();
        lent.push(client.lend(&name, table)?);
        if is_parquet {
            Box::pin(client.check_calendar(&name, &columns)).await?;
        }
    }
    Ok(lent)
}

pub(super) async fn columns_of_query(client: &Client, query: Query) -> Result<SchemaRef, Fault> {
    let _lent = lend(client, &query.lent).await?;
    client.query_columns(&query).await
}

pub(super) async fn rows_of_query(client: &Client, query: Query) -> Result<Rows, Fault> {
    let _lent = lend(client, &query.lent).await?;
    collect(client.run_query(&query).await?).await
}

pub(super) async fn collect(answer: Answer) -> Result<Rows, Fault> {
    match answer {
        Answer::Rows(rows) => {
            let columns = rows.schema();
            let batches: Vec<RecordBatch> = rows.try_collect().await.map_err(EngineError::from)?;
            Ok(Rows { columns, batches })
        }
        Answer::Done { command, changes: Some(changes), .. } => affected(&command, changes),
        Answer::Done { .. } => Ok(Rows::none()),
    }
}

/// The row with which Delta Lake answers a change.
pub(super) fn affected(command: &str, changes: RowChanges) -> Result<Rows, Fault> {
    let RowChanges { inserted, updated, deleted, .. } = changes;
    let count = |rows: u64| -> ArrayRef { Arc::new(Int64Array::from(vec![i64::try_from(rows).unwrap_or(i64::MAX)])) };
    let all = ("num_affected_rows", count(inserted + updated + deleted));
    if command != "MERGE" {
        return describe::rows([all]);
    }
    describe::rows([
        all,
        ("num_updated_rows", count(updated)),
        ("num_deleted_rows", count(deleted)),
        ("num_inserted_rows", count(inserted)),
    ])
}
