//! `df.write.jdbc` by the tasks of a query. Edge.
//!
//! Each attempt copies its rows into a staging table, under an id of its own. One transaction of the planning process then moves
//! the rows of the attempts that have answered into the target.

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::{ExecutionPlan, SendableRecordBatchStream};
use futures::future::BoxFuture;
use lake_engine_base::sink::{Offload, Sink, SinkExec, not_shared};
use lake_engine_base::{EngineError, Result};
use lake_engine_postgres::identifier;
use lake_engine_stores::Stores;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::save::{DatabaseTable, no_run, prepare, unlock_target};
use super::{Transfer, connected, errors, get, insert};
use crate::export::folder::Found;

/// Copies one partition into the staging table.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DatabaseWrite {
    to: DatabaseTable,
    found: Found,
    /// Its quoted name.
    staging: String,
}

/// Drops the staging table of a write that was cancelled.
struct StagingGuard(Option<(Arc<Stores>, DatabaseWrite)>);

/// As [`super::save::save_table`] for a plan that reads so many bytes. With `false` the workers could not do it, and the table is as it was.
///
/// # Errors
/// As there; `invalid-job` (code `not-shared`) without the right to make a staging table.
pub async fn save_table_in_tasks(
    stores: &Arc<Stores>,
    to: &DatabaseTable,
    found: Found,
    (rows, bytes): (Arc<dyn ExecutionPlan>, u64),
    offload: Offload<'_>,
) -> Result<bool> {
    let columns = rows.schema();
    let Some(sink) = Box::pin(DatabaseWrite::create(stores, to, found, &columns)).await? else { return Ok(true) };
    let mut guard = StagingGuard(Some((stores.clone(), sink.clone())));
    let write = async {
        let plan = Arc::new(SinkExec::<DatabaseWrite>::new(sink.clone(), rows));
        let Some(answers) = offload(plan, bytes).await? else { return Ok(false) };
        sink.commit(stores, &columns, &SinkExec::<DatabaseWrite>::outputs(&answers)?).await.map(|()| true)
    };
    let outcome = Box::pin(write).await;
    Box::pin(sink.drop_staging(stores.clone())).await;
    guard.0 = None;
    outcome
}

impl DatabaseWrite {
    /// `None` when the target is left as it is.
    async fn create(stores: &Stores, to: &DatabaseTable, found: Found, columns: &Schema) -> Result<Option<Self>> {
        let session = connected(stores, &to.target.connection).await?;
        let transfer = Transfer { session: &session, to: &to.target, run: &no_run(), advance: None };
        transfer.begin().await?;
        let Some((prepared, _)) = prepare(&transfer, to, found, columns).await? else { return Ok(None) };
        let staging = format!("{}.lake_staging_{}", identifier(&prepared.target.schema), Uuid::new_v4().simple());
        // No publication has an unlogged table. Row security without a policy hides it from those with default privileges.
        let create = format!(
            "CREATE UNLOGGED TABLE {staging} ({}, attempt bigint DEFAULT current_setting('lake.attempt')::bigint); \
             ALTER TABLE {staging} ENABLE ROW LEVEL SECURITY; COMMIT",
            insert::staged(&prepared.assigned)
        );
        transfer.run(&create).await.map_err(|error| not_shared(format!("no staging table can be made: {error}")))?;
        session.close().await;
        Ok(Some(Self { to: to.clone(), found, staging }))
    }

    async fn commit(&self, stores: &Stores, columns: &Schema, attempts: &[(i64, u64)]) -> Result<()> {
        let session = connected(stores, &self.to.target.connection).await?;
        let transfer = Transfer { session: &session, to: &self.to.target, run: &no_run(), advance: None };
        transfer.begin().await?;
        let Some((prepared, statements)) = prepare(&transfer, &self.to, self.found, columns).await? else {
            return Ok(());
        };
        let ids = attempts.iter().map(|(id, _)| id.to_string()).collect::<Vec<_>>().join(", ");
        let view =
            format!("CREATE TEMPORARY VIEW lake_rows AS SELECT * FROM {} WHERE attempt IN ({ids})", self.staging);
        transfer.run(&view).await?;
        // A crash of the server empties an unlogged table.
        let count = session.client().query_one(&format!("SELECT count(*) FROM {}", insert::STAGED), &[]).await;
        let count: i64 = get(&count.map_err(|error| errors::of(&session, &error))?, 0)?;
        if count.unsigned_abs() != attempts.iter().map(|(_, rows)| rows).sum::<u64>() {
            return Err(not_shared("the database has lost rows of the staging table"));
        }
        unlock_target(&transfer, &prepared, self.found).await?;
        transfer.run(&format!("{statements}; DROP VIEW {}; COMMIT", insert::STAGED)).await?;
        session.close().await;
        Ok(())
    }

    async fn drop_staging(self, stores: Arc<Stores>) {
        let remove = async {
            let session = connected(&stores, &self.to.target.connection).await?;
            let transfer = Transfer { session: &session, to: &self.to.target, run: &no_run(), advance: None };
            transfer.begin().await?;
            transfer.run(&format!("DROP TABLE IF EXISTS {}; COMMIT", self.staging)).await?;
            session.close().await;
            Ok::<_, EngineError>(())
        };
        if let Err(error) = Box::pin(remove).await {
            tracing::warn!(table = self.staging, %error, "a staging table could not be dropped");
        }
    }
}

impl Sink for DatabaseWrite {
    const KIND: u8 = 11;
    const NAME: &'static str = "DatabaseWriteExec";
    /// The id of the attempt, and its rows.
    type Output = (i64, u64);

    fn write(&self, rows: SendableRecordBatchStream, context: Arc<TaskContext>) -> BoxFuture<'_, Result<Self::Output>> {
        Box::pin(async move {
            let unreachable = |error: EngineError| not_shared(format!("a worker does not reach the database: {error}"));
            let (stores, attempt) = (Stores::of(&context)?, Uuid::new_v4().as_u64_pair().0.cast_signed());
            let session = connected(&stores, &self.to.target.connection).await.map_err(unreachable)?;
            let transfer = Transfer { session: &session, to: &self.to.target, run: &no_run(), advance: None };
            transfer.begin().await?;
            let enter = format!("LOCK {} IN ROW EXCLUSIVE MODE; SET LOCAL lake.attempt = '{attempt}'", self.staging);
            transfer.run(&enter).await.map_err(unreachable)?;
            let Some((prepared, _)) = prepare(&transfer, &self.to, self.found, &rows.schema()).await? else {
                return Ok((attempt, 0));
            };
            let columns: Vec<String> = (0..prepared.assigned.len()).map(|index| format!("c{index}")).collect();
            let table = format!("{} ({})", self.staging, columns.join(", "));
            let sent = Box::pin(transfer.stage(&table, &prepared, rows)).await?;
            transfer.run("COMMIT").await?;
            lake_proto::point::reached("task-before-close");
            session.close().await;
            Ok((attempt, sent.rows))
        })
    }
}

impl Drop for StagingGuard {
    fn drop(&mut self) {
        if let Some((stores, sink)) = self.0.take() {
            stores.clean_up(sink.drop_staging(stores.clone()));
        }
    }
}
