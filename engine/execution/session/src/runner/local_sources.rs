//! Brings the rows that only this process has into a plan for workers. Edge.
//!
//! ```text
//! HashJoinExec                  HashJoinExec
//!   StreamingTableExec     ─►     RowFilesScanExec, or a few rows within the plan
//!   DeltaFilesScanExec            DeltaFilesScanExec
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::empty::EmptyExec;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, SendableRecordBatchStream};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::Result;
use lake_engine_base::origins::is_scan;
use lake_engine_base::sink::Sink;
use lake_engine_database::{DatabaseScanExec, Driver};
use lake_engine_delta::DeltaFilesScanExec;
use lake_engine_mysql::MysqlScan;
use lake_engine_postgres::PostgresScan;
use lake_engine_stores::ScratchFolder;
use lake_job::ConnectionProfile;

use crate::codec;
use crate::planning::estimated_scan_bytes;
use crate::row_files::{RowFiles, RowFilesWrite};

/// Of the local rows that travel within a plan.
const MAX_INLINE_BYTES: usize = 32 << 20;

type Plan = Arc<dyn ExecutionPlan>;

/// The scans of a plan that no worker can run.
pub fn find(plan: &Plan) -> Vec<Plan> {
    if !is_scan(plan) {
        return plan.children().into_iter().flat_map(find).collect();
    }
    let is_local = match plan.is::<DataSourceExec>() {
        true => estimated_scan_bytes(plan) > MAX_INLINE_BYTES as u64,
        false => !plan.is::<DeltaFilesScanExec>() && codec::encode_plan(plan, codec::codec().as_ref()).is_err(),
    };
    is_local.then(|| plan.clone()).into_iter().collect()
}

/// The plan in which these nodes give no rows.
///
/// # Errors
/// As [`replace`].
pub fn without(plan: &Plan, nodes: &[Plan]) -> Result<Plan> {
    let empty =
        |node: &Plan| EmptyExec::new(node.schema()).with_partitions(node.output_partitioning().partition_count());
    replace(plan, &nodes.iter().map(|node| (node.clone(), Arc::new(empty(node)) as Plan)).collect::<Vec<_>>())
}

/// The plan with the second node of each pair in the place of the first.
///
/// # Errors
/// Those of nodes that are rebuilt over other inputs.
pub fn replace(plan: &Plan, pairs: &[(Plan, Plan)]) -> Result<Plan> {
    let replaced = plan.clone().transform_down(|node| match pairs.iter().find(|(old, _)| Arc::ptr_eq(old, &node)) {
        Some((_, new)) => Ok(Transformed::yes(new.clone())),
        None => Ok(Transformed::no(node)),
    })?;
    Ok(replaced.data)
}

/// Moves the connections of the plan's scans into `connections`, which travel beside it.
///
/// # Errors
/// As [`replace`].
pub fn detach_connections(plan: Plan, connections: &mut BTreeMap<String, ConnectionProfile>) -> Result<Plan> {
    let detached = plan.transform_up(|node| {
        let name = format!("jdbc-{}", connections.len());
        let Some((profile, scan)) = detach::<PostgresScan>(&node, &name).or_else(|| detach::<MysqlScan>(&node, &name))
        else {
            return Ok(Transformed::no(node));
        };
        connections.insert(name, profile);
        Ok(Transformed::yes(scan))
    })?;
    Ok(detached.data)
}

fn detach<D: Driver>(node: &Plan, name: &str) -> Option<(ConnectionProfile, Plan)> {
    let (profile, scan) = node.downcast_ref::<DatabaseScanExec<D>>()?.detach_connection(name)?;
    Some((profile, Arc::new(scan)))
}

/// A local source whose first rows have been read.
pub struct Upload {
    schema: SchemaRef,
    first: Vec<Vec<RecordBatch>>,
    rest: Vec<stream::Fuse<SendableRecordBatchStream>>,
}

impl Upload {
    /// Reads as much as may travel within a plan that has so many local sources.
    ///
    /// # Errors
    /// Those of the source.
    pub async fn begin(source: &Plan, context: &Arc<TaskContext>, sources: usize) -> Result<Self> {
        let (mut upload, mut bytes) = (Self { schema: source.schema(), first: Vec::new(), rest: Vec::new() }, 0);
        for partition in 0..source.output_partitioning().partition_count() {
            let (mut rows, mut first) = (source.execute(partition, context.clone())?.fuse(), Vec::new());
            while bytes <= MAX_INLINE_BYTES / sources.max(1) {
                let Some(batch) = rows.try_next().await? else { break };
                bytes += datafusion::physical_plan::spill::get_record_batch_memory_size(&batch);
                first.push(batch);
            }
            upload.first.push(first);
            upload.rest.push(rows);
        }
        Ok(upload)
    }

    /// A leaf with all rows, if they are few.
    ///
    /// # Errors
    /// Never in practice: the rows have the columns of their source.
    pub fn inline(&self) -> Result<Option<Plan>> {
        if !self.rest.iter().all(stream::Fuse::is_done) {
            return Ok(None);
        }
        Ok(Some(MemorySourceConfig::try_new_exec(&self.first, self.schema.clone(), None)?))
    }

    /// Writes all rows into the folder, and gives their scan.
    ///
    /// # Errors
    /// Those of the source and of the store.
    pub async fn finish(self, folder: ScratchFolder, context: &Arc<TaskContext>) -> Result<Plan> {
        let (sink, mut partitions) = (RowFilesWrite(folder.url().clone()), Vec::new());
        for (first, rest) in self.first.into_iter().zip(self.rest) {
            let rows = RecordBatchStreamAdapter::new(self.schema.clone(), stream::iter(first).map(Ok).chain(rest));
            partitions.push(sink.write(Box::pin(rows), context.clone()).await?);
        }
        RowFiles { folder: Arc::new(folder), schema: self.schema, partitions }.scan_all()
    }
}
