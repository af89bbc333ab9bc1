//! Rows that are not good enough for their table: where they go, run by run, and whatever is lost in between.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use lake_engine_base::EngineError;
use lake_macros::async_impl;
use lake_proto::v1::RowChanges;

use super::tables::rows;
use super::*;

/// A step over rows of id and word, which must have a positive id and a word.
fn step(mode: &str, values: &str) -> String {
    checked(mode, values, "id > 0", "")
}

fn checked(mode: &str, values: &str, positive: &str, limit: &str) -> String {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, word)");
    let rule = |name: &str, check: &str, limit: &str| {
        format!("[[table.expect]]\nname = \"{name}\"\ncheck = \"{check}\"\naction = \"quarantine\"\n{limit}\n")
    };
    let rules = rule("positive", positive, limit) + &rule("has_word", "word IS NOT NULL", "");
    format!("sql = \"{sql}\"\nmode = {mode}\n{rules}")
}

const APPEND: &str = "\"append\"";
const OVERWRITE: &str = "\"overwrite\"";

/// The rows in the quarantine of `bronze.numbers`, as text, without the time.
async fn quarantined(folder: &TempDir) -> Vec<String> {
    let job = job(folder, &step(APPEND, "(1, 'a')"));
    let shown = crate::show(job, "bronze.numbers_quarantine", 100).await.unwrap();
    let lines = shown.rows.lines().filter(|line| line.starts_with('|')).skip(1);
    let cells = |line: &str| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|");
    let mut rows: Vec<String> =
        lines.map(|line| cells(line).rsplit_once("|1970-01-01T00:00:0").unwrap().0.to_owned()).collect();
    rows.sort();
    rows
}

/// What is noted at `bronze.numbers` for its quarantine.
fn notes(folder: &TempDir) -> Vec<(String, Vec<u8>)> {
    let Ok(found) = fs::read_dir(folder.path().join("lake/bronze/numbers/_lake/pending")) else { return Vec::new() };
    let notes = found.map(|entry| entry.unwrap());
    notes.map(|note| (note.file_name().into_string().unwrap(), fs::read(note.path()).unwrap())).collect()
}

#[tokio::test]
async fn a_row_is_kept_beside_the_table_with_all_rules_that_it_violates() {
    let folder = folder();
    let values = "(1, 'a'), (-1, 'b'), (-2, NULL), (3, NULL), (0, 'dropped')";
    let drop = "[[table.expect]]\nname = \"any\"\ncheck = \"id <> 0\"\naction = \"drop\"\n";
    let keys = step(APPEND, values).replacen("[[table.expect]]", &format!("{drop}[[table.expect]]"), 1);
    let record = run(&folder, &keys, 1).await.unwrap();
    assert_eq!(rows(&folder).await, ["1|a"]);
    let expected = ["-1|b|[positive]|run-1", "-2||[positive, has_word]|run-1", "3||[has_word]|run-1"];
    assert_eq!(quarantined(&folder).await, expected);
    assert_eq!(record.changes, Some(RowChanges { quarantined: 3, ..RowChanges::default() }));
    assert_eq!((record.rows_in, record.rows_out, record.files), (5, 1, 1));
    let found: Vec<(&str, u64, Option<u64>)> =
        record.expectations.iter().map(|found| (found.action.as_str(), found.violations, found.checked)).collect();
    assert_eq!(found, [("drop", 1, Some(5)), ("quarantine", 2, Some(4)), ("quarantine", 2, Some(4))]);
    assert!(notes(&folder).is_empty());
}

#[tokio::test]
async fn a_step_without_bad_rows_makes_no_quarantine() {
    let folder = folder();
    let record = run(&folder, &step(APPEND, "(1, 'a')"), 1).await.unwrap();
    assert_eq!(record.changes, None);
    assert!(!folder.path().join("lake/bronze/numbers_quarantine").exists());
}

/// Data files below a folder.
fn data_files(folder: &Path) -> usize {
    let Ok(entries) = fs::read_dir(folder) else { return 0 };
    let count = |path: std::path::PathBuf| match path.is_dir() {
        true => data_files(&path),
        false => usize::from(path.extension().is_some_and(|extension| extension == "parquet")),
    };
    entries.map(|entry| count(entry.unwrap().path())).sum()
}

#[tokio::test]
async fn more_bad_rows_than_are_allowed_fail_the_step_and_leave_nothing() {
    let folder = folder();
    let keys = |limit: &str| checked(APPEND, "(1, 'a'), (-1, 'b'), (-2, 'c')", "id > 0", limit);
    for (limit, shown) in [("at_most = 1", "1"), ("at_most = \"50%\"", "50%")] {
        let refused = run(&folder, &keys(limit), 1).await.unwrap_err();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "expectation"), "{refused}");
        let words = format!("'positive' (id > 0) is violated by 2 of 3 rows, more than at_most = {shown} allows");
        assert!(refused.to_string().contains(&words), "{refused}");
        assert_eq!(data_files(&folder.path().join("lake")), 0);
    }
    run(&folder, &keys("at_most = 2"), 1).await.unwrap();
    assert_eq!(quarantined(&folder).await, ["-1|b|[positive]|run-1", "-2|c|[positive]|run-1"]);
}

#[tokio::test]
async fn a_quarantine_follows_the_mode_of_its_table() {
    let folder = folder();
    let run = async |mode: &str, values: &str, number: i64| {
        run(&folder, &step(mode, values), number).await.unwrap();
        quarantined(&folder).await
    };
    assert_eq!(run(APPEND, "(1, 'a'), (2, NULL)", 1).await, ["2||[has_word]|run-1"]);
    assert_eq!(run(APPEND, "(2, NULL)", 2).await, ["2||[has_word]|run-1", "2||[has_word]|run-2"]);
    assert_eq!(run(OVERWRITE, "(3, NULL), (4, 'd')", 3).await, ["3||[has_word]|run-3"]);
    assert!(run(OVERWRITE, "(4, 'd')", 4).await.is_empty());
}

#[tokio::test]
async fn the_same_slice_of_a_quarantine_is_replaced() {
    let folder = folder();
    let run = async |condition: &str, values: &str, number: i64| {
        let mode = format!("\"replace_where\"\nreplace_where = \"{condition}\"");
        run(&folder, &step(&mode, values), number).await.unwrap();
        quarantined(&folder).await
    };
    let word = |id: i64, number: i64| format!("{id}||[has_word]|run-{number}");
    assert_eq!(run("id < 10", "(1, 'a'), (2, NULL), (5, NULL)", 1).await, [word(2, 1), word(5, 1)]);
    assert_eq!(run("id >= 10", "(11, NULL)", 2).await, [word(11, 2), word(2, 1), word(5, 1)]);
    assert_eq!(run("id < 10", "(4, NULL), (7, NULL)", 3).await, [word(11, 2), word(4, 3), word(7, 3)]);
    // A part of an earlier slice: the other row of the file stays.
    assert_eq!(run("id < 5", "(1, 'a')", 4).await, [word(11, 2), word(7, 3)]);
    // The condition is not true for a row without an id, which must not be there once for each run.
    for number in [5, 6] {
        let found = run("id < 10", "(1, 'a'), (NULL, 'n')", number).await;
        assert_eq!(found, [word(11, 2), format!("|n|[positive]|run-{number}")]);
    }
}

/// A step that merges rows of id, second and word, which must have a word.
fn merge(values: &str, check: &str) -> String {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, at, word)");
    format!(
        "sql = \"{sql}\"\nmode = \"merge\"\nkeys = [\"id\"]\nsequence_by = \"at\"\n\
         [[table.expect]]\nname = \"has_word\"\ncheck = \"{check}\"\naction = \"quarantine\"\n"
    )
}

#[tokio::test]
async fn rows_that_are_not_merged_are_quarantined_and_can_be_replayed() {
    let folder = folder();
    let strict = "word <> 'x'";
    let first = run(&folder, &merge("(1, 1, 'a'), (2, 1, 'x'), (3, 1, 'x')", strict), 1).await.unwrap();
    assert_eq!(first.changes, Some(RowChanges { inserted: 1, quarantined: 2, ..RowChanges::default() }));
    run(&folder, &merge("(2, 2, 'new')", strict), 2).await.unwrap();
    assert_eq!(quarantined(&folder).await, ["2|1|x|[has_word]|run-1", "3|1|x|[has_word]|run-1"]);

    // By now the check is another one. The row of key 2 is older than that of the table.
    let replayed = replay(&folder, &merge("(9, 9, 'not read')", "word IS NOT NULL"), 3, Arc::new(Alone)).await.unwrap();
    assert_eq!(replayed.changes, Some(RowChanges { inserted: 1, late: 1, ..RowChanges::default() }));
    assert_eq!(rows(&folder).await, ["1|1|a", "2|2|new", "3|1|x"]);
    assert!(quarantined(&folder).await.is_empty());

    run(&folder, &merge("(4, 1, 'x')", strict), 4).await.unwrap();
    let refreshed =
        job_with(&folder, &merge("(5, 1, 'x'), (6, 1, 'a')", strict), |options| options.full_refresh = true);
    run_job(&folder, refreshed, 5, Arc::new(Alone)).await.0.unwrap();
    assert_eq!(quarantined(&folder).await, ["5|1|x|[has_word]|run-5"]);
}

async fn replay(
    folder: &TempDir,
    keys: &str,
    number: i64,
    commits: Arc<dyn Commits>,
) -> lake_engine_base::Result<StepRecord> {
    let job = job_with(folder, keys, |options| options.replay = Some("bronze.numbers".to_owned()));
    run_job(folder, job, number, commits).await.0
}

#[tokio::test]
async fn replayed_rows_move_when_they_pass_and_stay_with_new_rules_when_not() {
    let folder = folder();
    run(&folder, &step(APPEND, "(1, 'a'), (-1, 'b'), (-5, 'c'), (-6, NULL)"), 1).await.unwrap();
    // More than half of the rows still fail, which says nothing of the data.
    let lenient = checked(APPEND, "(9, 'not read')", "id > -5", "at_most = \"10%\"");
    let replayed = replay(&folder, &lenient, 2, Arc::new(Alone)).await.unwrap();
    assert_eq!((replayed.rows_in, replayed.rows_out), (3, 1));
    assert_eq!(rows(&folder).await, ["-1|b", "1|a"]);
    let left = ["-5|c|[positive]|run-2", "-6||[positive, has_word]|run-2"];
    assert_eq!(quarantined(&folder).await, left);
    // Nothing is left that passes.
    replay(&folder, &lenient, 3, Arc::new(Alone)).await.unwrap();
    assert_eq!(rows(&folder).await, ["-1|b", "1|a"]);
    assert_eq!(quarantined(&folder).await, left.map(|row| row.replace("run-2", "run-3")));
}

#[tokio::test]
async fn a_replayed_row_that_is_older_than_the_versions_of_its_key_is_late() {
    let folder = folder();
    let history = |check: &str| {
        merge("(1, 1, 'a'), (1, 2, 'x'), (1, 3, 'c'), (2, 1, 'a'), (2, 2, 'x')", check).replace("\"merge\"", "\"scd2\"")
    };
    run(&folder, &history("word <> 'x'"), 1).await.unwrap();
    let replayed = replay(&folder, &history("word <> 'y'"), 2, Arc::new(Alone)).await.unwrap();
    assert_eq!(replayed.changes, Some(RowChanges { inserted: 1, updated: 1, late: 1, ..RowChanges::default() }));
    assert_eq!(rows(&folder).await, ["1|1|a|1|3", "1|3|c|3|", "2|1|a|1|2", "2|2|x|2|"]);
}

#[tokio::test]
async fn a_table_that_follows_changes_and_promises_columns_is_replayed() {
    let folder = folder();
    run(&folder, &query("SELECT id FROM numbers"), 1).await.unwrap();
    let body = |check: &str| {
        format!(
            "[[table]]\nname = \"t\"\nfrom = \"stream(bronze.numbers)\"\nmode = \"merge\"\nkeys = [\"id\"]\n\
             on_change = \"apply\"\ncolumns = {{ id = \"bigint\" }}\n\
             [[table.expect]]\nname = \"few\"\ncheck = \"{check}\"\naction = \"quarantine\"\n"
        )
    };
    let job = super::streams::Job { folder: &folder, version: 2, body: &body("id < 3") };
    job.run(1).await.unwrap();
    let job = super::streams::Job { body: &body("id < 9"), ..job };
    job.run_with(2, |options| options.replay = Some("t".to_owned())).await.unwrap();
    assert_eq!(job.rows("t").await.len(), 3);
}

#[tokio::test]
async fn a_quarantine_is_replayed_however_old_it_is() {
    let folder = folder();
    let mode = format!("{APPEND}\nfresh_within = {{ within = \"1ms\", action = \"fail\" }}");
    run(&folder, &step(&mode, "(1, 'a'), (-1, 'b')"), 1).await.unwrap();
    replay(&folder, &checked(&mode, "(9, 'not read')", "id > -5", ""), 2, Arc::new(Alone)).await.unwrap();
    assert_eq!(rows(&folder).await, ["-1|b", "1|a"]);
}

#[tokio::test]
async fn a_quarantine_that_cannot_take_a_row_is_named_before_anything_is_written() {
    let (folder, empty) = (folder(), folder());
    run(&folder, &merge("(1, 1, 'a'), (2, 1, NULL)", "word IS NOT NULL"), 1).await.unwrap();
    let more = merge("(3, 1, 'c')", "word IS NOT NULL").replace("SELECT *", "SELECT *, 'i' AS op");
    let more = more.replace("mode =", "omit = [\"op\"]\nmode =");
    let rules = step(APPEND, "(1, 'a')").replace("SELECT *", "SELECT *, 1 AS _rules");
    for (folder, keys, words) in [(&folder, more, "gives column 'op'"), (&empty, rules, "the column '_rules'")] {
        let planned = crate::dry_run(job(folder, &keys)).await.unwrap_err();
        assert!(planned.code == "quarantine" && planned.message.contains(words), "{planned}");
        let refused = run(folder, &keys, 2).await.unwrap_err();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "quarantine"), "{refused}");
        assert!(refused.to_string().contains(words), "{refused}");
    }
    assert_eq!(rows(&folder).await, ["1|1|a"]);
}

#[tokio::test]
async fn a_quarantine_gets_the_columns_that_its_table_gets() {
    let folder = folder();
    let step = |values: &str, check: &str, column: &str| {
        let step = merge(values, check).replace("SELECT *", &format!("SELECT *{column}"));
        step.replace("mode =", "evolve = \"add_columns\"\nmode =")
    };
    let (strict, op) = ("word <> 'x'", ", 'i' AS op");
    run(&folder, &step("(1, 1, 'a'), (2, 1, 'x')", strict, ""), 1).await.unwrap();
    // No row needs the new column there yet.
    run(&folder, &step("(3, 1, 'c')", strict, op), 2).await.unwrap();
    run(&folder, &step("(4, 1, 'x')", strict, op), 3).await.unwrap();
    assert_eq!(quarantined(&folder).await, ["2|1|x|[has_word]|run-1", "4|1|x|[has_word]|run-3"]);
    assert_eq!(rows(&folder).await, ["1|1|a|", "3|1|c|i"]);

    replay(&folder, &step("(9, 9, 'not read')", "word IS NOT NULL", op), 4, Arc::new(Alone)).await.unwrap();
    assert_eq!(rows(&folder).await, ["1|1|a|", "2|1|x|", "3|1|c|i", "4|1|x|i"]);
    assert!(quarantined(&folder).await.is_empty());
}

/// The masters of a driver that is given up when it has asked so often whether it may write into a log.
pub(super) struct Losing(AtomicUsize);

impl Losing {
    pub(super) fn after(writes: usize) -> Arc<dyn Commits> {
        Arc::new(Self(AtomicUsize::new(writes)))
    }
}

#[async_impl]
impl Commits for Losing {
    async fn permit(&self, _table: &str, _inputs: &str) -> lake_engine_base::Result<u64> {
        Ok(0)
    }

    fn check(&self) -> lake_engine_base::Result<()> {
        let left = self.0.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1));
        left.map(|_| ()).map_err(|_| EngineError::unavailable("lease-expired", "another driver has the run"))
    }

    async fn record(&self, _step: StepRecord) -> lake_engine_base::Result<()> {
        Ok(())
    }

    fn keeps_records(&self) -> bool {
        false
    }
}

/// Moments at which a driver is lost: its files are written, its note is, its table has the commit.
const LOST: [usize; 3] = [0, 1, 2];
const MIXED: &str = "(1, 'a'), (-1, 'b')";

async fn lost(folder: &TempDir, run_number: i64, writes: usize) {
    let job = job(folder, &step(APPEND, MIXED));
    let error = run_job(folder, job, run_number, Losing::after(writes)).await.0.unwrap_err();
    assert_eq!(error.code(), "lease-expired", "{error}");
    assert_eq!(notes(folder).len(), usize::from(writes > 0), "lost after {writes} writes");
}

#[tokio::test]
async fn a_driver_that_is_started_again_finishes_what_the_lost_one_began() {
    for writes in LOST {
        let folder = folder();
        lost(&folder, 1, writes).await;
        run(&folder, &step(APPEND, MIXED), 1).await.unwrap();
        assert!(notes(&folder).is_empty());
        assert_eq!(rows(&folder).await, ["1|a"], "lost after {writes} writes");
        assert_eq!(quarantined(&folder).await, ["-1|b|[positive]|run-1"], "lost after {writes} writes");
    }
}

#[tokio::test]
async fn the_next_run_finishes_what_is_committed_and_nothing_else() {
    for writes in LOST {
        let folder = folder();
        lost(&folder, 1, writes).await;
        run(&folder, &step(APPEND, MIXED), 2).await.unwrap();
        assert!(notes(&folder).is_empty());
        let is_committed = writes == 2;
        assert_eq!(rows(&folder).await.len(), if is_committed { 2 } else { 1 }, "lost after {writes} writes");
        let both = ["-1|b|[positive]|run-1", "-1|b|[positive]|run-2"];
        let expected = if is_committed { &both[..] } else { &both[1..] };
        assert_eq!(quarantined(&folder).await, expected, "lost after {writes} writes");
    }
}

#[tokio::test]
async fn a_step_without_new_rows_finishes_what_a_lost_driver_has_left() {
    let folder = folder();
    let source = "name = \"landing\"\nformat = \"csv\"\npath = \"numbers.csv\"\nmode = \"drop\"\nincremental = true\n\
                  schema = { id = \"bigint\", word = \"string\" }";
    let expect = "name = \"positive\"\ncheck = \"id > 1\"\naction = \"quarantine\"";
    let keys = format!("from = \"landing\"\nmode = \"append\"\n[[table.expect]]\n{expect}\n[[source]]\n{source}");
    let lost = run_job(&folder, job(&folder, &keys), 1, Losing::after(2)).await.0.unwrap_err();
    assert_eq!((lost.code(), notes(&folder).len()), ("lease-expired", 1), "{lost}");
    assert_eq!(run(&folder, &keys, 2).await.unwrap().outcome, "COMMITTED");
    assert!(notes(&folder).is_empty());
    assert_eq!(run(&folder, &keys, 3).await.unwrap().outcome, "UNCHANGED");
    assert_eq!(quarantined(&folder).await, ["1|one|[positive]|run-1"]);
}

#[tokio::test]
async fn a_note_that_stayed_after_its_quarantine_was_committed_adds_nothing() {
    let folder = folder();
    lost(&folder, 1, 2).await;
    let left = notes(&folder);
    run(&folder, &step(APPEND, MIXED), 1).await.unwrap();
    for (name, bytes) in left {
        fs::write(folder.path().join("lake/bronze/numbers/_lake/pending").join(name), bytes).unwrap();
    }
    run(&folder, &step(APPEND, "(2, 'c')"), 2).await.unwrap();
    assert!(notes(&folder).is_empty());
    assert_eq!(quarantined(&folder).await, ["-1|b|[positive]|run-1"]);
}

#[tokio::test]
async fn a_quarantine_that_is_shown_has_all_rows_that_its_table_has_left_out() {
    let folder = folder();
    lost(&folder, 1, 2).await;
    assert_eq!(quarantined(&folder).await, ["-1|b|[positive]|run-1"]);
    assert!(notes(&folder).is_empty());
}

#[tokio::test]
async fn replayed_rows_are_in_one_place_whenever_the_driver_is_lost() {
    for writes in LOST {
        let folder = folder();
        run(&folder, &step(APPEND, "(1, 'a'), (-1, 'b'), (-5, 'c')"), 1).await.unwrap();
        let lenient = checked(APPEND, "(9, 'not read')", "id > -5", "");
        replay(&folder, &lenient, 2, Losing::after(writes)).await.unwrap_err();
        replay(&folder, &lenient, 2, Arc::new(Alone)).await.unwrap();
        assert_eq!(rows(&folder).await, ["-1|b", "1|a"], "lost after {writes} writes");
        assert_eq!(quarantined(&folder).await, ["-5|c|[positive]|run-2"], "lost after {writes} writes");
        assert!(notes(&folder).is_empty());
    }
}

#[tokio::test]
async fn a_comparison_of_versions_leaves_the_quarantine_alone() {
    let (folder, here) = (folder(), tempfile::tempdir().unwrap());
    crate::upgrade(job(&folder, &step(APPEND, MIXED)), 256 << 20, here.path()).await.unwrap();
    assert!(!folder.path().join("lake").exists());
}
