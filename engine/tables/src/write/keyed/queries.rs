//! Queries over decisions and rows of the table. Pure, but for planning.

use std::sync::Arc;

use datafusion::logical_expr::{Expr, LogicalPlan, Operator, binary_expr, ident, lit};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{DataFrame, JoinType, SessionContext};
use lake_engine_base::Result;
use lake_engine_delta::keyed::decision::{OUTCOME, Outcome};
use lake_engine_session::planning::{divided_plan, physical_plan};
use lake_job::NullKeys;

use crate::write::staged::Staged;

/// What the key columns of another side of a join are called.
const OTHER: &str = "_lake_key_";
/// Outcomes of rows that the table gets.
pub(super) const NEW: &[Outcome] = &[Outcome::Inserted, Outcome::Updated, Outcome::Tied];
/// Outcomes of rows that the table has, and does not keep as they are.
pub(super) const GONE: &[Outcome] = &[Outcome::Updated, Outcome::Tied, Outcome::Deleted];

/// Plans a query that joins rows of the table, from files of so many `bytes`, with staged ones. Where the table has fewer, a
/// plan that gives all tasks its rows would run as one task, with all staged rows.
pub(super) async fn planned(
    session: &SessionContext,
    query: &LogicalPlan,
    bytes: u64,
    staged: &Staged,
) -> Result<Arc<dyn ExecutionPlan>> {
    if bytes < staged.bytes() { divided_plan(session, query).await } else { physical_plan(session, query).await }
}

/// Rows of an answer with one of these outcomes.
pub(super) fn became(outcomes: &[Outcome]) -> Expr {
    ident(OUTCOME).in_list(outcomes.iter().map(|outcome| lit(outcome.code())).collect(), false)
}

/// `rows` joined with the rows of `others` that have the same keys.
pub(super) fn joined(
    rows: DataFrame,
    others: DataFrame,
    how: JoinType,
    keys: &[String],
    nulls: NullKeys,
) -> Result<DataFrame> {
    joined_with(rows, others, how, keys, nulls, Vec::new())
}

/// As [`joined`], with further columns of `others`, which `rows` do not have.
pub(super) fn joined_with(
    rows: DataFrame,
    others: DataFrame,
    how: JoinType,
    keys: &[String],
    nulls: NullKeys,
    further: Vec<Expr>,
) -> Result<DataFrame> {
    // Names that the other side does not have.
    let other = |(number, _): (usize, &String)| format!("{OTHER}{number}");
    let columns = keys.iter().enumerate().map(|(number, key)| ident(key.clone()).alias(other((number, key))));
    let others = others.select(columns.chain(further).collect::<Vec<_>>())?;
    let equals = match nulls {
        NullKeys::Fail => Operator::Eq,
        NullKeys::Match => Operator::IsNotDistinctFrom,
    };
    let on = keys
        .iter()
        .enumerate()
        .map(|(number, key)| binary_expr(ident(key.clone()), equals, ident(other((number, key)))));
    Ok(rows.join_on(others, how, on.collect::<Vec<_>>())?)
}
