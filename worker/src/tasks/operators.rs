//! What the operators of a task have done, for people: read from the plan that ran, once it has succeeded. Pure.

use std::sync::Arc;

use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::metrics::MetricsSet;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use lake_engine_base::flow;
use lake_proto::v1::{OperatorMetrics, TaskMetrics};

use crate::shuffle::reader::FetchExec;

/// Larger plans are reported without their operators, because each task would send all of them.
const MOST_OPERATORS: usize = 500;

/// Figures of the plan from its root on, inputs after their consumer. Probe and shuffle writer are not part of it,
/// so that the operators are those of the master's plan of the stage. Rows and bytes are those that it wrote into a table.
pub(super) fn figures(plan: &Arc<dyn ExecutionPlan>) -> TaskMetrics {
    let mut figures = TaskMetrics::default();
    collect(plan, &mut figures);
    if figures.operators.len() > MOST_OPERATORS {
        figures.operators = Vec::new();
    }
    figures
}

/// What the scans of the plan have read and what it has written into a table, so far: of a plan that runs, too.
pub(super) fn crossings(plan: &Arc<dyn ExecutionPlan>) -> TaskMetrics {
    let mut figures = TaskMetrics::default();
    let mut open = vec![plan];
    while let Some(node) = open.pop() {
        cross(node, &mut figures);
        open.extend(node.children());
    }
    figures
}

fn cross(node: &Arc<dyn ExecutionPlan>, figures: &mut TaskMetrics) {
    if let Some(read) = flow::read(node.as_ref()) {
        figures.input_rows = figures.input_rows.saturating_add(read.rows);
        figures.input_bytes = figures.input_bytes.saturating_add(read.bytes);
    }
    if let Some(written) = flow::written(node.as_ref()) {
        figures.rows = figures.rows.saturating_add(written.rows);
        figures.bytes = figures.bytes.saturating_add(written.bytes);
    }
}

/// Adds the figures of the plan. Returns for how long its stream has computed on the thread of its consumer.
fn collect(plan: &Arc<dyn ExecutionPlan>, figures: &mut TaskMetrics) -> u64 {
    let metrics = plan.metrics().unwrap_or_default();
    let operator = OperatorMetrics {
        name: plan.name().to_owned(),
        output_rows: number(metrics.output_rows()),
        compute_ns: number(metrics.elapsed_compute()),
        spilled_bytes: number(metrics.spilled_bytes()),
        spills: number(metrics.spill_count()),
    };
    if let Some(reader) = plan.downcast_ref::<FetchExec>() {
        figures.shuffle_read_rows = figures.shuffle_read_rows.saturating_add(operator.output_rows);
        figures.shuffle_read_bytes = figures.shuffle_read_bytes.saturating_add(reader.read_bytes());
    }
    cross(plan, figures);
    figures.spilled_bytes = figures.spilled_bytes.saturating_add(operator.spilled_bytes);
    let (position, compute_ns) = (figures.operators.len(), operator.compute_ns);
    if position <= MOST_OPERATORS {
        figures.operators.push(operator);
    }
    let inputs: Vec<u64> = plan.children().into_iter().map(|child| collect(child, figures)).collect();
    let compute_ns = joined_ns(plan.name(), &metrics, &inputs).unwrap_or(compute_ns);
    if let Some(operator) = figures.operators.get_mut(position) {
        operator.compute_ns = compute_ns;
    }
    if runs_its_inputs_elsewhere(plan) { 0 } else { inputs.into_iter().fold(compute_ns, u64::saturating_add) }
}

/// The time that a join has computed itself; none of other operators. DataFusion adds what its inputs take while it waits for
/// them, some of it twice, and has no sum for joins that sort and merge.
fn joined_ns(name: &str, metrics: &MetricsSet, inputs: &[u64]) -> Option<u64> {
    let time = |name: &str| metrics.sum_by_name(name).map(|time| number(Some(time.as_usize())));
    let (joined, built) = (time("join_time")?, time("build_time").unwrap_or(0));
    if name == "NestedLoopJoinExec" {
        return Some(inputs.iter().fold(joined.saturating_add(built), |left, input| left.saturating_sub(*input)));
    }
    let smaller_side = inputs.first().copied().unwrap_or(0);
    Some(joined.saturating_add(built.saturating_sub(smaller_side)))
}

fn runs_its_inputs_elsewhere(plan: &Arc<dyn ExecutionPlan>) -> bool {
    let gathers = plan.is::<CoalescePartitionsExec>() || plan.is::<SortPreservingMergeExec>();
    let is_several = |input: &Arc<dyn ExecutionPlan>| input.properties().partitioning.partition_count() > 1;
    plan.is::<RepartitionExec>() || (gathers && plan.children().into_iter().any(is_several))
}

fn number(figure: Option<usize>) -> u64 {
    figure.and_then(|figure| u64::try_from(figure).ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use datafusion::physical_plan::metrics::{Metric, MetricValue, Time};

    use super::*;

    #[test]
    fn the_time_of_a_join_is_without_that_of_its_inputs() {
        let mut metrics = MetricsSet::new();
        for (name, nanoseconds) in [("build_time", 50), ("join_time", 10)] {
            let time = Time::new();
            time.add_duration(Duration::from_nanos(nanoseconds));
            metrics.push(Arc::new(Metric::new(MetricValue::Time { name: name.into(), time }, None)));
        }
        assert_eq!(joined_ns("HashJoinExec", &metrics, &[30, 500]), Some(30));
        assert_eq!(joined_ns("NestedLoopJoinExec", &metrics, &[30, 20]), Some(10));
        assert_eq!(joined_ns("FilterExec", &MetricsSet::new(), &[30]), None);
    }
}
