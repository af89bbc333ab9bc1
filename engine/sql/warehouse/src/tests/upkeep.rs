//! Statements of Delta Lake.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_table_is_kept_in_order_by_statements_as_spark_has_them() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        for id in 3..6 {
            client.run(&format!("INSERT INTO gold.sales VALUES ({id}, 'Cy', 0.5)")).await;
        }
        let count = "SELECT count(id) AS n FROM gold.sales";
        assert_eq!(client.run(count).await, ["5"]);
        let done = client.run("OPTIMIZE gold.sales WHERE id > 0").await;
        assert!(done[0].starts_with("merged "), "{language:?} {done:?}");
        assert_eq!(client.run("optimize table Gold.Sales;").await, ["no files to merge"], "{language:?}");
        let clustered = client.run("OPTIMIZE gold.sales ZORDER BY (id)").await;
        assert!(clustered[0].contains("cluster"), "{language:?} {clustered:?}");

        let commits = client.run("DESCRIBE HISTORY gold.sales LIMIT 3").await;
        assert_eq!(commits.len(), 3, "{commits:?}");
        let first = client.run("DESC HISTORY gold.sales").await;
        let oldest = first.last().and_then(|line| line.split('|').next()).unwrap().to_owned();
        let rows = format!("SELECT count(id) AS n FROM gold.sales@v{}", oldest.parse::<i64>().unwrap() + 1);
        let before = client.run(&rows).await;

        let trial = client.session.prepare("VACUUM gold.sales RETAIN 168 HOURS DRY RUN").await.unwrap();
        assert_eq!(trial.columns().fields().len(), 1);
        let lines = answer(client.session.run(&trial, Vec::new()).await.unwrap()).await.unwrap();
        assert!(lines.len() == 2 && lines[0].starts_with("would remove 0 files"), "{lines:?}");
        let version = oldest.parse::<i64>().unwrap() + 1;
        let back = client.run(&format!("RESTORE TABLE gold.sales TO VERSION AS OF {version}")).await;
        assert!(back[0].contains(&format!("is as version {version} ")), "{language:?} {back:?}");
        assert_eq!(client.run(count).await, before, "{language:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_be_kept_in_order_is_refused_with_what_was_meant() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("CREATE VIEW gold.few AS SELECT id FROM gold.sales").await;
    for (text, class, words) in [
        ("OPTIMIZE gold.slaes", ErrorClass::NotFound, "did you mean 'gold.sales'?"),
        ("VACUUM gold.few", ErrorClass::InvalidJob, "is a view"),
        ("OPTIMIZE gold.sales NOW", ErrorClass::InvalidJob, "ZORDER BY"),
        ("OPTIMIZE gold.sales WHERE", ErrorClass::InvalidJob, "WHERE and a condition"),
        ("VACUUM gold.sales RETAIN soon HOURS", ErrorClass::InvalidJob, "RETAIN 168 HOURS"),
        ("VACUUM", ErrorClass::InvalidJob, "takes a table"),
        ("RESTORE gold.sales TO VERSION AS OF '2026-01-01'", ErrorClass::InvalidJob, "VERSION AS OF 12"),
        ("RESTORE gold.sales TO VERSION AS OF 99", ErrorClass::NotFound, "version"),
        ("DESCRIBE HISTORY gold.slaes", ErrorClass::NotFound, "gold.sales"),
    ] {
        let error = client.error(text).await;
        assert!(error.class() == class && error.to_string().contains(words), "{text}: {error}");
    }
    client.session.begin();
    assert!(client.error("OPTIMIZE gold.sales").await.to_string().contains("COMMIT first"));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_owners_run_statements_that_keep_a_table_in_order_and_readers_see_its_history() {
    let client = client(Language::DataFusion).await.with_sales().await;
    client.run("GRANT SELECT ON gold.sales TO ann").await;
    let session =
        |name: &str| client.warehouse.session_of(caller(User::Named(name.to_owned())), Language::DataFusion).unwrap();
    let (ann, bob) = (session("ann"), session("bob"));
    for text in [
        "OPTIMIZE gold.sales",
        "VACUUM gold.sales",
        "VACUUM gold.sales DRY RUN",
        "RESTORE gold.sales TO VERSION AS OF 0",
        "RESTORE gold.sales TO TIMESTAMP AS OF '2100-01-01'",
    ] {
        assert_eq!(run(&ann, text).await.unwrap_err().code(), "no-right", "{text}");
    }
    let history = "DESCRIBE HISTORY gold.sales LIMIT 1";
    assert_eq!(run(&ann, history).await.unwrap().len(), 1);
    assert_eq!(run(&bob, history).await.unwrap_err().code(), "no-right");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_checkpoint_of_a_statement_is_there_when_the_warehouse_is_closed() {
    let client = client(Language::Spark).await;
    client.run("CREATE TABLE gold.ticks (n INT)").await;
    for n in 0..10 {
        client.run(&format!("INSERT INTO gold.ticks VALUES ({n})")).await;
    }
    client.warehouse.close().await;
    let checkpoint = format!("lake/gold/ticks/_delta_log/{:020}.checkpoint.parquet", 10);
    assert!(client.directory.path().join(checkpoint).exists());
}

/// Makes the table, and gives it a row with each version up to 19: the next commit begins a merge.
async fn ticks(client: &Client, is_merged: bool) {
    client.run("CREATE TABLE gold.ticks (n INT)").await;
    client
        .run(&format!("ALTER TABLE gold.ticks SET TBLPROPERTIES ('delta.autoOptimize.autoCompact' = '{is_merged}')"))
        .await;
    while newest_ticks(client).await.version() < 19 {
        client.run("INSERT INTO gold.ticks VALUES (1)").await;
    }
    client.warehouse.beside.wait(newest_ticks(client).await.location()).await;
}

async fn newest_ticks(client: &Client) -> lake_engine_delta::Snapshot {
    client.warehouse.tables.open(&lake_engine_tables::catalog::named("gold.ticks")).await.unwrap().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn small_files_of_statements_are_merged_unless_the_table_says_no() {
    for is_merged in [true, false] {
        let client = client(Language::Spark).await;
        ticks(&client, is_merged).await;
        client.run("INSERT INTO gold.ticks VALUES (2)").await;
        let sum = "SELECT count(*) AS c, sum(n) AS s FROM gold.ticks";
        let before = client.run(sum).await;
        client.warehouse.close().await;
        let table = newest_ticks(&client).await;
        let files = table.live_files().await.unwrap().len();
        assert_eq!((table.version(), files == 1), (if is_merged { 21 } else { 20 }, is_merged));
        assert_eq!(client.run(sum).await, before);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_gives_way_to_a_transaction() {
    let client = client(Language::Spark).await;
    ticks(&client, true).await;
    let location = newest_ticks(&client).await.location().clone();
    // Until the transaction holds the table itself.
    let held = client.warehouse.beside.hold(&location).await;
    client.run("INSERT INTO gold.ticks VALUES (2)").await;
    client.session.begin();
    client.run("DELETE FROM gold.ticks WHERE n = 1").await;
    drop(held);
    client.warehouse.beside.wait(&location).await;
    assert_eq!(newest_ticks(&client).await.version(), 20);
    client.session.commit().await.unwrap();
    assert_eq!(client.run("SELECT n FROM gold.ticks").await, ["2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_written_into_the_folder_of_a_table_after_it_was_dropped() {
    let client = client(Language::Spark).await;
    ticks(&client, true).await;
    client.run("INSERT INTO gold.ticks VALUES (2)").await;
    client.run("DROP TABLE gold.ticks").await;
    let log = client.directory.path().join("lake/gold/ticks/_delta_log");
    for name in [format!("{:020}.checkpoint.parquet", 20), format!("{:020}.json", 21)] {
        assert!(log.join(&name).exists(), "{name}");
    }
}

#[tokio::test]
async fn a_schema_may_be_called_history() {
    for language in BOTH {
        let client = client(language).await;
        client.run("CREATE TABLE history.t (a INT)").await;
        assert_eq!(client.run("DESCRIBE history.t").await.len(), 1, "{language:?}");
        assert_eq!(client.run("DESCRIBE HISTORY history.t LIMIT 1").await.len(), 1, "{language:?}");
    }
}

#[test]
fn a_condition_means_in_spark_what_it_means_in_the_language_of_its_statement() {
    let condition = |language, text: &str| {
        let statement = statement::bind::Binder { language, schema: "gold" }.bind_sql(text).unwrap();
        let BoundStatement::Maintenance(Upkeep { work: Work::Optimize { condition, .. }, .. }) = statement else {
            panic!("{text}")
        };
        condition.unwrap()
    };
    let text = r#"OPTIMIZE t WHERE "Shop" = 'C:\new' ZORDER BY (a)"#;
    assert_eq!(condition(Language::DataFusion, text), r"`Shop` = 'C:\\new'");
    let text = r"OPTIMIZE t WHERE `Shop` = 'C:\\new'";
    assert_eq!(condition(Language::Spark, text), r"`Shop` = 'C:\\new'");
}

#[tokio::test(flavor = "multi_thread")]
async fn clones_and_feeds_take_the_right_to_read_and_other_commands_that_of_the_owner() {
    let client = client(Language::Spark).await.with_sales().await;
    client.run("GRANT CREATE ON SCHEMA gold TO ann").await;
    let ann = client.warehouse.session_of(caller(User::Named("ann".to_owned())), Language::Spark).unwrap();
    ann.answer_as_delta();
    let clone = "CREATE TABLE gold.mine SHALLOW CLONE gold.sales";
    for text in [clone, "SELECT * FROM table_changes('gold.sales', 0)"] {
        assert_eq!(run(&ann, text).await.unwrap_err().code(), "no-right", "{text}");
    }
    client.run("GRANT SELECT ON gold.sales TO ann").await;
    run(&ann, clone).await.unwrap();
    run(&ann, "VACUUM gold.mine").await.unwrap();
    for text in [
        "CREATE OR REPLACE TABLE gold.sales DEEP CLONE gold.mine",
        "CONVERT TO DELTA gold.files",
        "GENERATE symlink_format_manifest FOR TABLE gold.sales",
        "ALTER TABLE gold.sales DROP FEATURE checkConstraints",
        "VACUUM gold.sales",
    ] {
        assert_eq!(run(&ann, text).await.unwrap_err().code(), "no-right", "{text}");
    }
}
