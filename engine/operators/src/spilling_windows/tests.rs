use datafusion::error::DataFusionError;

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

#[tokio::test]
async fn what_cannot_spill_is_reserved() {
    let fixture = Fixture::new(4, 1).await;
    for sql in [
        "SELECT pad, array_agg(id) FILTER (WHERE n = 1) OVER () FROM t",
        "SELECT count(DISTINCT pad) OVER () FROM t",
        "SELECT octet_length(wide), count(*) OVER (ORDER BY id / 999) FROM (SELECT id, repeat(pad, 20) AS wide FROM t)",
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
