//! Tables that keep all versions, run by run.

use lake_proto::v1::RowChanges;

use super::tables::rows;
use super::*;

/// A step over rows of id, seconds, city, mail and operation, of which a change of the city makes a new version.
fn history(values: &str, keys: &str) -> String {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, at, city, mail, op)");
    format!("sql = \"{sql}\"\nmode = \"scd2\"\nkeys = [\"id\"]\nomit = [\"op\"]\ntrack = [\"city\"]\n{keys}")
}

const ORDERED: &str = "sequence_by = \"at\"\ndelete_when = \"op = 'd'\"";

fn counts(record: &StepRecord) -> RowChanges {
    record.changes.unwrap()
}

/// The row of an event such as `A@1`, `A/x@1` with a mail, or `-@3` for a deletion.
fn row(id: usize, event: &str) -> String {
    let (values, at) = event.split_once('@').unwrap();
    let (city, mail) = values.split_once('/').unwrap_or((values, "m"));
    format!("({id}, {at}, '{city}', '{mail}', '{}')", if city == "-" { "d" } else { "i" })
}

#[tokio::test]
async fn versions_are_the_same_whatever_the_order_of_arrival() {
    let examples: [(&[&str], &[&str]); 8] = [
        (&["A@1", "A@5", "B@3"], &["1|A|m|1|3", "3|B|m|3|5", "5|A|m|5|"]),
        (&["A@1", "B@4", "A@2"], &["2|A|m|1|4", "4|B|m|4|"]),
        (&["A@1", "-@3", "A@6"], &["1|A|m|1|3", "6|A|m|6|"]),
        (&["-@5", "A@3"], &["3|A|m|3|5"]),
        (&["A@1", "-@3", "-@7", "B@5"], &["1|A|m|1|3", "5|B|m|5|7"]),
        (&["A@1", "-@1"], &[]),
        (&["A@1", "A@1"], &["1|A|m|1|"]),
        (&["A/x@1", "A/y@2"], &["2|A|y|1|"]),
    ];
    let folder = folder();
    // Each run has one event more of each key, and the input keeps the others.
    for number in 1..=4 {
        let events = examples.iter().enumerate().flat_map(|(id, (events, _))| {
            events.iter().take(number).map(move |event| row(id, event)).collect::<Vec<_>>()
        });
        let step = history(&events.collect::<Vec<_>>().join(", "), ORDERED);
        run(&folder, &step, i64::try_from(number).unwrap()).await.unwrap();
    }
    let expected = examples.iter().enumerate().flat_map(|(id, (_, versions))| {
        versions.iter().map(move |version| format!("{id}|{version}")).collect::<Vec<_>>()
    });
    assert_eq!(rows(&folder).await, expected.collect::<Vec<_>>());
}

#[tokio::test]
async fn new_rows_end_versions_and_the_same_rows_again_write_no_data_file() {
    let folder = folder();
    let keys = format!("{ORDERED}\nlate = \"fail\"");
    let first = history("(1, 1, 'Rom', 'a', 'i'), (2, 1, 'Ulm', 'b', 'i'), (2, 4, 'Graz', 'b', 'u')", &keys);
    let inserted = run(&folder, &first, 1).await.unwrap();
    assert_eq!(counts(&inserted), RowChanges { inserted: 3, ..RowChanges::default() });
    // One moves, one only gets another mail, one that is not there goes.
    let second = history("(1, 3, 'Bonn', 'a', 'u'), (2, 5, 'Graz', 'c', 'u'), (3, 5, '', '', 'd')", &keys);
    let changed = run(&folder, &second, 2).await.unwrap();
    let expected = RowChanges { inserted: 1, updated: 2, unmatched_deletes: 1, ..RowChanges::default() };
    assert_eq!((counts(&changed), changed.rows_out), (expected, 3));
    let versions = ["1|1|Rom|a|1|3", "1|3|Bonn|a|3|", "2|1|Ulm|b|1|4", "2|5|Graz|c|4|"];
    assert_eq!(rows(&folder).await, versions);
    for (number, step) in [(3, &first), (4, &second)] {
        let again = run(&folder, step, number).await.unwrap();
        assert_eq!((again.files, again.outcome.as_str()), (0, "COMMITTED"));
        assert_eq!(counts(&again).inserted + counts(&again).updated + counts(&again).late, 0);
    }
    assert_eq!(rows(&folder).await, versions);
}

#[tokio::test]
async fn late_rows_are_left_out_or_refused_where_the_job_says_so() {
    let folder = folder();
    let step = |values: &str, late: &str| history(values, &format!("{ORDERED}\nlate = \"{late}\""));
    run(&folder, &step("(1, 5, 'Rom', 'a', 'i'), (2, 7, '', '', 'd')", "ignore"), 1).await.unwrap();
    let late = "(1, 3, 'Ulm', 'a', 'i'), (2, 6, 'Ulm', 'a', 'i')";
    for (action, code, words) in [
        ("fail", "scd2-late", "table bronze.numbers has others of this key that are as new"),
        // The input lacks the row of 5.
        ("rebuild", "scd2-incomplete", "id = 1 arrived late"),
    ] {
        let refused = run(&folder, &step(late, action), 2).await.unwrap_err();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, code), "{refused}");
        assert!(refused.to_string().contains(words), "{refused}");
    }
    let ignored = run(&folder, &step(late, "ignore"), 2).await.unwrap();
    assert_eq!((counts(&ignored), ignored.files), (RowChanges { late: 2, ..RowChanges::default() }, 0));
    assert_eq!(rows(&folder).await, ["1|5|Rom|a|5|"]);
}

#[tokio::test]
async fn a_version_goes_on_when_an_expectation_takes_out_the_row_of_its_key() {
    let folder = folder();
    let expect = "[[table.expect]]\nname = \"known\"\ncheck = \"city <> '?'\"\naction = \"drop\"";
    let snapshot = |values: &str| history(values, &format!("missing = \"close\"\n{expect}"));
    run(&folder, &snapshot("(1, 1, 'Rom', 'a', 'i'), (2, 1, 'Ulm', 'b', 'i')"), 1).await.unwrap();
    run(&folder, &snapshot("(1, 1, 'Bonn', 'a', 'i'), (2, 1, 'Ulm', 'b', 'i')"), 2).await.unwrap();
    let bad = run(&folder, &snapshot("(1, 1, '?', 'a', 'i'), (3, 1, 'Graz', 'c', 'i')"), 3).await.unwrap();
    assert_eq!(counts(&bad), RowChanges { inserted: 1, updated: 1, unchanged: 1, ..RowChanges::default() });
    let found = rows(&folder).await;
    let current: Vec<&str> = found.iter().filter(|row| row.ends_with('|')).map(|row| &row[..3]).collect();
    assert_eq!((found.len(), current), (4, vec!["1|1", "3|1"]), "{found:?}");
}

#[tokio::test]
async fn snapshots_give_versions_the_time_of_their_run() {
    let folder = folder();
    let snapshot = |values: &str| history(values, "missing = \"close\"");
    let time = |second: u32| format!("1970-01-01T00:00:0{second}Z");
    run(&folder, &snapshot("(1, 1, 'Rom', 'a', 'i'), (2, 1, 'Ulm', 'b', 'i'), (3, 1, 'Bonn', 'c', 'i')"), 1)
        .await
        .unwrap();
    let second = run(&folder, &snapshot("(1, 1, 'Rom', 'a', 'i'), (2, 1, 'Graz', 'b', 'i')"), 2).await.unwrap();
    let expected = RowChanges { inserted: 1, updated: 2, unchanged: 1, ..RowChanges::default() };
    assert_eq!(counts(&second), expected);
    let versions = [
        format!("1|1|Rom|a|{}|", time(1)),
        format!("2|1|Graz|b|{}|", time(2)),
        format!("2|1|Ulm|b|{}|{}", time(1), time(2)),
        format!("3|1|Bonn|c|{}|{}", time(1), time(2)),
    ];
    assert_eq!(rows(&folder).await, versions);
    let empty = snapshot("(1, 1, 'Rom', 'a', 'i')")
        .replace(" AS t(id, at, city, mail, op)", " AS t(id, at, city, mail, op) WHERE id > 5");
    let refused = run(&folder, &empty, 3).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "empty-snapshot"), "{refused}");
    assert_eq!(rows(&folder).await, versions);
}

#[tokio::test]
async fn a_new_column_is_filled_into_current_versions_and_makes_others_from_the_next_run_on() {
    let folder = folder();
    let snapshot = |mail: &str| {
        let sql = format!("SELECT 1 AS id, 'Rom' AS city{mail}");
        format!("sql = \"{sql}\"\nmode = \"scd2\"\nkeys = [\"id\"]\nevolve = \"add_columns\"")
    };
    let time = |second: u32| format!("1970-01-01T00:00:0{second}Z");
    run(&folder, &snapshot(""), 1).await.unwrap();
    let filled = run(&folder, &snapshot(", 'a' AS mail"), 2).await.unwrap();
    assert_eq!(counts(&filled), RowChanges { updated: 1, ..RowChanges::default() });
    assert_eq!(rows(&folder).await, [format!("1|Rom|{}||a", time(1))]);
    run(&folder, &snapshot(", 'b' AS mail"), 3).await.unwrap();
    assert_eq!(rows(&folder).await, [format!("1|Rom|{}|{}|a", time(1), time(3)), format!("1|Rom|{}||b", time(3))]);
}

#[tokio::test]
async fn a_new_column_is_filled_in_from_rows_that_come_again_and_none_of_them_is_late() {
    for late in ["ignore", "fail"] {
        let folder = folder();
        let step = |columns: &str, more: &str| {
            let values = "(1, 1, 'Rom', 'a'), (2, 1, 'Ulm', 'b'), (2, 2, 'Graz', 'c'), (3, 1, 'Bonn', NULL), (3, 2, 'Bonn', 'd')";
            let sql = format!("SELECT {columns} FROM (VALUES {values}{more}) AS t(id, at, city, mail)");
            let keys = "keys = [\"id\"]\nsequence_by = \"at\"\nevolve = \"add_columns\"";
            format!("sql = \"{sql}\"\nmode = \"scd2\"\n{keys}\nlate = \"{late}\"")
        };
        run(&folder, &step("id, at, city", ""), 1).await.unwrap();
        let filled = counts(&run(&folder, &step("*", ""), 2).await.unwrap());
        assert_eq!((filled.inserted, filled.updated, filled.late), (0, 3, 0), "{late}");
        let versions = ["1|1|Rom|1||a", "2|1|Ulm|1|2|", "2|2|Graz|2||c", "3|2|Bonn|1||d"];
        assert_eq!(rows(&folder).await, versions);
        let again = run(&folder, &step("*", ""), 3).await.unwrap();
        assert_eq!(counts(&again), RowChanges { unchanged: 3, ..RowChanges::default() }, "{late}");
        // From now on it is tracked.
        run(&folder, &step("*", ", (1, 4, 'Rom', 'z')"), 4).await.unwrap();
        assert_eq!(rows(&folder).await[..2], ["1|1|Rom|1|4|a", "1|4|Rom|4||z"]);
        let between = run(&folder, &step("*", ", (1, 4, 'Rom', 'z'), (1, 3, 'Rom', 'y')"), 5).await;
        let between = between.map(|step| counts(&step).late).map_err(|error| error.code().to_owned());
        assert_eq!(between, if late == "fail" { Err("scd2-late".to_owned()) } else { Ok(1) });
    }
}

#[tokio::test]
async fn columns_that_do_not_go_with_a_history_are_refused_before_anything_is_written() {
    let folder = folder();
    let step = history("(1, 1, 'Rom', 'a', 'i')", ORDERED);
    let planned = crate::dry_run(job(&folder, &step)).await.unwrap();
    let columns = ["id bigint", "at bigint", "city string", "mail string", "valid_from bigint", "valid_to bigint"];
    assert_eq!(planned.steps[0].columns, columns);
    for (step, code, words) in [
        (step.replace("mail, op)", "valid_to, op)"), "write-columns", "'valid_to', which the mode of table"),
        (step.replace("[\"city\"]", "[\"town\"]"), "merge-column", "track names 'town'"),
        (format!("{step}\nmissing = \"close\""), "merge-column", "is of type bigint: expected a date or a time"),
        (
            step.replace("(1, 1,", "(1, CAST(1 AS DOUBLE),"),
            "merge-column",
            "is of type double: it gives the time of versions",
        ),
    ] {
        let refused = run(&folder, &step, 1).await.unwrap_err();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, code), "{refused}");
        assert!(refused.to_string().contains(words), "{refused}");
        assert!(!folder.path().join("lake").exists(), "{step}");
    }
    run(&folder, &query("SELECT 1 AS id, 1 AS at, 'Rom' AS city, 'a' AS mail"), 1).await.unwrap();
    let refused = run(&folder, &step, 2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "scd2-columns"), "{refused}");
    assert!(refused.to_string().contains("needs the column valid_from of type bigint"), "{refused}");
}

#[tokio::test]
async fn a_table_with_versions_of_others_goes_on_with_them() {
    let folder = folder();
    let versions =
        "SELECT 1 AS id, 2 AS at, 'Rom' AS city, 'a' AS mail, 2 AS valid_from, CAST(NULL AS BIGINT) AS valid_to";
    run(&folder, &query(versions), 1).await.unwrap();
    run(&folder, &history("(1, 5, 'Ulm', 'a', 'u')", ORDERED), 2).await.unwrap();
    assert_eq!(rows(&folder).await, ["1|2|Rom|a|2|5", "1|5|Ulm|a|5|"]);
    run(&folder, &query(&versions.replace("2 AS valid_from", "4 AS valid_from")), 3).await.unwrap();
    let refused = run(&folder, &history("(1, 6, 'Graz', 'a', 'u')", ORDERED), 4).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "scd2-overlap"), "{refused}");
}

#[tokio::test]
async fn a_full_refresh_makes_the_history_anew() {
    let folder = folder();
    run(&folder, &history("(1, 1, 'Rom', 'a', 'i'), (9, 1, 'Ulm', 'a', 'i')", ORDERED), 1).await.unwrap();
    let mut pipeline = job(&folder, &history("(1, 2, 'Bonn', 'a', 'i'), (1, 3, 'Graz', 'a', 'u')", ORDERED));
    pipeline.tables[0].full_refresh = true;
    let spill_directory = folder.path().join("spill");
    let options = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory };
    run_here(pipeline, options, watch::channel(Vec::new()).0).await.unwrap();
    assert_eq!(rows(&folder).await, ["1|2|Bonn|a|2|3", "1|3|Graz|a|3|"]);
}

#[tokio::test]
async fn a_dry_run_says_that_other_columns_are_tracked_until_a_run_has_done_so() {
    let folder = folder();
    let first = history("(1, 1, 'Rom', 'a', 'i')", ORDERED);
    let said = async |step: &str| crate::dry_run(job(&folder, step)).await.unwrap().steps.remove(0).column_changes;
    run(&folder, &first, 1).await.unwrap();
    assert!(said(&first).await.is_empty());
    for (number, track, words) in [(2, "track = [\"mail\", \"city\"]", "[mail, city]"), (3, "", "all columns")] {
        let step = first.replace("track = [\"city\"]", track);
        assert_eq!(said(&step).await, [format!("'track' counts from this run on: {words}")]);
        run(&folder, &step, number).await.unwrap();
        assert!(said(&step).await.is_empty());
    }
}
