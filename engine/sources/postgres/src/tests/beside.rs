//! Other sessions change the table before, while and after it is read; nobody loses rows or has to wait for us.

use datafusion::common::runtime::SpawnedTask;
use datafusion::physical_plan::ExecutionPlanProperties;
use lake_proto::ErrorClass;

use super::faults::check;
use super::*;
use crate::connect;

const WAITING: &str =
    "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";

/// Another session, with a transaction open.
async fn writer(database: &Database, sql: &str) -> (tokio_postgres::Client, SpawnedTask<()>) {
    let url = database.server.url(&database.name);
    let (client, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
    let connection = SpawnedTask::spawn(async move { connection.await.unwrap_or_default() });
    client.batch_execute(&format!("BEGIN; {sql}")).await.unwrap();
    (client, connection)
}

fn wait_for_waiters(database: &Database, number: &str) {
    while database.value(WAITING) != number {
        std::thread::yield_now();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_table_that_is_being_reloaded_is_waited_for_and_read_whole() {
    let database = Database::new(
        "CREATE TABLE daily (id integer); INSERT INTO daily SELECT i FROM generate_series(1, 10) i; \
         CREATE TABLE other (id integer); CREATE VIEW recent AS SELECT * FROM other",
    );
    for (source, reload) in [
        (table("daily"), "TRUNCATE daily; INSERT INTO daily SELECT i FROM generate_series(1, 2000) i"),
        (query("SELECT * FROM daily"), "TRUNCATE daily; INSERT INTO daily SELECT i FROM generate_series(1, 2000) i"),
        (table("recent"), "TRUNCATE other; INSERT INTO other SELECT i FROM generate_series(1, 2000) i"),
        (
            table("daily"),
            "CREATE TABLE fresh AS SELECT i AS id FROM generate_series(1, 2000) i; DROP TABLE daily; \
             ALTER TABLE fresh RENAME TO daily",
        ),
    ] {
        let (client, _connection) = writer(&database, reload).await;
        let stores = Arc::clone(&database.stores);
        let opening = SpawnedTask::spawn(async move { provider(stores, "src_under_test", &source).await });
        wait_for_waiters(&database, "1");
        client.batch_execute("COMMIT").await.unwrap();
        let context = database.session(opening.await.unwrap().unwrap());
        let read = context.sql("SELECT count(*) FROM t").await.unwrap().collect().await.unwrap();
        assert_eq!(integers(&read), [2000], "{reload}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_read_gives_way_to_a_migration_that_waits_for_it() {
    let database = Database::new("CREATE TABLE orders (id integer); INSERT INTO orders VALUES (1), (2)");
    let context = database.session(database.provider(&table("orders")).await.unwrap());
    let (client, _connection) = writer(&database, "SELECT 1").await;
    let migration = SpawnedTask::spawn(async move {
        client.batch_execute("ALTER TABLE orders ADD COLUMN note text; COMMIT").await.unwrap();
    });
    wait_for_waiters(&database, "1");
    let plan = context.sql("SELECT * FROM t").await.unwrap();
    let error = EngineError::from(plan.collect().await.unwrap_err());
    check(&error, ErrorClass::Unavailable, "source-locked", &["55P03", "ALTER TABLE"]);
    // The step ends with this error, and its snapshot with the step.
    drop(context);
    migration.await.unwrap();
    assert_eq!(database.integers(&table("orders"), "SELECT count(*), count(note) FROM t").await, [2, 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_step_that_reads_two_tables_gives_way_to_a_migration_of_both() {
    let database = Database::new("CREATE TABLE orders (id integer); CREATE TABLE customers (id integer)");
    let orders = database.provider(&table("orders")).await.unwrap();
    // The migration has the one table and waits for the other, and the step the other way round.
    let (client, _connection) = writer(&database, "ALTER TABLE customers ADD COLUMN note text").await;
    let migration = SpawnedTask::spawn(async move {
        client.batch_execute("ALTER TABLE orders ADD COLUMN note text; COMMIT").await.unwrap();
    });
    wait_for_waiters(&database, "1");
    let error = failure(database.provider(&table("customers")).await);
    check(&error, ErrorClass::Unavailable, "source-locked", &["55P03", "gives way"]);
    drop(orders);
    migration.await.unwrap();
    assert_eq!(database.integers(&table("customers"), "SELECT count(*), count(note) FROM t").await, [0, 0]);
}

#[tokio::test]
async fn a_pooled_connection_is_left_as_it_was_and_refused_wishes_are_given_up() {
    let database = Database::new("SELECT 1");
    database.psql(&format!("ALTER DATABASE {} SET statement_timeout = '30s'", database.name));
    let mut session = connect::open(&database.stores.connection("crm").unwrap(), "crm").await.unwrap();
    // Of a version whose settings this server may not know.
    session.server_version = 99;
    session.begin().await.unwrap();
    let setting = async |name: &str| -> String {
        let row = session.client().query_one("SELECT current_setting($1)", &[&name]).await.unwrap();
        row.get(0)
    };
    assert_eq!((setting("statement_timeout").await, setting("TimeZone").await), ("0".to_owned(), "UTC".to_owned()));
    session.run("COMMIT").await.unwrap();
    assert_eq!((setting("statement_timeout").await, setting("lock_timeout").await), ("30s".to_owned(), "0".to_owned()));
}

#[tokio::test]
async fn not_null_counts_where_the_server_warrants_it() {
    let database = Database::new(
        "CREATE TABLE parent (id integer NOT NULL, code text); CREATE TABLE child () INHERITS (parent); \
         ALTER TABLE ONLY parent ALTER code SET NOT NULL; INSERT INTO child VALUES (1, NULL); \
         CREATE TABLE parts (id integer NOT NULL, code text) PARTITION BY LIST (id); \
         CREATE TABLE part PARTITION OF parts DEFAULT; INSERT INTO parts VALUES (1, NULL)",
    );
    for name in ["parent", "parts"] {
        let provider = database.provider(&table(name)).await.unwrap();
        let nullable: Vec<bool> = provider.schema.fields().iter().map(|field| field.is_nullable()).collect();
        assert_eq!(nullable, [false, true], "{name}");
        assert_eq!(database.integers(&table(name), "SELECT count(*), count(code) FROM t").await, [1, 0]);
    }
}

#[tokio::test]
async fn in_one_process_a_source_takes_as_many_connections_as_there_are_cores() {
    let database = Database::new("CREATE TABLE w (id integer); INSERT INTO w SELECT i FROM generate_series(1, 1000) i");
    let provider = database.provider(&by(table("w"), "id", 100)).await.unwrap();
    assert_eq!(provider.pieces.len(), 100);
    let context = database.session_on(2, provider);
    let plan = context.sql("SELECT id FROM t").await.unwrap().create_physical_plan().await.unwrap();
    assert_eq!(plan.output_partitioning().partition_count(), 2);
    let read = context.sql("SELECT count(*), sum(id) FROM t").await.unwrap().collect().await.unwrap();
    assert_eq!(integers(&read), [1000, 500_500]);
}
