//! `NOT IN (SELECT …)` as a join that knows nothing of NULL. DataFusion's own join for it looks out for a NULL among
//! all rows, so that it cannot be cut into tasks, and keeps the side with the rows in memory. Here the NULLs are
//! counted beside it. Pure.

use std::sync::Arc;

use datafusion::common::JoinType;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{Expr, Join, LogicalPlan, LogicalPlanBuilder, Projection, TableType, ident, lit};
use datafusion::optimizer::{ApplyOrder, OptimizerConfig, OptimizerRule};
use lake_engine_base::switches::Switches;

/// Looks at the rows of the subquery twice: once for matches, and once to count them and those that are not NULL.
#[derive(Debug)]
pub struct PlainNotIn;

impl OptimizerRule for PlainNotIn {
    fn name(&self) -> &str {
        "plain_not_in"
    }

    fn apply_order(&self) -> Option<ApplyOrder> {
        Some(ApplyOrder::TopDown)
    }

    fn rewrite(&self, plan: LogicalPlan, config: &dyn OptimizerConfig) -> Result<Transformed<LogicalPlan>> {
        let LogicalPlan::Join(join) = &plan else { return Ok(Transformed::no(plan)) };
        let is_not_in = join.null_aware && join.join_type == JoinType::LeftAnti && join.filter.is_none();
        let ([(value, key)], true) = (join.on.as_slice(), is_not_in) else { return Ok(Transformed::no(plan)) };
        let is_settled = !value.is_volatile() && !key.is_volatile() && gives_the_same_rows_again(&join.right);
        if !is_settled || !Switches::of(&config.options()).plain_not_in {
            return Ok(Transformed::no(plan));
        }
        let counts = config.alias_generator().next("__not_in");
        Ok(Transformed::yes(counted(join, value, key, &counts)?))
    }
}

/// Whether the subquery may be run twice: nothing of it is left to chance, or to the order in which rows come.
fn gives_the_same_rows_again(subquery: &LogicalPlan) -> bool {
    let is_plain = |node: &LogicalPlan| match node {
        LogicalPlan::Projection(_) | LogicalPlan::Filter(_) | LogicalPlan::SubqueryAlias(_) => true,
        // A query, view or function behind a scan may take a sample of its rows.
        LogicalPlan::TableScan(scan) => scan.fetch.is_none() && scan.source.table_type() == TableType::Base,
        _ => false,
    };
    let is_open = |part: &Expr| part.is_volatile_node() || matches!(part, Expr::ScalarSubquery(_));
    let is_settled = |expression: &Expr| matches!(expression.exists(|part| Ok(is_open(part))), Ok(false));
    let is_other = |node: &LogicalPlan| !is_plain(node) || !node.expressions().iter().all(is_settled);
    matches!(subquery.exists(|node| Ok(is_other(node))), Ok(false))
}

/// The join with what NULL means: one among the keys keeps all rows out, and a value that is NULL stays only where
/// there are no keys.
fn counted(join: &Join, value: &Expr, key: &Expr, alias: &str) -> Result<LogicalPlan> {
    // Columns without a table may have any other name.
    let (rows, keys) = (format!("{alias}_rows"), format!("{alias}_keys"));
    let counts = [count(lit(1_i64)).alias(&rows), count(key.clone()).alias(&keys)];
    let counts = LogicalPlanBuilder::from(join.right.as_ref().clone()).aggregate(Vec::<Expr>::new(), counts)?;
    let counts = counts.filter(ident(&rows).eq(ident(&keys)))?.build()?;
    let (left, right, on) = (Arc::clone(&join.left), Arc::clone(&join.right), join.on.clone());
    let (constraint, nulls) = (join.join_constraint, join.null_equality);
    let unmatched = Join::try_new(left, right, on, None, JoinType::LeftAnti, constraint, nulls, false)?;
    let stays = value.clone().is_not_null().or(ident(&rows).eq(lit(0_i64)));
    // The one row of counts is on the side that all tasks share.
    let joined = LogicalPlanBuilder::from(counts).join_on(LogicalPlan::Join(unmatched), JoinType::Inner, [stays])?;
    let columns = join.schema.iter().map(Expr::from).collect();
    let joined = Arc::new(joined.build()?);
    Ok(LogicalPlan::Projection(Projection::try_new_with_schema(columns, joined, Arc::clone(&join.schema))?))
}
