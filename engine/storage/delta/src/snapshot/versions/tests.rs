//! Tables on disk.

use std::fs::File;
use std::time::{Duration, SystemTime};

use arrow::datatypes::DataType;
use lake_proto::ErrorClass;
use serde_json::{Value, json};

use super::*;
use crate::Change;
use crate::tests::{Lake, lake};

/// Sets when the file of a commit was written.
fn written_at(lake: &Lake, version: i64, seconds: u64) {
    let entry = lake.path("t").join(format!("_delta_log/{version:020}.json"));
    let time = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
    File::options().write(true).open(entry).unwrap().set_modified(time).unwrap();
}

/// A table whose versions 1 to 3 have as many rows each.
async fn grown(lake: &Lake) -> Snapshot {
    lake.create("t", &[("n", DataType::Int64)], &[]).await;
    for run in 1..4 {
        let rows = format!("SELECT value AS n FROM generate_series(1, {run})");
        lake.put("t", Change::overwrite(), run, &rows).await;
    }
    lake.open("t").await
}

async fn count(lake: &Lake, table: &Snapshot) -> Vec<String> {
    lake.query(table, "SELECT count(*) FROM t").await
}

#[tokio::test]
async fn a_table_is_read_as_it_was_at_a_version_and_at_a_time() {
    let lake = lake(1);
    let table = grown(&lake).await;
    for (version, seconds) in [(0, 100), (1, 200), (2, 150), (3, 300)] {
        written_at(&lake, version, seconds);
    }
    for (wanted, version) in [
        (Wanted::Version(1), 1),
        (Wanted::Version(3), 3),
        (Wanted::At(100_000), 0),
        (Wanted::At(200_000), 1),
        // Version 2 counts as a millisecond later than version 1.
        (Wanted::At(200_001), 2),
        (Wanted::At(900_000), 3),
    ] {
        let was = as_it_was(&table, wanted).await.unwrap();
        assert_eq!(was.version(), version, "{wanted:?}");
        assert_eq!(count(&lake, &was).await, [version.to_string()], "{wanted:?}");
    }
    let tomorrow = Utc::now().timestamp_millis() + 86_400_000;
    for (wanted, words) in [
        (Wanted::Version(4), "has no version 4: expected one from 0 to 3"),
        (Wanted::Version(-1), "has no version -1"),
        (
            Wanted::At(99_999),
            "at 1970-01-01T00:01:39Z: the oldest one that can be read is version 0 of 1970-01-01T00:01:40Z",
        ),
        (Wanted::At(tomorrow), "expected a time that has passed"),
    ] {
        let error = as_it_was(&table, wanted).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "table-version"), "{error}");
        assert!(error.to_string().contains(words), "{error}");
    }
}

#[tokio::test]
async fn versions_that_were_cleaned_up_are_refused_with_those_that_are_there() {
    let lake = lake(1);
    let table = grown(&lake).await;
    let files = as_it_was(&table, Wanted::Version(1)).await.unwrap().live_files().await.unwrap();
    std::fs::remove_file(lake.path("t").join(&files[0].path)).unwrap();
    let error = as_it_was(&table, Wanted::Version(1)).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "files-gone"), "{error}");
    assert!(error.to_string().contains("was cleaned up"), "{error}");
    assert_eq!(count(&lake, &as_it_was(&table, Wanted::Version(2)).await.unwrap()).await, ["2"]);

    std::fs::remove_file(lake.path("t").join(format!("_delta_log/{:020}.json", 0))).unwrap();
    let error = as_it_was(&table, Wanted::Version(2)).await.unwrap_err();
    assert!(error.to_string().contains("has no version 2: expected one from 3 to 3"), "{error}");
}

#[tokio::test]
async fn entries_that_say_their_time_are_believed_and_not_their_files() {
    let lake = lake(1);
    let metadata = |properties: Value| {
        let schema =
            json!({"type": "struct", "fields": [{"name": "n", "type": "long", "nullable": true, "metadata": {}}]});
        let format = json!({"provider": "parquet", "options": {}});
        json!({"metaData": {"id": "x", "format": format, "schemaString": schema.to_string(), "partitionColumns": [],
            "configuration": properties, "createdTime": 1}})
    };
    let protocol =
        json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": ["inCommitTimestamp"]}});
    let info = |ms: i64| json!({"commitInfo": {"timestamp": 1, "inCommitTimestamp": ms, "operation": "WRITE"}});
    let enabled = metadata(json!({"delta.enableInCommitTimestamps": "true"}));
    lake.hand_written("t", &[&[info(1_000), protocol, enabled], &[info(2_000)], &[info(3_000)], &[info(4_000)]]);
    let table = lake.open("t").await;
    for (at_ms, version) in [(1_000, 0), (1_999, 0), (2_000, 1), (3_500, 2), (90_000, 3)] {
        assert_eq!(version_at(&table, at_ms).await.unwrap(), version, "{at_ms}");
    }
    let error = version_at(&table, 999).await.unwrap_err();
    assert!(error.to_string().contains("is version 0 of 1970-01-01T00:00:01Z"), "{error}");
}
