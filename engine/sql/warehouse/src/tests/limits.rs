//! The size of a plan with its views.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_view_counts_for_each_use() {
    let uses = |view: &str| vec![format!("SELECT x FROM gold.{view}"); 45].join(" UNION ALL ");
    for language in BOTH {
        let client = client(language).await;
        client.run("CREATE VIEW gold.a AS SELECT 1 AS x").await;
        client.run(&format!("CREATE VIEW gold.b AS {}", uses("a"))).await;
        client.run(&format!("CREATE VIEW gold.c AS {}", uses("b"))).await;
        assert_eq!(client.error(&uses("c")).await.code(), "sql-too-large", "{language:?}");
    }
}
