//! Orders that rest on a condition of another stage.

use super::cluster::{Cluster, HUGE};

const QUERIES: [&str; 6] = [
    "SELECT id, count(*) OVER (PARTITION BY name, country) FROM customers WHERE country = 'DE'",
    "SELECT id, count(*) OVER (PARTITION BY country) FROM customers WHERE country = 'DE'",
    "SELECT id, rank() OVER (PARTITION BY country, name ORDER BY id DESC) FROM customers WHERE country = 'DE'",
    "SELECT id, count(*) OVER (PARTITION BY id, customer_id) FROM orders WHERE id = customer_id",
    "SELECT o.id, count(*) OVER (PARTITION BY o.item, c.country) FROM orders o JOIN customers c \
     ON o.customer_id = c.id WHERE c.country = 'DE'",
    // The limit takes the order of the window's sort.
    "SELECT id, count(*) OVER (PARTITION BY id, country) FROM customers WHERE country = 'DE' ORDER BY id DESC LIMIT 5",
];

#[tokio::test]
async fn windows_over_constant_or_equal_keys_have_right_answers_when_they_are_cut() {
    let mut cluster = Cluster::start(&[1, 1]).await;
    for is_fused in [false, true] {
        cluster.fuse_stages(is_fused);
        for sql in QUERIES {
            let answer = cluster.answer(sql, HUGE).await.unwrap_or_else(|fault| panic!("{sql}: {fault:?}"));
            assert_eq!(answer, cluster.expected(sql).await, "{sql}");
        }
    }
    cluster.stop().await;
}
