//! Tables on disk that go back after any writes.

use arrow::datatypes::DataType;
use serde_json::json;

use super::*;
use crate::snapshot::versions::{Wanted, as_it_was};
use crate::tests::{Lake, lake, request};
use crate::{Memory, commit};

const COLUMNS: [(&str, DataType); 1] = [("n", DataType::Int64)];

async fn rows(lake: &Lake, table: &Snapshot) -> Vec<String> {
    lake.query(table, "SELECT n FROM t ORDER BY n").await
}

/// Brings the table back to this version; the table after it.
async fn go_back(lake: &Lake, to: i64, run: i64) -> Snapshot {
    let table = lake.open("t").await;
    let way = Back { to, from: table.version() }.way(&table).await.unwrap();
    let (base, request) = way.request(("test".to_owned(), run), Vec::new(), Some("back".to_owned()));
    commit(&lake.stores, &base, request).await.unwrap();
    lake.open("t").await
}

/// The same numbers for the same seed.
struct Chance(u64);

impl Chance {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % end
    }
}

#[tokio::test]
async fn after_any_writes_a_table_gets_back_the_rows_of_any_version() {
    for seed in 0..4 {
        let (lake, mut chance) = (lake(1), Chance(seed));
        let new = lake.create("t", &COLUMNS, &[]).await;
        // What each version has.
        let mut versions = vec![rows(&lake, &new).await];
        for run in 1..10 {
            let written = format!("SELECT value AS n FROM generate_series({run}, {})", run + 2);
            let (table, expected) = match chance.below(4) {
                0 => (lake.put("t", Change::append(), run, &written).await, None),
                1 => (lake.put("t", Change::overwrite(), run, &written).await, None),
                _ => {
                    let to = chance.below(versions.len());
                    (go_back(&lake, i64::try_from(to).unwrap(), run).await, Some(versions[to].clone()))
                }
            };
            let found = rows(&lake, &table).await;
            assert!(expected.is_none_or(|expected| expected == found), "seed {seed}, run {run}");
            versions.push(found);
            assert_eq!(i64::try_from(versions.len()).unwrap(), table.version() + 1);
        }
        for (version, expected) in versions.iter().enumerate() {
            let wanted = Wanted::Version(i64::try_from(version).unwrap());
            let table = as_it_was(&lake.open("t").await, wanted).await.unwrap();
            assert_eq!(rows(&lake, &table).await, *expected, "seed {seed}, version {version}");
        }
    }
}

#[tokio::test]
async fn what_steps_remember_goes_back_and_numbers_of_runs_stay() {
    let lake = lake(1);
    let table = lake.create("t", &COLUMNS, &[]).await;
    let memory = Memory::of_reader("lake/job/table", "files.landing");
    let cursor = "lake/job/table/from/a/1".to_owned();
    let mut numbers = Vec::new();
    for run in 1..3 {
        let named = memory.keep(&lake.stores, table.location(), run, &json!({})).await.unwrap();
        numbers.push(named.1);
        let states = if run == 1 { vec![named] } else { vec![named, (cursor.clone(), 7)] };
        let read = CommitRequest { states, ..request(Change::append(), Vec::new(), run) };
        commit(&lake.stores, &lake.open("t").await, read).await.unwrap();
    }
    let after = go_back(&lake, 1, 1).await;
    assert_eq!(memory.number(&after).await.unwrap(), Some(numbers[0]));
    assert_eq!(after.txn_version(&cursor).await.unwrap(), None, "nothing was read of it then");
    assert_eq!(after.txn_version("lake/job/table").await.unwrap(), Some(2), "no run is committed twice");

    std::fs::remove_file(lake.path("t").join(format!("_lake/files.landing/{}.json", numbers[1]))).unwrap();
    let error = Back { to: 2, from: 3 }.way(&after).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "files-gone"), "{error}");
}
