//! What is shown of tables and views, and of views that lose their tables.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn views_definitions_and_details_are_shown() {
    for language in BOTH {
        let client = client(language).await;
        client.run("CREATE TABLE gold.counts (id BIGINT NOT NULL, n INT)").await;
        client.run("INSERT INTO gold.counts VALUES (1, 2)").await;
        let view = "CREATE VIEW gold.ids AS SELECT id FROM gold.counts";
        client.run(view).await;
        assert_eq!(client.run("SHOW VIEWS IN gold").await, ["gold|ids|view|"], "{language:?}");
        let table = "CREATE TABLE `gold`.`counts` (`id` bigint NOT NULL, `n` int)";
        assert_eq!(client.run("SHOW CREATE TABLE gold.counts").await, [table]);
        assert_eq!(client.run("SHOW CREATE VIEW gold.ids").await, [view]);
        client.run("ALTER TABLE gold.ids RENAME TO numbers").await;
        assert_eq!(client.run("SHOW CREATE TABLE gold.numbers").await, [view.replace("ids", "numbers")]);
        let detail = client.run("DESCRIBE DETAIL gold.counts").await.join("");
        let cells: Vec<&str> = detail.split('|').collect();
        assert_eq!((cells[0], cells[2], cells[6]), ("delta", "gold.counts", "1"), "{detail}");
        assert!(cells[9].starts_with("20") && cells[10].starts_with("20"), "{detail}");
        assert!(cells[11].parse::<i32>().is_ok() && cells[12].parse::<i32>().is_ok(), "{detail}");
        let of_view = client.error("DESCRIBE DETAIL gold.numbers").await.to_string();
        assert!(of_view.contains("is a view, and has no files"), "{of_view}");
        for text in ["SHOW CREATE TABLE gold.nothing", "DESCRIBE DETAIL gold.nothing"] {
            assert_eq!(client.error(text).await.class(), ErrorClass::NotFound, "{text}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn taking_a_name_away_warns_of_its_views_and_another_table_may_take_it() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("CREATE VIEW gold.ids AS SELECT id FROM gold.sales").await;
    client.run("CREATE VIEW gold.other AS SELECT 1 AS sales").await;
    client.run("CREATE TABLE gold.next AS SELECT 7 AS id").await;
    client.run("ALTER TABLE gold.sales RENAME TO backup").await;
    let warning = client.session.take_warning().unwrap();
    assert!(warning.starts_with("views that read gold.sales") && warning.ends_with(": gold.ids"), "{warning}");
    client.run("ALTER TABLE gold.next RENAME TO sales").await;
    client.run("DROP TABLE gold.backup").await;
    assert_eq!(client.session.take_warning(), None);
    assert_eq!(client.run("SELECT id FROM gold.ids").await, ["7"]);
    client.run("DROP TABLE gold.sales").await;
    assert_eq!(client.session.take_warning(), Some(warning));
}
