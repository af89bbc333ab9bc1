//! Tables in an object store: how many requests they cost, and how many of these wait at once.

use std::sync::atomic::Ordering;

use arrow::array::{ArrayRef, AsArray, Int64Array};
use arrow::datatypes::Int64Type;
use datafusion::execution::memory_pool::MemoryConsumer;
use futures::StreamExt;
use lake_engine_base::column_cache;
use lake_engine_testing::bucket::{BUCKET, Bucket};
use lake_engine_testing::counted::count_reads;
use lake_proto::ErrorClass;
use object_store::ObjectStoreExt;
use parquet::arrow::ArrowWriter;
use parquet::file::properties::WriterProperties;
use serde_json::json;

use super::features::{add, field, metadata, protocol};
use super::*;
use crate::log::deletion_vectors::tests::inline;
use crate::snapshot::changed::last_change;

/// A table of the numbers from 0 on, in `files` files of `groups` row groups with `rows` each. `m` is `n % 1000`.
async fn numbers(lake: &Lake, [files, groups, rows]: [usize; 3], hidden: &[u64]) -> (Arc<Bucket>, Snapshot) {
    let bucket = Bucket::new(&lake.stores);
    let mut actions = vec![
        protocol(&["deletionVectors"], &["deletionVectors"]),
        metadata(json!([field("n", "long"), field("m", "long")]), &[], json!({})),
    ];
    for file in 0..files {
        let values = (0..).skip(file * groups * rows).take(groups * rows);
        let n: ArrayRef = Arc::new(Int64Array::from_iter_values(values.clone()));
        let m: ArrayRef = Arc::new(Int64Array::from_iter_values(values.map(|n: i64| n % 1_000)));
        let batch = RecordBatch::try_from_iter([("n", n), ("m", m)]).unwrap();
        let properties =
            WriterProperties::builder().set_dictionary_enabled(false).set_max_row_group_row_count(Some(rows)).build();
        let mut writer = ArrowWriter::try_new(Vec::new(), batch.schema(), Some(properties)).unwrap();
        writer.write(&batch).unwrap();
        let (name, bytes) = (format!("{file:03}.parquet"), writer.into_inner().unwrap());
        let vector = (!hidden.is_empty()).then(|| inline(hidden));
        actions.push(add(&name, bytes.len() as u64, groups * rows, vector.as_ref()));
        bucket.objects.put(&format!("t/{name}").into(), bytes.into()).await.unwrap();
    }
    let entry: Vec<String> = actions.iter().map(ToString::to_string).collect();
    bucket.objects.put(&format!("t/_delta_log/{:020}.json", 0).into(), entry.join("\n").into()).await.unwrap();
    (bucket, DeltaTable::open(&lake.stores, &location()).await.unwrap().unwrap())
}

fn location() -> Url {
    Url::parse(&format!("{BUCKET}/t")).unwrap()
}

/// The first column in the order in which its rows come.
async fn column(lake: &Lake, table: &Snapshot, sql: &str) -> Vec<i64> {
    let plan = lake.plan(DeltaTableProvider::new(table.clone()), sql).await;
    let batches = collect(plan, lake.session.task_ctx()).await.unwrap();
    batches.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec()).collect()
}

#[tokio::test]
async fn a_log_is_listed_once_and_its_entry_is_read_once() {
    let lake = lake(1);
    numbers(&lake, [3, 1, 5], &[]).await;
    let reads = count_reads(&lake.stores, &location());
    let table = DeltaTable::open(&lake.stores, &location()).await.unwrap().unwrap();
    assert_eq!(table.live_files().await.unwrap().len(), 3);
    assert_eq!(table.txn_version("job").await.unwrap(), None);
    last_change(&table).await.unwrap();
    assert_eq!(reads.load(Ordering::SeqCst), 2);
}

#[tokio::test]
async fn rows_are_counted_without_their_files_unless_the_log_lacks_a_count() {
    let lake = lake(1);
    let (bucket, table) = numbers(&lake, [3, 2, 5_000], &[0, 7]).await;
    assert_eq!(lake.query(&table, "SELECT count(*) FROM t").await, ["29994"]);
    assert_eq!(lake.query(&table, "SELECT count(*) FROM (SELECT 1 FROM t LIMIT 9000)").await, ["9000"]);
    assert_eq!(bucket.take_counts().0, 0);
    assert_eq!(lake.query(&table, "SELECT count(*) FROM t WHERE m < 8").await, ["234"]);

    let size = table.live_files().await.unwrap()[0].size;
    let path = format!("t/{}", table.live_files().await.unwrap()[0].path);
    bucket.objects.copy(&path.into(), &"t/copy.parquet".into()).await.unwrap();
    let mut uncounted = add("copy.parquet", size, 0, None);
    uncounted["add"]["stats"] = json!(null);
    bucket.objects.put(&format!("t/_delta_log/{:020}.json", 1).into(), uncounted.to_string().into()).await.unwrap();
    let table = DeltaTable::open(&lake.stores, &location()).await.unwrap().unwrap();
    assert_eq!(lake.query(&table, "SELECT count(*) FROM t").await, ["39994"]);
}

#[tokio::test]
async fn a_small_file_is_one_request_and_many_wait_at_once() {
    let lake = lake(1);
    let (bucket, table) = numbers(&lake, [200, 2, 5], &[]).await;
    for (sql, step) in [("SELECT n FROM t", 1), ("SELECT n FROM t WHERE m >= 0 AND n % 2 = 0", 2)] {
        assert!(column(&lake, &table, sql).await.into_iter().eq((0..2_000).step_by(step)), "{sql}");
        let (requests, at_once) = bucket.take_counts();
        assert!(requests == 200 && (16..=64).contains(&at_once), "{sql}: {requests}, {at_once} at once");
    }
}

#[tokio::test]
async fn row_groups_are_read_ahead_without_their_deleted_rows_also_for_the_cache() {
    let lake = lake(1);
    let hidden = [0, 1_999, 2_000, 50_007, 99_999];
    let (bucket, table) = numbers(&lake, [1, 50, 2_000], &hidden).await;
    let live = || (0..100_000).filter(|n: &i64| !hidden.contains(&n.unsigned_abs()));
    for is_cached in [false, false, true] {
        assert!(column(&lake, &table, "SELECT n, m FROM t").await.into_iter().eq(live()));
        let (requests, at_once) = bucket.take_counts();
        let is_right = if is_cached { requests == 1 } else { requests == 51 && at_once >= 16 };
        assert!(is_right, "{requests}, {at_once} at once");
    }
    assert!(column_cache::counts(lake.session.runtime_env().memory_pool.as_ref()).hits > 0);
    lake.session.sql("SET lake.cached_columns = false").await.unwrap();
    assert!(
        column(&lake, &table, "SELECT n FROM t WHERE m = 7").await.into_iter().eq(live().filter(|n| n % 1_000 == 7))
    );
    bucket.take_counts();
    assert_eq!(column(&lake, &table, "SELECT m FROM t WHERE n = 70123").await, [123]);
    assert_eq!(bucket.take_counts().0, 2, "one for each column of one row group");
    assert_eq!(column(&lake, &table, "SELECT n FROM t ORDER BY n DESC LIMIT 2").await, [99_998, 99_997]);
    let join =
        "SELECT t.m FROM (VALUES (5), (50007), (60008)) AS few(k) JOIN t ON t.n = few.k WHERE t.m < 9 ORDER BY 1";
    assert_eq!(column(&lake, &table, join).await, [5, 8]);
}

#[tokio::test]
async fn a_limit_or_a_dropped_stream_ends_the_reading_and_frees_the_memory() {
    let lake = lake(1);
    let (bucket, table) = numbers(&lake, [200, 1, 10], &[]).await;
    assert_eq!(column(&lake, &table, "SELECT n FROM t LIMIT 3").await, [0, 1, 2]);
    assert_eq!(bucket.take_counts().0, 1);
    let plan = lake.plan(DeltaTableProvider::new(table), "SELECT n FROM t").await;
    let pool = lake.session.runtime_env().memory_pool.clone();
    let mut rows = plan.execute(0, lake.session.task_ctx()).unwrap();
    rows.next().await.unwrap().unwrap();
    assert!(pool.reserved() > 0);
    drop(rows);
    assert_eq!(pool.reserved(), 0);
    assert!(bucket.take_counts().0 <= 34);
    for _ in 0..1_000 {
        tokio::task::yield_now().await;
    }
    assert_eq!(bucket.take_counts().0, 0);
}

#[tokio::test]
async fn without_memory_files_are_read_in_turn() {
    let lake = lake(1);
    let (bucket, table) = numbers(&lake, [20, 1, 10], &[]).await;
    let memory = MemoryConsumer::new("a large query").register(&lake.session.runtime_env().memory_pool);
    memory.try_grow(256 << 20).unwrap();
    assert!(column(&lake, &table, "SELECT n FROM t").await.into_iter().eq(0..200));
    assert_eq!(bucket.take_counts(), (20, 1));
}

#[tokio::test]
async fn a_file_that_is_cut_off_or_gone_is_named() {
    let lake = lake(1);
    let (bucket, table) = numbers(&lake, [20, 1, 10], &[]).await;
    let path = "t/013.parquet".into();
    bucket.objects.put(&path, "PAR1".into()).await.unwrap();
    for class in [ErrorClass::DataQuality, ErrorClass::NotFound] {
        let plan = lake.plan(DeltaTableProvider::new(table.clone()), "SELECT n FROM t").await;
        let error = lake.run(plan).await.unwrap_err();
        assert!(error.class() == class && error.to_string().contains("013.parquet"), "{error}");
        bucket.objects.delete(&path).await.unwrap();
    }
}

#[tokio::test]
async fn the_files_of_a_task_are_finished_side_by_side() {
    let lake = lake(1);
    let bucket = Bucket::new(&lake.stores);
    let schema = Arc::new(Schema::new(["p", "n"].map(|name| Field::new(name, DataType::Int64, true)).to_vec()));
    let new = NewTable { name: "t".to_owned(), schema, partition_by: vec!["p".to_owned()], properties: [].into() };
    let spec = WriteSpec::create(&location(), &new, 128 << 20).unwrap();
    let written = lake.write_with(spec, "SELECT value % 100 AS p, value AS n FROM range(1000)").await.unwrap();
    let (requests, at_once) = bucket.take_counts();
    assert!(written.adds.len() == 100 && requests == 100 && at_once >= 16, "{requests}, {at_once} at once");
}
