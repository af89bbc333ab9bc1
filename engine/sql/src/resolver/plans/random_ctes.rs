//! Refuses a query that relies on a CTE having the same random values at each use. Pure.
//!
//! Spark computes such a CTE once. Here each use draws its own values, so conditions on two uses would not fit together.

use std::collections::HashSet;

use datafusion::common::Column;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan};
use lake_syntax::PlanId;

use crate::resolver::state::Resolver;

impl Resolver<'_> {
    /// Notes the random columns of one use of the CTE with this query.
    pub(super) fn record_random_columns(&mut self, cte: PlanId, plan: &LogicalPlan) -> Result<()> {
        let mut number = 0;
        plan.apply(|node| {
            let LogicalPlan::Projection(projection) = node else { return Ok(TreeNodeRecursion::Continue) };
            for item in &projection.expr {
                if let Expr::Alias(alias) = item
                    && item.exists(|part| Ok(is_random(part)))?
                {
                    // The innermost CTE counts.
                    self.provenance.random_columns.entry(alias.name.clone()).or_insert((cte, number));
                    number += 1;
                }
            }
            Ok(TreeNodeRecursion::Continue)
        })?;
        Ok(())
    }

    pub(in crate::resolver) fn check_random_columns(&self, plan: &LogicalPlan) -> Result<()> {
        if self.provenance.random_columns.len() < 2 {
            return Ok(());
        }
        let mut compared: HashSet<String> = HashSet::new();
        plan.apply_with_subqueries(|node| {
            if matches!(node, LogicalPlan::Filter(_) | LogicalPlan::Join(_)) {
                for condition in node.expressions() {
                    compared.extend(condition.column_refs().into_iter().map(|column| column.name.clone()));
                }
            }
            Ok(TreeNodeRecursion::Continue)
        })?;
        let mut seen = HashSet::new();
        for (id, origin) in &self.provenance.random_columns {
            let column = Column::new_unqualified(id.as_str());
            let is_compared = self.provenance.lineage(&column).any(|id| compared.contains(id));
            if is_compared && !seen.insert(*origin) {
                let message = "conditions read a random column of this CTE in two of its uses, and each use has other values: \
                               write its rows to a table first";
                return Err(self.unsupported(origin.0, message));
            }
        }
        Ok(())
    }
}

/// Functions in Python and those for the names of files are volatile, too, and not random.
fn is_random(expr: &Expr) -> bool {
    let Expr::ScalarFunction(call) = expr else { return false };
    matches!(call.name().trim_start_matches("spark_"), "rand" | "randn" | "random" | "randstr" | "shuffle" | "uuid")
}
