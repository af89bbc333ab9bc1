//! Versions of tables on disk, compared.

use arrow::datatypes::{DataType, Field};
use lake_engine_delta::{Change, Shape, commit};
use lake_proto::ErrorClass;

use super::*;
use crate::maintain::Resources;
use crate::tests::{Lake, lake, request};

const COLUMNS: [(&str, DataType); 2] = [("id", DataType::Int64), ("name", DataType::Utf8)];

/// Replaces all rows of the table.
async fn put(lake: &Lake, run: i64, rows: &str) {
    let sql = format!("SELECT column1 AS id, column2 AS name FROM (VALUES {rows})");
    lake.put("t", Change::overwrite(), run, &sql).await;
}

/// Versions 1 and 2 have these rows.
async fn written(before: &str, after: &str) -> Lake {
    let lake = lake(1);
    lake.create("t", &COLUMNS, &[]).await;
    put(&lake, 1, before).await;
    put(&lake, 2, after).await;
    lake
}

/// From version 1 to the newest one.
fn wanted(keys: Vec<String>) -> DiffOptions {
    let resources = Resources { cores: 2, memory_bytes: 1 << 30, spill_directory: std::env::temp_dir() };
    DiffOptions { from: AsOf::Version(1), to: None, keys, examples: 20, limits: Limits::Own(resources) }
}

fn warehouse(lake: &Lake) -> Warehouse {
    Warehouse::at(lake.location("").as_str()).unwrap()
}

async fn found(lake: &Lake, keys: &[&str]) -> TableDiff {
    let keys = keys.iter().map(|key| (*key).to_owned()).collect();
    diff(&warehouse(lake), "t", &wanted(keys)).await.unwrap()
}

#[tokio::test]
async fn rows_are_added_removed_or_changed_by_their_keys() {
    let lake = written("(1, 'a'), (2, 'b'), (3, 'c')", "(4, 'd'), (2, NULL), (1, 'a')").await;
    let found = found(&lake, &["ID"]).await;
    assert_eq!((found.added, found.removed, found.changed), (1, 1, 1));
    let text = found.to_string();
    let lines: Vec<&str> = text.lines().skip(1).map(str::trim).collect();
    let expected = [
        "1 row added, 1 row removed, 1 row changed, by id",
        "+ id = 4, name = d",
        "- id = 3, name = c",
        "~ id = 2: name b -> NULL",
    ];
    assert_eq!(lines, expected);
    assert!(text.starts_with(&format!("{}: version 1 to version 2\n", lake.location("t"))), "{text}");
}

#[tokio::test]
async fn without_keys_each_row_counts_as_often_as_it_is_there() {
    let lake = written("(1, 'a'), (1, 'a'), (2, 'b')", "(2, 'b'), (2, 'b'), (1, 'a'), (3, 'c')").await;
    let found = found(&lake, &[]).await;
    assert_eq!((found.added, found.removed, found.changed, found.keys.len()), (2, 1, 0, 0));
    assert_eq!((found.added_rows.len(), found.removed_rows.len(), found.changed_rows.len()), (2, 1, 0));
}

#[tokio::test]
async fn the_same_rows_in_other_files_are_no_difference_and_only_the_first_ones_are_shown() {
    let lake = written("(1, 'a'), (2, 'b')", "(2, 'b'), (1, 'a')").await;
    let same = found(&lake, &["id"]).await;
    assert_eq!((same.added, same.removed, same.changed), (0, 0, 0));
    let rows = "SELECT value AS id, 'x' AS name FROM generate_series(1, 5000)";
    lake.put("t", Change::overwrite(), 3, rows).await;
    let other = found(&lake, &["id"]).await;
    assert_eq!((other.added, other.changed, other.added_rows.len()), (4998, 2, 20));
    assert_eq!(other.added_rows[0][0], Cell { column: "id".to_owned(), value: Some("3".to_owned()) });
}

#[tokio::test]
async fn columns_that_one_version_has_alone_are_named_and_not_compared() {
    let lake = written("(1, 'a')", "(1, 'a')").await;
    let table = lake.open("t").await;
    let fields = vec![Field::new("id", DataType::Int64, true), Field::new("price", DataType::Float64, true)];
    let (schema, partition_by, properties) = (Arc::new(Schema::new(fields)), Vec::new(), Vec::new());
    let other = table.reshaped(&Shape { schema, partition_by, properties }).unwrap();
    commit(&lake.stores, &other, request(Change::append(), Vec::new(), 3)).await.unwrap();
    let found = found(&lake, &["id"]).await;
    assert_eq!((found.added, found.removed, found.changed), (0, 0, 0));
    let text = found.to_string();
    assert!(text.contains("\n  new column price double\n  column name is gone\n"), "{text}");
}

#[tokio::test]
async fn keys_that_are_no_columns_are_refused_with_those_that_are() {
    let lake = written("(1, 'a')", "(2, 'b')").await;
    let error = diff(&warehouse(&lake), "t", &wanted(vec!["nr".to_owned()])).await.unwrap_err();
    assert_eq!((error.class, error.code.as_str()), (ErrorClass::InvalidJob, "diff-keys"));
    assert!(error.message.contains("'nr'") && error.message.contains("id, name"), "{error}");
}
