//! Limits and offsets in stages that are not the last.

use super::cluster::{Cluster, HUGE};

const QUERIES: [&str; 2] = [
    "SELECT id % 3, count(*), sum(id) FROM q GROUP BY 1",
    "SELECT count(*) OVER (PARTITION BY c.country) FROM q LEFT JOIN customers c ON q.customer_id = c.id",
];

#[tokio::test]
async fn a_subquery_keeps_its_limit_and_offset_when_it_is_cut() {
    let cluster = Cluster::start(&[1, 1]).await;
    for (limit, ranks) in [("LIMIT 5", "n <= 5"), ("OFFSET 5", "n > 5"), ("LIMIT 5 OFFSET 3", "n BETWEEN 4 AND 8")] {
        for query in QUERIES {
            let sql = format!("WITH q AS (SELECT * FROM orders ORDER BY id DESC {limit}) {query}");
            // The oracle is plain DataFusion, which loses the order of an offset by itself.
            let ranked = "SELECT *, row_number() OVER (ORDER BY id DESC) AS n FROM orders";
            let reference = format!("WITH q AS (SELECT * FROM ({ranked}) WHERE {ranks}) {query}");
            let answer = cluster.answer(&sql, HUGE).await.unwrap_or_else(|fault| panic!("{sql}: {fault:?}"));
            assert_eq!(answer, cluster.expected(&reference).await, "{sql}");
        }
    }
    cluster.stop().await;
}
