//! Divides the rows of a finished plan as a program has asked for, where it can see partitions: in files and functions. Pure.

use std::sync::Arc;

use datafusion::error::Result;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_expr::{LexOrdering, PhysicalExprRef, PhysicalSortExpr};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning};

/// A last column that only serves to divide the rows. [`RequestedPartitioning::apply`] takes it away.
pub const PARTITION_KEY: &str = "_lake_partition_key";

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
        let divided = match self {
            Self::AtMost(count) if plan.output_partitioning().partition_count() > *count => hash(plan, *count, &[]),
            Self::Any | Self::AtMost(_) => Ok(plan),
            Self::Hash { count, keys } => hash(plan, count.unwrap_or(cores), keys),
            Self::SortedGroups => without_merge(plan),
        };
        without_key(divided?)
    }
}

fn single_partition(plan: Plan) -> Plan {
    if plan.output_partitioning().partition_count() == 1 { plan } else { Arc::new(CoalescePartitionsExec::new(plan)) }
}

/// Sorted rows are sorted after the shuffle, so that no task merges all of them:
///
/// ```text
/// SortPreservingMergeExec  ─►  SortExec
///   SortExec                     RepartitionExec
/// ```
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
    let (rows, order) = split_sort(&plan)?.map_or((plan, None), |(rows, order)| (rows, LexOrdering::new(order)));
    let shuffled: Plan = Arc::new(RepartitionExec::try_new(rows, Partitioning::Hash(keys, count))?);
    Ok(match order {
        Some(order) => Arc::new(SortExec::new(order, shuffled).with_preserve_partitioning(true)),
        None => shuffled,
    })
}

/// The plan without its last sort, and the keys of that, if all are among its columns.
fn split_sort(plan: &Plan) -> Result<Option<(Plan, Vec<PhysicalSortExpr>)>> {
    let Some(projection) = plan.downcast_ref::<ProjectionExec>() else {
        let merge = plan.downcast_ref::<SortPreservingMergeExec>().filter(|merge| merge.fetch().is_none());
        let sort =
            merge.and_then(|merge| merge.input().downcast_ref::<SortExec>()).filter(|sort| sort.fetch().is_none());
        return Ok(sort.map(|sort| (sort.input().clone(), sort.expr().to_vec())));
    };
    let Some((rows, order)) = split_sort(projection.input())? else { return Ok(None) };
    let projected = |key: PhysicalSortExpr| {
        let (index, item) = projection.expr().iter().enumerate().find(|(_, item)| item.expr.eq(&key.expr))?;
        Some(PhysicalSortExpr::new(Arc::new(Column::new(&item.alias, index)), key.options))
    };
    let Some(order) = order.into_iter().map(projected).collect() else { return Ok(None) };
    Ok(Some((Arc::new(ProjectionExec::try_new(projection.expr().to_vec(), rows)?), order)))
}

fn without_key(plan: Plan) -> Result<Plan> {
    let schema = plan.schema();
    let Some((_, kept)) = schema.fields().split_last().filter(|(last, _)| last.name() == PARTITION_KEY) else {
        return Ok(plan);
    };
    let column =
        |(index, name): (usize, &String)| (Arc::new(Column::new(name, index)) as PhysicalExprRef, name.clone());
    Ok(Arc::new(ProjectionExec::try_new(kept.iter().map(|field| field.name()).enumerate().map(column), plan)?))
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
