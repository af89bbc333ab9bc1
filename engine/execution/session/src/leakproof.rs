//! Which conditions of a reader may run on the rows that a view hides: those that cannot fail on any row. Pure.
//!
//! A comparison cannot fail, but the optimizer puts the expression of a computed column in the place of its name, and copies the
//! comparison to the other side of a join. So it also matters what a column of the view is made of.

use arrow::datatypes::Schema;
use datafusion::catalog::TableProvider;
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{TreeNode as _, TreeNodeRecursion};
use datafusion::datasource::source_as_provider;
use datafusion::logical_expr::{Distinct, Expr, Join, JoinType, LogicalPlan, Operator};

/// The plan behind a table that is a view.
pub type ViewPlan = fn(&dyn TableProvider) -> Option<&LogicalPlan>;

/// The names of the columns of a view whose comparisons evaluate nothing that can fail, however far they are pushed down.
pub fn comparable_columns(plan: &LogicalPlan, schema: &Schema, view_plan: ViewPlan) -> Vec<String> {
    let columns = schema.fields().iter().zip(comparable(plan, view_plan));
    let columns = columns.filter(|(field, is_comparable)| *is_comparable && !field.data_type().is_nested());
    columns.map(|(field, _)| field.name().clone()).collect()
}

/// Whether a condition only compares these columns and constants.
pub fn is_leakproof(condition: &Expr, columns: &[String]) -> bool {
    let may_leak = |node: &Expr| match node {
        Expr::Column(column) => !columns.contains(&column.name),
        other => !is_infallible(other),
    };
    condition.exists(|node| Ok(may_leak(node))).is_ok_and(|may_leak| !may_leak)
}

/// Whether an expression of the plan, of its subqueries or of its views may fail on a row.
pub fn can_fail(plan: &LogicalPlan, view_plan: ViewPlan) -> bool {
    let mut found = false;
    let walked = plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            let provider = source_as_provider(&scan.source)?;
            found |= view_plan(provider.as_ref()).is_some_and(|plan| can_fail(plan, view_plan));
        }
        for expression in node.expressions() {
            found |= expression.exists(|part| Ok(!is_infallible(part) && subquery(part).is_none()))?;
        }
        Ok(if found { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    });
    found || walked.is_err()
}

/// Of one node of an expression, without its operands.
fn is_infallible(node: &Expr) -> bool {
    match node {
        Expr::BinaryExpr(binary) => matches!(
            binary.op,
            Operator::Eq
                | Operator::NotEq
                | Operator::Lt
                | Operator::LtEq
                | Operator::Gt
                | Operator::GtEq
                | Operator::IsDistinctFrom
                | Operator::IsNotDistinctFrom
                | Operator::And
                | Operator::Or
        ),
        Expr::Column(_)
        | Expr::OuterReferenceColumn(..)
        | Expr::Alias(_)
        | Expr::Literal(..)
        | Expr::Not(_)
        | Expr::IsNull(_)
        | Expr::IsNotNull(_)
        | Expr::InList(_)
        | Expr::Between(_) => true,
        _ => false,
    }
}

/// The plan of a subquery that becomes a join.
fn subquery(node: &Expr) -> Option<&LogicalPlan> {
    match node {
        Expr::Exists(exists) => Some(&exists.subquery.subquery),
        Expr::InSubquery(within) => Some(&within.subquery.subquery),
        _ => None,
    }
}

/// For each column of the plan, whether it is comparable. No column of an unknown node is.
fn comparable(plan: &LogicalPlan, view_plan: ViewPlan) -> Vec<bool> {
    let width = plan.schema().fields().len();
    let below = |input: &LogicalPlan| comparable(input, view_plan);
    let mut columns = match plan {
        LogicalPlan::TableScan(scan) if scan.projection.is_none() => match source_as_provider(&scan.source) {
            Ok(provider) => view_plan(provider.as_ref()).map_or_else(|| vec![true; width], below),
            Err(_) => Vec::new(),
        },
        LogicalPlan::Projection(node) => passed_on(&node.expr, node.input.schema(), &below(&node.input)),
        LogicalPlan::Filter(node) => {
            without_join_keys(below(&node.input), node.input.schema(), &[&node.predicate], view_plan)
        }
        LogicalPlan::Join(join) => joined(join, view_plan),
        // No condition is pushed below the node that computes an aggregate or a window function.
        LogicalPlan::Aggregate(node) if !matches!(node.group_expr.first(), Some(Expr::GroupingSet(_))) => {
            let keys = passed_on(&node.group_expr, node.input.schema(), &below(&node.input));
            [keys, vec![true; node.aggr_expr.len()]].concat()
        }
        LogicalPlan::Window(node) => [below(&node.input), vec![true; node.window_expr.len()]].concat(),
        // A side of another type gets a cast.
        LogicalPlan::Union(union) => union.inputs.iter().fold(vec![true; width], |all, input| {
            let types = input.schema().fields().iter().zip(plan.schema().fields());
            let same_types = types.map(|(own, united)| own.data_type() == united.data_type());
            all.into_iter()
                .zip(below(input))
                .zip(same_types)
                .map(|((all, own), is_same)| all && own && is_same)
                .collect()
        }),
        LogicalPlan::Distinct(Distinct::All(input)) => below(input),
        LogicalPlan::SubqueryAlias(node) => below(&node.input),
        LogicalPlan::Sort(node) => below(&node.input),
        LogicalPlan::Limit(node) => below(&node.input),
        LogicalPlan::Values(_) | LogicalPlan::EmptyRelation(_) => vec![true; width],
        _ => Vec::new(),
    };
    if columns.len() != width {
        columns = vec![false; width];
    }
    columns
}

fn passed_on(expressions: &[Expr], schema: &DFSchema, input: &[bool]) -> Vec<bool> {
    let is_passed = |expression: &Expr| match expression.clone().unalias_nested().data {
        Expr::Column(column) => schema.maybe_index_of_column(&column).and_then(|at| input.get(at)) == Some(&true),
        other => matches!(other, Expr::Literal(..)),
    };
    expressions.iter().map(is_passed).collect()
}

fn joined(join: &Join, view_plan: ViewPlan) -> Vec<bool> {
    let Ok(schema) = join.left.schema().join(join.right.schema()) else { return Vec::new() };
    let keys: Vec<Expr> = join.on.iter().map(|(left, right)| left.clone().eq(right.clone())).collect();
    let conditions: Vec<&Expr> = keys.iter().chain(&join.filter).collect();
    let both = [comparable(&join.left, view_plan), comparable(&join.right, view_plan)].concat();
    let mut columns = without_join_keys(both, &schema, &conditions, view_plan);
    match join.join_type {
        JoinType::Inner | JoinType::Left | JoinType::Right | JoinType::Full => {}
        JoinType::LeftSemi | JoinType::LeftAnti => columns.truncate(join.left.schema().fields().len()),
        _ => columns.clear(),
    }
    columns
}

/// A column that the conditions may equate with one that is not comparable is not comparable either.
fn without_join_keys(
    mut columns: Vec<bool>,
    schema: &DFSchema,
    conditions: &[&Expr],
    view_plan: ViewPlan,
) -> Vec<bool> {
    let has_fallible_subquery = |condition: &&Expr| {
        condition.exists(|node| Ok(subquery(node).is_some_and(|plan| can_fail(plan, view_plan)))).unwrap_or(true)
    };
    if conditions.iter().any(has_fallible_subquery) {
        return Vec::new();
    }
    let named = conditions.iter().flat_map(|condition| condition.column_refs());
    let named: Vec<usize> = named.filter_map(|column| schema.maybe_index_of_column(column)).collect();
    if named.iter().any(|at| columns.get(*at) != Some(&true)) {
        for (_, is_comparable) in columns.iter_mut().enumerate().filter(|(at, _)| named.contains(at)) {
            *is_comparable = false;
        }
    }
    columns
}
