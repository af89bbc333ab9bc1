//! Tables that are merged into, run by run.

use lake_proto::v1::RowChanges;

use super::tables::rows;
use super::*;

/// A step that merges these rows of id, seconds, city and operation.
fn merge(values: &str, keys: &str) -> String {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, at, city, op)");
    format!("sql = \"{sql}\"\nmode = \"merge\"\nkeys = [\"id\"]\nomit = [\"op\"]\n{keys}")
}

const ORDERED: &str = "sequence_by = \"at\"\ndelete_when = \"op = 'd'\"";

fn counts(record: &StepRecord) -> RowChanges {
    record.changes.unwrap()
}

#[tokio::test]
async fn changes_come_in_any_order_and_each_is_counted_once() {
    let folder = folder();
    let run = async |values: &str, number: i64| run(&folder, &merge(values, ORDERED), number).await.unwrap();
    let first = run("(1, 10, 'Wien', 'i'), (2, 10, 'Graz', 'i'), (2, 11, 'Linz', 'u'), (3, 5, 'Bonn', 'i')", 1).await;
    assert_eq!(counts(&first), RowChanges { inserted: 3, ..RowChanges::default() });
    assert_eq!(rows(&folder).await, ["1|10|Wien", "2|11|Linz", "3|5|Bonn"]);
    // One newer, one older, one the same, one deleted, one deleted that is not there.
    let values = "(1, 12, 'Rom', 'u'), (2, 9, 'Ulm', 'u'), (3, 5, 'Bonn', 'i'), (4, 3, 'x', 'd'), (1, 11, 'Pisa', 'u')";
    let second = run(values, 2).await;
    let expected = RowChanges { updated: 1, late: 1, unchanged: 1, unmatched_deletes: 1, ..RowChanges::default() };
    assert_eq!(counts(&second), expected);
    assert_eq!(rows(&folder).await, ["1|12|Rom", "2|11|Linz", "3|5|Bonn"]);
    // The deletion of 4 was remembered, and that of 3 is.
    let third = run("(4, 2, 'old', 'i'), (3, 6, 'x', 'd')", 3).await;
    assert_eq!(counts(&third), RowChanges { late: 1, deleted: 1, ..RowChanges::default() });
    let fourth = run("(3, 6, 'late', 'u'), (4, 4, 'new', 'i'), (2, 11, 'Lienz', 'u')", 4).await;
    assert_eq!(counts(&fourth), RowChanges { late: 1, inserted: 1, updated: 1, ties: 1, ..RowChanges::default() });
    assert_eq!(rows(&folder).await, ["1|12|Rom", "2|11|Lienz", "4|4|new"]);
    assert_eq!((fourth.rows_in, fourth.rows_out), (3, 2));
}

#[tokio::test]
async fn files_that_are_rewritten_do_not_enter_the_column_cache() {
    let folder = folder();
    let step = |sql: &str| format!("sql = \"{sql}\"\nmode = \"merge\"\nkeys = [\"id\"]");
    // A smaller file would never be cached.
    run(&folder, &step("SELECT value AS id, md5(CAST(value AS text)) AS hash FROM range(5000)"), 1).await.unwrap();
    let pipeline = job(&folder, &step("SELECT 7 AS id, 'new' AS hash"));
    let stores = Arc::new(Stores::new(profiles(&pipeline)));
    let runtime = session::runtime(256 << 20, folder.path()).unwrap();
    let identity = Identity { run_id: "run-2".to_owned(), run_number: 2, moment: DateTime::UNIX_EPOCH };
    let (runner, (progress, _watched)) = (Arc::new(LocalRunner::new(1, runtime.clone())), watch::channel(Vec::new()));
    let second = Run::new(pipeline, identity, stores, runtime.clone(), runner, Arc::new(Alone), progress);
    assert_eq!(counts(&second.execute(Vec::new()).await.unwrap()[0]).updated, 1);
    assert_eq!(lake_engine_base::column_cache::counts(runtime.memory_pool.as_ref()).loads, 0);
}

#[tokio::test]
async fn a_newer_row_with_the_same_values_keeps_older_ones_out() {
    // Names that begin with `_` are left out where rows are compared, but not this one.
    let history = "mode = \"scd2\"\nlate = \"ignore\"";
    for (mode, expected) in [("mode = \"merge\"", "1|9|Rom"), (history, "1|9|Rom|1|")] {
        let folder = folder();
        let step = |at: i64, city: &str| {
            let sql = format!("SELECT 1 AS id, {at} AS _changed, '{city}' AS city");
            format!("sql = \"{sql}\"\n{mode}\nkeys = [\"id\"]\nsequence_by = \"_changed\"")
        };
        for (number, (at, city)) in (1..).zip([(1, "Rom"), (9, "Rom"), (5, "Ulm")]) {
            run(&folder, &step(at, city), number).await.unwrap();
        }
        assert_eq!(rows(&folder).await, [expected], "{mode}");
    }
}

#[tokio::test]
async fn the_same_input_again_writes_no_data_file() {
    let folder = folder();
    let step = merge("(1, 10, 'Wien', 'i'), (2, 10, 'Graz', 'i'), (3, 10, 'x', 'd')", ORDERED);
    run(&folder, &step, 1).await.unwrap();
    let remembered = || std::fs::read_dir(folder.path().join("lake/bronze/numbers/_lake/deleted")).unwrap().count();
    let before = remembered();
    let again = run(&folder, &step, 2).await.unwrap();
    assert_eq!((again.files, again.outcome.as_str(), again.version), (0, "COMMITTED", 2));
    assert_eq!(counts(&again), RowChanges { unchanged: 2, unmatched_deletes: 1, ..RowChanges::default() });
    assert_eq!(remembered(), before);
}

#[tokio::test]
async fn an_input_without_rows_needs_none_of_the_table() {
    let folder = folder();
    run(&folder, &merge("(1, 1, 'a', 'i')", ORDERED), 1).await.unwrap();
    for entry in std::fs::read_dir(folder.path().join("lake/bronze/numbers")).unwrap() {
        let path = entry.unwrap().path();
        if path.is_file() {
            std::fs::remove_file(path).unwrap();
        }
    }
    let nothing = merge("(1, 1, 'a', 'i')", ORDERED).replace("city, op)", "city, op) WHERE id > 5");
    let record = run(&folder, &nothing, 2).await.unwrap();
    assert_eq!((counts(&record), record.version), (RowChanges::default(), 2));
}

#[tokio::test]
async fn deletions_are_remembered_for_all_jobs_until_a_full_refresh() {
    let folder = folder();
    run(&folder, &merge("(1, 1, 'a', 'i'), (4, 10, 'x', 'd')", ORDERED), 1).await.unwrap();
    // It deletes nothing itself.
    let older = merge("(4, 5, 'old', 'i')", "sequence_by = \"at\"");
    let late = run(&folder, &older, 2).await.unwrap();
    assert_eq!(counts(&late), RowChanges { late: 1, ..RowChanges::default() });
    let anew = job_with(&folder, &merge("(1, 1, 'a', 'i')", ORDERED), |options| options.full_refresh = true);
    run_job(&folder, anew, 3, Arc::new(Alone)).await.0.unwrap();
    let inserted = run(&folder, &older, 4).await.unwrap();
    assert_eq!(counts(&inserted), RowChanges { inserted: 1, ..RowChanges::default() });
    assert_eq!(rows(&folder).await, ["1|1|a", "4|5|old"]);
}

#[tokio::test]
async fn an_empty_text_is_no_key_where_the_table_has_null_for_it() {
    let folder = folder();
    let step = |city: &str| {
        let keys = "keys = [\"id\", \"city\"]\npartition_by = [\"city\"]";
        merge(&format!("(1, 1, '{city}', 'i')"), ORDERED).replace("keys = [\"id\"]", keys)
    };
    run(&folder, &step("a"), 1).await.unwrap();
    let refused = run(&folder, &step(""), 2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "merge-null"), "{refused}");
    assert!(refused.to_string().contains("or an empty text"), "{refused}");
    assert_eq!(rows(&folder).await, ["1|1|a"]);
}

#[tokio::test]
async fn an_empty_text_in_a_partition_column_is_no_change_when_it_comes_again() {
    for mode in ["merge", "scd2"] {
        let folder = folder();
        let sql = "sql = \"SELECT 1 AS id, '' AS city\"\npartition_by = [\"city\"]";
        let step = format!("{sql}\nmode = \"{mode}\"\nkeys = [\"id\"]");
        run(&folder, &step, 1).await.unwrap();
        let again = counts(&run(&folder, &step, 2).await.unwrap());
        assert_eq!((again.inserted, again.updated), (0, 0), "{mode}");
        assert_eq!(rows(&folder).await.len(), 1, "{mode}");
    }
}

#[tokio::test]
async fn only_files_with_changed_keys_are_written_again() {
    let folder = folder();
    for (number, values) in [(1, "(1, 1, 'a', 'i'), (2, 1, 'b', 'i')"), (2, "(11, 1, 'c', 'i'), (12, 1, 'd', 'i')")] {
        run(&folder, &merge(values, ORDERED), number).await.unwrap();
    }
    let changed = run(&folder, &merge("(12, 2, 'D', 'u')", ORDERED), 3).await.unwrap();
    assert_eq!(counts(&changed), RowChanges { updated: 1, ..RowChanges::default() });
    let log = std::fs::read_to_string(folder.path().join("lake/bronze/numbers/_delta_log/00000000000000000003.json"));
    let log = log.unwrap();
    assert_eq!(log.matches("\"remove\"").count(), 1, "{log}");
    assert!(log.contains("\"operation\":\"MERGE\"") && log.contains("\"numTargetRowsUpdated\":\"1\""), "{log}");
    assert_eq!(rows(&folder).await, ["11|1|c", "12|2|D", "1|1|a", "2|1|b"]);
}

#[tokio::test]
async fn a_whole_snapshot_deletes_what_it_lacks_and_an_empty_one_nothing() {
    let folder = folder();
    let snapshot = |values: &str| merge(values, "missing = \"delete\"");
    run(&folder, &snapshot("(1, 1, 'a', 'i'), (2, 1, 'b', 'i')"), 1).await.unwrap();
    let second = run(&folder, &snapshot("(2, 1, 'B', 'i'), (3, 1, 'c', 'i')"), 2).await.unwrap();
    let expected = RowChanges { deleted: 1, updated: 1, inserted: 1, ..RowChanges::default() };
    assert_eq!(counts(&second), expected);
    assert_eq!(rows(&folder).await, ["2|1|B", "3|1|c"]);
    let empty = "sql = \"SELECT * FROM (VALUES (1, 1, 'a', 'i')) AS t(id, at, city, op) WHERE id > 5\"\nmode = \"merge\"\n\
                 keys = [\"id\"]\nomit = [\"op\"]\nmissing = \"delete\"";
    let refused = run(&folder, empty, 3).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "empty-snapshot"), "{refused}");
    let anew = job_with(&folder, empty, |options| options.full_refresh = true);
    let refused = run_job(&folder, anew, 3, Arc::new(Alone)).await.0.unwrap_err();
    assert_eq!(refused.code(), "empty-snapshot", "{refused}");
    let expect = "\n[[table.expect]]\nname = \"large\"\ncheck = \"id > 5\"\naction = \"drop\"";
    let refused = run(&folder, &(snapshot("(1, 1, 'a', 'i')") + expect), 4).await.unwrap_err();
    assert!(refused.to_string().contains("the expectations leave no row of the input"), "{refused}");
    assert_eq!(rows(&folder).await, ["2|1|B", "3|1|c"]);
}

#[tokio::test]
async fn a_row_that_an_expectation_takes_out_is_not_missing() {
    for action in ["drop", "quarantine"] {
        let folder = folder();
        let expect = format!("[[table.expect]]\nname = \"known\"\ncheck = \"city <> '?'\"\naction = \"{action}\"");
        let snapshot = |values: &str| merge(values, &format!("missing = \"delete\"\n{expect}"));
        run(&folder, &snapshot("(1, 1, 'a', 'i'), (2, 1, 'b', 'i'), (3, 1, 'c', 'i')"), 1).await.unwrap();
        // The first is bad, the second has a bad and a good row, the third is gone.
        let second = run(&folder, &snapshot("(1, 2, '?', 'i'), (2, 2, 'B', 'i'), (2, 2, '?', 'i')"), 2).await.unwrap();
        let quarantined = if action == "drop" { 0 } else { 2 };
        let expected = RowChanges { updated: 1, unchanged: 1, deleted: 1, quarantined, ..RowChanges::default() };
        assert_eq!((counts(&second), second.rows_in), (expected, 3), "{action}");
        assert_eq!(rows(&folder).await, ["1|1|a", "2|2|B"], "{action}");
    }
}

#[tokio::test]
async fn rows_that_cannot_be_merged_are_refused_before_anything_is_written() {
    let folder = folder();
    run(&folder, &merge("(1, 1, 'a', 'i')", ORDERED), 1).await.unwrap();
    for (step, class, code, words) in [
        (
            merge("(NULL, 1, 'a', 'i'), (2, 1, 'b', 'i')", ORDERED),
            ErrorClass::DataQuality,
            "merge-null",
            "id = NULL, at = 1",
        ),
        (
            merge("(1, NULL, 'a', 'd'), (2, 5, 'b', 'i')", ORDERED),
            ErrorClass::DataQuality,
            "merge-null",
            "with a condition in the query",
        ),
        (merge("(2, 1, 'a', 'i'), (2, 1, 'b', 'i')", ORDERED), ErrorClass::DataQuality, "merge-ambiguous", "id = 2"),
        (
            merge("(2, 1, 'a', 'i')", ORDERED).replace("keys = [\"id\"]", "keys = [\"city\"]"),
            ErrorClass::InvalidJob,
            "keys-changed",
            "merged by id and is now to be merged by city",
        ),
        (
            merge("(2, 1, 'a', 'i')", ORDERED).replace("keys = [\"id\"]", "keys = [\"town\"]"),
            ErrorClass::InvalidJob,
            "merge-column",
            "keys names 'town'",
        ),
        (
            merge("(2, 1, 'a', 'i')", ORDERED).replace("omit = [\"op\"]", "omit = [\"_mine\", \"opp\"]"),
            ErrorClass::InvalidJob,
            "merge-column",
            "omit names 'opp'",
        ),
        (
            merge("(2, 1, 'a', 'i')", ORDERED).replace(" AS t(id, at,", " AS t(id, moment,"),
            ErrorClass::InvalidJob,
            "write-columns",
            "'moment'",
        ),
    ] {
        let refused = run(&folder, &step, 2).await.unwrap_err();
        assert_eq!((refused.class(), refused.code()), (class, code), "{refused}");
        assert!(refused.to_string().contains(words), "{refused}");
        assert_eq!(rows(&folder).await, ["1|1|a"]);
    }
}

#[tokio::test]
async fn a_table_that_was_filled_in_another_mode_keeps_the_keys_of_its_first_merge() {
    let folder = folder();
    run(&folder, &query("SELECT 1 AS id, 1 AS at, 'a' AS city"), 1).await.unwrap();
    run(&folder, &merge("(1, 2, 'b', 'u')", ORDERED), 2).await.unwrap();
    let other = merge("(2, 3, 'b', 'u')", ORDERED).replace("keys = [\"id\"]", "keys = [\"city\"]");
    assert_eq!(run(&folder, &other, 3).await.unwrap_err().code(), "keys-changed");
    assert_eq!(rows(&folder).await, ["1|2|b"]);
}

#[tokio::test]
async fn expectations_see_omitted_columns_and_spare_deletes() {
    let folder = folder();
    let expect = "[[table.expect]]\nname = \"has_city\"\ncheck = \"city IS NOT NULL AND op <> 'x'\"\naction = \"drop\"";
    let step = |values: &str| merge(values, &format!("{ORDERED}\n{expect}"));
    run(&folder, &step("(1, 1, 'a', 'i'), (2, 1, NULL, 'i'), (3, 1, 'c', 'x')"), 1).await.unwrap();
    assert_eq!(rows(&folder).await, ["1|1|a"]);
    let second = run(&folder, &step("(1, 2, CAST(NULL AS VARCHAR), 'd')"), 2).await.unwrap();
    assert_eq!(counts(&second), RowChanges { deleted: 1, ..RowChanges::default() });
    assert!(rows(&folder).await.is_empty());
}

#[tokio::test]
async fn two_merges_at_once_leave_one_row_for_each_key() {
    let folder = folder();
    run(&folder, &merge("(0, 1, 'a', 'i')", ORDERED), 1).await.unwrap();
    let pipeline = |name: &str, city: &str| {
        let values: Vec<String> = (0..50).map(|id| format!("({id}, {id}, '{city}', 'i')")).collect();
        Pipeline { name: name.to_owned(), ..job(&folder, &merge(&values.join(", "), ORDERED)) }
    };
    let (first, second) = (pipeline("one", "x"), pipeline("two", "y"));
    let runs = [first, second].map(|pipeline| {
        let options = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory: folder.path().join("spill") };
        run_here(pipeline, options, watch::channel(Vec::new()).0)
    });
    for outcome in futures::future::join_all(runs).await {
        outcome.unwrap();
    }
    let found = rows(&folder).await;
    assert_eq!(found.len(), 50, "{found:?}");
    let left: Vec<_> = std::fs::read_dir(folder.path().join("lake/bronze/numbers/_lake/staged")).unwrap().collect();
    assert!(left.is_empty(), "{left:?}");
}

#[tokio::test]
async fn many_rows_that_are_written_again_for_few_get_a_hint_unless_the_table_has_chosen() {
    let chosen = "\nproperties = { \"delta.enableDeletionVectors\" = false }";
    for (rows, properties, expected) in [(500_000, "", 1), (500_000, chosen, 0), (1000, "", 0)] {
        let folder = folder();
        let all = query(&format!("SELECT value AS id, 0 AS n FROM generate_series(1, {rows})"));
        run(&folder, &format!("{all}{properties}"), 1).await.unwrap();
        let one = "sql = \"SELECT 7 AS id, 1 AS n\"\nmode = \"merge\"\nkeys = [\"id\"]";
        let (merged, shown) = shown_run(&folder, one, 2).await;
        assert_eq!(counts(&merged.unwrap()).updated, 1);
        let words = "SET TBLPROPERTIES ('delta.enableDeletionVectors' = 'true')";
        let is_hint = |note: &&String| note.contains(words) && note.contains("written again for 1 changed row");
        assert_eq!(shown.notes.iter().filter(is_hint).count(), expected, "{:?}", shown.notes);
    }
}

#[tokio::test]
async fn rows_that_differ_by_an_empty_text_and_null_are_refused_with_the_column() {
    let refused = run(&folder(), &merge("(1, 1, '', 'i'), (1, 1, NULL, 'i')", ORDERED), 1).await.unwrap_err();
    assert!(refused.to_string().contains("two rows for id = 1 that differ in city,"), "{refused}");
}

#[tokio::test]
async fn a_new_table_names_the_columns_whose_changes_it_would_not_see() {
    let step =
        "sql = \"SELECT 1 AS _id, 1 AS at, false AS _deleted\"\nmode = \"merge\"\nkeys = [\"_id\"]\naudit = true";
    for (keys, expected) in [("", true), ("sequence_by = \"at\"", false)] {
        let (merged, shown) = shown_run(&folder(), &format!("{step}\n{keys}"), 1).await;
        merged.unwrap();
        let is_hint = |note: &String| note.starts_with("a row that changes only in _deleted counts as unchanged");
        assert_eq!(shown.notes.iter().any(is_hint), expected, "{:?}", shown.notes);
    }
}
