//! Small stages run inside the tasks that read them, and no answer shows it.

use lake_proto::v1;

use super::answers::QUERIES;
use super::cluster::{Cluster, HUGE, Reaction, app, launches, read_answer};
use crate::SchedulerSettings;
use crate::choice::Cluster as Cores;
use crate::plan::{Planner, check};

const JOINED: &str = "SELECT o.id, c.name FROM orders o JOIN customers c ON o.customer_id = c.id";
const SORTED_GROUPS: &str = "SELECT item, count(*) FROM orders GROUP BY item ORDER BY item";
/// Many customers have the same country.
const NUMBERED: &str = "SELECT c.id, c.n, o.amount FROM \
                        (SELECT id, row_number() OVER (ORDER BY country) AS n FROM customers) c CROSS JOIN orders o";
/// Its `NOT IN` cannot be cut, because the keys cannot be read twice.
const EXCLUDED: &str = "SELECT country, count(*) FROM customers WHERE country NOT IN \
                        (SELECT item FROM orders WHERE item IS NOT NULL AND random() < 2) GROUP BY country";
const MORE_QUERIES: [&str; 9] = [
    JOINED,
    SORTED_GROUPS,
    EXCLUDED,
    "SELECT name FROM customers WHERE country NOT IN (SELECT item FROM orders) UNION ALL SELECT item FROM orders",
    "SELECT c.name, count(o.id) FROM customers c LEFT JOIN orders o ON c.id = o.customer_id GROUP BY c.name",
    "SELECT o.id, t.n FROM orders o JOIN (SELECT id % 7 AS k, count(*) AS n FROM customers GROUP BY id % 7) t \
     ON o.customer_id = t.k",
    "SELECT o.id FROM orders o JOIN (SELECT id FROM customers ORDER BY id DESC LIMIT 30) c ON o.customer_id = c.id",
    "SELECT count(*), sum(o.id) FROM orders o JOIN customers c ON o.customer_id = c.id WHERE c.country = 'DE'",
    "SELECT n, count(*) FROM (SELECT customer_id, count(*) AS n FROM orders GROUP BY customer_id) GROUP BY n",
];

/// With these settings no scan is small.
fn all_large() -> SchedulerSettings {
    SchedulerSettings { bytes_per_core: 1, ..SchedulerSettings::default() }
}

/// The tasks of each stage.
fn tasks(request: &v1::RunQueryRequest, settings: &SchedulerSettings) -> Vec<u32> {
    let (id, cores) = (check(request).unwrap(), Cores { total: 2, largest: 1 });
    let plan = Planner::new().plan(&id, &app(), None, request, cores, settings).unwrap();
    plan.definition.stages.iter().map(|stage| stage.tasks).collect()
}

#[tokio::test]
async fn small_stages_are_fused_and_large_ones_stay() {
    let mut cluster = Cluster::start(&[]).await;
    let by_chance = JOINED.replace("customers", "(SELECT * FROM customers WHERE random() < 0.5)");
    let rows = [
        // query, not fused, fused, fused where no scan is small
        (JOINED, vec![2, 2], vec![2], vec![2, 2]),
        (SORTED_GROUPS, vec![2, 2, 1], vec![1], vec![2, 1]),
        ("SELECT item, count(*) FROM orders GROUP BY item", vec![2, 2], vec![2, 2], vec![2, 2]),
        // Each task would draw other customers.
        (by_chance.as_str(), vec![2, 2], vec![2, 2], vec![2, 2]),
        // Each task could give them other numbers.
        (NUMBERED, vec![2, 1, 2], vec![1, 2], vec![2, 1, 2]),
    ];
    for (sql, plain, fused, large) in rows {
        cluster.fuse_stages(false);
        assert_eq!(tasks(&cluster.request(sql, HUGE).await, &SchedulerSettings::default()), plain, "{sql}");
        cluster.fuse_stages(true);
        let request = cluster.request(sql, HUGE).await;
        assert_eq!(tasks(&request, &SchedulerSettings::default()), fused, "{sql}");
        assert_eq!(tasks(&request, &all_large()), large, "{sql}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_join_that_cannot_be_cut_has_a_task_of_its_own_when_the_rest_is_large() {
    let mut cluster = Cluster::start(&[]).await;
    let settings = SchedulerSettings::default();
    assert_eq!(tasks(&cluster.request(EXCLUDED, HUGE).await, &settings), [1]);
    cluster.fuse_stages(true);
    assert_eq!(tasks(&cluster.request(EXCLUDED, HUGE).await, &settings), [1, 2]);
    assert_eq!(tasks(&cluster.request(EXCLUDED, 100 << 20).await, &settings), [1]);
    cluster.stop().await;
}

async fn compare(mut cluster: Cluster) {
    cluster.fuse_stages(true);
    cluster.join(1, |_| Reaction::Work).await;
    cluster.join(2, |_| Reaction::Work).await;
    for sql in QUERIES.into_iter().chain(MORE_QUERIES) {
        let answer = cluster.answer(sql, HUGE).await.unwrap_or_else(|fault| panic!("{sql}: {fault:?}"));
        assert_eq!(answer, cluster.expected(sql).await, "{sql}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn with_fused_stages_all_answers_are_right() {
    compare(Cluster::with(SchedulerSettings::default()).await).await;
}

#[tokio::test]
async fn with_fused_stages_and_partitioned_joins_all_answers_are_right() {
    let mut cluster = Cluster::with(SchedulerSettings::default()).await;
    cluster.partition_joins();
    compare(cluster).await;
}

#[tokio::test]
async fn with_fused_stages_over_large_scans_all_answers_are_right() {
    compare(Cluster::with(all_large()).await).await;
}

#[tokio::test]
async fn a_worker_lost_at_any_task_of_a_fused_query_changes_no_answer() {
    for (sql, settings) in [(QUERIES[2], SchedulerSettings::default()), (SORTED_GROUPS, all_large())] {
        for dies_at in 0..3 {
            let mut cluster = Cluster::with(settings.clone()).await;
            cluster.fuse_stages(true);
            let mut seen = 0;
            let mortal = move |_: &_| {
                seen += 1;
                if seen > dies_at { Reaction::Die } else { Reaction::Work }
            };
            cluster.join(1, mortal).await;
            cluster.join(1, |_| Reaction::Work).await;
            let request = cluster.request(sql, HUGE).await;
            let planned: u32 = tasks(&request, &settings).iter().sum();
            let answer = read_answer(cluster.submit(request).await).await.unwrap();
            assert_eq!(answer, cluster.expected(sql).await, "{sql}: lost at task {dies_at}");
            let launched = u32::try_from(launches(&cluster.sent()).len()).unwrap();
            assert!(dies_at > 0 || launched > planned, "{sql}: no task ran again");
            cluster.stop().await;
        }
    }
}
