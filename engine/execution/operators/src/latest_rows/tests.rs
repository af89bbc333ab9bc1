use std::collections::BTreeMap;
use std::path::Path;

use arrow::array::{ArrayRef, AsArray, Float64Array, Int64Array, RecordBatch, StringArray};
use arrow::datatypes::Int64Type;
use arrow::util::pretty::pretty_format_batches;
use datafusion::datasource::MemTable;
use datafusion::physical_plan::collect;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::switches::switched;
use lake_engine_stores::Stores;
use lake_engine_testing::session;

use super::*;

const MUCH: usize = 1 << 30;

fn session_of(config: SessionConfig, memory: usize, directory: &Path) -> SessionContext {
    let (runtime, stores) = (session::runtime(memory, directory).unwrap(), Arc::new(Stores::default()));
    session::session(config, runtime, stores)
}

fn register(session: &SessionContext, name: &str, partitions: Vec<Vec<RecordBatch>>) {
    let table = MemTable::try_new(partitions[0][0].schema(), partitions).unwrap();
    session.register_table(name, Arc::new(table)).unwrap();
}

/// Rows by chance, in slices of several sizes. Only `id` is unique and without NULL.
fn rows(seed: u64) -> Vec<RecordBatch> {
    let mut state = seed;
    let mut column = |values: u64| -> Vec<Option<i64>> {
        let next = |_: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            i64::try_from((state >> 33) % values).ok().filter(|value| *value != 1)
        };
        (0..200).map(next).collect()
    };
    let text = |value: Option<i64>| value.map(|value| "long text ".repeat(usize::try_from(value).unwrap()));
    let float = |value: Option<i64>| value.map(|value| if value == 2 { f64::NAN } else { value as f64 });
    let columns: [(&str, ArrayRef, bool); 5] = [
        ("id", Arc::new(Int64Array::from_iter_values((0..200).map(|row| row * 77 % 200))), false),
        ("k", Arc::new(Int64Array::from(column(3 + seed * seed * 40))), true),
        ("s", Arc::new(column(5).into_iter().map(text).collect::<StringArray>()), true),
        ("o", Arc::new(Int64Array::from(column(6))), true),
        ("f", Arc::new(column(5).into_iter().map(float).collect::<Float64Array>()), true),
    ];
    let all = RecordBatch::try_from_iter_with_nullable(columns).unwrap();
    vec![all.slice(0, 1), all.slice(1, 70), all.slice(71, 0), all.slice(71, 129)]
}

async fn planned(session: &SessionContext, sql: &str) -> Arc<dyn ExecutionPlan> {
    session.sql(sql).await.unwrap().create_physical_plan().await.unwrap()
}

fn put_for(plan: Arc<dyn ExecutionPlan>, takes_any_order: bool) -> Arc<dyn ExecutionPlan> {
    put_below(plan, &Above { takes_any_order, limited: Vec::new() }, |_| false).unwrap().data
}

fn ours(plan: &Arc<dyn ExecutionPlan>) -> Option<&LatestRowsExec> {
    plan.downcast_ref::<LatestRowsExec>().or_else(|| plan.children().into_iter().find_map(ours))
}

/// Whether the sort below our node has run.
fn has_sorted(plan: &Arc<dyn ExecutionPlan>) -> bool {
    ours(plan).unwrap().input.metrics().unwrap().output_rows().is_some()
}

async fn lines(session: &SessionContext, plan: &Arc<dyn ExecutionPlan>) -> Vec<String> {
    let batches = collect(Arc::clone(plan), session.task_ctx()).await.unwrap();
    pretty_format_batches(&batches).unwrap().to_string().lines().map(String::from).collect()
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

#[tokio::test]
async fn the_rows_are_those_of_the_window() {
    let folder = tempfile::tempdir().unwrap();
    for (seed, partitions, is_on) in [(0, 1, true), (1, 2, true), (2, 1, true), (3, 2, true), (1, 1, false)] {
        let config = session::local_config(partitions).with_batch_size(16);
        let config = switched(config, &BTreeMap::from([("quick_aggregates".to_owned(), is_on.to_string())])).unwrap();
        let session = session_of(config, MUCH, folder.path());
        register(&session, "t", vec![rows(seed)]);
        for (columns, window, condition) in [
            ("*", "k ORDER BY o DESC, id", "rn = 1"),
            ("*", "s ORDER BY o NULLS FIRST, id DESC", "rn <= 1 AND o > 0"),
            ("*", "s, k ORDER BY f DESC NULLS LAST, id", "2 > rn"),
            ("id", "k % 7, o ORDER BY s, f, id", "rn < 2"),
            ("k, s", "k, s ORDER BY k, s", "rn = 1"),
        ] {
            let numbered = format!("SELECT *, row_number() OVER (PARTITION BY {window}) AS rn FROM t");
            let sql = format!("SELECT {columns} FROM ({numbered}) WHERE {condition}");
            let expected = sorted(lines(&session, &planned(&session, &sql).await).await);
            for takes_any_order in [false, true] {
                let plan = put_for(planned(&session, &sql).await, takes_any_order);
                assert_eq!(sorted(lines(&session, &plan).await), expected, "seed {seed}: {sql}");
                assert_eq!(has_sorted(&plan), !(takes_any_order && is_on), "seed {seed}: {sql}");
            }
        }
    }
}

#[tokio::test]
async fn the_top_rows_of_each_key_are_those_of_the_window_and_few_others_are_sorted() {
    fn sorted_rows(plan: &Arc<dyn ExecutionPlan>) -> usize {
        let own = plan.metrics().filter(|_| plan.name() == "SortExec").and_then(|metrics| metrics.output_rows());
        own.unwrap_or(0) + plan.children().into_iter().map(sorted_rows).sum::<usize>()
    }
    let folder = tempfile::tempdir().unwrap();
    for (seed, partitions) in [(0, 1), (0, 2), (1, 1), (2, 2)] {
        let session = session_of(session::local_config(partitions).with_batch_size(16), MUCH, folder.path());
        register(&session, "t", vec![rows(seed)]);
        for (call, condition) in [
            ("row_number() OVER (PARTITION BY k ORDER BY id DESC)", "rn <= 3"),
            ("row_number() OVER (PARTITION BY k ORDER BY f NULLS FIRST, o DESC, id)", "rn = 2"),
            ("rank() OVER (PARTITION BY k ORDER BY o)", "rn = 1"),
            ("rank() OVER (PARTITION BY s, k ORDER BY f DESC)", "5 > rn AND o > 0"),
            ("rank() OVER (PARTITION BY k ORDER BY s)", "rn <= 20"),
        ] {
            let sql = format!("SELECT * FROM (SELECT *, {call} AS rn FROM t) WHERE {condition}");
            let expected = sorted(lines(&session, &planned(&session, &sql).await).await);
            let plan = put_for(planned(&session, &sql).await, false);
            assert_eq!(sorted(lines(&session, &plan).await), expected, "seed {seed}: {sql}");
            assert!(seed > 0 || (1..200).contains(&sorted_rows(&plan)), "{sql}: {}", sorted_rows(&plan));
        }
    }
}

#[tokio::test]
async fn a_group_limit_drops_beaten_rows_unless_its_first_rows_had_none() {
    let folder = tempfile::tempdir().unwrap();
    let session = session_of(session::local_config(1), MUCH, folder.path());
    // The later half of the rows repeats ten keys of the first.
    for (first_keys, expected) in [(10, 30), (200_000, 400_000)] {
        let rows = format!(
            "SELECT value % CASE WHEN value < 200000 THEN {first_keys} ELSE 10 END AS k, value AS o FROM range(400000)"
        );
        let batches = session.sql(&rows).await.unwrap().collect().await.unwrap();
        session.deregister_table("t").unwrap();
        register(&session, "t", vec![batches]);
        let sql = "SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY k ORDER BY o) AS rn FROM t) WHERE rn <= 3";
        let (input, limit) = group_limits(&planned(&session, sql).await).pop().unwrap();
        let kept = collect(Arc::new(WindowGroupLimitExec::new(input, limit)), session.task_ctx()).await.unwrap();
        assert_eq!(kept.iter().map(RecordBatch::num_rows).sum::<usize>(), expected);
    }
}

#[tokio::test]
async fn an_order_that_comes_from_the_sort_of_the_window_stays() {
    let folder = tempfile::tempdir().unwrap();
    let session = session_of(session::local_config(1), MUCH, folder.path());
    register(&session, "t", vec![rows(1)]);
    let sql = "SELECT id FROM (SELECT id, k, row_number() OVER (PARTITION BY k ORDER BY id) AS rn FROM t) \
               WHERE rn = 1 ORDER BY k";
    let plan = put(planned(&session, sql).await, |_| false).unwrap();
    assert_eq!(lines(&session, &plan).await, lines(&session, &planned(&session, sql).await).await);
    assert!(has_sorted(&plan));
}

#[tokio::test]
async fn other_windows_and_other_conditions_are_left_alone() {
    let folder = tempfile::tempdir().unwrap();
    let session = session_of(session::local_config(1), MUCH, folder.path());
    register(&session, "t", vec![rows(1)]);
    for (calls, condition) in [
        ("row_number() OVER (PARTITION BY k ORDER BY id)", "rn <= 2"),
        ("row_number() OVER (PARTITION BY k ORDER BY id)", "rn = 2"),
        ("row_number() OVER (PARTITION BY k ORDER BY id)", "1 < rn"),
        ("row_number() OVER (PARTITION BY k ORDER BY id)", "rn = 1 OR o = 2"),
        ("row_number() OVER (PARTITION BY k ORDER BY id)", "o = 1"),
        ("row_number() OVER (PARTITION BY f ORDER BY id)", "rn = 1"),
        ("rank() OVER (PARTITION BY k ORDER BY o)", "rn = 1"),
        (
            "lead(o) OVER (PARTITION BY k ORDER BY id) AS later, row_number() OVER (PARTITION BY k ORDER BY id)",
            "rn = 1",
        ),
    ] {
        let sql = format!("SELECT * FROM (SELECT *, {calls} AS rn FROM t) WHERE {condition}");
        assert!(ours(&put_for(planned(&session, &sql).await, true)).is_none(), "{sql}");
    }
}

#[tokio::test]
async fn rows_that_do_not_fit_are_spilled_by_the_sort() {
    let folder = tempfile::tempdir().unwrap();
    let config = session::local_config(1)
        .with_batch_size(1024)
        .with_sort_spill_reservation_bytes(256 << 10)
        .with_sort_in_place_threshold_bytes(MUCH);
    let session = session_of(config, 2 << 20, folder.path());
    // Each key has two rows that follow each other, and two more in the second half.
    let sql = "SELECT o FROM (SELECT o, row_number() OVER (PARTITION BY k ORDER BY o DESC) AS rn FROM \
               (SELECT value / 2 * 7919 % 30000 AS k, value % 1000003 AS o FROM range(120000))) WHERE rn = 1";
    for takes_any_order in [true, false] {
        let plan = put_for(planned(&session, sql).await, takes_any_order);
        let batches = collect(Arc::clone(&plan), session.task_ctx()).await.unwrap();
        let mut found: Vec<i64> =
            batches.iter().flat_map(|batch| batch.column(0).as_primitive::<Int64Type>().values().to_vec()).collect();
        found.sort_unstable();
        assert!(found.into_iter().eq((60_001..120_000).step_by(2)));
        let sort = ours(&plan).unwrap().input.metrics().unwrap();
        assert!(sort.spill_count().unwrap() > 0);
        // Where the order counts, each run has left out the neighbours.
        assert!(takes_any_order || sort.output_rows().unwrap() < 70_000);
        assert_eq!(session.runtime_env().memory_pool.reserved(), 0);
    }
}
