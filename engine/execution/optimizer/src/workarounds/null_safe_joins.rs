//! Joins in which NULL equals NULL, beside those in which it does not: `a JOIN b ON a.k <=> b.k JOIN c ON a.g = c.g`. Pure.
//!
//! A join of DataFusion treats NULL alike in all its keys. Yet one rule adds a later `=` to the keys of such a join, and another
//! gives all inner joins that follow each other the treatment of the last one. So both rules are kept from these joins.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::logical_expr::{LogicalPlan, Projection};
use datafusion::optimizer::eliminate_cross_join::EliminateCrossJoin;
use datafusion::optimizer::extract_equijoin_predicate::ExtractEquijoinPredicate;
use datafusion::optimizer::{ApplyOrder, Optimizer, OptimizerConfig, OptimizerRule};

/// DataFusion arranges a chain of inner joins in quartic time, without a checkpoint. A longer one is cut into segments.
const MAX_UNCUT_JOINS: usize = 64;
const JOINS_PER_SEGMENT: usize = 8;

/// Replaces the two rules.
pub fn guard(optimizer: &mut Optimizer) {
    for rule in &mut optimizer.rules {
        if rule.name() == ExtractEquijoinPredicate::new().name() {
            *rule = Arc::new(Keys(ExtractEquijoinPredicate::new()));
        } else if rule.name() == EliminateCrossJoin::new().name() {
            *rule = Arc::new(Chains(EliminateCrossJoin::new()));
        }
    }
}

/// Finds the keys of joins. An `=` stays a condition where NULL equals NULL in the keys.
#[derive(Debug)]
struct Keys(ExtractEquijoinPredicate);

impl OptimizerRule for Keys {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        if matches!(&plan, LogicalPlan::Join(join) if join.null_equality == NullEquality::NullEqualsNull) {
            return Ok(Transformed::no(plan));
        }
        self.0.rewrite(plan, config)
    }
}

/// Arranges inner joins that follow each other. A projection ends such a chain, and a later rule removes it again.
#[derive(Debug)]
struct Chains(EliminateCrossJoin);

impl OptimizerRule for Chains {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn rewrite(&self, mut plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let search = plan.apply_with_subqueries(|node| {
            Ok(if is_null_safe(node) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        })?;
        if search == TreeNodeRecursion::Stop {
            plan = plan.transform_up_with_subqueries(set_apart)?.data;
        }
        let search = plan.apply_with_subqueries(|node| {
            Ok(if ends_segment(node) { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
        })?;
        if search == TreeNodeRecursion::Stop {
            plan = plan.transform_down_with_subqueries(cut_chain)?.data;
        }
        self.0.rewrite(plan, config)
    }
}

fn cut_chain(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    if !ends_segment(&node) {
        return Ok(Transformed::no(node));
    }
    node.map_children(|side| Ok(Transformed::yes(projected(side))))
}

/// A chain is not cut above a join without keys, which may get them from another order.
fn ends_segment(node: &LogicalPlan) -> bool {
    let (mut pending, mut joins) = (vec![node], 0_usize);
    while let Some(node) = pending.pop() {
        if let LogicalPlan::Join(join) = node
            && join.join_type == JoinType::Inner
        {
            if join.on.is_empty() {
                return false;
            }
            joins += 1;
            pending.extend([join.left.as_ref(), join.right.as_ref()]);
        }
    }
    joins > MAX_UNCUT_JOINS && joins % JOINS_PER_SEGMENT == 1
}

fn is_null_safe(node: &LogicalPlan) -> bool {
    let LogicalPlan::Join(join) = node else { return false };
    join.join_type == JoinType::Inner && join.null_equality == NullEquality::NullEqualsNull
}

fn set_apart(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    if !is_null_safe(&node) {
        return Ok(Transformed::no(node));
    }
    let join = node.map_children(|side| Ok(Transformed::yes(projected(side))))?.data;
    Ok(Transformed::yes(projected(join)))
}

/// A join below a projection of all its columns. Other nodes stay as they are.
fn projected(node: LogicalPlan) -> LogicalPlan {
    if !matches!(node, LogicalPlan::Join(_)) {
        return node;
    }
    let schema = Arc::clone(node.schema());
    LogicalPlan::Projection(Projection::new_from_schema(Arc::new(node), schema))
}
