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
        if matches!(&plan, LogicalPlan::Aggregate(aggregate) if aggregate.aggr_expr.iter().any(has_several_arguments)) {
            return Ok(Transformed::no(plan));
        }
        let before = Arc::clone(plan.schema());
        let changed = self.0.rewrite(plan, config)?;
        let (true, LogicalPlan::Projection(projection)) = (changed.transformed, &changed.data) else {
            return Ok(changed);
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

/// DataFusion takes `corr(DISTINCT x, x)` for a call with one argument, and then fails.
fn has_several_arguments(call: &Expr) -> bool {
    matches!(call, Expr::AggregateFunction(call) if call.params.args.len() > 1)
}
