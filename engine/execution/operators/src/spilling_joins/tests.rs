mod ranges;
mod seeded;

use std::path::Path;

use arrow::array::{ArrayRef, Int64Array};
use arrow::datatypes::DataType;
use arrow::util::pretty::pretty_format_batches;
use datafusion::common::NullEquality;
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::logical_expr::{ColumnarValue, ScalarFunctionImplementation, Volatility, create_udf};
use datafusion::physical_expr::ScalarFunctionExpr;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::{collect, displayable};
use datafusion::prelude::SessionContext;
use lake_engine_stores::Stores;
use lake_engine_testing::session;

use super::*;

const LITTLE: usize = 16 << 20;
const MUCH: usize = 4 << 30;
/// 20 MB each. Half of the keys have a match, some have two, and a tenth are NULL.
const SIDES: &str = "WITH \
    a AS (SELECT nullif(value % 30000, value % 30000 / 10 * 10) AS k, repeat('a', 500) || value AS t FROM range(40000)), \
    b AS (SELECT nullif(value, value / 10 * 10) AS k, repeat('b', 500) || value AS t FROM range(15000, 55000))";

fn session_of(partitions: usize, memory: usize, directory: &Path) -> SessionContext {
    let config = session::local_config(partitions)
        .with_batch_size(512)
        .set_usize("datafusion.optimizer.hash_join_single_partition_threshold", 0)
        .set_usize("datafusion.optimizer.hash_join_single_partition_threshold_rows", 0);
    session::session(config, session::runtime(memory, directory).unwrap(), Arc::new(Stores::default()))
}

async fn planned(session: &SessionContext, sql: &str) -> Arc<dyn ExecutionPlan> {
    session.sql(sql).await.unwrap().create_physical_plan().await.unwrap()
}

async fn answer(session: &SessionContext, plan: &Arc<dyn ExecutionPlan>) -> Result<String> {
    Ok(pretty_format_batches(&collect(Arc::clone(plan), session.task_ctx()).await?)?.to_string())
}

fn spills(plan: &Arc<dyn ExecutionPlan>) -> usize {
    let own = plan.metrics().filter(|_| plan.is::<SpillingJoinExec>()).and_then(|metrics| metrics.spill_count());
    own.unwrap_or(0) + plan.children().into_iter().map(spills).sum::<usize>()
}

fn files(directory: &Path) -> usize {
    let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    entries.map(|path| if path.is_dir() { files(&path) } else { 1 }).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_kind_of_join_gives_the_same_rows_from_files_as_from_memory() {
    let both = "count(*), count(a.k), count(b.k), sum(a.k), sum(b.k), sum(length(a.t)), sum(length(b.t))";
    let left = "count(*), count(a.k), sum(a.k), sum(length(a.t))";
    for (partitions, columns, join) in [
        (1, both, "JOIN b ON a.k = b.k"),
        (2, both, "JOIN b ON a.k = b.k AND right(a.t, 5) = right(b.t, 5)"),
        (1, both, "LEFT JOIN b ON a.k = b.k"),
        (1, both, "RIGHT JOIN b ON a.k * 0.5 = b.k * 0.5"),
        (2, both, "FULL JOIN b ON a.k = b.k AND a.k % 7 = b.k % 7"),
        (1, both, "JOIN b ON nullif(right(a.t, 5), '20000') IS NOT DISTINCT FROM nullif(right(b.t, 5), '20001')"),
        (2, left, "LEFT SEMI JOIN b ON a.k = b.k AND a.t < b.t"),
        (1, left, "LEFT ANTI JOIN b ON a.k = b.k AND a.t < b.t"),
    ] {
        let (sql, directory) = (format!("{SIDES} SELECT {columns} FROM a {join}"), tempfile::tempdir().unwrap());
        let roomy = session_of(partitions, MUCH, directory.path());
        let expected = answer(&roomy, &planned(&roomy, &sql).await).await.unwrap();
        for (session, is_spilled) in [(roomy, false), (session_of(partitions, LITTLE, directory.path()), true)] {
            let plan = put(planned(&session, &sql).await).unwrap();
            assert_eq!(answer(&session, &plan).await.unwrap(), expected, "{join}");
            assert_eq!(spills(&plan) > 0, is_spilled, "{}", displayable(plan.as_ref()).indent(false));
            if partitions == 1 {
                assert_eq!((session.runtime_env().memory_pool.reserved(), files(directory.path())), (0, 0), "{join}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_key_may_have_more_rows_than_fit_into_memory() {
    let directory = tempfile::tempdir().unwrap();
    let session = session_of(1, LITTLE, directory.path());
    let sql = format!("{SIDES} SELECT count(a.t || b.t) FROM a JOIN b ON ascii(a.t) = ascii(b.t) - (b.k = 15001)::int");
    let plan = put(planned(&session, &sql).await).unwrap();
    assert!(answer(&session, &plan).await.unwrap().contains("| 40000 "));
    assert_eq!((spills(&plan) > 0, files(directory.path())), (true, 0));
}

#[tokio::test]
async fn a_join_whose_answer_depends_on_all_keys_or_on_their_order_spills_too() {
    let directory = tempfile::tempdir().unwrap();
    let (roomy, tiny) = (session_of(1, MUCH, directory.path()), session_of(1, 16, directory.path()));
    for sql in [
        "SELECT 1 FROM range(9) x JOIN range(9) y ON x.value % 2 = y.value % 2 LIMIT 3",
        "SELECT sum(x.value) FROM range(5) x, range(9) y",
        "SELECT y.value FROM range(5) x JOIN range(9) y ON x.value = y.value ORDER BY 1",
        "SELECT x.value FROM range(5) x JOIN range(9) y ON x.value = y.value % 5 ORDER BY y.value",
        "SELECT x.value FROM range(600) x JOIN range(3) y ON x.value % 2 = y.value % 2 ORDER BY y.value, x.value",
    ] {
        let expected = answer(&roomy, &planned(&roomy, sql).await).await.unwrap();
        let plan = put(crate::spilling_sorts::put(planned(&tiny, sql).await).unwrap()).unwrap();
        assert_eq!(answer(&tiny, &plan).await.unwrap(), expected, "{sql}");
        assert!(spills(&plan) > 0, "{sql}");
    }
}

#[tokio::test]
async fn wide_rows_leave_joins_and_sorts_in_short_batches() {
    let directory = tempfile::tempdir().unwrap();
    let session = session_of(1, MUCH, directory.path());
    let wide = "(SELECT value % 2 AS k, repeat('a', 100000) || value AS t FROM range(10)) a";
    let narrow = "(SELECT value % 2 AS k FROM range(20)) b";
    for sql in [
        format!("SELECT t FROM {wide} FULL JOIN {narrow} ON a.k = b.k"),
        format!("SELECT t FROM {narrow} FULL JOIN {wide} ON a.k = b.k"),
        "SELECT repeat('a', 100000) || value, value % 7 FROM range(100) ORDER BY 2".to_owned(),
    ] {
        let plan = put(crate::spilling_sorts::put(planned(&session, &sql).await).unwrap()).unwrap();
        let rows: Vec<usize> =
            collect(plan, session.task_ctx()).await.unwrap().iter().map(RecordBatch::num_rows).collect();
        assert_eq!((rows.iter().sum::<usize>(), rows.iter().max()), (100, Some(&41)), "{sql}");
    }
}

/// A join of 10 MB of rows, in 20 batches, with one row. It is made by hand, so that the large side is the one that is kept.
fn lopsided(kind: JoinType) -> Arc<dyn ExecutionPlan> {
    let side = |batches: i64, rows: i64| -> Arc<dyn ExecutionPlan> {
        let batch = |number: i64| {
            let keys = || -> ArrayRef { Arc::new(Int64Array::from_iter_values(number * rows..(number + 1) * rows)) };
            RecordBatch::try_from_iter((0..64).map(|column| (format!("c{column}"), keys()))).unwrap()
        };
        let batches: Vec<RecordBatch> = (0..batches).map(batch).collect();
        let columns = batches[0].schema();
        MemorySourceConfig::try_new_exec(&[batches], columns, None).unwrap()
    };
    let key: Arc<dyn PhysicalExpr> = Arc::new(Column::new("c0", 0));
    let (on, mode, nulls) =
        (vec![(Arc::clone(&key), key)], PartitionMode::CollectLeft, NullEquality::NullEqualsNothing);
    Arc::new(HashJoinExec::try_new(side(20, 1024), side(1, 1), on, None, &kind, None, mode, nulls, false).unwrap())
}

#[tokio::test]
async fn a_join_filter_needs_no_more_of_the_pool_than_that_of_datafusion() {
    let directory = tempfile::tempdir().unwrap();
    let little = session_of(1, LITTLE, directory.path());
    let plain = lopsided(JoinType::RightSemi);
    let expected = answer(&little, &plain).await.unwrap();
    let plan = put(lopsided(JoinType::RightSemi)).unwrap();
    let text = |plan: &Arc<dyn ExecutionPlan>| displayable(plan.as_ref()).indent(false).to_string();
    assert_eq!(text(&plan), text(&plain));
    drop(plain);
    assert_eq!((answer(&little, &plan).await.unwrap(), spills(&plan)), (expected, 0));
}

#[tokio::test]
async fn a_large_hash_table_is_built_on_another_thread() {
    let threads = Arc::new(Mutex::new(Vec::new()));
    let seen = Arc::clone(&threads);
    let key: ScalarFunctionImplementation = Arc::new(move |values: &[ColumnarValue]| {
        seen.lock().push(std::thread::current().id());
        Ok(values[0].clone())
    });
    let key = Arc::new(create_udf("key", vec![DataType::Int64], DataType::Int64, Volatility::Immutable, key));
    let plain = lopsided(JoinType::Inner);
    let join = plain.downcast_ref::<HashJoinExec>().unwrap();
    let (left, right) = join.on()[0].clone();
    let left = ScalarFunctionExpr::try_new(key, vec![left], &join.left().schema(), Arc::default()).unwrap();
    let left: Arc<dyn PhysicalExpr> = Arc::new(left);
    let plan = put(join.builder().with_on(vec![(left, right)]).build_exec().unwrap()).unwrap();
    assert_eq!(collect(plan, Arc::default()).await.unwrap()[0].num_rows(), 1);
    let threads = threads.lock();
    assert!(!threads.is_empty() && !threads.contains(&std::thread::current().id()));
}

#[tokio::test]
async fn a_join_spills_when_the_copy_of_its_side_would_leave_others_too_little() {
    let directory = tempfile::tempdir().unwrap();
    let roomy = session_of(1, MUCH, directory.path());
    let expected = answer(&roomy, &lopsided(JoinType::LeftSemi)).await.unwrap();
    // In both, the side leaves more than it takes.
    for (memory, is_spilled) in [(22 << 20, true), (26 << 20, false)] {
        let (session, plan) = (session_of(1, memory, directory.path()), put(lopsided(JoinType::LeftSemi)).unwrap());
        assert_eq!(answer(&session, &plan).await.unwrap(), expected);
        assert_eq!((spills(&plan) > 0, session.runtime_env().memory_pool.reserved()), (is_spilled, 0));
    }
}
