//! Logical to physical plan: join strategy by what fits memory, and what the scans will read. Pure, but for `recursion`, `subplan` and `view`.

mod barriers;
mod demand;
mod fallible;
mod plain;
mod python_chains;
pub(crate) mod recursion;
mod row_ids;
mod sharing;
mod subplan;
pub mod view;

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::config::ConfigOptions;
use datafusion::execution::session_state::{SessionState, SessionStateBuilder};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::statistics::{StatisticsArgs, StatisticsContext};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties};
use datafusion::prelude::SessionContext;
use lake_engine_base::memory::Account;
use lake_engine_base::switches::Switches;
use lake_engine_base::{EngineError, ErrorCode, Result, dialect};
use lake_engine_operators::spilling_joins::{MAX_BUILD_BYTES, passes_order, spills_cheaply};
use lake_engine_sql::repeated_plans::align_repetitions;

pub use self::python_chains::chain_python_calls;
pub use self::row_ids::parallel::is_union_of_runs;
pub use crate::join_order::sizes::{
    estimated_join_pairs, estimated_scan_bytes, estimated_sort_bytes, has_costly_rows, row_bytes,
};
use crate::session::is_for_cluster;
use crate::subplan_exec;

/// The physical plan: hash joins, unless a build side that is costly to spill is expected not to fit a task's memory.
///
/// # Errors
/// `invalid-job` when the query does not plan.
pub async fn physical_plan(session: &SessionContext, query: &LogicalPlan) -> Result<Arc<dyn ExecutionPlan>> {
    let planning = async {
        let (query, subplans) = sharing::extract_subplans(session, query)?;
        let root = OptimizedPlan::new(session, query)?;
        if !subplans.is_empty() {
            Box::pin(subplan::plan_all(&root, &subplans)).await?;
        }
        root.physical_plan().await
    };
    Account::current().scope(Box::pin(planning)).await
}

/// A query, a subplan or a view after the logical optimizer.
pub(crate) struct OptimizedPlan {
    state: Box<SessionState>,
    plan: Box<LogicalPlan>,
}

impl OptimizedPlan {
    pub(crate) fn new(session: &SessionContext, mut query: LogicalPlan) -> Result<Self> {
        let mut state = session.state();
        let is_resolved = dialect::is_spoken(&state) || lake_engine_sql::postgres::is_postgres(&state);
        let is_plain = Switches::of(state.config_options()).plain;
        if recursion::is_recursive(&query) {
            if !is_resolved {
                return Err(EngineError::invalid(
                    ErrorCode::SqlUnsupported,
                    "WITH RECURSIVE that names itself is not supported",
                ));
            }
            query = recursion::with_scans(session, query)?;
        } else if is_for_cluster(state.config()) && is_resolved && !is_plain {
            query = align_repetitions(query)?;
        }
        if is_plain {
            state = plain::without_optional_rules(state);
        }
        if matches!(query, LogicalPlan::Explain(_)) {
            state = SessionStateBuilder::from(state).with_physical_optimizer_rule(Arc::new(OpenSubplans)).build();
        }
        Ok(Self { plan: Box::new(barriers::optimize(&state, query)?), state: Box::new(state) })
    }

    pub(crate) async fn physical_plan(self) -> Result<Arc<dyn ExecutionPlan>> {
        let Self { mut state, plan: query } = self;
        let mut plan = Box::pin(barriers::create_physical_plan(&state, &query)).await?;
        if has_large_build_side(&plan)? || (is_for_cluster(state.config()) && joins_sorted_shuffle(&plan)?) {
            state.config_mut().options_mut().optimizer.prefer_hash_join = false;
            plan = Box::pin(barriers::create_physical_plan(&state, &query)).await?;
        }
        Ok(subplan_exec::link(plan)?)
    }
}

/// EXPLAIN prints the plan as the last rule leaves it.
#[derive(Debug)]
struct OpenSubplans;

impl PhysicalOptimizerRule for OpenSubplans {
    fn name(&self) -> &'static str {
        "open_subplans"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(
        &self,
        plan: Arc<dyn ExecutionPlan>,
        _: &ConfigOptions,
    ) -> datafusion::error::Result<Arc<dyn ExecutionPlan>> {
        subplan_exec::link(plan)
    }
}

/// As [`physical_plan`], with joins of which each task has a part of both sides. A join that gives out rows of a side that all
/// tasks share is not cut into tasks, however much there is on the other side.
///
/// # Errors
/// As [`physical_plan`].
pub async fn divided_plan(session: &SessionContext, query: &LogicalPlan) -> Result<Arc<dyn ExecutionPlan>> {
    let mut state = session.state();
    let optimizer = &mut state.config_mut().options_mut().optimizer;
    optimizer.hash_join_single_partition_threshold = 0;
    optimizer.hash_join_single_partition_threshold_rows = 0;
    Box::pin(physical_plan(&SessionContext::new_with_state(state), query)).await
}

/// The columns of a query's rows. Until it is analyzed, DataFusion has not made one type of different ones: `CASE … THEN 0
/// ELSE amount` would be an integer, and so would a UNION that begins with one.
///
/// # Errors
/// `invalid-job` when types do not go together.
pub fn columns(session: &SessionContext, query: &LogicalPlan) -> Result<SchemaRef> {
    // A copy of the whole state would have that of every function.
    let analyzer = session.state_ref().read().analyzer().clone();
    let config = session.copied_config();
    let analyzed = analyzer.execute_and_check(query.clone(), config.options(), |_, _| {})?;
    Ok(Arc::new(analyzed.schema().as_arrow().clone()))
}

/// Whether a hash join hands on rows that have stayed sorted through a shuffle. The task that runs it could not see this order,
/// and would lose it when it spills.
fn joins_sorted_shuffle(plan: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    Ok(plan.exists(|node| match node.downcast_ref::<HashJoinExec>().filter(|join| passes_order(join)) {
        Some(join) => {
            join.right().exists(|below| Ok(below.is::<RepartitionExec>() && below.output_ordering().is_some()))
        }
        None => Ok(false),
    })?)
}

fn has_large_build_side(plan: &Arc<dyn ExecutionPlan>) -> Result<bool> {
    let mut found = false;
    plan.apply(|node| {
        if let Some(join) = node.downcast_ref::<HashJoinExec>().filter(|join| !spills_cheaply(join)) {
            let build = join.left();
            let partitions = match join.partition_mode() {
                PartitionMode::Partitioned => build.output_partitioning().partition_count().max(1),
                PartitionMode::CollectLeft | PartitionMode::Auto => 1,
            };
            let bytes = StatisticsContext::new().compute(build.as_ref(), &StatisticsArgs::new())?.total_byte_size;
            found |= bytes.get_value().is_some_and(|bytes| bytes / partitions > MAX_BUILD_BYTES);
        }
        Ok(if found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    })?;
    Ok(found)
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;
    use datafusion::physical_plan::displayable;
    use datafusion::prelude::SessionConfig;
    use lake_engine_stores::{Profiles, Stores};

    use super::*;

    #[tokio::test]
    async fn a_divided_plan_shares_no_side_of_a_join_among_tasks() {
        let session = SessionContext::new_with_config(SessionConfig::new().with_target_partitions(4));
        for (table, rows) in [("few", 2), ("many", 3)] {
            let rows = format!("CREATE TABLE {table} AS SELECT value AS n FROM generate_series(1, {rows})");
            session.sql(&rows).await.unwrap().collect().await.unwrap();
        }
        let frame = session.sql("SELECT few.n FROM few LEFT SEMI JOIN many ON few.n = many.n").await.unwrap();
        let shown = |plan: Arc<dyn ExecutionPlan>| displayable(plan.as_ref()).indent(false).to_string();
        let shared = shown(physical_plan(&session, frame.logical_plan()).await.unwrap());
        let divided = shown(divided_plan(&session, frame.logical_plan()).await.unwrap());
        assert!(shared.contains("mode=CollectLeft"), "{shared}");
        assert!(divided.contains("mode=Partitioned"), "{divided}");
    }

    #[tokio::test]
    async fn the_condition_of_a_merge_join_reads_columns_that_the_result_lacks() {
        let config =
            SessionConfig::new().with_target_partitions(2).set_bool("datafusion.optimizer.prefer_hash_join", false);
        let session = crate::session::session(config, Arc::default(), Arc::new(Stores::new(Profiles::default())));
        session.sql("CREATE TABLE t (k INT, x INT, v INT) AS VALUES (1, 1, 2), (1, 2, 1)").await.unwrap();
        let frame =
            session.sql("SELECT a.k, a.v, b.k, b.v FROM t a JOIN t b ON a.k = b.k AND a.x < b.x").await.unwrap();
        let plan = physical_plan(&session, frame.logical_plan()).await.unwrap();
        assert!(displayable(plan.as_ref()).indent(false).to_string().contains("SortMergeJoinExec"));
        let rows = datafusion::physical_plan::collect(plan, session.task_ctx()).await.unwrap();
        let table = arrow::util::pretty::pretty_format_batches(&rows).unwrap().to_string();
        assert_eq!(table.lines().filter(|line| line.starts_with("| 1")).collect::<Vec<_>>(), ["| 1 | 2 | 1 | 1 |"]);
    }

    #[tokio::test]
    async fn on_a_cluster_no_hash_join_hands_on_an_order_from_another_stage() {
        let sql = "SELECT b.value FROM range(2000000) a JOIN range(3000000) b ON a.value = b.value ORDER BY 1";
        let local = SessionConfig::new().with_target_partitions(4).with_round_robin_repartition(false);
        for (config, is_hashed) in [(local, true), (crate::session::cluster_config(4), false)] {
            let session = SessionContext::new_with_config(config);
            let plan = divided_plan(&session, session.sql(sql).await.unwrap().logical_plan()).await.unwrap();
            let shown = displayable(plan.as_ref()).indent(false).to_string();
            assert_eq!(shown.contains("HashJoinExec"), is_hashed, "{shown}");
        }
    }

    #[tokio::test]
    async fn columns_have_the_types_that_coercion_gives_them() {
        let amount = "CAST(1.5 AS DECIMAL(10,2))";
        for (sql, expected) in [
            (format!("CASE WHEN random() > 1 THEN 0 ELSE {amount} END AS c"), DataType::Decimal128(22, 2)),
            (format!("0 AS c UNION ALL SELECT {amount}"), DataType::Decimal128(22, 2)),
            (format!("{amount} AS c UNION ALL SELECT 0"), DataType::Decimal128(22, 2)),
            ("CAST(1 AS INT) AS c UNION ALL SELECT CAST(2 AS BIGINT)".to_owned(), DataType::Int64),
            ("NULL AS c UNION ALL SELECT CAST('a' AS VARCHAR)".to_owned(), DataType::Utf8View),
        ] {
            let session = SessionContext::new();
            let frame = session.sql(&format!("SELECT {sql}")).await.unwrap();
            let found = columns(&session, frame.logical_plan()).unwrap();
            assert_eq!((found.field(0).name().as_str(), found.field(0).data_type()), ("c", &expected), "{sql}");
            let planned = physical_plan(&session, frame.logical_plan()).await.unwrap();
            assert_eq!(planned.schema().field(0).data_type(), &expected, "{sql}");
        }
    }
}
