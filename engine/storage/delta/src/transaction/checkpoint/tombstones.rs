//! A checkpoint in one file whose tombstones, the names of removed files, are in row groups of their own. Edge.
//!
//! A table that is written all the time has far more tombstones than live files. Readers pass over a row group whose statistics
//! say that it has no action of the kind they look for. So only a vacuum and the next checkpoint read the tombstones.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::compute::{filter_record_batch, is_not_null, is_null};
use delta_kernel::checkpoint::LastCheckpointHintStats;
use delta_kernel::engine::arrow_data::EngineDataArrowExt;
use delta_kernel::{DeltaResult, Engine, Error, FilteredEngineData, SnapshotRef};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use parquet::arrow::AsyncArrowWriter;
use parquet::arrow::arrow_writer::ArrowWriterOptions;
use serde_json::json;
use tokio::runtime::Handle;

use crate::log::short_lived;

/// So many other actions wait in memory before they become a row group.
const MOST_HELD: usize = 50_000;

/// Writes the checkpoint of a table without the feature `v2Checkpoint`, and names it in `_last_checkpoint`. `root` is the table's
/// folder. It blocks, so it needs a thread of the runtime that may wait.
///
/// # Errors
/// When the log cannot be read or written.
pub(super) fn write_apart(table: SnapshotRef, engine: &dyn Engine, root: Arc<dyn ObjectStore>) -> DeltaResult<()> {
    let version = table.version();
    let path = Path::from(format!("_delta_log/{version:020}.checkpoint.parquet"));
    let checkpoint = table.create_checkpoint_writer(engine)?;
    let actions = checkpoint.checkpoint_data(engine)?;
    let counts = actions.state();
    let mut left_out = 0;
    let batches = actions.map(|actions| {
        let all = batch_of(actions?)?;
        let kept = short_lived::left_out_of(&all)?;
        left_out += all.num_rows() - kept.num_rows();
        Ok(kept)
    });
    let bytes = write_file(batches, BufWriter::new(Arc::clone(&root), path))?;
    let counts = Arc::into_inner(counts).ok_or_else(|| Error::generic("the actions are still being counted"))?;
    if left_out == 0 {
        return checkpoint.finalize(engine, &LastCheckpointHintStats::from_reconciliation_state(counts, bytes, 0)?);
    }
    // The kernel would count what was left out.
    let size = counts.actions_count().saturating_sub_unsigned(left_out as u64);
    let hint =
        json!({"version": version, "size": size, "sizeInBytes": bytes, "numOfAddFiles": counts.add_actions_count()});
    Handle::current().block_on(root.put(&Path::from("_delta_log/_last_checkpoint"), hint.to_string().into()))?;
    Ok(())
}

fn batch_of(actions: FilteredEngineData) -> DeltaResult<RecordBatch> {
    let mut batch = actions.apply_selection_vector()?.try_into_record_batch()?;
    // It is empty in such a table. Where a file has this column, the kernel reads it in all row groups.
    if let Ok(index) = batch.schema().index_of("sidecar") {
        batch.remove_column(index);
    }
    Ok(batch)
}

/// Returns the size of the file in bytes.
fn write_file(mut batches: impl Iterator<Item = DeltaResult<RecordBatch>>, target: BufWriter) -> DeltaResult<u64> {
    let runtime = Handle::current();
    let first = batches.next().ok_or_else(|| Error::generic("the log has no actions"))??;
    let options = ArrowWriterOptions::new().with_skip_arrow_metadata(true);
    let mut file = AsyncArrowWriter::try_new_with_options(target, first.schema(), options)?;
    let (mut held, mut held_rows) = (Vec::new(), 0);
    for batch in std::iter::once(Ok(first)).chain(batches) {
        let batch = batch?;
        let removes = batch.column_by_name("remove").ok_or_else(|| Error::generic("the actions have no 'remove'"))?;
        let tombstones = filter_record_batch(&batch, &is_not_null(removes.as_ref())?)?;
        runtime.block_on(file.write(&tombstones))?;
        let others = filter_record_batch(&batch, &is_null(removes.as_ref())?)?;
        if others.num_rows() > 0 {
            held_rows += others.num_rows();
            held.push(others);
        }
        if held_rows >= MOST_HELD {
            write_group(&runtime, &mut file, std::mem::take(&mut held))?;
            held_rows = 0;
        }
    }
    write_group(&runtime, &mut file, held)?;
    runtime.block_on(file.finish())?;
    Ok(file.bytes_written() as u64)
}

/// Ends the row group that is under way, and writes one that has only these batches.
fn write_group(runtime: &Handle, file: &mut AsyncArrowWriter<BufWriter>, batches: Vec<RecordBatch>) -> DeltaResult<()> {
    runtime.block_on(file.flush())?;
    for batch in batches {
        runtime.block_on(file.write(&batch))?;
    }
    Ok(runtime.block_on(file.flush())?)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::ops::Range;

    use arrow::datatypes::DataType;
    use bytes::Bytes;
    use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
    use serde_json::json;

    use super::MOST_HELD;
    use crate::Snapshot;
    use crate::log::replay::Removed;
    use crate::tests::{Lake, lake};
    use crate::transaction::change::Change;
    use crate::transaction::checkpoint::write;

    const ROW: &str = "SELECT CAST(1 AS BIGINT) AS n";

    /// A table with one row, whose version 2 has these actions and a checkpoint.
    async fn table_with(actions: impl Iterator<Item = String>) -> Lake {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        let table = lake.append("t", 1, ROW).await;
        let entry = actions.collect::<Vec<_>>().join("\n");
        fs::write(lake.path("t/_delta_log/00000000000000000002.json"), entry).unwrap();
        write(&table, 2).await.unwrap();
        lake
    }

    fn remove(number: usize) -> String {
        let (path, now_ms) = (format!("old-{number:08}.parquet"), chrono::Utc::now().timestamp_millis());
        json!({"remove": {"path": path, "deletionTimestamp": now_ms, "dataChange": false}}).to_string()
    }

    async fn tombstones(table: &Snapshot) -> lake_engine_base::Result<usize> {
        let count = |count: &mut usize, _: &Removed| {
            *count += 1;
            Ok(())
        };
        table.fold_removed(0, count).await
    }

    /// Wipes all of a checkpoint but its footer and the row groups with other actions than tombstones; the bytes that are left.
    fn wipe_tombstones(checkpoint: &std::path::Path) -> usize {
        let whole = Bytes::from(fs::read(checkpoint).unwrap());
        let (end, index) = (whole.len(), |number: u64| usize::try_from(number).unwrap());
        let footer = index(u32::from_le_bytes(whole[end - 8..end - 4].try_into().unwrap()).into()) + 8;
        let reader = ParquetRecordBatchReaderBuilder::try_new(whole.clone()).unwrap();
        let mut kept: Vec<Range<usize>> = Vec::new();
        for group in reader.metadata().row_groups() {
            let paths = group.columns().iter().find(|column| column.column_path().string() == "remove.path").unwrap();
            if paths.statistics().unwrap().null_count_opt() != Some(0) {
                let ranges = group.columns().iter().map(|column| column.byte_range());
                kept.extend(ranges.map(|(start, length)| index(start)..index(start + length)));
            }
        }
        kept.push(end - footer..end);
        let mut wiped = vec![0_u8; end];
        for range in &kept {
            wiped[range.clone()].copy_from_slice(&whole[range.clone()]);
        }
        fs::write(checkpoint, wiped).unwrap();
        kept.iter().map(|range| range.end - range.start).sum()
    }

    /// The bytes of its checkpoint that are enough to open, write and read a table with so many tombstones.
    async fn needed_bytes(removed: usize) -> usize {
        let lake = table_with((0..removed).map(remove)).await;
        write(&lake.append("t", 2, ROW).await, 3).await.unwrap();
        assert_eq!(tombstones(&lake.open("t").await).await.unwrap(), removed, "the next checkpoint has them, too");
        let needed = wipe_tombstones(&lake.path("t/_delta_log/00000000000000000003.checkpoint.parquet"));
        let table = lake.append("t", 3, ROW).await;
        assert_eq!(table.txn_version("another").await.unwrap(), None);
        assert_eq!(lake.query(&table, "SELECT n FROM t").await, ["1", "1", "1"]);
        assert!(tombstones(&table).await.is_err(), "what reads the wiped bytes fails");
        needed
    }

    #[tokio::test]
    async fn a_late_round_needs_no_more_bytes_of_the_checkpoint_than_an_early_one() {
        let (early, late) = (needed_bytes(3_000).await, needed_bytes(36_000).await);
        assert!(late * 10 <= early * 11, "{early} bytes after five minutes, {late} after an hour");
    }

    #[tokio::test]
    async fn a_busy_table_forgets_the_files_that_were_replaced_at_once() {
        let lake = lake(1);
        lake.create("t", &[("n", DataType::Int64)], &[]).await;
        lake.append("t", 1, ROW).await;
        for version in 2..=1_000 {
            let entry = if version == 2 { remove(7) } else { json!({"commitInfo": {}}).to_string() };
            fs::write(lake.path(&format!("t/_delta_log/{version:020}.json")), entry).unwrap();
        }
        let table = lake.put("t", Change::overwrite(), 2, "SELECT CAST(2 AS BIGINT) AS n").await;
        assert_eq!((table.version(), tombstones(&table).await.unwrap()), (1_001, 2));
        write(&table, 1_001).await.unwrap();
        let table = lake.open("t").await;
        assert_eq!(tombstones(&table).await.unwrap(), 1, "that of another program stays");
        assert_eq!(lake.query(&table, "SELECT n FROM t").await, ["2"]);
        let file = fs::File::open(lake.path("t/_delta_log/00000000000000001001.checkpoint.parquet")).unwrap();
        let actions = ParquetRecordBatchReaderBuilder::try_new(file).unwrap().metadata().file_metadata().num_rows();
        assert_eq!(table.last_checkpoint(), Some((1_001, actions)));
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn live_files_of_several_row_groups_are_all_kept() {
        let add = |number: usize| {
            let path = format!("new-{number}.parquet");
            json!({"add": {"path": path, "partitionValues": {}, "size": 1, "modificationTime": 1, "dataChange": true}})
        };
        let action = |number: usize| if number.is_multiple_of(100) { remove(number) } else { add(number).to_string() };
        let actions = MOST_HELD + 5_000;
        let lake = table_with((0..actions).map(action)).await;
        let table = lake.open("t").await;
        assert_eq!(table.last_checkpoint().map(|(version, _)| version), Some(2));
        assert_eq!(table.live_files().await.unwrap().len(), actions - actions / 100 + 1);
        assert_eq!(tombstones(&table).await.unwrap(), actions / 100);
    }
}
