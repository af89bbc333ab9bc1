//! Partitions as other writers spell them, and as others must read ours.

use std::collections::BTreeSet;

use arrow::array::{ArrayRef, Int64Array};
use arrow::datatypes::TimeUnit;
use lake_proto::ErrorClass;
use serde_json::{Value, json};

use super::features::{field, metadata, write_file};
use super::*;
use crate::transaction::replace::parse_predicate;

/// Partition value, folder and path in the log, as Spark spells them; the last one is encoded more than it needs to be.
const SPELLED: [(&str, &str, &str); 5] = [
    ("Österreich", "p=Österreich", "p=Österreich"),
    ("😈", "p=😈", "p=😈"),
    ("a:b", "p=a%3Ab", "p=a%253Ab"),
    ("a b", "p=a b", "p=a%20b"),
    ("a-b", "p=a-b", "p=a%2Db"),
];

/// A table with one row in each of these partitions, with a checkpoint for every version from the first on.
fn spelled(lake: &Lake) {
    let legacy = json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}});
    let fields = json!([field("p", "string"), field("n", "long")]);
    let mut actions = vec![legacy, metadata(fields, &["p"], json!({"delta.checkpointInterval": "1"}))];
    for (row, (value, folder, path)) in (1..).zip(SPELLED) {
        let column: ArrayRef = Arc::new(Int64Array::from(vec![row]));
        let batch = RecordBatch::try_from_iter([("n", column)]).unwrap();
        let size = write_file(lake, &format!("t/{folder}"), "f.parquet", &batch);
        actions
            .push(json!({"add": {"path": format!("{path}/f.parquet"), "partitionValues": {"p": value}, "size": size,
            "modificationTime": 1, "dataChange": true, "stats": json!({"numRecords": 1}).to_string()}}));
    }
    lake.hand_written("t", &[&actions]);
}

/// The paths that are left when removals take away what is spelled as they are: so do the kernel and Spark read a log.
fn left(lake: &Lake, version: i64) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    for version in 0..=version {
        let entry = lake.path("t").join(format!("_delta_log/{version:020}.json"));
        let entry = std::fs::read_to_string(entry).unwrap();
        let actions: Vec<Value> = entry.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let of = |kind: &str| actions.iter().filter_map(|action| action[kind]["path"].as_str()).collect::<Vec<_>>();
        for path in of("remove") {
            assert!(paths.remove(path), "nothing was added as {path}");
        }
        paths.extend(of("add").into_iter().map(str::to_owned));
    }
    paths
}

#[tokio::test]
async fn overwriting_removes_files_under_the_paths_that_they_were_added_with() {
    let lake = lake(1);
    spelled(&lake);
    let rows = lake.query(&lake.open("t").await, "SELECT n, p FROM t ORDER BY n").await;
    assert_eq!(rows, ["1|Österreich", "2|😈", "3|a:b", "4|a b", "5|a-b"]);
    let snapshot = lake.put("t", Change::overwrite(), 1, "SELECT 'Österreich' AS p, CAST(9 AS BIGINT) AS n").await;
    assert_eq!(lake.query(&snapshot, "SELECT n, p FROM t").await, ["9|Österreich"]);
    assert_eq!(left(&lake, 1).len(), 1);
    // What we have spelled ourselves is removed too.
    let snapshot = lake.put("t", Change::overwrite(), 2, "SELECT 'x' AS p, CAST(8 AS BIGINT) AS n").await;
    assert_eq!(lake.query(&snapshot, "SELECT n, p FROM t").await, ["8|x"]);
    assert_eq!(left(&lake, 2).len(), 1);
}

#[tokio::test]
async fn partitions_are_replaced_also_when_their_files_are_known_from_a_checkpoint() {
    let lake = lake(1);
    spelled(&lake);
    let snapshot = lake.append("t", 1, "SELECT 'other' AS p, CAST(7 AS BIGINT) AS n").await;
    assert!(checkpoint_if_due(&snapshot, 1).await);
    let first = lake.path("t").join("_delta_log/00000000000000000000.json");
    let hidden = lake.path("t").join("first.json");
    std::fs::rename(&first, &hidden).unwrap();
    for (run, (value, _, _)) in (2..).zip(SPELLED) {
        let condition = format!("p = '{value}'");
        let snapshot = lake.open("t").await;
        let state = lake.session.state();
        let predicate = parse_predicate(&state, &snapshot, &condition).unwrap();
        let split = split_replace(&snapshot, &state, &predicate, &condition).await.unwrap();
        let rows = format!("SELECT '{value}' AS p, CAST({run} * 100 AS BIGINT) AS n");
        lake.put("t", Change::replace_where(split), run, &rows).await;
    }
    let rows = lake.query(&lake.open("t").await, "SELECT n FROM t ORDER BY n").await;
    assert_eq!(rows, ["7", "200", "300", "400", "500", "600"]);
    std::fs::rename(&hidden, &first).unwrap();
    assert_eq!(left(&lake, 6).len(), 6);
}

#[tokio::test]
async fn a_value_may_be_longer_than_the_name_of_a_folder() {
    let lake = lake(1);
    lake.create("t", &[("p", DataType::Utf8), ("n", DataType::Int64)], &["p"]).await;
    for (run, value) in (1..).zip(["Ж".repeat(60), "x".repeat(1000)]) {
        let snapshot = lake.append("t", run, &format!("SELECT '{value}' AS p, CAST({run} AS BIGINT) AS n")).await;
        let found = lake.query(&snapshot, &format!("SELECT n FROM t WHERE p = '{value}'")).await;
        assert_eq!(found, [run.to_string()]);
    }
}

/// The `add` actions of an entry.
fn adds(lake: &Lake, version: i64) -> Vec<Value> {
    let entry = lake.path("t").join(format!("_delta_log/{version:020}.json"));
    let entry = std::fs::read_to_string(entry).unwrap();
    let actions = entry.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    actions.filter_map(|mut action| action.get_mut("add").map(Value::take)).collect()
}

#[tokio::test]
async fn instants_of_partitions_have_their_zone_and_wall_clock_times_have_none() {
    let lake = lake(1);
    let columns = [
        ("at", DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()))),
        ("wall", DataType::Timestamp(TimeUnit::Microsecond, None)),
        ("n", DataType::Int64),
    ];
    lake.create("t", &columns, &["at", "wall"]).await;
    let sql = "SELECT CAST('2024-07-01T12:00:00.5Z' AS TIMESTAMP WITH TIME ZONE) AS at, \
        CAST('2024-07-01T12:00:00' AS TIMESTAMP) AS wall, CAST(1 AS BIGINT) AS n";
    let snapshot = lake.append("t", 1, sql).await;
    let values = &adds(&lake, 1)[0]["partitionValues"];
    assert_eq!(values, &json!({"at": "2024-07-01T12:00:00.500000Z", "wall": "2024-07-01 12:00:00"}));
    let rows = lake.query(&snapshot, "SELECT n, at, wall FROM t WHERE at > TIMESTAMP '2024-07-01T12:00:00Z'").await;
    assert_eq!(rows, ["1|2024-07-01T12:00:00.500Z|2024-07-01T12:00:00"]);
}

#[tokio::test]
async fn a_table_that_is_partitioned_by_bytes_is_only_read() {
    let lake = lake(1);
    let legacy = json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}});
    let fields = json!([field("p", "binary"), field("n", "long")]);
    lake.hand_written("t", &[&[legacy, metadata(fields, &["p"], json!({}))]]);
    let snapshot = lake.open("t").await;
    assert_eq!(lake.query(&snapshot, "SELECT count(*) FROM t").await, ["0"]);
    let error = WriteSpec::new(&snapshot, 1 << 20).unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "delta-protocol"));
    assert!(error.to_string().contains("partitioned by 'p' of type binary"), "{error}");
}

#[tokio::test]
async fn partitions_from_before_a_type_was_widened_are_read_and_replaced() {
    let lake = lake(1);
    let features = &["typeWidening", "timestampNtz"];
    let fields = json!([field("day", "timestamp_ntz"), field("n", "long")]);
    let mut actions = vec![super::features::protocol(features, features), metadata(fields, &["day"], json!({}))];
    for (row, day) in (1..).zip(["2024-01-05", "2024-01-06 12:00:00"]) {
        let column: ArrayRef = Arc::new(Int64Array::from(vec![row]));
        let name = format!("{row}.parquet");
        let size = write_file(&lake, "t", &name, &RecordBatch::try_from_iter([("n", column)]).unwrap());
        actions.push(json!({"add": {"path": name, "partitionValues": {"day": day}, "size": size,
            "modificationTime": 1, "dataChange": true}}));
    }
    lake.hand_written("t", &[&actions]);
    let snapshot = lake.open("t").await;
    let rows = lake.query(&snapshot, "SELECT n, day FROM t ORDER BY n").await;
    assert_eq!(rows, ["1|2024-01-05T00:00:00", "2|2024-01-06T12:00:00"]);
    assert_eq!(lake.query(&snapshot, "SELECT n FROM t WHERE day < TIMESTAMP '2024-01-06'").await, ["1"]);
    let rows = "SELECT CAST('2024-01-07' AS TIMESTAMP) AS day, CAST(3 AS BIGINT) AS n";
    let snapshot = lake.put("t", Change::overwrite(), 1, rows).await;
    assert_eq!(lake.query(&snapshot, "SELECT n, day FROM t").await, ["3|2024-01-07T00:00:00"]);
}
