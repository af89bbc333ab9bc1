//! What commits do to the files of a table that others follow: rows that are hidden, and the change data feed.

use std::collections::BTreeSet;
use std::ops::Range;

use arrow::util::display::array_value_to_string;
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use serde_json::Value;

use super::tables::rows;
use super::*;

const FEED: &str = "properties = { \"delta.enableChangeDataFeed\" = true }";

/// A step that merges these rows of id, seconds, city and operation.
fn merge(values: &str, properties: &str) -> String {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, at, city, op)");
    let keys = "keys = [\"id\"]\nomit = [\"op\"]\nsequence_by = \"at\"\ndelete_when = \"op = 'd'\"";
    format!("sql = \"{sql}\"\nmode = \"merge\"\n{keys}\n{properties}")
}

/// A row for each id, changed at this second.
fn each(ids: Range<i64>, at: i64) -> String {
    ids.map(|id| format!("({id}, {at}, 'c{at}', 'i')")).collect::<Vec<_>>().join(", ")
}

/// Actions of one kind in an entry of the table's log.
fn actions(folder: &TempDir, version: i64, kind: &str) -> Vec<Value> {
    let log = folder.path().join("lake/bronze/numbers/_delta_log");
    let text = std::fs::read_to_string(log.join(format!("{version:020}.json"))).unwrap();
    let actions = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    actions.filter_map(|action| action.get(kind).cloned()).collect()
}

/// How many rows are hidden in each file that a version adds or brings back.
fn hidden(folder: &TempDir, version: i64) -> Vec<Option<i64>> {
    let adds = actions(folder, version, "add");
    let mut hidden: Vec<_> = adds.iter().map(|add| add["deletionVector"]["cardinality"].as_i64()).collect();
    hidden.sort_unstable();
    hidden
}

/// Rows of the change data feed that a version has written, as text.
fn changes(folder: &TempDir, version: i64) -> Vec<String> {
    assert!(actions(folder, version, "cdc").iter().all(|file| file["dataChange"] == false));
    contents(folder, version, "cdc")
}

/// Rows of the files that actions of this kind name, as text.
fn contents(folder: &TempDir, version: i64, kind: &str) -> Vec<String> {
    let mut found = Vec::new();
    for file in actions(folder, version, kind) {
        let path = folder.path().join("lake/bronze/numbers").join(file["path"].as_str().unwrap());
        let file = std::fs::File::open(path).unwrap();
        for batch in ParquetRecordBatchReaderBuilder::try_new(file).unwrap().build().unwrap() {
            let batch = batch.unwrap();
            let cells = |row: usize| {
                let cells = batch.columns().iter().map(|column| array_value_to_string(column.as_ref(), row).unwrap());
                cells.collect::<Vec<_>>().join("|")
            };
            found.extend((0..batch.num_rows()).map(cells));
        }
    }
    found.sort();
    found
}

#[tokio::test]
async fn a_file_stays_until_a_tenth_of_its_rows_is_gone() {
    let folder = folder();
    let run = async |values: &str, number: i64| {
        let properties = "properties = { \"delta.enableDeletionVectors\" = true }";
        run(&folder, &merge(values, properties), number).await.unwrap()
    };
    run(&each(0..50, 1), 1).await;
    let second = run("(7, 2, 'new', 'u'), (9, 2, 'x', 'd')", 2).await;
    assert_eq!((hidden(&folder, 2), second.files, second.rows_out), (vec![None, Some(2)], 1, 1));
    let found = rows(&folder).await;
    assert_eq!((found.len(), found.iter().any(|row| row.starts_with("9|"))), (49, false));
    assert!(found.contains(&"7|2|new".to_owned()) && !found.contains(&"7|1|c1".to_owned()), "{found:?}");
    // The next two rows make four of 50, the next one after them five.
    run(&each(20..22, 3), 3).await;
    assert_eq!(hidden(&folder, 3), [None, Some(4)]);
    run(&each(30..31, 4), 4).await;
    assert_eq!(hidden(&folder, 4), [None, None]);
    assert_eq!(actions(&folder, 4, "remove")[0]["deletionVector"]["cardinality"], 4);
    let found = rows(&folder).await;
    assert_eq!(found.len(), 49);
    for row in ["7|2|new", "20|3|c3", "21|3|c3", "30|4|c4", "31|1|c1"] {
        assert_eq!(found.iter().filter(|found| *found == row).count(), 1, "{row}: {found:?}");
    }
}

#[tokio::test]
async fn each_change_of_a_merge_is_in_the_feed_and_rows_that_are_only_added_are_not() {
    for vectors in ["", ", \"delta.enableDeletionVectors\" = true"] {
        let folder = folder();
        let properties = FEED.replace(" }", &format!("{vectors} }}"));
        let run = async |values: &str, number: i64| run(&folder, &merge(values, &properties), number).await.unwrap();
        run(&each(0..40, 1), 1).await;
        run("(1, 2, 'new', 'u'), (2, 2, 'x', 'd'), (3, 1, 'c1', 'i'), (70, 2, 'more', 'i')", 2).await;
        run("(80, 3, 'more', 'i')", 3).await;
        let expected = ["1|1|c1|update_preimage", "1|2|new|update_postimage", "2|1|c1|delete", "70|2|more|insert"];
        assert_eq!(changes(&folder, 2), expected, "{vectors}");
        assert_eq!((changes(&folder, 1).len(), changes(&folder, 3).len()), (0, 0), "{vectors}");
        assert_eq!(rows(&folder).await.len(), 41, "{vectors}");
    }
}

#[tokio::test]
async fn versions_that_end_are_updates_in_the_feed() {
    let folder = folder();
    let step = |values: &str| {
        let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, at, city)");
        format!("sql = \"{sql}\"\nmode = \"scd2\"\nkeys = [\"id\"]\nsequence_by = \"at\"\n{FEED}")
    };
    run(&folder, &step("(1, 1, 'Rom'), (2, 1, 'Ulm')"), 1).await.unwrap();
    run(&folder, &step("(1, 3, 'Bonn')"), 2).await.unwrap();
    let expected = ["1|1|Rom|1|3|update_postimage", "1|1|Rom|1||update_preimage", "1|3|Bonn|3||insert"];
    assert_eq!(changes(&folder, 2), expected);
}

#[tokio::test]
async fn few_rows_that_are_replaced_are_hidden_and_files_without_any_are_left_alone() {
    let folder = folder();
    let even: Vec<String> = (0..50).map(|id| format!("({}, 'old')", id * 2)).collect();
    let first = format!("SELECT * FROM (VALUES {}) AS t(id, word)", even.join(", "));
    let properties = "properties = { \"delta.enableDeletionVectors\" = true }";
    run(&folder, &format!("{}\n{properties}", query(&first)), 1).await.unwrap();
    let replace = |id: i64| {
        format!("sql = \"SELECT {id} AS id, 'new' AS word\"\nmode = \"replace_where\"\nreplace_where = \"id = {id}\"")
    };
    run(&folder, &replace(7), 2).await.unwrap();
    assert_eq!((actions(&folder, 2, "remove").len(), hidden(&folder, 2)), (0, vec![None]));
    run(&folder, &replace(8), 3).await.unwrap();
    assert_eq!((actions(&folder, 3, "remove").len(), hidden(&folder, 3)), (1, vec![None, Some(1)]));
    let found = rows(&folder).await;
    assert_eq!((found.len(), found.iter().filter(|row| row.ends_with("new")).count()), (51, 2), "{found:?}");
}

#[tokio::test]
async fn rows_that_are_replaced_are_in_the_feed_where_others_of_their_file_stay() {
    let folder = folder();
    let first = "SELECT * FROM (VALUES (1, 'one'), (2, 'two'), (3, 'three')) AS t(id, word)";
    run(&folder, &format!("{}\n{FEED}", query(first)), 1).await.unwrap();
    let replace = |condition: &str, sql: &str| {
        format!("sql = \"{sql}\"\nmode = \"replace_where\"\nreplace_where = \"{condition}\"")
    };
    run(&folder, &replace("id > 1", "SELECT 2 AS id, 'TWO' AS word"), 2).await.unwrap();
    assert_eq!(changes(&folder, 2), ["2|TWO|insert", "2|two|delete", "3|three|delete"]);
    assert_eq!(rows(&folder).await, ["1|one", "2|TWO"]);
    // All rows of both files go.
    run(&folder, &replace("id > 0", "SELECT 5 AS id, 'five' AS word"), 3).await.unwrap();
    assert_eq!((changes(&folder, 3).len(), rows(&folder).await), (0, vec!["5|five".to_owned()]));
}

#[tokio::test]
async fn the_feed_of_a_version_makes_its_rows_of_those_before_it() {
    let properties = FEED.replace(" }", ", \"delta.enableDeletionVectors\" = true }");
    for seed in 1..4_u64 {
        let folder = folder();
        let mut state = seed;
        let mut random = |below: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % below
        };
        let mut known: BTreeSet<String> = BTreeSet::new();
        let mut values = each(0..40, 1);
        for version in 1..6 {
            run(&folder, &merge(&values, &properties), version).await.unwrap();
            let feed = changes(&folder, version);
            if feed.is_empty() {
                assert!(actions(&folder, version, "remove").is_empty(), "seed {seed}, version {version}");
                known.extend(contents(&folder, version, "add"));
            }
            let feed: Vec<(&str, &str)> = feed.iter().filter_map(|change| change.rsplit_once('|')).collect();
            let (gone, new): (Vec<_>, Vec<_>) =
                feed.into_iter().partition(|(_, change)| ["delete", "update_preimage"].contains(change));
            for (row, _) in gone {
                assert!(known.remove(row), "seed {seed}, version {version}: {row} was not there");
            }
            for (row, _) in new {
                assert!(known.insert(row.to_owned()), "seed {seed}, version {version}: {row} was there");
            }
            let found: BTreeSet<String> = rows(&folder).await.into_iter().collect();
            assert_eq!(found, known, "seed {seed}, version {version}");

            // Few keys or many, some of them new, with changes that may be late.
            let one_in = [15, 3][usize::from(random(2) == 0)];
            let mut changes = vec![format!("(50, {version}, 'new', 'i')")];
            for id in 0..45 {
                if random(one_in) == 0 {
                    let (at, city, op) = (random(20), random(3), if random(4) == 0 { 'd' } else { 'u' });
                    changes.push(format!("({id}, {at}, 'c{city}', '{op}')"));
                }
            }
            values = changes.join(", ");
        }
    }
}
