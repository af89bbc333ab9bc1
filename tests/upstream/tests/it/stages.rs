//! Runs the stages of Ballista's planner in this process, with one task for each partition and shuffles in memory. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result};
use ballista_core::JobId;
use ballista_core::execution_plans::UnresolvedShuffleExec;
use ballista_core::extension::SessionConfigExt;
use ballista_scheduler::planner::{DefaultDistributedPlanner, DistributedPlanner};
use ballista_scheduler::state::task_builder::restrict_plan_to_partitions;
use datafusion::arrow::array::RecordBatch;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlanProperties, collect_partitioned};
use datafusion::prelude::{SessionConfig, SessionContext};

use crate::probe::Catalog;
use crate::sql::{self, Plan};

/// The batches of each partition, by stage.
type Outputs = BTreeMap<usize, Vec<Vec<RecordBatch>>>;

/// Ballista's settings, with the hash joins that Lake uses.
pub(crate) fn config() -> SessionConfig {
    SessionConfig::new_with_ballista().set_bool("datafusion.optimizer.prefer_hash_join", true)
}

pub(crate) async fn run(session: &SessionContext, query: &str) -> Result<String> {
    let plan = sql::plan(session, query).await?;
    let config = session.copied_config();
    let mut outputs = Outputs::new();
    for stage in DefaultDistributedPlanner::new().plan_query_stages(&JobId::new("probe"), plan, config.options())? {
        let plan = resolve(Arc::clone(stage.children()[0]), &outputs)?;
        let mut partitions = Vec::new();
        for partition in 0..plan.output_partitioning().partition_count() {
            let task = restrict_plan_to_partitions(Arc::clone(&plan), &[partition])?;
            partitions.push(sql::collect_decoded(session, task).await?);
        }
        if let Some(partitioning) = stage.shuffle_output_partitioning() {
            let rows = MemorySourceConfig::try_new_exec(&[partitions.concat()], plan.schema(), None)?;
            let shuffle = RepartitionExec::try_new(rows, partitioning.clone())?;
            partitions = collect_partitioned(Arc::new(shuffle), session.task_ctx()).await?;
        }
        outputs.insert(stage.stage_id(), partitions);
    }
    let (_, result) = outputs.pop_last().context("the query has no stage")?;
    sql::print(&result.concat())
}

fn resolve(stage: Plan, outputs: &Outputs) -> Result<Plan> {
    let resolved = stage.transform_up(|node| {
        let Some(shuffle) = node.downcast_ref::<UnresolvedShuffleExec>() else { return Ok(Transformed::no(node)) };
        let written = &outputs[&shuffle.stage_id];
        let partitions = if shuffle.broadcast { vec![written.concat()] } else { written.clone() };
        let reader: Plan = MemorySourceConfig::try_new_exec(&partitions, node.schema(), None)?;
        Ok(Transformed::yes(reader))
    })?;
    Ok(resolved.data)
}

/// A fault of this module would look like one of Ballista.
#[tokio::test]
async fn queries_without_a_known_fault_have_the_same_rows_in_stages() {
    let session = sql::session(config(), &Catalog::read().tables).await.unwrap();
    for query in [
        "SELECT k, count(*) FROM halves GROUP BY k ORDER BY k",
        "SELECT c.id, h.id FROM c JOIN halves h ON c.id = h.k ORDER BY 1, 2",
        "SELECT c.id, h.id FROM c JOIN halves h ON c.id > h.id ORDER BY 1, 2",
        "SELECT a.id, h.id FROM a LEFT JOIN halves h ON a.id = h.k ORDER BY 1, 2",
        "SELECT id, count(*) OVER (PARTITION BY k) FROM halves ORDER BY id",
    ] {
        assert_eq!(run(&session, query).await.unwrap(), sql::run(&session, query).await.unwrap(), "{query}");
    }
}
