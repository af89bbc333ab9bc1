//! Divides the rows of a finished plan as a program has asked for, where it can see partitions: in files and functions. Pure.

use std::sync::Arc;

use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning};

type Plan = Arc<dyn ExecutionPlan>;

/// How the rows of a plan may be divided among tasks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestedPartitioning {
    /// As they are planned.
    Any,
    /// `coalesce(n)`
    AtMost(usize),
    /// `repartition(count, keys)`. Rows go by their values, so that a task that runs again gets the same ones.
    Hash {
        /// `None` is one for each core.
        count: Option<usize>,
        /// None are all columns.
        keys: Vec<String>,
    },
    /// The plan is sorted by the keys of a window, and only the rows of one key must stay together.
    SortedGroups,
}

impl RequestedPartitioning {
    /// The same rows in these partitions. When a key is no column of the plan, one partition keeps its rows together.
    ///
    /// # Errors
    /// Those of nodes that are rebuilt over other inputs.
    pub fn apply(&self, plan: Plan, cores: usize) -> Result<Plan> {
        match self {
            Self::AtMost(count) if plan.output_partitioning().partition_count() > *count => hash(plan, *count, &[]),
            Self::Any | Self::AtMost(_) => Ok(plan),
            Self::Hash { count, keys } => hash(plan, count.unwrap_or(cores), keys),
            Self::SortedGroups => without_merge(plan),
        }
    }
}

/// The rows in one partition.
pub fn single_partition(plan: Plan) -> Plan {
    if plan.output_partitioning().partition_count() == 1 { plan } else { Arc::new(CoalescePartitionsExec::new(plan)) }
}

fn hash(plan: Plan, count: usize, names: &[String]) -> Result<Plan> {
    let (schema, mut keys) = (plan.schema(), Vec::<PhysicalExprRef>::new());
    for (index, field) in schema.fields().iter().enumerate().filter(|(_, field)| !field.data_type().is_nested()) {
        if names.is_empty() || names.iter().any(|name| name.eq_ignore_ascii_case(field.name())) {
            keys.push(Arc::new(Column::new(field.name(), index)));
        }
    }
    if keys.is_empty() || count < 2 {
        return Ok(single_partition(plan));
    }
    Ok(Arc::new(RepartitionExec::try_new(plan, Partitioning::Hash(keys, count))?))
}

/// The partitions below the merge of the last sort.
fn without_merge(plan: Plan) -> Result<Plan> {
    if let Some(projection) = plan.downcast_ref::<ProjectionExec>() {
        let input = without_merge(projection.input().clone())?;
        return Ok(Arc::new(ProjectionExec::try_new(projection.expr().to_vec(), input)?));
    }
    let merge = plan.downcast_ref::<SortPreservingMergeExec>().filter(|merge| merge.fetch().is_none());
    Ok(merge.map_or_else(|| plan.clone(), |merge| merge.input().clone()))
}
