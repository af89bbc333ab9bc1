//! Runs over several tables on disk, taken back.

use arrow::datatypes::DataType;
use lake_engine_delta::operations::pending::Pending;
use lake_engine_delta::{Change, CommitRequest, reads_metric};
use lake_proto::ErrorClass;

use super::*;
use crate::maintain::history;
use crate::tests::{Lake, lake, request};

const TABLES: [&str; 3] = ["a", "b", "c"];

/// Three tables; runs 1 and 2 have replaced the rows of `a` and `b` by as many as their numbers.
async fn written() -> Lake {
    let lake = lake(1);
    for table in TABLES {
        lake.create(table, &[("n", DataType::Int64)], &[]).await;
    }
    for run in 1..3 {
        for table in ["a", "b"] {
            write(&lake, table, run, Change::overwrite(), &[]).await;
        }
    }
    lake
}

/// Commits as many rows as the number of the run, which are made from these tables.
async fn write(lake: &Lake, table: &str, run: i64, change: Change, reads: &[&Snapshot]) {
    let base = lake.open(table).await;
    let adds = lake.write(&base, &format!("SELECT value AS n FROM generate_series(1, {run})")).await.adds;
    let metrics = reads_metric(reads.iter().copied()).into_iter().collect();
    let user_metadata = Some(format!("app-{run}"));
    let request = CommitRequest { metrics, user_metadata, ..request(change, adds, run) };
    commit(&lake.stores, &base, request).await.unwrap();
}

/// What format 2 has left of an undo of run 2 whose process was lost: `a` is back, and its note says that `b` follows.
async fn leave_undo_note(lake: &Lake) -> Snapshot {
    let (a, b, back) = (lake.open("a").await, lake.open("b").await, Back { to: 1, from: 2 });
    let (txn, run_id) = (("lake/undo/0".to_owned(), 7), "undo app-2".to_owned());
    let (location, replaces) = (b.location().clone(), Replaces::Back(back));
    let pending = Pending { txn: txn.clone(), location, adds: Vec::new(), rows: 0, replaces, run_id: run_id.clone() };
    let named = vec![pending.note(&a).await.unwrap(), txn];
    let (base, request) = back.way(&a).await.unwrap().request(("lake/undo".to_owned(), 7), named, Some(run_id));
    commit(&lake.stores, &base, request).await.unwrap();
    a
}

/// This run, unless something would be lost.
fn of_run(run: &str) -> UndoOptions {
    UndoOptions { run: run.to_owned(), dry_run: false, allow_loss: false }
}

fn warehouse(lake: &Lake) -> Warehouse {
    Warehouse::at(lake.location("").as_str()).unwrap()
}

async fn counts(lake: &Lake) -> Vec<String> {
    let mut counts = Vec::new();
    for table in TABLES {
        counts.extend(lake.query(&lake.open(table).await, "SELECT count(n) FROM t").await);
    }
    counts
}

#[tokio::test]
async fn a_run_is_taken_back_in_all_tables_that_it_wrote_and_only_once() {
    let lake = written().await;
    let wanted = of_run("app-2");
    let trial = undo(&warehouse(&lake), &UndoOptions { dry_run: true, ..wanted.clone() }).await.unwrap();
    let shown: Vec<_> = trial.tables.iter().map(|table| (table.name.as_str(), table.restored_version)).collect();
    assert_eq!((shown, counts(&lake).await), (vec![("a", 1), ("b", 1)], vec!["2".into(), "2".into(), "0".into()]));

    let undone = undo(&warehouse(&lake), &wanted).await.unwrap();
    assert_eq!(counts(&lake).await, ["1", "1", "0"]);
    assert_eq!(undone.to_string(), "a: version 4 is as version 1 was\nb: version 4 is as version 1 was\n");
    for table in ["a", "b"] {
        let newest = history(&warehouse(&lake), table, 1).await.unwrap().commits.remove(0);
        assert_eq!((newest.job, newest.run.as_deref()), (None, Some("undo app-2")), "{table}");
    }
    let again = undo(&warehouse(&lake), &wanted).await.unwrap();
    assert_eq!((again.done_before, again.tables), (vec!["a".to_owned(), "b".to_owned()], Vec::new()));
    // Nothing of a run that was taken back can be lost with the one before it.
    undo(&warehouse(&lake), &of_run("app-1")).await.unwrap();
    assert_eq!(counts(&lake).await, ["0", "0", "0"]);
    // An undo is a commit like others.
    undo(&warehouse(&lake), &of_run("undo app-1")).await.unwrap();
    assert_eq!(counts(&lake).await, ["1", "1", "0"]);
    let error = undo(&warehouse(&lake), &of_run("app-9")).await.unwrap_err();
    assert_eq!((error.class, error.code.as_str()), (ErrorClass::NotFound, "undo-run"), "{error}");
}

#[tokio::test]
async fn rows_of_later_runs_are_lost_only_when_that_is_allowed_and_readers_are_shown() {
    let lake = written().await;
    write(&lake, "c", 3, Change::append(), &[&lake.open("a").await]).await;
    write(&lake, "b", 4, Change::append(), &[]).await;
    let wanted = of_run("app-2");
    let error = undo(&warehouse(&lake), &wanted).await.unwrap_err();
    assert_eq!((error.class, error.code.as_str()), (ErrorClass::InvalidJob, "undo-loss"), "{error}");
    assert!(error.message.contains("b version 3 by app-4"), "{error}");
    assert_eq!(counts(&lake).await, ["2", "6", "3"]);

    let undone = undo(&warehouse(&lake), &UndoOptions { allow_loss: true, ..wanted }).await.unwrap();
    assert_eq!(counts(&lake).await, ["1", "1", "3"]);
    let readers: Vec<String> = undone.tables[0].read_by.iter().map(ToString::to_string).collect();
    assert_eq!((readers, undone.tables[1].read_by.len()), (vec!["c version 1 by app-3".to_owned()], 0));
}

#[tokio::test]
async fn the_note_of_an_undo_in_format_2_is_finished_by_the_next_undo() {
    let lake = written().await;
    let a = leave_undo_note(&lake).await;
    assert_eq!(counts(&lake).await, ["1", "2", "0"]);
    let undone = undo(&warehouse(&lake), &of_run("app-2")).await.unwrap();
    assert_eq!((undone.done_before.len(), counts(&lake).await), (2, vec!["1".into(), "1".into(), "0".into()]));
    assert!(pending::notes(&lake.stores, a.location()).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_table_that_others_wrote_before_it_followed_goes_back_with_a_repeat() {
    let lake = written().await;
    let a = leave_undo_note(&lake).await;
    write(&lake, "b", 4, Change::append(), &[]).await;
    let wanted = of_run("app-2");
    let error = undo(&warehouse(&lake), &wanted).await.unwrap_err();
    assert_eq!((error.code.as_str(), counts(&lake).await[1].as_str()), ("undo-loss", "6"), "{error}");
    undo(&warehouse(&lake), &UndoOptions { allow_loss: true, ..wanted }).await.unwrap();
    assert_eq!(counts(&lake).await, ["1", "1", "0"]);
    assert!(pending::notes(&lake.stores, a.location()).await.unwrap().is_empty());
}

#[tokio::test]
async fn tables_that_others_write_meanwhile_stay_as_they_are() {
    let lake = written().await;
    let (a, b) = (lake.open("a").await, lake.open("b").await);
    write(&lake, "b", 5, Change::append(), &[]).await;
    let back = Back { to: 1, from: 2 };
    let error = restore_together(&lake.stores, &[(&a, back), (&b, back)], "app-2").await.unwrap_err();
    assert_eq!(error.class(), ErrorClass::Conflict, "{error}");
    assert_eq!(counts(&lake).await, ["2", "7", "0"]);
}
