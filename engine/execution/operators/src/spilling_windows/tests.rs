use datafusion::error::DataFusionError;

use super::*;
use crate::testing::{AMPLE, FULL, Fixture, substitute};

async fn compare(fixture: &Fixture, calls: &[&str], window: &str) {
    let calls: Vec<String> =
        calls.iter().enumerate().map(|(at, call)| format!("{call} OVER ({window}) AS c{at}")).collect();
    fixture.compare(&format!("SELECT id, pad, {} FROM t ORDER BY id", calls.join(", ")), "WindowAggExec").await;
}

#[tokio::test]
async fn whole_partitions_and_ranks_are_those_of_datafusion_when_the_pool_refuses_everything() {
    for (seed, partitions, keys) in [(1, 1, ""), (2, 2, "PARTITION BY part")] {
        let fixture = Fixture::new(seed, partitions).await;
        let totals = ["count(*)", "avg(n)", "max(pad)", "count(DISTINCT n)", "sum(n) FILTER (WHERE many > 9)"];
        compare(&fixture, &totals, keys).await;
        compare(&fixture, &["percent_rank()", "cume_dist()", "rank()", "sum(n)"], &format!("{keys} ORDER BY n")).await;
        let numbered =
            ["ntile(7)", "ntile(5000)", "row_number()", "lag(pad, 3)", "lead(n, 150)", "lead(n) IGNORE NULLS"];
        compare(&fixture, &numbered, &format!("{keys} ORDER BY many DESC, id")).await;
    }
}

#[tokio::test]
async fn frames_to_the_end_are_those_of_datafusion_when_the_pool_refuses_everything() {
    let fixture = Fixture::new(3, 1).await;
    let calls = [
        "sum(many)",
        "count(n)",
        "first_value(n)",
        "last_value(n)",
        "nth_value(n, 120)",
        "first_value(n) IGNORE NULLS",
        "last_value(n) IGNORE NULLS",
        "nth_value(n, -3) IGNORE NULLS",
    ];
    for start in [
        "id ROWS BETWEEN UNBOUNDED PRECEDING",
        "id ROWS BETWEEN 2 PRECEDING",
        "id ROWS BETWEEN 130 FOLLOWING",
        "n RANGE BETWEEN CURRENT ROW",
    ] {
        compare(&fixture, &calls, &format!("PARTITION BY part ORDER BY {start} AND UNBOUNDED FOLLOWING")).await;
    }
    let by_distance = "PARTITION BY id % 3 ORDER BY n RANGE BETWEEN 3 PRECEDING AND UNBOUNDED FOLLOWING";
    compare(&fixture, &["sum(n)"], by_distance).await;
}

/// Whether all calls of all windows of the plan are vectorized.
fn is_vectorized(plan: &Plan) -> bool {
    let calls = (plan.downcast_ref::<WindowAggExec>().map(WindowAggExec::window_expr))
        .or_else(|| plan.downcast_ref::<BoundedWindowAggExec>().map(BoundedWindowAggExec::window_expr));
    WholeArrays::new(calls.unwrap_or_default(), plan.schema()).is_some()
        && plan.children().into_iter().all(is_vectorized)
}

#[tokio::test]
async fn vectorized_calls_are_those_of_datafusion() {
    let unframed = "row_number(); ntile(4); lag(n); lead(pad, 2); lag(n, -3, 7); lag(pad, 2, 'none'); lag([id, n]); \
                    lead(n, 2) IGNORE NULLS; lag(n, 1, -1) IGNORE NULLS";
    let ranks = "rank(); dense_rank(); percent_rank(); cume_dist()";
    let totals = "count(*); count(n); sum(n); avg(n); sum(n / 4.0); sum(CAST(many AS decimal(9, 2))); \
                  avg(CAST(many AS decimal(9, 2))); min(n); max(pad)";
    let values =
        "first_value(n); last_value(pad); nth_value(n, 2); first_value(n) IGNORE NULLS; last_value(n) IGNORE NULLS";
    let mut windows = vec![(unframed, "ORDER BY n DESC, id".to_owned()), (ranks, "ORDER BY n".to_owned())];
    windows.extend([(totals, String::new()), (totals, "ORDER BY n".to_owned())]);
    for frame in [
        "UNBOUNDED PRECEDING AND CURRENT ROW",
        "3 PRECEDING AND 1 PRECEDING",
        "2 PRECEDING AND 4 FOLLOWING",
        "5 FOLLOWING AND UNBOUNDED FOLLOWING",
    ] {
        windows.extend([totals, values].map(|calls| (calls, format!("ORDER BY id ROWS BETWEEN {frame}"))));
    }
    for (seed, partitions, key) in [(6, 1, "part"), (7, 2, "many")] {
        let fixture = Fixture::new(seed, partitions).await;
        for (calls, window) in &windows {
            let call = |(at, call): (usize, &str)| format!("{call} OVER (PARTITION BY {key} {window}) AS c{at}");
            let calls: Vec<String> = calls.split("; ").enumerate().map(call).collect();
            let sql = format!("SELECT id, {} FROM t", calls.join(", "));
            let plan = fixture.plan(&sql).await;
            assert!(is_vectorized(&plan), "{sql}");
            let mut expected = fixture.run(&plan, AMPLE).await.unwrap();
            expected.sort();
            // Without memory the large partitions are streamed or spilled.
            for memory in [AMPLE, FULL] {
                let mut rows = fixture.run(&substitute(fixture.plan(&sql).await), memory).await.unwrap();
                rows.sort();
                assert_eq!(rows.iter().zip(&expected).find(|(row, expected)| row != expected), None, "{memory}: {sql}");
                assert_eq!(rows.len(), expected.len(), "{memory}: {sql}");
            }
        }
    }
}

#[tokio::test]
async fn values_that_vectorized_calls_decline_get_the_results_of_datafusion() {
    let fixture = Fixture::new(8, 1).await;
    for call in ["sum(9223372036854775807 - id)", "length(first_value(repeat(pad, 4))"] {
        let end = if call.starts_with("length") { ")" } else { "" };
        let sql = format!("SELECT id, {call} OVER (PARTITION BY part ORDER BY id){end} FROM t ORDER BY id");
        let expected = fixture.run(&fixture.plan(&sql).await, AMPLE).await.unwrap();
        assert_eq!(fixture.run(&substitute(fixture.plan(&sql).await), AMPLE).await.unwrap(), expected, "{sql}");
    }
}

#[tokio::test]
async fn what_cannot_spill_is_reserved() {
    let fixture = Fixture::new(4, 1).await;
    for sql in [
        "SELECT pad, array_agg(id) FILTER (WHERE n = 1) OVER () FROM t",
        "SELECT count(DISTINCT pad) OVER () FROM t",
        "SELECT octet_length(wide), count(*) OVER (ORDER BY id / 999) FROM (SELECT id, repeat(pad, 20) AS wide FROM t) \
         ORDER BY id",
    ] {
        let expected = fixture.run(&fixture.plan(sql).await, AMPLE).await.unwrap();
        assert_eq!(fixture.run(&substitute(fixture.plan(sql).await), AMPLE).await.unwrap(), expected, "{sql}");
        let error = fixture.run(&substitute(fixture.plan(sql).await), FULL).await.unwrap_err();
        assert!(matches!(error.find_root(), DataFusionError::ResourcesExhausted(_)), "{sql}: {error}");
    }
}

#[tokio::test]
async fn each_kind_of_window_yields_between_batches_and_small_partitions() {
    let fixture = Fixture::new(5, 1).await;
    for call in [
        "sum(step(id)) OVER ()",
        "sum(step(id)) OVER (PARTITION BY many)",
        "sum(step(id)) OVER (ORDER BY id ROWS BETWEEN 2 PRECEDING AND CURRENT ROW)",
        "sum(step(id)) OVER (ORDER BY id ROWS BETWEEN 500 FOLLOWING AND UNBOUNDED FOLLOWING)",
        "last_value(step(n)) IGNORE NULLS OVER ()",
    ] {
        fixture.assert_yields(&format!("SELECT {call} FROM t")).await;
    }
}
