//! The rows with which Delta Lake answers its statements. Pure.

use std::ops::Range;
use std::sync::Arc;

use arrow::array::{
    ArrayRef, BooleanArray, Float64Array, Int64Array, RecordBatch, StringArray, StructArray, new_null_array,
};
use lake_engine_base::Result;
use lake_engine_delta::operations::adopt::CloneMetrics;
use lake_engine_tables::maintain::Optimized;

/// `path` and the struct `metrics`, for a table with so many columns.
pub(crate) fn optimized(done: &Optimized, strategy: &str, columns: usize, time_ms: Range<i64>) -> Result<RecordBatch> {
    let sizes = &done.sizes;
    let files = |count: u64, bytes: u64| structure(vec![("num", long(count)), ("size", long(bytes))]);
    let z_order = structure(vec![
        ("strategyName", string(strategy)),
        ("inputCubeFiles", files(0, 0)?),
        ("inputOtherFiles", files(done.files_removed, done.bytes_removed)?),
        ("inputNumCubes", long(0)),
        ("mergedFiles", files(done.files_removed, done.bytes_removed)?),
        ("numOutputCubes", long(sizes.bins)),
    ])?;
    let vectors = structure(vec![
        ("numDeletionVectorsRemoved", long(sizes.deleted_rows.len() as u64)),
        ("numDeletionVectorRowsRemoved", long(sizes.deleted_rows.iter().sum())),
    ])?;
    let keeps_order: ArrayRef = Arc::new(BooleanArray::from(vec![false]));
    let metrics = structure(vec![
        ("numFilesAdded", long(done.files_added)),
        ("numFilesRemoved", long(done.files_removed)),
        ("filesAdded", file_sizes(&sizes.added)?),
        ("filesRemoved", file_sizes(&sizes.removed)?),
        ("partitionsOptimized", long(sizes.partitions.len() as u64)),
        ("zOrderStats", if done.clustered_by.is_empty() { new_null_array(z_order.data_type(), 1) } else { z_order }),
        ("numBins", long(sizes.bins)),
        ("numBatches", long(sizes.bins)),
        ("totalConsideredFiles", long(sizes.considered)),
        ("totalFilesSkipped", long(sizes.considered.saturating_sub(done.files_removed))),
        ("preserveInsertionOrder", keeps_order),
        ("startTimeMs", long(time_ms.start.unsigned_abs())),
        ("endTimeMs", long(time_ms.end.unsigned_abs())),
        ("deletionVectorStats", vectors),
        ("numTableColumns", long(columns as u64)),
    ])?;
    batch(vec![("path", string(&done.location)), ("metrics", metrics)])
}

pub(crate) fn cloned(done: &CloneMetrics) -> Result<RecordBatch> {
    in_snake_case(&done.named())
}

/// One row with the metrics of a commit: `numRemovedFiles` is the column `num_removed_files`.
pub(crate) fn in_snake_case(metrics: &[(&str, u64)]) -> Result<RecordBatch> {
    let letter = |letter: char| match letter.is_ascii_uppercase() {
        true => format!("_{}", letter.to_ascii_lowercase()),
        false => letter.to_string(),
    };
    batch(metrics.iter().map(|(name, number)| (name.chars().map(letter).collect::<String>(), long(*number))).collect())
}

/// One column of strings.
pub(crate) fn strings(column: &str, values: Vec<String>) -> Result<RecordBatch> {
    let values: ArrayRef = Arc::new(StringArray::from(values));
    batch(vec![(column, values)])
}

fn file_sizes(sizes: &[u64]) -> Result<ArrayRef> {
    let total: u64 = sizes.iter().sum();
    let average: ArrayRef = Arc::new(Float64Array::from(vec![total as f64 / sizes.len().max(1) as f64]));
    structure(vec![
        ("min", optional_long(sizes.iter().copied().min())),
        ("max", optional_long(sizes.iter().copied().max())),
        ("avg", average),
        ("totalFiles", long(sizes.len() as u64)),
        ("totalSize", long(total)),
    ])
}

fn batch<N: AsRef<str>>(columns: Vec<(N, ArrayRef)>) -> Result<RecordBatch> {
    Ok(RecordBatch::try_from_iter_with_nullable(columns.into_iter().map(|(name, column)| (name, column, true)))?)
}

fn structure(fields: Vec<(&str, ArrayRef)>) -> Result<ArrayRef> {
    Ok(Arc::new(StructArray::from(batch(fields)?)))
}

fn string(value: &str) -> ArrayRef {
    Arc::new(StringArray::from(vec![value]))
}

fn long(number: u64) -> ArrayRef {
    optional_long(Some(number))
}

fn optional_long(number: Option<u64>) -> ArrayRef {
    Arc::new(Int64Array::from(vec![number.and_then(|number| i64::try_from(number).ok())]))
}
