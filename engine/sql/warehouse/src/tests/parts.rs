//! Answers that several readers share.

use super::*;

async fn newest(client: &Client) -> i64 {
    let table = TableName { schema: "gold".to_owned(), table: "sales".to_owned() };
    client.warehouse.history(&table, &User::Administrator, 1).await.unwrap().commits[0].version
}

#[tokio::test(flavor = "multi_thread")]
async fn parts_have_each_row_of_one_version_once() {
    let client = client(Language::DataFusion).await.with_sales().await;
    for id in 3..6 {
        client.run(&format!("INSERT INTO gold.sales VALUES ({id}, 'Cy', 0.5)")).await;
    }
    let prepared = client.session.prepare("SELECT s.id + 1 AS n FROM gold.sales AS s WHERE id > $1").await.unwrap();
    let parameters = vec![ScalarValue::Int64(Some(1))];
    // A small answer is read as a whole.
    assert!(client.session.parts(&prepared, parameters.clone()).await.unwrap().is_empty());
    let version = newest(&client).await;
    client.run("INSERT INTO gold.sales VALUES (100, 'Di', 0.5)").await;
    client.warehouse.remember_answers(64 << 20);
    let mut rows = Vec::new();
    for number in 0..2 {
        let part = prepared.part(Part { version, number, count: 2 });
        let found = answer(client.session.run(&part, parameters.clone()).await.unwrap()).await.unwrap();
        assert!((1..4).contains(&found.len()), "{found:?}");
        rows.extend(found);
    }
    rows.sort_unstable();
    assert_eq!(rows, ["3", "4", "5", "6"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn open_parts_do_not_wait_for_each_other_and_other_queries_of_their_client_do() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let (longest_wait, longest_pause) = (Duration::from_millis(1), Duration::ZERO);
    let limits = QueryLimits { at_once: 1, longest_wait, longest_pause, memory_bytes: 64 << 20, most_rows: 0 };
    client.warehouse.limit(limits, Default::default());
    let prepared = client.session.prepare("SELECT id FROM gold.sales").await.unwrap();
    let version = newest(&client).await;
    let part = |number| prepared.part(Part { version, number, count: 2 });
    let open = client.session.run(&part(0), Vec::new()).await.unwrap();
    assert!(client.session.run(&part(1), Vec::new()).await.is_ok());
    assert_eq!(client.error("SELECT id FROM gold.sales").await.code(), "query-queue");
    drop(open);
    assert_eq!(client.run("SELECT count(*) AS n FROM gold.sales").await, ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_of_several_rows_together_has_no_parts() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("CREATE VIEW gold.few AS SELECT id FROM gold.sales").await;
    for text in [
        "SELECT id FROM gold.sales ORDER BY id",
        "SELECT id FROM gold.sales LIMIT 1",
        "SELECT DISTINCT id FROM gold.sales",
        "SELECT count(*) AS n FROM gold.sales",
        "SELECT row_number() OVER (ORDER BY id) AS n FROM gold.sales",
        "SELECT id FROM gold.sales WHERE id IN (SELECT max(id) FROM gold.sales)",
        "SELECT id FROM gold.sales UNION ALL SELECT id FROM gold.sales",
        "SELECT id FROM gold.few",
        "SELECT 1 AS id",
    ] {
        let part = client.session.prepare(text).await.unwrap().part(Part { version: 1, number: 0, count: 2 });
        let error = client.session.run(&part, Vec::new()).await.err().unwrap_or_else(|| panic!("{text}"));
        assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "columns-changed"), "{text}");
    }
}
