use std::collections::BTreeMap;
use std::path::Path;

use arrow::util::pretty::pretty_format_batches;
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::physical_plan::{collect, displayable};
use datafusion::prelude::SessionContext;
use lake_engine_base::switches::switched;
use lake_engine_stores::Stores;
use lake_engine_testing::session;

use super::*;

const MUCH: usize = 1 << 30;
/// `late` has short texts first, and long ones behind them. Sums of `huge` wrap around.
const ROWS: &str = "CREATE TABLE t AS SELECT \
    nullif(value % 3, 1) AS few, nullif(value * 7919 % 701 - 300, 5) AS many, value / 4 AS run, \
    value * 1000003 AS sparse, CAST(CAST(value % 9 AS INT) AS DATE) AS sold, \
    arrow_cast(nullif(CAST(value % 5 AS VARCHAR), '2'), 'Utf8View') AS flag, \
    arrow_cast(repeat('x', value / 100) || CAST(value % 2 AS VARCHAR), 'Utf8View') AS late, \
    CAST(nullif(value % 11, 0) - 6 AS DECIMAL(15, 2)) AS price, 9223372036854775807 - value AS huge, \
    CAST(value % 13 AS DOUBLE) AS weight FROM range(2000)";
const FUNCTIONS_OF_ROWS: &str = "count(*), count(price), sum(price), avg(price), sum(huge), sum(few), avg(weight), \
    min(price), max(flag), max(late), min(late) FILTER (WHERE few = 1), sum(run) FILTER (WHERE few = 2)";

fn session_of(partitions: usize, memory: usize, is_on: bool, directory: &Path) -> SessionContext {
    let config = session::local_config(partitions)
        .with_batch_size(128)
        .set_usize("datafusion.execution.skip_partial_aggregation_probe_rows_threshold", 300);
    let config = switched(config, &BTreeMap::from([("quick_aggregates".to_owned(), is_on.to_string())])).unwrap();
    session::session(config, session::runtime(memory, directory).unwrap(), Arc::new(Stores::default()))
}

async fn planned(session: &SessionContext, sql: &str) -> Arc<dyn ExecutionPlan> {
    session.sql(sql).await.unwrap().create_physical_plan().await.unwrap()
}

/// The lines of the answer, sorted.
async fn answer(session: &SessionContext, plan: &Arc<dyn ExecutionPlan>) -> Vec<String> {
    let batches = collect(Arc::clone(plan), session.task_ctx()).await.unwrap();
    let mut lines: Vec<String> =
        pretty_format_batches(&batches).unwrap().to_string().lines().map(String::from).collect();
    lines.sort();
    lines
}

/// The figures of our nodes, from the root on.
fn figures(plan: &Arc<dyn ExecutionPlan>) -> Vec<MetricsSet> {
    let own = plan.metrics().filter(|_| plan.is::<QuickAggregateExec>());
    own.into_iter().chain(plan.children().into_iter().flat_map(figures)).collect()
}

/// The figures of our nodes for a query, whose answer is DataFusion's.
async fn compared(session: &SessionContext, sql: &str) -> Vec<MetricsSet> {
    let expected = answer(session, &planned(session, sql).await).await;
    let plain = planned(session, sql).await;
    let plan = put(Arc::clone(&plain), |_| false).unwrap();
    let text = |plan: &Arc<dyn ExecutionPlan>| displayable(plan.as_ref()).indent(false).to_string();
    assert_eq!(text(&plan), text(&plain));
    assert_eq!(answer(session, &plan).await, expected, "{sql}");
    figures(&plan)
}

#[tokio::test]
async fn groups_are_those_of_datafusion() {
    let folder = tempfile::tempdir().unwrap();
    // So many different long texts that the general operator takes over on the way.
    let texts =
        [1, 2, 3, 4, 5, 6].map(|n| format!("late || CAST(sparse AS VARCHAR) || 'long enough text {n}'")).join(", ");
    for (partitions, is_on) in [(1, true), (2, true), (2, false)] {
        let session = session_of(partitions, MUCH, is_on, folder.path());
        session.sql(ROWS).await.unwrap().collect().await.unwrap();
        for keys in [
            "few",
            "many",
            "run, few",
            "sparse",
            "flag, sold",
            "price, huge % 2",
            "late",
            "late || late || 'long enough text'",
            texts.as_str(),
        ] {
            let sql = format!("SELECT {keys}, {FUNCTIONS_OF_ROWS} FROM t GROUP BY {keys}");
            assert!(!compared(&session, &sql).await.is_empty(), "{sql}");
        }
        for sql in ["SELECT DISTINCT few, flag FROM t", "SELECT few, sum(price) FROM t WHERE run % 7 = 9 GROUP BY few"]
        {
            assert!(!compared(&session, sql).await.is_empty(), "{sql}");
        }
    }
}

/// Whether our node computes the grouping sets of the query.
async fn rolls_up(session: &SessionContext, sql: &str) -> bool {
    let plan = put(planned(session, sql).await, |_| false).unwrap();
    let has_sets = |quick: &QuickAggregateExec| quick.aggregate.group_expr().has_grouping_set();
    plan.exists(|node| Ok(node.downcast_ref::<QuickAggregateExec>().is_some_and(has_sets))).unwrap()
}

#[tokio::test]
async fn grouping_sets_are_those_of_datafusion() {
    let folder = tempfile::tempdir().unwrap();
    for (partitions, is_on) in [(1, true), (2, true), (2, false)] {
        let session = session_of(partitions, MUCH, is_on, folder.path());
        session.sql(ROWS).await.unwrap().collect().await.unwrap();
        for (key, sets) in [
            ("sold", "ROLLUP (few, flag, sold)"),
            ("late", "CUBE (few, flag, late)"),
            ("sparse", "ROLLUP (few, flag, sparse)"),
            ("price", "few, ROLLUP (flag, price)"),
            ("many", "GROUPING SETS ((few, flag), (many), (flag), (many), (), ())"),
        ] {
            // No row passes the second condition.
            for rows in ["t", "t WHERE run % 7 = 9"] {
                let sql =
                    format!("SELECT few, flag, {key}, grouping(flag), {FUNCTIONS_OF_ROWS} FROM {rows} GROUP BY {sets}");
                assert!(rolls_up(&session, &sql).await, "{sql}");
                compared(&session, &sql).await;
            }
        }
        let distinct = "SELECT few, count(DISTINCT many), sum(run) FROM t GROUP BY ROLLUP (few, flag)";
        assert!(!rolls_up(&session, distinct).await);
    }
}

#[tokio::test]
async fn grouping_sets_without_memory_hand_on_their_groups_early() {
    let folder = tempfile::tempdir().unwrap();
    let session = session_of(1, MUCH, true, folder.path());
    session.sql(ROWS).await.unwrap().collect().await.unwrap();
    let sql = format!("SELECT few, flag, sold, {FUNCTIONS_OF_ROWS} FROM t GROUP BY ROLLUP (few, flag, sold)");
    let expected = answer(&session, &planned(&session, &sql).await).await;
    // Only the partial aggregation runs without memory.
    let mut partial = put(planned(&session, &sql).await, |_| false).unwrap();
    let is_partial = |node: &Arc<dyn ExecutionPlan>| {
        node.downcast_ref::<QuickAggregateExec>().is_some_and(|quick| quick.aggregate.group_expr().has_grouping_set())
    };
    let whole = Arc::clone(&partial);
    while !is_partial(&partial) {
        partial = Arc::clone(partial.children()[0]);
    }
    let states = collect(Arc::clone(&partial), session_of(1, 1, true, folder.path()).task_ctx()).await.unwrap();
    assert!(states.iter().map(|batch| batch.num_rows()).sum::<usize>() > 2 * expected.len());
    let states: Arc<dyn ExecutionPlan> = MemorySourceConfig::try_new_exec(&[states], partial.schema(), None).unwrap();
    let plan = whole.transform_down(|node| {
        Ok(if is_partial(&node) { Transformed::yes(Arc::clone(&states)) } else { Transformed::no(node) })
    });
    assert_eq!(answer(&session, &plan.unwrap().data).await, expected);
}

#[tokio::test]
async fn other_keys_other_functions_and_sorted_rows_are_left_alone() {
    let folder = tempfile::tempdir().unwrap();
    let session = session_of(1, MUCH, true, folder.path());
    session.sql(ROWS).await.unwrap().collect().await.unwrap();
    for sql in [
        "SELECT sum(price) FROM t",
        "SELECT weight, count(*) FROM t GROUP BY weight",
        "SELECT few, median(run) FROM t GROUP BY few",
        "SELECT many, count(*) FROM (SELECT many FROM t ORDER BY many LIMIT 500) GROUP BY many",
    ] {
        assert!(compared(&session, sql).await.is_empty(), "{sql}");
    }
}

#[tokio::test]
async fn groups_that_do_not_fit_are_spilled() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT count(*), sum(k), sum(n), min(n), sum(s) FROM \
               (SELECT value * 7919 % 60000 AS k, count(*) AS n, sum(value) AS s FROM range(120000) GROUP BY 1)";
    let roomy = session_of(1, MUCH, true, folder.path());
    let expected = answer(&roomy, &planned(&roomy, sql).await).await;
    for partitions in [1, 2] {
        let session = session_of(partitions, 1 << 20, true, folder.path());
        let plan = put(planned(&session, sql).await, |_| false).unwrap();
        assert_eq!(answer(&session, &plan).await, expected);
        assert!(figures(&plan)[0].spill_count() > Some(0), "{partitions}");
    }
}

#[tokio::test]
async fn clustered_keys_are_handed_on_early_and_counted_once() {
    let folder = tempfile::tempdir().unwrap();
    let session = session_of(2, MUCH, true, folder.path());
    let sql = "SELECT count(*), sum(k), min(n), max(n) FROM \
               (SELECT value / 4 % 80000 AS k, count(*) AS n FROM range(400000) GROUP BY 1)";
    let found = compared(&session, sql).await;
    assert_eq!(found[0].output_rows(), Some(80_000));
    assert!(found[1].output_rows() >= Some(100_000), "{:?}", found[1].output_rows());
}
