//! Whether anybody outside the cluster can notice that a task runs twice. Pure.
//!
//! Files and topics are read without a trace, and data files count only when a commit names them. A function in Python may do
//! anything. A task for a database takes one more of its connections, and a view there may call any function.

use std::sync::Arc;

use datafusion::common::tree_node::TreeNode;
use datafusion::physical_plan::ExecutionPlan;
use lake_engine_base::sink::{SinkExec, is_sink};
use lake_engine_connectors::export::DatabaseWrite;
use lake_engine_operators::python::{Need, PythonMapExec, need};

use crate::scan_location::is_database_scan;

/// Whether a task of the stage may have an effect outside the cluster.
pub fn has_effects(stage: &Arc<dyn ExecutionPlan>) -> bool {
    calls_python(stage)
        || stage.exists(|node| Ok(is_database_scan(node) || node.is::<SinkExec<DatabaseWrite>>())).unwrap_or(true)
}

/// Whether the plan may run a function in Python.
pub fn calls_python(plan: &Arc<dyn ExecutionPlan>) -> bool {
    !matches!(need(plan), Ok(Need::Nothing))
}

/// Whether a function of rows or a sink sees the partitions of the plan, which must then be tasks of their own.
pub fn has_visible_partitions(plan: &Arc<dyn ExecutionPlan>) -> bool {
    let is_divided = plan.properties().partitioning.partition_count() > 1;
    (is_divided && (plan.is::<PythonMapExec>() || is_sink(plan)))
        || plan.children().into_iter().any(has_visible_partitions)
}
