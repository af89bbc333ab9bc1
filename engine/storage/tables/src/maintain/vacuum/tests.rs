use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

use arrow::datatypes::DataType;
use lake_engine_delta::operations::pending::{Pending, Replaces};
use lake_engine_delta::transaction::change::COMPACTION;
use lake_engine_delta::{Back, Change, CommitRequest, Memory, NewTable, Removes, checkpoint_if_due, commit};
use serde_json::json;

use super::*;
use crate::tests::{Lake, lake, request};

const COLUMNS: [(&str, DataType); 1] = [("n", DataType::Int64)];
const ROWS: &str = "SELECT value AS n FROM generate_series(1, 10)";
/// Everything that the newest version does not need.
const NOW: VacuumOptions = VacuumOptions {
    retain_since_ms: None,
    retain: Some(Duration::ZERO),
    dry_run: false,
    allow_loss: true,
    removes_strays: false,
    report: None,
};

fn warehouse(lake: &Lake) -> Warehouse {
    Warehouse::at(lake.location("").as_str()).unwrap()
}

/// A file that was last written so many days ago.
fn aged(path: PathBuf, days: u64) -> PathBuf {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    let file = fs::File::options().create(true).append(true).open(&path).unwrap();
    file.set_modified(SystemTime::now() - Duration::from_secs(days * 86_400)).unwrap();
    path
}

async fn rows(lake: &Lake, table: &str) -> String {
    lake.query(&lake.open(table).await, "SELECT count(n) FROM t").await.remove(0)
}

#[tokio::test]
async fn versions_that_the_table_keeps_are_lost_only_on_request() {
    let lake = lake(1);
    lake.create("t", &COLUMNS, &[]).await;
    let before = lake.append("t", 1, ROWS).await;
    let path = lake.path("t").join(&before.live_files().await.unwrap()[0].path);
    lake.put("t", Change::overwrite(), 2, "SELECT CAST(1 AS BIGINT) AS n").await;
    let warehouse = warehouse(&lake);
    let nothing = vacuum(&warehouse, "t", VacuumOptions::default()).await.unwrap();
    assert_eq!((nothing.files, nothing.readable_since), (0, 0));

    let refused = vacuum(&warehouse, "t", VacuumOptions { allow_loss: false, ..NOW }).await.unwrap_err();
    assert_eq!(refused.code, "retention");
    assert!(refused.message.contains("versions 0 to 1 could not be read or restored any more, because 1 file"));
    let trial = vacuum(&warehouse, "t", VacuumOptions { dry_run: true, ..NOW }).await.unwrap();
    assert!(trial.files == 1 && trial.dry_run && path.exists(), "{trial:?}");
    let done = vacuum(&warehouse, "t", NOW).await.unwrap();
    assert_eq!(Vacuumed { dry_run: true, ..done.clone() }, trial);
    assert!(done.to_string().starts_with("removed 1 file, ") && done.readable_since == 2 && !path.exists(), "{done}");
    assert_eq!(rows(&lake, "t").await, "1");
    // Nothing more is lost now, so that a short retention is as good as a long one.
    let again = vacuum(&warehouse, "t", VacuumOptions { allow_loss: false, ..NOW }).await.unwrap();
    assert_eq!(again.files, 0);
}

#[tokio::test]
async fn what_a_running_job_reads_stays_though_the_table_keeps_nothing() {
    let lake = lake(1);
    let new = NewTable {
        name: "t".to_owned(),
        schema: lake.create("model", &COLUMNS, &[]).await.schema().clone(),
        partition_by: Vec::new(),
        properties: [("delta.deletedFileRetentionDuration".to_owned(), "interval 0 hours".to_owned())].into(),
    };
    DeltaTable::create(&lake.stores, &lake.location("t"), &new).await.unwrap();
    let read = lake.append("t", 1, ROWS).await;
    aged(lake.path("t").join(&read.live_files().await.unwrap()[0].path), 30);
    lake.put("t", Change::overwrite(), 2, "SELECT CAST(1 AS BIGINT) AS n").await;
    let warehouse = warehouse(&lake);
    assert_eq!(vacuum(&warehouse, "t", VacuumOptions::default()).await.unwrap().files, 0);
    let refused = vacuum(&warehouse, "t", VacuumOptions { allow_loss: false, ..NOW }).await.unwrap_err();
    assert!(refused.code == "retention" && refused.message.contains("running jobs"), "{refused}");
    assert_eq!(lake.query(&read, "SELECT sum(n) FROM t").await, ["55"]);
}

#[tokio::test]
async fn what_killed_tasks_left_goes_after_the_retention_and_nothing_of_others() {
    let lake = lake(1);
    for table in ["t", "t/inner"] {
        lake.create(table, &COLUMNS, &[]).await;
        let written = lake.append(table, 1, ROWS).await;
        aged(lake.path(table).join(&written.live_files().await.unwrap()[0].path), 30);
    }
    let lost = lake.write(&lake.open("t").await, ROWS).await.adds.remove(0).path;
    let gone = [
        aged(lake.path("t").join(lost), 8),
        aged(lake.path("t/_lake/staged/part-0.parquet"), 8),
        aged(lake.path("t/_change_data/cdc-0.parquet"), 8),
        aged(lake.path("t/_lake/files.landing/5.json"), 8),
    ];
    let kept = [
        aged(lake.path("t/part-of-a-running-job.parquet"), 6),
        aged(lake.path("t/notes.md"), 30),
        aged(lake.path("t/_lake/pending/5.json"), 30),
        aged(lake.path("t/inner/part-of-another-table.parquet"), 30),
    ];
    // The note is empty: no note of ours, which is left to the steps of the table.
    let done = vacuum(&warehouse(&lake), "t", VacuumOptions::default()).await.unwrap();
    assert_eq!(done.files, 4, "{done:?}");
    assert!(gone.iter().all(|path| !path.exists()) && kept.iter().all(|path| path.exists()), "{done:?}");
    assert_eq!([rows(&lake, "t").await, rows(&lake, "t/inner").await], ["10", "10"]);
    // What is younger than a day may belong to a running job, whatever the retention is.
    aged(lake.path("t/part-of-a-new-job.parquet"), 0);
    let short = vacuum(&warehouse(&lake), "t", NOW).await.unwrap();
    assert_eq!(short.examples, ["part-of-a-running-job.parquet"]);
}

#[tokio::test]
async fn files_stay_that_another_table_has_still_to_read_or_to_bring() {
    let lake = lake(1);
    let table = lake.create("t", &COLUMNS, &[]).await;
    for run in 1..=3 {
        lake.append("t", run, ROWS).await;
    }
    let before = lake.open("t").await;
    let mut whole = lake.write(&before, "SELECT value % 10 + 1 AS n FROM generate_series(1, 30)").await.adds;
    whole.iter_mut().for_each(|add| add.data_change = false);
    let removes = Removes::Files(before.live_files().await.unwrap().to_vec());
    let compaction = Change { removes, operation: COMPACTION, ..Change::append() };
    commit(&lake.stores, &before, request(compaction, whole, 4)).await.unwrap();
    // A job has read up to version 2, and another one has noted what the table gets.
    let mut reader = lake.create("reader", &COLUMNS, &[]).await;
    let read = |version, run| {
        let cursor = (format!("lake/job/reader/from/t/{}", table.id()), version);
        CommitRequest { states: vec![cursor], ..request(Change::append(), Vec::new(), run) }
    };
    commit(&lake.stores, &reader, read(2, 1)).await.unwrap();
    let feed = aged(lake.path("t/_change_data/cdc-0.parquet"), 0);
    let adds = lake.write(&before, ROWS).await.adds;
    let noted = aged(lake.path("t").join(&adds[0].path), 30);
    let pending = Pending {
        txn: request(Change::append(), Vec::new(), 9).txn,
        location: before.location().clone(),
        adds,
        rows: 10,
        replaces: Replaces::Nothing,
        run_id: "run-9".to_owned(),
    };
    pending.note(&reader).await.unwrap();
    let nothing = vacuum(&warehouse(&lake), "t", NOW).await.unwrap();
    assert_eq!(nothing.files, 0, "{nothing:?}");
    // The job has gone on.
    reader = lake.open("reader").await;
    commit(&lake.stores, &reader, read(4, 2)).await.unwrap();
    let done = vacuum(&warehouse(&lake), "t", NOW).await.unwrap();
    assert!(done.files == 3 && noted.exists() && feed.exists(), "{done:?}");
}

#[tokio::test]
async fn a_reader_that_has_to_begin_anew_does_not_hide_one_that_goes_on() {
    let lake = lake(1);
    let id = lake.create("t", &COLUMNS, &[]).await.id().to_owned();
    for run in 1..=10 {
        lake.append("t", run, ROWS).await;
    }
    assert!(checkpoint_if_due(&lake.open("t").await, 10).await);
    lake.put("t", Change::overwrite(), 11, ROWS).await;
    for version in 0..6 {
        fs::remove_file(lake.path("t").join(format!("_delta_log/{version:020}.json"))).unwrap();
    }
    for (reader, read) in [("late", 2), ("later", 10)] {
        let table = lake.create(reader, &COLUMNS, &[]).await;
        let states = vec![(format!("lake/job/{reader}/from/t/{id}"), read)];
        let request = CommitRequest { states, ..request(Change::append(), Vec::new(), 1) };
        commit(&lake.stores, &table, request).await.unwrap();
    }
    assert_eq!(vacuum(&warehouse(&lake), "t", NOW).await.unwrap().files, 0);
}

#[tokio::test]
async fn a_version_stays_that_the_table_has_still_to_go_back_to() {
    let lake = lake(1);
    lake.create("t", &COLUMNS, &[]).await;
    lake.append("t", 1, ROWS).await;
    let table = lake.put("t", Change::overwrite(), 2, ROWS).await;
    let pending = Pending {
        txn: ("lake/undo/0".to_owned(), 9),
        location: table.location().clone(),
        adds: Vec::new(),
        rows: 0,
        replaces: Replaces::Back(Back { to: 1, from: 2 }),
        run_id: "undo run-2".to_owned(),
    };
    pending.note(&lake.create("deciding", &COLUMNS, &[]).await).await.unwrap();
    let nothing = vacuum(&warehouse(&lake), "t", NOW).await.unwrap();
    assert_eq!((nothing.files, nothing.readable_since), (0, 1));
}

#[tokio::test]
async fn a_version_stays_with_what_it_remembers_when_it_is_pinned_during_a_vacuum() {
    let lake = lake(1);
    let mut table = lake.create("t", &COLUMNS, &[]).await;
    let memory = Memory::of_reader("lake/job/t", "files.landing");
    let named = memory.keep(&lake.stores, table.location(), 1, &json!({})).await.unwrap();
    let document = aged(lake.path(&format!("t/_lake/files.landing/{}.json", named.1)), 30);
    let adds = lake.write(&table, ROWS).await.adds;
    let file = aged(lake.path("t").join(&adds[0].path), 30);
    let first = CommitRequest { states: vec![named], ..request(Change::append(), adds, 1) };
    commit(&lake.stores, &table, first).await.unwrap();
    table = lake.put("t", Change::overwrite(), 2, ROWS).await;
    let named = memory.keep(&lake.stores, table.location(), 3, &json!({})).await.unwrap();
    let last = CommitRequest { states: vec![named], ..request(Change::append(), Vec::new(), 3) };
    commit(&lake.stores, &table, last).await.unwrap();

    let table = lake.open("t").await;
    // All commits are before the retention.
    let ages = Ages::new(Utc::now().timestamp_millis() + 1000, 0);
    let (log, others) = (log_of(&table).await.unwrap(), Others::default());
    assert_eq!(sweep(&table, &log, &others, ages, VacuumOptions { dry_run: true, ..NOW }).await.unwrap().files, 2);
    let needed = Box::pin(Needed::of(&table, &log, &others, ages)).await.unwrap();
    pins::add(&table, "close".parse().unwrap(), 1).await.unwrap();
    let done = Box::pin(Sweep { table: &table, needed, ages, options: NOW, folders: BTreeMap::new() }.run()).await;
    assert_eq!((done.unwrap().files, file.exists(), document.exists()), (0, true, true));
}

#[tokio::test]
async fn what_is_remembered_stays_with_all_that_it_names() {
    let lake = lake(1);
    let mut table = lake.create("t", &COLUMNS, &[]).await;
    let memory = Memory::of_reader("lake/job/t", "files.landing");
    let mut numbers = Vec::new();
    for run in 1..=4 {
        let document = json!({ "older": numbers.first().filter(|_| run == 4) });
        let named = memory.keep(&lake.stores, table.location(), run, &document).await.unwrap();
        numbers.push(named.1);
        // The third run was killed before its commit.
        if run != 3 {
            let states = CommitRequest { states: vec![named], ..request(Change::append(), Vec::new(), run) };
            commit(&lake.stores, &table, states).await.unwrap();
            table = lake.open("t").await;
        }
    }
    let path = |number: &i64| lake.path(&format!("t/_lake/files.landing/{number}.json"));
    for number in &numbers {
        aged(path(number), 30);
    }
    vacuum(&warehouse(&lake), "t", VacuumOptions::default()).await.unwrap();
    let left: Vec<bool> = numbers.iter().map(|number| path(number).exists()).collect();
    assert_eq!(left, [true, true, false, true]);
    // The newest version names the last document, and that the first one.
    vacuum(&warehouse(&lake), "t", NOW).await.unwrap();
    let left: Vec<bool> = numbers.iter().map(|number| path(number).exists()).collect();
    assert_eq!(left, [true, false, false, true]);
}
