//! The join by ranges finds its inequalities in what the resolver and the rules make of a query.

use datafusion::physical_plan::ExecutionPlan;

use super::*;
use crate::operators::substitute;

const TABLES: &str = "WITH \
    events AS (SELECT id % 4 AS k, timestamp_seconds(id * 7) AS t, CAST(id * 7 AS INT) AS n FROM range(400)), \
    history AS (SELECT id % 4 AS k, timestamp_seconds(id * 10) AS since, id * 10 AS low, \
        CASE WHEN id < 196 THEN timestamp_seconds(id * 10 + 40) END AS till FROM range(200))";

fn compared_pairs(plan: &Arc<dyn ExecutionPlan>) -> usize {
    let own = plan.metrics().and_then(|metrics| metrics.sum_by_name("compared_pairs"));
    own.map_or(0, |pairs| pairs.as_usize()) + plan.children().into_iter().map(compared_pairs).sum::<usize>()
}

#[tokio::test]
async fn lookups_by_ranges_compare_few_pairs_for_a_row() {
    let spark = Spark::new(None).await;
    for join in [
        "JOIN history h ON e.n BETWEEN h.low AND h.low + 9",
        "LEFT JOIN history h ON e.t >= h.since AND (h.till IS NULL OR e.t < h.till)",
        "JOIN history h ON e.k = h.k AND e.t >= h.since AND (e.t < h.till OR h.till IS NULL)",
        "JOIN history h ON e.k = h.k AND e.t >= h.since AND e.t < coalesce(h.till, TIMESTAMP '9999-12-31')",
        "ASOF JOIN history h MATCH_CONDITION (e.t >= h.since) ON e.k = h.k",
        "ASOF JOIN history h MATCH_CONDITION (e.n < h.low)",
    ] {
        let sql = format!("{TABLES} SELECT e.n, h.low FROM events e {join} ORDER BY 1, 2");
        let expected = pretty_format_batches(&spark.run(&sql).await.unwrap()).unwrap().to_string();
        let plan = spark_sql::query(&spark.session, &sql).await.unwrap().create_physical_plan().await.unwrap();
        let plan = substitute(plan).unwrap();
        let found = collect(Arc::clone(&plan), spark.session.task_ctx()).await.unwrap();
        assert_eq!(pretty_format_batches(&found).unwrap().to_string(), expected, "{join}");
        assert!((200..2_000).contains(&compared_pairs(&plan)), "{join}: {}", compared_pairs(&plan));
    }
}
