//! Tables that another run writes while a step is under way.

use lake_job::Trigger;
use lake_macros::async_impl;
use lake_proto::v1::{RowChanges, StepRounds};

use super::tables::rows;
use super::*;
use crate::schedule::rounds;

/// The masters of a driver: another run takes place when it first asks whether it may commit.
pub(super) struct Meanwhile(Mutex<Option<(Pipeline, i64)>>);

impl Meanwhile {
    pub(super) fn run(pipeline: Pipeline, run_number: i64) -> Arc<dyn Commits> {
        Arc::new(Self(Mutex::new(Some((pipeline, run_number)))))
    }
}

#[async_impl]
impl Commits for Meanwhile {
    async fn permit(&self, _table: &str, _inputs: &str) -> lake_engine_base::Result<u64> {
        Ok(0)
    }

    fn check(&self) -> lake_engine_base::Result<()> {
        let Some((pipeline, run_number)) = self.0.lock().unwrap().take() else { return Ok(()) };
        // This runtime must not start another one.
        let other = std::thread::spawn(move || {
            let folder = tempfile::tempdir().unwrap();
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(run_job(&folder, pipeline, run_number, Arc::new(Alone))).0.unwrap();
        });
        other.join().unwrap();
        Ok(())
    }

    async fn record(&self, _step: StepRecord) -> lake_engine_base::Result<()> {
        Ok(())
    }

    fn keeps_records(&self) -> bool {
        false
    }
}

/// Another job with this table.
fn other(folder: &TempDir, keys: &str) -> Pipeline {
    Pipeline { name: "other".to_owned(), ..job(folder, keys) }
}

/// A step that merges these rows of id, seconds, city and operation.
fn merge(values: &str) -> String {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, at, city, op)");
    format!(
        "sql = \"{sql}\"\nmode = \"merge\"\nkeys = [\"id\"]\nomit = [\"op\"]\nsequence_by = \"at\"\ndelete_when = \"op = 'd'\""
    )
}

#[tokio::test]
async fn a_table_that_others_make_and_fill_first_has_one_row_for_each_key() {
    let folder = folder();
    let others = other(&folder, &merge("(1, 1, 'a', 'i'), (2, 1, 'b', 'i')"));
    let ours = job(&folder, &merge("(1, 2, 'A', 'u'), (3, 1, 'c', 'i')"));
    let merged = run_job(&folder, ours, 1, Meanwhile::run(others, 1)).await.0.unwrap();
    assert_eq!(merged.changes, Some(RowChanges { inserted: 1, updated: 1, ..RowChanges::default() }));
    assert_eq!(rows(&folder).await, ["1|2|A", "2|1|b", "3|1|c"]);
}

#[tokio::test]
async fn the_first_slices_of_a_table_do_not_replace_each_other() {
    let folder = folder();
    let slice =
        |id: i64| format!("sql = \"SELECT {id} AS id\"\nmode = \"replace_where\"\nreplace_where = \"id = {id}\"");
    let others = Meanwhile::run(other(&folder, &slice(1)), 1);
    run_job(&folder, job(&folder, &slice(2)), 1, others).await.0.unwrap();
    assert_eq!(rows(&folder).await, ["1", "2"]);
}

#[tokio::test]
async fn two_first_runs_of_a_job_read_each_file_once() {
    let folder = folder();
    let keys = &landing("numbers.csv");
    let earlier = Meanwhile::run(job(&folder, keys), 1);
    let later = run_job(&folder, job(&folder, keys), 2, earlier).await.0.unwrap();
    assert_eq!((later.outcome.as_str(), later.rows_out), ("COMMITTED", 0));
    assert_eq!(rows(&folder).await, ["1|one", "2|two", "3|three"]);
}

/// A step that reads each file at this path once.
fn landing(path: &str) -> String {
    format!(
        "from = \"landing\"\nmode = \"append\"\n[[source]]\nname = \"landing\"\nformat = \"csv\"\n\
         path = \"{path}\"\nmode = \"drop\"\nincremental = true\n\
         schema = {{ id = \"bigint\", word = \"string\" }}"
    )
}

/// Runs a job in rounds until `is_enough`, while the last commit of an earlier driver is still on its way.
async fn rounds_after(earlier: (Pipeline, i64), folder: &TempDir, keys: &str, is_enough: impl Fn(&StepRounds) -> bool) {
    let pipeline = Pipeline { trigger: Trigger::Continuous, ..job(folder, keys) };
    let stores = Arc::new(Stores::new(profiles(&pipeline)));
    let runtime = session::runtime(256 << 20, folder.path()).unwrap();
    let identity = Identity { run_id: "run-5".to_owned(), run_number: 5, moment: DateTime::UNIX_EPOCH };
    let runner = Arc::new(LocalRunner::new(1, runtime.clone()));
    let (progress, mut watched) = watch::channel(Vec::<StepProgress>::new());
    let earlier = Meanwhile::run(earlier.0, earlier.1);
    let run = Run::new(pipeline, identity, stores, runtime, runner, earlier, progress);
    let stop = Stop::default();
    let user = async {
        let is_over = |step: &StepProgress| step.rounds.as_ref().is_some_and(&is_enough);
        let _ = watched.wait_for(|steps| steps.iter().all(is_over)).await.is_ok();
        stop.signal()
    };
    let (ended, _) = tokio::join!(rounds::execute(run, &stop), user);
    assert_eq!(ended.unwrap_err().code(), "driver-killed");
}

#[tokio::test]
async fn a_round_that_an_earlier_driver_has_overtaken_is_done_again_and_reads_no_file_twice() {
    let folder = folder();
    let keys = landing("numbers.csv");
    rounds_after((job(&folder, &keys), 7), &folder, &keys, |_| true).await;
    assert_eq!(rows(&folder).await, ["1|one", "2|two", "3|three"]);
}

#[tokio::test]
async fn files_that_an_earlier_driver_had_not_seen_are_read_after_its_commit_has_taken_the_place_of_a_round() {
    let folder = folder();
    std::fs::write(folder.path().join("more.csv"), "id,word\n4,four\n").unwrap();
    // Its round has the same number.
    let earlier = (job(&folder, &landing("numbers.csv")), 5);
    rounds_after(earlier, &folder, &landing("*.csv"), |rounds| rounds.commits > 0).await;
    assert_eq!(rows(&folder).await, ["1|one", "2|two", "3|three", "4|four"]);
}

#[tokio::test]
async fn a_key_that_others_have_deleted_meanwhile_is_not_brought_back_by_an_older_row() {
    let folder = folder();
    run(&folder, &merge("(1, 1, 'a', 'i')"), 1).await.unwrap();
    let others = Meanwhile::run(other(&folder, &merge("(4, 10, 'x', 'd')")), 1);
    let late = run_job(&folder, job(&folder, &merge("(4, 5, 'old', 'i')")), 2, others).await.0.unwrap();
    assert_eq!(late.changes, Some(RowChanges { late: 1, ..RowChanges::default() }));
    assert_eq!(rows(&folder).await, ["1|1|a"]);
}
