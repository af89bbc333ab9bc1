//! Joins of two sorted inputs, such as the results of windows. Pure.
//!
//! DataFusion takes the result for sorted by the order of the streamed side, and then by that of the other. But two streamed rows
//! with the same keys each meet all their partners in turn. So the other side hides its order.
//!
//! A join also forgets constants of its right input. A sort that has moved there leaves them out, and the plan is then refused for
//! its missing order. So in such a plan they are hidden from the sort too.

use std::collections::BTreeSet;
use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::ensure_requirements::EnsureRequirements;
use datafusion::physical_optimizer::sanity_checker::SanityCheckPlan;
use datafusion::physical_plan::joins::{HashJoinExec, SortMergeJoinExec};
use datafusion::physical_plan::{ExecutionPlan, ExecutionPlanProperties, replace_children_if_necessary};

use super::padded_constants::hide_columns;

type Plan = Arc<dyn ExecutionPlan>;
type Rule = Arc<dyn PhysicalOptimizerRule + Send + Sync>;

/// Wraps the rule that places sorts.
pub fn guard(rules: &mut [Rule]) {
    for rule in rules.iter_mut().filter(|rule| rule.name() == EnsureRequirements::new().name()) {
        *rule = Arc::new(JoinOrderings(Arc::clone(rule)));
    }
}

#[derive(Debug)]
struct JoinOrderings(Rule);

impl PhysicalOptimizerRule for JoinOrderings {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn schema_check(&self) -> bool {
        self.0.schema_check()
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let sorted = self.place_sorts(Arc::clone(&plan), config);
        let is_valid = |sorted: &Plan| SanityCheckPlan::new().optimize(Arc::clone(sorted), config).is_ok();
        if !plan.exists(|node| Ok(has_right_constants(node)))? || sorted.as_ref().is_ok_and(is_valid) {
            return sorted;
        }
        self.place_sorts(transform_joins(plan, &mut |_, join| hide_right_constants(join, config))?, config)
    }
}

impl JoinOrderings {
    /// Only the rule's result shows which inputs are sorted, and by then it has left out sorts. So it runs again.
    fn place_sorts(&self, mut plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        let mut mended = BTreeSet::new();
        loop {
            let mut found = BTreeSet::new();
            let optimized = transform_joins(self.0.optimize(Arc::clone(&plan), config)?, &mut |number, join| {
                if claims_both_orders(&join) && mended.insert(number) {
                    found.insert(number);
                }
                Ok(Transformed::no(join))
            })?;
            if found.is_empty() {
                return Ok(optimized);
            }
            plan = transform_joins(plan, &mut |number, join| {
                let mut inputs: Vec<Plan> = join.children().into_iter().cloned().collect();
                let buffered =
                    buffered_side(&join).filter(|_| found.contains(&number)).and_then(|side| inputs.get_mut(side));
                let Some(buffered) = buffered else { return Ok(Transformed::no(join)) };
                *buffered = hide_columns(buffered, config, &|_| true)?.data;
                replace_children_if_necessary(join, inputs).map(Transformed::yes)
            })?;
        }
    }
}

/// A join has the same number before and after the rule.
fn transform_joins(plan: Plan, change: &mut dyn FnMut(usize, Plan) -> Result<Transformed<Plan>>) -> Result<Plan> {
    let mut number = 0;
    let changed = plan.transform_up(|node| {
        if buffered_side(&node).is_none() {
            return Ok(Transformed::no(node));
        }
        number += 1;
        change(number, node)
    });
    changed.data()
}

/// The input whose order the join would append to that of the other.
fn buffered_side(node: &Plan) -> Option<usize> {
    if let Some(join) = node.downcast_ref::<HashJoinExec>() {
        return matches!(join.join_type(), JoinType::Inner | JoinType::Right).then_some(0);
    }
    match node.downcast_ref::<SortMergeJoinExec>()?.join_type() {
        JoinType::Inner | JoinType::Left => Some(1),
        JoinType::Right => Some(0),
        _ => None,
    }
}

fn claims_both_orders(node: &Plan) -> bool {
    let (inputs, merged) = (node.children(), node.downcast_ref::<SortMergeJoinExec>());
    let Some(order) = buffered_side(node).and_then(|side| inputs.get(side)?.output_ordering()) else { return false };
    // The streamed side of a merge join is sorted by the keys too.
    let is_key = |value| {
        merged.is_some_and(|join| {
            join.on().iter().any(|(left, right)| value == if buffered_side(node) == Some(0) { left } else { right })
        })
    };
    inputs.iter().all(|input| input.output_ordering().is_some()) && !order.iter().all(|key| is_key(&key.expr))
}

fn has_right_constants(node: &Plan) -> bool {
    buffered_side(node).is_some()
        && node.children().last().is_some_and(|right| !right.equivalence_properties().constants().is_empty())
}

fn hide_right_constants(join: Plan, config: &ConfigOptions) -> Result<Transformed<Plan>> {
    let mut inputs: Vec<Plan> = join.children().into_iter().cloned().collect();
    let Some(right) = inputs.pop() else { return Ok(Transformed::no(join)) };
    let known = right.equivalence_properties();
    inputs.push(hide_columns(&right, config, &|column| known.is_expr_constant(column).is_some())?.data);
    replace_children_if_necessary(join, inputs).map(Transformed::yes)
}
