//! Queries over decisions and rows of the table. Pure, but for planning.

use std::sync::Arc;

use datafusion::functions::string::rtrim;
use datafusion::logical_expr::{Expr, LogicalPlan, Operator, binary_expr, ident, lit};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{DataFrame, JoinType, SessionContext};
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_keyed::decision::{OUTCOME, Outcome};
use lake_engine_session::planning::{divided_plan, physical_plan};
use lake_job::NullKeys;

use crate::write::staged::Staged;

/// What the key columns of another side of a join are called.
const OTHER: &str = "_lake_key_";
/// Outcomes of rows that the table gets.
pub(super) const NEW: &[Outcome] = &[Outcome::Inserted, Outcome::Updated, Outcome::Tied];
/// Outcomes of rows that the table has, and does not keep as they are.
pub(super) const GONE: &[Outcome] = &[Outcome::Updated, Outcome::Tied, Outcome::Deleted];

/// When two keys are the same.
pub(super) struct KeyEquality {
    nulls: NullKeys,
    /// Statements pad the values of these columns, and jobs do not. So trailing blanks do not count.
    pub(super) char_columns: Vec<String>,
}

impl KeyEquality {
    pub(super) fn new(nulls: NullKeys, table: Option<&Snapshot>) -> Self {
        let columns = table.into_iter().flat_map(|table| &table.columns().list);
        let padded = columns.filter(|column| column.char_type.is_some_and(|kind| kind.is_padded));
        Self { nulls, char_columns: padded.map(|column| column.name.clone()).collect() }
    }

    fn value(&self, key: &String) -> Expr {
        if self.char_columns.contains(key) { rtrim().call(vec![ident(key)]) } else { ident(key) }
    }
}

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
    equality: &KeyEquality,
) -> Result<DataFrame> {
    joined_with(rows, others, how, keys, equality, Vec::new())
}

/// As [`joined`], with further columns of `others`, which `rows` do not have.
pub(super) fn joined_with(
    rows: DataFrame,
    others: DataFrame,
    how: JoinType,
    keys: &[String],
    equality: &KeyEquality,
    further: Vec<Expr>,
) -> Result<DataFrame> {
    // Names that the other side does not have.
    let other = |(number, _): (usize, &String)| format!("{OTHER}{number}");
    let columns = keys.iter().enumerate().map(|(number, key)| equality.value(key).alias(other((number, key))));
    let others = others.select(columns.chain(further).collect::<Vec<_>>())?;
    let equals = match equality.nulls {
        NullKeys::Fail => Operator::Eq,
        NullKeys::Match => Operator::IsNotDistinctFrom,
    };
    let on = keys
        .iter()
        .enumerate()
        .map(|(number, key)| binary_expr(equality.value(key), equals, ident(other((number, key)))));
    Ok(rows.join_on(others, how, on.collect::<Vec<_>>())?)
}
