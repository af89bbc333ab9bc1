//! Keys of sorts and windows that compare a computed value, as `CASE WHEN k % 10 < 8 …` does. Pure.
//!
//! DataFusion fails to derive the range of such a key, takes rows that were just sorted by it for unsorted, and refuses its own
//! plan. So the key becomes a column of the input.

use std::sync::Arc;

use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::logical_expr::execution_props::ExecutionProps;
use datafusion::logical_expr::expr_rewriter::NamePreserver;
use datafusion::logical_expr::physical_planning_context::PhysicalPlanningContext;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, ident};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use datafusion::physical_expr::{EquivalenceProperties, PhysicalSortExpr, create_physical_expr};

#[derive(Debug)]
pub struct ComputedKeys;

impl OptimizerRule for ComputedKeys {
    fn name(&self) -> &str {
        "computed_keys"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let input = match &plan {
            LogicalPlan::Sort(sort) => Arc::clone(&sort.input),
            LogicalPlan::Window(window) => Arc::clone(&window.input),
            LogicalPlan::Aggregate(aggregate) => Arc::clone(&aggregate.input),
            _ => return Ok(Transformed::no(plan)),
        };
        let mut computed: Vec<(Expr, String)> = Vec::new();
        let mut replace = |key: &mut Expr| {
            if let Some((_, name)) = computed.iter().find(|(known, _)| *known == *key) {
                *key = ident(name);
            } else if hides_its_order(key, input.schema()) {
                let name = config.alias_generator().next("__sort_key");
                computed.push((std::mem::replace(key, ident(&name)), name));
            }
        };
        let mut expressions = Vec::new();
        for mut expression in plan.expressions() {
            if matches!(plan, LogicalPlan::Sort(_)) {
                replace(&mut expression);
            }
            expressions.push(replace_keys_of_calls(expression, &mut replace)?);
        }
        if computed.is_empty() {
            return Ok(Transformed::no(plan));
        }
        if !matches!(plan, LogicalPlan::Sort(_)) {
            let (names, before) = (NamePreserver::new(&plan), plan.expressions());
            let named = |(new, old): (Expr, Expr)| if new == old { new } else { names.save(&old).restore(new) };
            expressions = expressions.into_iter().zip(before).map(named).collect();
        }
        let mut columns: Vec<Expr> = input.schema().iter().map(Expr::from).collect();
        columns.extend(computed.into_iter().map(|(key, name)| key.alias(name)));
        let keyed =
            plan.with_new_exprs(expressions, vec![LogicalPlan::Projection(Projection::try_new(columns, input)?)])?;
        let columns = plan.schema().iter().map(Expr::from).collect();
        Ok(Transformed::yes(LogicalPlan::Projection(Projection::try_new(columns, Arc::new(keyed))?)))
    }
}

fn replace_keys_of_calls(expression: Expr, replace: &mut dyn FnMut(&mut Expr)) -> Result<Expr> {
    let replaced = expression.transform_up(|mut part| {
        match &mut part {
            Expr::WindowFunction(call) => {
                call.params.partition_by.iter_mut().for_each(&mut *replace);
                call.params.order_by.iter_mut().for_each(|key| replace(&mut key.expr));
            }
            // With DISTINCT, the key must stay equal to the argument.
            Expr::AggregateFunction(call) if !call.params.distinct => {
                call.params.order_by.iter_mut().for_each(|key| replace(&mut key.expr));
            }
            _ => return Ok(Transformed::no(part)),
        }
        Ok(Transformed::yes(part))
    });
    Ok(replaced?.data)
}

/// Whether DataFusion denies that rows which are sorted by the key are sorted by it.
fn hides_its_order(key: &Expr, schema: &DFSchema) -> bool {
    if matches!(key, Expr::Column(_)) {
        return false;
    }
    let planned = create_physical_expr(key, schema, &ExecutionProps::new(), &PhysicalPlanningContext::default());
    let Ok(key) = planned.map(PhysicalSortExpr::new_default) else { return false };
    let sorted = EquivalenceProperties::new_with_orderings(Arc::clone(schema.inner()), [[key.clone()]]);
    !sorted.ordering_satisfy([key]).unwrap_or(false)
}
