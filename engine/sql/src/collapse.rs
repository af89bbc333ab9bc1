//! Merges long runs of projections and filters, as programs make them in loops. Pure.
//!
//! DataFusion merges them too, but computes all schemas anew for each pair, after every rule of the analyzer has done the same.

use std::collections::HashMap;
use std::mem::take;
use std::sync::Arc;

use datafusion::common::DFSchemaRef;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Filter, LogicalPlan, Projection};

use crate::spark::is_sliding;

/// Shorter runs stay as they are.
const MIN_RUN: usize = 8;
/// Nodes that an expression may gain from the values of its columns.
pub const MAX_INLINED_NODES: usize = 32;

/// The same columns and rows, with fewer projections.
pub(crate) fn collapse(mut plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut run = Vec::new();
    while let Some(input) = take_step_input(&mut plan) {
        run.push(std::mem::replace(&mut plan, input));
    }
    let plan = plan.map_children(|input| collapse(input).map(Transformed::yes))?.data;
    let (is_long, mut merged) = (run.len() >= MIN_RUN, MergedSteps { plan, values: HashMap::new(), schema: None });
    for step in run.into_iter().rev() {
        if is_long {
            merged.push(step)?;
        } else {
            merged.plan = step.map_children(|_| Ok(Transformed::yes(take(&mut merged.plan))))?.data;
        }
    }
    merged.flush()?;
    Ok(merged.plan)
}

/// The nodes of an expression, and how many more it has when each column is replaced by a value of `size` nodes.
pub fn count_nodes(expr: &Expr, size: &dyn Fn(&str) -> Option<usize>) -> (usize, usize) {
    let (mut own, mut gained) = (0, 0_usize);
    let _ = expr.apply(|node| {
        own += usize::from(!matches!(node, Expr::Alias(_)));
        let value = node.try_as_col().and_then(|column| size(&column.name));
        gained = gained.saturating_add(value.map_or(0, |nodes| nodes - 1));
        Ok(TreeNodeRecursion::Continue)
    });
    (own, gained)
}

/// A plan, and a projection over it that is not built yet.
struct MergedSteps {
    plan: LogicalPlan,
    /// Computed columns over those of the plan, with their number of nodes.
    values: HashMap<String, (Expr, usize)>,
    schema: Option<DFSchemaRef>,
}

impl MergedSteps {
    fn push(&mut self, step: LogicalPlan) -> Result<()> {
        match step {
            LogicalPlan::Filter(filter) => {
                if !self.can_inline(&filter.predicate) {
                    self.flush()?;
                }
                let predicate = self.inline(filter.predicate)?;
                self.plan = LogicalPlan::Filter(Filter::new(predicate, Arc::new(take(&mut self.plan))));
            }
            LogicalPlan::Projection(projection) => {
                if !projection.expr.iter().all(|item| matches!(item, Expr::Column(_)) || self.can_inline(item)) {
                    self.flush()?;
                }
                let mut values = Vec::new();
                for item in projection.expr {
                    let Expr::Alias(alias) = item else { continue };
                    let value = self.inline(*alias.expr)?;
                    // A nondeterministic value must not be computed twice.
                    let nodes = if value.is_volatile() { usize::MAX } else { count_nodes(&value, &|_| None).0 };
                    values.push((alias.name, (value, nodes)));
                }
                self.values.extend(values);
                self.schema = Some(projection.schema);
            }
            _ => {}
        }
        Ok(())
    }

    fn can_inline(&self, expr: &Expr) -> bool {
        count_nodes(expr, &|name| self.values.get(name).map(|(_, nodes)| *nodes)).1 <= MAX_INLINED_NODES
    }

    fn inline(&self, expr: Expr) -> Result<Expr> {
        let inlined = expr.transform_up(|node| {
            let value = node.try_as_col().and_then(|column| self.values.get(&column.name));
            Ok(value.map_or(Transformed::no(node), |(value, _)| Transformed::yes(value.clone())))
        });
        Ok(inlined?.data)
    }

    fn flush(&mut self) -> Result<()> {
        let Some(schema) = self.schema.take() else { return Ok(()) };
        let mut values = take(&mut self.values);
        let items = schema.iter().map(|(table, field)| match values.remove(field.name()) {
            Some((value, _)) => value.alias_qualified(table.cloned(), field.name()),
            None => Expr::from((table, field)),
        });
        let projection =
            Projection::try_new_with_schema(items.collect(), Arc::new(take(&mut self.plan)), schema.clone())?;
        self.plan = LogicalPlan::Projection(projection);
        Ok(())
    }
}

/// Takes the input from a node that can be merged. Subqueries read columns where they could not be replaced, and windows
/// that overlap make rows.
fn take_step_input(node: &mut LogicalPlan) -> Option<LogicalPlan> {
    let must_stay = |part: &Expr| {
        Ok(is_sliding(part)
            || matches!(part, Expr::Exists(_) | Expr::InSubquery(_) | Expr::ScalarSubquery(_) | Expr::SetComparison(_)))
    };
    let is_local = |value: &Expr| matches!(value.exists(must_stay), Ok(false));
    let is_plain = |item: &Expr| match item {
        Expr::Alias(alias) => alias.metadata.is_none() && is_local(&alias.expr),
        other => matches!(other, Expr::Column(_)),
    };
    let input = match node {
        LogicalPlan::Filter(filter) if is_local(&filter.predicate) => &mut filter.input,
        LogicalPlan::Projection(projection) if projection.expr.iter().all(is_plain) => &mut projection.input,
        _ => return None,
    };
    Some(Arc::unwrap_or_clone(take(input)))
}
