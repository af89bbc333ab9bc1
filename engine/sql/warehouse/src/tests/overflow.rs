//! Integers that have no room in their type, in PostgreSQL's language.

use super::*;

async fn with_limits() -> Client {
    let client = client(Language::DataFusion).await;
    client.run("CREATE TABLE gold.limits (high INT NOT NULL, low INT, big BIGINT)").await;
    client.run("INSERT INTO gold.limits VALUES (2147483647, -2147483648, 9223372036854775807), (1, NULL, 1)").await;
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn what_fits_is_computed() {
    let client = with_limits().await;
    for (query, expected) in [
        ("SELECT max(high::bigint + 1) AS a, min(-high) AS b, sum(high) AS c", "2147483648|-2147483647|2147483648"),
        ("SELECT max(high + 3000000000) AS a, count(low + 1) AS b, max(high - 1) AS c", "5147483647|1|2147483646"),
    ] {
        assert_eq!(client.run(&format!("{query} FROM gold.limits")).await, [expected], "{query}");
    }
    let groups = "SELECT high - 1 AS n, count(*) AS c FROM gold.limits WHERE big < 1 + 1 GROUP BY high - 1";
    assert_eq!(client.run(groups).await, ["0|1"]);
    let plan = client.run("EXPLAIN SELECT high FROM gold.limits WHERE big < 1 + 1").await.join("\n");
    assert!(plan.contains("big < Int64(2)") && !plan.contains("checked_add"), "{plan}");
}
