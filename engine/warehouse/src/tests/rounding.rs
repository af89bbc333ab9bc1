//! Fractions that become whole numbers.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn fractions_are_rounded_as_the_language_has_it() {
    for (language, cast, stored) in [(Language::DataFusion, "3|-3|3", "3"), (Language::Spark, "2|-2|2", "2")] {
        let client = client(language).await;
        let casts = "SELECT CAST(2.7 AS INT) AS a, CAST(-2.5 AS BIGINT) AS b, \
                     CAST(CAST(2.5 AS DECIMAL(3, 1)) AS INT) AS c";
        assert_eq!(client.run(casts).await, [cast], "{language:?}");
        client.run("CREATE TABLE gold.counts (n INT)").await;
        client.run("INSERT INTO gold.counts VALUES (2.7)").await;
        assert_eq!(client.run("SELECT n FROM gold.counts").await, [stored], "{language:?}");
        client.run("UPDATE gold.counts SET n = 2.6").await;
        assert_eq!(client.run("SELECT n FROM gold.counts").await, [stored], "{language:?}");
    }
}
