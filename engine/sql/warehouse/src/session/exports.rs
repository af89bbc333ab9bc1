//! Has the workers of a program write plain files and databases, and infer schemas. Edge.
//!
//! Each function leaves small work to its caller, and also what the workers cannot do.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalSortExpr};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::ExecutionPlanProperties;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::prelude::SessionContext;
use futures::future::BoxFuture;
use lake_engine_base::partitioning::RequestedPartitioning;
use lake_engine_base::{ErrorCode, Result};
use lake_engine_connectors::export::{
    DatabaseTable, FolderTarget, Found, WrittenFiles, has_delta_table, save_in_tasks, save_table_in_tasks,
};
use lake_engine_files::spark::{FileTable, Listing, ReadRequest, open_with};
use lake_engine_session::planning::estimated_scan_bytes;
use lake_engine_session::runner::QueryRunner;
use lake_engine_stores::Stores;

use super::Session;
use crate::planner::view::Planned;

type Plan = Arc<dyn ExecutionPlan>;

/// The rows of a `df.write`.
#[derive(Debug)]
pub struct ExportRows {
    /// What gives them.
    pub query: lake_syntax::Query,
    /// Each partition gets its own files or connection.
    pub partitioning: RequestedPartitioning,
    /// What the pages of the masters show.
    pub text: String,
}

impl Session {
    /// Whether workers may use the paths and databases that its client names.
    pub fn has_own_workers(&self) -> bool {
        self.warehouse.policy().has_process_rights && self.warehouse.cluster.get().is_some()
    }

    /// Opens the files of a `spark.read`.
    ///
    /// # Errors
    /// As [`open_with`].
    pub async fn open_files(&self, request: ReadRequest) -> Result<(FileTable, Vec<String>)> {
        let offload = |plan: Plan, bytes: u64| -> BoxFuture<'static, Result<Option<Vec<RecordBatch>>>> {
            let (placer, context) = (self.placer(), self.context.clone());
            Box::pin(async move {
                placer.place(&context, bytes).await?.into_offload("infer the schema of files")(plan, bytes).await
            })
        };
        let listing = Box::pin(Listing::new(&request)).await?;
        Box::pin(open_with(request, listing, if self.has_own_workers() { Some(&offload) } else { None })).await
    }

    /// Warns if this process is about to send the rows of a large query to a topic.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub async fn warn_of_topic_write(&self, rows: ExportRows) -> Result<()> {
        const REASON: &str = "the program itself sends the records of a topic";
        let planned = Box::pin(self.planned(&rows.query.into())).await?;
        if Box::pin(self.placer().place_query(&planned.context, &planned.plan)).await?.has_workers() {
            self.placer().report(REASON, REASON);
        }
        Ok(())
    }

    /// Warns if this process is about to read many records of topics.
    pub fn warn_of_topic_read(&self, records: u64) {
        self.placer().report_topic_read(records);
    }

    /// Returns whether workers have written the folder.
    ///
    /// # Errors
    /// Those of the query; as [`save_in_tasks`].
    pub async fn export_files(&self, rows: ExportRows, target: &FolderTarget, found: Found) -> Result<bool> {
        let planned = Box::pin(self.planned(&rows.query.into())).await?;
        let export = Box::pin(self.export_planned(
            &planned.context,
            &planned.plan,
            &rows.partitioning,
            target,
            found,
            &rows.text,
        ));
        Ok(export.await?.is_some())
    }

    /// Returns whether workers have written the table, with at most so many connections. `stores` has the connection.
    ///
    /// # Errors
    /// Those of the query; as [`save_table_in_tasks`].
    pub async fn export_table(
        &self,
        rows: ExportRows,
        (stores, max_connections): (&Arc<Stores>, usize),
        table: &DatabaseTable,
        found: Found,
    ) -> Result<bool> {
        let Planned { context, plan, .. } = Box::pin(self.planned(&rows.query.into())).await?;
        let Some((placement, plan)) = Box::pin(self.placer().plan_for_workers(&context, &plan, &rows.text)).await?
        else {
            return Ok(false);
        };
        let Some(placement) = placement.with_connections(stores) else { return Ok(false) };
        let (bytes, plan) = (estimated_scan_bytes(&plan), rows.partitioning.apply(plan, placement.cores())?);
        let plan = RequestedPartitioning::AtMost(max_connections).apply(plan, placement.cores())?;
        let offload = placement.into_offload(&rows.text);
        match self.redaction().scope(Box::pin(save_table_in_tasks(stores, table, found, (plan, bytes), &offload))).await
        {
            Err(error) if error.kind() == ErrorCode::NotShared => {
                self.placer().report("staging table", &error.to_string());
                Ok(false)
            }
            outcome => outcome,
        }
    }

    /// As [`Self::export_files`] for a planned query.
    ///
    /// # Errors
    /// As there.
    pub async fn export_planned(
        &self,
        context: &SessionContext,
        plan: &LogicalPlan,
        partitioning: &RequestedPartitioning,
        target: &FolderTarget,
        found: Found,
        text: &str,
    ) -> Result<Option<WrittenFiles>> {
        let Some((placement, plan)) = Box::pin(self.placer().plan_for_workers(context, plan, text)).await? else {
            return Ok(None);
        };
        if has_delta_table(&self.warehouse.stores, &target.url, found).await? {
            return Ok(None);
        }
        let (bytes, plan) = (estimated_scan_bytes(&plan), partitioning.apply(plan, placement.cores())?);
        let (plan, offload) = (sort_partitions(plan, &target.partition_by)?, placement.into_offload(text));
        self.warehouse.record_origin(&target.url, text);
        let write = Box::pin(save_in_tasks(&self.warehouse.stores, target, found, (plan, bytes), &offload));
        Ok(self.redaction().scope(write).await?.inspect(|files| self.warehouse.record_files(&target.url, files.rows)))
    }
}

/// Sorts each partition by the columns with these names, unless it has that order.
fn sort_partitions(plan: Plan, names: &[String]) -> Result<Plan> {
    let schema = plan.schema();
    let position =
        |name: &String| schema.fields().iter().position(|field| field.name().to_lowercase() == name.to_lowercase());
    let key = |index: usize| PhysicalSortExpr::new_default(Arc::new(Column::new(schema.field(index).name(), index)));
    match LexOrdering::new(names.iter().filter_map(position).map(key)) {
        Some(order) if !plan.equivalence_properties().ordering_satisfy(order.clone())? => {
            Ok(Arc::new(SortExec::new(order, plan).with_preserve_partitioning(true)))
        }
        _ => Ok(plan),
    }
}
