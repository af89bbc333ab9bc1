//! Decimal constants beside doubles.

use super::*;

/// As the gateway writes `9999999999999999.99`.
const LONG: &str = "CAST('9999999999999999.99' AS DECIMAL(18, 2))";

#[tokio::test(flavor = "multi_thread")]
async fn a_decimal_constant_beside_a_double_is_a_double() {
    let client = client(Language::DataFusion).await;
    client.run("CREATE TABLE gold.stars AS SELECT 1e20 AS mass UNION ALL SELECT 0.5").await;
    for condition in [
        format!("mass > {LONG}"),
        format!("-{LONG} > -mass"),
        format!("mass BETWEEN 0 AND {LONG}"),
        format!("mass IN (0.5, {LONG})"),
        format!("coalesce(mass, {LONG}) = 1e20"),
        format!("greatest(mass, {LONG}) = 1e20"),
        format!("CASE WHEN mass > 1 THEN mass ELSE {LONG} END = 1e20"),
    ] {
        let found = client.run(&format!("SELECT count(*) AS n FROM gold.stars WHERE {condition}")).await;
        assert_eq!(found, ["1"], "{condition}");
    }
    let largest = format!("SELECT max(m) = 1e20 AS m FROM (SELECT coalesce(mass, {LONG}) AS m FROM gold.stars) AS t");
    assert_eq!(client.run(&largest).await, ["true"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_decimal_constant_keeps_its_digits_beside_written_numbers() {
    let client = client(Language::DataFusion).await;
    let text = format!("SELECT {LONG} < 1e16 AS a, {LONG} < 1e20 AS b, {LONG} < 1e300 AS c, {LONG} > 0.5 AS d");
    assert_eq!(client.run(&text).await, ["true|true|true|true"]);
}
