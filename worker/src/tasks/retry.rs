//! How a task runs again after it has failed for memory. Pure.

use std::sync::Arc;

use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::{ExecutionPlan, Partitioning};

/// Each failure divides the rows of a batch by this.
const DIVISOR: usize = 8;

/// The rows of a batch after so many failures. None when they stay as `planned`.
pub(super) fn batch_size(plan: &Arc<dyn ExecutionPlan>, planned: usize, failures: u32) -> Option<usize> {
    (failures > 0 && !deals_out_batches(plan)).then(|| (planned / DIVISOR.saturating_pow(failures)).max(1))
}

/// With other batches, such a plan would put rows into other partitions than its other tasks and attempts do.
fn deals_out_batches(plan: &Arc<dyn ExecutionPlan>) -> bool {
    let partitioning = plan.downcast_ref::<RepartitionExec>().map(RepartitionExec::partitioning);
    matches!(partitioning, Some(Partitioning::RoundRobinBatch(_))) || plan.children().into_iter().any(deals_out_batches)
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::Schema;
    use datafusion::physical_plan::empty::EmptyExec;

    use super::*;

    #[test]
    fn batches_shrink_with_each_failure_unless_they_decide_partitions() {
        let leaf: Arc<dyn ExecutionPlan> = Arc::new(EmptyExec::new(Arc::new(Schema::empty())));
        assert_eq!(
            [0, 1, 3, 99].map(|failures| batch_size(&leaf, 8192, failures)),
            [None, Some(1024), Some(16), Some(1)]
        );
        let dealt: Arc<dyn ExecutionPlan> =
            Arc::new(RepartitionExec::try_new(leaf, Partitioning::RoundRobinBatch(2)).unwrap());
        assert_eq!(batch_size(&dealt, 8192, 1), None);
    }
}
