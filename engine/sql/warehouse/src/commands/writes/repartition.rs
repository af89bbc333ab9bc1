//! `df.repartition(n).write`: as many data files, because each partition of a plan writes its own. Pure.

use std::sync::Arc;

use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};
use lake_engine_base::Result;

/// All of the files are open at once. Larger numbers tune Spark's tasks, and are left to the engine.
const MAX_FILES: usize = 32;

/// The rows in `count` partitions, by the columns with these names or else all.
/// They go by their values, so that a task that runs again gets the same ones.
pub(super) fn spread(plan: Arc<dyn ExecutionPlan>, count: usize, names: &[String]) -> Result<Arc<dyn ExecutionPlan>> {
    let (schema, mut keys) = (plan.schema(), Vec::<PhysicalExprRef>::new());
    for (index, field) in schema.fields().iter().enumerate().filter(|(_, field)| !field.data_type().is_nested()) {
        if names.is_empty() || names.iter().any(|name| name.eq_ignore_ascii_case(field.name())) {
            keys.push(Arc::new(Column::new(field.name(), index)));
        }
    }
    if keys.is_empty() || !(1..=MAX_FILES).contains(&count) {
        return Ok(plan);
    }
    Ok(Arc::new(RepartitionExec::try_new(plan, Partitioning::Hash(keys, count))?))
}
