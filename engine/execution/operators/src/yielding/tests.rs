//! Work is counted in calls of the function `step`, never in time.

use std::future::poll_fn;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use arrow::datatypes::DataType;
use arrow::util::pretty::pretty_format_batches;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionImplementation, Volatility, create_udf};
use datafusion::physical_plan::{collect, displayable};
use datafusion::prelude::{SessionConfig, SessionContext};
use parking_lot::Mutex;

use super::*;
use crate::spilling_joins;

const JOINS: [&str; 8] = ["INNER", "LEFT", "RIGHT", "FULL", "LEFT SEMI", "LEFT ANTI", "RIGHT SEMI", "RIGHT ANTI"];
const EXCHANGES: [&str; 4] = ["RepartitionExec", "CoalescePartitionsExec", "SortPreservingMergeExec", "UnionExec"];
const ONE_KEY: &str = "x / 100 = y / 100";

/// A plan with batches of 32 rows. It runs in one task, but for exchanges and sort-merge joins, which need partitions.
async fn plan(sql: &str, operator: &str, on_step: impl Fn() + Send + Sync + 'static) -> (Plan, Arc<TaskContext>) {
    let sorts = operator.starts_with("SortMerge");
    let config = SessionConfig::new()
        .with_batch_size(32)
        .with_target_partitions(if sorts || EXCHANGES.contains(&operator) { 2 } else { 1 });
    let session = SessionContext::new_with_config(config.set_bool("datafusion.optimizer.prefer_hash_join", !sorts));
    let step: ScalarFunctionImplementation = Arc::new(move |values: &[ColumnarValue]| {
        on_step();
        Ok(values[0].clone())
    });
    session.register_udf(create_udf("step", vec![DataType::Int64], DataType::Int64, Volatility::Immutable, step));
    let plan = session.sql(sql).await.unwrap().create_physical_plan().await.unwrap();
    assert!(text(&plan).contains(operator), "{}", text(&plan));
    (plan, session.task_ctx())
}

fn text(plan: &Plan) -> String {
    displayable(plan.as_ref()).indent(true).to_string()
}

/// The last batch of each side is short, which the nested-loop join treats in another way.
fn join(kind: &str, on: &str) -> String {
    format!("SELECT * FROM range(34) a(x) {kind} JOIN range(34) b(y) ON {on}")
}

struct Run {
    rows: String,
    /// The steps of each poll.
    steps: Vec<usize>,
}

async fn run(sql: &str, operator: &str, change: fn(Plan) -> Result<Plan>) -> Run {
    let counter = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&counter);
    let count = move || {
        counted.fetch_add(1, Ordering::Relaxed);
    };
    let (plain, context) = plan(sql, operator, count).await;
    let changed = change(Arc::clone(&plain)).unwrap();
    assert_eq!(text(&changed), text(&plain));
    let (mut running, mut steps) = (Box::pin(collect(changed, context)), Vec::new());
    let polls = poll_fn(|context| {
        counter.store(0, Ordering::Relaxed);
        let polled = running.as_mut().poll(context);
        steps.push(counter.load(Ordering::Relaxed));
        polled
    });
    let batches = polls.await.unwrap();
    Run { rows: pretty_format_batches(&batches).unwrap().to_string(), steps }
}

fn with_spilling(plan: Plan) -> Result<Plan> {
    spilling_joins::put(put(plan)?)
}

async fn assert_yields(sql: &str, operator: &str) {
    let plain = run(sql, operator, Ok).await;
    assert!(plain.steps.iter().any(|steps| *steps > 10), "it yields by itself: {sql}");
    for ours in [run(sql, operator, put).await, run(sql, operator, with_spilling).await] {
        assert_eq!(ours.rows, plain.rows, "{sql}");
        assert!(ours.steps.iter().all(|steps| *steps <= 2), "{sql}: {:?}", ours.steps);
    }
}

#[tokio::test]
async fn a_join_that_rejects_pairs_pauses_at_each_step_and_gives_the_same_rows() {
    for kind in JOINS {
        for filter in ["step(x + y) < 0", "step(x + y) % 60 = 3"] {
            assert_yields(&join(kind, filter), "NestedLoopJoinExec").await;
            assert_yields(&join(kind, &format!("{ONE_KEY} AND {filter}")), "HashJoinExec").await;
        }
    }
}

#[tokio::test]
async fn a_semi_or_anti_join_without_a_filter_pauses_between_its_matches() {
    for kind in &JOINS[4..] {
        let sql = join(kind, ONE_KEY);
        let ours = run(&sql, "HashJoinExec", with_spilling).await;
        assert_eq!(ours.rows, run(&sql, "HashJoinExec", Ok).await.rows, "{sql}");
        assert!(ours.steps.len() >= 34 * 34 / 32, "{sql}: {} polls", ours.steps.len());
    }
}

#[tokio::test]
async fn an_operator_that_gives_no_rows_yields_between_the_batches_of_its_input() {
    for (sql, operator) in [
        ("SELECT sum(step(x + y)) FROM range(34) a(x), range(34) b(y)", "CrossJoinExec"),
        ("SELECT sum(step(x + y)) FROM range(34) a(x) JOIN range(34) b(y) ON x / 100 = y / 100", "HashJoinExec"),
        ("SELECT x FROM range(999) a(x) WHERE step(x) < 0", "FilterExec"),
        ("SELECT x % 2, sum(step(x)) FROM range(999) a(x) GROUP BY 1", "AggregateExec"),
        ("SELECT step(x) % 7 FROM range(999) a(x) ORDER BY 1", "SortExec"),
        ("SELECT sum(step(n)) FROM (SELECT row_number() OVER ()::bigint AS n FROM range(999))", "WindowAggExec"),
        ("SELECT sum(step(y)) FROM (SELECT unnest([x, x]) AS y FROM range(999) a(x))", "UnnestExec"),
        ("SELECT step(x) FROM range(999) a(x) ORDER BY 1 DESC LIMIT 3", "TopK"),
        ("SELECT x FROM range(999) a(x) WHERE step(x) >= 0 OFFSET 990", "GlobalLimitExec"),
        ("SELECT count(DISTINCT step(x)) FROM range(999) a(x)", "AggregateExec"),
        ("SELECT x % 2, sum(step(x)) FROM range(999) a(x) GROUP BY ROLLUP (x % 2)", "AggregateExec"),
        ("SELECT step(x) + 1 FROM range(999) a(x)", "ProjectionExec"),
        (
            "WITH RECURSIVE r AS (SELECT 1 AS n UNION ALL SELECT step(n) + 1 FROM r WHERE n < 40) SELECT sum(n) FROM r",
            "RecursiveQueryExec",
        ),
    ] {
        assert_yields(sql, operator).await;
    }
}

#[tokio::test]
async fn the_tasks_of_an_exchange_end_within_a_few_steps_of_a_cancellation() {
    // Each batch of one side makes 99 steps without a pause.
    let pairs = "FROM range(99) a(x), range(99) b(y)";
    let queries = [
        format!("SELECT x % 2, sum(step(x + y)) {pairs} GROUP BY 1"),
        format!("SELECT sum(step(x + y)) {pairs}"),
        format!("SELECT step(x + y) {pairs} ORDER BY 1"),
        format!("SELECT sum(step(x + y)) {pairs} UNION ALL SELECT 1"),
    ];
    for (sql, operator) in queries.iter().zip(EXCHANGES) {
        let (stepped, mut steps) = tokio::sync::mpsc::channel(10_000);
        let (plan, context) = plan(sql, operator, move || stepped.try_send(()).unwrap()).await;
        tokio::select! {
        _ = collect(put(plan).unwrap(), context) => panic!("it has ended by itself: {sql}"),
        _ = steps.recv() => {}
        }
        let later = stream::poll_fn(|context| steps.poll_recv(context)).count();
        let later = tokio::time::timeout(Duration::from_secs(60), later).await.unwrap();
        assert!(later < 10, "{sql}: {later} steps");
    }
}

#[tokio::test]
async fn an_error_of_a_filter_is_not_taken_for_a_pause() {
    let (plan, context) = plan(&join("INNER", "1 / (x + y - 60) > 1"), "NestedLoopJoinExec", || ()).await;
    let error = collect(put(plan).unwrap(), context).await.unwrap_err();
    assert!(error.to_string().contains("Divide by zero"), "{error}");
}

#[tokio::test]
async fn a_sort_merge_join_leaves_the_thread_free_and_ends_with_its_stream() {
    const PATIENCE: Duration = Duration::from_secs(60);
    for kind in JOINS {
        let sql = join(kind, &format!("{ONE_KEY} AND step(x + y) % 60 = 3"));
        assert_eq!(run(&sql, "SortMergeJoin", put).await.rows, run(&sql, "SortMergeJoin", Ok).await.rows, "{sql}");

        // The first step lasts until the streams are dropped.
        let (stepped, mut steps) = tokio::sync::mpsc::channel(1000);
        let (gate, waiting) = sync_channel::<()>(0);
        let waiting = Mutex::new(waiting);
        let step = move || {
            stepped.try_send(()).unwrap();
            assert_eq!(waiting.lock().recv_timeout(PATIENCE), Err(std::sync::mpsc::RecvTimeoutError::Disconnected));
        };
        let (plan, context) = plan(&join(kind, &format!("{ONE_KEY} AND step(x + y) < 0")), "SortMergeJoin", step).await;
        let plan = put(plan).unwrap();
        let partitions = 0..plan.properties().partitioning.partition_count();
        let rows = stream::select_all(partitions.map(|at| plan.execute(at, Arc::clone(&context)).unwrap()));
        tokio::select! {
            _ = rows.count() => panic!("the join has ended by itself"),
            _ = steps.recv() => {}
        }
        drop((gate, plan, context));
        assert_eq!(tokio::time::timeout(PATIENCE, steps.recv()).await.unwrap(), None, "{kind}");
    }
}
