//! Steps that read only what is new, run by run: each row once, wherever a run is cut.

use std::time::{Duration, SystemTime};

use lake_job::Start;

use super::*;

/// Files that arrive, and a table that each of their rows gets into once.
const LANDING: &str = "[[source]]\nname = \"landing\"\nformat = \"csv\"\npath = \"in/\"\nmode = \"drop\"\n\
                       incremental = true\n\
                       [[table]]\nname = \"bronze.orders\"\nfrom = \"landing\"\nmode = \"append\"\n";

/// A job with these sources and tables.
pub(super) struct Job<'a> {
    pub(super) folder: &'a TempDir,
    pub(super) version: u32,
    pub(super) body: &'a str,
}

impl Job<'_> {
    pub(super) fn pipeline(&self, change: impl Fn(&mut LoadOptions)) -> Pipeline {
        let Self { folder, version, body } = self;
        let text = format!("[job]\nname = \"j\"\nversion = {version}\n[warehouse]\nroot = \"lake\"\n{body}\n");
        let mut options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
        change(&mut options);
        lake_job_file::parse("job.toml", &text, &options, &|_| Err(String::new()))
            .unwrap_or_else(|errors| panic!("{errors}"))
    }

    pub(super) async fn run(&self, run_number: i64) -> lake_engine_base::Result<Vec<StepRecord>> {
        self.run_with(run_number, |_| {}).await
    }

    pub(super) async fn run_with(
        &self,
        run_number: i64,
        change: impl Fn(&mut LoadOptions),
    ) -> lake_engine_base::Result<Vec<StepRecord>> {
        let pipeline = self.pipeline(change);
        let stores = Arc::new(Stores::new(profiles(&pipeline)));
        let runtime = session::runtime(256 << 20, self.folder.path()).unwrap();
        let identity = Identity { run_id: format!("run-{run_number}"), run_number, moment: DateTime::UNIX_EPOCH };
        let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
        let (progress, _watched) = watch::channel(Vec::new());
        Run::new(pipeline, identity, stores, runtime, runner, Arc::new(Alone), progress).execute(Vec::new()).await
    }

    /// What the run's steps came to, and the rows that each wrote.
    pub(super) async fn outcomes(&self, run_number: i64) -> Vec<(String, u64)> {
        let steps = self.run(run_number).await.unwrap_or_else(|error| panic!("run {run_number}: {error}"));
        steps.into_iter().map(|step| (step.outcome, step.rows_out)).collect()
    }

    pub(super) async fn code(&self, run_number: i64) -> String {
        self.run(run_number).await.expect_err("the run has to fail").code().to_owned()
    }

    pub(super) async fn rows(&self, table: &str) -> Vec<String> {
        let shown = crate::show(self.pipeline(|_| {}), table, 100).await.unwrap();
        let lines = shown.rows.lines().filter(|line| line.starts_with('|')).skip(1);
        let cells = |line: &str| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|");
        let mut rows: Vec<String> = lines.map(cells).collect();
        rows.sort();
        rows
    }
}

fn landing(folder: &TempDir, name: &str, rows: &str) {
    std::fs::create_dir_all(folder.path().join("in")).unwrap();
    std::fs::write(folder.path().join("in").join(name), format!("id,price\n{rows}")).unwrap();
}

pub(super) fn committed(rows: u64) -> (String, u64) {
    ("COMMITTED".to_owned(), rows)
}

pub(super) fn unchanged() -> (String, u64) {
    ("UNCHANGED".to_owned(), 0)
}

#[tokio::test]
async fn each_file_is_read_once_also_when_a_driver_is_started_again() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: LANDING };
    landing(&folder, "a.csv", "1,1.5\n2,2.5\n");
    assert_eq!(job.outcomes(1).await, [committed(2)]);
    assert_eq!(job.outcomes(2).await, [unchanged()]);
    assert!(!folder.path().join("lake/bronze/orders/_delta_log/00000000000000000002.json").exists());

    // The driver of run 3 is lost before its commit, and another file has come when the next one begins.
    landing(&folder, "b.csv", "3,\n");
    let expect = "[[table.expect]]\nname = \"none\"\ncheck = \"id < 3\"\naction = \"fail\"\n";
    let failing = Job { body: &format!("{LANDING}{expect}"), ..job };
    assert_eq!(failing.code(3).await, "expectation");
    landing(&folder, "c.csv", "4,4.5\n");
    assert_eq!(job.outcomes(3).await, [committed(2)]);
    // It is lost after its commit.
    assert_eq!(job.outcomes(3).await, [("SKIPPED".to_owned(), 2)]);
    assert_eq!(job.outcomes(4).await, [unchanged()]);
    // A column without a value in the new files keeps its type.
    assert_eq!(job.rows("bronze.orders").await, ["1|1.5", "2|2.5", "3|", "4|4.5"]);
}

#[tokio::test]
async fn columns_of_earlier_files_stay_when_new_ones_lack_them_or_have_no_values() {
    let named = "[[table]]\nname = \"silver.notes\"\nmode = \"append\"\n\
                 sql = \"SELECT id, note + 1 AS more FROM landing\"\n";
    let csv = ["id,price\n0,\n", "id,price,note\n1,1.5,7\n", "id,price,note\n2,2,\n", "id\n3\n"];
    let json = [
        r#"{"id":0,"price":null}"#,
        r#"{"id":1,"price":1.5,"note":7}"#,
        r#"{"id":2,"price":2,"note":null}"#,
        r#"{"id":3}"#,
    ];
    for (format, [plain, rich, empty, poor]) in [("csv", csv), ("json", json)] {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("in")).unwrap();
        let land = |name: &str, text: &str| std::fs::write(folder.path().join("in").join(name), text).unwrap();
        let body = format!("{}{named}", LANDING.replace("csv", format));
        let job = Job { folder: &folder, version: 2, body: &body };
        // Of the files that are looked into again later, none has a note.
        for at in 0..12 {
            land(&format!("a{at:02}"), if at == 5 { rich } else { plain });
        }
        assert_eq!(job.outcomes(1).await, [committed(12), committed(12)]);
        land("b", empty);
        assert_eq!(job.outcomes(2).await, [committed(1), committed(1)]);
        land("c", poor);
        assert_eq!(job.outcomes(3).await, [committed(1), committed(1)]);
        assert_eq!(job.rows("bronze.orders").await[11..], ["1|1.5|7", "2|2.0|", "3||"]);
        assert_eq!(job.rows("silver.notes").await[11..], ["1|8", "2|", "3|"]);
    }
}

#[tokio::test]
async fn a_merge_keeps_values_of_columns_that_new_files_lack() {
    let folder = tempfile::tempdir().unwrap();
    let body = LANDING.replace("\"append\"", "\"merge\"\nkeys = [\"id\"]\nevolve = \"add_columns\"");
    let job = Job { folder: &folder, version: 2, body: &body };
    std::fs::create_dir(folder.path().join("in")).unwrap();
    let land = |name: &str, text: &str| std::fs::write(folder.path().join("in").join(name), text).unwrap();
    for at in 0..5 {
        land(&format!("a{at}.csv"), &format!("id,price,note\n{at},1.5,x\n"));
    }
    assert_eq!(job.outcomes(1).await.len(), 1);
    land("b.csv", "id,price\n3,9.5\n");
    assert_eq!(job.outcomes(2).await.len(), 1);
    assert_eq!(job.rows("bronze.orders").await[2..], ["2|1.5|x", "3|9.5|x", "4|1.5|x"]);
}

#[tokio::test]
async fn a_merge_takes_documents_that_leave_out_a_field_of_a_struct() {
    let folder = tempfile::tempdir().unwrap();
    let merged = LANDING.replace("\"append\"", "\"merge\"\nkeys = [\"id\"]\nevolve = \"add_columns\"");
    let job = Job { folder: &folder, version: 2, body: &merged.replace("csv", "json") };
    std::fs::create_dir(folder.path().join("in")).unwrap();
    for (number, document) in (1..).zip([r#"{"id":1,"s":{"a":1,"b":2}}"#, r#"{"id":1,"s":{"a":5}}"#]) {
        std::fs::write(folder.path().join(format!("in/{number}.json")), document).unwrap();
        assert_eq!(job.outcomes(number).await, [committed(1)]);
    }
    assert_eq!(job.rows("bronze.orders").await, ["1|{a: 5, b: }"]);
}

#[tokio::test]
async fn files_may_go_and_must_not_change() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: LANDING };
    landing(&folder, "a.csv", "1,1.5\n");
    landing(&folder, "b.csv", "2,2.5\n");
    job.run(1).await.unwrap();
    std::fs::remove_file(folder.path().join("in/b.csv")).unwrap();
    assert_eq!(job.outcomes(2).await, [unchanged()]);

    landing(&folder, "a.csv", "1,1.5\n3,3.5\n");
    let refused = job.run(3).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "file-rewritten"), "{refused}");
    assert!(refused.to_string().contains("in/a.csv") && refused.to_string().contains("--full-refresh"), "{refused}");
    // It counts as read as it is now.
    job.run_with(4, |options| options.start_at = Start::Now).await.unwrap();
    assert_eq!(job.outcomes(5).await, [unchanged()]);
    assert_eq!(job.rows("bronze.orders").await, ["1|1.5", "2|2.5"]);
    job.run_with(6, |options| options.full_refresh = true).await.unwrap();
    assert_eq!(job.rows("bronze.orders").await, ["1|1.5", "3|3.5"]);

    // With an empty folder there is nothing to do, and the step still has its columns.
    std::fs::remove_file(folder.path().join("in/a.csv")).unwrap();
    assert_eq!(job.outcomes(7).await, [unchanged()]);
    let planned = crate::dry_run(job.pipeline(|_| {})).await.unwrap();
    assert_eq!(planned.steps[0].reads, ["what is new in source landing"]);
    assert!(planned.steps[0].columns.contains(&"price double".to_owned()), "{:?}", planned.steps[0].columns);
}

#[tokio::test]
async fn a_file_that_is_filled_after_a_run_is_read_also_among_many() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: LANDING };
    for number in 0..1_000 {
        landing(&folder, &format!("{number}.csv"), "1,1.5\n");
    }
    job.run_with(1, |options| options.start_at = Start::Now).await.unwrap();
    landing(&folder, "a.csv", "2,2.5\n");
    let filled_later = folder.path().join("in/b.csv");
    std::fs::write(&filled_later, "").unwrap();
    // The times of folders that have just changed are not relied on.
    let an_hour_ago = SystemTime::now() - Duration::from_secs(3_600);
    std::fs::File::open(folder.path().join("in")).unwrap().set_modified(an_hour_ago).unwrap();
    assert_eq!(job.outcomes(2).await, [committed(1)]);
    std::fs::write(&filled_later, "id,price\n3,3.5\n").unwrap();
    assert_eq!(job.outcomes(3).await, [committed(1)]);
    assert_eq!(job.rows("bronze.orders").await, ["2|2.5", "3|3.5"]);
}

#[tokio::test]
async fn the_newest_of_the_new_rows_of_each_key_are_merged() {
    let folder = tempfile::tempdir().unwrap();
    let newest = "SELECT id, price FROM (SELECT *, row_number() OVER (PARTITION BY id ORDER BY price DESC) AS place FROM \
                  landing) AS placed WHERE place = 1";
    let keys = format!("sql = \"{newest}\"\nmode = \"merge\"\nkeys = [\"id\"]\nsequence_by = \"price\"");
    let body = LANDING.replace("from = \"landing\"\nmode = \"append\"", &keys);
    let job = Job { folder: &folder, version: 2, body: &body };
    landing(&folder, "a.csv", "1,1.5\n1,2.5\n2,2.5\n");
    assert_eq!(job.outcomes(1).await, [committed(2)]);
    landing(&folder, "b.csv", "1,3.5\n2,1.5\n3,1.5\n");
    assert_eq!(job.outcomes(2).await, [committed(2)]);
    assert_eq!(job.outcomes(3).await, [unchanged()]);
    assert_eq!(job.rows("bronze.orders").await, ["1|3.5", "2|2.5", "3|1.5"]);
}

#[tokio::test]
async fn steps_behind_one_without_new_rows_run_as_they_have_to() {
    let folder = tempfile::tempdir().unwrap();
    let further = "[[table]]\nname = \"silver.orders\"\nmode = \"append\"\nfrom = \"stream(bronze.orders)\"\n\
                   [[table]]\nname = \"gold.sums\"\nmode = \"overwrite\"\n\
                   sql = \"SELECT count(*) AS orders FROM silver.orders\"\n";
    let job = Job { folder: &folder, version: 2, body: &format!("{LANDING}{further}") };
    landing(&folder, "a.csv", "1,1.5\n2,2.5\n");
    assert_eq!(job.outcomes(1).await, [committed(2), committed(2), committed(1)]);
    assert_eq!(job.outcomes(2).await, [unchanged(), unchanged(), unchanged()]);
    landing(&folder, "b.csv", "3,3.5\n");
    assert_eq!(job.outcomes(3).await, [committed(1), committed(1), committed(1)]);
    assert_eq!(job.rows("gold.sums").await, ["3"]);
}

#[tokio::test]
async fn the_newest_of_all_files_says_how_fresh_they_are_also_when_none_is_new() {
    let folder = tempfile::tempdir().unwrap();
    let at = |hours: u64, name: &str| {
        landing(&folder, name, "1,1.5\n");
        let file = std::fs::File::options().write(true).open(folder.path().join("in").join(name)).unwrap();
        file.set_modified(SystemTime::now() - Duration::from_secs(hours * 3600 + 90)).unwrap();
    };
    let job = Job { folder: &folder, version: 2, body: LANDING };
    at(5, "a.csv");
    assert_eq!(job.outcomes(1).await, [committed(1)]);

    let warns = Job { body: &format!("{LANDING}fresh_within = \"2h\"\n"), ..job };
    let (log, _logging) = logged();
    assert_eq!(warns.outcomes(2).await, [unchanged()]);
    let text = log.take();
    assert!(text.contains("the newest file of source landing was written 5 h 01 min ago"), "{text}");
    let fails = Job { body: &format!("{LANDING}fresh_within = {{ within = \"2h\", action = \"fail\" }}\n"), ..job };
    assert_eq!(fails.code(3).await, "stale");

    at(0, "b.csv");
    assert_eq!(fails.outcomes(4).await, [committed(1)]);
    at(7, "c.csv");
    assert_eq!(fails.outcomes(5).await, [committed(1)]);
    // It is remembered when files are moved away.
    for name in ["a.csv", "b.csv", "c.csv"] {
        std::fs::remove_file(folder.path().join("in").join(name)).unwrap();
    }
    assert_eq!(fails.outcomes(6).await, [unchanged()]);
}

#[tokio::test]
async fn new_rows_are_as_fresh_as_the_last_change_of_their_table() {
    let folder = tempfile::tempdir().unwrap();
    feed(&folder, 1, "(1)", "append").await;
    let body = "[[table]]\nname = \"silver.orders\"\nmode = \"append\"\nfrom = \"stream(raw.orders)\"\n\
                fresh_within = { within = \"2h\", action = \"fail\" }\n";
    let job = Job { folder: &folder, version: 2, body };
    assert_eq!(job.outcomes(1).await, [committed(1)]);
    assert_eq!(job.outcomes(2).await, [unchanged()]);
    // As if it had been made in 1970.
    let entry = folder.path().join("lake/raw/orders/_delta_log/00000000000000000001.json");
    let written = std::fs::read_to_string(&entry).unwrap();
    let (info, rest) = written.split_once('\n').unwrap();
    let mut info: serde_json::Value = serde_json::from_str(info).unwrap();
    info["commitInfo"]["timestamp"] = 0.into();
    std::fs::write(&entry, format!("{info}\n{rest}")).unwrap();
    let refused = job.run(3).await.unwrap_err();
    assert_eq!(refused.code(), "stale");
    assert!(refused.to_string().contains("the rows of raw.orders last changed"), "{refused}");
}

/// A table that another job fills, with these rows in this way.
pub(super) async fn feed(folder: &TempDir, run_number: i64, ids: &str, mode: &str) {
    let sql = format!("SELECT id FROM (VALUES {ids}) AS t(id)");
    let body = format!(
        "[[table]]\nname = \"raw.orders\"\nmode = \"{mode}\"\nsql = \"{sql}\"\nproperties = {{ \"delta.checkpointInterval\" = 2 }}"
    );
    Job { folder, version: 1, body: &body }.run(run_number).await.unwrap();
}

/// New rows beside a figure of all rows.
const BOTH: &str = "[[table]]\nname = \"silver.orders\"\nmode = \"append\"\n\
                    sql = \"SELECT orders.id, o.n FROM stream(raw.orders) CROSS JOIN (SELECT count(*) AS n FROM raw.orders) o\"\n";

#[tokio::test]
async fn a_query_has_new_rows_and_all_rows_of_one_table_in_both_languages() {
    for version in [1, 2] {
        let folder = tempfile::tempdir().unwrap();
        let job = Job { folder: &folder, version, body: BOTH };
        feed(&folder, 1, "(1), (2)", "append").await;
        assert_eq!(job.outcomes(1).await, [committed(2)]);
        feed(&folder, 2, "(3)", "append").await;
        feed(&folder, 3, "(4)", "append").await;
        assert_eq!(job.outcomes(2).await, [committed(2)]);
        assert_eq!(job.outcomes(3).await, [unchanged()]);
        assert_eq!(job.rows("silver.orders").await, ["1|2", "2|2", "3|4", "4|4"], "version {version}");
    }
}

#[tokio::test]
async fn a_table_that_changed_rows_is_refused_or_its_changes_are_passed_over() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: BOTH };
    feed(&folder, 1, "(1), (2)", "append").await;
    job.run(1).await.unwrap();
    feed(&folder, 2, "(7)", "overwrite").await;
    feed(&folder, 3, "(8)", "append").await;
    let refused = job.run(2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "rows-changed"), "{refused}");
    assert!(refused.to_string().contains("job.toml:9: table raw.orders has changed"), "{refused}");
    let skipping = Job { body: &format!("{BOTH}on_change = \"skip\"\n"), ..job };
    assert_eq!(skipping.outcomes(3).await, [committed(1)]);
    assert_eq!(skipping.rows("silver.orders").await, ["1|2", "2|2", "8|2"]);
}

#[tokio::test]
async fn a_step_that_does_not_know_what_it_has_read_asks_where_to_begin() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: BOTH };
    feed(&folder, 1, "(1), (2)", "append").await;
    let whole = BOTH.replace("stream(raw.orders)", "raw.orders");
    Job { body: &whole, ..job }.run(1).await.unwrap();
    let refused = job.run(2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "no-cursor"), "{refused}");
    job.run_with(3, |options| options.start_at = Start::Now).await.unwrap();
    feed(&folder, 2, "(3)", "append").await;
    assert_eq!(job.outcomes(4).await, [committed(1)]);
    assert_eq!(job.rows("silver.orders").await, ["1|2", "2|2", "3|3"]);

    // Another table in the place of the one that was read.
    std::fs::remove_dir_all(folder.path().join("lake/raw")).unwrap();
    feed(&folder, 5, "(9)", "append").await;
    assert_eq!(job.code(5).await, "source-replaced");
    job.run_with(6, |options| options.start_at = Start::Beginning).await.unwrap();
    assert_eq!(job.outcomes(7).await, [unchanged()]);
    assert_eq!(job.rows("silver.orders").await, ["1|2", "2|2", "3|3", "9|1"]);
}

#[tokio::test]
async fn a_log_that_was_cleaned_up_too_early_is_noticed() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: BOTH };
    feed(&folder, 1, "(1)", "append").await;
    job.run(1).await.unwrap();
    for run in 2..=4 {
        feed(&folder, run, "(2)", "append").await;
    }
    let log = folder.path().join("lake/raw/orders/_delta_log");
    assert!(log.join("_last_checkpoint").exists());
    std::fs::remove_file(log.join("00000000000000000002.json")).unwrap();
    let refused = job.run(2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::NotFound, "history-gone"), "{refused}");
    job.run_with(3, |options| options.full_refresh = true).await.unwrap();
    assert_eq!(job.rows("silver.orders").await, ["1|4", "2|4", "2|4", "2|4"]);
}

#[tokio::test]
async fn a_query_that_needs_the_other_rows_is_refused_by_a_dry_run() {
    let folder = tempfile::tempdir().unwrap();
    landing(&folder, "a.csv", "1,1.5\n");
    let sums = LANDING.replace("from = \"landing\"", "sql = \"SELECT sum(price) AS price FROM landing\"");
    let refused = crate::dry_run(Job { folder: &folder, version: 2, body: &sums }.pipeline(|_| {})).await;
    let refused = refused.unwrap_err();
    assert_eq!((refused.class, refused.code.as_str()), (ErrorClass::InvalidJob, "incremental-query"), "{refused}");
    assert!(refused.message.contains("only the new rows of 'landing' are read, and an aggregate"), "{refused}");
}
