//! Scans that use the cache of columns, against scans that do not.

mod columns;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use arrow::array::{ArrayRef, Int64Array};
use arrow::compute::concat_batches;
use datafusion::execution::memory_pool::MemoryConsumer;
use lake_engine_base::column_cache::{self, CacheCounts};
use lake_proto::ErrorClass;
use lake_proto::places::Places;
use parquet::arrow::ArrowWriter;
use parquet::file::properties::WriterProperties;
use serde_json::json;

use super::features::{add, field, metadata, protocol};
use super::*;
use crate::log::deletion_vectors::tests::inline;

fn counts(lake: &Lake) -> CacheCounts {
    column_cache::counts(lake.session.runtime_env().memory_pool.as_ref())
}

/// In the order in which they come.
async fn rows(lake: &Lake, table: &Snapshot, sql: &str) -> RecordBatch {
    let plan = lake.plan(DeltaTableProvider::new(table.clone()), sql).await;
    let schema = plan.schema();
    concat_batches(&schema, &lake.run(plan).await.unwrap()).unwrap()
}

/// Reads so many times with the cache, and compares each answer with that without it.
async fn compare(lake: &Lake, table: &Snapshot, sql: &str, times: usize) {
    lake.session.sql("SET lake.cached_columns = false").await.unwrap();
    let before = counts(lake);
    let expected = rows(lake, table, sql).await;
    assert_eq!(counts(lake), before, "{sql}");
    lake.session.sql("SET lake.cached_columns = true").await.unwrap();
    for time in 0..times {
        assert!(rows(lake, table, sql).await == expected, "read {time} of {sql}");
    }
}

/// Writes `n.parquet` of table `t`, in row groups of 10,000 rows.
fn data_file(lake: &Lake, columns: Vec<(&str, ArrayRef)>) -> std::fs::File {
    let batch = RecordBatch::try_from_iter(columns).unwrap();
    let properties =
        WriterProperties::builder().set_dictionary_enabled(false).set_max_row_group_row_count(Some(10_000)).build();
    std::fs::create_dir_all(lake.path("t")).unwrap();
    let file = std::fs::File::create(lake.path("t").join("n.parquet")).unwrap();
    let mut writer = ArrowWriter::try_new(file.try_clone().unwrap(), batch.schema(), Some(properties)).unwrap();
    writer.write(&batch).unwrap();
    writer.close().unwrap();
    file
}

/// A table of one file with 30,000 numbers from `first` on, in three row groups. Its log is the same for every `first`.
async fn numbers(lake: &Lake, first: u32, hidden: &[u64]) -> Snapshot {
    let values: ArrayRef = Arc::new(Int64Array::from_iter_values((first..first + 30_000).map(i64::from)));
    let file = data_file(lake, vec![("n", values)]);
    file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(1_000_000 + u64::from(first))).unwrap();
    let size = file.metadata().unwrap().len();
    let protocol = protocol(&["deletionVectors"], &["deletionVectors"]);
    let columns = json!([field("n", "long"), field("added", "string")]);
    let metadata = metadata(columns, &[], json!({"delta.enableDeletionVectors": "true"}));
    let vector = (!hidden.is_empty()).then(|| inline(hidden));
    lake.hand_written("t", &[&[protocol, metadata, add("n.parquet", size, 30_000, vector.as_ref())]]);
    lake.open("t").await
}

#[tokio::test]
async fn cached_rows_are_those_of_the_files_for_every_type_and_condition() {
    let lake = lake(1);
    let columns = [
        ("n", DataType::Int64),
        ("p", DataType::Utf8),
        ("k", DataType::Int32),
        ("d", DataType::Date32),
        ("m", DataType::Decimal128(15, 2)),
        ("w", DataType::Utf8),
        ("s", DataType::Utf8),
        ("f", DataType::Float64),
        ("b", DataType::Boolean),
    ];
    lake.create("t", &columns, &["p"]).await;
    let written = "SELECT value AS n, CASE WHEN value < 9000 THEN 'a' END AS p, CAST(value % 50 AS INT) AS k, \
                   CAST(CAST(NULLIF(value % 3000, 7) AS INT) AS DATE) AS d, \
                   CAST(NULLIF(value % 11, 3) - 5 AS DECIMAL(15, 2)) AS m, \
                   CASE WHEN value % 5 > 0 THEN 'one of a few words ' || (value % 5) END AS w, \
                   md5(CAST(value AS VARCHAR)) AS s, CAST(value AS DOUBLE) AS f, value % 3 = 0 AS b \
                   FROM generate_series(0, 17999)";
    let table = lake.append("t", 1, written).await;
    compare(&lake, &table, "SELECT * FROM t", 3).await;
    for condition in [
        "n = 8500",
        "n > 8191 AND n <= 9001",
        "n IN (1, 8192, 12000, 17999)",
        "n NOT IN (1, 8192, 12000, 17999) AND 3 > k",
        "k IN (1, 7, 20, 49) AND b",
        "d >= DATE '1971-01-01' AND d < DATE '1972-01-01' AND m BETWEEN -1 AND 2",
        "d IS NULL",
        "m <> 0 AND f < 500",
        "w IS NULL",
        "w LIKE '%2' OR w IS NULL",
        "w <> 'one of a few words 1' AND s LIKE 'a%'",
        "k = 3 OR w = 'one of a few words 4'",
        "p IS NULL AND k < n % 7",
    ] {
        let before = counts(&lake).hits;
        compare(&lake, &table, &format!("SELECT s, p, m, w, n FROM t WHERE {condition}"), 1).await;
        assert!(counts(&lake).hits > before, "{condition}");
    }
}

#[tokio::test]
async fn columns_that_only_the_filter_reads_get_placeholders_and_the_same_rows_stay() {
    let lake = lake(1);
    let columns = [("n", DataType::Int64), ("k", DataType::Int32), ("w", DataType::Utf8), ("s", DataType::Utf8)];
    lake.create("t", &columns, &[]).await;
    // `s` has a dictionary in some blocks only.
    let written = "SELECT value AS n, CAST(NULLIF(value % 50, 9) AS INT) AS k, \
                   CASE WHEN value % 1000 = 1 THEN 'bob' WHEN value % 7 > 0 THEN 'ann' END AS w, \
                   CASE WHEN value % 20000 < 9000 THEN 'x' ELSE md5(CAST(value AS VARCHAR)) END AS s \
                   FROM generate_series(0, 59999)";
    let table = lake.append("t", 1, written).await;
    compare(&lake, &table, "SELECT * FROM t", 2).await;
    for condition in [
        "w = 'ann'",
        "w IS NULL OR w = 'ann'",
        "w IS NULL",
        "k > 3 AND k < 47 AND w <> 'bob'",
        "k > 3 AND k <> 20",
        "k > 3 AND (k < 40 OR w = 'ann')",
        "k > 3 AND k % 5 > 0",
        "k > 3 AND k < n",
        "s > '8'",
        "k IN (1, 2, 3, 20, 30, 49) AND s <> 'y'",
    ] {
        compare(&lake, &table, &format!("SELECT n FROM t WHERE {condition}"), 2).await;
    }
    let plan = lake.plan(DeltaTableProvider::new(table), "SELECT n FROM t WHERE k > 3").await;
    let scan = exact_filter::put(plan).unwrap().children()[0].clone();
    let batches = collect(scan, lake.session.task_ctx()).await.unwrap();
    let keys = batches.last().unwrap().column_by_name("k").unwrap();
    let keys: &arrow::array::Int32Array = keys.as_any().downcast_ref().unwrap();
    assert!(keys.len() > 1 && keys.iter().all(|key| key == Some(0)), "{keys:?}");
}

#[tokio::test]
async fn the_second_read_loads_only_the_row_groups_that_it_needs() {
    let lake = lake(1);
    let table = numbers(&lake, 0, &[]).await;
    compare(&lake, &table, "SELECT n FROM t", 1).await;
    compare(&lake, &table, "SELECT n FROM t LIMIT 5", 2).await;
    assert_eq!(counts(&lake), CacheCounts::default());
    compare(&lake, &table, "SELECT n FROM t WHERE n = 15000", 2).await;
    assert_eq!((counts(&lake).loads, counts(&lake).hits), (1, 1));
}

#[tokio::test]
async fn deleted_rows_stay_out_and_the_order_stays_when_a_part_is_cached() {
    let lake = lake(1);
    let table = numbers(&lake, 0, &[0, 9_999, 10_000, 18_191, 18_192, 19_999, 29_999]).await;
    compare(&lake, &table, "SELECT n FROM t WHERE n >= 10000 AND n < 20000", 3).await;
    assert_eq!(counts(&lake).loads, 1);
    compare(&lake, &table, "SELECT added, n FROM t", 3).await;
    assert_eq!(rows(&lake, &table, "SELECT n FROM t").await.num_rows(), 29_993);
}

#[tokio::test]
async fn a_table_that_is_made_again_with_the_same_names_has_its_own_rows() {
    let lake = lake(1);
    for first in [0, 1] {
        let table = numbers(&lake, first, &[]).await;
        let before = counts(&lake).hits;
        compare(&lake, &table, "SELECT n FROM t", 3).await;
        assert!(counts(&lake).hits > before);
        std::fs::remove_dir_all(lake.path("t")).unwrap();
    }
}

#[tokio::test]
async fn a_job_without_the_right_gets_no_cached_row() {
    let lake = lake(1);
    let table = numbers(&lake, 0, &[]).await;
    compare(&lake, &table, "SELECT n FROM t", 3).await;
    let before = counts(&lake);
    let stores = Stores::default().with_places(Places::named(BTreeMap::new()));
    let other = session::session(session::local_config(1), lake.session.runtime_env(), Arc::new(stores));
    let plan = lake.plan(DeltaTableProvider::new(table), "SELECT n FROM t").await;
    let error = lake_engine_base::EngineError::from(collect(plan, other.task_ctx()).await.unwrap_err());
    assert_eq!(error.class(), ErrorClass::Denied, "{error}");
    assert!(before.hits > 0 && counts(&lake) == before);
}

#[tokio::test]
async fn a_query_gets_all_of_the_memory_and_scans_go_on_without_the_cache() {
    let lake = lake(1);
    let table = numbers(&lake, 0, &[]).await;
    compare(&lake, &table, "SELECT n FROM t", 2).await;
    let pool = lake.session.runtime_env().memory_pool.clone();
    assert!(counts(&lake).bytes > 0 && pool.reserved() == 0);
    let memory = MemoryConsumer::new("a large query").register(&pool);
    memory.try_grow(256 << 20).unwrap();
    compare(&lake, &table, "SELECT n FROM t", 3).await;
    assert_eq!(counts(&lake).bytes, 0);
    drop(memory);
    compare(&lake, &table, "SELECT n FROM t", 1).await;
    assert!(counts(&lake).bytes > 0);
}
