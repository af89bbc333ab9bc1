//! Scans that learn the keys of a join while they run: row groups and pages without any of them are not read. Pure.
//!
//! Such a filter is filled in by the join, so it cannot travel, and is put into the plan where that runs.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::error::Result;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::HashJoinExec;
use lake_engine_optimizer::workarounds::dynamic_filters;

/// The plan with these filters, where the query's master wants them. A plan with a join of several partitions gets none: that
/// join would fill in its filter only when each of them has come to it.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(super) fn put(plan: Arc<dyn ExecutionPlan>, options: &ConfigOptions) -> Result<Arc<dyn ExecutionPlan>> {
    if !options.optimizer.enable_join_dynamic_filter_pushdown || has_divided_join(&plan) {
        return Ok(plan);
    }
    dynamic_filters::pushed_down(plan, options)
}

fn has_divided_join(node: &Arc<dyn ExecutionPlan>) -> bool {
    let is_divided = node.is::<HashJoinExec>() && node.properties().partitioning.partition_count() > 1;
    is_divided || node.children().into_iter().any(has_divided_join)
}

#[cfg(test)]
mod tests {
    use datafusion::physical_plan::{collect, displayable};
    use datafusion::prelude::{ParquetReadOptions, SessionConfig, SessionContext};

    use super::*;

    #[tokio::test]
    async fn a_scan_learns_the_keys_of_a_join_only_when_it_is_to() {
        let folder = tempfile::tempdir().unwrap();
        for is_on in [false, true] {
            let config = SessionConfig::new().with_target_partitions(1);
            let session = SessionContext::new_with_config(
                config.set_bool("datafusion.optimizer.enable_dynamic_filter_pushdown", false),
            );
            for (table, rows) in [("few", 3), ("many", 3_000)] {
                let path = folder.path().join(format!("{table}-{is_on}.parquet")).display().to_string();
                let copy = format!("COPY (SELECT value AS n FROM generate_series(1, {rows})) TO '{path}'");
                session.sql(&copy).await.unwrap().collect().await.unwrap();
                session.register_parquet(table, path, ParquetReadOptions::default()).await.unwrap();
            }
            let frame = session.sql("SELECT many.n FROM few JOIN many ON few.n = many.n").await.unwrap();
            let plan = frame.create_physical_plan().await.unwrap();
            let context = session.task_ctx();
            let mut options = ConfigOptions::clone(context.session_config().options());
            options.optimizer.enable_join_dynamic_filter_pushdown = is_on;
            let pruned = put(plan, &options).unwrap();
            let shown = displayable(pruned.as_ref()).indent(false).to_string();
            assert_eq!(shown.contains("DynamicFilter"), is_on, "{shown}");
            let rows = collect(pruned, context).await.unwrap();
            assert_eq!(rows.iter().map(|batch| batch.num_rows()).sum::<usize>(), 3);
        }
    }
}
