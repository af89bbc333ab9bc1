use arrow::array::AsArray;
use arrow::datatypes::{DataType, Int64Type};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::physical_plan::ExecutionPlanProperties;
use lake_engine_delta::DeltaFilesScanExec;
use lake_engine_session::codec::{codec, decode_plan, encode_plan};
use lake_engine_session::functions::functions;
use lake_engine_session::runner::fresh_query_id;
use lake_engine_session::session;
use lake_proto::Fault;

use super::*;
use crate::maintain::{OptimizeOptions, Optimized, Resources, Warehouse, optimize};
use crate::tests::{Lake, lake};

const NUMBERS: [(&str, DataType); 3] =
    [("customer", DataType::Int64), ("day", DataType::Int64), ("n", DataType::Int64)];

/// Rows that come in no order of customers and days.
fn numbers(first: i64, last: i64) -> String {
    let (customer, day) = ("value * 7919 % 10007", "value * 104729 % 365");
    format!("SELECT {customer} AS customer, {day} AS day, value AS n FROM generate_series({first}, {last})")
}

async fn clustered(lake: &Lake, by: &str, target_bytes: u64) -> Result<Optimized, Fault> {
    let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
    let resources = Resources { cores: 2, memory_bytes: 256 << 20, spill_directory: lake.path("spill") };
    let options = OptimizeOptions {
        target_bytes: Some(target_bytes),
        cluster_by: by.split(' ').map(str::to_owned).collect(),
        ..OptimizeOptions::default()
    };
    optimize(&warehouse, "t", options, resources).await
}

async fn summary(lake: &Lake) -> Vec<String> {
    let sql = "SELECT count(*), sum(customer), sum(day), sum(n), sum(customer * day), sum(n * customer) FROM t";
    lake.query(&lake.open("t").await, sql).await
}

/// Files that queries for a twentieth of the customers in a twentieth of the days open, and those that there are.
async fn scanned(lake: &Lake) -> (usize, usize) {
    let table = lake.open("t").await;
    let (mut read, mut total) = (0, 0);
    for (customer, day) in (0..16).map(|query| (500 + query % 4 * 2500, 20 + query / 4 * 90)) {
        let sql = format!(
            "SELECT n FROM t WHERE customer BETWEEN {customer} AND {} AND day BETWEEN {day} AND {}",
            customer + 499,
            day + 17
        );
        let plan = lake.plan(DeltaTableProvider::new(table.clone()), &sql).await;
        let files = DeltaFilesScanExec::files(&plan);
        read += files.read;
        total += files.total;
    }
    (read, total)
}

#[tokio::test(flavor = "multi_thread")]
async fn conditions_on_two_columns_open_a_fifth_of_the_files_and_a_repeat_writes_nothing() {
    let lake = lake(1);
    lake.create("t", &NUMBERS, &[]).await;
    for run in 0..4 {
        lake.append("t", run + 1, &numbers(run * 25_000, run * 25_000 + 24_999)).await;
    }
    let expected = summary(&lake).await;
    assert_eq!(scanned(&lake).await, (64, 64));
    let bytes: u64 = lake.open("t").await.live_files().await.unwrap().iter().map(|file| file.size).sum();
    // Small enough that a file has the rows of one batch, which is the least.
    let done = clustered(&lake, "customer day", bytes / 20).await.unwrap();
    assert!(done.files_removed == 4 && done.files_added > 10, "{done}");
    assert_eq!(summary(&lake).await, expected);
    let (read, total) = scanned(&lake).await;
    assert!(read * 5 <= total, "{read} of {total}");
    let again = clustered(&lake, "DAY customer", bytes / 20).await.unwrap();
    assert_eq!((again.version, again.to_string().as_str()), (None, "no files to cluster\n"));
    // Of what comes later, only that is touched.
    for run in 4..6 {
        lake.append("t", run + 1, &numbers(run * 25_000, run * 25_000 + 99)).await;
    }
    let expected = summary(&lake).await;
    let later = clustered(&lake, "customer day", bytes / 20).await.unwrap();
    assert_eq!((later.files_removed, later.files_added), (2, 1), "{later}");
    assert_eq!(summary(&lake).await, expected);
}

const KINDS: [(&str, DataType); 7] = [
    ("part", DataType::Utf8),
    ("n", DataType::Int64),
    ("few", DataType::Int32),
    ("amount", DataType::Float64),
    ("note", DataType::Utf8),
    ("day", DataType::Date32),
    ("same", DataType::Boolean),
];

#[tokio::test(flavor = "multi_thread")]
async fn rows_stay_the_same_whatever_they_are_clustered_by() {
    let lake = lake(2);
    lake.create("t", &KINDS, &["part"]).await;
    for run in 1..=4 {
        let sql = format!(
            "SELECT CASE WHEN value % 2 = 0 THEN 'a' END AS part, value AS n, \
             CASE WHEN value % 3 > 0 THEN CAST(value % 4 AS INT) END AS few, CAST(value % 17 AS DOUBLE) / 8 AS amount, \
             CASE WHEN value % 5 > 0 THEN 'note ' || CAST(value % 13 AS VARCHAR) END AS note, \
             CAST('2026-01-' || CAST(value % 19 + 10 AS VARCHAR) AS DATE) AS day, true AS same \
             FROM generate_series({}, {})",
            run * 50,
            run * 50 + 49
        );
        lake.append("t", run, &sql).await;
    }
    let all = "SELECT * FROM t ORDER BY n";
    let expected = lake.query(&lake.open("t").await, all).await;
    // Later the files of both partitions are clustered by other columns, and larger than they are to be.
    for (by, target_bytes, files) in
        [("few note", 1 << 20, 8), ("amount", 100, 2), ("same", 100, 2), ("n day amount few", 100, 2)]
    {
        let done = clustered(&lake, by, target_bytes).await.unwrap();
        assert_eq!((done.files_removed, done.files_added), (files, 2), "{by}");
        assert_eq!(lake.query(&lake.open("t").await, all).await, expected, "{by}");
    }
    for (by, expected) in [("part", "partitions the table"), ("nope", "no 'nope'")] {
        let error = clustered(&lake, by, 1 << 20).await.unwrap_err();
        assert!(error.code == "cluster-by" && error.message.contains(expected), "{error:?}");
    }
}

#[tokio::test]
async fn a_task_that_has_none_of_the_files_gets_no_partition_for_them() {
    let lake = lake(1);
    lake.create("t", &NUMBERS, &[]).await;
    let table = lake.append("t", 1, &numbers(1, 1000)).await;
    let files = table.live_files().await.unwrap().to_vec();
    let plan = scan(table, files, vec![0, 1], Arc::new(lake.session.state())).await.unwrap();
    assert_eq!(plan.output_partitioning().partition_count(), 1);
    let emptied = plan.transform_up(|node| {
        if !node.children().is_empty() {
            return Ok(Transformed::no(node));
        }
        let none = MemorySourceConfig::try_new(&[], node.schema(), None)?;
        let none: Arc<dyn ExecutionPlan> = DataSourceExec::from_data_source(none);
        Ok(Transformed::yes(none))
    });
    assert_eq!(emptied.unwrap().data.output_partitioning().partition_count(), 0);
}

#[tokio::test]
async fn the_order_is_the_same_after_a_trip_through_bytes() {
    let lake = lake(1);
    lake.create("t", &NUMBERS, &[]).await;
    let table = lake.append("t", 1, &numbers(1, 1000)).await;
    let files = table.live_files().await.unwrap().to_vec();
    let plan = scan(table, files, vec![0, 1], Arc::new(lake.session.state())).await.unwrap();
    let bytes = encode_plan(&plan, codec().as_ref()).unwrap();
    let (query, runtime) = (fresh_query_id().unwrap(), lake.session.runtime_env());
    let context = session::task_context(None, &query, lake.session.copied_config(), &functions(), runtime);
    let travelled = decode_plan(&bytes, &context, codec().as_ref()).unwrap();
    let context = Arc::new(context);
    let mut orders = Vec::new();
    for plan in [plan, travelled] {
        let batches: Vec<_> = execute_stream(plan, context.clone()).unwrap().try_collect().await.unwrap();
        let numbers = batches.iter().flat_map(|batch| batch.column(2).as_primitive::<Int64Type>().values().to_vec());
        orders.push(numbers.collect::<Vec<i64>>());
    }
    assert_eq!(orders[0], orders[1]);
    assert!(orders[0].len() == 1000 && !orders[0].is_sorted());
}
