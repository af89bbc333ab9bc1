//! Tasks that read other parts of their input than their own partitions give the same answers, whatever is lost.

use lake_proto::v1;
use lake_scheduler_core::SizeLimits;

use super::cluster::{Cluster, HUGE, Reaction, app, launches, read_answer};
use super::leaders::{accepted, layouts};
use crate::SchedulerSettings;

/// Nine of ten orders have one customer, and some have none that exists.
const ORDERS: &str = "WITH o AS (SELECT id, amount, item, \
                      CASE WHEN id % 10 = 0 THEN customer_id * 2 ELSE 5 END AS buyer FROM orders)";
const JOIN: &str = "SELECT o.*, c.id AS found FROM o JOIN customers c ON o.buyer = c.id";

/// The tables of tests are large enough to be divided.
fn dividing() -> SchedulerSettings {
    let sizes = SizeLimits { skewed_bytes: 0, block_bytes: 0, ..SizeLimits::default() };
    SchedulerSettings { sizes, ..SchedulerSettings::default() }
}

async fn without_workers(settings: SchedulerSettings) -> Cluster {
    let mut cluster = Cluster::with(settings).await;
    cluster.partition_joins();
    cluster
}

/// Whether a stage was adapted, for a query that is repeatable. Its answer is that of plain DataFusion.
async fn is_adapted(cluster: &Cluster, query: &str, is_on: bool) -> bool {
    let sql = format!("{ORDERS} {query}");
    let before = launches(&cluster.sent()).len();
    let mut request = cluster.request(&sql, HUGE).await;
    request.settings.push(v1::Setting { key: "lake.adapted_stages".to_owned(), value: is_on.to_string() });
    let events = cluster.submit(request).await;
    assert_eq!(read_answer(events).await.unwrap(), cluster.expected(&sql).await, "{query}");
    launches(&cluster.sent()).iter().skip(before).any(|(_, launch)| launch.lineage != 0)
}

#[tokio::test]
async fn a_hot_key_is_divided_where_the_join_and_what_follows_it_permit_that() {
    let mut cluster = without_workers(dividing()).await;
    cluster.join(2, |_| Reaction::Work).await;
    assert!(is_adapted(&cluster, JOIN, true).await);
    assert!(!is_adapted(&cluster, JOIN, false).await);
    assert!(is_adapted(&cluster, &JOIN.replace("JOIN", "LEFT JOIN"), true).await);
    assert!(!is_adapted(&cluster, &JOIN.replace("JOIN", "RIGHT JOIN"), true).await);
    assert!(!is_adapted(&cluster, &JOIN.replace("JOIN", "FULL JOIN"), true).await);
    for query in [
        "SELECT * FROM o WHERE EXISTS (SELECT 1 FROM customers c WHERE c.id = o.buyer)",
        "SELECT * FROM o WHERE NOT EXISTS (SELECT 1 FROM customers c WHERE c.id = o.buyer)",
        "SELECT id FROM customers c WHERE EXISTS (SELECT 1 FROM o WHERE c.id = o.buyer)",
        "SELECT buyer, sum(o.id), max(item) FROM o JOIN customers c ON o.buyer = c.id GROUP BY buyer",
        "SELECT item, sum(o.id), max(amount) FROM o JOIN customers c ON o.buyer = c.id GROUP BY item",
        "SELECT item, rank() OVER (PARTITION BY buyer ORDER BY o.id) FROM o JOIN customers c ON o.buyer = c.id",
        "SELECT o.* FROM o JOIN customers c ON o.buyer = c.id ORDER BY o.id DESC LIMIT 17",
    ] {
        is_adapted(&cluster, query, true).await;
    }
    cluster.stop().await;
}

#[tokio::test]
async fn tiny_partitions_of_many_tasks_are_read_together() {
    let mut cluster = without_workers(SchedulerSettings::default()).await;
    cluster.plan_for(8);
    cluster.join(2, |_| Reaction::Work).await;
    assert!(is_adapted(&cluster, "SELECT buyer, count(*) FROM o GROUP BY buyer", true).await);
    assert!(is_adapted(&cluster, &JOIN.replace("JOIN", "FULL JOIN"), true).await);
    is_adapted(&cluster, "SELECT id, rank() OVER (PARTITION BY buyer ORDER BY id) FROM o", true).await;
    is_adapted(&cluster, "SELECT buyer, count(*) FROM o GROUP BY buyer ORDER BY buyer LIMIT 9", true).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_worker_that_is_lost_in_an_adapted_stage_changes_no_answer() {
    let mut cluster = without_workers(dividing()).await;
    let mut results = 0;
    // One task of the join is done, and all of its input is lost.
    let mortal = move |launch: &v1::LaunchTask| {
        results += u32::from(launch.is_result);
        if results == 2 { Reaction::Die } else { Reaction::Work }
    };
    cluster.join(1, mortal).await;
    let sql = format!("{ORDERS} {JOIN}");
    let events = cluster.submit(cluster.request(&sql, HUGE).await).await;
    until_both_results_are_launched(&cluster).await;
    cluster.join(1, |_| Reaction::Work).await;
    assert_eq!(read_answer(events).await.unwrap(), cluster.expected(&sql).await);
    assert!(launches(&cluster.sent()).iter().all(|(_, launch)| launch.is_result == (launch.lineage != 0)));
    cluster.stop().await;
}

#[tokio::test]
async fn leaders_that_would_decide_differently_never_mix_their_tasks() {
    // The settings of both leaders, whether the driver has the layout, and how many tasks of the join the second leader runs.
    let usual = SchedulerSettings::default;
    for (first, second, has_layout, expected) in [
        (dividing(), usual(), true, 1),
        (usual(), dividing(), true, 1),
        (dividing(), usual(), false, 2),
        (usual(), dividing(), false, 2),
    ] {
        let mut cluster = without_workers(first).await;
        let mut results = 0;
        let stops = move |launch: &v1::LaunchTask| {
            results += u32::from(launch.is_result);
            if results == 2 { Reaction::Ignore } else { Reaction::Work }
        };
        cluster.join(1, stops).await;
        let sql = format!("{ORDERS} {JOIN}");
        let request = cluster.request(&sql, HUGE).await;
        let mut events = cluster.submit(request.clone()).await;
        let accepted = Some(accepted(&mut events).await);
        until_both_results_are_launched(&cluster).await;
        cluster.change_leader(second, 1).await;
        let before = launches(&cluster.sent()).len();
        let layouts = if has_layout { layouts(&mut events) } else { Vec::new() };
        let request = v1::AttachQueryRequest { query: Some(request), accepted, attachment: 1, spent: None, layouts };
        let answer = cluster.scheduler.attach_query(app(), None, request).await.unwrap();
        assert_eq!(read_answer(answer).await.unwrap(), cluster.expected(&sql).await);
        let again = launches(&cluster.sent()).split_off(before);
        assert_eq!(again.len(), expected);
        let earlier = launches(&cluster.sent())[before - 1].1.lineage;
        assert!(again.iter().all(|(_, launch)| launch.is_result && (launch.lineage == earlier) == has_layout));
        cluster.stop().await;
    }
}

/// Map tasks report some of their blocks in one entry.
#[tokio::test]
async fn large_shuffles_get_more_partitions_and_tasks_than_cores() {
    let mut cluster = without_workers(dividing()).await;
    cluster.join(2, |_| Reaction::Work).await;
    for query in [
        JOIN,
        "SELECT id, max(item), sum(amount) FROM o GROUP BY id",
        "SELECT count(*), sum(a.id), max(b.item) FROM o a FULL JOIN o b ON a.id = b.id + 7",
        "SELECT id, item, rank() OVER (PARTITION BY id % 300 ORDER BY id) AS n FROM o ORDER BY n DESC, id LIMIT 50",
        "SELECT o.* FROM o JOIN customers c ON o.id = c.id WHERE c.country = 'DE'",
    ] {
        let before = launches(&cluster.sent()).len();
        let sql = format!("{ORDERS} {query}");
        let mut request = cluster.request(&sql, HUGE).await;
        for (key, value) in [("shuffle.partitions", "100"), ("adaptive.advisoryPartitionSizeInBytes", "4k")] {
            request.settings.push(v1::Setting { key: format!("spark.sql.{key}"), value: value.to_owned() });
        }
        assert_eq!(read_answer(cluster.submit(request).await).await.unwrap(), cluster.expected(&sql).await, "{query}");
        let sent = launches(&cluster.sent()).split_off(before);
        assert!(sent.iter().any(|(_, launch)| launch.output_partitions.len() == 100), "{query}");
        assert!(sent.iter().any(|(_, launch)| launch.task.as_ref().unwrap().task_index >= 2), "{query}");
    }
    cluster.stop().await;
}

async fn until_both_results_are_launched(cluster: &Cluster) {
    let results = |launches: Vec<(_, v1::LaunchTask)>| launches.iter().filter(|(_, launch)| launch.is_result).count();
    cluster.until("both tasks of the join", |log| results(launches(log)) >= 2).await;
}
