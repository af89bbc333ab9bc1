//! Reads and changes the tables of state. Edge.
//!
//! A small table is written anew by each batch. A large one gets a file with the new rows, until it has many.

use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};

use super::relations::{filter, union};
use super::{BatchExecution, MaterializedRows, scan};
use crate::checkpoint::mismatch;
use crate::segments::{Segment, StateTable};

const MAX_SEGMENTS: usize = 32;
const MAX_REWRITTEN_ROWS: u64 = 50_000;

/// A table of state as the batch has found it.
pub(super) struct OpenState {
    index: usize,
    /// Its rows, under the names of the new ones.
    pub(super) plan: LogicalPlan,
    pub(super) rows: u64,
}

impl BatchExecution<'_> {
    /// The next table, which has the columns of `new`. `meaning` says what else a changed query must keep.
    pub(super) async fn open_state(&mut self, meaning: &str, new: &MaterializedRows) -> Result<OpenState> {
        let (index, columns, names) = (self.next_table, new.table.schema(), new.plan.schema().columns());
        self.next_table += 1;
        let types: Vec<String> = columns.fields().iter().map(|field| sql_type(field.data_type())).collect();
        let signature = format!("{meaning} of {}", types.join(", "));
        let mut table = self.table(index)?.clone();
        if !table.signature.is_empty() && table.signature != signature {
            return Err(mismatch(&format!(
                "has state for {}, and the query needs it for {signature}",
                table.signature
            )));
        }
        let mut scans = Vec::new();
        for segment in &mut table.segments {
            let rows = match segment.table.clone() {
                Some(rows) => rows,
                None => {
                    let rows = self.checkpoint.read_state(segment, columns.clone()).await?;
                    self.session.store_rows(rows, columns.clone()).await?
                }
            };
            scans.push(scan(segment.table.insert(rows), &names)?);
        }
        let mut scans = scans.into_iter();
        let first = scans.next().map_or_else(|| filter(new.plan.clone(), datafusion::logical_expr::lit(false)), Ok)?;
        let state = OpenState { index, plan: union(first, scans)?, rows: table.rows() };
        *self.table(index)? = StateTable { signature, ..table };
        Ok(state)
    }

    /// Adds rows, and gives how many there are then. `compact` makes fewer rows of all, where that is due.
    pub(super) async fn add_state(
        &mut self,
        state: OpenState,
        new: MaterializedRows,
        compact: impl FnOnce(LogicalPlan) -> Result<LogicalPlan>,
    ) -> Result<u64> {
        if new.rows == 0 {
            return Ok(state.rows);
        }
        if state.rows <= MAX_REWRITTEN_ROWS || self.table(state.index)?.segments.len() >= MAX_SEGMENTS {
            let all = compact(union(state.plan.clone(), [new.plan])?)?;
            return self.replace_state(state, all).await;
        }
        let segment = self.write_segment(&new).await?;
        self.table(state.index)?.segments.push(segment);
        Ok(state.rows + new.rows)
    }

    /// Gives how many rows there are then.
    pub(super) async fn replace_state(&mut self, state: OpenState, rows: LogicalPlan) -> Result<u64> {
        let rows = self.store(rows).await?;
        let segments = if rows.rows == 0 { Vec::new() } else { vec![self.write_segment(&rows).await?] };
        self.table(state.index)?.segments = segments;
        Ok(rows.rows)
    }

    async fn write_segment(&self, rows: &MaterializedRows) -> Result<Segment> {
        let plan = scan(&rows.table, &super::numbered("c", rows.table.schema().fields().len()))?;
        let file = self.checkpoint.write_state(self.batch, self.execute(&plan).await?).await?;
        Ok(Segment { file, rows: rows.rows, table: Some(rows.table.clone()) })
    }

    fn table(&mut self, index: usize) -> Result<&mut StateTable> {
        self.effects.state.get_mut(index).ok_or_else(|| EngineError::internal("a step of a stream has no state"))
    }
}
