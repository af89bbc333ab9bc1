//! Plain files as the sink of a stream. Edge.
//!
//! The log `_spark_metadata` in the folder says which files count. So those of a batch that failed are seen by no reader that knows
//! it, and a batch that comes again is written once.

use std::sync::Arc;

use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, ident};
use datafusion::prelude::SessionContext;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_base::{EngineError, Result};
use lake_engine_connectors::export::{FolderTarget, Found, SUCCESS_OPTION, add_files, has_delta_table};
use lake_engine_files::spark::file_log::{FileLog, SINK_LOG};
use lake_engine_files::spark::file_url;
use lake_engine_stores::{Stores, if_there, parse_url};
use lake_engine_warehouse::Session;
use lake_proto::ErrorClass;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};
use serde_json::json;
use url::Url;

use crate::checkpoint::Checkpoint;
use crate::source::hadoop_url;

/// The file in the log that has the id of its query. It also makes the log exist before the first files of data do.
const OWNER: &str = "lake-query-id";

/// A folder that one query writes.
pub struct FileSink {
    stores: Arc<Stores>,
    store: Arc<dyn ObjectStore>,
    url: Url,
    query_id: String,
    /// Where and how it writes.
    pub target: FolderTarget,
}

impl FileSink {
    /// Claims the folder for the query of this checkpoint.
    ///
    /// # Errors
    /// `invalid-job` (code `stream-checkpoint`) for a folder that another checkpoint has written, (code `stream-query`) for that of
    /// a Delta table; the store's class.
    pub async fn open(stores: Arc<Stores>, target: FolderTarget, checkpoint: &Checkpoint) -> Result<Self> {
        let url = parse_url(&target.url)?;
        if has_delta_table(&stores, &target.url, Found::Keep).await? {
            let message =
                format!("'{url}' is a Delta table, or in one: write format(\"delta\"), or name another folder");
            return Err(EngineError::invalid("stream-query", message));
        }
        let sink = Self { store: stores.store(&url)?, stores, url, query_id: checkpoint.id.clone(), target };
        // Spark would drop the batches with numbers that the folder has had.
        let last = sink.log()?.last_batch().await?;
        if last > checkpoint.last_batch() || (last.is_some() && sink.has_other_owner().await?) {
            let message = format!(
                "'{}' has batches that the checkpoint does not know: use the checkpointLocation that has written them, or \
                 another folder",
                sink.url
            );
            return Err(EngineError::invalid("stream-checkpoint", message));
        }
        sink.store.put(&sink.log()?.folder.join(OWNER), sink.query_id.clone().into()).await?;
        Ok(sink)
    }

    /// Adds the rows of a batch, unless the folder has them.
    ///
    /// # Errors
    /// Those of the rows and of the store.
    pub async fn write(
        &self,
        batch: u64,
        session: &Session,
        context: &SessionContext,
        plan: LogicalPlan,
    ) -> Result<()> {
        let log = self.log()?;
        let last = log.last_batch().await?;
        if self.has_other_owner().await? {
            let message = format!("another query has started to write '{}': give each query its own folder", self.url);
            return Err(EngineError::new(ErrorClass::Conflict, "stream-conflict", message));
        }
        if last >= Some(batch) {
            return Ok(());
        }
        // A folder that was removed, or that the query has not always written, lacks the entries that readers begin with.
        for skipped in last.map_or_else(|| batch.saturating_sub(batch % 10 + 1), |last| last + 1)..batch {
            log.add(skipped, &[]).await?;
        }
        let entry = |file: &ObjectMeta| {
            json!({
                "path": hadoop_url(&file_url(&self.url, file.location.as_ref())), "size": file.size, "isDir": false,
                "modificationTime": file.last_modified.timestamp_millis(), "blockReplication": 1, "blockSize": 1 << 25,
                "action": "add",
            })
        };
        let mut files = Vec::new();
        for path in Box::pin(self.write_files(session, context, plan)).await? {
            files.push(self.store.head(&path).await?);
        }
        log.add(batch, &files.iter().map(entry).collect::<Vec<_>>()).await
    }

    async fn write_files(
        &self,
        session: &Session,
        context: &SessionContext,
        mut plan: LogicalPlan,
    ) -> Result<Vec<Path>> {
        let (mut target, label) = (self.target.clone(), format!("write {}", self.url));
        target.options.set(SUCCESS_OPTION, "false");
        if let Some(files) =
            Box::pin(session.export_planned(context, &plan, &RequestedPartitioning::Any, &target, Found::Keep, &label))
                .await?
        {
            return Ok(files.paths);
        }
        let columns = plan.schema().columns();
        let keys = target
            .partition_by
            .iter()
            .filter_map(|key| columns.iter().find(|column| column.name.eq_ignore_ascii_case(key)));
        let keys: Vec<_> = keys.map(|column| ident(&column.name).sort(true, true)).collect();
        if !keys.is_empty() {
            plan = LogicalPlanBuilder::from(plan).sort(keys)?.build()?;
        }
        let rows = Box::pin(session.execute_plan(context, &plan, &label)).await?;
        Box::pin(add_files(&self.stores, &self.target, rows)).await
    }

    async fn has_other_owner(&self) -> Result<bool> {
        let Some(owner) = if_there(self.store.get(&self.log()?.folder.join(OWNER)).await)? else { return Ok(false) };
        Ok(owner.bytes().await? != self.query_id)
    }

    fn log(&self) -> Result<FileLog<'_>> {
        Ok(FileLog { store: self.store.as_ref(), folder: Stores::path(&self.url)?.join(SINK_LOG) })
    }
}
