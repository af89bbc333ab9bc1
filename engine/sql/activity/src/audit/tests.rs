use std::path::Path;

use arrow::util::display::array_value_to_string;
use chrono::TimeDelta;
use lake_engine_delta::DeltaTableProvider;
use lake_engine_session::session::{local_config, runtime, session};
use lake_engine_stores::{Profiles, Stores};
use url::Url;

use super::*;

fn tables(directory: &Path) -> Arc<Tables> {
    let root = Url::from_file_path(directory.join("lake")).unwrap();
    Arc::new(Tables::below(Arc::new(Stores::new(Profiles::default())), root))
}

fn audit(directory: &Path) -> Audit {
    Audit::new(tables(directory), runtime(64 << 20, directory).unwrap())
}

/// Each kind with the number of its events, and the sum of their rows.
async fn counts(directory: &Path) -> Vec<String> {
    let tables = tables(directory);
    let session = session(local_config(1), runtime(64 << 20, directory).unwrap(), tables.stores.clone());
    let table = open(&tables).await.unwrap().unwrap();
    session.register_table("audit", Arc::new(DeltaTableProvider::new(table))).unwrap();
    let query = "SELECT concat_ws(' ', event, count(*), sum(row_count)) FROM audit GROUP BY event ORDER BY event";
    let batches = session.sql(query).await.unwrap().collect().await.unwrap();
    let lines = |batch: &arrow::array::RecordBatch| -> Vec<String> {
        (0..batch.num_rows()).map(|row| array_value_to_string(batch.column(0), row).unwrap()).collect()
    };
    batches.iter().flat_map(lines).collect()
}

#[tokio::test]
async fn events_wait_while_the_store_fails_and_those_without_room_are_counted() {
    let directory = tempfile::tempdir().unwrap();
    let audit = audit(directory.path());
    std::fs::write(directory.path().join("lake"), "a file in the place of the warehouse").unwrap();
    audit.flush().await.unwrap_err();
    for _ in 0..40 {
        audit.record(Event { statement: Some("x".repeat(1 << 20)), ..Event::new(Kind::Statement) });
    }
    audit.flush().await.unwrap_err();
    std::fs::remove_file(directory.path().join("lake")).unwrap();
    audit.flush().await.unwrap();
    assert_eq!(counts(directory.path()).await, ["lost 1 9", "start 1", "statement 31"]);
}

#[tokio::test]
async fn a_commit_that_is_repeated_adds_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let audit = audit(directory.path());
    for number in [1, 1, 2] {
        audit.table.append(&[Event::new(Kind::Login)], number).await.unwrap();
    }
    assert_eq!(counts(directory.path()).await, ["login 2"]);
}

#[tokio::test]
async fn days_beyond_the_retention_are_removed() {
    let directory = tempfile::tempdir().unwrap();
    let (audit, now) = (audit(directory.path()), Utc::now());
    for days in [0, 7, 8, 400] {
        audit.record(Event {
            time: now - TimeDelta::days(days),
            rows: Some(days.unsigned_abs()),
            ..Event::new(Kind::Step)
        });
    }
    audit.flush().await.unwrap();
    audit.table.expire(now, Duration::from_secs(7 * 86_400)).await.unwrap();
    assert_eq!(counts(directory.path()).await, ["start 1", "step 2 7"]);
}
