use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, Decimal128Array, Int64Array, RecordBatch, TimestampMicrosecondArray};
use arrow::datatypes::Int64Type;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

#[tokio::test]
async fn what_is_cast_is_compared_as_it_was_cast() {
    let directory = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, directory.path()).unwrap();
    let session = session::session(session::local_config(1), runtime, Arc::new(Stores::new(Profiles::default())));
    let prices = Decimal128Array::from(vec![3000, 3333, 3999]).with_precision_and_scale(10, 3).unwrap();
    // Half past 11 in the evening, half past midnight, and noon of the next day.
    let times = ["2026-03-28T23:30:00Z", "2026-03-29T00:30:00Z", "2026-03-29T12:00:00Z"];
    let times = times.map(|time| time.parse::<chrono::DateTime<chrono::Utc>>().unwrap().timestamp_micros());
    let columns: [(&str, ArrayRef); 4] = [
        ("id", Arc::new(Int64Array::from(vec![1, 2, 3]))),
        ("price", Arc::new(prices)),
        ("wall", Arc::new(TimestampMicrosecondArray::from(times.to_vec()))),
        ("n", Arc::new(Int64Array::from(vec![1, 300, 3]))),
    ];
    session.register_batch("t", RecordBatch::try_from_iter(columns).unwrap()).unwrap();
    for (condition, expected) in [
        ("CAST(price AS INT) = 3", vec![1, 2, 3]),
        ("CAST(price AS INT) BETWEEN 3 AND 3", vec![1, 2, 3]),
        ("CAST(price AS DECIMAL(10,2)) = 4", vec![3]),
        ("CAST(price AS DECIMAL(10,1)) IN (3, 4)", vec![1, 3]),
        ("CAST(price AS DECIMAL(12,4)) = 3", vec![1]),
        ("TRY_CAST(n AS TINYINT) > 0", vec![1, 3]),
        ("CAST(n AS INT) = 300", vec![2]),
        ("wall AT TIME ZONE 'Europe/Berlin' >= '2026-03-28T23:00:00Z'", vec![2, 3]),
        ("wall AT TIME ZONE 'UTC' >= '2026-03-28T23:00:00Z'", vec![1, 2, 3]),
        ("id IN (SELECT b.id FROM t AS b WHERE CAST(b.price AS INT) = 3)", vec![1, 2, 3]),
        // The optimizer moves the condition to where the cast is.
        ("id IN (SELECT i FROM (SELECT id AS i, CAST(price AS INT) AS p FROM t) AS x WHERE p = 3)", vec![1, 2, 3]),
    ] {
        let sql = format!("SELECT id FROM t WHERE {condition} ORDER BY id");
        let batches = session.sql(&sql).await.unwrap().collect().await.unwrap();
        let found = batches.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec());
        assert_eq!(found.collect::<Vec<_>>(), expected, "{condition}");
    }
    let counted = "SELECT count(*) FILTER (WHERE CAST(price AS INT) = 3), max(CAST(price AS INT) = 3) FROM t";
    let frame = session.sql(counted).await.unwrap();
    let names: Vec<String> = frame.schema().fields().iter().map(|field| field.name().clone()).collect();
    let batch = frame.collect().await.unwrap().remove(0);
    assert_eq!(batch.column(0).as_primitive::<Int64Type>().value(0), 3);
    assert!(batch.schema().fields().iter().map(|field| field.name()).eq(&names), "{names:?}");
}
