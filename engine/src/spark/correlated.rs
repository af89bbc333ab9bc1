//! Subqueries with a condition on the row of the query around them, in the SQL of both versions. Pure.
//!
//! DataFusion makes a join of such a subquery, and moves the condition up into that join. It also moves it past what depends on
//! the rows that the condition leaves, which gives other rows. An aggregate without groups is asked for as a value here. The
//! other cases are refused.

use std::sync::Arc;

use datafusion::common::config::ConfigOptions;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, JoinType, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{Exists, InSubquery};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{
    Aggregate, Expr, LogicalPlan, LogicalPlanBuilder, SkipType, Window, lit, scalar_subquery,
};
use datafusion::optimizer::AnalyzerRule;

/// It has to come before types are coerced.
#[derive(Debug)]
pub(crate) struct Correlated;

impl AnalyzerRule for Correlated {
    fn name(&self) -> &str {
        "correlated_subqueries"
    }

    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let rewritten = plan.transform_up_with_subqueries(|node| {
            check(&node)?;
            // DataFusion plans subqueries for one value in these alone.
            let around = match &node {
                LogicalPlan::Filter(filter) => filter.input.schema().clone(),
                LogicalPlan::Projection(projection) => projection.input.schema().clone(),
                _ => return Ok(Transformed::no(node)),
            };
            let names = NamePreserver::new(&node);
            node.map_expressions(|expression| {
                if !expression.exists(|part| Ok(Total::of(part).is_some()))? {
                    return Ok(Transformed::no(expression));
                }
                let name = names.save(&expression);
                Ok(expression.transform_up(|part| by_values(part, &around))?.update_data(|found| name.restore(found)))
            })
        })?;
        Ok(rewritten.data)
    }
}

/// Refuses a node that would see other rows without the conditions below it.
fn check(node: &LogicalPlan) -> Result<()> {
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
    if is_wrong {
        return not_impl_err!(
            "{what} over rows that a subquery chooses by a column of the query around it: write a JOIN"
        );
    }
    Ok(())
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

/// `EXISTS` or `IN` of a [`Total`] as a condition on its values. `around` has the columns of the query around it.
fn by_values(node: Expr, around: &DFSchema) -> Result<Transformed<Expr>> {
    let Some(total) = Total::of(&node) else { return Ok(Transformed::no(node)) };
    let has_row = match total.having {
        Some(having) => total.outside(having, around)?.is_true(),
        None => lit(true),
    };
    let found = match total.wanted {
        Some(wanted) => has_row.and(wanted.clone().eq(total.outside(total.value, around)?)),
        None => has_row,
    };
    Ok(Transformed::yes(if total.is_negated { !found } else { found }))
}

/// `EXISTS (SELECT count(*) FROM items i WHERE i.id = o.id HAVING count(*) < 2)`. Such an aggregate has a row also where no
/// item matches, which a join would not find.
struct Total<'a> {
    aggregate: &'a Aggregate,
    having: Option<&'a Expr>,
    /// The first column of the subquery.
    value: &'a Expr,
    /// What `IN` looks for; `None` for `EXISTS`.
    wanted: Option<&'a Expr>,
    is_negated: bool,
}

impl<'a> Total<'a> {
    fn of(node: &'a Expr) -> Option<Self> {
        let (query, wanted, is_negated) = match node {
            Expr::Exists(Exists { subquery, negated }) => (subquery, None, *negated),
            Expr::InSubquery(InSubquery { expr, subquery, negated }) => (subquery, Some(expr.as_ref()), *negated),
            _ => return None,
        };
        let LogicalPlan::Projection(projection) = query.subquery.as_ref() else { return None };
        let (having, rows) = match projection.input.as_ref() {
            LogicalPlan::Filter(filter) => (Some(&filter.predicate), filter.input.as_ref()),
            rows => (None, rows),
        };
        let LogicalPlan::Aggregate(aggregate) = rows else { return None };
        let value = projection.expr.first()?;
        let is_total = aggregate.group_expr.is_empty() && !conditions(&aggregate.input).is_empty();
        let can_move = !has_subquery(value) && !having.is_some_and(has_subquery);
        (is_total && can_move).then_some(Self { aggregate, having, value, wanted, is_negated })
    }

    /// An expression over the aggregate's row as one of the query around it, with a subquery for each column of that row.
    fn outside(&self, expression: &Expr, around: &DFSchema) -> Result<Expr> {
        let moved = expression.clone().unalias_nested().data.transform_down(|part| {
            let moved = match part {
                Expr::OuterReferenceColumn(_, column) if around.has_column(&column) => Expr::Column(column),
                Expr::Column(column) => {
                    let call = self.aggregate.aggr_expr.get(self.aggregate.schema.index_of_column(&column)?).cloned();
                    let rows = LogicalPlanBuilder::from(self.aggregate.input.clone());
                    let row = rows.aggregate(Vec::<Expr>::new(), call)?.project([Expr::Column(column)])?;
                    scalar_subquery(Arc::new(row.build()?))
                }
                other => return Ok(Transformed::no(other)),
            };
            Ok(Transformed::new(moved, true, TreeNodeRecursion::Jump))
        })?;
        Ok(moved.data)
    }
}

fn has_subquery(expression: &Expr) -> bool {
    let is_one = |part: &Expr| {
        matches!(part, Expr::ScalarSubquery(_) | Expr::InSubquery(_) | Expr::Exists(_) | Expr::SetComparison(_))
    };
    !matches!(expression.exists(|part| Ok(is_one(part))), Ok(false))
}
