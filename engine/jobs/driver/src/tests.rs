//! Whole jobs in this process: what is refused before anything runs, what is logged, and what is kept of a step.

mod brokers;
mod chance;
mod changes;
mod evolution;
mod exports;
mod followed;
mod following;
mod groups;
mod histories;
mod joins;
mod merges;
mod models;
mod older;
mod plans;
mod promises;
mod quarantine;
mod races;
mod rounds;
mod scripts;
mod streams;
mod tables;
mod together;
mod topics;
mod unchanged;
mod upkeep;
mod watermarks;
mod web;

use std::io::Write;
use std::sync::{Arc, Mutex};

use chrono::{DateTime, NaiveDate, TimeDelta};
use lake_engine_session::runner::local::LocalRunner;
use lake_engine_session::session;
use lake_engine_stores::{Guard, Stores};
use lake_job::Pipeline;
use lake_job_file::LoadOptions;
use lake_proto::v1::{ExpectationResult, StepProgress, StepRecord};
use lake_proto::{ErrorClass, Fault, LOG_FILTER};
use tempfile::TempDir;
use tokio::sync::watch;
use tracing::Instrument;

use super::inputs::profiles;
use super::run::{Commits, Identity, Run};
use super::{Resources, Stop, run_guarded, run_local};
use crate::commands::local::Alone;

/// A folder with a source `numbers` of three rows, and a line that does not parse.
fn folder() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("numbers.csv"), "id,word\n1,one\n2,two\n?,bad\n3,three\n").unwrap();
    folder
}

/// A job with one table, of which the keys begin in line 13.
fn job(folder: &TempDir, keys: &str) -> Pipeline {
    job_with(folder, keys, |_| {})
}

fn job_with(folder: &TempDir, keys: &str, change: impl FnOnce(&mut LoadOptions)) -> Pipeline {
    let text = format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"lake\"\n\
         [[source]]\nname = \"numbers\"\nformat = \"csv\"\npath = \"numbers.csv\"\nmode = \"drop\"\n\
         schema = {{ id = \"bigint\", word = \"string\" }}\n\
         [[table]]\nname = \"bronze.numbers\"\n{keys}\n"
    );
    let mut options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
    change(&mut options);
    lake_job_file::parse("job.toml", &text, &options, &|_| Err("there is no such file".to_owned())).unwrap()
}

/// One run, at as many seconds after 1970 began as its number.
async fn run(folder: &TempDir, keys: &str, run_number: i64) -> lake_engine_base::Result<StepRecord> {
    shown_run(folder, keys, run_number).await.0
}

/// Its only step, and what was shown of it in the end.
async fn shown_run(
    folder: &TempDir,
    keys: &str,
    run_number: i64,
) -> (lake_engine_base::Result<StepRecord>, StepProgress) {
    run_job(folder, job(folder, keys), run_number, Arc::new(Alone)).await
}

/// As [`shown_run`], for a job that was changed after it was read, and for commits that are watched.
async fn run_job(
    folder: &TempDir,
    pipeline: Pipeline,
    run_number: i64,
    commits: Arc<dyn Commits>,
) -> (lake_engine_base::Result<StepRecord>, StepProgress) {
    let stores = Arc::new(Stores::new(profiles(&pipeline)));
    let runtime = session::runtime(256 << 20, folder.path()).unwrap();
    let run_id = format!("run-{run_number}");
    let moment = DateTime::UNIX_EPOCH + TimeDelta::seconds(run_number);
    let identity = Identity { run_id, run_number, moment };
    let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
    let (progress, watched) = watch::channel(Vec::new());
    let run = Run::new(pipeline, identity, stores, runtime, runner, commits, progress);
    let outcome = run.execute(Vec::new()).await.map(|mut steps| steps.remove(0));
    let shown = watched.borrow().first().cloned().unwrap();
    (outcome, shown)
}

#[tokio::test]
async fn a_dry_run_says_how_many_rows_would_be_gone() {
    let (folder, keys) = (folder(), "from = \"numbers\"\nmode = \"append\"");
    run(&folder, keys, 1).await.unwrap();
    let added = crate::dry_run(job(&folder, keys)).await.unwrap();
    assert_eq!(added.steps[0].rows_replaced, None);
    let anew = job_with(&folder, keys, |options| options.full_refresh = true);
    let anew = crate::dry_run(anew).await.unwrap();
    assert_eq!(anew.steps[0].rows_replaced, Some(3));
    assert!(anew.to_string().contains("replaces all rows that are there: 3 rows"), "{anew}");
}

/// A local run that is not asked to end.
pub(crate) async fn run_here(
    pipeline: Pipeline,
    resources: Resources,
    progress: watch::Sender<Vec<StepProgress>>,
) -> Result<Vec<StepRecord>, Fault> {
    Box::pin(run_local(pipeline, resources, progress, &Stop::default())).await
}

fn query(sql: &str) -> String {
    format!("sql = \"{sql}\"\nmode = \"append\"")
}

#[tokio::test]
async fn a_guarded_job_uses_its_warehouse_and_what_the_guard_names() {
    let folder = folder();
    // Where an option names several folders, a comma is between them.
    let elsewhere = |options: &mut LoadOptions| {
        options.overrides.push(("warehouse.root".to_owned(), "our, lake".to_owned()));
    };
    let job = job_with(&folder, "from = \"numbers\"\nmode = \"append\"", elsewhere);
    let source = folder.path().join("numbers.csv").display().to_string();
    for (named, expected) in [("", Err("local-denied".to_owned())), (source.as_str(), Ok(1))] {
        let guard = Guard::new(named, "").unwrap();
        let spill_directory = folder.path().join("spill");
        let resources = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory };
        let (progress, _watched) = watch::channel(Vec::new());
        let stop = Stop::default();
        let ran = run_guarded(job.clone(), resources, Some(&guard), Vec::new(), progress, &stop);
        let ran = Box::pin(ran).await.map(|steps| steps.len()).map_err(|fault| fault.code);
        assert_eq!(ran, expected, "{named}");
    }
}

#[tokio::test]
async fn what_a_step_could_not_do_is_refused_by_a_dry_run_and_before_a_run() {
    let folder = folder();
    let expect = |check: &str| {
        let expectation = format!("[[table.expect]]\nname = \"few\"\ncheck = \"{check}\"\naction = \"warn\"");
        format!("from = \"numbers\"\nmode = \"append\"\n{expectation}")
    };
    let replace =
        |predicate: &str| format!("from = \"numbers\"\nmode = \"replace_where\"\nreplace_where = \"{predicate}\"");
    let statistics = "\nproperties = { \"delta.dataSkippingStatsColumns\" = \"id, wrd\" }";
    for (keys, code, words) in [
        (
            query("SELECT word, count(*) FROM numbers GROUP BY word"),
            "delta-column",
            "job.toml:13:21: a column of table bronze.numbers has no name: write count(*) AS …",
        ),
        (
            query("SELECT * FROM (SELECT id + 1, upper(word) FROM numbers) AS x"),
            "delta-column",
            "2 columns of table bronze.numbers have no names: write id + 1 AS …, upper(word) AS …",
        ),
        (
            query("SELECT s.a FROM (SELECT named_struct('a', id) AS s FROM numbers) AS x"),
            "delta-column",
            "has no name: write s.a AS …",
        ),
        (
            query("SELECT id, wrd FROM numbers"),
            "sql-plan",
            "job.toml:13:19: there is no column 'wrd': expected one of id, word; did you mean 'word'?",
        ),
        (query("SELECT id, nosuch(word) AS w FROM numbers"), "sql-plan", "job.toml:13:19: invalid function 'nosuch'"),
        (
            query("SELECT id, word FROM numbers") + statistics,
            "delta-property",
            "no column 'wrd'; its columns are id, word",
        ),
        (
            replace("random() < 0.5"),
            "predicate",
            "job.toml:15: replace_where of table bronze.numbers: 'random() < 0.5': it gives another answer",
        ),
        (expect("id"), "check-type", "job.toml:17: expectation 'few': 'id' is of type bigint: expected a condition"),
        (expect("count(id) > 1"), "check-type", "expectation 'few': 'count(id) > 1' uses the aggregate function count"),
    ] {
        let dry = crate::dry_run(job(&folder, &keys)).await.unwrap_err();
        let real = run(&folder, &keys, 1).await.unwrap_err().0;
        for fault in [dry, real] {
            assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::InvalidJob, code), "{fault}");
            assert!(fault.message.contains(words) && !fault.message.contains('\n'), "{fault}");
        }
        assert!(!folder.path().join("lake").exists(), "{keys}");
    }
    let named = query("SELECT numbers.id, (word), 1 AS \\\"a number\\\" FROM numbers");
    let planned = crate::dry_run(job(&folder, &named)).await.unwrap();
    assert_eq!(planned.steps[0].columns, ["id bigint", "word string", "a number bigint"]);
}

#[tokio::test]
async fn what_a_violated_expectation_has_counted_is_shown_with_the_step_that_fails() {
    let folder = folder();
    let expectation = "[[table.expect]]\nname = \"few\"\ncheck = \"id < 3\"\naction = \"fail\"";
    let keys = format!("from = \"numbers\"\nmode = \"append\"\n{expectation}");
    let (outcome, shown) = shown_run(&folder, &keys, 1).await;
    assert_eq!(outcome.unwrap_err().class(), ErrorClass::DataQuality);
    assert_eq!(shown.state, "FAILED");
    let few = ExpectationResult { name: "few".to_owned(), action: "fail".to_owned(), violations: 1, checked: Some(3) };
    assert_eq!(shown.expectations.first(), Some(&few));
}

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<u8>>>);

impl Log {
    fn take(&self) -> String {
        String::from_utf8(std::mem::take(&mut self.0.lock().unwrap())).unwrap()
    }
}

impl Write for Log {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// What this thread logs, while the guard lives.
fn logged() -> (Log, impl Sized) {
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_env_filter(LOG_FILTER).with_ansi(false);
    let logging = tracing::subscriber::set_default(subscriber.with_writer(move || writer.clone()).finish());
    // While there is one subscriber only, lines that another test's thread is first to reach are taken for unwanted.
    (log, (logging, tracing::Dispatch::new(tracing_subscriber::registry())))
}

/// The line at level info with these words, which must name the run and the table.
#[track_caller]
fn line<'a>(log: &'a str, words: &str) -> &'a str {
    line_at("INFO", log, words)
}

#[track_caller]
fn line_at<'a>(level: &str, log: &'a str, words: &str) -> &'a str {
    let found = log.lines().find(|line| line.contains(words)).unwrap_or_else(|| panic!("no '{words}' in\n{log}"));
    for field in [level, "app_id=\"run-1\"", "table=\"bronze.numbers\""] {
        assert!(found.contains(field), "{field} is not in {found}");
    }
    found
}

#[tokio::test]
async fn each_move_of_a_step_is_a_line_of_the_log_and_a_repeat_is_shown_as_it_was_committed() {
    let (log, _logging) = logged();
    let folder = folder();
    let application = || crate::report::spans::application("run-1", "", "");
    let keys = "from = \"numbers\"\nmode = \"append\"";

    let first = run(&folder, keys, 1).instrument(application()).await.unwrap();
    assert_eq!((first.outcome.as_str(), first.version), ("COMMITTED", 1));
    assert_eq!((first.rows_in, first.rows_out, first.files), (3, 3, 1));
    let text = log.take();
    assert!(line(&text, "step started").contains("mode=append"), "{text}");
    assert!(line(&text, "step planned").contains("table_files=0 pieces=1"), "{text}");
    let committed = line(&text, "step committed");
    for field in ["version=1", "rows=3", "files=1", "bytes=", "elapsed_ms="] {
        assert!(committed.contains(field), "{field} is not in {committed}");
    }
    assert_eq!(committed.matches("version=").count(), 1, "{committed}");
    assert!(!line(&text, "step planned").contains("version="), "{text}");

    // A later run has written the table.
    run(&folder, keys, 0).instrument(application()).await.unwrap_err();
    let text = log.take().replace("run-0", "run-1");
    assert!(line_at("ERROR", &text, "step failed").contains("error.class=conflict"), "{text}");

    // The driver was lost after its commit: nothing of the step is on record.
    let again = run(&folder, keys, 1).instrument(application()).await.unwrap();
    let expected =
        StepRecord { outcome: "SKIPPED".to_owned(), elapsed_ms: again.elapsed_ms, commit_ms: 0, ..first.clone() };
    assert_eq!(again, StepRecord { expectations: Vec::new(), ..expected });
    assert!(line(&log.take(), "step skipped").contains("version=1 rows=3 files=1"));
}

#[tokio::test]
async fn malformed_records_are_in_the_log_also_when_the_rows_that_stay_cannot_be_written_again() {
    let (log, _logging) = logged();
    let folder = folder();
    run(&folder, "from = \"numbers\"\nmode = \"append\"", 1).await.unwrap();
    for entry in std::fs::read_dir(folder.path().join("lake/bronze/numbers")).unwrap() {
        let path = entry.unwrap().path();
        if path.is_file() {
            std::fs::remove_file(path).unwrap();
        }
    }
    log.take();
    std::fs::write(folder.path().join("numbers.csv"), "id,word\n2,two\n?,bad\n").unwrap();
    let keys = "from = \"numbers\"\nmode = \"replace_where\"\nreplace_where = \"id = 2\"";
    let failed =
        run(&folder, keys, 2).instrument(crate::report::spans::application("run-1", "", "")).await.unwrap_err();
    assert_eq!(failed.class(), ErrorClass::NotFound, "{failed}");
    let text = log.take();
    assert!(line_at("WARN", &text, "malformed records were left out").contains("records=1"), "{text}");
}

#[test]
fn what_the_engines_below_us_log_is_not_in_the_log_unless_it_is_a_warning() {
    let log = Log::default();
    let writer = log.clone();
    let subscriber = tracing_subscriber::fmt().with_env_filter(LOG_FILTER).with_writer(move || writer.clone()).finish();
    tracing::subscriber::with_default(subscriber, || {
        tracing::info!(target: "buoyant_kernel::log_segment", "detail");
        tracing::info!(target: "buoyant_kernel_engine::json", "detail");
        tracing::info!(target: "deltalake_core::kernel", "detail");
        tracing::info!(target: "datafusion_datasource::file", "detail");
        // What it says as an error is in the error that it returns.
        tracing::error!(target: "buoyant_kernel::error", "detail");
        tracing::error!(target: "pgwire_replication::client::tokio_client", "detail");
        tracing::warn!(target: "krafka::consumer", "detail");
        tracing::warn!(target: "deltalake_core", "a warning");
        tracing::info!(target: "lake_engine_driver", "a move");
    });
    let text = log.take();
    assert!(!text.contains("detail") && text.contains("a warning") && text.contains("a move"), "{text}");
}
