//! Inner joins in the order that is expected to make the fewest rows, each with its smaller side in memory. Pure.
//!
//! DataFusion joins tables as they are written. This rule runs once, on the physical plan, because only there scans know
//! their statistics. It follows DataFusion's choice of sides, which stays wherever the rows of a table are unknown.
//!
//! - `region`: inner joins that stand on each other, taken apart and put together.
//! - `graph`: the rows of any part of a region, and the search for the best order.
//! - `estimate` and `conditions`: the rows and values of any node.
//! - `sides`: which side is kept in memory, and whether all tasks share it. `hints` overrules it.
//! - `not_in`, `exchanges`, `sizes` and `small_products`: what else follows from the estimates.

mod conditions;
mod estimate;
mod exchanges;
mod graph;
mod hints;
mod not_in;
mod region;
mod sides;
pub(crate) mod sizes;
mod small_products;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::error::Result;
use datafusion::physical_optimizer::PhysicalOptimizerRule;
use datafusion::physical_optimizer::join_selection::JoinSelection;
use datafusion::physical_optimizer::optimizer::PhysicalOptimizer;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::joins::HashJoinExec;
use lake_engine_base::origins::is_scan;
use lake_engine_base::switches::Switches;

use self::estimate::{Estimates, rows_of_scan};
use self::exchanges::Exchanges;
use self::hints::HintedJoins;
use self::not_in::NotIn;
use self::region::Region;
use self::small_products::SmallProducts;

/// A query whose tables all have fewer rows stays as it is.
const LEAST_ROWS: f64 = 100_000.0;

type Plan = Arc<dyn ExecutionPlan>;
type Rule = Arc<dyn PhysicalOptimizerRule + Send + Sync>;

/// DataFusion's rules for physical plans, with this one among them.
pub(crate) fn rules() -> Vec<Rule> {
    rules_with(JoinOrder { least_rows: LEAST_ROWS })
}

/// The rule must run before those that divide rows among tasks.
fn rules_with(rule: JoinOrder) -> Vec<Rule> {
    let (mut rules, selection) = (PhysicalOptimizer::new().rules, JoinSelection::new());
    if let Some(position) = rules.iter().position(|rule| rule.name() == selection.name()) {
        rules.remove(position);
        rules.insert(position, Arc::new(SmallProducts(selection)));
        rules.insert(position + 1, Arc::new(NotIn));
        rules.insert(position + 2, Arc::new(rule));
        rules.insert(position + 3, Arc::new(HintedJoins));
    }
    if let Some(rule) = rules.iter_mut().find(|rule| rule.name() == Exchanges.name()) {
        *rule = Arc::new(Exchanges);
    }
    rules
}

#[derive(Debug)]
struct JoinOrder {
    least_rows: f64,
}

impl JoinOrder {
    fn applies(&self, plan: &Plan, config: &ConfigOptions) -> Result<bool> {
        let is_on = Switches::of(config).ordered_joins && config.optimizer.join_reordering;
        Ok(is_on && plan.exists(|node| Ok(node.is::<HashJoinExec>()))? && self.has_large_scan(plan))
    }

    fn has_large_scan(&self, node: &Plan) -> bool {
        (is_scan(node) && rows_of_scan(node).is_some_and(|rows| rows >= self.least_rows))
            || crate::subplan_exec::inputs(node).into_iter().any(|input| self.has_large_scan(input))
    }
}

impl PhysicalOptimizerRule for JoinOrder {
    fn name(&self) -> &'static str {
        "join_order"
    }

    fn schema_check(&self) -> bool {
        true
    }

    fn optimize(&self, plan: Plan, config: &ConfigOptions) -> Result<Plan> {
        if !self.applies(&plan, config)? {
            return Ok(plan);
        }
        let mut estimates = Estimates::default();
        let plan = ordered(plan, &mut estimates)?;
        let sided = plan.transform_up(|node| {
            Ok(match sides::chosen(&node, &mut estimates, config)? {
                Some(join) => Transformed::yes(join),
                None => Transformed::no(node),
            })
        });
        sided.data()
    }
}

/// The plan with each of its regions in the best order.
fn ordered(plan: Plan, estimates: &mut Estimates) -> Result<Plan> {
    // The lower joins of a region are no regions of their own.
    let mut settled: Vec<Plan> = Vec::new();
    let ordered = plan.transform_down(|node| {
        let is_settled = settled.iter().any(|part| Arc::ptr_eq(part, &node));
        let region = if is_settled { None } else { Region::of(&node) };
        let Some(region) = region else { return Ok(Transformed::no(node)) };
        let better = match region.graph(estimates).and_then(|graph| graph.better_than(&region.written)) {
            Some(steps) => Some(region.joined(&steps, &node.schema())?),
            None => None,
        };
        // The metadata of a join's schema depends on the order of its sides.
        let Some(better) = better.filter(|better| better.schema() == node.schema()) else {
            settled.extend(region.parts);
            return Ok(Transformed::no(node));
        };
        settled.extend(Region::of(&better).into_iter().flat_map(|region| region.parts));
        Ok(Transformed::yes(better))
    });
    ordered.data()
}
