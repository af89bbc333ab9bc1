//! The filter of a view guards the conditions on that view. Pure.
//!
//! Filter pushdown merges both, and all conditions of one filter are computed for all rows. So a cast would fail at a row that the
//! view leaves out. The conditions still go down, because scans skip files by them, and are separated afterwards:
//!
//! ```text
//! FilterExec: int(s) > 8 AND s RLIKE '^[0-9]+$'  ─►  FilterExec: int(s) > 8
//!                                                      FilterExec: s RLIKE '^[0-9]+$'
//! ```

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::physical_expr::{PhysicalExprRef, conjunction, split_conjunction};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::filter::{FilterExec, FilterExecBuilder};

use crate::comparisons::does_more_than_compare;

type Plan = Arc<dyn ExecutionPlan>;

/// The conditions of each filter of a plan before the pushdown.
pub(super) struct OriginalFilters(Vec<Vec<PhysicalExprRef>>);

impl OriginalFilters {
    pub(super) fn new(plan: &Plan) -> Result<Self> {
        let mut filters = Vec::new();
        plan.apply(|node| {
            filters.extend(node.downcast_ref::<FilterExec>().map(conditions));
            Ok(TreeNodeRecursion::Continue)
        })?;
        Ok(Self(filters))
    }

    /// The plan with a filter of its own for each condition that has come from above and may fail.
    pub(super) fn separate(&self, plan: Plan) -> Result<Plan> {
        plan.transform_up(|node| self.separate_filter(node)).data()
    }

    /// DataFusion puts the outermost conditions first, and those of the filter itself last.
    fn separate_filter(&self, node: Plan) -> Result<Transformed<Plan>> {
        let Some(filter) = node.downcast_ref::<FilterExec>() else { return Ok(Transformed::no(node)) };
        let mut all = conditions(filter);
        let count_own = |original: &Vec<_>| all.iter().rev().take_while(|own| original.contains(*own)).count();
        let Some(count @ 1..) = self.0.iter().map(count_own).max() else { return Ok(Transformed::no(node)) };
        let own = all.split_off(all.len() - count);
        let (late, plain): (Vec<_>, Vec<_>) = all.into_iter().partition(does_more_than_compare);
        let Some((outermost, others)) = late.split_first() else { return Ok(Transformed::no(node)) };
        let mut input = Arc::clone(filter.input());
        for condition in std::iter::once(conjunction([plain, own].concat())).chain(others.iter().rev().cloned()) {
            input = Arc::new(FilterExecBuilder::new(condition, input).with_batch_size(filter.batch_size()).build()?);
        }
        let top = FilterExecBuilder::from(filter).with_predicate(Arc::clone(outermost)).with_input(input).build()?;
        Ok(Transformed::yes(Arc::new(top)))
    }
}

fn conditions(filter: &FilterExec) -> Vec<PhysicalExprRef> {
    split_conjunction(filter.predicate()).into_iter().cloned().collect()
}
