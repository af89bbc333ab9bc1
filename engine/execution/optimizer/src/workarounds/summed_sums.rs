//! A sum of decimals keeps its type beside an aggregate with `DISTINCT`. Pure.
//!
//! DataFusion groups such rows twice, and so sums the sums. That type has ten more digits, although the plan above was coerced
//! for the first one. A comparison with the sum would fail.

use std::sync::Arc;

use datafusion::common::tree_node::Transformed;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, Projection, cast};
use datafusion::optimizer::single_distinct_to_groupby::SingleDistinctToGroupBy;
use datafusion::optimizer::{ApplyOrder, Optimizer, OptimizerConfig, OptimizerRule};

/// Puts our rule in the place of DataFusion's.
pub fn guard(optimizer: &mut Optimizer) {
    let twice = SingleDistinctToGroupBy::new();
    if let Some(rule) = optimizer.rules.iter_mut().find(|rule| rule.name() == twice.name()) {
        *rule = Arc::new(SameTypes(twice));
    }
}

#[derive(Debug, Default)]
pub(super) struct SameTypes(SingleDistinctToGroupBy);

impl OptimizerRule for SameTypes {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        self.0.apply_order()
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::Aggregate(aggregate) = &plan else { return Ok(Transformed::no(plan)) };
        let Some(calls) = bare_calls(&aggregate.aggr_expr) else { return Ok(Transformed::no(plan)) };
        // The rule takes the names of its result from the schema.
        let (before, mut bare) = (Arc::clone(plan.schema()), aggregate.clone());
        bare.aggr_expr = calls;
        let changed = self.0.rewrite(LogicalPlan::Aggregate(bare), config)?;
        let (true, LogicalPlan::Projection(projection)) = (changed.transformed, &changed.data) else {
            return Ok(Transformed::no(plan));
        };
        let mut columns: Vec<Expr> = projection.expr.clone();
        for ((column, found), (table, field)) in columns.iter_mut().zip(projection.schema.fields()).zip(before.iter()) {
            if found.data_type() != field.data_type() {
                let narrowed = cast(column.clone().unalias(), field.data_type().clone());
                *column = narrowed.alias_qualified(table.cloned(), field.name());
            }
        }
        let projection = Projection::try_new(columns, Arc::clone(&projection.input))?;
        Ok(Transformed::yes(LogicalPlan::Projection(projection)))
    }
}

/// The calls without their aliases, through which DataFusion does not look. `None` where it has nothing to do, or would fail: it
/// takes `corr(DISTINCT x, x)` for a call with one argument, and would give two calls of one function the same name.
fn bare_calls(calls: &[Expr]) -> Option<Vec<Expr>> {
    let (mut bare, mut distinct) = (Vec::new(), Vec::new());
    for mut call in calls {
        while let Expr::Alias(alias) = call {
            call = &alias.expr;
        }
        let Expr::AggregateFunction(function) = call else { return None };
        if function.params.args.len() > 1 || (function.params.distinct && distinct.contains(&function.func.name())) {
            return None;
        }
        distinct.extend(function.params.distinct.then(|| function.func.name()));
        bare.push(call);
    }
    (!distinct.is_empty()).then(|| bare.into_iter().cloned().collect())
}
