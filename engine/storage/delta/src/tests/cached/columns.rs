//! Cached columns whose names or types in the table are not those in the file.

use arrow::array::{
    Date32Array, Decimal128Array, Int32Array, TimestampMicrosecondArray, TimestampMillisecondArray,
    TimestampNanosecondArray,
};
use serde_json::Value;

use super::super::features::mapped;
use super::*;

const ROWS: i32 = 30_000;

/// The numbers of the rows, each times `factor`.
fn multiples(factor: i64) -> impl Iterator<Item = i64> {
    (0..ROWS).map(move |row| i64::from(row) * factor)
}

/// Two versions of a table of one file: with the first of `schemas`, and with the second.
async fn versions(
    lake: &Lake,
    columns: Vec<(&str, ArrayRef)>,
    features: &[&str],
    schemas: [Value; 2],
    properties: Value,
) -> [Snapshot; 2] {
    let size = data_file(lake, columns).metadata().unwrap().len();
    let [older, newer] = schemas.map(|fields| metadata(fields, &[], properties.clone()));
    let first = [protocol(features, features), older, add("n.parquet", size, 30_000, None)];
    lake.hand_written("t", &[&first]);
    let before = lake.open("t").await;
    lake.hand_written("t", &[&first, &[newer]]);
    [before, lake.open("t").await]
}

/// Each condition is true for so many rows, and these come from the cache as they come from the file.
async fn expect_rows(lake: &Lake, table: &Snapshot, conditions: &[(&str, usize)]) {
    compare(lake, table, "SELECT * FROM t", 2).await;
    for (condition, count) in conditions {
        let (sql, before) = (format!("SELECT * FROM t WHERE {condition}"), counts(lake).hits);
        compare(lake, table, &sql, 1).await;
        assert!(counts(lake).hits > before, "{condition}");
        assert_eq!(rows(lake, table, &sql).await.num_rows(), *count, "{condition}");
    }
}

#[tokio::test]
async fn columns_that_swap_their_names_keep_their_cached_values() {
    let lake = lake(1);
    let column = |factor: i64| Arc::new(Int64Array::from_iter_values(multiples(factor))) as ArrayRef;
    let schema = |one: &str, ten: &str| {
        json!([mapped(one, "col-one", 1, json!("long")), mapped(ten, "col-ten", 2, json!("long"))])
    };
    let properties = json!({"delta.columnMapping.mode": "name", "delta.columnMapping.maxColumnId": "2"});
    let columns = vec![("col-one", column(1)), ("col-ten", column(10))];
    let schemas = [schema("a", "b"), schema("b", "a")];
    let [before, after] = versions(&lake, columns, &["columnMapping"], schemas, properties).await;
    expect_rows(&lake, &before, &[("a < 100", 100), ("b < 100", 10), ("b >= 200000", 10_000)]).await;
    expect_rows(&lake, &after, &[("a < 100", 10), ("b < 100", 100), ("a >= 200000", 10_000)]).await;
    assert_eq!(counts(&lake).loads, 6, "both versions have the same chunks");
}

#[tokio::test]
async fn widened_columns_are_cached_and_compared_in_their_new_types() {
    let lake = lake(1);
    let cents = Decimal128Array::from_iter_values((0..ROWS).map(i128::from)).with_precision_and_scale(9, 2).unwrap();
    let columns: Vec<(&str, ArrayRef)> = vec![
        ("n", Arc::new(Int32Array::from_iter_values(0..ROWS))),
        ("k", Arc::new(Int32Array::from_iter_values(0..ROWS))),
        ("m", Arc::new(cents)),
        ("d", Arc::new(Date32Array::from_iter_values(0..ROWS))),
    ];
    let schema = |[n, k, m, d]: [&str; 4]| json!([field("n", n), field("k", k), field("m", m), field("d", d)]);
    let schemas = [
        schema(["integer", "integer", "decimal(9,2)", "date"]),
        schema(["long", "decimal(12,2)", "decimal(14,4)", "timestamp_ntz"]),
    ];
    let (features, properties) = (["timestampNtz", "typeWidening"], json!({"delta.enableTypeWidening": "true"}));
    let conditions = [("n >= 25000", 5_000), ("k >= 25000", 5_000), ("m >= 250", 5_000)];
    let [before, after] = versions(&lake, columns, &features, schemas, properties).await;
    expect_rows(&lake, &before, &conditions).await;
    expect_rows(&lake, &after, &conditions).await;
    expect_rows(&lake, &after, &[("d > TIMESTAMP '1970-01-10 12:00:00'", 29_990), ("n < 5000000000", 30_000)]).await;
    expect_rows(&lake, &before, &[("d > DATE '1970-01-10'", 29_990)]).await;
}

#[tokio::test]
async fn times_of_every_unit_are_cached_and_compared_in_microseconds() {
    let lake = lake(1);
    // A row for each second since 1970.
    let columns: Vec<(&str, ArrayRef)> = vec![
        ("ms", Arc::new(TimestampMillisecondArray::from_iter_values(multiples(1_000)).with_timezone("UTC"))),
        ("us", Arc::new(TimestampMicrosecondArray::from_iter_values(multiples(1_000_000)).with_timezone("UTC"))),
        ("ns", Arc::new(TimestampNanosecondArray::from_iter_values(multiples(1_000_000_000)).with_timezone("UTC"))),
        ("wall", Arc::new(TimestampMicrosecondArray::from_iter_values(multiples(1_000_000)))),
    ];
    let instant = |name: &str| field(name, "timestamp");
    let schema = json!([instant("ms"), instant("us"), instant("ns"), field("wall", "timestamp_ntz")]);
    let [table, _] = versions(&lake, columns, &["timestampNtz"], [schema.clone(), schema], json!({})).await;
    let conditions = [
        ("ms >= TIMESTAMP '1970-01-01 08:00:00'", 1_200),
        ("us > TIMESTAMP '1970-01-01 08:00:00'", 1_199),
        ("ns < TIMESTAMP '1970-01-01 00:01:00.5'", 61),
        ("wall BETWEEN TIMESTAMP '1970-01-01 02:00:00' AND TIMESTAMP '1970-01-01 03:00:00'", 3_601),
    ];
    expect_rows(&lake, &table, &conditions).await;
}
