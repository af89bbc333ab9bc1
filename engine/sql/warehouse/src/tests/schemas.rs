//! Schemas that go with all that is in them.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_schema_takes_its_tables_and_views_along_and_no_others() {
    for language in BOTH {
        let client = client(language).await.with_sales().await;
        client.run("CREATE TABLE gold.costs AS SELECT 1 AS n").await;
        client.run("CREATE VIEW gold.totals AS SELECT n FROM gold.costs").await;
        client.run("CREATE TABLE golden.kept AS SELECT 7 AS n").await;
        assert_eq!(client.run("DROP SCHEMA gold CASCADE").await, ["DROP SCHEMA"]);
        assert_eq!(client.run("SHOW SCHEMAS").await, ["golden"], "{language:?}");
        assert_eq!(client.run("SHOW TABLES").await, ["golden|kept|table|"], "{language:?}");
        // The files stay for those that still read them, and a new table of the name has none of their rows.
        assert!(client.directory.path().join("lake/gold/sales/_delta_log").exists());
        client.run("CREATE TABLE gold.sales AS SELECT 3 AS id").await;
        assert_eq!(client.run("SELECT * FROM gold.sales").await, ["3"], "{language:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_schema_goes_at_the_end_of_its_transaction() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let (other, read) = (client.warehouse.session(Language::DataFusion).unwrap(), "SELECT count(*) FROM gold.sales");
    client.session.begin();
    client.run("CREATE TABLE gold.costs AS SELECT 1 AS n").await;
    client.run("DROP SCHEMA gold CASCADE").await;
    assert_eq!(client.error(read).await.code(), "table");
    assert_eq!(run(&other, read).await.unwrap(), ["2"]);
    client.session.commit().await.unwrap();
    assert_eq!(run(&other, read).await.unwrap_err().code(), "table");
    assert!(client.warehouse.entries().await.unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_schema_stays_whole_while_it_has_a_table_of_another_user() {
    let client = client(Language::DataFusion).await.with_sales().await;
    let ann = client.warehouse.session_of(caller(User::Named("ann".to_owned())), Language::DataFusion).unwrap();
    client.run("GRANT CREATE ON DATABASE lake TO ann").await;
    run(&ann, "CREATE TABLE gold.mine AS SELECT 1 AS n").await.unwrap();
    assert_eq!(run(&ann, "DROP SCHEMA gold CASCADE").await.unwrap_err().code(), "no-right");
    assert_eq!(client.run("SHOW TABLES").await, ["gold|mine|table|", "gold|sales|table|"]);
    client.run("ALTER TABLE gold.sales OWNER TO ann").await;
    run(&ann, "DROP SCHEMA gold CASCADE").await.unwrap();
    assert!(client.warehouse.entries().await.unwrap().is_empty());
}

#[tokio::test]
async fn a_database_of_spark_is_a_schema() {
    let client = client(Language::Spark).await;
    client.run("CREATE DATABASE Shop").await;
    client.run("CREATE DATABASE IF NOT EXISTS shop").await;
    assert_eq!(client.error("CREATE DATABASE shop").await.code(), "schema-exists");
    assert_eq!(client.error("CREATE DATABASE far LOCATION 'elsewhere'").await.code(), "sql-unsupported");
    client.run("CREATE TABLE shop.orders AS SELECT 1 AS n").await;
    client.run("CREATE DATABASE kept").await;
    client.run("DROP DATABASE shop CASCADE").await;
    assert_eq!(client.run("SHOW DATABASES").await, ["kept"]);
}
