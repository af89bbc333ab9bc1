//! `EXCEPT ALL` and `INTERSECT ALL`, which count equal rows. Pure.
//!
//! DataFusion takes or leaves equal rows all together. So those of each side are numbered here, and a row is equal only
//! to the one with its number on the other side.

use std::ops::ControlFlow;

use datafusion::common::{Column, internal_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::planner::{PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning};
use datafusion::logical_expr::{Expr, ExprFunctionExt, LogicalPlan, LogicalPlanBuilder};
use datafusion::sql::sqlparser::ast::{
    Query, SetExpr, SetOperator, SetQuantifier, Statement, TableFactor, Values, VisitorMut,
};
use lake_job_sql::walk::{Tree, walk_mut};

/// The column with the numbers of equal rows.
const NUMBER: &str = "number_of_equal_row";

/// As [`nest`], in all queries of a statement.
///
/// # Errors
/// None that a text can cause.
pub(super) fn nest_all(sql: &mut dyn Tree) -> Result<()> {
    walk_mut(sql, &mut Nesting).break_value().map_or(Ok(()), Err)
}

struct Nesting;

impl VisitorMut for Nesting {
    type Break = DataFusionError;

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<DataFusionError> {
        nest(&mut query.body).map_or_else(ControlFlow::Break, ControlFlow::Continue)
    }
}

/// Writes each of them as a subquery, which is planned here.
fn nest(body: &mut SetExpr) -> Result<()> {
    let SetExpr::SetOperation { left, right, .. } = body else { return Ok(()) };
    nest(left)?;
    nest(right)?;
    if is_counted(body) { wrap_in_subquery(body) } else { Ok(()) }
}

/// Makes `SELECT * FROM (body)`, which a planner of relations gets to see.
pub(super) fn wrap_in_subquery(body: &mut SetExpr) -> Result<()> {
    let operation = std::mem::replace(body, *template()?.body);
    if let SetExpr::Select(select) = body
        && let Some(from) = select.from.first_mut()
    {
        from.relation = derived(Box::new(operation))?;
    }
    Ok(())
}

fn is_counted(body: &SetExpr) -> bool {
    matches!(
        body,
        SetExpr::SetOperation {
            op: SetOperator::Except | SetOperator::Intersect,
            set_quantifier: SetQuantifier::All,
            ..
        }
    )
}

/// Plans such subqueries.
#[derive(Debug)]
pub struct CountedSets;

impl RelationPlanner for CountedSets {
    fn plan_relation(
        &self,
        mut relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let Some((mut first, op, right)) = take_operation(&mut relation) else {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        };
        // A chain is planned in a loop, because the planner's frames are large.
        let mut links = vec![(op, right)];
        while let Some((left, op, right)) = wrapped_relation(&mut first).and_then(take_operation) {
            links.push((op, right));
            first = left;
        }
        let mut plan = context.plan(derived(first)?)?;
        for (op, right) in links.into_iter().rev() {
            let (left, right) = (numbered(plan)?, numbered(context.plan(derived(right)?)?)?);
            let rows = if op == SetOperator::Except {
                LogicalPlanBuilder::except(left, right, true)?
            } else {
                LogicalPlanBuilder::intersect(left, right, true)?
            };
            let columns: Vec<Expr> = columns(&rows).filter(|column| column.name != NUMBER).map(Expr::Column).collect();
            plan = LogicalPlanBuilder::from(rows).project(columns)?.build()?;
        }
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

/// Moves the operation out of such a subquery. A copy at each link would take quadratic memory.
fn take_operation(relation: &mut TableFactor) -> Option<(Box<SetExpr>, SetOperator, Box<SetExpr>)> {
    let TableFactor::Derived { subquery, alias: None, .. } = relation else { return None };
    if !is_counted(&subquery.body) {
        return None;
    }
    let empty = SetExpr::Values(Values { explicit_row: false, value_keyword: false, rows: Vec::new() });
    match std::mem::replace(subquery.body.as_mut(), empty) {
        SetExpr::SetOperation { left, op, right, .. } => Some((left, op, right)),
        _ => None,
    }
}

/// The relation of `SELECT * FROM relation`, without any other clause.
fn wrapped_relation(body: &mut SetExpr) -> Option<&mut TableFactor> {
    let SetExpr::Select(select) = body else { return None };
    let from = std::mem::take(&mut select.from);
    let is_plain = select.to_string() == "SELECT *";
    select.from = from;
    match select.from.as_mut_slice() {
        [only] if is_plain && only.joins.is_empty() => Some(&mut only.relation),
        _ => None,
    }
}

pub(super) fn derived(body: Box<SetExpr>) -> Result<TableFactor> {
    let mut subquery = template()?;
    subquery.body = body;
    Ok(TableFactor::Derived { lateral: false, subquery, alias: None, sample: None })
}

pub(super) fn template() -> Result<Box<Query>> {
    match lake_job_sql::parse_statement("SELECT * FROM t")? {
        Statement::Query(query) => Ok(query),
        _ => internal_err!("a SELECT is no query"),
    }
}

/// The rows of one side, with a number for each among those that are equal to it.
fn numbered(rows: LogicalPlan) -> Result<LogicalPlan> {
    let number = row_number().partition_by(columns(&rows).map(Expr::Column).collect()).build()?;
    LogicalPlanBuilder::from(rows).window(vec![number.alias(NUMBER)])?.build()
}

fn columns(rows: &LogicalPlan) -> impl Iterator<Item = Column> {
    rows.schema().iter().map(Column::from)
}
