//! Tables that follow the changes of another one, run by run.

use std::fs::File;

use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringArray};
use parquet::arrow::ArrowWriter;
use serde_json::json;

use super::streams::{Job, committed, feed, unchanged};
use super::*;

/// A table with a change data feed that another job fills with these people and their cities.
async fn people(folder: &TempDir, run_number: i64, people: &str) {
    let body = format!(
        "[[table]]\nname = \"raw.people\"\nmode = \"overwrite\"\nevolve = \"overwrite\"\n\
         properties = {{ \"delta.enableChangeDataFeed\" = true }}\n\
         sql = \"SELECT * FROM (VALUES {people}) AS t(id, city)\""
    );
    Job { folder, version: 1, body: &body }.run(run_number).await.unwrap();
}

/// A table that follows this one in a mode with keys.
fn following(table: &str, mode: &str) -> String {
    format!(
        "[[table]]\nname = \"silver.people\"\nfrom = \"stream({table})\"\non_change = \"apply\"\nmode = \"{mode}\"\n\
         keys = [\"id\"]\n"
    )
}

/// The first two cells of each row.
async fn followed(job: &Job<'_>) -> Vec<String> {
    let rows = job.rows("silver.people").await;
    rows.iter().map(|row| row.split('|').take(2).collect::<Vec<_>>().join("|")).collect()
}

#[tokio::test]
async fn rows_are_inserted_updated_and_deleted_as_in_the_table_that_is_read() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &following("raw.people", "merge") };
    people(&folder, 1, "(1, 'Wien'), (2, 'Graz')").await;
    assert_eq!(job.outcomes(1).await, [committed(2)]);
    people(&folder, 2, "(2, 'Linz'), (3, 'Bonn')").await;
    assert_eq!(job.outcomes(2).await, [committed(2)]);
    assert_eq!(followed(&job).await, ["2|Linz", "3|Bonn"]);
    assert_eq!(job.outcomes(3).await, [unchanged()]);
}

#[tokio::test]
async fn the_old_row_stays_when_an_expectation_takes_out_the_new_one() {
    let folder = tempfile::tempdir().unwrap();
    let expect = "[[table.expect]]\nname = \"known\"\ncheck = \"city <> '?'\"\naction = \"drop\"\n";
    let job = Job { folder: &folder, version: 2, body: &(following("raw.people", "merge") + expect) };
    people(&folder, 1, "(1, 'Wien'), (2, 'Graz'), (3, 'Bonn')").await;
    job.run(1).await.unwrap();
    people(&folder, 2, "(1, '?'), (2, 'Linz')").await;
    job.run(2).await.unwrap();
    assert_eq!(followed(&job).await, ["1|Wien", "2|Linz"]);
}

#[tokio::test]
async fn a_good_row_stays_when_an_expectation_takes_out_the_next_one_of_its_key() {
    let folder = tempfile::tempdir().unwrap();
    let sequence = "CAST(CASE city WHEN '?' THEN 6 WHEN 'Rom' THEN 5 ELSE 1 END AS BIGINT) AS _sequence";
    let sql = format!("sql = \"SELECT id, city, _op, {sequence} FROM stream(raw.people)\"");
    let expect = "[[table.expect]]\nname = \"known\"\ncheck = \"city <> '?'\"\naction = \"drop\"\n";
    let body = following("raw.people", "merge").replace("from = \"stream(raw.people)\"", &sql) + expect;
    let job = Job { folder: &folder, version: 2, body: &body };
    people(&folder, 1, "(1, 'Wien')").await;
    job.run(1).await.unwrap();
    people(&folder, 2, "(1, 'Rom'), (1, '?')").await;
    job.run(2).await.unwrap();
    assert_eq!(followed(&job).await, ["1|Rom"]);
}

/// Puts a commit into the log of `raw.people` that has a file of the change data feed only.
fn change(folder: &TempDir, version: i64, changes: &[(i64, &str, &str)]) {
    let table = folder.path().join("lake/raw/people");
    let ids: ArrayRef = Arc::new(changes.iter().map(|(id, _, _)| *id).collect::<Int64Array>());
    let cities: ArrayRef = Arc::new(changes.iter().map(|(_, city, _)| Some(*city)).collect::<StringArray>());
    let kinds: ArrayRef = Arc::new(changes.iter().map(|(_, _, kind)| Some(*kind)).collect::<StringArray>());
    let rows = RecordBatch::try_from_iter([("id", ids), ("city", cities), ("_change_type", kinds)]).unwrap();
    std::fs::create_dir_all(table.join("_change_data")).unwrap();
    let path = format!("_change_data/{version}.parquet");
    let mut writer = ArrowWriter::try_new(File::create(table.join(&path)).unwrap(), rows.schema(), None).unwrap();
    writer.write(&rows).unwrap();
    writer.close().unwrap();
    let size = std::fs::metadata(table.join(&path)).unwrap().len();
    let actions = [
        json!({"commitInfo": {"operation": "MERGE"}}),
        json!({"cdc": {"path": path, "partitionValues": {}, "size": size, "dataChange": false}}),
    ];
    let entry = table.join(format!("_delta_log/{version:020}.json"));
    std::fs::write(entry, actions.map(|action| action.to_string()).join("\n")).unwrap();
}

#[tokio::test]
async fn change_files_say_what_became_of_each_row_also_of_one_that_got_another_key() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &following("raw.people", "merge") };
    people(&folder, 1, "(1, 'Wien'), (2, 'Graz'), (3, 'Bonn')").await;
    assert_eq!(job.outcomes(1).await, [committed(3)]);
    let (before, after) = ("update_preimage", "update_postimage");
    change(&folder, 2, &[(1, "Wien", before), (1, "Rom", after), (2, "Graz", "delete"), (4, "Ulm", "insert")]);
    change(&folder, 3, &[(3, "Bonn", before), (5, "Bonn", after)]);
    assert_eq!(job.outcomes(2).await, [committed(3)]);
    assert_eq!(followed(&job).await, ["1|Rom", "4|Ulm", "5|Bonn"]);
}

#[tokio::test]
async fn versions_follow_each_other_without_a_gap() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &following("raw.people", "scd2") };
    people(&folder, 1, "(1, 'Wien'), (2, 'Graz'), (3, 'Bonn')").await;
    job.run(1).await.unwrap();
    people(&folder, 2, "(2, 'Linz'), (3, 'Bonn')").await;
    job.run(2).await.unwrap();
    assert_eq!(followed(&job).await, ["1|Wien", "2|Graz", "2|Linz", "3|Bonn"]);
    let rows = job.rows("silver.people").await;
    let times: Vec<(&str, &str)> = rows
        .iter()
        .map(|row| {
            let mut cells = row.rsplit('|');
            let to = cells.next().unwrap();
            (cells.next().unwrap(), to)
        })
        .collect();
    // The second version of 2 begins with the change that ended the first one, and 1.
    assert_eq!((times[0].1, times[1].1), (times[2].0, times[2].0), "{rows:?}");
    assert!(!times[2].0.is_empty() && times[2].1.is_empty() && times[3].1.is_empty(), "{rows:?}");
}

#[tokio::test]
async fn changes_that_are_not_known_are_refused_with_the_remedy() {
    let folder = tempfile::tempdir().unwrap();
    let plain = Job { folder: &folder, version: 2, body: &following("raw.orders", "merge") };
    feed(&folder, 1, "(1), (2)", "append").await;
    plain.run(1).await.unwrap();
    feed(&folder, 2, "(3)", "append").await;
    assert_eq!(plain.outcomes(2).await, [committed(1)]);
    feed(&folder, 3, "(7)", "overwrite").await;
    let refused = plain.run(3).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "no-change-feed"), "{refused}");
    assert!(refused.to_string().contains("delta.enableChangeDataFeed"), "{refused}");

    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &following("raw.people", "merge") };
    people(&folder, 1, "(1, 'Wien')").await;
    job.run(1).await.unwrap();
    let without = following("raw.people", "merge")
        .replace("from = \"stream(raw.people)\"", "sql = \"SELECT id FROM stream(raw.people)\"");
    let planned = crate::dry_run(Job { body: &without, ..job }.pipeline(|_| {})).await.unwrap_err();
    assert!(planned.code == "incremental-query" && planned.message.contains("'_op'"), "{planned}");

    people(&folder, 2, "(1, 5)").await;
    let refused = job.run(2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "columns-changed"), "{refused}");
    assert!(refused.to_string().contains("column city of table raw.people was of type string"), "{refused}");
}
