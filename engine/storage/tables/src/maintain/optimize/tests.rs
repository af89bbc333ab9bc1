use arrow::datatypes::DataType;
use lake_engine_delta::commit;
use serde_json::json;

use super::*;
use crate::tests::{Lake, lake, request};

const COLUMNS: [(&str, DataType); 2] = [("day", DataType::Utf8), ("n", DataType::Int64)];

fn rows(day: &str, first: i64, last: i64) -> String {
    format!("SELECT '{day}' AS day, value AS n FROM generate_series({first}, {last})")
}

fn resources(lake: &Lake) -> Resources {
    Resources { cores: 2, memory_bytes: 256 << 20, spill_directory: lake.path("spill") }
}

async fn optimized(lake: &Lake, options: OptimizeOptions) -> Result<Optimized, Fault> {
    let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
    optimize(&warehouse, "t", options, resources(lake)).await
}

async fn summary(lake: &Lake, snapshot: &Snapshot) -> Vec<String> {
    lake.query(snapshot, "SELECT day, count(*), sum(n) FROM t GROUP BY day ORDER BY day").await
}

#[tokio::test(flavor = "multi_thread")]
async fn small_files_become_one_for_each_partition_with_the_same_rows() {
    let lake = lake(2);
    lake.create("t", &COLUMNS, &["day"]).await;
    for run in 1..=4 {
        lake.append("t", run * 2, &rows("a", run * 10, run * 10 + 9)).await;
        lake.append("t", run * 2 + 1, &rows("b", run, run)).await;
    }
    let before = lake.open("t").await;
    let expected = summary(&lake, &before).await;
    let trial = optimized(&lake, OptimizeOptions { dry_run: true, ..OptimizeOptions::default() }).await.unwrap();
    assert_eq!((trial.files_removed, trial.files_added, trial.version), (8, 2, None));
    let only_b = OptimizeOptions { condition: Some("day = 'b'".to_owned()), ..OptimizeOptions::default() };
    let part = optimized(&lake, only_b).await.unwrap();
    assert_eq!((part.files_removed, part.files_added), (4, 1), "{part}");
    let rest = optimized(&lake, OptimizeOptions::default()).await.unwrap();
    assert_eq!((rest.files_removed, rest.files_added, rest.version), (4, 1, Some(before.version() + 2)));
    let after = lake.open("t").await;
    assert_eq!((after.live_files().await.unwrap().len(), summary(&lake, &after).await), (2, expected));
    // Readers of new rows find none, and a repeat finds nothing to do.
    let news = lake.path("t").join(format!("_delta_log/{:020}.json", after.version()));
    let entry = std::fs::read_to_string(news).unwrap();
    assert!(!entry.contains("\"dataChange\":true") && entry.contains("\"operation\":\"OPTIMIZE\""), "{entry}");
    let nothing = optimized(&lake, OptimizeOptions::default()).await.unwrap();
    assert_eq!((nothing.version, nothing.to_string().as_str()), (None, "no files to merge\n"));
    let wrong = OptimizeOptions { condition: Some("nope = 1".to_owned()), ..OptimizeOptions::default() };
    assert_eq!(optimized(&lake, wrong).await.unwrap_err().class, ErrorClass::InvalidJob);
}

async fn group(table: &Snapshot) -> Vec<Vec<LiveFile>> {
    vec![table.live_files().await.unwrap().to_vec()]
}

/// What a writer of `table` does when it comes to its commit after others have.
async fn late(lake: &Lake, table: &Snapshot) -> Result<i64> {
    let runner = LocalRunner::new(2, lake.session.runtime_env());
    let place = Place { runner: &runner, session: &lake.session, label: "t".to_owned(), may_write: &|| Ok(()) };
    let group = group(table).await;
    let written = write(table, &group, 128 << 20, None, &place).await?;
    replace(table, &group, &written, Vec::new(), &place).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_of_files_yields_to_whatever_changed_them_and_no_row_comes_back() {
    let lake = lake(2);
    lake.create("t", &COLUMNS, &[]).await;
    lake.append("t", 1, &rows("a", 1, 10)).await;
    let base = lake.append("t", 2, &rows("b", 1, 10)).await;
    // New rows are in nobody's way.
    lake.append("t", 3, &rows("c", 1, 10)).await;
    late(&lake, &base).await.unwrap();
    assert_eq!(summary(&lake, &lake.open("t").await).await, ["a|10|55", "b|10|55", "c|10|55"]);
    // Another one that began at the same time, and one that began before all rows were replaced.
    let error = late(&lake, &base).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "delta-conflict"));
    let base = lake.open("t").await;
    lake.put("t", Change::overwrite(), 4, &rows("d", 1, 2)).await;
    assert_eq!(late(&lake, &base).await.unwrap_err().class(), ErrorClass::Conflict);
    // A writer that removes a merged file is refused in its turn.
    let base = lake.append("t", 5, &rows("e", 1, 2)).await;
    late(&lake, &base).await.unwrap();
    let all = lake.write(&base, &rows("f", 1, 1)).await.adds;
    let overtaken = commit(&lake.stores, &base, request(Change::overwrite(), all, 6)).await.unwrap_err();
    assert_eq!(overtaken.class(), ErrorClass::Conflict);
    assert_eq!(summary(&lake, &lake.open("t").await).await, ["d|2|3", "e|2|3"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn few_files_and_many_bytes_are_left_alone_where_that_is_wanted() {
    let lake = lake(1);
    lake.create("t", &COLUMNS, &["day"]).await;
    for run in 1..=3 {
        lake.append("t", run * 2, &rows("a", 1, 10)).await;
        lake.append("t", run * 2 + 1, &rows("b", 1, 10)).await;
    }
    let table = lake.append("t", 20, &rows("b", 1, 10)).await;
    let runner = LocalRunner::new(1, lake.session.runtime_env());
    let place = Place { runner: &runner, session: &lake.session, label: "t".to_owned(), may_write: &|| Ok(()) };
    let all = Wanted {
        condition: None,
        condition_text: None,
        clusters_all: false,
        target_bytes: 1 << 20,
        cluster_by: Vec::new(),
        least_files: 4,
        most_bytes: 1 << 20,
        dry_run: true,
        report: None,
    };
    assert_eq!(compact(table.clone(), &all, &place).await.unwrap().files_removed, 4);
    let few = Wanted { most_bytes: 100, ..all };
    assert_eq!(compact(table, &few, &place).await.unwrap().files_removed, 0);
}

#[tokio::test]
async fn files_that_are_gone_are_left_out_of_later_groups() {
    let lake = lake(1);
    lake.create("t", &COLUMNS, &[]).await;
    let base = lake.append("t", 1, &rows("a", 1, 10)).await;
    let mut open = group(&base).await;
    let after = lake.put("t", Change::overwrite(), 2, &rows("b", 1, 10)).await;
    open.extend(group(&after).await);
    assert_eq!((keep_live(&after, &mut open).await.unwrap(), open), (1, group(&after).await));
}

#[tokio::test]
async fn an_append_only_table_is_compacted_and_loses_no_row() {
    let lake = lake(1);
    let properties = [("delta.appendOnly".to_owned(), "true".to_owned())].into();
    let fields: Vec<_> =
        COLUMNS.iter().map(|(name, kind)| arrow::datatypes::Field::new(*name, kind.clone(), true)).collect();
    let new = lake_engine_delta::NewTable {
        name: "t".to_owned(),
        schema: Arc::new(arrow::datatypes::Schema::new(fields)),
        partition_by: Vec::new(),
        properties,
    };
    DeltaTable::create(&lake.stores, &lake.location("t"), &new).await.unwrap();
    for run in 1..=3 {
        lake.append("t", run, &rows("a", 1, 10)).await;
    }
    assert_eq!(optimized(&lake, OptimizeOptions::default()).await.unwrap().files_removed, 3);
    let table = lake.open("t").await;
    assert_eq!(summary(&lake, &table).await, ["a|30|165"]);
    let nothing = commit(&lake.stores, &table, request(Change::overwrite(), Vec::new(), 9)).await.unwrap_err();
    assert_eq!(nothing.code(), "delta-append-only");
}

#[test]
fn a_document_has_what_was_merged() {
    let done = Optimized { files_removed: 3, files_added: 1, bytes_added: Some(2048), ..Optimized::default() };
    assert_eq!(done.to_string(), "merged 3 files with 0 B into 1 with 2.0 KiB\n");
    assert_eq!(serde_json::to_value(&done).unwrap()["files_removed"], json!(3));
}
