//! Versions of tables on disk, searched for the one that broke a condition.

use arrow::datatypes::{Field, Schema};
use lake_engine_delta::{Change, CommitRequest, Shape, commit};
use lake_proto::ErrorClass;

use super::*;
use crate::maintain::Resources;
use crate::tests::{Lake, lake, request};

const PAGES: &str = "http://m1:8080/";

/// A table with a version for each of these, which adds the rows to those before it.
async fn written(versions: &[&str]) -> Lake {
    let lake = lake(1);
    lake.create("t", &[("n", DataType::Int64)], &[]).await;
    for (rows, run) in versions.iter().zip(1..) {
        append(&lake, rows, run).await;
    }
    lake
}

async fn append(lake: &Lake, rows: &str, run: i64) {
    let table = lake.open("t").await;
    let sql = format!("SELECT CAST(column1 AS BIGINT) AS n FROM (VALUES {rows})");
    let adds = lake.write(&table, &sql).await.adds;
    let user_metadata = Some(format!("app-{run}"));
    let request = CommitRequest { user_metadata, ..request(Change::append(), adds, run) };
    commit(&lake.stores, &table, request).await.unwrap();
}

/// In all versions.
fn wanted(lake: &Lake, condition: &str) -> BisectOptions {
    BisectOptions {
        condition: condition.to_owned(),
        from: None,
        to: None,
        pages: Some(PAGES.to_owned()),
        report: |_, _| {},
        limits: Limits::Own(Resources { cores: 1, memory_bytes: 256 << 20, spill_directory: lake.path("spill") }),
    }
}

async fn found(lake: &Lake, wanted: &BisectOptions) -> Result<Bisected, Fault> {
    bisect(&Warehouse::at(lake.location("").as_str()).unwrap(), "t", wanted).await
}

#[tokio::test]
async fn the_run_that_broke_a_condition_is_found_with_its_page() {
    let lake = written(&["(1), (2)", "(3)", "(4), (5)", "(-1), (NULL)", "(6)", "(-2)", "(3)"]).await;
    let rows = found(&lake, &wanted(&lake, "N > 0")).await.unwrap();
    let commit = rows.broken_by.clone().unwrap();
    assert_eq!((commit.version, commit.job.as_deref(), rows.rows), (4, Some("job"), Some(2)), "{rows}");
    assert_eq!(rows.page.as_deref(), Some("http://m1:8080/applications/app-4"));
    let text = rows.to_string();
    assert!(text.starts_with("version 4 of 2") && text.contains(" broke 'N > 0' in 2 rows\n"), "{text}");
    assert!(text.ends_with("  WRITE of job job, run app-4\n  http://m1:8080/applications/app-4\n"), "{text}");

    let together = found(&lake, &wanted(&lake, "count(n) = count(DISTINCT n)")).await.unwrap();
    assert_eq!((together.broken_by.map(|commit| commit.version), together.rows), (Some(7), None));
}

#[tokio::test]
async fn a_search_needs_a_version_that_meets_the_condition_and_a_later_one_that_does_not() {
    let lake = written(&["(-1)", "(1)", "(2)"]).await;
    let all = wanted(&lake, "n > 0");
    let late = BisectOptions { from: Some(AsOf::Version(2)), ..all.clone() };
    let late = found(&lake, &late).await.unwrap();
    assert_eq!((late.is_broken, &late.broken_by, late.rows), (true, &None, Some(1)));
    assert!(late.to_string().starts_with("version 2 breaks 'n > 0' in 1 row already: "), "{late}");
    let met = found(&lake, &wanted(&lake, "n < 5")).await.unwrap();
    assert_eq!((met.is_broken, met.to_string().as_str().split(':').next()), (false, Some("version 3 meets 'n < 5'")));
    let turned = BisectOptions { from: Some(AsOf::Version(2)), to: Some(AsOf::Version(1)), ..all };
    assert_eq!(found(&lake, &turned).await.unwrap_err().code, "usage");
}

#[tokio::test]
async fn a_version_without_rows_meets_a_condition_that_is_null_over_it() {
    let lake = written(&["(1)", "(2)", "(3)", "(4)"]).await;
    let sum = found(&lake, &wanted(&lake, "sum(n) < 5")).await.unwrap();
    assert_eq!(sum.broken_by.map(|commit| commit.version), Some(3));
    let never = found(&lake, &wanted(&lake, "count(n) > 9")).await.unwrap();
    assert_eq!((never.is_broken, never.broken_by), (true, None));
}

#[tokio::test]
async fn versions_without_the_column_meet_the_condition() {
    let lake = written(&["(1)", "(2)"]).await;
    let table = lake.open("t").await;
    let fields = vec![Field::new("n", DataType::Int64, true), Field::new("price", DataType::Float64, true)];
    let (schema, partition_by, properties) = (Arc::new(Schema::new(fields)), Vec::new(), Vec::new());
    let wider = table.reshaped(&Shape { schema, partition_by, properties }).unwrap();
    commit(&lake.stores, &wider, request(Change::append(), Vec::new(), 3)).await.unwrap();
    let found = found(&lake, &wanted(&lake, "price IS NOT NULL")).await.unwrap();
    assert_eq!((found.broken_by.map(|commit| commit.version), found.rows), (Some(3), Some(2)));
}

#[tokio::test]
async fn what_is_no_condition_over_the_table_is_refused() {
    let lake = written(&["(1)"]).await;
    for (condition, expected) in [
        ("n + 1", "expected a condition"),
        ("nope > 1", "'nope'"),
        ("n > rand()", "another answer each time"),
        ("SELECT 1", "condition 'SELECT 1'"),
        ("n >", "condition 'n >'"),
    ] {
        let error = found(&lake, &wanted(&lake, condition)).await.unwrap_err();
        assert_eq!(error.class, ErrorClass::InvalidJob, "{condition}: {error}");
        assert!(error.message.contains(expected), "{condition}: {error}");
    }
}
