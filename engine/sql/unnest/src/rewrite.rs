//! Finds the subqueries of each node, and the input that they are joined to. Pure.

use std::cell::RefCell;
use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, ExprSchema, JoinType, not_impl_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison};
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::utils::{conjunction, split_conjunction_owned};
use datafusion::logical_expr::{Expr, Join, LogicalPlan, Subquery};

use super::aggregates::single_value;
use super::builders::{
    NameGenerator, as_left_join, columns, filter, join, join_conditions, project, replace, values_as_union, with_input,
};
use super::dependent_join::OuterRows;
use super::limits::{first_as_aggregate, has_exactly_one_row, is_single_row};
use super::predicates::{as_condition, as_value};
use super::references::{
    self, as_subquery, contains, has_subquery, node_contains, outer_references, reads_only, refers_to,
};

/// The plan with joins in the place of its subqueries. A lateral join has a `Subquery` node as its right side, and IN compares
/// several columns with the arguments of a `struct`. `too_many_rows` raises the error of a scalar subquery. With
/// `in_gives_null`, IN as a value has the three values of the standard, and not Spark's two.
pub fn unnest(plan: LogicalPlan, too_many_rows: Expr, in_gives_null: bool) -> Result<LogicalPlan> {
    Unnester { names: NameGenerator::default(), too_many_rows, in_gives_null, scalars: RefCell::default() }.plan(plan)
}

struct Unnester {
    names: NameGenerator,
    too_many_rows: Expr,
    in_gives_null: bool,
    /// Scalar subqueries before and after. Equal ones stay equal, so that they are computed once.
    scalars: RefCell<Vec<(Arc<LogicalPlan>, Subquery)>>,
}

impl Unnester {
    fn plan(&self, plan: LogicalPlan) -> Result<LogicalPlan> {
        if !plan.exists(|node| Ok(is_nested(node)))? {
            return Ok(plan);
        }
        let enter = |node: LogicalPlan| match node {
            // A view is a finished plan with names of its own, perhaps of DataFusion's planner.
            LogicalPlan::SubqueryAlias(_) => Ok(Transformed::new(node, false, TreeNodeRecursion::Jump)),
            _ => filter_before_joins(node),
        };
        let unnested = plan.transform_down_up(enter, |node| {
            if !is_nested(&node) {
                return Ok(Transformed::no(node));
            }
            let output = columns(&node);
            project(self.node(node)?, output).map(Transformed::yes)
        });
        Ok(unnested?.data)
    }

    /// The result may have further columns.
    fn node(&self, node: LogicalPlan) -> Result<LogicalPlan> {
        if let LogicalPlan::Values(values) = &node {
            return self.plan(values_as_union(values)?);
        }
        let names = NamePreserver::new(&node);
        let node = node.map_expressions(|expr| {
            let name = names.save(&expr);
            Ok(expr.transform_up(|part| self.inside_subquery(part))?.update_data(|expr| name.restore(expr)))
        })?;
        match node.data {
            LogicalPlan::Filter(node) => self.filter(Arc::unwrap_or_clone(node.input), vec![node.predicate]),
            LogicalPlan::Join(node) => self.join(&node),
            LogicalPlan::Projection(node) if node.expr.iter().all(can_stay) => Ok(LogicalPlan::Projection(node)),
            node => {
                let Some(input) = node.inputs().pop().cloned() else {
                    return not_impl_err!("a subquery in this place");
                };
                let (mut rows, mut joined) = (OuterRows::new(input, &self.names), Vec::new());
                let node = node.map_expressions(|expr| {
                    let name = names.save(&expr);
                    let value = if self.in_gives_null { expr } else { as_value(expr)? };
                    Ok(Transformed::yes(name.restore(rows.lower(value, &mut joined)?)))
                })?;
                with_input(node.data, &rows.finish()?)
            }
        }
    }

    /// Unnests the plan of a subquery, and gives a scalar one a single row.
    fn inside_subquery(&self, mut expr: Expr) -> Result<Transformed<Expr>> {
        let is_scalar = matches!(expr, Expr::ScalarSubquery(_));
        let (Expr::ScalarSubquery(subquery)
        | Expr::Exists(Exists { subquery, .. })
        | Expr::InSubquery(InSubquery { subquery, .. })
        | Expr::SetComparison(SetComparison { subquery, .. })) = &mut expr
        else {
            return Ok(Transformed::no(expr));
        };
        let original = Arc::clone(&subquery.subquery);
        if let Some((_, known)) =
            self.scalars.borrow().iter().find(|(plan, _)| Arc::ptr_eq(plan, &original) && is_scalar)
        {
            return Ok(Transformed::yes(Expr::ScalarSubquery(known.clone())));
        }
        let mut plan = self.plan(original.as_ref().clone())?;
        if is_scalar && !has_exactly_one_row(&plan) && (!is_single_row(&plan) || outer_references(&plan).is_empty()) {
            plan = match first_as_aggregate(&plan, &self.names)? {
                Some(first) => first,
                None => single_value(plan, &self.too_many_rows, &self.names)?,
            };
        }
        *subquery = references::subquery(plan);
        self.scalars.borrow_mut().extend(is_scalar.then(|| (original, subquery.clone())));
        Ok(Transformed::yes(expr))
    }

    fn filter(&self, input: LogicalPlan, conditions: Vec<Expr>) -> Result<LogicalPlan> {
        let conditions = conditions
            .into_iter()
            .flat_map(split_conjunction_owned)
            .map(as_condition)
            .flat_map(split_conjunction_owned);
        // Plain conditions come first, so that no domain is taken from a cross join.
        let (plain, rest): (Vec<Expr>, Vec<Expr>) = conditions.partition(is_plain);
        let (last, mut nested): (Vec<Expr>, Vec<Expr>) = rest.into_iter().partition(can_stay);
        // Semi joins leave fewer rows for the others.
        nested.sort_by_key(|condition| !matches!(condition, Expr::Exists(_) | Expr::IsTrue(_)));
        let mut rows = OuterRows::new(filter(input, plain)?, &self.names);
        for condition in nested {
            rows.retain(condition)?;
        }
        filter(rows.finish()?, last)
    }

    fn join(&self, node: &Join) -> Result<LogicalPlan> {
        let on = join_conditions(node);
        if let LogicalPlan::Subquery(right) = node.right.as_ref() {
            return self.lateral_join(node.left.as_ref().clone(), right.subquery.as_ref().clone(), node.join_type, on);
        }
        let (left, right, kind) = as_left_join(node);
        if kind == JoinType::Inner {
            let (nested, on) = on.into_iter().partition(has_subquery);
            return self.filter(join(left.clone(), right.clone(), kind, on)?, nested);
        }
        let mut reads_both =
            |part: &Expr| as_subquery(part).is_some() && reads(part, left.schema()) && reads(part, right.schema());
        if on.iter().any(|condition| contains(condition, &mut reads_both)) {
            return self.lateral_join(left.clone(), right.clone(), kind, on);
        }
        let (mut left, mut right) =
            (OuterRows::new(left.clone(), &self.names), OuterRows::new(right.clone(), &self.names));
        let mut lower = |part: Expr| -> Result<Transformed<Expr>> {
            let side = if reads(&part, right.plan.schema()) { &mut right } else { &mut left };
            Ok(match side.subquery_value(&part)? {
                Some(value) => Transformed::new(value, true, TreeNodeRecursion::Jump),
                None => Transformed::no(part),
            })
        };
        let on = on.into_iter().map(|condition| Ok(as_condition(condition).transform_down(&mut lower)?.data));
        let on = on.collect::<Result<Vec<Expr>>>()?;
        join(left.finish()?, right.finish()?, kind, on)
    }

    fn lateral_join(
        &self,
        left: LogicalPlan,
        mut right: LogicalPlan,
        kind: JoinType,
        mut on: Vec<Expr>,
    ) -> Result<LogicalPlan> {
        let mut rows = OuterRows::new(left, &self.names);
        if kind == JoinType::Inner {
            rows.cross_join(&right)?;
            return self.filter(rows.finish()?, on);
        }
        if on.iter().any(has_subquery) {
            let mut reference = |part: &Expr| {
                let column = part.try_as_col()?;
                let field = rows.plan.schema().field_from_column(column).ok()?;
                Some(Expr::OuterReferenceColumn(Arc::clone(field), column.clone()))
            };
            right = self.filter(
                right,
                on.drain(..).map(|condition| replace(condition, &mut reference)).collect::<Result<_>>()?,
            )?;
        }
        match kind {
            JoinType::Left => rows.left_join(&right, conjunction(on))?,
            JoinType::LeftSemi | JoinType::LeftAnti => rows.semi_join(&right, kind, conjunction(on))?,
            _ => return not_impl_err!("a subquery in the ON of a FULL JOIN can use the columns of one side only"),
        }
        rows.finish()
    }
}

fn is_nested(node: &LogicalPlan) -> bool {
    matches!(node, LogicalPlan::Join(join) if matches!(join.right.as_ref(), LogicalPlan::Subquery(_)))
        || node_contains(node, &mut |part| as_subquery(part).is_some())
}

fn is_plain(condition: &Expr) -> bool {
    !has_subquery(condition) && !condition.is_volatile()
}

/// Whether DataFusion can compute the expression in a filter or a projection. One with an outer reference may end up in a join.
fn can_stay(expr: &Expr) -> bool {
    !contains(expr, &mut |part| match part {
        Expr::ScalarSubquery(subquery) => !subquery.outer_ref_columns.is_empty(),
        Expr::OuterReferenceColumn(..) => true,
        other => as_subquery(other).is_some(),
    })
}

/// Whether the expression or one of its subqueries reads a column of `side`.
fn reads(expr: &Expr, side: &DFSchema) -> bool {
    contains(expr, &mut |part| match as_subquery(part) {
        Some(subquery) => subquery.outer_ref_columns.iter().any(|reference| refers_to(reference, side)),
        None => part.try_as_col().is_some_and(|column| side.has_column(column)),
    })
}

/// Moves the conditions of `FROM a, b, LATERAL (…) WHERE a.k = b.k` below the lateral join. The optimizer would not move them
/// into the copy of `a, b` that a domain has.
fn filter_before_joins(node: LogicalPlan) -> Result<Transformed<LogicalPlan>> {
    let LogicalPlan::Filter(above) = &node else { return Ok(Transformed::no(node)) };
    let LogicalPlan::Join(below) = above.input.as_ref() else { return Ok(Transformed::no(node)) };
    if !has_dependent_join(&above.input) {
        return Ok(Transformed::no(node));
    }
    let (early, late): (Vec<Expr>, Vec<Expr>) = split_conjunction_owned(above.predicate.clone())
        .into_iter()
        .partition(|condition| is_plain(condition) && reads_only(condition, below.left.schema()));
    let left = Arc::new(filter(below.left.as_ref().clone(), early)?);
    filter(LogicalPlan::Join(Join { left, ..below.clone() }), late).map(Transformed::yes)
}

/// Whether a condition on the leftmost tables can move below a join with a subquery.
fn has_dependent_join(plan: &LogicalPlan) -> bool {
    let LogicalPlan::Join(join) = plan else { return false };
    matches!(join.join_type, JoinType::Inner | JoinType::Left | JoinType::LeftSemi | JoinType::LeftAnti)
        && (is_nested(plan) || has_dependent_join(&join.left))
}
