//! Jobs that keep running: each row once, over rounds and drivers, and no commit without one.

use std::time::Duration;

use lake_job::Trigger;

use super::streams::Job;
use super::*;

/// Files that arrive, the newest row of each id, and how many there are.
const SHOP: &str = "[[source]]\nname = \"landing\"\nformat = \"csv\"\npath = \"in/\"\nincremental = true\n\
                    schema = { id = \"bigint\", price = \"double\" }\n\
                    [[table]]\nname = \"bronze.orders\"\nfrom = \"landing\"\nmode = \"append\"\n\
                    [[table]]\nname = \"silver.orders\"\nfrom = \"stream(bronze.orders)\"\nmode = \"merge\"\nkeys = [\"id\"]\n\
                    sequence_by = \"price\"\n\
                    [[table]]\nname = \"gold.count\"\nmode = \"overwrite\"\n\
                    sql = \"SELECT count(*) AS n FROM silver.orders\"\n";

/// A file that appears when it is complete.
fn arrives(folder: &TempDir, name: &str, rows: &str) {
    let landing = folder.path().join("in");
    std::fs::create_dir_all(&landing).unwrap();
    std::fs::write(landing.join(".new"), format!("id,price\n{rows}")).unwrap();
    std::fs::rename(landing.join(".new"), landing.join(name)).unwrap();
}

/// What a driver shows while it runs.
pub(super) struct Shown(watch::Receiver<Vec<StepProgress>>);

impl Shown {
    /// Waits until this driver has written so many rows to the table, and the round has ended; not for a driver that is gone.
    pub(super) async fn has_written(&mut self, table: &str, rows: u64) {
        let is_there = |step: &StepProgress| {
            step.table == table && step.rounds.as_ref().is_some_and(|rounds| rounds.rows_out >= rows)
        };
        let _ = self.0.wait_for(|steps| steps.iter().any(is_there)).await.is_ok();
    }

    /// Waits until a step has failed.
    pub(super) async fn has_failed(&mut self) {
        let _ = self.0.wait_for(|steps| steps.iter().any(|step| step.failure.is_some())).await.is_ok();
    }
}

/// Lets the job run in this process while `user` goes on, and ends it then.
pub(super) async fn while_it_runs(job: &Job<'_>, user: impl AsyncFnOnce(Shown)) {
    Box::pin(while_it_runs_as(job.pipeline(|_| {}), job.folder, user)).await;
}

pub(super) async fn while_it_runs_as(pipeline: Pipeline, folder: &TempDir, user: impl AsyncFnOnce(Shown)) {
    let pipeline = Pipeline { trigger: Trigger::Continuous, ..pipeline };
    let spill_directory = folder.path().join("spill");
    let options = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory };
    let (progress, watched) = watch::channel(Vec::new());
    let stop = Stop::default();
    let using = async {
        user(Shown(watched)).await;
        stop.signal()
    };
    let (ended, has_rounds) = tokio::join!(run_local(pipeline, options, progress, &stop), using);
    let ended = ended.unwrap_err();
    assert_eq!((ended.class, ended.code.as_str()), (ErrorClass::Cancelled, "driver-killed"), "{ended}");
    assert!(has_rounds);
}

/// The newest version of a table.
pub(super) fn version(folder: &TempDir, table: &str) -> usize {
    let entries = std::fs::read_dir(folder.path().join("lake").join(table).join("_delta_log")).unwrap();
    let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.ends_with(".json")).count() - 1
}

#[tokio::test]
async fn files_that_arrive_get_into_all_tables_once_and_the_next_driver_goes_on() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: SHOP };
    arrives(&folder, "a.csv", "1,1.5\n2,2.5\n");
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("gold.count", 1).await;
        arrives(&folder, "b.csv", "2,3.5\n3,3.5\n");
        shown.has_written("gold.count", 2).await;
    })
    .await;
    let counts = ["bronze/orders", "silver/orders", "gold/count"].map(|table| version(&folder, table));
    assert_eq!(counts, [2, 2, 2], "a table is made, and then each round with news is a commit");

    // Nothing is new for the first round of the next driver.
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("bronze.orders", 0).await;
        arrives(&folder, "c.csv", "4,4.5\n");
        shown.has_written("gold.count", 1).await;
    })
    .await;
    // Without `_rescued`, where nothing is.
    let rows = async |table| -> Vec<String> {
        job.rows(table).await.iter().map(|row| row.trim_end_matches('|').to_owned()).collect()
    };
    assert_eq!(rows("bronze.orders").await, ["1|1.5", "2|2.5", "2|3.5", "3|3.5", "4|4.5"]);
    assert_eq!(rows("silver.orders").await, ["1|1.5", "2|3.5", "3|3.5", "4|4.5"]);
    assert_eq!((job.rows("gold.count").await, version(&folder, "gold/count")), (vec!["4".to_owned()], 3));
    // The same job under a scheduler.
    assert!(job.run(i64::MAX >> 20).await.unwrap().iter().all(|step| step.outcome == "UNCHANGED"));
}

#[tokio::test]
async fn a_job_with_declared_columns_waits_for_its_first_file_and_a_single_run_does_not() {
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: SHOP };
    assert_eq!(job.run(1).await.unwrap_err().code(), "source-files");
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("gold.count", 1).await;
        arrives(&folder, "a.csv", "1,1.5\n2,2.5\n");
        shown.has_written("gold.count", 2).await;
    })
    .await;
    assert_eq!(job.rows("bronze.orders").await.len(), 2);
    assert_eq!(job.rows("gold.count").await, ["2"]);
}

#[tokio::test]
async fn rows_that_another_job_adds_to_a_table_are_read_once() {
    let folder = tempfile::tempdir().unwrap();
    let adds = "[[table]]\nname = \"raw.words\"\nmode = \"append\"\nsql = \"SELECT 'a' AS word\"\n";
    let other = Job { folder: &folder, version: 2, body: adds };
    other.run(1).await.unwrap();
    let body = "[[table]]\nname = \"silver.words\"\nmode = \"append\"\nfrom = \"stream(raw.words)\"\n";
    let job = Job { folder: &folder, version: 2, body };
    while_it_runs(&job, async |mut shown: Shown| {
        for run in 2..=4 {
            shown.has_written("silver.words", run - 1).await;
            other.run(i64::try_from(run).unwrap()).await.unwrap();
        }
        shown.has_written("silver.words", 4).await;
    })
    .await;
    assert_eq!(job.rows("silver.words").await, ["a", "a", "a", "a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn small_files_are_merged_beside_the_rounds() {
    let folder = tempfile::tempdir().unwrap();
    let body = SHOP.split("[[table]]").take(2).collect::<Vec<_>>().join("[[table]]");
    let job = Job { folder: &folder, version: 2, body: &body };
    let log = folder.path().join("lake/bronze/orders/_delta_log");
    // So the first commit has a file, too.
    arrives(&folder, "1.csv", "1,1.5\n");
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("bronze.orders", 1).await;
        for file in 2..=20 {
            arrives(&folder, &format!("{file}.csv"), &format!("{file},1.5\n"));
            shown.has_written("bronze.orders", file).await;
        }
        let entry = log.join(format!("{:020}.json", 21));
        let checkpoint = log.join(format!("{:020}.checkpoint.parquet", 10));
        while !entry.exists() || !checkpoint.exists() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        arrives(&folder, "last.csv", "21,1.5\n");
        shown.has_written("bronze.orders", 21).await;
    })
    .await;
    let merged = std::fs::read_to_string(log.join(format!("{:020}.json", 21))).unwrap();
    assert_eq!((merged.matches("\"remove\"").count(), merged.matches("\"add\"").count()), (20, 1), "{merged}");
    assert_eq!(job.rows("bronze.orders").await.len(), 21);
}
