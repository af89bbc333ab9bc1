use std::sync::Arc;

use arrow::datatypes::Schema;
use lake_proto::ErrorClass;

use super::*;
use crate::tests::{Lake, lake, request};
use crate::{Change, CommitRequest, Snapshot, WriteSpec, commit};

/// A table that Spark may have made, with these properties and fields.
fn made(lake: &Lake, features: &[&str], configuration: Value, fields: Value) {
    let schema = json!({"type": "struct", "fields": fields}).to_string();
    let protocol =
        json!({"minReaderVersion": 3, "minWriterVersion": 7, "readerFeatures": [], "writerFeatures": features});
    let metadata = json!({
        "id": "5fba94ed-9794-4965-ba6e-6ee3c0d22af9", "name": "theirs", "format": {"provider": "parquet", "options": {}},
        "schemaString": schema, "partitionColumns": [], "configuration": configuration, "createdTime": 1
    });
    lake.hand_written("t", &[&[json!({ "protocol": protocol }), json!({ "metaData": metadata })]]);
}

fn field(name: &str, kind: Value, metadata: Value) -> Value {
    json!({"name": name, "type": kind, "nullable": true, "metadata": metadata})
}

/// The columns of the table and further ones.
fn with(table: &Snapshot, further: &[(&str, DataType)]) -> Shape {
    let further = further.iter().map(|(name, kind)| Arc::new(Field::new(*name, kind.clone(), true)));
    let columns: Fields = table.schema().fields().iter().cloned().chain(further).collect();
    let partition_by = table.partition_columns().to_vec();
    Shape { schema: Arc::new(Schema::new(columns)), partition_by, properties: Vec::new() }
}

/// The action of this kind in an entry of the log.
fn action(lake: &Lake, version: i64, kind: &str) -> Value {
    let entry = std::fs::read_to_string(lake.path("t").join(format!("_delta_log/{version:020}.json"))).unwrap();
    let mut actions = entry.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    actions.find_map(|action| action.get(kind).cloned()).unwrap_or_default()
}

fn schema_of(metadata: &Value) -> Value {
    serde_json::from_str(metadata["schemaString"].as_str().unwrap()).unwrap()
}

async fn put(lake: &Lake, table: &Snapshot, change: Change, sql: &str) -> Snapshot {
    let written = lake.write_with(WriteSpec::new(table, 1 << 20).unwrap(), sql).await.unwrap();
    let run = table.version() + 1;
    commit(&lake.stores, table, request(change, written.adds, run)).await.unwrap();
    lake.open("t").await
}

#[tokio::test]
async fn a_new_column_comes_with_the_rows_and_the_others_keep_every_word() {
    let lake = lake(1);
    let known = field("n", json!("long"), json!({"comment": "how many", "odd": {"a": [1, 2.5]}}));
    made(&lake, &["appendOnly"], json!({"delta.checkpointInterval": "5"}), json!([known]));
    let table = lake.append("t", 1, "SELECT CAST(1 AS BIGINT) AS n").await;
    let later = DataType::Timestamp(arrow::datatypes::TimeUnit::Microsecond, None);
    let wider = table.reshaped(&with(&table, &[("word", DataType::Utf8), ("at", later)])).unwrap();
    // Before any commit, rows are read as they will be after it.
    assert_eq!(lake.query(&wider, "SELECT n, word FROM t WHERE word IS NULL").await, ["1|"]);
    let rows = "SELECT CAST(2 AS BIGINT) AS n, 'two' AS word, CAST('2026-01-02T03:04:05' AS TIMESTAMP) AS at";
    let after = put(&lake, &wider, Change::append(), rows).await;
    assert_eq!(lake.query(&after, "SELECT n, word FROM t ORDER BY n").await, ["1|", "2|two"]);

    let metadata = action(&lake, 2, "metaData");
    let new = |name: &str, kind: &str| field(name, json!(kind), json!({}));
    let fields = json!([known, new("word", "string"), new("at", "timestamp_ntz")]);
    assert_eq!(schema_of(&metadata), json!({"type": "struct", "fields": fields}));
    assert_eq!((&metadata["name"], &metadata["createdTime"]), (&json!("theirs"), &json!(1)));
    assert_eq!(metadata["configuration"], json!({"delta.checkpointInterval": "5"}));
    let protocol = action(&lake, 2, "protocol");
    assert_eq!(protocol["readerFeatures"], json!(["timestampNtz"]));
    assert!(after.reshaping().is_none() && action(&lake, 1, "metaData").is_null());
}

#[tokio::test]
async fn new_fields_of_mapped_tables_get_numbers_and_names_of_their_own() {
    let lake = lake(1);
    let mapped = |name: &str, id: i64, kind: Value| {
        let metadata = json!({"delta.columnMapping.id": id, "delta.columnMapping.physicalName": format!("c{id}")});
        field(name, kind, metadata)
    };
    let inside = json!({"type": "struct", "fields": [mapped("x", 2, json!("long"))]});
    let configuration = json!({"delta.columnMapping.mode": "name", "delta.columnMapping.maxColumnId": "7"});
    made(&lake, &[], configuration, json!([mapped("s", 1, inside)]));
    let protocol = json!({"protocol": {"minReaderVersion": 2, "minWriterVersion": 5}});
    let path = lake.path("t").join(format!("_delta_log/{:020}.json", 0));
    let entry = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, format!("{protocol}\n{}", entry.lines().nth(1).unwrap())).unwrap();

    let table = lake.append("t", 1, "SELECT named_struct('x', CAST(1 AS BIGINT)) AS s").await;
    let pair =
        |names: &[&str]| DataType::Struct(names.iter().map(|name| Field::new(*name, DataType::Int64, true)).collect());
    let list = DataType::List(Arc::new(Field::new("element", pair(&["z"]), true)));
    let columns = vec![Field::new("s", pair(&["x", "y"]), true), Field::new("l", list, true)];
    let shape = Shape { schema: Arc::new(Schema::new(columns)), partition_by: Vec::new(), properties: Vec::new() };
    let rows = "SELECT named_struct('x', CAST(2 AS BIGINT), 'y', CAST(3 AS BIGINT)) AS s, \
                [named_struct('z', CAST(4 AS BIGINT))] AS l";
    let after = put(&lake, &table.reshaped(&shape).unwrap(), Change::append(), rows).await;
    let found = lake.query(&after, "SELECT s['x'], s['y'], l FROM t ORDER BY 1").await;
    assert_eq!(found, ["1||", "2|3|[{z: 4}]"]);

    let metadata = action(&lake, 2, "metaData");
    assert_eq!(metadata["configuration"]["delta.columnMapping.maxColumnId"], "10");
    let schema = schema_of(&metadata);
    let number =
        |pointer: &str| schema.pointer(pointer).unwrap()["metadata"]["delta.columnMapping.id"].as_i64().unwrap();
    let (inner, list) = ("/fields/0/type/fields", "/fields/1");
    let element = format!("{list}/type/elementType/fields/0");
    let numbers = [format!("{inner}/0"), format!("{inner}/1"), list.to_owned(), element].map(|at| number(&at));
    assert_eq!(numbers, [2, 8, 9, 10]);
    let physical = &schema.pointer("/fields/0/type/fields/1/metadata").unwrap()["delta.columnMapping.physicalName"];
    assert!(physical.as_str().unwrap().starts_with("col-"), "{physical}");
}

#[tokio::test]
async fn an_overwritten_table_gets_other_columns_and_partitions() {
    let lake = lake(1);
    let fields = [field("n", json!("long"), json!({})), field("old", json!("string"), json!({}))];
    let configuration = json!({"delta.dataSkippingStatsColumns": "old, n"});
    made(&lake, &[], configuration, json!(fields));
    let table = lake.append("t", 1, "SELECT CAST(1 AS BIGINT) AS n, 'a' AS old").await;
    let columns = vec![Field::new("n", DataType::Utf8, true), Field::new("day", DataType::Date32, true)];
    let properties = vec![("lake.keys".to_owned(), "n".to_owned())];
    let shape = Shape { schema: Arc::new(Schema::new(columns)), partition_by: vec!["day".to_owned()], properties };
    let rows = "SELECT 'x' AS n, CAST('2026-01-02' AS DATE) AS day";
    let after = put(&lake, &table.reshaped(&shape).unwrap(), Change::overwrite(), rows).await;
    assert_eq!(lake.query(&after, "SELECT n, day FROM t").await, ["x|2026-01-02"]);
    assert_eq!(after.partition_columns(), ["day"]);
    let metadata = action(&lake, 2, "metaData");
    assert_eq!(metadata["partitionColumns"], json!(["day"]));
    assert_eq!(metadata["configuration"], json!({"delta.dataSkippingStatsColumns": "n", "lake.keys": "n"}));
    assert_eq!(action(&lake, 2, "add")["partitionValues"], json!({"day": "2026-01-02"}));

    let wrong = Shape { partition_by: vec!["hour".to_owned()], ..shape };
    let error = after.reshaped(&wrong).unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "delta-create"), "{error}");
}

#[tokio::test]
async fn a_clustered_table_keeps_the_clustering_columns_that_stay() {
    let lake = lake(1);
    let fields = json!([field("n", json!("long"), json!({})), field("m", json!("long"), json!({}))]);
    made(&lake, &["clustering", "domainMetadata"], json!({}), fields);
    let table = lake.open("t").await;
    let mut definition = table.definition().unwrap();
    definition.set_clustering(&["n".to_owned(), "m".to_owned()]);
    commit(&lake.stores, &table.redefined(definition).unwrap(), request(Change::append(), Vec::new(), 1))
        .await
        .unwrap();
    let table = lake.open("t").await;
    assert_eq!(table.cluster_columns(), ["n", "m"]);
    let columns = Arc::new(Schema::new(vec![Field::new("m", DataType::Utf8, true)]));
    let replaced = table.reshaped(&Shape { schema: columns, ..with(&table, &[]) }).unwrap();
    commit(&lake.stores, &replaced, request(Change::overwrite(), Vec::new(), 2)).await.unwrap();
    assert_eq!(lake.open("t").await.cluster_columns(), ["m"]);
}

#[tokio::test]
async fn only_one_of_two_writers_adds_a_column() {
    let lake = lake(1);
    made(&lake, &[], json!({}), json!([field("n", json!("long"), json!({}))]));
    let table = lake.open("t").await;
    let wider = table.reshaped(&with(&table, &[("word", DataType::Utf8)])).unwrap();
    let other =
        |run| CommitRequest { txn: (format!("other {run}"), run), ..request(Change::append(), Vec::new(), run) };
    // Rows of others before it do not matter to it; it matters to those after it.
    commit(&lake.stores, &table, other(1)).await.unwrap();
    commit(&lake.stores, &wider, other(2)).await.unwrap();
    for late in [&table, &wider] {
        let error = commit(&lake.stores, late, other(3)).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "delta-conflict"), "{error}");
    }
    assert_eq!(lake.open("t").await.schema().fields().len(), 2);
}
