//! The operators know these functions by their names in plans.

use arrow::util::display::array_value_to_string;
use datafusion::common::tree_node::TreeNode;
use datafusion::execution::TaskContext;

use super::*;
use crate::operators::substitute;

#[tokio::test]
async fn functions_of_spark_need_less_memory_than_their_values() {
    let spark = Spark::new(None).await;
    spark.session.sql("SET datafusion.execution.batch_size = 100").await.unwrap();
    let rows = "(SELECT id, concat(repeat('x', 400), id % 1500) AS pad FROM range(3000))";
    for (total, call, keys, expected) in [
        ("sum(size(v))", "collect_list(pad)", "GROUP BY id % 100", "3000"),
        ("sum(size(v))", "collect_set(pad)", "GROUP BY id % 100", "1500"),
        ("sum(v)", "count(DISTINCT pad) + count(DISTINCT id)", "GROUP BY id % 2", "4500"),
        ("sum(v)", "count(DISTINCT pad) + count(DISTINCT id)", "", "4500"),
        ("sum(v)", "length(min(pad) OVER ())", "", "1203000"),
        ("sum(v)", "ntile(3) OVER (ORDER BY pad)", "", "6000"),
        (
            "min(length(v))",
            "last(pad, true) OVER (ORDER BY id ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING)",
            "",
            "404",
        ),
    ] {
        let sql = format!("SELECT {total} FROM (SELECT {call} AS v FROM {rows} {keys})");
        let plan = spark_sql::query(&spark.session, &sql).await.unwrap().create_physical_plan().await.unwrap();
        let (plan, directory) = (substitute(plan).unwrap(), tempfile::tempdir().unwrap());
        let context =
            TaskContext::from(&spark.session).with_runtime(session::runtime(256 << 10, directory.path()).unwrap());
        let answer =
            collect(Arc::clone(&plan), Arc::new(context)).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
        assert_eq!(array_value_to_string(answer[0].column(0), 0).unwrap(), expected, "{sql}");
        let has_spilled = plan.exists(|node| {
            Ok(node.name() != "SortExec" && node.metrics().and_then(|metrics| metrics.spill_count()) > Some(0))
        });
        assert!(has_spilled.unwrap(), "{sql}");
    }
}
