//! Merges long or wide runs of projections and filters, as programs make them in loops. Pure.
//!
//! DataFusion merges them too, but computes all schemas anew for each pair, after every rule of the analyzer has done the same.

use std::collections::HashMap;
use std::mem::take;
use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::tree_node::{Transformed, TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema, DFSchemaRef};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Filter, LogicalPlan, Projection};

use crate::spark::is_sliding;

/// Shorter runs stay as they are, unless they are wide.
const MIN_RUN: usize = 8;
/// The columns of a wide projection. DataFusion searches all columns of an input for each name, in every rule.
pub(crate) const MIN_WIDTH: usize = 200;
const MIN_UNION_INPUTS: usize = 100;
/// Nodes that an expression may gain from the values of its columns.
pub const MAX_INLINED_NODES: usize = 32;
/// The same for a condition. Each filter of a run has its own copy, and the analyzer takes cubic time in its depth.
const MAX_CONDITION_NODES: usize = 12;

/// The same columns and rows, with fewer projections.
pub(crate) fn collapse(mut plan: LogicalPlan) -> Result<LogicalPlan> {
    let mut run = Vec::new();
    while let Some(input) = take_step_input(&mut plan) {
        run.push(std::mem::replace(&mut plan, input));
    }
    let plan = plan.map_children(|input| collapse(input).map(Transformed::yes))?.data;
    let (is_long, mut merged) = (run.len() >= MIN_RUN, MergedSteps { plan, values: HashMap::new(), schema: None });
    let is_wide = run.iter().any(|step| matches!(step, LogicalPlan::Projection(step) if step.expr.len() >= MIN_WIDTH));
    for step in run.into_iter().rev() {
        if is_long || is_wide {
            if !is_long && merged.repeats_values(&step) {
                merged.flush()?;
            }
            merged.push(step)?;
        } else {
            merged.plan = step.map_children(|_| Ok(Transformed::yes(take(&mut merged.plan))))?.data;
        }
    }
    merged.flush()?;
    Ok(merged.plan)
}

/// Gives the inputs of a long union its names. The analyzer does that late, and until then each rule merges their schemas in
/// quadratic time.
pub(crate) fn align_union_names(plan: LogicalPlan) -> Result<LogicalPlan> {
    let aligned = plan.transform_up(|node| {
        if node.inputs().len() < MIN_UNION_INPUTS {
            return Ok(Transformed::no(node));
        }
        let columns = node.schema().columns();
        node.map_children(|input| {
            let LogicalPlan::Projection(side) = input else { return Ok(Transformed::no(input)) };
            let items = side.expr.into_iter().zip(&columns).map(|(item, column)| item.unalias().alias(&column.name));
            Ok(Transformed::yes(LogicalPlan::Projection(Projection::try_new(items.collect(), side.input)?)))
        })
    });
    Ok(aligned?.data)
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

/// Whether a projection is wide, and can itself compute a value over its columns.
pub(crate) fn can_extend(projection: &Projection, value: &Expr) -> bool {
    let is_passed_on = |column: &Column| projection.expr.iter().any(|item| item.try_as_col() == Some(column));
    projection.expr.len() >= MIN_WIDTH && is_local(value) && value.column_refs().into_iter().all(is_passed_on)
}

/// Appends the computed columns of another projection, for which [`can_extend`] holds.
pub(crate) fn extend_projection(projection: &mut Projection, added: &LogicalPlan) -> Result<()> {
    let mut fields = projection.schema.fields().to_vec();
    let mut tables: Vec<_> = projection.schema.iter().map(|(table, _)| table.cloned()).collect();
    for (item, field) in added.expressions().into_iter().zip(added.schema().fields()) {
        if matches!(item, Expr::Alias(_)) {
            projection.expr.push(item);
            fields.push(Arc::clone(field));
            tables.push(None);
        }
    }
    // The other constructors sort all names to find duplicates.
    let schema = DFSchema::try_from(Schema::new_with_metadata(fields, projection.schema.as_arrow().metadata.clone()))?;
    projection.schema = Arc::new(schema.with_field_specific_qualified_schema(tables)?);
    Ok(())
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
                if self.gained_nodes(&filter.predicate) > MAX_CONDITION_NODES {
                    self.flush()?;
                }
                let predicate = self.inline(filter.predicate)?;
                self.plan = LogicalPlan::Filter(Filter::new(predicate, Arc::new(take(&mut self.plan))));
            }
            LogicalPlan::Projection(projection) => {
                if !projection
                    .expr
                    .iter()
                    .all(|item| matches!(item, Expr::Column(_)) || self.gained_nodes(item) <= MAX_INLINED_NODES)
                {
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

    /// Whether a step reads a computed column twice.
    fn repeats_values(&self, step: &LogicalPlan) -> bool {
        let LogicalPlan::Projection(projection) = step else { return false };
        let mut counts = datafusion::common::HashMap::new();
        projection.expr.iter().for_each(|item| item.add_column_ref_counts(&mut counts));
        let is_computed = |id: &String| self.values.get(id).is_some_and(|(_, nodes)| *nodes > 1);
        counts.into_iter().any(|(column, count)| count > 1 && is_computed(&column.name))
    }

    fn gained_nodes(&self, expr: &Expr) -> usize {
        count_nodes(expr, &|name| self.values.get(name).map(|(_, nodes)| *nodes)).1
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

/// Subqueries read columns where they could not be replaced, and windows that overlap make rows.
fn is_local(value: &Expr) -> bool {
    let must_stay = |part: &Expr| {
        Ok(is_sliding(part)
            || matches!(part, Expr::Exists(_) | Expr::InSubquery(_) | Expr::ScalarSubquery(_) | Expr::SetComparison(_)))
    };
    matches!(value.exists(must_stay), Ok(false))
}

/// Takes the input from a node that can be merged.
fn take_step_input(node: &mut LogicalPlan) -> Option<LogicalPlan> {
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
