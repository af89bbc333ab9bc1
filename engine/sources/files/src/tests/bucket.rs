//! Parquet files in an object store: how many requests they cost, and how many of these wait at once.

use arrow::array::AsArray;
use arrow::datatypes::Int64Type;
use lake_engine_testing::bucket::{BUCKET, Bucket};
use object_store::ObjectStoreExt;

use super::binary::{numbers, parquet_bytes};
use super::*;

/// The ids in the order of one task, the requests after planning, and the most of them at once.
async fn read(files: usize, rows: usize, group_rows: usize, sql: &str) -> (Vec<i64>, usize, usize) {
    let fixture = Fixture::new();
    let bucket = Bucket::new(&fixture.stores);
    let all = numbers(i64::try_from(files * rows).unwrap());
    for file in 0..files {
        let bytes = parquet_bytes(&all.slice(file * rows, rows), group_rows);
        bucket.objects.put(&format!("in/{file:03}.parquet").into(), bytes.into()).await.unwrap();
    }
    fixture.context.sql("SET datafusion.execution.target_partitions = 1").await.unwrap();
    let source = FilesSource::new(FileFormat::Parquet, format!("{BUCKET}/in/"), ParseMode::FailFast);
    let plan = fixture.plan(&source, sql).await.unwrap();
    bucket.take_counts();
    let batches = collect(plan, fixture.context.task_ctx()).await.unwrap();
    assert_eq!(fixture.context.runtime_env().memory_pool.reserved(), 0);
    let ids = batches.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec());
    let (requests, at_once) = bucket.take_counts();
    (ids.collect(), requests, at_once)
}

#[tokio::test]
async fn a_small_file_is_one_request_and_many_wait_at_once() {
    let (ids, requests, at_once) = read(100, 10, 5, "SELECT id FROM src WHERE id % 10 <> 3 AND id >= 0").await;
    assert!(ids.into_iter().eq((0..1_000).filter(|id| id % 10 != 3)));
    assert!(requests == 100 && at_once >= 16, "{requests}, {at_once} at once");
}

#[tokio::test]
async fn row_groups_are_read_ahead_in_their_order_with_one_footer() {
    let (ids, requests, at_once) = read(1, 100_000, 2_000, "SELECT id FROM src").await;
    assert!(ids.into_iter().eq(0..100_000));
    assert!(requests == 51 && at_once >= 16, "{requests}, {at_once} at once");
}

#[tokio::test]
async fn a_limit_reads_nothing_ahead() {
    assert_eq!(read(100, 10, 10, "SELECT id FROM src LIMIT 3").await, (vec![0, 1, 2], 1, 1));
}
