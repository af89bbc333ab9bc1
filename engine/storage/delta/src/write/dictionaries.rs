//! Which columns of a data file are written without a dictionary. Pure.
//!
//! Parquet's writer fills a dictionary of 1 MiB before it gives up on a column. For ids and free texts that takes time and makes
//! the file larger, and a reader unpacks the whole dictionary even when it wants one row.

use arrow::array::{Array, RecordBatch};
use datafusion::common::hash_utils::{RandomState, create_hashes};
use lake_engine_base::Result;
use lake_engine_parquet::encode::leaves::leaves;
use parquet::schema::types::ColumnPath;

/// So many different values do not fit into a dictionary, not even with four bytes each.
const TOO_MANY_VALUES: usize = 1 << 18;
/// Fewer rows say too little about those that follow.
const LEAST_ROWS: usize = 4096;
const MOST_ROWS: usize = 8192;

/// The columns and fields of structs that have too many different values, judged by the first rows of a file.
pub(super) fn useless(first: &RecordBatch) -> Result<Vec<ColumnPath>> {
    let mut paths = Vec::new();
    if first.num_rows() < LEAST_ROWS {
        return Ok(paths);
    }
    let sample = first.slice(0, first.num_rows().min(MOST_ROWS));
    for leaf in leaves(sample.schema_ref()) {
        // Among n rows that are drawn from k values, about n² / 2k repeat an earlier one.
        if let Some((values, _)) = leaf.values(&sample)
            && repeats(values)? < values.len().pow(2) / (2 * TOO_MANY_VALUES)
        {
            paths.push(ColumnPath::new(leaf.names()));
        }
    }
    Ok(paths)
}

/// How many rows have the value of an earlier one. NULL counts as a value.
fn repeats(column: &dyn Array) -> Result<usize> {
    let mut hashes = vec![0; column.len()];
    create_hashes([column], &RandomState::with_seed(0), &mut hashes)?;
    hashes.sort_unstable();
    hashes.dedup();
    Ok(column.len() - hashes.len())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Int64Array, StringArray};

    use super::*;

    fn orders(rows: i64) -> RecordBatch {
        let numbers = |of: fn(i64) -> Option<i64>| Arc::new((0..rows).map(of).collect::<Int64Array>()) as ArrayRef;
        let notes = StringArray::from_iter_values((0..rows).map(|row| format!("note {row}")));
        RecordBatch::try_from_iter([
            ("id", numbers(Some)),
            ("shop", numbers(|row| Some(row % 5000))),
            ("rare", numbers(|row| (row % 100 == 0).then_some(row))),
            ("note", Arc::new(notes) as ArrayRef),
        ])
        .unwrap()
    }

    #[test]
    fn only_columns_whose_values_hardly_repeat_lose_their_dictionary() {
        assert_eq!(useless(&orders(20_000)).unwrap(), ["id", "note"].map(ColumnPath::from));
    }

    #[test]
    fn a_few_rows_decide_nothing() {
        assert!(useless(&orders(1000)).unwrap().is_empty());
    }
}
