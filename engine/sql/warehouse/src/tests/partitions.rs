//! INSERT with Spark's PARTITION.

use super::*;

const ROWS: &str = "SELECT n, day, coalesce(shop, '-') AS shop FROM gold.sold ORDER BY n";

/// The column that is no partition column stands between the others.
async fn with_partitions() -> Client {
    let client = client(Language::Spark).await;
    let rows = "SELECT DATE '2026-03-01' AS day, 1 AS n, 'a' AS shop";
    client.run(&format!("CREATE TABLE gold.sold PARTITIONED BY (day, shop) AS {rows}")).await;
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_get_the_values_of_their_partition_and_the_others_from_the_query() {
    let client = with_partitions().await;
    for text in [
        "INSERT INTO gold.sold PARTITION (Shop = 7, day = '2026-03-02') VALUES (2)",
        "INSERT INTO gold.sold PARTITION (day = DATE '2026-03-03', shop) SELECT 3, 'b'",
        "INSERT INTO gold.sold PARTITION (day, shop) VALUES (DATE '2026-03-04', 4, 'c')",
    ] {
        assert_eq!(client.run(text).await, ["INSERT 0 1"], "{text}");
    }
    assert_eq!(client.run(ROWS).await, ["1|2026-03-01|a", "2|2026-03-02|7", "3|2026-03-03|b", "4|2026-03-04|c"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_rows_of_the_named_partition_are_replaced() {
    let client = with_partitions().await;
    for (n, shop) in [(2, r"'it\'s \\'"), (3, "NULL"), (4, r"'it\'s \\'"), (5, "''")] {
        let partition = format!("PARTITION (day = '2026-03-01', shop = {shop})");
        client.run(&format!("INSERT OVERWRITE TABLE gold.sold {partition} VALUES ({n})")).await;
    }
    assert_eq!(client.run(ROWS).await, ["1|2026-03-01|a", r"4|2026-03-01|it's \", "5|2026-03-01|-"]);
    client.run("INSERT INTO gold.sold VALUES (DATE '2026-03-02', 6, 'a')").await;
    client.run("INSERT OVERWRITE gold.sold PARTITION (day = '2026-03-01', shop) VALUES (7, 'b')").await;
    assert_eq!(client.run(ROWS).await, ["6|2026-03-02|a", "7|2026-03-01|b"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_is_not_clear_changes_nothing() {
    let client = with_partitions().await;
    for (text, words) in [
        ("INSERT INTO gold.sold PARTITION (n = 1) VALUES (NULL, 'a')", "no partition column"),
        ("INSERT INTO gold.sold PARTITION (shop = 'a', Shop = 'b') VALUES (NULL, 2)", "named twice"),
        ("INSERT INTO gold.sold (n, shop) PARTITION (shop = 'a') VALUES (2, 'b')", "named twice"),
        ("INSERT INTO gold.sold PARTITION (shop = 'a') VALUES (NULL, 2, 'b')", "3 values for 2 columns"),
        ("INSERT INTO gold.sold PARTITION (day = current_date()) VALUES (2, 'b')", "constants"),
    ] {
        let error = client.error(text).await;
        assert!(error.to_string().contains(words), "{text}: {error}");
    }
    let whole = "INSERT OVERWRITE gold.sold PARTITION (day = '2026-03-01', shop = 'a') VALUES (2)";
    client.session.begin();
    assert_eq!(client.error(whole).await.code(), "sql-unsupported");
    client.session.roll_back();
    assert_eq!(client.run(ROWS).await, ["1|2026-03-01|a"]);
}
