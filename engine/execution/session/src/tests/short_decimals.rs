use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::util::pretty::pretty_format_batches;
use lake_engine_base::switches::switched;
use lake_engine_optimizer::rules::short_decimals::MOST_NESTED;
use lake_engine_stores::{Profiles, Stores};

use crate::session;

/// The answer of a query over `sales`, which is the same with and without the functions.
async fn answer(query: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let sql = format!(
        "WITH sales AS (SELECT value % 3 AS part, CAST(value AS DECIMAL(15, 2)) AS price, \
         CAST(value % 10 AS DECIMAL(15, 2)) / 100 AS cut, CAST(0.07 AS DECIMAL(15, 2)) AS tax \
         FROM generate_series(1, 100)) {query}"
    );
    let mut answers = Vec::new();
    for is_on in [false, true] {
        let switches = BTreeMap::from([("short_decimals".to_owned(), is_on.to_string())]);
        let config = switched(session::local_config(2), &switches).unwrap();
        let runtime = session::runtime(64 << 20, folder.path()).unwrap();
        let session = session::session(config, runtime, Arc::new(Stores::new(Profiles::default())));
        let frame = session.sql(&sql).await.unwrap();
        let plan = session.state().optimize(frame.logical_plan()).unwrap().display_indent().to_string();
        assert_eq!(plan.contains("lake_decimal_multiply"), is_on, "{plan}");
        answers.push(pretty_format_batches(&frame.collect().await.unwrap()).unwrap().to_string());
    }
    assert_eq!(answers[0], answers[1]);
    answers.swap_remove(0)
}

#[tokio::test]
async fn an_aggregation_has_the_same_answer_and_columns() {
    let sums = "SELECT part, sum(price * (1 - cut)), sum(price * (1 - cut) * (1 + tax)), avg(price) - 0.5 \
                FROM sales GROUP BY part ORDER BY part";
    let found = answer(sums).await;
    assert_eq!(found.lines().count(), 7, "{found}");
}

#[tokio::test]
async fn a_long_sum_keeps_its_operators() {
    let folder = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, folder.path()).unwrap();
    let session = session::session(session::local_config(1), runtime, Arc::new(Stores::default()));
    let sql = "CREATE TABLE t AS SELECT CAST(value AS DECIMAL(9, 2)) AS n FROM generate_series(1, 3)";
    session.sql(sql).await.unwrap().collect().await.unwrap();
    for (terms, has_calls) in [(3, true), (MOST_NESTED + 2, false)] {
        let frame = session.sql(&format!("SELECT {} AS total FROM t", vec!["n"; terms].join(" + "))).await.unwrap();
        let plan = session.state().optimize(frame.logical_plan()).unwrap().display_indent().to_string();
        assert_eq!(plan.contains("lake_decimal_add"), has_calls, "{plan}");
    }
}

#[tokio::test]
async fn products_can_be_grouped_by_in_grouping_sets() {
    let rollup = "SELECT part, part * price AS product, count(*) FROM (SELECT CAST(part AS DECIMAL(5, 0)) AS part, \
                  CAST(part AS DECIMAL(15, 2)) AS price FROM sales) GROUP BY ROLLUP (part, part * price) \
                  ORDER BY 1, 2";
    let found = answer(rollup).await;
    // Four lines are around the rows: three with a product, as many without one, and the total.
    assert_eq!(found.lines().count(), 4 + 3 + 3 + 1, "{found}");
}
