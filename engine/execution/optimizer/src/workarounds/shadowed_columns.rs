//! Of two projections with the same expressions, both are computed. Pure.
//!
//! DataFusion drops one of them. That changes rows only where a projection gives a value the name of a column that it reads, so
//! such a value first gets a name of its own:
//!
//! ```text
//! Projection: x + 1 AS x          Projection: x + 1 AS x
//!   Projection: x + 1 AS x   ─►     Projection: __shadowing_1 AS x
//!                                     Projection: x + 1 AS __shadowing_1
//! ```

use std::collections::HashSet;
use std::sync::Arc;

use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, ident};
use datafusion::optimizer::optimize_projections::OptimizeProjections;
use datafusion::optimizer::{ApplyOrder, Optimizer, OptimizerConfig, OptimizerRule};

/// Puts our rule before the one that merges projections.
pub fn guard(optimizer: &mut Optimizer) {
    let merging = OptimizeProjections::new();
    if let Some(place) = optimizer.rules.iter().position(|rule| rule.name() == merging.name()) {
        optimizer.rules.insert(place, Arc::new(ShadowedColumns));
    }
}

#[derive(Debug)]
struct ShadowedColumns;

impl OptimizerRule for ShadowedColumns {
    fn name(&self) -> &str {
        "shadowed_columns"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::BottomUp)
    }

    fn rewrite(&self, mut plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        if let LogicalPlan::Projection(upper) = &mut plan
            && let LogicalPlan::Projection(lower) = upper.input.as_ref()
            && let Some(renamed) = rename_shadowing(lower, config)?
        {
            upper.input = Arc::new(renamed);
            return Ok(Transformed::yes(plan));
        }
        Ok(Transformed::no(plan))
    }
}

/// The same columns from two projections. `None` if no value has the name of a column that is read.
fn rename_shadowing(projection: &Projection, config: &dyn OptimizerConfig) -> Result<Option<LogicalPlan>> {
    let computed = || projection.expr.iter().filter(|item| !is_passed_on(item));
    let read: HashSet<&str> = computed().flat_map(Expr::column_refs).map(|column| column.name.as_str()).collect();
    let shadows =
        |item: &Expr| matches!(item, Expr::Alias(alias) if read.contains(alias.name.as_str())) && !is_passed_on(item);
    if !projection.expr.iter().any(shadows) {
        return Ok(None);
    }
    let (mut values, mut names) = (Vec::new(), Vec::new());
    for (item, (qualifier, field)) in projection.expr.iter().zip(projection.schema.iter()) {
        match item {
            Expr::Alias(alias) if shadows(item) => {
                let name = config.alias_generator().next("__shadowing");
                values.push(Expr::clone(&alias.expr).alias(&name));
                names.push(ident(name).alias_qualified_with_metadata(
                    qualifier.cloned(),
                    field.name(),
                    alias.metadata.clone(),
                ));
            }
            _ => {
                values.push(item.clone());
                names.push(Expr::from((qualifier, field)));
            }
        }
    }
    let values = LogicalPlan::Projection(Projection::try_new(values, Arc::clone(&projection.input))?);
    let names = Projection::try_new_with_schema(names, Arc::new(values), Arc::clone(&projection.schema))?;
    Ok(Some(LogicalPlan::Projection(names)))
}

/// Whether it is a column under its own name.
fn is_passed_on(item: &Expr) -> bool {
    match item {
        Expr::Alias(alias) => alias.expr.try_as_col().is_some_and(|column| column.name == alias.name),
        other => other.try_as_col().is_some(),
    }
}
