//! Encodes the columns of one Parquet file on several cores. Edge.

use std::iter;
use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::common::runtime::SpawnedTask;
use lake_engine_parquet::encode::{ColumnEncoder, FileEncoder};
use parking_lot::Mutex;
use parquet::errors::{ParquetError, Result};

/// Fewer values are encoded before another thread has woken up.
const MIN_VALUES_PER_THREAD: usize = 8192;

/// As [`FileEncoder::write`], on at most so many threads.
///
/// # Errors
/// As there.
pub async fn encode_in_parallel(encoder: &mut FileEncoder, mut rows: RecordBatch, max_threads: usize) -> Result<()> {
    while rows.num_rows() > 0 {
        let (part, mut columns) = encoder.begin_write(&rows)?;
        rows = rows.slice(part.num_rows(), rows.num_rows() - part.num_rows());
        let threads = max_threads.min(columns.len()).min(part.num_rows() * columns.len() / MIN_VALUES_PER_THREAD);
        if threads > 1 {
            columns = encode_at_once(columns, &part, threads).await?;
        } else {
            columns.iter_mut().try_for_each(|column| column.write(&part))?;
        }
        encoder.end_write(columns)?;
    }
    Ok(())
}

/// Each task takes the next column when it is free, because columns differ much in their cost.
async fn encode_at_once(columns: Vec<ColumnEncoder>, rows: &RecordBatch, threads: usize) -> Result<Vec<ColumnEncoder>> {
    let waiting = Arc::new(Mutex::new(columns));
    let spawn = |_| {
        let (waiting, rows) = (Arc::clone(&waiting), rows.clone());
        let columns = iter::from_fn(move || waiting.lock().pop());
        SpawnedTask::spawn(async move {
            columns.map(|mut column| column.write(&rows).map(|()| column)).collect::<Result<Vec<_>>>()
        })
    };
    let mut written = Vec::new();
    for task in Vec::from_iter((0..threads).map(spawn)) {
        written.extend(task.await.map_err(|error| ParquetError::External(Box::new(error)))??);
    }
    Ok(written)
}
