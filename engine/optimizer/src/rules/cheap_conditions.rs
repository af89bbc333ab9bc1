//! Conditions that cost little and leave few rows come first: DataFusion looks at the others only for the rows that are left,
//! once these are a fifth or fewer, and keeps the order that the query has. Pure.

use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::utils::{conjunction, split_conjunction};
use datafusion::logical_expr::{BinaryExpr, Expr, ExprSchemable, Filter, LogicalPlan, Operator};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use lake_engine_base::switches::Switches;

/// Changes the order of conditions that are combined with AND.
#[derive(Debug)]
pub struct CheapConditions;

/// In this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cost {
    /// A column against constants, all of fixed width.
    Constant,
    /// Two columns of fixed width.
    Columns,
    /// Any other. They keep their order among themselves.
    Unknown,
}

impl OptimizerRule for CheapConditions {
    fn name(&self) -> &str {
        "cheap_conditions"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::Filter(filter) = &plan else { return Ok(Transformed::no(plan)) };
        let mut conditions = split_conjunction(&filter.predicate);
        let cost = |condition: &&Expr| cost(condition, filter.input.schema());
        let is_sorted = conditions.is_sorted_by_key(cost) || !conditions.iter().all(|condition| is_movable(condition));
        if is_sorted || !Switches::of(&config.options()).cheap_conditions {
            return Ok(Transformed::no(plan));
        }
        conditions.sort_by_key(cost);
        let Some(predicate) = conjunction(conditions.into_iter().cloned()) else { return Ok(Transformed::no(plan)) };
        let input = filter.input.clone();
        Ok(Transformed::yes(LogicalPlan::Filter(Filter::try_new(predicate, input)?)))
    }
}

/// Whether the condition can neither fail nor depend on chance. One that can may stand behind its guard, which a comparison with
/// a NULL before it would undo: DataFusion looks at all rows then.
fn is_movable(condition: &Expr) -> bool {
    let is_plain = |part: &Expr| match part {
        Expr::BinaryExpr(BinaryExpr { op, .. }) => is_comparison(*op) || matches!(op, Operator::And | Operator::Or),
        Expr::Column(_) | Expr::Literal(..) | Expr::Like(_) | Expr::Between(_) | Expr::InList(_) => true,
        Expr::Not(_) | Expr::IsNull(_) | Expr::IsNotNull(_) => true,
        _ => false,
    };
    matches!(condition.exists(|part| Ok(!is_plain(part))), Ok(false))
}

fn cost(condition: &Expr, schema: &DFSchema) -> Cost {
    let is_narrow = |expression: &Expr| {
        matches!(expression, Expr::Column(_))
            && expression.get_type(schema).is_ok_and(|kind| kind.primitive_width().is_some())
    };
    let is_constant = |expression: &Expr| matches!(expression, Expr::Literal(..));
    match condition {
        Expr::BinaryExpr(BinaryExpr { left, op, right }) if is_comparison(*op) => {
            match (is_narrow(left), is_narrow(right)) {
                (true, true) => Cost::Columns,
                (true, false) if is_constant(right) => Cost::Constant,
                (false, true) if is_constant(left) => Cost::Constant,
                _ => Cost::Unknown,
            }
        }
        Expr::InList(list) if is_narrow(&list.expr) && list.list.iter().all(is_constant) => Cost::Constant,
        _ => Cost::Unknown,
    }
}

pub const fn is_comparison(operator: Operator) -> bool {
    matches!(operator, Operator::Eq | Operator::NotEq | Operator::Lt | Operator::LtEq | Operator::Gt | Operator::GtEq)
}

/// Also those that take NULL for a value.
pub const fn compares(operator: Operator) -> bool {
    is_comparison(operator) || matches!(operator, Operator::IsDistinctFrom | Operator::IsNotDistinctFrom)
}
