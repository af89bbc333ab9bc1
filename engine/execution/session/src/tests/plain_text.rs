use std::sync::Arc;

use arrow::array::{ArrayRef, AsArray, BinaryViewArray, Int64Array, RecordBatch, StringViewArray};
use arrow::datatypes::{DataType, Int64Type};
use arrow::util::pretty::pretty_format_batches;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::datasource::MemTable;
use datafusion::physical_plan::windows::{BoundedWindowAggExec, WindowAggExec};
use datafusion::physical_plan::{ExecutionPlan, collect};
use datafusion::prelude::{SessionContext, col};
use lake_engine_optimizer::rules::plain_text::plain_type;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

/// A session with the table `t`: text `a` and `b`, bytes `c`, number `n`.
fn session_with_t(directory: &std::path::Path) -> SessionContext {
    let runtime = session::runtime(64 << 20, directory).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let session = session::session(session::local_config(2), runtime, stores);
    let long = "a text that is longer than what a view holds itself";
    let a = StringViewArray::from(vec![Some("x"), Some(long), Some("x"), None, Some(long)]);
    let b = StringViewArray::from(vec![Some("3"), Some("2"), Some("1"), Some("1"), Some("1")]);
    let c = BinaryViewArray::from_iter_values([b"p", b"q", b"r", b"s", b"t"]);
    let columns: [(&str, ArrayRef); 4] = [
        ("a", Arc::new(a)),
        ("b", Arc::new(b)),
        ("c", Arc::new(c)),
        ("n", Arc::new(Int64Array::from(vec![1, 2, 3, 4, 5]))),
    ];
    let columns = columns.map(|(name, column)| (name, column, true));
    let batch = RecordBatch::try_from_iter_with_nullable(columns).unwrap();
    let table = MemTable::try_new(batch.schema(), vec![vec![batch]]).unwrap();
    session.register_table("t", Arc::new(table)).unwrap();
    session
}

/// The types of the arguments and keys of the plan's windows.
fn read_by_windows(plan: &Arc<dyn ExecutionPlan>) -> Vec<DataType> {
    let mut types = Vec::new();
    plan.apply(|node| {
        let calls = (node.downcast_ref::<WindowAggExec>().map(WindowAggExec::window_expr))
            .or_else(|| node.downcast_ref::<BoundedWindowAggExec>().map(BoundedWindowAggExec::window_expr));
        for all in calls.unwrap_or_default().iter().map(|call| call.all_expressions()) {
            let read = all.args.iter().chain(&all.partition_by_exprs).chain(&all.order_by_exprs);
            types.extend(read.map(|value| value.data_type(&node.children()[0].schema()).unwrap()));
        }
        Ok(TreeNodeRecursion::Continue)
    })
    .unwrap();
    types
}

/// Rows as text, values joined by `|`.
async fn rows(sql: &str) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    let session = session_with_t(directory.path());
    let frame = session.sql(sql).await.unwrap();
    let expected: Vec<DataType> = frame.schema().fields().iter().map(|field| field.data_type().clone()).collect();
    let plan = frame.create_physical_plan().await.unwrap();
    let found: Vec<DataType> = plan.schema().fields().iter().map(|field| field.data_type().clone()).collect();
    assert_eq!(found, expected, "what is above a window keeps its types");
    let read = read_by_windows(&plan);
    assert!(!read.is_empty(), "the plan has a window");
    assert!(!read.iter().any(|kind| plain_type(kind) != *kind), "{read:?}");
    let batches = collect(plan, session.task_ctx()).await.unwrap();
    let text = pretty_format_batches(&batches).unwrap().to_string();
    let lines = text.lines().filter(|line| line.starts_with('|')).skip(1);
    lines.map(|line| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|")).collect()
}

#[tokio::test]
async fn a_window_over_text_reads_plain_columns_and_gives_the_same_rows() {
    let found =
        rows("SELECT n, b, c, rn FROM (SELECT *, row_number() OVER (PARTITION BY a ORDER BY b) rn FROM t) ORDER BY n")
            .await;
    assert_eq!(found, ["1|3|70|2", "2|2|71|2", "3|1|72|1", "4|1|73|1", "5|1|74|1"]);
    let all = rows("SELECT *, row_number() OVER (PARTITION BY a ORDER BY b) rn FROM t").await;
    assert_eq!(all.len(), 5);
}

#[tokio::test]
async fn a_window_may_be_over_several_sets_of_groups() {
    let found = rows(
        "SELECT count(*) AS n, rank() OVER (PARTITION BY grouping(a) ORDER BY count(*) DESC) rn FROM t
         GROUP BY ROLLUP (a) ORDER BY n DESC, rn",
    )
    .await;
    assert_eq!(found, ["5|1", "2|1", "2|1", "1|3"]);
}

#[tokio::test]
async fn the_first_row_of_each_group_is_found_and_can_be_joined_by_text() {
    let first = "(SELECT *, row_number() OVER (PARTITION BY a ORDER BY b) rn FROM t) o";
    assert_eq!(rows(&format!("SELECT n, b FROM {first} WHERE rn = 1 ORDER BY n")).await, ["3|1", "4|1", "5|1"]);
    // References from a subquery to what is above a window, a join, and a union with a table as it is.
    let exists = "EXISTS (SELECT 1 FROM t WHERE t.a = o.a)";
    let exists = format!("SELECT n FROM {first} WHERE rn = 1 AND {exists} ORDER BY n");
    assert_eq!(rows(&exists).await, ["3", "5"]);
    let joined = format!("SELECT o.n FROM {first} JOIN t ON t.a = o.a AND t.b = o.b WHERE rn = 1 ORDER BY o.n");
    assert_eq!(rows(&joined).await, ["3", "5"]);
    let union = format!("SELECT b FROM {first} WHERE rn = 1 UNION ALL SELECT b FROM t WHERE n = 1 ORDER BY b");
    assert_eq!(rows(&union).await, ["1", "1", "1", "3"]);
}

#[tokio::test]
async fn windows_on_windows_and_inside_subqueries_read_plain_columns_too() {
    let three = "SELECT n, lag(b) OVER (PARTITION BY a ORDER BY n) AS earlier_b, \
        count(*) OVER (PARTITION BY b) AS same_b, \
        max(a) OVER (ORDER BY n ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING) AS most_a FROM t";
    let found = rows(&format!("SELECT n, earlier_b, same_b, most_a = 'x' FROM ({three}) ORDER BY n")).await;
    assert_eq!(found, ["1||1|true", "2||1|true", "3|3|3|true", "4||3|true", "5|2|3|true"]);
    let within = "SELECT n FROM t WHERE b IN \
        (SELECT b FROM (SELECT b, row_number() OVER (ORDER BY b DESC) rn FROM t) WHERE rn = 1)";
    assert_eq!(rows(within).await, ["1"]);
}

#[tokio::test]
async fn a_streaming_window_holds_no_strings_of_the_rows_that_it_has_given() {
    let directory = tempfile::tempdir().unwrap();
    let session = session_with_t(directory.path());
    let batch = |first: i64| {
        let strings = StringViewArray::from_iter_values((first..first + 8_192).map(|row| format!("{row:050}")));
        let numbers: ArrayRef = Arc::new(Int64Array::from_iter_values(first..first + 8_192));
        RecordBatch::try_from_iter([("n", numbers), ("s", Arc::new(strings))]).unwrap()
    };
    let table = MemTable::try_new(batch(0).schema(), vec![(0..12).map(|at| batch(at * 8_192)).collect()]).unwrap();
    session.register_table("long", Arc::new(table.with_sort_order(vec![vec![col("n").sort(true, false)]]))).unwrap();
    let sql = "SELECT n, s, count(n) OVER (ORDER BY n RANGE BETWEEN 1 PRECEDING AND 5 FOLLOWING) FROM long";
    let plan = session.sql(sql).await.unwrap().create_physical_plan().await.unwrap();
    let batches = collect(crate::operators::substitute(plan).unwrap(), session.task_ctx()).await.unwrap();
    assert_eq!(batches.iter().map(RecordBatch::num_rows).sum::<usize>(), 12 * 8_192);
    for batch in batches {
        let (numbers, strings) = (batch.column(0).as_primitive::<Int64Type>(), batch.column(1).as_string_view());
        assert!(numbers.values().iter().zip(strings).all(|(number, string)| string == Some(&format!("{number:050}"))));
        assert!(strings.data_buffers().iter().map(|buffer| buffer.len()).sum::<usize>() <= 2 * 50 * 8_192);
    }
}
