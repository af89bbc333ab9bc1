//! The rows that a table gets by decisions: inserted ones, and the new values of updated ones. Edge.

use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::prelude::JoinType;
use lake_engine_base::Result;
use lake_engine_delta::{Check, FILE, LiveFile, ROW_NUMBER, Snapshot, Written, numbered_rows_to_copy};
use lake_engine_session::planning::physical_plan;
use lake_job::NullKeys;

use super::queries::{KeyEquality, NEW, became, joined_with};
use super::tally::Tally;
use crate::write::staged::Staged;
use crate::write::{Rows, Writer};

/// Writes them. Those that stay of the table's files are another query, because a union would put the join below it into a stage
/// of its own, and every row that stays into a shuffle. `compared` is the table, with the files that decisions know by number.
pub(super) async fn write_new(
    writer: &Writer<'_>,
    decided: &Staged,
    compared: Option<(&Snapshot, &[LiveFile])>,
    tally: &Tally,
    constraints: Vec<Check>,
) -> Result<Written> {
    let mut spec = writer.spec.clone();
    let mut columns: Vec<Expr> = spec.schema().fields().iter().map(|field| ident(field.name())).collect();
    let mut rows = decided.read(writer.session)?.filter(became(NEW))?;
    if let Some((table, files)) = compared.filter(|_| !tally.files.is_empty())
        && let Some([id, version]) = table.row_id_columns()
    {
        let touched = files.iter().enumerate().filter(|(number, _)| tally.files.contains_key(number));
        let older = writer.session.read_table(numbered_rows_to_copy(table, touched)?)?;
        let (place, equality) = ([FILE, ROW_NUMBER].map(str::to_owned), KeyEquality::new(NullKeys::Fail, None));
        rows = joined_with(rows, older, JoinType::Left, &place, &equality, vec![ident(id).alias(id)])?;
        // An updated row keeps its id, and gets the version of this commit.
        columns.extend([ident(id), lit(ScalarValue::Int64(None)).alias(version)]);
        spec = spec.keeping_row_ids(table);
    }
    let rows = rows.select(columns)?;
    let plan = physical_plan(writer.session, rows.logical_plan()).await?;
    writer.write_as(&spec, Rows { query: rows.logical_plan(), plan, checks: constraints }).await
}
