//! Stages leave out rows that a later join has no use for, and no answer shows it.

use lake_proto::v1;

use super::cluster::{Cluster, HUGE, Reaction, launches, read_answer};
use crate::SchedulerSettings;

/// Joins with a few of the customers.
const QUERIES: [&str; 6] = [
    "SELECT o.id, c.name FROM orders o JOIN customers c ON o.customer_id = c.id WHERE c.country = 'DE'",
    "SELECT id, amount FROM orders WHERE customer_id IN (SELECT id FROM customers WHERE country = 'DE')",
    // The filter passes the second stage of the aggregation, and the first one.
    "SELECT c.name, o.orders, o.amount FROM customers c JOIN \
     (SELECT customer_id, count(*) AS orders, sum(amount) AS amount FROM orders GROUP BY customer_id) o \
     ON o.customer_id = c.id WHERE c.country = 'DE'",
    "SELECT name FROM customers c WHERE country = 'DE' AND NOT EXISTS (SELECT id FROM orders WHERE customer_id = c.id)",
    // Customers without orders stay.
    "SELECT c.name, o.id FROM customers c LEFT JOIN orders o ON o.customer_id = c.id WHERE c.country = 'DE'",
    "SELECT c.country, count(*), sum(o.amount) FROM orders o JOIN customers c ON o.customer_id = c.id \
     WHERE c.name < 'customer-2' GROUP BY c.country",
];

async fn request(cluster: &Cluster, sql: &str, without_join_filters: bool) -> v1::RunQueryRequest {
    let task_policy =
        Some(v1::TaskPolicy { without_join_filters, without_speculation: true, ..v1::TaskPolicy::default() });
    v1::RunQueryRequest { task_policy, ..cluster.request(sql, HUGE).await }
}

#[tokio::test]
async fn fewer_rows_are_sent_for_the_same_answer() {
    let mut cluster = Cluster::start(&[1, 1]).await;
    cluster.partition_joins();
    for sql in QUERIES {
        let mut sent = Vec::new();
        for without_join_filters in [true, false] {
            let request = request(&cluster, sql, without_join_filters).await;
            let query = request.query_id.clone();
            let events = cluster.submit(request).await;
            assert_eq!(read_answer(events).await.unwrap(), cluster.expected(sql).await, "{sql}");
            sent.push(cluster.shuffled_rows(&query));
        }
        assert!(sent[1] * 4 < sent[0] * 3, "{sql}: {} rows are sent, {} without filters", sent[1], sent[0]);
    }
    cluster.stop().await;
}

#[tokio::test]
async fn rows_that_a_filter_has_left_are_one_for_other_tables_where_filters_are_chained() {
    let mut cluster = Cluster::start(&[1, 1]).await;
    cluster.partition_joins();
    let sql = "SELECT o.id, b.name FROM orders o JOIN customers b ON o.customer_id = b.id \
               JOIN customers c ON b.name = c.name WHERE c.country = 'DE'";
    let mut sent = Vec::new();
    for are_chained in [false, true] {
        let mut request = request(&cluster, sql, false).await;
        let value = are_chained.to_string();
        request.settings.push(v1::Setting { key: "lake.chained_join_filters".to_owned(), value });
        let query = request.query_id.clone();
        let events = cluster.submit(request).await;
        assert_eq!(read_answer(events).await.unwrap(), cluster.expected(sql).await);
        sent.push(cluster.shuffled_rows(&query));
    }
    assert!(sent[1] * 4 < sent[0] * 3, "{} rows are sent, {} without chains", sent[1], sent[0]);
    cluster.stop().await;
}

#[tokio::test]
async fn a_worker_lost_at_any_task_of_a_filtered_query_changes_no_answer() {
    for sql in [QUERIES[0], QUERIES[2]] {
        let mut undisturbed = Cluster::start(&[1, 1]).await;
        undisturbed.partition_joins();
        undisturbed.answer(sql, HUGE).await.unwrap();
        let tasks = launches(&undisturbed.sent()).len();
        undisturbed.stop().await;
        for dies_at in 0..tasks {
            let mut cluster = Cluster::with(SchedulerSettings::default()).await;
            cluster.partition_joins();
            let mut seen = 0;
            let mortal = move |_: &_| {
                seen += 1;
                if seen > dies_at { Reaction::Die } else { Reaction::Work }
            };
            cluster.join(1, mortal).await;
            cluster.join(1, |_| Reaction::Work).await;
            assert_eq!(cluster.answer(sql, HUGE).await.unwrap(), cluster.expected(sql).await, "lost at task {dies_at}");
            cluster.stop().await;
        }
    }
}

#[tokio::test]
async fn keys_that_turn_out_to_be_many_filter_nothing() {
    let mut cluster = Cluster::start(&[1, 1]).await;
    cluster.partition_joins();
    // Two thirds of the orders fulfil the condition, of which the plan expects a fifth.
    let sql =
        "SELECT a.id, b.item FROM orders a JOIN orders b ON a.id = b.id WHERE CAST(a.amount * 2 AS BIGINT) % 5 < 3";
    let mut sent = Vec::new();
    for without_join_filters in [true, false] {
        let request = request(&cluster, sql, without_join_filters).await;
        let query = request.query_id.clone();
        let events = cluster.submit(request).await;
        assert_eq!(read_answer(events).await.unwrap(), cluster.expected(sql).await);
        sent.push(cluster.shuffled_rows(&query));
    }
    assert_eq!(sent[0], sent[1]);
    cluster.stop().await;
}
