//! What the readers of a subplan need of it, and the one query that serves them all. Pure.

use std::collections::BTreeSet;

use datafusion::common::Column;
use datafusion::common::tree_node::TreeNode;
use datafusion::logical_expr::expr_rewriter::unnormalize_cols;
use datafusion::logical_expr::utils::{conjunction, disjunction};
use datafusion::logical_expr::{Expr, Operator, TableScan};

/// Further columns and rows do no harm: a reader applies its conditions and its limit again.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Demand {
    pub(super) columns: BTreeSet<usize>,
    pub(super) filters: Vec<Expr>,
    pub(super) limit: Option<usize>,
    /// The levels of a recursion read it, in the process that plans the query.
    pub(super) is_recursive: bool,
}

impl Demand {
    pub(super) fn from_scan(scan: &TableScan) -> Self {
        let columns = scan.projection.clone().unwrap_or_else(|| (0..scan.source.schema().fields().len()).collect());
        let filters = unnormalize_cols(scan.filters.iter().cloned());
        Self { columns: columns.into_iter().collect(), filters, limit: scan.fetch, is_recursive: false }
    }

    /// Has all that any of them needs. Each column gets a condition of its own, which can move further down than one over several.
    pub(super) fn union(demands: &[Self]) -> Option<Self> {
        let mut filters = demands.first()?.filters.clone();
        filters.retain(is_comparison);
        let compared: BTreeSet<Column> = filters.iter().flat_map(Expr::column_refs).cloned().collect();
        filters.retain(|filter| demands.iter().all(|demand| demand.filters.contains(filter)));
        for column in &compared {
            let is_own = |filter: &&Expr| {
                is_comparison(filter) && !filters.contains(filter) && filter.column_refs().into_iter().eq([column])
            };
            let each = demands.iter().map(|demand| conjunction(demand.filters.iter().filter(is_own).cloned()));
            let any = each.collect::<Option<Vec<Expr>>>().and_then(disjunction);
            filters.extend(any);
        }
        Some(Self {
            columns: demands.iter().flat_map(|demand| &demand.columns).copied().collect(),
            filters,
            limit: demands.iter().try_fold(0, |most, demand| Some(demand.limit?.max(most))),
            is_recursive: demands.iter().any(|demand| demand.is_recursive),
        })
    }
}

/// Whether a condition only compares columns and literals, so that it cannot fail on the rows of another reader.
pub(super) fn is_comparison(filter: &Expr) -> bool {
    let is_allowed = |part: &Expr| match part {
        Expr::BinaryExpr(binary) => {
            use Operator::{And, Eq, Gt, GtEq, Lt, LtEq, NotEq, Or};
            matches!(binary.op, And | Or | Eq | NotEq | Lt | LtEq | Gt | GtEq)
        }
        _ => matches!(
            part,
            Expr::Column(_) | Expr::Literal(..) | Expr::Not(_) | Expr::IsNull(_) | Expr::IsNotNull(_) | Expr::InList(_)
        ),
    };
    filter.exists(|part| Ok(!is_allowed(part))).is_ok_and(|has_other| !has_other)
}

#[cfg(test)]
mod tests {
    use datafusion::logical_expr::{col, lit};

    use super::*;

    #[test]
    fn the_union_keeps_the_conditions_that_hold_for_every_reader() {
        let equal = |name: &str, value: i32| col(name).eq(lit(value));
        let demand =
            |column, filters, limit| Demand { columns: BTreeSet::from([column]), filters, limit, is_recursive: false };
        let one = demand(0, vec![equal("day", 1), equal("n", 1), equal("own", 1)], Some(5));
        let both = Demand::union(&[one.clone(), demand(2, vec![equal("n", 2), equal("day", 1)], None)]).unwrap();
        assert_eq!(both.filters, [equal("day", 1), equal("n", 1).or(equal("n", 2))]);
        assert_eq!((both.columns, both.limit), (BTreeSet::from([0, 2]), None));
        assert_eq!(Demand::union(std::slice::from_ref(&one)), Some(one));
    }
}
