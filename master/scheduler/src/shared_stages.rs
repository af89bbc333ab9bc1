//! Stages of a query that do the same are run once, and all of their readers read that one. Pure.
//!
//! A query that names a subquery twice (`WITH revenue AS …`) has the plan of it twice.
//!
//! To be done after join filters are in place: a filter is right only for the reader that it was made for, and two stages
//! are the same only with the same filters.

use std::collections::BTreeMap;
use std::sync::Arc;

use ballista_core::execution_plans::{ShuffleWriter, UnresolvedShuffleExec};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_plan::{ExecutionPlan, displayable};
use datafusion_proto::physical_plan::PhysicalExtensionCodec;
use lake_engine_session::codec;
use lake_engine_session::repeatable::is_repeatable;

use crate::join_filters::{Filters, Stages};

/// Lets the readers of a stage read an earlier one that does the same, and takes it out. `writers` are in the order of their
/// numbers, and the last one has the answer of the query.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn share(
    writers: &[Arc<dyn ShuffleWriter>],
    stages: &mut Stages,
    filters: &mut BTreeMap<usize, Filters>,
    codec: &dyn PhysicalExtensionCodec,
) -> Result<()> {
    let mut replaced: BTreeMap<usize, usize> = BTreeMap::new();
    // By what their plans look like, which is quick to compare and leaves out details.
    let mut alike: BTreeMap<String, Vec<&Arc<dyn ShuffleWriter>>> = BTreeMap::new();
    for (position, writer) in writers.iter().enumerate() {
        let number = writer.stage_id();
        let Some(plan) = stages.remove(&number) else { continue };
        let plan = reading(plan, &replaced)?;
        let is_last = position + 1 == writers.len();
        if !is_last && is_repeatable(&plan) {
            let others = alike.entry(displayable(plan.as_ref()).indent(false).to_string()).or_default();
            let same = others.iter().find(|other| {
                let is_written_alike = other.shuffle_output_partitioning() == writer.shuffle_output_partitioning();
                is_written_alike && stages.get(&other.stage_id()).is_some_and(|other| is_same(other, &plan, codec))
            });
            if let Some(same) = same.map(|same| same.stage_id()) {
                replaced.insert(number, same);
                continue;
            }
            others.push(writer);
        }
        stages.insert(number, plan);
    }
    for filters in filters.values_mut() {
        let keys: Vec<usize> = filters.keys().copied().collect();
        for (stage, same) in keys.into_iter().filter_map(|stage| Some((stage, *replaced.get(&stage)?))) {
            let most = filters.remove(&stage).unwrap_or_default();
            let limit = filters.entry(same).or_insert(most);
            *limit = most.min(*limit);
        }
    }
    Ok(())
}

/// The plan, which reads other stages in place of those that are replaced.
fn reading(plan: Arc<dyn ExecutionPlan>, replaced: &BTreeMap<usize, usize>) -> Result<Arc<dyn ExecutionPlan>> {
    if replaced.is_empty() {
        return Ok(plan);
    }
    let changed = plan.transform_up(|node| {
        let read = node.downcast_ref::<UnresolvedShuffleExec>();
        let Some((read, same)) = read.and_then(|read| Some((read, *replaced.get(&read.stage_id)?))) else {
            return Ok(Transformed::no(node));
        };
        let mut read = read.clone();
        read.stage_id = same;
        Ok(Transformed::yes(Arc::new(read) as Arc<dyn ExecutionPlan>))
    })?;
    Ok(changed.data)
}

/// Whether two plans below their writers are the same to the last detail. Plans that cannot be compared are not.
fn is_same(one: &Arc<dyn ExecutionPlan>, other: &Arc<dyn ExecutionPlan>, codec: &dyn PhysicalExtensionCodec) -> bool {
    let bytes = |writer: &Arc<dyn ExecutionPlan>| match writer.children().as_slice() {
        [input] => codec::encode_plan(input, codec).ok(),
        _ => None,
    };
    bytes(one).is_some_and(|one| bytes(other) == Some(one))
}
