//! `EXCEPT ALL` and `INTERSECT ALL`, which count equal rows, in the SQL of both versions. Pure.
//!
//! DataFusion takes or leaves equal rows all together. So those of each side are numbered here, and a row is equal only
//! to the one with its number on the other side. In version 2 those without ALL are planned here too, for the types that
//! both sides have in common.

use std::ops::ControlFlow;

use datafusion::common::Column;
use datafusion::error::{DataFusionError, Result};
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::planner::{PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning};
use datafusion::logical_expr::{Expr, ExprFunctionExt, LogicalPlan, LogicalPlanBuilder};
use datafusion::sql::sqlparser::ast::{Query, SetExpr, SetOperator, SetQuantifier, TableFactor, VisitorMut};
use lake_engine_base::dialect::EvalMode;
use lake_job::Language;
use lake_job::walk::{Tree, walk_mut};

use super::pivots::query;
use super::reordered_structs::is_reordered;
use super::union_fields::with_names_of;
use super::unions::with_common_types;

/// The column with the numbers of equal rows.
const NUMBER: &str = "number_of_equal_row";

/// As [`nest`], in all queries of a statement of version 1.
///
/// # Errors
/// None that a text can cause.
pub(crate) fn nest_all(sql: &mut dyn Tree) -> Result<()> {
    walk_mut(sql, &mut Nesting).break_value().map_or(Ok(()), Err)
}

struct Nesting;

impl VisitorMut for Nesting {
    type Break = DataFusionError;

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<DataFusionError> {
        nest(&mut query.body, Language::DataFusion).map_or_else(ControlFlow::Break, ControlFlow::Continue)
    }
}

/// Writes each of them as a subquery, which is planned here.
///
/// # Errors
/// None that a text can cause.
pub(super) fn nest(body: &mut SetExpr, language: Language) -> Result<()> {
    let is_ours = is_ours(body, language);
    let SetExpr::SetOperation { left, right, .. } = body else { return Ok(()) };
    nest(left, language)?;
    nest(right, language)?;
    if is_ours {
        let mut subquery = lake_job::spark_query("SELECT 1")?;
        std::mem::swap(subquery.body.as_mut(), body);
        let mut table = TableFactor::Derived { lateral: false, subquery, alias: None, sample: None };
        let written = query("SELECT * FROM t", &mut table, Vec::new(), Vec::new())?;
        *body = *written.body;
    }
    Ok(())
}

fn is_ours(body: &SetExpr, language: Language) -> bool {
    let SetExpr::SetOperation { op: SetOperator::Except | SetOperator::Intersect, set_quantifier, .. } = body else {
        return false;
    };
    let is_distinct = matches!(set_quantifier, SetQuantifier::Distinct | SetQuantifier::None);
    *set_quantifier == SetQuantifier::All || is_distinct && language == Language::Spark
}

/// Plans such subqueries.
#[derive(Debug)]
pub struct CountedSets(pub Language, pub EvalMode);

impl RelationPlanner for CountedSets {
    fn plan_relation(
        &self,
        relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let operation = match &relation {
            TableFactor::Derived { subquery, alias: None, .. } if is_ours(&subquery.body, self.0) => {
                subquery.body.as_ref().clone()
            }
            _ => return Ok(RelationPlanning::Original(Box::new(relation))),
        };
        let SetExpr::SetOperation { op, left, right, set_quantifier } = operation else {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        };
        let (mut left, mut right) = (planned(left, context)?, planned(right, context)?);
        if self.0 == Language::Spark {
            right = with_names_of(right, &left, |own, named| !is_reordered(own.data_type(), named.data_type()))?;
            (left, right) = with_common_types(left, right, self.1)?;
        }
        let is_counted = set_quantifier == SetQuantifier::All;
        if is_counted {
            (left, right) = (numbered(left)?, numbered(right)?);
        }
        let rows = if op == SetOperator::Except {
            LogicalPlanBuilder::except(left, right, is_counted)?
        } else {
            LogicalPlanBuilder::intersect(left, right, is_counted)?
        };
        let columns: Vec<Expr> = columns(&rows).filter(|column| column.name != NUMBER).map(Expr::Column).collect();
        let plan = LogicalPlanBuilder::from(rows).project(columns)?.build()?;
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

fn planned(side: Box<SetExpr>, context: &mut dyn RelationPlannerContext) -> Result<LogicalPlan> {
    let mut subquery = lake_job::spark_query("SELECT 1")?;
    subquery.body = side;
    context.plan(TableFactor::Derived { lateral: false, subquery, alias: None, sample: None })
}

/// The rows of one side, with a number for each among those that are equal to it.
fn numbered(rows: LogicalPlan) -> Result<LogicalPlan> {
    let number = row_number().partition_by(columns(&rows).map(Expr::Column).collect()).build()?;
    LogicalPlanBuilder::from(rows).window(vec![number.alias(NUMBER)])?.build()
}

fn columns(rows: &LogicalPlan) -> impl Iterator<Item = Column> {
    rows.schema().iter().map(Column::from)
}
