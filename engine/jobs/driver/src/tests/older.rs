//! Steps that read tables as they were at a version or at a time.

use std::fs::File;
use std::time::{Duration, SystemTime};

use super::*;

/// A table whose version 1 has one row, version 2 two, and so on: each run adds one to the file that it is made of.
const GROWING: &str = "[[source]]\nname = \"given\"\nformat = \"csv\"\npath = \"given.csv\"\n\
                       schema = { id = \"bigint\" }\nmode = \"drop\"\n\
                       [[table]]\nname = \"a.numbers\"\nmode = \"overwrite\"\nfrom = \"given\"\n";

async fn run_tables(
    folder: &TempDir,
    version: u32,
    tables: &str,
    run_number: i64,
) -> lake_engine_base::Result<(Vec<StepRecord>, Vec<StepProgress>)> {
    let pipeline = pipeline(folder, version, tables);
    let stores = Arc::new(Stores::new(profiles(&pipeline)));
    let runtime = session::runtime(256 << 20, folder.path()).unwrap();
    let identity = Identity { run_id: format!("run-{run_number}"), run_number, moment: DateTime::UNIX_EPOCH };
    let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
    let (progress, watched) = watch::channel(Vec::new());
    let run = Run::new(pipeline, identity, stores, runtime, runner, Arc::new(Alone), progress);
    let steps = run.execute(Vec::new()).await?;
    let shown = watched.borrow().clone();
    Ok((steps, shown))
}

fn pipeline(folder: &TempDir, version: u32, tables: &str) -> Pipeline {
    let zone = if version == 1 { "" } else { "time_zone = \"Europe/Berlin\"\n" };
    let text = format!("[job]\nname = \"j\"\nversion = {version}\n{zone}[warehouse]\nroot = \"lake\"\n{tables}\n");
    let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
    let pipeline = lake_job_file::parse("job.toml", &text, &options, &|_| Err(String::new()));
    pipeline.unwrap_or_else(|errors| panic!("{errors}"))
}

/// A folder in which the table has had three versions with rows.
async fn grown() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for run_number in 1..4 {
        grow(&folder, run_number).await;
    }
    folder
}

async fn grow(folder: &TempDir, run_number: i64) {
    let rows: String = (1..=run_number).map(|id| format!("{id}\n")).collect();
    std::fs::write(folder.path().join("given.csv"), format!("id\n{rows}")).unwrap();
    run_tables(folder, 2, GROWING, run_number).await.unwrap();
}

async fn rows(folder: &TempDir, tables: &str, table: &str) -> Vec<String> {
    let shown = crate::show(pipeline(folder, 2, tables), table, 100).await.unwrap();
    let lines = shown.rows.lines().filter(|line| line.starts_with('|')).skip(1);
    let cells = |line: &str| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|");
    let mut rows: Vec<String> = lines.map(cells).collect();
    rows.sort();
    rows
}

#[tokio::test]
async fn a_query_reads_a_table_at_several_versions_and_the_record_shows_them() {
    let folder = grown().await;
    let old = "SELECT 'old' AS what, o.id FROM a.numbers VERSION AS OF 1 o UNION ALL SELECT 'newer', numbers.id FROM";
    let sql = format!("{old} a.numbers@v2 UNION ALL SELECT 'newest', id FROM a.numbers");
    let tables = format!("[[table]]\nname = \"b.all\"\nmode = \"append\"\nsql = \"{sql}\"\n");
    let (_, shown) = run_tables(&folder, 2, &tables, 10).await.unwrap();
    let expected = ["newer|1", "newer|2", "newest|1", "newest|2", "newest|3", "old|1"];
    assert_eq!(rows(&folder, &tables, "b.all").await, expected);
    let reads = &shown[0].details.as_ref().unwrap().reads;
    let reads: Vec<(&str, Option<i64>)> = reads.iter().map(|read| (read.name.as_str(), read.version)).collect();
    assert_eq!(reads, [("a.numbers", Some(3)), ("a.numbers", Some(1)), ("a.numbers", Some(2))]);
    let planned = crate::dry_run(pipeline(&folder, 2, &tables)).await.unwrap();
    assert_eq!(planned.steps[0].reads, ["a.numbers (existing)", "a.numbers@v1", "a.numbers@v2"]);
}

#[tokio::test]
async fn a_table_is_filled_from_an_older_version_in_both_languages_also_from_its_own() {
    let folder = grown().await;
    for (version, from) in [(1, "a.numbers@v2"), (2, "a.numbers VERSION AS OF 2")] {
        let tables = format!("[[table]]\nname = \"b.two\"\nmode = \"overwrite\"\nfrom = \"{from}\"\n");
        run_tables(&folder, version, &tables, 10 + i64::from(version)).await.unwrap();
        assert_eq!(rows(&folder, &tables, "b.two").await, ["1", "2"]);
    }
    let sql = "SELECT id FROM a.numbers@v1";
    let tables = format!("[[table]]\nname = \"a.numbers\"\nmode = \"overwrite\"\nsql = \"{sql}\"\n");
    run_tables(&folder, 1, &tables, 20).await.unwrap();
    assert_eq!(rows(&folder, &tables, "a.numbers").await, ["1"]);
}

#[tokio::test]
async fn a_step_over_an_older_version_is_unchanged_while_its_table_grows() {
    let folder = grown().await;
    let tables =
        "[[table]]\nname = \"b.two\"\nmode = \"overwrite\"\nsql = \"SELECT id FROM a.numbers VERSION AS OF 2\"\n";
    let outcome = async |run_number| run_tables(&folder, 2, tables, run_number).await.unwrap().0[0].outcome.clone();
    assert_eq!(outcome(10).await, "COMMITTED");
    grow(&folder, 11).await;
    assert_eq!(outcome(12).await, "UNCHANGED");
}

#[tokio::test]
async fn a_time_is_one_in_the_zone_of_the_job() {
    let folder = grown().await;
    let log = folder.path().join("lake/a/numbers/_delta_log");
    // Half past seven, eight and nine in Berlin, on the first day of 2020.
    for (version, at) in [(0, "06:29:00Z"), (1, "06:30:00Z"), (2, "07:00:00Z"), (3, "08:00:00Z")] {
        let at: DateTime<chrono::Utc> = format!("2020-01-01T{at}").parse().unwrap();
        let time = SystemTime::UNIX_EPOCH + Duration::from_secs(u64::try_from(at.timestamp()).unwrap());
        let entry = File::options().write(true).open(log.join(format!("{version:020}.json"))).unwrap();
        entry.set_modified(time).unwrap();
    }
    let source = "[[source]]\nname = \"was\"\nformat = \"delta\"\npath = \"lake/a/numbers\"\n";
    for (run_number, time, expected) in
        [(10, "2020-01-01 07:45", 1), (11, "2020-01-01 08:00", 2), (12, "2020-01-01 07:45Z", 2), (13, "2021-01-01", 3)]
    {
        let table = "[[table]]\nname = \"b.was\"\nmode = \"overwrite\"\nfrom = \"was\"\n";
        let tables = format!("{source}timestamp = \"{time}\"\n{table}");
        run_tables(&folder, 2, &tables, run_number).await.unwrap();
        assert_eq!(rows(&folder, &tables, "b.was").await.len(), expected, "{time}");
    }
    let sql = "SELECT id FROM a.numbers TIMESTAMP AS OF '2019-12-31'";
    let tables = format!("[[table]]\nname = \"b.was\"\nmode = \"overwrite\"\nsql = \"{sql}\"\n");
    let error = run_tables(&folder, 2, &tables, 20).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "table-version"), "{error}");
    assert!(error.to_string().contains("version 0 of 2020-01-01T06:29:00Z"), "{error}");
}
