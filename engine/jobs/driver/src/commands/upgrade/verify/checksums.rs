//! Compares two sets of rows by checksums over ranges of keys, in memory that does not grow with their size. Edge: runs their scans.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;

use arrow::array::{ArrayRef, BooleanArray, RecordBatch, StringArray};
use arrow::compute::filter_record_batch;
use arrow::row::{RowConverter, Rows, SortField};
use arrow::util::display::{ArrayFormatter, FormatOptions, array_value_to_string};
use datafusion::prelude::DataFrame;
use futures::TryStreamExt;
use lake_engine_base::Result;
use lake_proto::visible::one_line;

use crate::commands::upgrade::{MOST_BYTES, MOST_ROWS};

const MIN_ROWS_PER_RANGE: usize = 1_000;
const MAX_RANGES: usize = 100_000;

/// Values of the keys, as bytes that sort like them.
pub(super) type Key = Vec<u8>;

/// Two sets of rows with the same columns: first the keys, then the others that are compared, then the rest.
pub(super) struct Sides {
    pub(super) stored: DataFrame,
    pub(super) expected: DataFrame,
    pub(super) keys: usize,
    pub(super) compared: usize,
    /// Keys that are left out on both sides.
    pub(super) pending: BTreeSet<Key>,
}

/// In what they differ.
#[derive(Default)]
pub(super) struct Mismatch {
    /// Of the larger side.
    pub(super) rows: u64,
    pub(super) ranges: usize,
    /// The ranges that differ, for people.
    pub(super) different: Vec<String>,
    /// How many keys were found to differ.
    pub(super) keys: usize,
    /// The rows of those keys.
    pub(super) stored: Vec<RecordBatch>,
    pub(super) expected: Vec<RecordBatch>,
    /// Too much differs, and only a part of it is here.
    pub(super) is_partial: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Checksum {
    rows: u64,
    sum: u64,
}

impl Sides {
    /// # Errors
    /// Those of the scans.
    pub(super) async fn compare(&self) -> Result<Mismatch> {
        let (bounds, labels): (Vec<Key>, Vec<String>) = self.bounds().await?.into_iter().unzip();
        let range = |key: &[u8]| bounds.partition_point(|bound| bound.as_slice() <= key);
        let by_range = self.checksums(|key| Some(range(key))).await?;
        let rows = by_range
            .values()
            .fold((0, 0), |(one, other), (stored, expected)| (one + stored.rows, other + expected.rows));
        let mut found = Mismatch { rows: u64::max(rows.0, rows.1), ranges: bounds.len() + 1, ..Mismatch::default() };
        let (mut examined, mut room) = (BTreeSet::new(), MOST_ROWS);
        for (number, (stored, expected)) in by_range {
            if stored == expected {
                continue;
            }
            found.different.push(label(&labels, number));
            match room.checked_sub(stored.rows.max(expected.rows)) {
                Some(left) => {
                    room = left;
                    examined.insert(number);
                }
                None => found.is_partial = true,
            }
        }
        if examined.is_empty() {
            return Ok(found);
        }
        let mut by_key = self.checksums(|key| examined.contains(&range(key)).then(|| key.to_vec())).await?;
        by_key.retain(|_, (stored, expected)| stored != expected);
        found.keys = by_key.len();
        let mut bytes = 0_u64;
        for (side, kept) in [(&self.stored, &mut found.stored), (&self.expected, &mut found.expected)] {
            let mut batches = side.clone().execute_stream().await?;
            while let Some(batch) = batches.try_next().await?.filter(|_| bytes <= MOST_BYTES) {
                let rows = with_keys(&batch, self.keys, |key| by_key.contains_key(key))?;
                if rows.num_rows() > 0 {
                    bytes += rows.get_array_memory_size() as u64;
                    kept.push(rows);
                }
            }
        }
        found.is_partial |= bytes > MOST_BYTES;
        Ok(found)
    }

    /// The keys at which ranges begin, but for the first range: a sample of the expected ones.
    async fn bounds(&self) -> Result<BTreeMap<Key, String>> {
        let step = (self.expected.clone().count().await? / MAX_RANGES).max(MIN_ROWS_PER_RANGE);
        let (mut bounds, mut next) = (BTreeMap::new(), step);
        let mut batches = self.expected.clone().execute_stream().await?;
        while let Some(batch) = batches.try_next().await? {
            while next < batch.num_rows() {
                let row = batch.slice(next, 1);
                let values = row.columns().iter().take(self.keys).map(|column| array_value_to_string(column, 0));
                let shown = values.collect::<Result<Vec<_>, _>>()?.join(", ");
                bounds.insert(encode(&row, self.keys)?.row(0).data().to_vec(), format!("({})", one_line(&shown)));
                next += step;
            }
            next -= batch.num_rows();
        }
        Ok(bounds)
    }

    /// The checksums of the stored and the expected rows, by the group that their key is in.
    async fn checksums<G: Ord>(&self, group: impl Fn(&[u8]) -> Option<G>) -> Result<BTreeMap<G, (Checksum, Checksum)>> {
        let mut sums: BTreeMap<G, (Checksum, Checksum)> = BTreeMap::new();
        for (side, is_stored) in [(&self.stored, true), (&self.expected, false)] {
            let mut batches = side.clone().execute_stream().await?;
            while let Some(batch) = batches.try_next().await? {
                let (keys, rows) = (encode(&batch, self.keys)?, encode(&batch, self.compared)?);
                for (key, row) in keys.iter().zip(rows.iter()) {
                    let Some(group) = group(key.data()).filter(|_| !self.pending.contains(key.data())) else {
                        continue;
                    };
                    let both = sums.entry(group).or_default();
                    let checksum = if is_stored { &mut both.0 } else { &mut both.1 };
                    let mut hasher = DefaultHasher::new();
                    hasher.write(row.data());
                    *checksum = Checksum { rows: checksum.rows + 1, sum: checksum.sum.wrapping_add(hasher.finish()) };
                }
            }
        }
        Ok(sums)
    }
}

/// The keys of rows whose first `count` columns have them.
///
/// # Errors
/// Those of the query.
pub(super) async fn keys_of(rows: DataFrame, count: usize) -> Result<BTreeSet<Key>> {
    let (mut keys, mut batches) = (BTreeSet::new(), rows.execute_stream().await?);
    while let Some(batch) = batches.try_next().await? {
        keys.extend(encode(&batch, count)?.iter().map(|key| key.data().to_vec()));
    }
    Ok(keys)
}

/// The rows whose key, in the first `count` columns, is wanted.
///
/// # Errors
/// Never for columns of a table.
pub(super) fn with_keys(batch: &RecordBatch, count: usize, is_wanted: impl Fn(&[u8]) -> bool) -> Result<RecordBatch> {
    let wanted: BooleanArray = encode(batch, count)?.iter().map(|key| Some(is_wanted(key.data()))).collect();
    Ok(filter_record_batch(batch, &wanted)?)
}

/// The first `count` columns in Arrow's row format; as strings where that lacks their type.
fn encode(batch: &RecordBatch, count: usize) -> Result<Rows> {
    let field = |column: &ArrayRef| SortField::new(column.data_type().clone());
    let options = FormatOptions::new().with_null("\0");
    let mut columns: Vec<ArrayRef> = Vec::with_capacity(count);
    for column in batch.columns().iter().take(count) {
        if RowConverter::supports_fields(&[field(column)]) {
            columns.push(column.clone());
            continue;
        }
        let shown = ArrayFormatter::try_new(column.as_ref(), &options)?;
        columns.push(Arc::new(StringArray::from_iter_values(
            (0..batch.num_rows()).map(|row| shown.value(row).to_string()),
        )));
    }
    Ok(RowConverter::new(columns.iter().map(field).collect())?.convert_columns(&columns)?)
}

fn label(bounds: &[String], range: usize) -> String {
    match (range.checked_sub(1).and_then(|before| bounds.get(before)), bounds.get(range)) {
        (None, None) => "all keys".to_owned(),
        (None, Some(end)) => format!("keys below {end}"),
        (Some(start), None) => format!("keys from {start}"),
        (Some(start), Some(end)) => format!("keys from {start} below {end}"),
    }
}
