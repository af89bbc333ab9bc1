//! Subqueries that are one aggregate without groups, as values of the query around them. Pure.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{DFSchema, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::expr::{Exists, InSubquery, SetComparison, SetQuantifier};
use datafusion::logical_expr::{
    Aggregate, Distinct, Expr, FetchType, LogicalPlan, LogicalPlanBuilder, Subquery, binary_expr, lit, scalar_subquery,
    when,
};

use super::{TOTAL, conditions, refusal};

/// `SELECT count(*) FROM items i WHERE i.id = o.id HAVING count(*) < 2`. Such an aggregate has a row also where no item
/// matches, which a join would not find.
pub(super) struct Total<'a> {
    aggregate: &'a Aggregate,
    /// What is done with its row, the last step first.
    steps: Vec<&'a LogicalPlan>,
}

impl<'a> Total<'a> {
    pub(super) fn of(mut rows: &'a LogicalPlan) -> Option<Self> {
        let mut steps = Vec::new();
        while keeps_one_row(rows) {
            steps.push(rows);
            rows = rows.inputs().first().copied()?;
        }
        let LogicalPlan::Aggregate(aggregate) = rows else { return None };
        let is_total = aggregate.group_expr.is_empty() && !conditions(&aggregate.input).is_empty();
        is_total.then_some(Self { aggregate, steps })
    }

    pub(super) fn asked_by(question: &'a Expr) -> Option<Self> {
        Self::of(&subquery(question)?.subquery)
    }

    /// Whether there is a row, and its first value, with a subquery for each column of the aggregate.
    fn row(&self, around: &DFSchema) -> Result<(Expr, Option<Expr>)> {
        let (mut has_row, mut values) = (lit(true), Vec::new());
        for (call, column) in self.aggregate.aggr_expr.iter().zip(self.aggregate.schema.columns()) {
            let rows = LogicalPlanBuilder::from(self.aggregate.input.clone());
            let row = rows.aggregate(Vec::<Expr>::new(), [call.clone()])?.project([Expr::Column(column)])?;
            values.push(scalar_subquery(Arc::new(row.build()?)));
        }
        for step in self.steps.iter().rev() {
            match step {
                LogicalPlan::Projection(projection) => {
                    let moved = |value: &Expr| outside(value, projection.input.schema(), &values, around);
                    values = projection.expr.iter().map(moved).collect::<Result<Vec<Expr>>>()?;
                }
                LogicalPlan::Filter(filter) => {
                    let holds = outside(&filter.predicate, filter.input.schema(), &values, around)?;
                    has_row = has_row.and(holds.is_true());
                }
                LogicalPlan::Limit(limit) => match limit.get_fetch_type() {
                    Ok(FetchType::Literal(Some(0))) => has_row = lit(false),
                    Ok(FetchType::Literal(_)) => {}
                    _ => return refusal(TOTAL),
                },
                _ => {}
            }
        }
        Ok((has_row, values.into_iter().next()))
    }
}

/// Whether the node makes at most one row of one row. An OFFSET is refused on its own.
pub(super) fn keeps_one_row(node: &LogicalPlan) -> bool {
    matches!(
        node,
        LogicalPlan::Projection(_)
            | LogicalPlan::Filter(_)
            | LogicalPlan::SubqueryAlias(_)
            | LogicalPlan::Sort(_)
            | LogicalPlan::Limit(_)
            | LogicalPlan::Distinct(Distinct::All(_))
    )
}

/// A question about `total` as an expression over its values. `around` has the columns of the query around it.
pub(super) fn by_values(question: &Expr, total: &Total<'_>, around: &DFSchema) -> Result<Expr> {
    let is_plain = |step: &&LogicalPlan| matches!(step, LogicalPlan::Projection(_) | LogicalPlan::SubqueryAlias(_));
    // DataFusion is right about these.
    if matches!(question, Expr::ScalarSubquery(_)) && total.steps.iter().all(is_plain) {
        return Ok(question.clone());
    }
    let (has_row, value) = total.row(around)?;
    let (found, is_negated) = match (question, value) {
        (Expr::Exists(Exists { negated, .. }), _) => (has_row, *negated),
        (Expr::InSubquery(InSubquery { expr, negated, .. }), Some(value)) => {
            (has_row.and(Expr::clone(expr).eq(value)), *negated)
        }
        (Expr::SetComparison(SetComparison { expr, op, quantifier, .. }), Some(value)) => {
            let holds = binary_expr(Expr::clone(expr), *op, value);
            match quantifier {
                SetQuantifier::Any => (has_row.and(holds), false),
                SetQuantifier::All => ((!has_row).or(holds), false),
            }
        }
        (Expr::ScalarSubquery(_), Some(value)) => (when(has_row, value).end()?, false),
        _ => return refusal(TOTAL),
    };
    Ok(if is_negated { !found } else { found })
}

/// An expression over `columns`, which have these `values`, as one of the query around it.
fn outside(expression: &Expr, columns: &DFSchema, values: &[Expr], around: &DFSchema) -> Result<Expr> {
    let moved = expression.clone().unalias_nested().data.transform_down(|part| {
        if subquery(&part).is_some_and(|query| !query.outer_ref_columns.is_empty()) {
            return refusal(TOTAL);
        }
        let moved = match part {
            Expr::OuterReferenceColumn(_, column) if around.has_column(&column) => Expr::Column(column),
            Expr::Column(column) => match values.get(columns.index_of_column(&column)?) {
                Some(value) => value.clone(),
                None => return internal_err!("the column {column} of a subquery has no value"),
            },
            other => return Ok(Transformed::no(other)),
        };
        Ok(Transformed::new(moved, true, TreeNodeRecursion::Jump))
    })?;
    Ok(moved.data)
}

fn subquery(question: &Expr) -> Option<&Subquery> {
    match question {
        Expr::ScalarSubquery(subquery)
        | Expr::Exists(Exists { subquery, .. })
        | Expr::InSubquery(InSubquery { subquery, .. })
        | Expr::SetComparison(SetComparison { subquery, .. }) => Some(subquery),
        _ => None,
    }
}
