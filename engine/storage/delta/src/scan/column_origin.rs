//! Follows a column of a plan down to its scan, because plans do not carry what a table's log says about it. Pure.

use datafusion::common::Column;
use datafusion::logical_expr::{Expr, LogicalPlan};

/// What gives a column its values.
#[derive(Debug)]
pub enum ColumnSource<'a> {
    /// A scan, and the column's name there.
    Scan(&'a LogicalPlan, &'a str),
    /// An expression of a projection.
    Computed(&'a Expr),
}

/// The scan whose values the column at `index` has unchanged, and its name there.
pub fn column_origin(plan: &LogicalPlan, index: usize) -> Option<(&LogicalPlan, &str)> {
    match column_source(plan, index)? {
        ColumnSource::Scan(scan, name) => Some((scan, name)),
        ColumnSource::Computed(_) => None,
    }
}

/// Of a union, the first side counts. `None` for what an aggregate or another operator computes.
pub fn column_source(mut plan: &LogicalPlan, mut index: usize) -> Option<ColumnSource<'_>> {
    loop {
        let (relation, field) = plan.schema().iter().nth(index)?;
        let column = match plan {
            LogicalPlan::TableScan(_) => return Some(ColumnSource::Scan(plan, field.name())),
            LogicalPlan::SubqueryAlias(_) | LogicalPlan::Union(_) => {
                plan = plan.inputs().first().copied()?;
                continue;
            }
            LogicalPlan::Projection(projection) => match without_aliases(projection.expr.get(index)?) {
                Expr::Column(column) => column.clone(),
                other => return Some(ColumnSource::Computed(other)),
            },
            LogicalPlan::Unnest(_) => return None,
            _ => Column::new(relation.cloned(), field.name()),
        };
        let mut inputs = plan.inputs().into_iter();
        (plan, index) = inputs.find_map(|input| Some((input, input.schema().maybe_index_of_column(&column)?)))?;
    }
}

fn without_aliases(value: &Expr) -> &Expr {
    if let Expr::Alias(alias) = value { without_aliases(&alias.expr) } else { value }
}
