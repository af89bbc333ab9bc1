//! A sample of sort keys: those with the least hashes, each with the count of its rows. Pure.
//!
//! It does not depend on the order of the rows, so a task that runs again leads to the same bounds. Any bounds give the right
//! order; the sample only decides how equal the ranges are.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, BinaryArray, BooleanArray, RecordBatch, UInt64Array};
use arrow::compute::filter;
use arrow::datatypes::{DataType, Field, Schema, SchemaRef, UInt64Type};
use arrow::row::{RowConverter, Rows, SortField};
use datafusion::common::hash_utils::create_hashes;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalSortExpr;
use datafusion::physical_plan::repartition::REPARTITION_RANDOM_STATE;

/// Keys in the sample of one task.
const TASK_KEYS: usize = 2_048;
/// Keys in the sample of all tasks.
const MAX_KEYS: usize = 1 << 18;
/// Keys that agree in so many bytes are in one range.
const MAX_KEY_BYTES: usize = 256;

pub(super) struct Sample {
    /// Key and rows, by hash. Of keys with one hash, the least one stands for all.
    keys: BTreeMap<u64, (Vec<u8>, u64)>,
    capacity: usize,
    /// Every row with a hash up to this one is counted.
    max_hash: u64,
    /// Also those that are not in the sample.
    rows: u64,
}

impl Sample {
    /// For the rows of so many tasks.
    pub(super) fn new(tasks: usize) -> Self {
        let capacity = TASK_KEYS.saturating_mul(tasks).min(MAX_KEYS);
        Self { keys: BTreeMap::new(), capacity, max_hash: u64::MAX, rows: 0 }
    }

    /// Of [`Self::to_batch`]. The row without a key has `max_hash` and the count of all rows.
    pub(super) fn schema() -> SchemaRef {
        let number = |name: &str| Field::new(name, DataType::UInt64, false);
        Arc::new(Schema::new(vec![number("hash"), Field::new("key", DataType::Binary, true), number("rows")]))
    }

    pub(super) fn add_rows(&mut self, batch: &RecordBatch, keys: &[PhysicalSortExpr]) -> Result<()> {
        self.rows += batch.num_rows() as u64;
        let columns = key_columns(batch, keys)?;
        let mut hashes = vec![0_u64; batch.num_rows()];
        create_hashes(&columns, REPARTITION_RANDOM_STATE.random_state(), &mut hashes)?;
        // NULL has the hash 0. It would be in every sample with all its rows, and outweigh the other keys.
        hashes.iter_mut().for_each(|hash| *hash = !*hash);
        let is_taken = BooleanArray::from(hashes.iter().map(|hash| *hash <= self.max_hash).collect::<Vec<bool>>());
        hashes.retain(|hash| *hash <= self.max_hash);
        let mut taken = Vec::new();
        for column in &columns {
            taken.push(filter(column.as_ref(), &is_taken)?);
        }
        for (hash, key) in hashes.into_iter().zip(comparable(&taken, keys)?.iter()) {
            self.count(hash, prefix(key.data()), 1);
        }
        Ok(())
    }

    pub(super) fn to_batch(&self) -> Result<RecordBatch> {
        let hashes = UInt64Array::from_iter_values(self.keys.keys().copied().chain([self.max_hash]));
        let keys: BinaryArray = self.keys.values().map(|(key, _)| Some(key.as_slice())).chain([None]).collect();
        let rows = UInt64Array::from_iter_values(self.keys.values().map(|(_, rows)| *rows).chain([self.rows]));
        Ok(RecordBatch::try_new(Self::schema(), vec![Arc::new(hashes), Arc::new(keys), Arc::new(rows)])?)
    }

    /// Adds rows of other samples.
    pub(super) fn merge(&mut self, batch: &RecordBatch) {
        let hashes = batch.column(0).as_primitive::<UInt64Type>().values();
        let rows = batch.column(2).as_primitive::<UInt64Type>().values();
        for ((hash, rows), key) in hashes.iter().zip(rows.iter()).zip(batch.column(1).as_binary::<i32>().iter()) {
            match key {
                Some(key) => self.count(*hash, key, *rows),
                None => (self.max_hash, self.rows) = (self.max_hash.min(*hash), self.rows + *rows),
            }
        }
    }

    /// The least key of each range but the first, in order.
    pub(super) fn bounds(&self, max_ranges: u32, min_rows: u64) -> Vec<Vec<u8>> {
        let ranges = u128::from(self.rows.div_ceil(min_rows.max(1)).min(u64::from(max_ranges)));
        let mut keys: Vec<&(Vec<u8>, u64)> = self.keys.range(..=self.max_hash).map(|(_, key)| key).collect();
        keys.sort_unstable();
        // A frequent key that happens to be in a sample of few must not stand for more rows than it has.
        let scale = u128::from(u64::MAX) / u128::from(self.max_hash.max(1));
        let max_weight = (u128::from(self.rows) / ranges.max(1)).max(1);
        let weight = |rows: u64| (u128::from(rows) * scale).min(max_weight);
        let total: u128 = keys.iter().map(|(_, rows)| weight(*rows)).sum();
        let (mut bounds, mut before) = (Vec::<Vec<u8>>::new(), 0_u128);
        for (key, rows) in keys {
            if before * ranges >= total * (bounds.len() as u128 + 1) {
                bounds.push(key.clone());
            }
            before += weight(*rows);
        }
        bounds
    }

    fn count(&mut self, hash: u64, key: &[u8], rows: u64) {
        if hash > self.max_hash {
            return;
        }
        let (least, count) = self.keys.entry(hash).or_insert_with(|| (key.to_vec(), 0));
        *count += rows;
        if key < least.as_slice() {
            *least = key.to_vec();
        }
        if self.keys.len() > self.capacity
            && let Some((dropped, _)) = self.keys.pop_last()
        {
            self.max_hash = self.max_hash.min(dropped.saturating_sub(1));
        }
    }
}

pub(super) fn key_columns(batch: &RecordBatch, keys: &[PhysicalSortExpr]) -> Result<Vec<ArrayRef>> {
    keys.iter().map(|key| key.expr.evaluate(batch)?.into_array(batch.num_rows())).collect()
}

/// The keys as bytes that compare in the order of the sort.
pub(super) fn comparable(columns: &[ArrayRef], keys: &[PhysicalSortExpr]) -> Result<Rows> {
    let fields = columns.iter().zip(keys);
    let fields = fields.map(|(column, key)| SortField::new_with_options(column.data_type().clone(), key.options));
    Ok(RowConverter::new(fields.collect())?.convert_columns(columns)?)
}

pub(super) fn prefix(key: &[u8]) -> &[u8] {
    key.get(..MAX_KEY_BYTES).unwrap_or(key)
}

#[cfg(test)]
mod tests {
    use arrow::array::Int64Array;
    use datafusion::physical_expr::expressions::Column;

    use super::*;

    /// The rows in each range, when four tasks have a part of the values each.
    fn range_sizes(values: &[i64], min_rows: u64) -> Vec<usize> {
        let keys = [PhysicalSortExpr::new_default(Arc::new(Column::new("k", 0)))];
        let column = |values: &[i64]| Arc::new(Int64Array::from(values.to_vec())) as ArrayRef;
        let mut all = Sample::new(4);
        for part in values.chunks(values.len() / 4) {
            let mut sample = Sample::new(1);
            for rows in part.chunks(999) {
                sample.add_rows(&RecordBatch::try_from_iter([("k", column(rows))]).unwrap(), &keys).unwrap();
            }
            all.merge(&sample.to_batch().unwrap());
        }
        let bounds = all.bounds(4, min_rows);
        let mut sizes = vec![0; bounds.len() + 1];
        for key in comparable(&[column(values)], &keys).unwrap().iter() {
            sizes[bounds.partition_point(|bound| bound.as_slice() <= key.data())] += 1;
        }
        sizes
    }

    #[test]
    fn ranges_are_even_and_the_same_for_any_order_of_the_rows() {
        for distinct in [8, 5_000, 40_000] {
            let mut values: Vec<i64> = (0..40_000_i64).map(|row| (row % distinct).pow(2)).collect();
            let sizes = range_sizes(&values, 1);
            assert!(sizes.len() == 4 && sizes.iter().all(|rows| (8_000..12_000).contains(rows)), "{sizes:?}");
            values.reverse();
            assert_eq!(range_sizes(&values, 1), sizes);
        }
    }

    #[test]
    fn few_rows_and_equal_keys_stay_in_one_range() {
        assert_eq!(range_sizes(&[4, 3, 2, 1], 4), [4]);
        assert_eq!(range_sizes(&[4, 3, 2, 1], 2), [2, 2]);
        assert_eq!(range_sizes(&[7; 100], 1), [100]);
    }
}
