//! An operator that needs sorted rows can see their order in its own stage. Pure.
//!
//! Behind `year = 1999`, a sort leaves the year out, and behind `a = b` one of the two. What a stage reads from another has no
//! such facts. A window would then refuse its rows, and an aggregation would no longer keep the order that others count on.

use std::sync::Arc;

use ballista_core::execution_plans::UnresolvedShuffleExec;
use datafusion::arrow::compute::SortOptions;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::{LexOrdering, LexRequirement, PhysicalSortExpr};
use datafusion::physical_plan::coalesce_partitions::CoalescePartitionsExec;
use datafusion::physical_plan::execution_plan::replace_children_if_necessary;
use datafusion::physical_plan::joins::HashJoinExec;
use datafusion::physical_plan::repartition::RepartitionExec;
use datafusion::physical_plan::sorts::sort::SortExec;
use datafusion::physical_plan::sorts::sort_preserving_merge::SortPreservingMergeExec;
use datafusion::physical_plan::union::UnionExec;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, Partitioning};

type Plan = Arc<dyn ExecutionPlan>;

/// The uncut plan, with a sort that names all keys wherever a stage would not see an order that it needs.
///
/// # Errors
/// Those of nodes that are made anew with other inputs.
pub(crate) fn state(plan: Plan) -> Result<Plan> {
    let stated = plan.transform_up(|node| {
        // A merge begins a stage, and trusts its input.
        if node.is::<SortPreservingMergeExec>() {
            return Ok(Transformed::no(node));
        }
        let mut inputs: Vec<Plan> = node.children().into_iter().cloned().collect();
        let mut is_changed = false;
        for (input, needed) in inputs.iter_mut().zip(node.required_input_ordering()) {
            let Some(needed) = needed else { continue };
            if let Some(sort) = missing_sort(&node, input, needed.first())? {
                *input = sort;
                is_changed = true;
            }
        }
        Ok(Transformed::new_transformed(replace_children_if_necessary(node, inputs)?, is_changed))
    })?;
    Ok(stated.data)
}

/// What must stand in the place of `input`. It has every order that `input` has.
fn missing_sort(node: &Plan, input: &Plan, needed: &LexRequirement) -> Result<Option<Plan>> {
    // Only windows look at the order of constants.
    let is_window = node.is::<WindowAggExec>() || node.is::<BoundedWindowAggExec>();
    let is_constant = needed.iter().all(|key| input.equivalence_properties().is_expr_constant(&key.expr).is_some());
    if is_constant && !is_window {
        return Ok(None);
    }
    let Some(mut keys) = directed(input, needed)? else { return Ok(None) };
    if in_its_stage(input)?.equivalence_properties().ordering_satisfy(keys.clone())? {
        return Ok(None);
    }
    keys.extend(input.output_ordering().into_iter().flatten().cloned());
    let Some(keys) = LexOrdering::new(keys) else { return Ok(None) };
    let sort = match input.downcast_ref::<SortExec>().filter(|sort| sort.fetch().is_none()) {
        Some(sort) => {
            SortExec::new(keys, Arc::clone(sort.input())).with_preserve_partitioning(sort.preserve_partitioning())
        }
        None => SortExec::new(keys, Arc::clone(input)).with_preserve_partitioning(true),
    };
    Ok(Some(Arc::new(sort)))
}

/// The keys in the directions that the rows have. None when they are not in this order, which some operators only prefer.
fn directed(input: &Plan, needed: &LexRequirement) -> Result<Option<Vec<PhysicalSortExpr>>> {
    let any = [(false, false), (false, true), (true, false), (true, true)]
        .map(|(descending, nulls_first)| SortOptions { descending, nulls_first });
    let mut keys = Vec::new();
    'keys: for key in needed {
        for options in any.into_iter().filter(|options| key.options.is_none_or(|asked| asked == *options)) {
            keys.push(PhysicalSortExpr::new(Arc::clone(&key.expr), options));
            if input.equivalence_properties().ordering_satisfy(keys.clone())? {
                continue 'keys;
            }
            keys.pop();
        }
        return Ok(None);
    }
    Ok(Some(keys))
}

/// The plan down to the places where it may be cut.
fn in_its_stage(plan: &Plan) -> Result<Plan> {
    let read = |plan: &Plan| -> Plan {
        Arc::new(UnresolvedShuffleExec::new(0, plan.schema(), plan.output_partitioning().clone()))
    };
    if plan.is::<RepartitionExec>() && matches!(plan.output_partitioning(), Partitioning::Hash(..)) {
        return Ok(read(plan));
    }
    let gathers = plan.is::<CoalescePartitionsExec>() || plan.is::<SortPreservingMergeExec>() || plan.is::<UnionExec>();
    let mut inputs = Vec::new();
    for (side, input) in plan.children().into_iter().enumerate() {
        let is_cut = gathers || (side == 0 && plan.is::<HashJoinExec>());
        inputs.push(if is_cut { read(input) } else { in_its_stage(input)? });
    }
    replace_children_if_necessary(Arc::clone(plan), inputs)
}
