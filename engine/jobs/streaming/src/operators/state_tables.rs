//! Reads and changes the tables of state. Edge.
//!
//! A small table is written anew by each batch. A large one gets a file with the new rows, and files of like size are merged.

use arrow::datatypes::SchemaRef;
use datafusion::logical_expr::{LogicalPlan, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};

use super::relations::{filter, union};
use super::{BatchExecution, MaterializedRows, scan};
use crate::checkpoint::mismatch;
use crate::segments::{Segment, StateTable};

/// Rows that a merge makes no fewer stay in about so many files by their age, so that an eviction rewrites few of them.
const AGE_GROUPS: u64 = 32;
const MAX_REWRITTEN_ROWS: u64 = 50_000;

type Rewrite<'a> = &'a (dyn Fn(LogicalPlan) -> Result<LogicalPlan> + Sync);
/// Makes the same state in fewer rows.
pub(super) type Compact<'a> = Option<Rewrite<'a>>;

/// A table of state as the batch has found it.
#[derive(Clone)]
pub(super) struct OpenState {
    pub(super) index: usize,
    table: StateTable,
    /// One for each segment.
    scans: Vec<LogicalPlan>,
    /// The numbers of the segments that `plan` reads, at first all.
    selected: Vec<usize>,
    /// Their rows, under the names of the new ones.
    pub(super) plan: LogicalPlan,
    pub(super) columns: SchemaRef,
    /// Of all segments.
    pub(super) rows: u64,
}

impl OpenState {
    pub(super) const fn is_small(&self) -> bool {
        self.rows <= MAX_REWRITTEN_ROWS
    }

    pub(super) fn segments(&self) -> impl Iterator<Item = (&Segment, &LogicalPlan)> {
        self.table.segments.iter().zip(&self.scans)
    }

    pub(super) fn select(&self, selected: Vec<usize>) -> Result<Self> {
        let mut scans = selected.iter().filter_map(|number| self.scans.get(*number).cloned());
        let first =
            scans.next().map_or_else(|| filter(self.scans.first().unwrap_or(&self.plan).clone(), lit(false)), Ok)?;
        Ok(Self { plan: union(first, scans)?, selected, ..self.clone() })
    }
}

impl BatchExecution<'_> {
    /// The next table, which has the columns of `new`. `meaning` says what else a changed query must keep.
    pub(super) async fn open_state(&mut self, meaning: &str, new: &MaterializedRows) -> Result<OpenState> {
        let (index, columns) = (self.next_table, new.table.schema());
        self.next_table += 1;
        let types: Vec<String> = columns.fields().iter().map(|field| sql_type(field.data_type())).collect();
        let signature = format!("{meaning} of {}", types.join(", "));
        let table = self.table(index)?;
        if !table.signature.is_empty() && table.signature != signature {
            return Err(mismatch(&format!(
                "has state for {}, and the query needs it for {signature}",
                table.signature
            )));
        }
        table.signature = signature;
        self.open_table(index, new).await
    }

    /// A table as it is now.
    pub(super) async fn open_table(&mut self, index: usize, new: &MaterializedRows) -> Result<OpenState> {
        let (mut table, columns, names) = (self.table(index)?.clone(), new.table.schema(), new.plan.schema().columns());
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
        self.table(index)?.clone_from(&table);
        let all = (0..scans.len()).collect();
        OpenState { index, rows: table.rows(), table, scans, selected: Vec::new(), plan: new.plan.clone(), columns }
            .select(all)
    }

    /// Adds rows, and gives how many there are then.
    pub(super) async fn add_state(
        &mut self,
        state: OpenState,
        new: MaterializedRows,
        compact: Compact<'_>,
    ) -> Result<u64> {
        if new.rows == 0 {
            return Ok(state.rows);
        }
        let max_rows = if compact.is_some() { u64::MAX } else { MAX_REWRITTEN_ROWS.max(state.rows / AGE_GROUPS) };
        let state = if state.is_small() { state } else { state.select(state.table.merged_with(new.rows, max_rows))? };
        if state.is_small() || !state.selected.is_empty() {
            let all = compact.unwrap_or(&Ok)(union(state.plan.clone(), [new.plan])?)?;
            return self.replace_state(state, all).await;
        }
        let segment = self.write_segment(&new).await?;
        self.table(state.index)?.segments.push(segment);
        Ok(state.rows + new.rows)
    }

    /// Keeps what `open` leaves of the selected and the new rows, and gives how many there are then.
    pub(super) async fn evict_state(
        &mut self,
        mut state: OpenState,
        new: LogicalPlan,
        open: Rewrite<'_>,
        compact: Compact<'_>,
    ) -> Result<u64> {
        let keep = |rows: LogicalPlan| compact.unwrap_or(&Ok)(open(rows)?);
        if state.is_small() {
            let all = keep(union(state.plan.clone(), [new])?)?;
            return self.replace_state(state, all).await;
        }
        // Together with the oldest rows, the new ones would be written again by each batch.
        let new = self.store(open(new)?).await?;
        if !state.selected.is_empty() {
            let (index, rows) = (state.index, keep(state.plan.clone())?);
            self.replace_state(state, rows).await?;
            state = self.open_table(index, &new).await?;
        }
        self.add_state(state, new, compact).await
    }

    /// Replaces the selected segments, and gives how many rows there are then.
    pub(super) async fn replace_state(&mut self, state: OpenState, rows: LogicalPlan) -> Result<u64> {
        let rows = self.store(rows).await?;
        let segment = if rows.rows == 0 { None } else { Some(self.write_segment(&rows).await?) };
        let (table, first) = (self.table(state.index)?, state.selected.first().copied().unwrap_or(0));
        for number in state.selected.iter().rev() {
            table.segments.remove(*number);
        }
        table.segments.splice(first..first, segment);
        Ok(table.rows())
    }

    async fn write_segment(&self, rows: &MaterializedRows) -> Result<Segment> {
        let plan = scan(&rows.table, &super::numbered("c", rows.table.schema().fields().len()))?;
        let file = self.checkpoint.write_state(self.batch, self.execute(&plan).await?).await?;
        Ok(Segment { file, rows: rows.rows, table: Some(rows.table.clone()), ..Segment::default() })
    }

    fn table(&mut self, index: usize) -> Result<&mut StateTable> {
        self.effects.state.get_mut(index).ok_or_else(|| EngineError::internal("a step of a stream has no state"))
    }
}
