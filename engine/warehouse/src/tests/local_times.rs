//! Stored times in a session of PostgreSQL's language that is not in UTC.

use super::*;

/// It is 22:04 of the day before there.
async fn in_honolulu() -> Client {
    let client = client(Language::DataFusion).await;
    client.run("CREATE TABLE gold.orders AS SELECT CAST('2026-03-01T08:04:00Z' AS TIMESTAMPTZ) AS placed").await;
    client.run("SET TIME ZONE 'Pacific/Honolulu'").await;
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn days_and_hours_of_a_column_are_those_of_the_session() {
    let client = in_honolulu().await;
    for (value, expected) in [
        ("placed::date", "2026-02-28"),
        ("placed::timestamp", "2026-02-28T22:04:00"),
        ("extract(hour FROM placed)", "22"),
        ("to_char(placed, '%d %H')", "28 22"),
        ("date_trunc('day', placed)", "2026-02-28T10:00:00Z"),
        ("(date_trunc('month', placed) + INTERVAL '1 month')::date", "2026-03-01"),
        ("(placed AT TIME ZONE 'UTC')::date", "2026-03-01"),
    ] {
        assert_eq!(client.run(&format!("SELECT {value} AS v FROM gold.orders")).await, [expected], "{value}");
    }
    let days = "SELECT placed::date AS d, count(*) AS n FROM gold.orders GROUP BY 1";
    assert_eq!(client.run(days).await, ["2026-02-28|1"]);
    client.run("SET TIME ZONE 'UTC'").await;
    assert_eq!(client.run(days).await, ["2026-03-01|1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_column_is_compared_with_is_in_the_zone_of_the_session() {
    let client = in_honolulu().await;
    for condition in [
        "placed < '2026-03-01'",
        "placed < DATE '2026-03-01'",
        "TIMESTAMP '2026-03-01 00:00:00' > placed",
        "placed BETWEEN '2026-02-28' AND '2026-03-01'",
        "placed IN ('2026-02-28 22:04:00', '2026-01-01 00:00:00')",
        "placed::date = '2026-02-28'",
    ] {
        let count = format!("SELECT count(*) AS n FROM gold.orders WHERE {condition}");
        assert_eq!(client.run(&count).await, ["1"], "{condition}");
    }
    client.run("DELETE FROM gold.orders WHERE placed < '2026-03-01'").await;
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.orders").await, ["0"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_has_the_offset_before_it_and_an_overlap_the_one_after_it() {
    let client = client(Language::DataFusion).await;
    client.run("SET TIME ZONE 'Europe/Berlin'").await;
    for (local, expected) in [
        ("2026-03-29 02:30:00", "2026-03-29T01:30:00Z"),
        ("2026-10-25 02:30:00", "2026-10-25T01:30:00Z"),
        ("2026-10-25 01:30:00", "2026-10-24T23:30:00Z"),
    ] {
        for value in ["t::timestamptz", "t::timestamp::timestamptz"] {
            let query = format!("SELECT ({value}) AT TIME ZONE 'UTC' AS v FROM (VALUES ('{local}')) AS times(t)");
            assert_eq!(client.run(&query).await, [expected], "{query}");
        }
    }
    let error = client.error("SELECT 'in the morning'::timestamptz AS v").await;
    assert!(error.to_string().contains("in the morning"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_view_counts_in_the_zone_of_its_reader() {
    let client = in_honolulu().await;
    client.run("CREATE VIEW gold.days AS SELECT placed::date AS d FROM gold.orders").await;
    client.run("CREATE VIEW gold.above AS SELECT d FROM gold.days").await;
    assert_eq!(client.run("SELECT d FROM gold.above").await, ["2026-02-28"]);
    client.run("SET TIME ZONE 'UTC'").await;
    assert_eq!(client.run("SELECT d FROM gold.above").await, ["2026-03-01"]);
}
