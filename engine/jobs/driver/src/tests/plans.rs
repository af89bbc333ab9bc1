//! What merges cost: the plans that their steps run.

use arrow::array::RecordBatch;
use datafusion::physical_plan::{SendableRecordBatchStream, displayable};
use datafusion::prelude::SessionConfig;
use lake_engine_session::runner::{Query, QueryRunner};
use lake_macros::async_impl;
use lake_proto::v1::{RowChanges, StageProgress};

use super::tables::rows;
use super::*;

/// Runs plans in this process, and notes them.
struct Noting {
    runner: LocalRunner,
    plans: Mutex<Vec<String>>,
}

#[async_impl]
impl QueryRunner for Noting {
    fn cores(&self) -> usize {
        self.runner.cores()
    }

    fn session_config(&self) -> SessionConfig {
        self.runner.session_config()
    }

    async fn run(
        &self,
        query: Query,
        progress: watch::Sender<Vec<StageProgress>>,
    ) -> lake_engine_base::Result<Vec<RecordBatch>> {
        self.plans.lock().unwrap().push(displayable(query.plan.as_ref()).indent(false).to_string());
        self.runner.run(query, progress).await
    }

    async fn stream(&self, query: Query) -> lake_engine_base::Result<SendableRecordBatchStream> {
        self.runner.stream(query).await
    }
}

/// A run that brings rows of id, seconds and city into the table: what it did, and its plans.
async fn planned(folder: &TempDir, mode: &str, values: &str, run_number: i64) -> (RowChanges, Vec<String>) {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t(id, at, city)");
    let keys = "keys = [\"id\"]\nsequence_by = \"at\"\ndelete_when = \"city = '-'\"";
    let pipeline = job(folder, &format!("sql = \"{sql}\"\nmode = \"{mode}\"\n{keys}"));
    let stores = Arc::new(Stores::new(profiles(&pipeline)));
    let runtime = session::runtime(256 << 20, folder.path()).unwrap();
    let moment = DateTime::UNIX_EPOCH + TimeDelta::seconds(run_number);
    let identity = Identity { run_id: format!("run-{run_number}"), run_number, moment };
    let runner = Arc::new(Noting { runner: LocalRunner::new(1, runtime.clone()), plans: Mutex::default() });
    let (progress, _watched) = watch::channel(Vec::new());
    let run = Run::new(pipeline, identity, stores, runtime, runner.clone(), Arc::new(Alone), progress);
    let steps = run.execute(Vec::new()).await.unwrap();
    let plans = std::mem::take(&mut *runner.plans.lock().unwrap());
    (steps[0].changes.unwrap(), plans)
}

/// The folders that plans write into, from the table's on.
fn written(plans: &[String]) -> Vec<&str> {
    plans.iter().filter_map(|plan| written_by(plan)).collect()
}

fn written_by(plan: &str) -> Option<&str> {
    let (_, target) = plan.lines().next()?.split_once("DeltaWriteExec: table=")?;
    Some(target.split_once(',')?.0.split_once("/bronze/numbers")?.1)
}

#[tokio::test]
async fn a_first_load_without_deletes_stages_its_input_alone() {
    for mode in ["merge", "scd2"] {
        let folder = folder();
        let (changes, plans) = planned(&folder, mode, "(1, 1, 'Rom'), (2, 1, 'Ulm'), (2, 1, 'Ulm')", 1).await;
        assert_eq!(changes, RowChanges { inserted: 2, ..RowChanges::default() }, "{mode}");
        assert_eq!(written(&plans), ["/_lake/staged", ""], "{mode}: {plans:?}");
        assert_eq!(rows(&folder).await.len(), 2, "{mode}");
    }
    let folder = folder();
    let (changes, plans) = planned(&folder, "merge", "(1, 1, 'Rom'), (2, 1, '-')", 1).await;
    assert_eq!(changes, RowChanges { inserted: 1, unmatched_deletes: 1, ..RowChanges::default() });
    assert_eq!(written(&plans), ["/_lake/staged", "/_lake/staged", "/_lake/deleted", ""], "{plans:?}");
    // The deletion is remembered.
    let (changes, _) = planned(&folder, "merge", "(2, 1, 'Ulm')", 2).await;
    assert_eq!(changes, RowChanges { late: 1, ..RowChanges::default() });
}

#[tokio::test]
async fn rows_that_stay_are_written_by_the_stage_that_finds_them() {
    let folder = folder();
    planned(&folder, "merge", "(1, 1, 'a'), (2, 1, 'b'), (3, 1, 'c'), (4, 1, 'd'), (5, 1, 'e')", 1).await;
    let (changes, plans) = planned(&folder, "merge", "(2, 2, 'B'), (4, 2, '-')", 2).await;
    assert_eq!(changes, RowChanges { updated: 1, deleted: 1, ..RowChanges::default() });
    assert_eq!(rows(&folder).await, ["1|1|a", "2|2|B", "3|1|c", "5|1|e"]);
    let finding: Vec<&String> = plans.iter().filter(|plan| plan.contains("Anti")).collect();
    assert_eq!(written(&plans), ["/_lake/staged", "/_lake/staged", "/_lake/deleted", "", ""], "{plans:?}");
    assert!(finding.len() == 1 && !finding[0].contains("UnionExec"), "{plans:?}");
}

#[tokio::test]
async fn a_full_extract_is_compared_with_all_rows_without_a_join() {
    let folder = folder();
    let extract = "(1, 1, 'a'), (2, 1, 'b'), (3, 1, 'c'), (4, 1, 'd')";
    planned(&folder, "merge", extract, 1).await;
    for (values, has_join) in [(extract, false), ("(2, 1, 'b')", true)] {
        let (changes, plans) = planned(&folder, "merge", values, if has_join { 3 } else { 2 }).await;
        let unchanged = if has_join { 1 } else { 4 };
        assert_eq!(changes, RowChanges { unchanged, ..RowChanges::default() });
        assert_eq!(plans.iter().any(|plan| plan.contains("JoinExec")), has_join, "{plans:?}");
    }
}
