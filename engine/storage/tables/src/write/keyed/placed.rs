//! Rows of a table that a statement has found by their places, with what becomes of each. Edge.
//!
//! What was found is staged first: it is read several times, and says which files are written again.

use std::collections::BTreeMap;
use std::time::Instant;

use datafusion::functions_aggregate::expr_fn::count;
use datafusion::logical_expr::{LogicalPlan, ident, lit};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{Change, Check, FILE, LiveFile, ROW_NUMBER, Reads, Removes, Snapshot, Written, table_schema};
use lake_engine_session::planning::physical_plan;
use lake_proto::ErrorClass;

use super::new_rows::write_new;
use super::tally::{Tally, tally};
use super::touched::{Reworked, Touched};
use crate::write::staged::Staged;
use crate::write::{Rows, Uncommitted, Writer};

/// How often a row was found.
const TIMES: &str = "_lake_times";
/// A column that decisions may have: whether no row of a source matches the row of the table.
pub const UNMATCHED: &str = "_lake_unmatched";
/// The metric of such rows that were updated.
pub const UNMATCHED_UPDATED: &str = "numTargetRowsNotMatchedBySourceUpdated";
/// The metric of such rows that were deleted.
pub const UNMATCHED_DELETED: &str = "numTargetRowsNotMatchedBySourceDeleted";

/// What a statement does to the rows of a table.
pub struct Placed<'a> {
    pub table: &'a Snapshot,
    /// All live files. Rows are known by the positions of their files here.
    pub files: &'a [LiveFile],
    /// Gives the table's columns and, after them, the four of a decision: outcome, file, rows and number of the row.
    pub decisions: &'a LogicalPlan,
    /// What new rows must fulfil.
    pub checks: Vec<Check>,
    /// `operation` in the table's history.
    pub operation: &'static str,
}

impl Placed<'_> {
    /// Writes the new rows, and those again that stay of files which go.
    ///
    /// # Errors
    /// `data-quality` (code `matched-twice`) when a row was found more than once; those of its queries.
    pub async fn write(self, writer: &Writer<'_>) -> Result<Uncommitted> {
        let Self { table, files, decisions, checks, operation } = self;
        let started = Instant::now();
        let elapsed_ms = || u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
        let plan = physical_plan(writer.session, decisions).await?;
        let columns = table_schema(&plan.schema())?;
        let rows = Rows { query: decisions, plan, checks: Vec::new() };
        let (decided, _) = Staged::write(writer, columns, rows).await?;
        check_once(&decided, writer).await?;
        let mut metrics = BTreeMap::new();
        if decisions.schema().has_column_with_unqualified_name(UNMATCHED) {
            let unmatched = tally(decided.read(writer.session)?.filter(ident(UNMATCHED))?)?;
            let changes = Tally::of(&Box::pin(writer.rows(&unmatched)).await?)?.changes;
            metrics.extend([(UNMATCHED_UPDATED, changes.updated), (UNMATCHED_DELETED, changes.deleted)]);
        }
        let tally = Tally::of(&writer.rows(&tally(decided.read(writer.session)?)?).await?)?;
        let scan_ms = elapsed_ms();
        let written = match tally.changes.inserted + tally.changes.updated {
            0 => Written::default(),
            _ => Box::pin(write_new(writer, &decided, Some((table, files)), &tally, checks)).await?,
        };
        let reworked = if tally.files.is_empty() {
            Reworked::default()
        } else {
            let touched =
                Touched::new(table, writer, &decided, files, &tally.files, Vec::new(), lake_job::NullKeys::Fail);
            Box::pin(touched.rework()).await?
        };
        let Reworked { copied, removed, returns, feed } = reworked;
        // What was found depends on every row that was there.
        let change = Change::merge(Removes::Files(removed), Reads::Everything, &[]);
        let change = Change { returns, feed, operation, parameters: Vec::new(), ..change };
        let all_ms = elapsed_ms();
        metrics.extend([("scanTimeMs", scan_ms), ("rewriteTimeMs", all_ms - scan_ms), ("executionTimeMs", all_ms)]);
        let uncommitted = Uncommitted::new(written, change);
        Ok(Uncommitted { copied: copied.adds, changes: Some(tally.changes), metrics, ..uncommitted })
    }
}

/// Refuses decisions of which several are about one row: which of them holds would be left to chance.
async fn check_once(decided: &Staged, writer: &Writer<'_>) -> Result<()> {
    let found = decided.read(writer.session)?.filter(ident(FILE).is_not_null())?;
    let times = found.aggregate(vec![ident(FILE), ident(ROW_NUMBER)], vec![count(ident(FILE)).alias(TIMES)])?;
    let several = times.filter(ident(TIMES).gt(lit(1_i64)))?.limit(0, Some(1))?;
    if writer.rows(&several).await?.iter().all(|batch| batch.num_rows() == 0) {
        return Ok(());
    }
    let message = format!(
        "a row of table {} matches several rows that it is compared with: expected one at most; this step committed nothing",
        writer.table
    );
    Err(EngineError::new(ErrorClass::DataQuality, "matched-twice", message))
}
