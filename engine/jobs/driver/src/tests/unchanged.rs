//! Steps that would overwrite their table with the rows that it has.

use std::collections::BTreeMap;

use lake_macros::async_impl;

use super::*;

const SQL: &str = "SELECT id, id + 1 AS next FROM given";

/// Two steps over a file. The first one has the keys `more`.
fn text(sql: &str, more: &str) -> String {
    format!(
        "[job]\nname = \"j\"\nversion = 2\n[warehouse]\nroot = \"lake\"\n\
         [[source]]\nname = \"given\"\nformat = \"csv\"\npath = \"given.csv\"\nschema = {{ id = \"bigint\" }}\n\
         [[table]]\nname = \"a.one\"\nmode = \"overwrite\"\nsql = \"{sql}\"\n{more}\n\
         [[table]]\nname = \"a.two\"\nmode = \"overwrite\"\nsql = \"SELECT count(*) AS n FROM a.one\"\n"
    )
}

fn read(folder: &TempDir, text: &str) -> Pipeline {
    let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
    let pipeline = lake_job_file::parse("job.toml", text, &options, &|_| Err(String::new()));
    pipeline.unwrap_or_else(|errors| panic!("{errors}"))
}

fn job(folder: &TempDir, sql: &str, more: &str) -> Pipeline {
    read(folder, &text(sql, more))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    /// It has committed this version.
    Made(i64),
    /// It has committed nothing: the table has its rows since this version.
    Same(i64),
}

use Step::{Made, Same};

type Ended = BTreeMap<String, Step>;

fn both(one: Step, two: Step) -> Ended {
    [("a.one".to_owned(), one), ("a.two".to_owned(), two)].into()
}

async fn run(folder: &TempDir, pipeline: Pipeline, run_number: i64) -> Ended {
    run_with(folder, pipeline, run_number, Arc::new(Alone)).await
}

async fn run_with(folder: &TempDir, pipeline: Pipeline, run_number: i64, commits: Arc<dyn Commits>) -> Ended {
    let stores = Arc::new(Stores::new(profiles(&pipeline)));
    let runtime = session::runtime(256 << 20, folder.path()).unwrap();
    let identity = Identity { run_id: format!("run-{run_number}"), run_number, moment: DateTime::UNIX_EPOCH };
    let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
    let (progress, watched) = watch::channel(Vec::new());
    let run = Run::new(pipeline, identity, stores, runtime, runner, commits, progress);
    run.execute(Vec::new()).await.unwrap();
    let ended = |step: &StepProgress| {
        let version = step.record.as_ref().unwrap().version;
        let is_noted = step.notes.contains(&format!("unchanged since version {version}"));
        let ended = match step.state.as_str() {
            "COMMITTED" if !is_noted => Made(version),
            "UNCHANGED" if is_noted => Same(version),
            _ => panic!("{step:?}"),
        };
        (step.table.clone(), ended)
    };
    let steps: Vec<StepProgress> = watched.borrow().clone();
    steps.iter().map(ended).collect()
}

fn folder() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("given.csv"), "id\n1\n2\n").unwrap();
    folder
}

#[tokio::test]
async fn steps_with_the_same_inputs_commit_nothing_and_neither_do_those_that_read_them() {
    let folder = folder();
    let again = |number| run(&folder, job(&folder, SQL, ""), number);
    assert_eq!(again(1).await, both(Made(1), Made(1)));
    assert_eq!(again(2).await, both(Same(1), Same(1)));
    // Laid out otherwise, it is the same query.
    let same = job(&folder, "SELECT id,   id+1 AS next /* more */ FROM given", "");
    assert_eq!(run(&folder, same, 3).await, both(Same(1), Same(1)));
    std::fs::write(folder.path().join("given.csv"), "id\n1\n2\n3\n").unwrap();
    assert_eq!(again(4).await, both(Made(2), Made(2)));
    assert_eq!(again(5).await, both(Same(2), Same(2)));
}

#[tokio::test]
async fn a_table_that_got_a_version_without_other_rows_is_the_same() {
    let folder = folder();
    let merged = text(SQL, "keys = [\"id\"]").replacen("\"overwrite\"", "\"merge\"", 1);
    assert_eq!(run(&folder, read(&folder, &merged), 1).await, both(Made(1), Made(1)));
    assert_eq!(run(&folder, read(&folder, &merged), 2).await, both(Made(2), Same(1)));
}

#[tokio::test]
async fn what_decides_the_rows_runs_a_step_again() {
    let folder = folder();
    run(&folder, job(&folder, SQL, ""), 1).await;
    let check = "[[table.expect]]\nname = \"e\"\ncheck = \"id > 0\"\naction = \"warn\"";
    let others = [
        Pipeline { runs_unchanged: true, ..job(&folder, SQL, "") },
        job(&folder, "SELECT id, id + 2 AS next FROM given", ""),
        job(&folder, SQL, ""),
        job(&folder, SQL, check),
        Pipeline { ansi: false, ..job(&folder, SQL, check) },
        Pipeline { ansi: false, time_zone: Some("Europe/Berlin".to_owned()), ..job(&folder, SQL, check) },
    ];
    for (number, pipeline) in (2..).zip(others) {
        assert_eq!(run(&folder, pipeline, number).await["a.one"], Made(number));
    }
}

#[tokio::test]
async fn steps_that_ask_a_clock_or_have_something_to_report_run_each_time() {
    let expect = |check: &str, action: &str| {
        format!("[[table.expect]]\nname = \"e\"\ncheck = \"{check}\"\naction = \"{action}\"")
    };
    for (sql, more) in [
        ("SELECT id, current_date() AS day FROM given", String::new()),
        ("SELECT id, random() AS chance FROM given", String::new()),
        (SQL, "audit = true".to_owned()),
        (SQL, expect("id > 1", "warn")),
        (SQL, expect("id > 1", "quarantine")),
        (SQL, expect("now() > DATE '1969-01-01'", "warn")),
    ] {
        let folder = folder();
        for number in 1..3 {
            let ended = run(&folder, job(&folder, sql, &more), number).await;
            assert_eq!(ended["a.one"], Made(number), "{sql} {more}");
        }
    }
}

#[tokio::test]
async fn jobs_of_version_1_overwrite_their_tables_each_time() {
    let folder = folder();
    for number in 1..3 {
        let first = read(&folder, &text(SQL, "").replace("version = 2\n", ""));
        assert_eq!(run(&folder, first, number).await, both(Made(number), Made(number)));
    }
}

#[tokio::test]
async fn a_table_that_others_have_written_is_written_again() {
    let folder = folder();
    run(&folder, job(&folder, SQL, ""), 1).await;
    let mut other = job(&folder, SQL, "");
    other.name = "other".to_owned();
    other.tables.truncate(1);
    other.tables[0].mode = lake_job::WriteMode::Append;
    run(&folder, other, 1).await;
    assert_eq!(run(&folder, job(&folder, SQL, ""), 2).await, both(Made(3), Made(2)));
}

#[tokio::test]
async fn a_table_that_was_made_anew_is_another_one_at_the_same_version() {
    let folder = folder();
    run(&folder, job(&folder, SQL, ""), 1).await;
    std::fs::remove_dir_all(folder.path().join("lake/a/one")).unwrap();
    assert_eq!(run(&folder, job(&folder, SQL, ""), 2).await, both(Made(1), Made(2)));
}

/// The masters of a driver after one that was lost while it committed.
struct Unsettled;

#[async_impl]
impl Commits for Unsettled {
    async fn permit(&self, _table: &str, _inputs: &str) -> lake_engine_base::Result<u64> {
        Ok(0)
    }

    fn check(&self) -> lake_engine_base::Result<()> {
        Ok(())
    }

    async fn record(&self, _step: StepRecord) -> lake_engine_base::Result<()> {
        Ok(())
    }

    fn keeps_records(&self) -> bool {
        false
    }

    fn is_unsettled(&self, table: &str) -> bool {
        table == "a.one"
    }
}

#[tokio::test]
async fn a_step_that_an_earlier_driver_may_still_commit_is_committed() {
    let folder = folder();
    run(&folder, job(&folder, SQL, ""), 1).await;
    let second = run_with(&folder, job(&folder, SQL, ""), 2, Arc::new(Unsettled)).await;
    assert_eq!(second, both(Made(2), Made(2)));
    assert_eq!(run(&folder, job(&folder, SQL, ""), 3).await, both(Same(2), Same(2)));
}
