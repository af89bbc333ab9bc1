//! Subqueries with a condition on the row of the query around them. Pure.
//!
//! DataFusion makes a join of such a subquery, and moves the condition up into that join. It also moves it past what depends on
//! the rows that the condition leaves, which gives other rows. An aggregate without groups is asked for as a value here. The
//! other cases are refused.

mod total;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{JoinType, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, SkipType, Window, ident};
use datafusion::optimizer::AnalyzerRule;

use self::total::{Total, by_values, keeps_one_row};

const TOTAL: &str = "an aggregate without GROUP BY in this place";

/// It has to come before types are coerced.
#[derive(Debug)]
pub struct Correlated;

impl AnalyzerRule for Correlated {
    fn name(&self) -> &str {
        "correlated_subqueries"
    }

    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let rewritten = plan.transform_up_with_subqueries(|node| {
            check(&node)?;
            let mut has_total = false;
            node.apply_expressions(|expression| {
                has_total |= expression.exists(|part| Ok(Total::asked_by(part).is_some()))?;
                Ok(TreeNodeRecursion::Continue)
            })?;
            if has_total { with_values(node) } else { Ok(Transformed::no(node)) }
        })?;
        Ok(rewritten.data)
    }
}

/// The node with values in the place of its questions about a [`Total`].
fn with_values(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    // DataFusion plans subqueries for one value in filters and projections alone. An aggregate gets a projection below it.
    let (around, is_aggregate) = match &node {
        LogicalPlan::Filter(filter) => (filter.input.schema().clone(), false),
        LogicalPlan::Projection(projection) => (projection.input.schema().clone(), false),
        LogicalPlan::Aggregate(aggregate) => (aggregate.input.schema().clone(), true),
        _ => return refusal(TOTAL),
    };
    let (names, mut below) = (NamePreserver::new(&node), Vec::<Expr>::new());
    let rewritten = node.map_expressions(|expression| {
        let name = names.save(&expression);
        let rewritten = expression.transform_up(|part| {
            let Some(total) = Total::asked_by(&part) else { return Ok(Transformed::no(part)) };
            let value = by_values(&part, &total, &around)?;
            if !is_aggregate {
                return Ok(Transformed::yes(value));
            }
            let column = format!("__total_{}", below.len());
            // `IN` may look for the answer to an earlier question, which is no column yet.
            if !value.column_refs().into_iter().all(|used| around.has_column(used)) {
                return refusal(TOTAL);
            }
            below.push(value.alias(column.as_str()));
            Ok(Transformed::yes(ident(column)))
        })?;
        Ok(rewritten.update_data(|found| name.restore(found)))
    })?;
    if below.is_empty() {
        return Ok(rewritten);
    }
    rewritten.data.map_children(|rows| {
        let columns = around.columns().into_iter().map(Expr::Column).chain(below.iter().cloned());
        LogicalPlanBuilder::from(rows).project(columns)?.build().map(Transformed::yes)
    })
}

/// Refuses a node that would see other rows without the conditions below it.
fn check(node: &LogicalPlan) -> Result<()> {
    let is_over_total = node.inputs().into_iter().any(|rows| Total::of(rows).is_some());
    if is_over_total && !keeps_one_row(node) && !matches!(node, LogicalPlan::Subquery(_)) {
        return refusal(TOTAL);
    }
    // Below EXISTS DataFusion drops such a LIMIT, so a condition above it would see all rows.
    if matches!(node, LogicalPlan::Filter(_) | LogicalPlan::Join(_)) && has_limit_over_conditions(node)? {
        return refusal("a condition or a join above a LIMIT");
    }
    let has_conditions = |rows: &LogicalPlan| !conditions(rows).is_empty();
    let (is_wrong, what) = match node {
        LogicalPlan::Join(join) => {
            let is_left = matches!(join.join_type, JoinType::Right | JoinType::Full) && has_conditions(&join.left);
            let is_right = matches!(join.join_type, JoinType::Left | JoinType::Full) && has_conditions(&join.right);
            (is_left || is_right, "an outer join")
        }
        LogicalPlan::Window(window) => (!has_whole_partitions(window), "a window function"),
        LogicalPlan::Limit(limit) => {
            let skips = !matches!(limit.get_skip_type(), Ok(SkipType::Literal(0)));
            (skips && has_conditions(&limit.input), "OFFSET")
        }
        _ => return Ok(()),
    };
    if is_wrong { refusal(what) } else { Ok(()) }
}

/// A [`Total`] has one row, which needs no limit.
fn has_limit_over_conditions(rows: &LogicalPlan) -> Result<bool> {
    let mut found = false;
    rows.apply(|node| {
        found |= matches!(node, LogicalPlan::Limit(_)) && !conditions(node).is_empty() && Total::of(node).is_none();
        let is_lateral = matches!(node, LogicalPlan::Subquery(_));
        Ok(if is_lateral { TreeNodeRecursion::Jump } else { TreeNodeRecursion::Continue })
    })?;
    Ok(found)
}

fn refusal<T>(what: &str) -> Result<T> {
    not_impl_err!("{what} over rows that a subquery chooses by a column of the query around it: write a JOIN")
}

/// Whether the conditions below a window take or leave each of its partitions as a whole.
fn has_whole_partitions(window: &Window) -> bool {
    let mut columns = conditions(&window.input).into_iter().flat_map(Expr::column_refs);
    columns.all(|column| {
        let column = Expr::Column(column.clone());
        let lacks_it =
            |part: &Expr| matches!(part, Expr::WindowFunction(call) if !call.params.partition_by.contains(&column));
        window.window_expr.iter().all(|call| matches!(call.exists(|part| Ok(lacks_it(part))), Ok(false)))
    })
}

/// The conditions for these rows that use a column of the query around them.
fn conditions(rows: &LogicalPlan) -> Vec<&Expr> {
    let (mut found, mut nodes) = (Vec::new(), vec![rows]);
    while let Some(node) = nodes.pop() {
        match node {
            // Those of a LATERAL subquery are about the other side of its join.
            LogicalPlan::Subquery(_) => continue,
            LogicalPlan::Filter(filter) => {
                found.extend(split_conjunction(&filter.predicate).into_iter().filter(|part| part.contains_outer()));
            }
            _ => {}
        }
        nodes.extend(node.inputs());
    }
    found
}
