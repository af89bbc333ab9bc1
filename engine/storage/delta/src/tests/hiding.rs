//! Rows that are taken out of files which stay, and files that say what became of rows.

use std::collections::BTreeMap;

use lake_proto::ErrorClass;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use serde_json::{Value, json};

use super::features::{add, field, mapped_table, metadata, numbers, protocol};
use super::*;
use crate::log::deletion_vectors::tests::inline;
use crate::operations::hide;

/// A table with the numbers from 0 to 999, each of which is that of its row, in row groups of 100.
async fn thousand(lake: &Lake, hidden: &[u64]) -> Snapshot {
    let size = numbers(lake, "t", "a%b.parquet", 1000);
    let protocol = protocol(&["deletionVectors"], &["deletionVectors"]);
    let metadata = metadata(json!([field("n", "long")]), &[], json!({"delta.enableDeletionVectors": "true"}));
    let vector = (!hidden.is_empty()).then(|| inline(hidden));
    lake.hand_written("t", &[&[protocol, metadata, add("a%25b.parquet", size, 1000, vector.as_ref())]]);
    lake.open("t").await
}

/// The answer of `sql` over the table and the places of its rows.
async fn with_places(lake: &Lake, table: &Snapshot, sql: &str) -> Vec<RecordBatch> {
    let files = table.live_files().await.unwrap();
    let provider = DeltaTableProvider::numbered(table, files.iter().enumerate()).unwrap();
    let plan = lake.plan(provider, sql).await;
    lake.run(plan).await.unwrap()
}

async fn places(lake: &Lake, table: &Snapshot, condition: &str) -> Vec<RecordBatch> {
    with_places(lake, table, &format!("SELECT {FILE}, {ROW_NUMBER} FROM t WHERE {condition}")).await
}

/// The change that hides these rows of the table's only file.
async fn hiding(table: &Snapshot, rows: &[RecordBatch]) -> lake_engine_base::Result<Change> {
    let live = table.live_files().await?;
    let files: BTreeMap<usize, LiveFile> = live.iter().cloned().enumerate().collect();
    let returns = hide::hide(table, &files, rows).await?;
    Ok(Change { returns, ..Change::merge(Removes::Files(live.to_vec()), Reads::Nothing, &[]) })
}

/// The only action of this kind in an entry of the log.
fn action(lake: &Lake, version: i64, kind: &str) -> Value {
    let text = std::fs::read_to_string(lake.path("t").join(format!("_delta_log/{version:020}.json"))).unwrap();
    let actions = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut found: Vec<Value> = actions.filter_map(|action| action.get(kind).cloned()).collect();
    assert_eq!(found.len(), 1, "{text}");
    found.remove(0)
}

#[tokio::test]
async fn rows_have_the_numbers_that_they_have_in_their_file_whatever_is_skipped() {
    let lake = lake(2);
    let table = thousand(&lake, &[0, 99, 100, 500]).await;
    let is_other = format!("sum(CASE WHEN n = {ROW_NUMBER} THEN 0 ELSE 1 END)");
    for (condition, expected) in [("true", "996|0|0"), ("n > 450 AND n < 620", "168|0|0"), ("n = 999", "1|0|0")] {
        let sql = format!("SELECT count(*), {is_other}, max({FILE}) FROM t WHERE {condition}");
        assert_eq!(lines(&with_places(&lake, &table, &sql).await), [expected], "{condition}");
    }
    for mode in ["name", "id"] {
        let mapped = super::lake(2);
        let table = mapped_table(&mapped, mode).await;
        let sql = format!("SELECT count({ROW_NUMBER}), sum({ROW_NUMBER}), count(DISTINCT {FILE}) FROM t");
        assert_eq!(lines(&with_places(&mapped, &table, &sql).await), ["2|0|2"], "{mode}");
    }
}

#[tokio::test]
async fn hidden_rows_join_those_that_are_hidden_already_and_the_file_stays() {
    let lake = lake(2);
    let base = thousand(&lake, &[]).await;
    let (some, one) = (places(&lake, &base, "n IN (0, 99, 100, 999)").await, places(&lake, &base, "n = 500").await);
    let (first, late) = (hiding(&base, &some).await.unwrap(), hiding(&base, &one).await.unwrap());
    commit(&lake.stores, &base, request(first, Vec::new(), 1)).await.unwrap();
    let table = lake.open("t").await;
    assert_eq!(lake.query(&table, "SELECT count(*), min(n), max(n) FROM t").await, ["996|1|998"]);

    // It was made for the file as it was before.
    let late = CommitRequest { txn: ("other".to_owned(), 1), ..request(late, Vec::new(), 1) };
    assert_eq!(commit(&lake.stores, &base, late).await.unwrap_err().class(), ErrorClass::Conflict);
    assert_eq!(hiding(&table, &some).await.unwrap_err().class(), ErrorClass::Internal);

    let more = places(&lake, &table, "n < 50").await;
    let second = hiding(&table, &more).await.unwrap();
    commit(&lake.stores, &table, request(second, Vec::new(), 2)).await.unwrap();
    let table = lake.open("t").await;
    assert_eq!(lake.query(&table, "SELECT count(*), min(n), max(n) FROM t").await, ["947|50|998"]);
    let (add, remove) = (action(&lake, 2, "add"), action(&lake, 2, "remove"));
    assert_eq!((&add["path"], &remove["path"]), (&json!("a%25b.parquet"), &json!("a%25b.parquet")));
    let rows = |action: &Value| action["deletionVector"]["cardinality"].as_i64();
    assert_eq!((rows(&remove), rows(&add)), (Some(4), Some(53)));
    let statistics: Value = serde_json::from_str(add["stats"].as_str().unwrap()).unwrap();
    assert_eq!(statistics, json!({"numRecords": 1000, "tightBounds": false}));
}

#[tokio::test]
async fn rows_of_a_change_data_feed_are_written_as_the_table_names_its_columns_in_files() {
    for mode in ["name", "id"] {
        let lake = lake(1);
        let table = mapped_table(&lake, mode).await;
        let spec = WriteSpec::new(&table, 128 << 20).unwrap().of_changes().unwrap();
        let columns =
            r#"CAST(3 AS BIGINT) AS "customer id", 'FR' AS country, named_struct('city', 'Paris') AS address"#;
        let sql = format!("SELECT {columns}, NULL AS added, 'delete' AS _change_type");
        let written = lake.write_with(spec, &sql).await.unwrap();
        assert_eq!(written.adds[0].partition_values["col-country"].as_deref(), Some("FR"));
        let file = std::fs::File::open(lake.path("t/_change_data").join(&written.adds[0].path)).unwrap();
        let footer = ParquetRecordBatchReaderBuilder::try_new(file).unwrap();
        let names: Vec<&str> = footer.schema().fields().iter().map(|field| field.name().as_str()).collect();
        assert_eq!(names, ["col-id", "col-address", "col-added", "_change_type"], "{mode}");
    }
    let lake = lake(1);
    let table = lake.create("t", &[("_Change_Type", DataType::Utf8)], &[]).await;
    let error = WriteSpec::new(&table, 1 << 20).unwrap().of_changes().unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "delta-cdf"), "{error}");
}

#[tokio::test]
async fn a_file_with_hidden_rows_and_a_broken_footer_is_a_bad_file() {
    let lake = lake(1);
    let table = thousand(&lake, &[0]).await;
    let file = data_files(&lake.path("t")).remove(0);
    let mut bytes = std::fs::read(&file).unwrap();
    // Its length.
    let size = bytes.len();
    bytes[size - 8..size - 4].fill(0xff);
    std::fs::write(&file, bytes).unwrap();
    let plan = lake.plan(DeltaTableProvider::new(table), "SELECT sum(n) FROM t").await;
    let error = lake.run(plan).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "bad-file"), "{error}");
}
