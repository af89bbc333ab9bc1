//! Calls that extract parts of one column share one pass over its strings: `get_json_object` with constant paths, and
//! `regexp_extract` with one constant pattern. Pure.
//!
//! A new projection computes a struct of all parts, and each call becomes a field of it. No string makes such a call fail, so it may
//! also leave a branch of `CASE`. Conditions of filters keep their calls, because scans and joins take them as they are.

use std::sync::Arc;

use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, ScalarValue};
use datafusion::error::Result;
use datafusion::functions::core::get_field;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, ident, lit};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

use crate::json::path::{field_name, get_json_objects};
use crate::regexes::{always_extracts, regexp_groups};

/// The rule for projections and aggregates. It belongs after those that merge projections and drop unused columns.
#[derive(Debug)]
pub struct SharedCalls;

impl OptimizerRule for SharedCalls {
    fn name(&self) -> &str {
        "shared_calls"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let is_eligible = match &plan {
            LogicalPlan::Projection(_) => true,
            // A grouping set cannot have the alias that keeps the names of its keys.
            LogicalPlan::Aggregate(aggregate) => {
                !aggregate.group_expr.iter().any(|key| matches!(key, Expr::GroupingSet(_)))
            }
            _ => false,
        };
        if !is_eligible {
            return Ok(Transformed::no(plan));
        }
        let mut sources: Vec<Source> = Vec::new();
        for (source, _) in calls(&plan)? {
            if !sources.contains(&source) {
                sources.push(source);
            }
        }
        let mut plan = Transformed::no(plan);
        for source in &sources {
            plan = plan.transform_data(|plan| share(plan, source, config))?;
        }
        Ok(plan)
    }
}

/// What the calls of one pass have in common.
#[derive(PartialEq)]
struct Source {
    column: Column,
    /// `None` for JSON.
    pattern: Option<String>,
}

/// Unites the calls over `source` in a node and in the projections below it that hand its column up.
fn share(plan: LogicalPlan, source: &Source, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
    let (column, mut parts) = (&source.column, Vec::<ScalarValue>::new());
    // The projections below `plan`, and how many of them reach down to the last call.
    let (mut chain, mut depth) = (Vec::<&Projection>::new(), 0);
    let mut node = &plan;
    loop {
        for (_, part) in calls(node)?.into_iter().filter(|(own, _)| own == source) {
            depth = chain.len();
            if !parts.contains(&part) {
                parts.push(part);
            }
        }
        let Some(input) = node.inputs().pop() else { break };
        let LogicalPlan::Projection(projection) = input else { break };
        let origin = projection.schema.maybe_index_of_column(column).and_then(|at| projection.expr.get(at));
        if !matches!(origin, Some(Expr::Column(own)) if own == column) {
            break;
        }
        chain.push(projection);
        node = input;
    }
    chain.truncate(depth);
    let rows = chain.last().map(|lowest| lowest.input.as_ref()).or_else(|| plan.inputs().pop());
    let Some(rows) = rows.filter(|_| parts.len() > 1) else { return Ok(Transformed::no(plan)) };

    let pass = SharedPass { source, parts, name: config.alias_generator().next("__parts") };
    let columns = rows.schema().iter().map(Expr::from).chain([pass.call()]).collect();
    let mut input = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(rows.clone()))?);
    for projection in chain.into_iter().rev() {
        let columns = projection.expr.iter().map(|own| Ok(pass.replace_calls(own.clone())?.data));
        let mut columns = columns.collect::<Result<Vec<Expr>>>()?;
        columns.push(ident(&pass.name));
        input = LogicalPlan::Projection(Projection::try_new(columns, Arc::new(input))?);
    }
    let plan = plan.map_expressions(|expression| pass.replace_calls(expression))?.data;
    plan.map_children(|_| Ok(Transformed::yes(input.clone())))
}

struct SharedPass<'a> {
    source: &'a Source,
    /// Paths, or numbers of groups.
    parts: Vec<ScalarValue>,
    /// That of the column with the struct.
    name: String,
}

impl SharedPass<'_> {
    fn call(&self) -> Expr {
        let Source { column, pattern } = self.source;
        let function = if pattern.is_some() { regexp_groups() } else { get_json_objects() };
        let constants = pattern.iter().map(lit).chain(self.parts.iter().cloned().map(lit));
        function.call(std::iter::once(Expr::Column(column.clone())).chain(constants).collect()).alias(&self.name)
    }

    /// The expression with fields in the place of calls, and with the name that it had.
    fn replace_calls(&self, expression: Expr) -> Result<Transformed<Expr>> {
        let name = NamePreserver::new_for_projection().save(&expression);
        let replaced = expression.transform_down(|node| {
            let part = as_call(&node).filter(|(own, _)| own == self.source).map(|(_, part)| part);
            Ok(match part.and_then(|part| self.parts.iter().position(|known| *known == part)) {
                Some(index) => Transformed::yes(get_field().call(vec![ident(&self.name), lit(field_name(index))])),
                None => {
                    let next = descent(&node);
                    Transformed::new(node, false, next)
                }
            })
        })?;
        Ok(Transformed::new_transformed(name.restore(replaced.data), replaced.transformed))
    }
}

/// The source and the part of each call in the expressions of one node.
fn calls(plan: &LogicalPlan) -> Result<Vec<(Source, ScalarValue)>> {
    let mut calls = Vec::new();
    plan.apply_expressions(|expression| {
        expression.apply(|node| {
            calls.extend(as_call(node));
            Ok(descent(node))
        })
    })?;
    Ok(calls)
}

fn as_call(expression: &Expr) -> Option<(Source, ScalarValue)> {
    let Expr::ScalarFunction(call) = expression else { return None };
    let [Expr::Column(column), Expr::Literal(constant, _), rest @ ..] = call.args.as_slice() else { return None };
    let constant = constant.try_as_str()??;
    let group = match (call.name(), rest) {
        ("spark_get_json_object", []) => {
            return Some((Source { column: column.clone(), pattern: None }, constant.into()));
        }
        ("spark_regexp_extract", []) => 1,
        ("spark_regexp_extract", [Expr::Literal(ScalarValue::Int32(Some(group)), _)]) => *group,
        _ => return None,
    };
    let source = Source { column: column.clone(), pattern: Some(constant.to_owned()) };
    always_extracts(constant, group).then(|| (source, group.into()))
}

/// A lambda function would repeat the whole struct for each item of its array.
fn descent(expression: &Expr) -> TreeNodeRecursion {
    if matches!(expression, Expr::Lambda(_)) { TreeNodeRecursion::Jump } else { TreeNodeRecursion::Continue }
}
