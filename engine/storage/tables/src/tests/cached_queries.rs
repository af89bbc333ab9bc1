//! When queries begin to use the cache, and which of their conditions it answers.

use std::sync::Arc;

use arrow::datatypes::DataType;
use chrono::DateTime;
use datafusion::datasource::TableProvider;
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::SessionContext;
use lake_engine_base::flow;
use lake_engine_sql::spark_sql;

use super::scan_filters::dropped_rows;
use crate::tests::*;

/// Those that the queries 1, 3, 6, 12, 14 and 19 of TPC-H have for single columns of `lineitem`, and one that widens a column.
const CONDITIONS: [&str; 7] = [
    "shipped <= date '1998-12-01' - interval '90' day",
    "shipped > date '1995-03-15'",
    "shipped >= date '1994-01-01' AND shipped < date '1994-01-01' + interval '1' year \
     AND discount BETWEEN 0.06 - 0.01 AND 0.06 + 0.01 AND quantity < 24",
    "way IN ('way 1', 'way 2') AND shipped >= date '1994-01-01'",
    "shipped >= date '1995-09-01' AND shipped < date '1995-09-01' + interval '1' month",
    "way = 'way 3' AND quantity >= 1 AND quantity <= 1 + 10",
    "discount > 0.055 AND quantity < 24",
];

/// What the scans of a plan that has run gave and read.
fn scanned(plan: &Arc<dyn ExecutionPlan>) -> (u64, u64) {
    let own = flow::read(plan.as_ref()).map_or((0, 0), |read| (read.rows - dropped_rows(plan) as u64, read.bytes));
    plan.children().into_iter().map(scanned).fold(own, |sum, below| (sum.0 + below.0, sum.1 + below.1))
}

/// How many rows the query has, how many its scans gave, and the bytes that these read.
async fn measure(session: &SessionContext, sql: &str) -> (u64, u64, u64) {
    let frame = spark_sql::query(session, sql).await.unwrap();
    let plan = frame.create_physical_plan().await.unwrap();
    let batches = collect(plan.clone(), session.task_ctx()).await.unwrap();
    let (given, bytes) = scanned(&plan);
    (batches.iter().map(|batch| batch.num_rows() as u64).sum(), given, bytes)
}

async fn items(lake: &Lake) -> Arc<dyn TableProvider> {
    let money = DataType::Decimal128(15, 2);
    let columns = [
        ("shipped", DataType::Date32),
        ("discount", money.clone()),
        ("quantity", money),
        ("way", DataType::Utf8),
        ("note", DataType::Utf8),
    ];
    lake.create("t", &columns, &[]).await;
    let written = "SELECT CAST(CAST(8035 + value % 2521 AS INT) AS DATE) AS shipped, \
                   CAST((value % 11) / 100.0 AS DECIMAL(15, 2)) AS discount, \
                   CAST(1 + value % 50 AS DECIMAL(15, 2)) AS quantity, 'way ' || (value % 7) AS way, \
                   md5(CAST(value AS VARCHAR)) AS note FROM generate_series(0, 8999)";
    Arc::new(DeltaTableProvider::new(lake.append("t", 1, written).await))
}

#[tokio::test]
async fn scans_of_files_and_of_the_cache_give_only_the_wanted_rows_in_both_versions() {
    let lake = lake(1);
    let table = items(&lake).await;
    let (config, runtime) = (session::local_config(1), lake.session.runtime_env());
    let spark = session::spark_at(config, runtime, lake.stores.clone(), DateTime::UNIX_EPOCH, None).unwrap();
    for (version, speaking) in [(1, &lake.session), (2, &spark)] {
        speaking.register_table("t", table.clone()).unwrap();
        for condition in CONDITIONS {
            let sql = format!("SELECT note FROM t WHERE {condition}");
            let (wanted, given_first, _) = measure(speaking, &sql).await;
            assert!((1..9_000).contains(&wanted), "version {version}: {condition}");
            let (found, given, _) = measure(speaking, &sql).await;
            assert_eq!([given_first, found, given], [wanted; 3], "version {version}: {condition}");
        }
    }
}

#[tokio::test]
async fn the_second_query_loads_all_columns_of_a_table_that_it_reads_twice_at_once() {
    let lake = lake(1);
    lake.session.register_table("t", items(&lake).await).unwrap();
    let sql = "SELECT note, discount FROM t UNION ALL SELECT note, quantity FROM t";
    assert!(measure(&lake.session, sql).await.2 > 0);
    measure(&lake.session, sql).await;
    assert_eq!(measure(&lake.session, sql).await, (18_000, 18_000, 0));
}
