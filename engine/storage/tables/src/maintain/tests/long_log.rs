//! What the verbs cost on a table with many commits.

use std::fs;
use std::sync::atomic::Ordering;
use std::time::Duration;

use arrow::datatypes::DataType;
use lake_engine_delta::{Change, checkpoint_if_due};
use lake_job::AsOf;

use crate::maintain::{UndoOptions, VacuumOptions, Warehouse, history, list, pin, restore, show, undo, vacuum};
use crate::tests::{Lake, lake};

const COMMITS: i64 = 5000;
const ROWS: &str = "SELECT value AS n FROM generate_series(1, 10)";

/// A table that got rows with its first commit and other ones with its last. The version before that has the only checkpoint.
async fn long(lake: &Lake) {
    lake.create("t", &[("n", DataType::Int64)], &[]).await;
    lake.append("t", 1, ROWS).await;
    let log = lake.path("t/_delta_log");
    let write = |version: i64| {
        let entry = r#"{"commitInfo":{"timestamp":1,"operation":"WRITE"}}"#;
        fs::write(log.join(format!("{version:020}.json")), entry).unwrap();
    };
    for version in 2..=10 {
        write(version);
    }
    assert!(checkpoint_if_due(&lake.open("t").await, 10).await);
    for version in 11..=COMMITS {
        write(version);
    }
    // These commits change nothing, so the checkpoint is also that of the last one.
    let checkpoint = |version: i64| log.join(format!("{version:020}.checkpoint.parquet"));
    fs::rename(checkpoint(10), checkpoint(COMMITS)).unwrap();
    fs::write(log.join("_last_checkpoint"), format!(r#"{{"version":{COMMITS},"size":4}}"#)).unwrap();
    lake.put("t", Change::overwrite(), 2, ROWS).await;
}

#[tokio::test]
async fn requests_do_not_grow_with_the_commits_of_a_table() {
    let lake = lake(1);
    Box::pin(long(&lake)).await;
    let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
    let reads = lake_engine_testing::counted::count_reads(&warehouse.tables.stores, &lake.location("t"));
    let check = |verb: &str, most: usize| {
        let made = reads.swap(0, Ordering::SeqCst);
        assert!((1..=most).contains(&made), "{verb} has made {made} requests");
    };
    assert_eq!(Box::pin(show(&warehouse, "t")).await.unwrap().oldest_version, Some(0));
    check("show", 500);
    assert_eq!(Box::pin(list(&warehouse)).await.unwrap().tables[0].rows, Some(10));
    check("list", 100);
    assert_eq!(Box::pin(history(&warehouse, "t", 20)).await.unwrap().commits.len(), 20);
    check("history", 100);
    assert_eq!(Box::pin(restore(&warehouse, "t", AsOf::Version(COMMITS), true)).await.unwrap().files_added, 1);
    check("restore", 200);
    let unknown = UndoOptions { run: "app-0".to_owned(), dry_run: true, allow_loss: false };
    assert_eq!(Box::pin(undo(&warehouse, &unknown)).await.unwrap_err().code, "undo-run");
    check("undo", 1200);
    Box::pin(pin(&warehouse, "t", "close".parse().unwrap(), None)).await.unwrap();
    check("pin", 100);
}

#[tokio::test]
async fn a_vacuum_of_a_long_log_notes_what_samples_would_miss() {
    let lake = lake(1);
    lake.create("t", &[("n", DataType::Int64)], &[]).await;
    for version in 1..=40 {
        let entry = lake.path("t").join(format!("_delta_log/{version:020}.json"));
        fs::write(&entry, r#"{"commitInfo":{"timestamp":1,"operation":"WRITE"}}"#).unwrap();
    }
    // All is older than the retention, and no entry names the file.
    fs::write(lake.path("t/old.parquet"), "").unwrap();
    let entries = (0..=40).map(|version| lake.path("t").join(format!("_delta_log/{version:020}.json")));
    for path in entries.chain([lake.path("t/old.parquet")]) {
        let then = std::time::SystemTime::now() - Duration::from_secs(8 * 86_400);
        fs::File::options().write(true).open(path).unwrap().set_modified(then).unwrap();
    }
    let warehouse = Warehouse::at(lake.location("").as_str()).unwrap();
    assert_eq!(Box::pin(show(&warehouse, "t")).await.unwrap().oldest_version, Some(0));
    assert_eq!(Box::pin(vacuum(&warehouse, "t", VacuumOptions::default())).await.unwrap().files, 1);
    assert_eq!(Box::pin(show(&warehouse, "t")).await.unwrap().oldest_version, Some(40));
}
