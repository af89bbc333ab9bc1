//! How queries are cut: stages, their inputs and their tasks.

use lake_proto::v1;

use super::cluster::{Cluster, HUGE, app, read_answer};
use crate::SchedulerSettings;
use crate::choice::Cluster as Cores;
use crate::cut;
use crate::plan::{Planner, QueryPlan, check};
use crate::stage_plan::Shape;

async fn plan(sql: &str, scan_bytes: u64) -> QueryPlan {
    let cluster = Cluster::start(&[]).await;
    let request: v1::RunQueryRequest = cluster.request(sql, scan_bytes).await;
    let id = check(&request).unwrap();
    let cores = Cores { total: 2, largest: 1 };
    let plan = Planner::new().plan(&id, &app(), None, &request, cores, &SchedulerSettings::default());
    cluster.stop().await;
    plan.unwrap()
}

/// `1: 2 tasks`, `2: 4 tasks reads 1 (2 tasks, 4 partitions)` and so on.
async fn graph(sql: &str) -> Vec<String> {
    let plan = plan(sql, HUGE).await;
    let describe = |stage: &crate::stage_plan::StagePlan| {
        let reads = stage.inputs.iter().map(|(id, read)| format!("{id} ({}x{})", read.tasks, read.partitions));
        let reads: Vec<String> = reads.collect();
        let reads = if reads.is_empty() { String::new() } else { format!(" reads {}", reads.join(", ")) };
        let shape = if stage.shape == Shape::Result { " result" } else { "" };
        format!("{}: {} tasks{reads}{shape}", stage.id, stage.tasks())
    };
    plan.stages.values().map(|stage| describe(stage)).collect()
}

#[tokio::test]
async fn an_aggregate_has_a_partial_and_a_final_stage() {
    let expected = ["1: 2 tasks", "2: 2 tasks reads 1 (2x2) result"];
    assert_eq!(graph("SELECT item, count(*) FROM orders GROUP BY item").await, expected);
}

#[tokio::test]
async fn a_total_is_collected_by_one_task() {
    let expected = ["1: 2 tasks", "2: 1 tasks reads 1 (2x2) result"];
    assert_eq!(graph("SELECT count(amount) FROM orders WHERE amount > 1").await, expected);
}

#[tokio::test]
async fn a_join_with_a_small_table_broadcasts_it() {
    let expected = ["1: 2 tasks", "2: 2 tasks reads 1 (2x2) result"];
    assert_eq!(graph("SELECT o.id, c.name FROM orders o JOIN customers c ON o.customer_id = c.id").await, expected);
}

#[tokio::test]
async fn a_side_that_is_broadcast_keeps_its_limit() {
    let mut cluster = Cluster::start(&[1, 1]).await;
    // Whichever rows the limit takes, each has one match.
    let sql = "SELECT count(*) FROM orders o JOIN (SELECT id FROM orders WHERE amount > 1 LIMIT 5) l ON o.id = l.id";
    for is_fused in [false, true] {
        cluster.fuse_stages(is_fused);
        assert_eq!(cluster.answer(sql, HUGE).await.unwrap(), cluster.expected(sql).await, "fused: {is_fused}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn an_outer_join_of_one_partition_hands_all_its_rows_to_one_task() {
    let mut cluster = Cluster::start(&[1, 1]).await;
    let joined = "(SELECT id FROM customers ORDER BY id LIMIT 9) c \
                  LEFT JOIN (SELECT id FROM orders ORDER BY id LIMIT 900) o ON c.id = o.id";
    for sql in [
        format!("SELECT count(*), sum(o.id) FROM {joined}"),
        format!("SELECT o.id FROM {joined} ORDER BY o.id DESC LIMIT 3"),
    ] {
        for is_fused in [false, true] {
            cluster.fuse_stages(is_fused);
            assert_eq!(cluster.answer(&sql, HUGE).await.unwrap(), cluster.expected(&sql).await, "{sql}: {is_fused}");
        }
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_join_that_shares_a_side_hands_on_the_partitions_of_the_other() {
    let cluster = Cluster::start(&[1, 1]).await;
    let sql = "SELECT count(*), sum(o.id) FROM (SELECT id FROM customers ORDER BY id LIMIT 9) c \
               JOIN (SELECT id FROM orders ORDER BY id LIMIT 900) o ON c.id = o.id";
    let mut request = cluster.request(sql, HUGE).await;
    // By this size, Ballista's planner would divide the join, and each core would answer with a count.
    let key = "ballista.optimizer.broadcast_join_threshold_bytes".to_owned();
    request.settings.push(v1::Setting { key, value: "0".to_owned() });
    let events = cluster.submit(request).await;
    assert_eq!(read_answer(events).await.unwrap(), cluster.expected(sql).await);
    cluster.stop().await;
}

#[tokio::test]
async fn a_window_is_shuffled_by_its_partition() {
    let expected = ["1: 2 tasks", "2: 2 tasks reads 1 (2x2) result"];
    assert_eq!(graph("SELECT row_number() OVER (PARTITION BY item ORDER BY id) FROM orders").await, expected);
}

#[tokio::test]
async fn the_branches_of_a_union_are_tasks_of_one_stage() {
    let expected = ["1: 4 tasks result"];
    assert_eq!(graph("SELECT id FROM orders UNION ALL SELECT id FROM customers").await, expected);
}

#[tokio::test]
async fn stages_whose_rows_depend_on_chance_or_on_the_order_of_a_shuffle_are_known() {
    let rows = [
        ("SELECT item, count(*) FROM orders GROUP BY item", vec![true, true]),
        ("SELECT item, count(*) FROM orders WHERE random() < 0.5 GROUP BY item", vec![false, true]),
        (
            "SELECT amount, count(*) FROM (SELECT item, sum(id) AS amount FROM orders GROUP BY item) GROUP BY amount",
            vec![true, true, true],
        ),
        (
            "SELECT id, count(*) FROM (SELECT item, first_value(id) AS id FROM orders GROUP BY item) GROUP BY id",
            vec![false, false, true],
        ),
        // Nobody reads the last stage while it runs.
        ("SELECT item, random() FROM orders", vec![true]),
    ];
    for (sql, expected) in rows {
        let stages = plan(sql, HUGE).await.definition.stages;
        let found: Vec<bool> = stages.iter().map(|stage| stage.is_repeatable).collect();
        assert_eq!(found, expected, "{sql}");
    }
}

#[tokio::test]
async fn a_join_that_gives_out_unmatched_rows_of_a_collected_side_is_not_cut() {
    // NOT IN over keys that cannot be read twice: each task would let through what its own slice does not exclude.
    let sql = "SELECT name FROM customers WHERE country NOT IN (SELECT item FROM orders WHERE random() < 2)";
    let plan = plan(sql, HUGE).await;
    let shapes: Vec<Shape> = plan.stages.values().map(|stage| stage.shape).collect();
    assert_eq!(shapes, [Shape::Whole]);
}

#[tokio::test]
async fn a_join_with_a_small_left_side_is_cut_when_both_sides_are_divided() {
    let cluster = Cluster::start(&[1, 1]).await;
    for sql in [
        "SELECT name FROM customers c WHERE NOT EXISTS (SELECT id FROM orders o WHERE o.customer_id = c.id)",
        "SELECT c.name, count(o.id) FROM customers c LEFT JOIN orders o ON c.id = o.customer_id GROUP BY c.name",
        "SELECT c.name, count(o.id) FROM customers c LEFT JOIN orders o ON c.id > o.id + 9 GROUP BY c.name",
        "SELECT name FROM customers c WHERE NOT EXISTS (SELECT id FROM orders o WHERE o.id + 9 < c.id)",
        "SELECT name FROM customers c WHERE EXISTS (SELECT id FROM orders o WHERE o.item > c.country)",
    ] {
        for (scan_bytes, total, is_forced, is_divided) in [
            (100 << 20, 2, false, false),
            (100 << 20, 2, true, true),
            (100 << 20, 3, false, true),
            (HUGE, 2, false, true),
        ] {
            let mut request = cluster.request(sql, scan_bytes).await;
            request.settings.push(v1::Setting { key: "lake.divided_joins".to_owned(), value: is_forced.to_string() });
            let (id, cores) = (check(&request).unwrap(), Cores { total, largest: 1 });
            let plan = Planner::new().plan(&id, &app(), None, &request, cores, &SchedulerSettings::default()).unwrap();
            assert_eq!(plan.stages.len() > 1, is_divided, "{sql}");
            let events = cluster.submit(request).await;
            assert_eq!(read_answer(events).await.unwrap(), cluster.expected(sql).await, "{sql}");
        }
    }
    cluster.stop().await;
}

#[tokio::test]
async fn rows_beyond_the_first_of_their_key_are_dropped_before_a_shuffle_that_nothing_else_reads() {
    let ranked = |call: &str| format!("(SELECT id, item, amount, {call} AS n FROM orders)");
    let numbered = ranked("row_number() OVER (PARTITION BY item ORDER BY amount + 1 DESC, id)");
    let with_ties = ranked("rank() OVER (PARTITION BY item ORDER BY CAST(amount AS INT))");
    let with_nulls = ranked("rank() OVER (PARTITION BY customer_id ORDER BY item DESC NULLS LAST)");
    let with_call = ranked("rank() OVER (PARTITION BY item ORDER BY abs(amount))");
    let dense = ranked("dense_rank() OVER (PARTITION BY item ORDER BY amount)");
    let mut cluster = Cluster::start(&[1, 1]).await;
    cluster.fuse_stages(false);
    for (sql, is_limited) in [
        (format!("SELECT * FROM {numbered} WHERE n = 1"), true),
        (format!("SELECT * FROM {numbered} WHERE n = 3"), true),
        (format!("SELECT * FROM {with_ties} WHERE n <= 20"), true),
        (format!("SELECT * FROM {with_nulls} WHERE n <= 2"), true),
        (format!("SELECT * FROM {with_call} WHERE n <= 2"), false),
        (format!("SELECT * FROM {dense} WHERE n <= 2"), false),
        (format!("SELECT * FROM {numbered} WHERE n > 100"), false),
        (format!("SELECT * FROM {numbered} WHERE n = 1 UNION ALL SELECT * FROM {numbered} WHERE n > 100"), false),
    ] {
        let (request, cores) = (cluster.request(&sql, HUGE).await, Cores { total: 2, largest: 1 });
        let plan = Planner::new().plan(
            &check(&request).unwrap(),
            &app(),
            None,
            &request,
            cores,
            &SchedulerSettings::default(),
        );
        let stages = plan.unwrap().definition.stages;
        assert_eq!(stages[0].operators.contains("WindowGroupLimitExec"), is_limited, "{sql}");
        assert!(stages[0].is_repeatable, "{sql}");
        assert_eq!(cluster.answer(&sql, HUGE).await.unwrap(), cluster.expected(&sql).await, "{sql}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_stage_is_described_by_its_operators_and_nothing_of_the_users() {
    let sql = "SELECT item, count(*) FROM orders WHERE item <> 'secret' GROUP BY item ORDER BY item";
    let stages = plan(sql, HUGE).await.definition.stages;
    let found: Vec<&str> = stages.iter().map(|stage| stage.operators.as_str()).collect();
    assert!(found[0].contains("AggregateExec") && found[0].contains("FilterExec"), "{found:?}");
    assert!(found[1].contains("AggregateExec") && !found[1].contains("FilterExec"), "{found:?}");
    for operators in found {
        assert!(!["secret", "item", "orders", "Shuffle"].iter().any(|word| operators.contains(word)), "{operators}");
    }
}

#[tokio::test]
async fn a_small_query_is_not_cut() {
    let plan = plan("SELECT item, count(*) FROM orders GROUP BY item", 1_000).await;
    assert_eq!(plan.stages.len(), 1);
    assert_eq!(plan.stages.values().next().unwrap().shape, Shape::Whole);
    assert_eq!(plan.definition.stages[0].cores, 1);
}

#[tokio::test]
async fn a_query_that_parses_its_rows_is_cut_at_fewer_bytes() {
    for (key, scan_bytes, is_whole) in [
        ("upper(item)", 20 << 20, true),
        ("regexp_replace(item, '[0-9]', '')", 20 << 20, false),
        ("regexp_replace(item, '[0-9]', '')", 8 << 20, true),
    ] {
        let plan = plan(&format!("SELECT {key}, count(*) FROM orders GROUP BY 1"), scan_bytes).await;
        assert_eq!(plan.stages.values().any(|stage| stage.shape == Shape::Whole), is_whole, "{key} {scan_bytes}");
    }
}

#[tokio::test]
async fn masters_of_one_build_cut_a_query_alike_and_see_when_they_do_not() {
    let cluster = Cluster::start(&[]).await;
    let sql = "SELECT c.country, count(*) FROM orders o JOIN customers c ON o.customer_id = c.id GROUP BY c.country";
    let cut = |request: &v1::RunQueryRequest, total| {
        let cores = Cores { total, largest: 1 };
        let id = check(request).unwrap();
        let plan = Planner::new().plan(&id, &app(), None, request, cores, &SchedulerSettings::default()).unwrap();
        cut::accepted(&plan, cores)
    };
    let request = cluster.request(sql, 100 << 20).await;
    let first = cut(&request, 4);
    assert_eq!((first.total_cores, first.largest_cores), (4, 1));
    assert_eq!(cut(&request, 4), first);
    assert_ne!(cut(&request, 1).digest, first.digest, "one core is not worth a cut");
    let mut other = cluster.request(&sql.replace("count(*)", "max(o.id)"), 100 << 20).await;
    other.query_id.clone_from(&request.query_id);
    assert_ne!(cut(&other, 4).digest, first.digest, "the same stages do other work");
    cluster.stop().await;
}
