//! Publications over real logs on disk. A row is an empty file, known by its name.

mod branches;
mod hooks;
mod simulation;

use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema};
use deltalake_core::kernel::Add;
use lake_engine_base::Result;
use lake_engine_stores::Stores;
use lake_proto::ErrorClass;
use serde_json::{Value, json};

use self::hooks::{Fault, interrupted};
use super::*;
use crate::tests::{Lake, lake};
use crate::transaction::newest;
use crate::{Change, CommitRequest, DeltaTable, NewTable, Snapshot, checkpoint_if_due, commit};

async fn open_or_create(lake: &Lake, stores: &Arc<Stores>, table: &str) -> Snapshot {
    let schema = Arc::new(Schema::new(vec![Field::new("n", DataType::Int64, true)]));
    let new = NewTable { name: table.to_owned(), schema, partition_by: Vec::new(), properties: [].into() };
    Box::pin(DeltaTable::create(stores, &lake.location(table), &new)).await.unwrap()
}

/// Commits a file through these stores, and returns the version.
async fn write(lake: &Lake, stores: &Arc<Stores>, table: &str, change: Change, file: &str) -> Result<i64> {
    write_with(lake, stores, (table, file), change, Vec::new()).await
}

async fn write_with(
    lake: &Lake,
    stores: &Arc<Stores>,
    (table, file): (&str, &str),
    change: Change,
    states: Vec<(String, i64)>,
) -> Result<i64> {
    let base = open_or_create(lake, stores, table).await;
    fs::create_dir_all(lake.path(table)).unwrap();
    fs::write(lake.path(table).join(file), "").unwrap();
    let adds = vec![Add { path: file.to_owned(), data_change: true, ..Add::default() }];
    let request =
        CommitRequest { change, adds, txn: (file.to_owned(), 1), states, metrics: [].into(), user_metadata: None };
    Ok(Box::pin(commit(stores, &base, request)).await?.version())
}

/// Commits these actions as a program that knows nothing of publications.
fn write_foreign(lake_path: &std::path::Path, actions: &[Value]) {
    let entry = |version: i64| lake_path.join(format!("_delta_log/{version:020}.json"));
    let version = (0..).find(|version| !entry(*version).exists()).unwrap();
    fs::write(entry(version), actions.iter().map(|action| format!("{action}\n")).collect::<String>()).unwrap();
}

fn add(file: &str) -> Value {
    json!({"add": {"path": file, "partitionValues": {}, "size": 0, "modificationTime": 0, "dataChange": true}})
}

fn remove(file: &str) -> Value {
    json!({"remove": {"path": file, "dataChange": true}})
}

async fn names(table: Option<Snapshot>) -> BTreeSet<String> {
    let Some(table) = table else { return BTreeSet::new() };
    table.live_files().await.unwrap().iter().map(|file| file.path.clone()).collect()
}

/// As Lake reads the table.
async fn files(lake: &Lake, stores: &Arc<Stores>, table: &str) -> Vec<String> {
    names(Box::pin(DeltaTable::open(stores, &lake.location(table))).await.unwrap()).await.into_iter().collect()
}

/// As other programs read it.
async fn files_in_log(lake: &Lake, table: &str) -> Vec<String> {
    names(DeltaTable::open_log(&lake.stores, &lake.location(table)).await.unwrap()).await.into_iter().collect()
}

async fn publish(staging: &Arc<Stores>) -> Result<Vec<PublishedTable>> {
    Box::pin(Box::pin(Publication::check(staging)).await?.publish(&|| Ok(()))).await
}

/// Tables `a` and `b` with the file `old`, and stores of their own in which `new` replaces it in both.
async fn staged_overwrites() -> (Lake, Arc<Stores>) {
    let (lake, staging) = (lake(1), Arc::new(Stores::default()).staging());
    for table in ["a", "b"] {
        write(&lake, &lake.stores, table, Change::append(), "old").await.unwrap();
        assert_eq!(write(&lake, &staging, table, Change::overwrite(), "new").await.unwrap(), 3);
    }
    (lake, staging)
}

/// The writes of a publication of two tables that are there, counted from 0: two prepared entries, the record, two entries.
const RECORD: usize = 2;

#[tokio::test]
async fn staged_commits_are_seen_only_through_their_stores_and_keep_their_versions() {
    let (lake, staging) = staged_overwrites().await;
    assert_eq!(write(&lake, &staging, "c", Change::append(), "new").await.unwrap(), 2);
    assert_eq!(
        (files(&lake, &staging, "a").await, files(&lake, &lake.stores, "a").await),
        (vec!["new".into()], vec!["old".into()])
    );
    assert!(DeltaTable::open(&lake.stores, &lake.location("c")).await.unwrap().is_none());

    let published = publish(&staging).await.unwrap();
    assert_eq!(published.iter().map(|table| table.versions.clone()).collect::<Vec<_>>(), [2..=3, 2..=3, 1..=2]);
    for table in ["a", "b", "c"] {
        assert_eq!(files_in_log(&lake, table).await, ["new"]);
    }
    staging.cleaned_up().await;
    assert_eq!(fs::read_dir(lake.path("a").join(RECORDS)).unwrap().count(), 0);
}

#[tokio::test]
async fn staged_commits_are_seen_through_a_symbolic_link() {
    let (lake, staging) = (lake(1), Arc::new(Stores::default()).staging());
    fs::create_dir(lake.path("real")).unwrap();
    std::os::unix::fs::symlink(lake.path("real"), lake.path("link")).unwrap();
    write(&lake, &lake.stores, "link/a", Change::append(), "old").await.unwrap();
    for table in ["link/a", "link/b"] {
        write(&lake, &staging, table, Change::overwrite(), "new").await.unwrap();
        assert_eq!(files(&lake, &staging, table).await, ["new"]);
    }
    publish(&staging).await.unwrap();
    assert_eq!(files(&lake, &lake.stores, "real/a").await, ["new"]);
}

#[tokio::test]
async fn one_entry_alone_needs_no_prepared_one() {
    let (lake, staging) = (lake(1), Arc::new(Stores::default()).staging());
    write(&lake, &staging, "a", Change::append(), "new").await.unwrap();
    assert_eq!(publish(&staging).await.unwrap()[0].versions, 1..=1);
    assert_eq!((files_in_log(&lake, "a").await, lake.open("a").await.version()), (vec!["new".to_owned()], 1));
}

#[tokio::test]
async fn a_conflict_names_each_of_its_tables_and_writes_nothing() {
    let (lake, staging) = staged_overwrites().await;
    write_foreign(&lake.path("a"), &[add("theirs")]);
    write_foreign(&lake.path("b"), &[remove("old")]);
    let error = publish(&staging).await.unwrap_err();
    assert_eq!(error.code(), "delta-conflict");
    assert!(error.to_string().contains("/a'") && error.to_string().contains("/b'"), "{error}");
    assert_eq!((lake.open("a").await.version(), lake.open("b").await.version()), (2, 2));
}

#[tokio::test]
async fn a_staged_file_that_another_program_has_cleaned_up_refuses_the_publication() {
    let (lake, staging) = staged_overwrites().await;
    fs::remove_file(lake.path("b/new")).unwrap();
    let error = publish(&staging).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "files-gone"));
    assert_eq!(lake.open("a").await.version(), 1);
}

#[tokio::test]
async fn a_cursor_follows_its_table_past_commits_without_rows_and_is_refused_past_others() {
    for (theirs, expected) in
        [(json!({"txn": {"appId": "other", "version": 1}}), Ok(4)), (add("theirs"), Err("delta-conflict"))]
    {
        let (lake, staging) = (lake(1), Arc::new(Stores::default()).staging());
        write(&lake, &lake.stores, "a", Change::append(), "old").await.unwrap();
        let version = write(&lake, &staging, "a", Change::append(), "new").await.unwrap();
        let cursor = format!("lake/job/b/from/a/{}", lake.open("a").await.id());
        write_with(&lake, &staging, ("b", "new"), Change::append(), vec![(cursor.clone(), version)]).await.unwrap();
        write_foreign(&lake.path("a"), &[theirs]);
        match publish(&staging).await {
            Ok(_) => assert_eq!(Ok(lake.open("b").await.txn_version(&cursor).await.unwrap().unwrap()), expected),
            Err(error) => assert_eq!(Err(error.code()), expected),
        }
    }
}

#[tokio::test]
async fn a_reader_finishes_what_was_decided_also_with_a_snapshot_that_it_has_kept() {
    let (lake, staging) = staged_overwrites().await;
    let (path, kept) = (lake.path("b"), Arc::new(parking_lot::Mutex::new(None)));
    let (stores, location, slot) = (lake.stores.clone(), lake.location("b"), kept.clone());
    let read = async move { *slot.lock() = DeltaTable::open(&stores, &location).await.unwrap() };
    let faults = vec![(RECORD, Fault::Meanwhile(Box::pin(read))), (RECORD, Fault::CrashAfter)];
    assert!(interrupted(&staging, &lake.location("a"), faults, publish(&staging)).await.is_none());
    assert_eq!(files_in_log(&lake, "b").await, ["old"]);

    let kept: Snapshot = kept.lock().take().unwrap();
    assert!(!newest::is_newest(&kept, &newest::mark(&kept).await.unwrap().unwrap()).await.unwrap());
    write_foreign(&path, &[add("theirs")]);
    assert_eq!(files(&lake, &lake.stores, "b").await, ["new", "theirs"]);
    assert_eq!(files_in_log(&lake, "a").await, ["new"]);
}

#[tokio::test]
async fn a_writer_aborts_a_publisher_that_stands_still_and_that_publishes_nothing() {
    let (lake, staging) = staged_overwrites().await;
    let (base, stores) = (lake.open("b").await, lake.stores.clone());
    let adds = vec![Add { path: "plain".to_owned(), data_change: true, ..Add::default() }];
    let plain = async move {
        commit(&stores, &base, crate::tests::request(Change::append(), adds, 1)).await.unwrap();
    };
    let faults = vec![(RECORD, Fault::Meanwhile(Box::pin(plain)))];
    let error = interrupted(&staging, &lake.location("a"), faults, publish(&staging)).await.unwrap().unwrap_err();
    assert_eq!(error.code(), "delta-conflict");
    assert_eq!(
        (files(&lake, &lake.stores, "a").await, files(&lake, &lake.stores, "b").await.len()),
        (vec!["old".into()], 2)
    );
}

#[tokio::test]
async fn a_foreign_delete_after_the_decision_is_an_error_that_names_the_table() {
    let (lake, staging) = staged_overwrites().await;
    let path = lake.path("b");
    let faults = vec![(RECORD + 1, Fault::Meanwhile(Box::pin(async move { write_foreign(&path, &[remove("old")]) })))];
    let error = interrupted(&staging, &lake.location("a"), faults, publish(&staging)).await.unwrap().unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "publish-incomplete"));
    assert!(error.to_string().contains("/b were not"), "{error}");
    write(&lake, &lake.stores, "b", Change::append(), "later").await.unwrap();
    let set = SnapshotSet::default();
    set.admit(lake.open("b").await).await.unwrap();
    assert_eq!(names(Some(set.admit(lake.open("a").await).await.unwrap())).await, ["new".to_owned()].into());
}

#[test]
fn a_foreign_merge_that_only_adds_files_is_no_blind_append() {
    let entry = |info: Value| {
        crate::log::entry::parse(format!("{}\n{}", json!({"commitInfo": info}), add("f")).as_bytes()).unwrap()
    };
    let ours = [entry(json!({"operation": "MERGE", "isBlindAppend": false}))];
    for (operation, mode, is_obstacle) in
        [("MERGE", "", true), ("WRITE", "Overwrite", true), ("WRITE", "Append", false)]
    {
        let theirs = entry(json!({"operation": operation, "operationParameters": {"mode": mode}}));
        assert_eq!(super::rebase::late_obstacle(&ours, &theirs).is_some(), is_obstacle, "{operation} {mode}");
    }
}

#[tokio::test]
async fn a_changed_record_writes_nothing_into_a_table() {
    let (lake, staging) = staged_overwrites().await;
    interrupted(&staging, &lake.location("a"), vec![(RECORD, Fault::CrashAfter)], publish(&staging)).await;
    let record = fs::read_dir(lake.path("a").join(RECORDS)).unwrap().next().unwrap().unwrap().path();
    fs::write(&record, fs::read_to_string(&record).unwrap().replace(r#"\"new\""#, r#"\"evil\""#)).unwrap();
    assert_eq!(files(&lake, &lake.stores, "b").await, ["old"]);
}

#[tokio::test]
async fn tables_that_are_opened_around_a_publication_are_brought_to_the_same_side_of_it() {
    for has_checkpoint in [false, true] {
        let (lake, staging) = staged_overwrites().await;
        let (old_a, old_b) = (lake.open("a").await, lake.open("b").await);
        publish(&staging).await.unwrap();
        for number in 4..=if has_checkpoint { 10 } else { 4 } {
            write_foreign(&lake.path("b"), &[add(&format!("theirs-{number}"))]);
        }
        assert_eq!(checkpoint_if_due(&lake.open("b").await, 10).await, has_checkpoint);

        let set = SnapshotSet::default();
        set.admit(old_a).await.unwrap();
        assert_eq!(names(Some(set.admit(lake.open("b").await).await.unwrap())).await, ["old".to_owned()].into());
        let set = SnapshotSet::default();
        set.admit(lake.open("a").await).await.unwrap();
        assert_eq!(names(Some(set.admit(old_b).await.unwrap())).await, ["new".to_owned()].into());
    }
}

#[tokio::test]
async fn saved_logs_are_staged_again_only_on_the_versions_that_they_forked_from() {
    let (lake, staging) = staged_overwrites().await;
    let saved = |table| vec![staged_log(&staging, &lake.location(table)).unwrap()];
    write_foreign(&lake.path("b"), &[add("theirs")]);
    let again = lake.stores.staging();
    assert!(restore(&again, saved("a")).await.unwrap());
    assert!(!restore(&again, saved("a")).await.unwrap() && !restore(&again, saved("b")).await.unwrap());
    publish(&again).await.unwrap();
    assert_eq!(files_in_log(&lake, "a").await, ["new"]);
}

#[tokio::test]
async fn a_late_reader_commits_no_file_that_was_cleaned_up_since_the_decision() {
    let (lake, staging) = staged_overwrites().await;
    interrupted(&staging, &lake.location("a"), vec![(RECORD, Fault::CrashAfter)], publish(&staging)).await;
    fs::remove_file(lake.path("a/new")).unwrap();
    assert_eq!([files(&lake, &lake.stores, "b").await, files(&lake, &lake.stores, "a").await], [["old"]; 2]);
}

#[tokio::test]
async fn a_publisher_that_is_refused_or_dropped_frees_its_tables_in_their_logs() {
    for is_dropped in [false, true] {
        let (lake, staging) = staged_overwrites().await;
        let (path, reached) = (lake.path("b"), Arc::new(tokio::sync::Notify::new()));
        let signal = reached.clone();
        let meanwhile = async move {
            if is_dropped {
                signal.notify_one();
                std::future::pending::<()>().await;
            }
            write_foreign(&path, &[remove("old")]);
        };
        let (location, faults) = (lake.location("a"), vec![(1, Fault::Meanwhile(Box::pin(meanwhile)))]);
        tokio::select! {
            outcome = interrupted(&staging, &location, faults, publish(&staging)) => assert!(outcome.unwrap().is_err()),
            () = reached.notified() => {}
        }
        staging.cleaned_up().await;
        let table = lake.open("a").await;
        assert_eq!((table.version(), table.txn_version(entries::PREPARED).await.unwrap()), (3, None), "{is_dropped}");
    }
}

#[tokio::test]
async fn a_stored_publication_is_finished_by_every_later_release() {
    let lake = lake(1);
    let id = open_or_create(&lake, &lake.stores, "a").await.id().to_owned();
    fs::write(lake.path("a/new"), "").unwrap();
    let entry = concat!(
        r#"{"commitInfo":{"lakeCommitId":"1"}}"#,
        "\n",
        r#"{"add":{"path":"new","partitionValues":{},"size":0,"modificationTime":0,"dataChange":true}}"#,
        "\n"
    );
    let (location, digest) = (lake.location("a"), "8f6103808b87b7516ff10cb91aa38b18d8d0c9d8d26aabc171c1a6d8e7657f02");
    let marker = json!({"publication": {"location": location, "name": "n"}, "digest": digest});
    let prepared = format!(
        "{}\n{}",
        json!({"commitInfo": {"lakePublication": marker}}),
        json!({"txn": {"appId": "lake/prepared", "version": 1}})
    );
    fs::write(lake.path("a/_delta_log/00000000000000000001.json"), format!("{prepared:1530}\n")).unwrap();
    let table = json!({"location": location, "table_id": id, "reserved": 1, "prepared": 1, "has_foreign_rows": false,
        "is_positioned": false, "entries": [entry]});
    fs::create_dir_all(lake.path("a/_lake/publications")).unwrap();
    fs::write(lake.path("a/_lake/publications/n.json"), json!({"state": "committed", "tables": [table]}).to_string())
        .unwrap();
    assert_eq!(files(&lake, &lake.stores, "a").await, ["new"]);
}
