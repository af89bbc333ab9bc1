//! Gives a long chain of `UNION` the types of the left-deep tree that its text means. Pure.
//!
//! [`lake_job_sql::reassociate`] balances such a chain, but the widening of types is not associative: an integer that becomes a float
//! and then a string is `1.0`, and otherwise `1`. So the balanced tree is planned as one union, which is then nested to the left
//! only where a type widens.

use std::ops::ControlFlow;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::tree_node::{Transformed, TransformedResult as _};
use datafusion::common::{DFSchema, internal_err};
use datafusion::config::ConfigOptions;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::planner::{PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning};
use datafusion::logical_expr::type_coercion::binary::type_union_coercion;
use datafusion::logical_expr::{LogicalPlan, LogicalPlanBuilder, Union};
use datafusion::optimizer::AnalyzerRule;
use datafusion::optimizer::analyzer::type_coercion::TypeCoercion;
use datafusion::sql::sqlparser::ast::{
    Expr, Ident, Query, SelectItem, SetExpr, SetOperator, SetQuantifier, TableFactor, Value, VisitorMut,
};
use lake_engine_base::cancellation::checkpoint;
use lake_job_sql::MAX_UNBALANCED_LINKS;
use lake_job_sql::walk::{Tree, walk_mut};

use super::counted_sets::{derived, template, wrap_in_subquery};

/// Plans a balanced chain as one union. Its analyzer rule belongs right before the coercion of types.
#[derive(Debug)]
pub struct LongUnions;

impl RelationPlanner for LongUnions {
    fn plan_relation(
        &self,
        relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let mut chain = match relation {
            TableFactor::Derived { subquery, alias: None, .. } if is_balanced(&subquery.body) => subquery,
            other => return Ok(RelationPlanning::Original(Box::new(other))),
        };
        let is_all = union_quantifier(&chain.body) == Some(SetQuantifier::All);
        let union = Union::try_new_with_loose_types(plan_operands(&mut chain.body, context)?)?;
        let rows = LogicalPlanBuilder::from(LogicalPlan::Union(union));
        let rows = if is_all { rows } else { rows.distinct()? };
        // Without an alias, DataFusion copies the projection above onto each input, whose columns may have other names.
        let plan = rows.alias("long_union")?.build()?;
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

impl AnalyzerRule for LongUnions {
    fn name(&self) -> &str {
        "long_unions"
    }

    fn analyze(&self, plan: LogicalPlan, _: &ConfigOptions) -> Result<LogicalPlan> {
        let nested = plan.transform_up_with_subqueries(|node| match node {
            LogicalPlan::Union(union) if union.inputs.len() > MAX_UNBALANCED_LINKS => {
                nest_where_types_widen(union).map(Transformed::yes)
            }
            other => Ok(Transformed::no(other)),
        });
        nested.data()
    }
}

/// Writes each balanced chain as a subquery, which is planned here.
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

fn nest(body: &mut SetExpr) -> Result<()> {
    if is_balanced(body) {
        for operand in operands(body) {
            nest(operand)?;
        }
        return wrap_in_subquery(body);
    }
    let SetExpr::SetOperation { left, .. } = body else { return Ok(()) };
    nest(left)
}

/// The parser never makes a union the right side of another one without parentheses.
fn is_balanced(body: &SetExpr) -> bool {
    matches!(body, SetExpr::SetOperation { op: SetOperator::Union, right, .. } if union_quantifier(right).is_some())
}

fn union_quantifier(body: &SetExpr) -> Option<SetQuantifier> {
    let SetExpr::SetOperation { op: SetOperator::Union, set_quantifier, .. } = body else { return None };
    Some(*set_quantifier)
}

/// The operands of a balanced chain in their order.
fn operands(chain: &mut SetExpr) -> Vec<&mut SetExpr> {
    let chained = union_quantifier(chain);
    let (mut pending, mut found) = (vec![chain], Vec::new());
    while let Some(body) = pending.pop() {
        if union_quantifier(body) != chained {
            found.push(body);
        } else if let SetExpr::SetOperation { left, right, .. } = body {
            pending.push(right.as_mut());
            pending.push(left.as_mut());
        }
    }
    found
}

/// DataFusion names the values of an operand after the left side, so each is planned beside a row with the names of the first.
fn plan_operands(chain: &mut SetExpr, context: &mut dyn RelationPlannerContext) -> Result<Vec<Arc<LogicalPlan>>> {
    let empty = null_row(&DFSchema::empty())?;
    let mut rest =
        operands(chain).into_iter().map(|operand| Box::new(std::mem::replace(operand, SetExpr::clone(&empty))));
    let (Some(first), Some(second)) = (rest.next(), rest.next()) else {
        return internal_err!("a union has one operand");
    };
    let Union { mut inputs, schema } = plan_link(first, second, context)?;
    let names = null_row(&schema)?;
    // With all errors at once, one more attempt can spell the columns of all operands.
    let mut errors = Vec::new();
    for operand in rest {
        checkpoint()?;
        match plan_link(names.clone(), operand, context) {
            Ok(mut link) => inputs.extend(link.inputs.pop()),
            Err(error) => errors.push(error),
        }
    }
    if errors.is_empty() { Ok(inputs) } else { Err(DataFusionError::Collection(errors)) }
}

fn plan_link(left: Box<SetExpr>, right: Box<SetExpr>, context: &mut dyn RelationPlannerContext) -> Result<Union> {
    let link = SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier: SetQuantifier::All, right };
    match context.plan(derived(Box::new(link))?)? {
        LogicalPlan::Union(union) => Ok(union),
        _ => internal_err!("UNION ALL was planned as no union"),
    }
}

/// `SELECT NULL AS a, NULL AS b, …`
fn null_row(schema: &DFSchema) -> Result<Box<SetExpr>> {
    let mut body = template()?.body;
    if let SetExpr::Select(select) = body.as_mut() {
        let names = schema.fields().iter().map(|field| Ident::with_quote('"', field.name().as_str()));
        select.projection =
            names.map(|alias| SelectItem::ExprWithAlias { expr: Expr::value(Value::Null), alias }).collect();
        select.from.clear();
    }
    Ok(body)
}

fn nest_where_types_widen(Union { inputs, schema }: Union) -> Result<LogicalPlan> {
    let options = ConfigOptions::default();
    let mut types: Vec<DataType> = schema.fields().iter().map(|field| field.data_type().clone()).collect();
    let mut earlier: Vec<Arc<LogicalPlan>> = Vec::new();
    for input in inputs {
        checkpoint()?;
        let coerced = TypeCoercion::new().analyze(LogicalPlan::clone(&input), &options)?;
        let pairs = types.iter().zip(coerced.schema().fields().iter());
        // Types that do not fit are reported when the union itself is coerced.
        let widened: Vec<DataType> = pairs
            .map(|(known, field)| type_union_coercion(known, field.data_type()).unwrap_or_else(|| known.clone()))
            .collect();
        if widened != types && earlier.len() > 1 {
            earlier = vec![Arc::new(LogicalPlan::Union(Union { inputs: earlier, schema: Arc::clone(&schema) }))];
        }
        types = widened;
        earlier.push(input);
    }
    Ok(LogicalPlan::Union(Union { inputs: earlier, schema }))
}
