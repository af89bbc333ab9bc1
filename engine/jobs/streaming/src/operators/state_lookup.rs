//! Finds the part of a large state that a batch concerns: the rows with its keys, and the files with rows that expire. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::catalog::TableProvider;
use datafusion::common::Column;
use datafusion::datasource::MemTable;
use datafusion::functions_aggregate::expr_fn::min;
use datafusion::logical_expr::{Expr, LogicalPlan};
use futures::TryStreamExt;
use lake_engine_base::batches::{plain, shaped};
use lake_engine_base::{Result, memory};

use super::relations::select;
use super::state_tables::OpenState;
use super::{BatchExecution, MaterializedRows, scan};
use crate::key_index::{Entry, KeyIndex, hashes, is_hashable};

/// To look a row up takes about as long as to scan so many.
const LOOKUP_COST: u64 = 8;
const MAX_KEYS: u64 = 1 << 20;
/// Of the rows that are found, which no pool counts.
const MAX_FOUND_BYTES: usize = 64 << 20;
const BATCH_ROWS: usize = 8192;

impl BatchExecution<'_> {
    /// Rows of the state, among them all that have the keys of a new row. `keys` are those of the state, and of `new`.
    pub(super) async fn rows_with_keys(
        &self,
        state: &OpenState,
        new: &MaterializedRows,
        keys: [&[Column]; 2],
    ) -> Result<LogicalPlan> {
        match Box::pin(self.look_up(state, new, keys)).await? {
            Some(found) => scan_batches(state, found.concat()),
            None => Ok(state.plan.clone()),
        }
    }

    /// The same for each segment that may have such rows, with its number.
    pub(super) async fn segments_with_keys(
        &self,
        state: &OpenState,
        new: &MaterializedRows,
        keys: [&[Column]; 2],
    ) -> Result<Vec<(usize, LogicalPlan)>> {
        let Some(found) = Box::pin(self.look_up(state, new, keys)).await? else {
            return Ok(state.segments().map(|(_, rows)| rows.clone()).enumerate().collect());
        };
        let found = found.into_iter().enumerate().filter(|(_, batches)| !batches.is_empty());
        found.map(|(number, batches)| Ok((number, scan_batches(state, batches)?))).collect()
    }

    /// What the index of each segment finds; `None` where it is better to read all rows.
    async fn look_up(
        &self,
        state: &OpenState,
        new: &MaterializedRows,
        keys: [&[Column]; 2],
    ) -> Result<Option<Vec<Vec<RecordBatch>>>> {
        let schema = state.plan.schema();
        let type_in = |plan: &LogicalPlan, key: &Column| {
            plan.schema().qualified_field_from_column(key).ok().map(|(_, field)| plain(field.data_type()))
        };
        let is_usable = |(own, other): &(Column, Column)| {
            type_in(&state.plan, own).is_some_and(|kind| is_hashable(&kind) && Some(kind) == type_in(&new.plan, other))
        };
        let (keys, new_keys): (Vec<_>, Vec<_>) =
            keys[0].iter().cloned().zip(keys[1].iter().cloned()).filter(is_usable).unzip();
        let is_worthwhile = !state.is_small() && new.rows <= MAX_KEYS.min(state.rows / LOOKUP_COST);
        // An index grows by doubling, and the queries need room, too.
        let unindexed: u64 =
            state.segments().filter(|(segment, _)| !segment.index.initialized()).map(|(segment, _)| segment.rows).sum();
        let fits = usize::try_from(unindexed).is_ok_and(|rows| memory::has_room(3 * rows * size_of::<Entry>()));
        let folder = self.context.runtime_env().disk_manager.temp_dir_paths().pop();
        let Some(folder) =
            folder.filter(|_| is_worthwhile && fits && !keys.is_empty() && KeyIndex::supports(schema.as_arrow()))
        else {
            return Ok(None);
        };
        let positions = keys.iter().map(|key| schema.index_of_column(key)).collect::<Result<Vec<_>, _>>()?;
        let wanted = self.distinct_hashes(select(new.plan.clone(), &new_keys)?).await?;
        let (mut segments, mut bytes) = (Vec::new(), 0);
        for (segment, rows) in state.segments() {
            let build = || Box::pin(async { KeyIndex::build(self.execute(rows).await?, &positions, &folder).await });
            let index = segment.index.get_or_try_init(build).await?;
            let found: Vec<&Entry> = index.find(&wanted).collect();
            bytes += found.iter().map(|entry| entry.bytes()).sum::<usize>();
            if bytes > MAX_FOUND_BYTES {
                return Ok(None);
            }
            let mut batches = Vec::new();
            for entries in found.chunks(BATCH_ROWS) {
                batches.push(shaped(&index.read(entries)?, &state.columns)?);
            }
            segments.push(batches);
        }
        Ok(Some(segments))
    }

    /// The state with only those files selected in which the watermark has passed a row's `expiry`.
    pub(super) async fn expiring(&self, state: &OpenState, expiry: &Expr, lag_us: i64) -> Result<OpenState> {
        if state.is_small() {
            return Ok(state.clone());
        }
        let mut selected = Vec::new();
        for (number, (segment, rows)) in state.segments().enumerate() {
            let find = || {
                Box::pin(async {
                    self.aggregate_values(rows.clone(), vec![min(expiry.clone())])
                        .await
                        .map(|mut values| values.pop().flatten())
                })
            };
            let first = segment.first_expiry.get_or_try_init(find).await?;
            if first.is_some_and(|first| first <= self.eviction_us(lag_us)) {
                selected.push(number);
            }
        }
        state.select(selected)
    }

    async fn distinct_hashes(&self, keys: LogicalPlan) -> Result<Vec<u32>> {
        let (mut rows, mut all) = (self.execute(&keys).await?, Vec::new());
        while let Some(batch) = rows.try_next().await? {
            all.extend(hashes(&batch)?);
        }
        all.sort_unstable();
        all.dedup();
        Ok(all)
    }
}

fn scan_batches(state: &OpenState, batches: Vec<RecordBatch>) -> Result<LogicalPlan> {
    let table: Arc<dyn TableProvider> = Arc::new(MemTable::try_new(state.columns.clone(), vec![batches])?);
    scan(&table, &state.plan.schema().columns())
}
