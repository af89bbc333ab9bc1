use std::time::Duration;

use datafusion::error::DataFusionError;

use super::*;
use crate::testing::{AMPLE, FULL, Fixture, substitute};

#[tokio::test]
async fn groups_are_those_of_datafusion_when_the_pool_refuses_everything() {
    let others = "count(*), avg(n), min(pad), median(n), first_value(n ORDER BY id), sum(n) FILTER (WHERE n > 50)";
    let counts = "count(DISTINCT pad), count(DISTINCT id) FILTER (WHERE n > 9)";
    let lists = "array_sort(array_agg(pad)), array_sort(array_agg(DISTINCT n)), \
                 array_sort(array_agg(n) FILTER (WHERE n > 90)), array_sort(array_agg(n) IGNORE NULLS)";
    for (seed, partitions) in [(1, 1), (2, 3)] {
        let fixture = Fixture::new(seed, partitions).await;
        for sql in [
            format!("SELECT pad, {others}, {lists} FROM t GROUP BY pad ORDER BY pad"),
            format!("SELECT many, {lists}, array_agg(n ORDER BY id) FROM t GROUP BY many ORDER BY many"),
            format!("SELECT sum(id), {counts}, {others} FROM t"),
            format!("SELECT id % 2 AS k, {counts}, count(*), avg(n) FROM t GROUP BY k ORDER BY k"),
            format!(
                "SELECT sum(id), {counts} FROM t GROUP BY CUBE (nullif(id % 2, 0), nullif(id / 700, 0)) ORDER BY 1, 2"
            ),
        ] {
            fixture.compare(&sql, "AggregateExec").await;
        }
    }
    // From several partitions these states arrive in one batch, which never spills.
    let sql = format!("SELECT id % 2 AS k, {counts}, {others} FROM t GROUP BY k ORDER BY k");
    Fixture::new(1, 1).await.compare(&sql, "AggregateExec").await;
}

#[tokio::test]
async fn ordered_lists_of_many_groups_are_those_of_datafusion() {
    let sql = "SELECT id % 700 AS k, array_agg(pad ORDER BY id DESC), string_agg(pad, ',' ORDER BY id DESC) FILTER (WHERE n > 9) \
               FROM t GROUP BY k ORDER BY k";
    for partitions in [1, 2] {
        Fixture::new(10, partitions).await.compare(sql, "AggregateExec").await;
    }
}

#[tokio::test]
async fn sorted_sets_and_lists_with_null_keys_are_those_of_datafusion() {
    for call in [
        "array_agg(DISTINCT pad ORDER BY pad DESC NULLS LAST)",
        "string_agg(DISTINCT pad, '' ORDER BY pad) FILTER (WHERE n > 9)",
        "array_agg(struct(pad, n) ORDER BY n DESC, pad NULLS FIRST, id)",
        "array_agg(pad ORDER BY n, id) IGNORE NULLS",
    ] {
        let sql = format!("SELECT many, {call} FROM t GROUP BY many ORDER BY many");
        for partitions in [1, 2] {
            Fixture::new(11, partitions).await.compare(&sql, "AggregateExec").await;
        }
    }
}

#[tokio::test]
async fn spilling_keeps_the_order_of_lists_and_of_sorted_keys() {
    let fixture = Fixture::new(3, 1).await;
    let sorted = "(SELECT * FROM t ORDER BY part, id LIMIT 990)";
    for sql in [
        "SELECT many, array_agg(pad), array_agg(struct(id, pad)), last_value(id) FROM t GROUP BY many ORDER BY many",
        &format!("SELECT part, count(DISTINCT pad), count(DISTINCT n) FROM {sorted} GROUP BY part"),
        &format!("SELECT part FROM {sorted} GROUP BY part, pad"),
    ] {
        fixture.compare(sql, "AggregateExec").await;
    }
}

#[tokio::test]
async fn no_rows_give_a_group_only_without_keys() {
    let fixture = Fixture::new(4, 2).await;
    for (keys, expected) in [("", vec!["0|0"]), ("GROUP BY ROLLUP (part)", vec!["0|0"]), ("GROUP BY part", vec![])] {
        let sql = format!("SELECT count(DISTINCT pad), count(DISTINCT n) FROM t WHERE id % 7 = 9 {keys}");
        assert_eq!(fixture.run(&substitute(fixture.plan(&sql).await), FULL).await.unwrap(), expected, "{sql}");
    }
}

#[tokio::test]
async fn the_strings_of_one_list_must_fit() {
    let fixture = Fixture::new(5, 1).await;
    let plan = substitute(fixture.plan("SELECT array_agg(pad) FROM t GROUP BY part").await);
    let error = fixture.run(&plan, FULL).await.unwrap_err();
    assert!(matches!(error.find_root(), DataFusionError::ResourcesExhausted(_)), "{error}");
}

#[tokio::test]
async fn long_lists_leave_a_partial_aggregation_in_narrow_rows() {
    let fixture = Fixture::new(6, 2).await;
    let mut plan = substitute(fixture.plan("SELECT array_agg(pad), count(*) FROM t GROUP BY id % 2").await);
    while plan.downcast_ref::<AggregateExec>().is_none_or(|plan| *plan.mode() != AggregateMode::Partial) {
        plan = Arc::clone(plan.children()[0]);
    }
    let widest = fixture.run(&plan, AMPLE).await.unwrap().iter().map(String::len).max().unwrap();
    assert!(widest < 1000, "{widest}");
}

#[tokio::test]
async fn a_spilled_distinct_count_of_strings_leaves_out_null() {
    let sql = "SELECT count(DISTINCT CASE WHEN n > 9 THEN pad END), count(DISTINCT n) FROM t";
    Fixture::new(7, 1).await.compare(sql, "AggregateExec").await;
}

#[tokio::test]
async fn groups_whose_first_key_is_null_are_divided_at_each_depth() {
    let fixture = Fixture::new(8, 1).await;
    let sql =
        "SELECT nullif(id / 2000, 0) AS k, id, octet_length(max(repeat(pad, 10))) FROM t GROUP BY k, id ORDER BY id";
    tokio::time::timeout(Duration::from_secs(60), Box::pin(fixture.compare(sql, "AggregateExec"))).await.unwrap();
}

#[tokio::test]
async fn each_kind_of_aggregation_yields_between_batches() {
    let fixture = Fixture::new(9, 1).await;
    for sql in [
        "SELECT array_agg(step(id)) FROM t GROUP BY part",
        "SELECT sum(step(id)) FROM t GROUP BY ROLLUP (part, many)",
        "SELECT count(DISTINCT step(id)), count(DISTINCT pad) FROM t",
    ] {
        fixture.assert_yields(sql).await;
    }
}
