//! Follows a column of a plan down to its scan, because plans do not carry what a table's log says about it. Pure.

use datafusion::common::Column;
use datafusion::logical_expr::{Expr, LogicalPlan};

/// The scan whose values the column at `index` has unchanged, and its name there. Of a union, the first side counts.
pub fn column_origin(mut plan: &LogicalPlan, mut index: usize) -> Option<(&LogicalPlan, &str)> {
    loop {
        let (relation, field) = plan.schema().iter().nth(index)?;
        let column = match plan {
            LogicalPlan::TableScan(_) => return Some((plan, field.name().as_str())),
            LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => {
                plan = plan.inputs().first().copied()?;
                continue;
            }
            LogicalPlan::Projection(projection) => plain_column(projection.expr.get(index)?)?.clone(),
            LogicalPlan::Unnest(_) => return None,
            _ => Column::new(relation.cloned(), field.name()),
        };
        let mut inputs = plan.inputs().into_iter();
        (plan, index) = inputs.find_map(|input| Some((input, input.schema().maybe_index_of_column(&column)?)))?;
    }
}

fn plain_column(value: &Expr) -> Option<&Column> {
    match value {
        Expr::Alias(alias) => plain_column(&alias.expr),
        Expr::Column(column) => Some(column),
        _ => None,
    }
}
