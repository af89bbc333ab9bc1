//! Calls of `get_json_object` with constant paths over one column share one pass over its texts. Pure.
//!
//! A new projection computes a struct of all paths, and each call becomes a field of it. No text makes such a call fail, so it may
//! also leave a branch of `CASE`. Conditions of filters keep their calls, because scans and joins take them as they are.

use std::sync::Arc;

use datafusion::common::Column;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::functions::core::get_field;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, ident, lit};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};

use super::path::{field_name, get_json_objects};

/// The rule for projections and aggregates. It belongs after those that merge projections and drop unused columns.
#[derive(Debug)]
pub struct SharedJsonPaths;

impl OptimizerRule for SharedJsonPaths {
    fn name(&self) -> &str {
        "shared_json_paths"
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
        let mut columns: Vec<Column> = Vec::new();
        for (column, _) in calls(&plan)? {
            if !columns.contains(&column) {
                columns.push(column);
            }
        }
        let mut plan = Transformed::no(plan);
        for column in &columns {
            plan = plan.transform_data(|plan| share(plan, column, config))?;
        }
        Ok(plan)
    }
}

/// Unites the calls over `column` in a node and in the projections below it that hand the column up.
fn share(plan: LogicalPlan, column: &Column, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
    let mut paths: Vec<String> = Vec::new();
    // The projections below `plan`, and how many of them reach down to the last call.
    let (mut chain, mut depth) = (Vec::<&Projection>::new(), 0);
    let mut node = &plan;
    loop {
        for (_, path) in calls(node)?.into_iter().filter(|(own, _)| own == column) {
            depth = chain.len();
            if !paths.contains(&path) {
                paths.push(path);
            }
        }
        let Some(input) = node.inputs().pop() else { break };
        let LogicalPlan::Projection(projection) = input else { break };
        let source = projection.schema.maybe_index_of_column(column).and_then(|at| projection.expr.get(at));
        if !matches!(source, Some(Expr::Column(own)) if own == column) {
            break;
        }
        chain.push(projection);
        node = input;
    }
    chain.truncate(depth);
    let rows = chain.last().map(|lowest| lowest.input.as_ref()).or_else(|| plan.inputs().pop());
    let Some(rows) = rows.filter(|_| paths.len() > 1) else { return Ok(Transformed::no(plan)) };

    let pass = SharedPass { column, paths, name: config.alias_generator().next("__json_paths") };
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
    column: &'a Column,
    paths: Vec<String>,
    /// That of the column with the struct.
    name: String,
}

impl SharedPass<'_> {
    fn call(&self) -> Expr {
        let paths = self.paths.iter().map(|path| lit(path.as_str()));
        let arguments = std::iter::once(Expr::Column(self.column.clone())).chain(paths).collect();
        get_json_objects().call(arguments).alias(&self.name)
    }

    /// The expression with fields in the place of calls, and with the name that it had.
    fn replace_calls(&self, expression: Expr) -> Result<Transformed<Expr>> {
        let name = NamePreserver::new_for_projection().save(&expression);
        let replaced = expression.transform_down(|node| {
            let path = as_call(&node).filter(|(own, _)| *own == self.column).map(|(_, path)| path);
            Ok(match path.and_then(|path| self.paths.iter().position(|known| known == path)) {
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

/// The column and the path of each call in the expressions of one node.
fn calls(plan: &LogicalPlan) -> Result<Vec<(Column, String)>> {
    let mut calls = Vec::new();
    plan.apply_expressions(|expression| {
        expression.apply(|node| {
            calls.extend(as_call(node).map(|(column, path)| (column.clone(), path.to_owned())));
            Ok(descent(node))
        })
    })?;
    Ok(calls)
}

fn as_call(expression: &Expr) -> Option<(&Column, &str)> {
    let Expr::ScalarFunction(call) = expression else { return None };
    let [Expr::Column(column), Expr::Literal(path, _)] = call.args.as_slice() else { return None };
    if call.name() == "spark_get_json_object" { Some((column, path.try_as_str()??)) } else { None }
}

/// A lambda function would repeat the whole struct for each item of its array.
fn descent(expression: &Expr) -> TreeNodeRecursion {
    if matches!(expression, Expr::Lambda(_)) { TreeNodeRecursion::Jump } else { TreeNodeRecursion::Continue }
}
