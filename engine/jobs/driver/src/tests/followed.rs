//! Tables that follow those of a real PostgreSQL by its log, run by run.

use lake_engine_postgres::wal;
use lake_engine_testing::postgres::{PASSWORD, Server};
use lake_job::{DatabaseSource, SourceInput, Start};

use super::rounds::{Shown, version, while_it_runs};
use super::streams::{Job, committed, unchanged};
use super::*;

const DATABASE: &str = "postgres";
/// Rows of `orders`, by their keys.
const SILVER: &str = "[[table]]\nname = \"silver.orders\"\nfrom = \"orders_wal\"\nmode = \"merge\"\nkeys = [\"id\"]\n";

fn server(sql: &str) -> Server {
    let server = Server::start_with(|_| vec!["wal_level=logical"]);
    server.psql(DATABASE, sql);
    server
}

/// Sources that follow these tables, and what the job makes of them.
fn body(folder: &TempDir, server: &Server, followed: &[&str], tables: &str) -> String {
    std::fs::write(folder.path().join("password"), PASSWORD).unwrap();
    let (port, password) = (server.port(), folder.path().join("password"));
    let mut body = format!(
        "[connection.shop]\nkind = \"postgres\"\nurl = \"postgres://postgres@127.0.0.1:{port}/{DATABASE}\"\n\
         password = {{ file = \"{}\" }}\n",
        password.display()
    );
    for table in followed {
        let source = format!("[[source]]\nname = \"{table}_wal\"\nconnection = \"shop\"\ntable = \"public.{table}\"\n");
        body.push_str(&format!("{source}changes = true\n"));
    }
    body + tables
}

/// A server with an empty table `orders`, the source that follows it, and the stores that know its connection.
fn empty_orders(folder: &TempDir) -> (Server, DatabaseSource, Arc<Stores>) {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text)");
    let job = Job { folder, version: 2, body: &body(folder, &server, &["orders"], SILVER) };
    let pipeline = job.pipeline(|_| {});
    let SourceInput::Postgres(source) = &pipeline.sources[0].input else { panic!("no table of PostgreSQL") };
    (server, source.clone(), Arc::new(Stores::new(profiles(&pipeline))))
}

/// The rows of a table of the job without `_sequence`, which is the last column.
async fn rows(job: &Job<'_>, table: &str) -> Vec<String> {
    let rows = job.rows(table).await;
    rows.iter().map(|row| row.rsplit_once('|').unwrap().0.to_owned()).collect()
}

/// The same of a table of the database.
fn there(server: &Server, columns: &str, table: &str) -> Vec<String> {
    let cells = |row: Vec<Option<String>>| row.into_iter().map(Option::unwrap_or_default).collect::<Vec<_>>().join("|");
    let found = server.psql(DATABASE, &format!("SELECT {columns} FROM {table}"));
    let mut rows: Vec<String> = found.into_iter().map(cells).collect();
    rows.sort();
    rows
}

/// Where the only slot of the server is.
fn slot(server: &Server, column: &str) -> String {
    server.value(DATABASE, &format!("SELECT {column} FROM pg_replication_slots"))
}

/// Waits until a condition holds for that slot.
async fn slot_gets(server: &Server, condition: &str) {
    let begun = std::time::Instant::now();
    while slot(server, condition) != "t" {
        assert!(begun.elapsed().as_secs() < 60, "the slot does not get {condition}");
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
    }
}

#[tokio::test]
async fn a_table_is_copied_once_and_then_has_every_change() {
    for identity in ["DEFAULT", "FULL", "USING INDEX orders_pkey"] {
        let server = server(&format!(
            "CREATE TABLE orders (id int PRIMARY KEY, city text, note text); \
             ALTER TABLE orders REPLICA IDENTITY {identity}; ALTER TABLE orders ALTER note SET STORAGE EXTERNAL; \
             INSERT INTO orders SELECT n, 'Rom', repeat(n::text, 4000) FROM generate_series(1, 5) n"
        ));
        let folder = tempfile::tempdir().unwrap();
        let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], SILVER) };
        assert_eq!(job.outcomes(1).await, [committed(5)], "{identity}");
        assert_eq!(rows(&job, "silver.orders").await, there(&server, "*", "orders"), "{identity}");
        assert_eq!(job.outcomes(2).await, [unchanged()], "{identity}");

        // Large values stay as they are while others and keys change, twice in one run.
        server.psql(
            DATABASE,
            "INSERT INTO orders VALUES (6, 'Ulm', 'new'), (7, NULL, NULL); UPDATE orders SET city = 'Bonn' WHERE id = 1; \
             UPDATE orders SET id = 20 WHERE id = 2; UPDATE orders SET city = 'Kiel' WHERE id = 20; \
             DELETE FROM orders WHERE id = 3; DELETE FROM orders WHERE id = 4; INSERT INTO orders VALUES (4, 'back', '')",
        );
        // None of this is committed there.
        server.psql(DATABASE, "BEGIN; INSERT INTO orders VALUES (99, '', ''); ROLLBACK");
        job.run(3).await.unwrap();
        assert_eq!(rows(&job, "silver.orders").await, there(&server, "*", "orders"), "{identity}");
        assert_eq!(job.outcomes(4).await, [unchanged()], "{identity}");
    }
}

#[tokio::test]
async fn rows_of_the_copy_and_of_the_log_are_equal_in_every_type() {
    let values = "true, 7::int2, 70000, 7000000000, 1.5::float4, 0.1::float8, -12.340::numeric(12,3), 0.00001::numeric, \
                  '1582-10-04'::date, '1969-12-31 23:59:59.999999'::timestamp, '2026-01-02 03:04:05.1+02'::timestamptz, \
                  '03:04:05.5'::time, '00000000-0000-0000-0000-00000000000a'::uuid, 'ä\"'::text, 'ab'::char(4), '{\"a\": 1}'::json, \
                  '{\"a\":1}'::jsonb, '\\x00ff'::bytea, '1 mon 2 days 03:00'::interval, '10.0.0.1'::inet, '10.0.0.0/8'::cidr, \
                  '{1,NULL,3}'::int[], '{\"a b\",NULL,\"NULL\",\"\\\"\"}'::text[], '{1.50}'::numeric(8,2)[], \
                  '{2026-01-02 00:00+00}'::timestamptz[], '[1,5)'::int4range, B'101'::bit(3), '(1,2)'::point, \
                  '{(3,4),(1,2);(5,6),(1,1)}'::box[], 'sad'::mood";
    let server = server(&format!(
        "CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE kinds AS SELECT 1 AS id, v.* FROM (SELECT {values}) AS v({}); \
         ALTER TABLE kinds ADD PRIMARY KEY (id)",
        (1..=30).map(|number| format!("c{number}")).collect::<Vec<_>>().join(", ")
    ));
    let folder = tempfile::tempdir().unwrap();
    let silver = SILVER.replace("orders", "kinds");
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["kinds"], &silver) };
    assert_eq!(job.outcomes(1).await, [committed(1)]);
    server.psql(DATABASE, &format!("INSERT INTO kinds SELECT 2, {values}; INSERT INTO kinds (id) VALUES (3)"));
    assert_eq!(job.outcomes(2).await, [committed(2)]);
    let found = rows(&job, "silver.kinds").await;
    let [copied, logged, empty] = found.as_slice() else { panic!("{found:?}") };
    assert_eq!(copied.split_once('|').unwrap().1, logged.split_once('|').unwrap().1);
    assert_eq!(empty.trim_end_matches('|'), "3");
}

#[tokio::test]
async fn tables_of_one_job_share_a_slot_which_moves_when_all_have_what_is_before() {
    let server = server(
        "CREATE TABLE orders (id int PRIMARY KEY, city text); CREATE TABLE items (id int PRIMARY KEY, name text); \
         INSERT INTO orders VALUES (1, 'Rom'); INSERT INTO items VALUES (1, 'pen')",
    );
    let folder = tempfile::tempdir().unwrap();
    let items =
        "[[table]]\nname = \"bronze.items\"\nsql = \"SELECT id, name, _op FROM items_wal\"\nmode = \"append\"\n";
    let whole = body(&folder, &server, &["orders", "items"], &format!("{SILVER}{items}"));
    let job = Job { folder: &folder, version: 2, body: &whole };
    assert_eq!(job.outcomes(1).await, [committed(1), committed(1)]);
    let first = slot(&server, "confirmed_flush_lsn");

    server.psql(DATABASE, "UPDATE items SET name = 'ink'; INSERT INTO orders VALUES (2, 'Ulm'); TRUNCATE items");
    // One of the tables cannot be committed, and only the other one has the changes.
    let expect = "[[table.expect]]\nname = \"none\"\ncheck = \"id IS NULL\"\naction = \"fail\"\n";
    let failing = Job { body: &format!("{whole}{expect}"), ..job };
    assert_eq!(failing.code(2).await, "expectation");
    let unread = "(SELECT count(*) FROM pg_logical_slot_peek_binary_changes(slot_name, NULL, NULL, 'proto_version', '1', \
                  'publication_names', slot_name::text)) > 0";
    assert_eq!(slot(&server, unread), "t");

    let job = Job { folder: &folder, version: 2, body: &whole };
    job.run(3).await.unwrap();
    assert_eq!(rows(&job, "silver.orders").await, ["1|Rom", "2|Ulm"]);
    assert_eq!(job.rows("bronze.items").await, ["1|ink|update", "1|pen|insert", "||truncate"]);
    assert_eq!(slot(&server, &format!("confirmed_flush_lsn > '{first}'")), "t");
    assert_eq!(slot(&server, unread), "f");
}

#[tokio::test]
async fn tables_are_copied_one_after_the_other_where_the_database_has_two_slots() {
    let names = ["a", "b", "c", "d"];
    let server = Server::start_with(|_| vec!["wal_level=logical", "max_replication_slots=2"]);
    for name in names {
        server.psql(DATABASE, &format!("CREATE TABLE {name} (id int PRIMARY KEY); INSERT INTO {name} VALUES (1)"));
    }
    let folder = tempfile::tempdir().unwrap();
    let tables: String = names.iter().map(|name| SILVER.replace("orders", name)).collect();
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &names, &tables) };
    assert_eq!(job.outcomes(1).await, names.map(|_| committed(1)));
}

#[tokio::test]
async fn a_copy_that_is_refused_leaves_no_slot_that_would_fill_the_disk_of_the_database() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let whole = body(&folder, &server, &["orders"], SILVER);
    let expect = "[[table.expect]]\nname = \"none\"\ncheck = \"id IS NULL\"\naction = \"fail\"\n";
    let job = Job { folder: &folder, version: 2, body: &whole };
    let slots = || slot(&server, "count(*) FILTER (WHERE NOT temporary)");
    assert_eq!(Job { body: &format!("{whole}{expect}"), ..job }.code(1).await, "expectation");
    assert_eq!(slots(), "0");
    assert_eq!(job.outcomes(2).await, [committed(1)]);
    assert_eq!(slots(), "1");
}

#[tokio::test]
async fn a_job_that_keeps_running_commits_once_for_each_change_and_moves_the_slot() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let bronze =
        "[[table]]\nname = \"bronze.orders\"\nsql = \"SELECT id, city, _op FROM orders_wal\"\nmode = \"append\"\n";
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], bronze) };
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("bronze.orders", 1).await;
        let copied = slot(&server, "confirmed_flush_lsn");
        server.psql(DATABASE, "INSERT INTO orders VALUES (2, 'Ulm')");
        shown.has_written("bronze.orders", 2).await;
        let inserted = server.value(DATABASE, "SELECT pg_current_wal_lsn()");
        server.psql(DATABASE, "UPDATE orders SET city = 'Bonn' WHERE id = 1");
        shown.has_written("bronze.orders", 3).await;
        // It follows the last change within a few seconds, though no round comes after it.
        slot_gets(&server, &format!("confirmed_flush_lsn > '{inserted}'")).await;
        assert_eq!(slot(&server, &format!("confirmed_flush_lsn > '{copied}'")), "t");
    })
    .await;
    assert_eq!(job.rows("bronze.orders").await, ["1|Bonn|update", "1|Rom|insert", "2|Ulm|insert"]);
    assert_eq!(version(&folder, "bronze/orders"), 3, "the table was made, and got a copy and two changes");
}

#[tokio::test]
async fn rounds_share_a_connection_to_the_log_and_replace_one_that_is_lost() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], SILVER) };
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("silver.orders", 1).await;
        let mut readers = Vec::new();
        for id in 2..=4_u64 {
            server.psql(DATABASE, &format!("INSERT INTO orders VALUES ({id}, 'Ulm')"));
            shown.has_written("silver.orders", id).await;
            slot_gets(&server, "active").await;
            readers.push(slot(&server, "active_pid"));
            if id == 3 {
                assert_eq!(slot(&server, "pg_terminate_backend(active_pid, 10000)"), "t");
            }
        }
        assert!(readers[0] == readers[1] && readers[1] != readers[2], "{readers:?}");
    })
    .await;
    slot_gets(&server, "NOT active").await;
    assert_eq!(rows(&job, "silver.orders").await, there(&server, "*", "orders"));
}

/// A server with a row in `orders` and in `items`, and a job in which three tables follow them.
fn three_followers(folder: &TempDir) -> (Server, String) {
    let server = server(
        "CREATE TABLE orders (id int PRIMARY KEY, city text); CREATE TABLE items (id int PRIMARY KEY, name text); \
         INSERT INTO orders VALUES (1, 'Rom'); INSERT INTO items VALUES (1, 'pen')",
    );
    let bronze = "[[table]]\nname = \"bronze.orders\"\nsql = \"SELECT id FROM orders_wal\"\nmode = \"append\"\n";
    let tables = format!("{SILVER}{}{bronze}", SILVER.replace("orders", "items"));
    let whole = body(folder, &server, &["orders", "items"], &tables);
    (server, whole)
}

#[tokio::test]
async fn a_run_reads_the_log_once_for_all_its_tables() {
    let folder = tempfile::tempdir().unwrap();
    let (server, whole) = three_followers(&folder);
    let job = Job { folder: &folder, version: 2, body: &whole };
    job.run(1).await.unwrap();
    server.psql(DATABASE, "INSERT INTO orders SELECT n, 'Ulm' FROM generate_series(2, 5) n");
    for id in 2..=21 {
        server.psql(DATABASE, &format!("INSERT INTO items VALUES ({id}, 'ink')"));
    }
    job.run(2).await.unwrap();
    assert_eq!(rows(&job, "silver.orders").await, there(&server, "*", "orders"));
    assert_eq!(rows(&job, "silver.items").await, there(&server, "*", "items"));
    assert_eq!(job.rows("bronze.orders").await, ["1", "2", "3", "4", "5"]);
    // The server counts the transactions that it decodes for readers. Some may be its own.
    let decoded = "(SELECT total_txns FROM pg_stat_replication_slots)";
    slot_gets(&server, &format!("coalesce({decoded}, 0) >= 21")).await;
    assert_eq!(slot(&server, &format!("{decoded} < 42")), "t", "{}", slot(&server, decoded));
}

#[tokio::test]
async fn tables_share_one_connection_from_round_to_round_and_replace_it_when_it_is_lost() {
    let folder = tempfile::tempdir().unwrap();
    let (server, whole) = three_followers(&folder);
    let job = Job { folder: &folder, version: 2, body: &whole };
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("silver.orders", 1).await;
        let mut readers = Vec::new();
        // `items` has no change meanwhile, so that its position stays behind.
        for id in 2..=4_u64 {
            server.psql(DATABASE, &format!("INSERT INTO orders VALUES ({id}, 'Ulm')"));
            shown.has_written("silver.orders", id).await;
            shown.has_written("bronze.orders", id).await;
            slot_gets(&server, "active").await;
            readers.push(slot(&server, "active_pid"));
            if id == 3 {
                assert_eq!(slot(&server, "pg_terminate_backend(active_pid, 10000)"), "t");
            }
        }
        assert!(readers[0] == readers[1] && readers[1] != readers[2], "{readers:?}");
        server.psql(DATABASE, "INSERT INTO items VALUES (2, 'ink')");
        shown.has_written("silver.items", 2).await;
    })
    .await;
    slot_gets(&server, "NOT active").await;
    assert_eq!(rows(&job, "silver.items").await, there(&server, "*", "items"));
    assert_eq!(job.rows("bronze.orders").await, ["1", "2", "3", "4"]);
}

#[tokio::test]
async fn a_transaction_between_two_steps_of_a_round_reaches_both_tables_in_the_next_round() {
    let folder = tempfile::tempdir().unwrap();
    let (server, whole) = three_followers(&folder);
    let pipeline = Job { folder: &folder, version: 2, body: &whole }.pipeline(|_| {});
    let stores = Arc::new(Stores::new(profiles(&pipeline)));
    let mut followed: Vec<(&DatabaseSource, u64)> = Vec::new();
    for source in &pipeline.sources {
        let SourceInput::Postgres(source) = &source.input else { panic!("no table of PostgreSQL") };
        let following = Box::pin(wal::follow(source, "wal", &stores, "kept", None)).await.unwrap();
        followed.push((source, Box::pin(following.now()).await.unwrap()));
    }
    let (kept, mut id) = (wal::Kept::default(), 1);
    for (round, expected) in [1, 2, 2, 2].into_iter().enumerate() {
        if round == 2 {
            // From here on the connection would pass for a standby, and is closed in each round.
            server.psql(DATABASE, "ALTER SYSTEM SET synchronous_commit = local");
            server.psql(DATABASE, "ALTER SYSTEM SET synchronous_standby_names = '*'");
            server.psql(DATABASE, "SELECT pg_reload_conf()");
        }
        kept.begin_round();
        for (source, position) in &mut followed {
            id += 1;
            let both = format!("INSERT INTO orders VALUES ({id}, 'Ulm'); INSERT INTO items VALUES ({id}, 'ink')");
            server.psql(DATABASE, &format!("BEGIN; {both}; COMMIT"));
            let following = Box::pin(wal::follow(source, "wal", &stores, "kept", Some(&kept))).await.unwrap();
            let mut log = Box::pin(following.log(*position, wal::Clock::default(), true)).await.unwrap();
            assert_eq!(Box::pin(log.next()).await.unwrap().unwrap().num_rows(), expected, "{id}");
            *position = Box::pin(log.keep(&kept)).await.position;
        }
        assert_eq!(followed[0].1, followed[1].1);
    }
}

#[tokio::test]
async fn a_job_that_keeps_running_goes_on_when_its_database_is_back_after_a_crash() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], SILVER) };
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("silver.orders", 1).await;
        server.crash();
        shown.has_failed().await;
        server.restart();
        server.psql(DATABASE, "INSERT INTO orders VALUES (2, 'Ulm')");
        shown.has_written("silver.orders", 2).await;
    })
    .await;
    assert_eq!(rows(&job, "silver.orders").await, ["1|Rom", "2|Ulm"]);
}

#[tokio::test]
async fn changes_that_were_not_committed_come_again_though_their_connection_was_kept() {
    let folder = tempfile::tempdir().unwrap();
    let (server, source, stores) = empty_orders(&folder);
    let following = Box::pin(wal::follow(&source, "orders_wal", &stores, "kept", None)).await.unwrap();
    let mut position = Box::pin(following.now()).await.unwrap();
    let kept = wal::Kept::default();
    for (id, is_committed, expected) in [(1, false, 1), (2, true, 2), (3, true, 1)] {
        server.psql(DATABASE, &format!("INSERT INTO orders VALUES ({id}, 'Ulm')"));
        let following = Box::pin(wal::follow(&source, "orders_wal", &stores, "kept", Some(&kept))).await.unwrap();
        let mut log = Box::pin(following.log(position, wal::Clock::default(), true)).await.unwrap();
        assert_eq!(Box::pin(log.next()).await.unwrap().unwrap().num_rows(), expected, "{id}");
        let end = Box::pin(log.keep(&kept)).await;
        if is_committed {
            position = end.position;
        }
    }
    assert!(kept.acknowledge("kept", Some(position)));
    assert!(!kept.acknowledge("kept", Some(position + 1)), "it has not read so far");
    slot_gets(&server, "NOT active").await;
}

#[tokio::test]
async fn a_column_that_is_added_while_the_log_is_read_is_noticed() {
    let folder = tempfile::tempdir().unwrap();
    let (server, source, stores) = empty_orders(&folder);
    let follow = || Box::pin(wal::follow(&source, "orders_wal", &stores, "kept", None));
    let position = Box::pin(follow().await.unwrap().now()).await.unwrap();
    server.psql(DATABASE, "INSERT INTO orders VALUES (1, 'Ulm')");
    let mut log = Box::pin(follow().await.unwrap().log(position, wal::Clock::default(), true)).await.unwrap();
    assert!(Box::pin(log.next()).await.unwrap().is_some());
    assert!(!log.is_outdated().await.unwrap());
    server.psql(DATABASE, "ALTER TABLE orders ADD note text");
    assert!(log.is_outdated().await.unwrap());
}

#[tokio::test]
async fn a_job_that_keeps_running_takes_a_new_column_with_its_values() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let silver = format!("{SILVER}evolve = \"add_columns\"\n");
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], &silver) };
    while_it_runs(&job, async |mut shown: Shown| {
        shown.has_written("silver.orders", 1).await;
        server.psql(DATABASE, "ALTER TABLE orders ADD note text");
        server.psql(DATABASE, "INSERT INTO orders VALUES (2, 'Ulm', 'by phone')");
        shown.has_written("silver.orders", 2).await;
    })
    .await;
    let rows = job.rows("silver.orders").await;
    assert!(rows.len() == 2 && rows[1].starts_with("2|Ulm|") && rows[1].contains("by phone"), "{rows:?}");
}

#[tokio::test]
async fn much_log_without_a_change_does_not_hold_the_slot_back() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE busy (text text)");
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], SILVER) };
    job.run(1).await.unwrap();
    let first = slot(&server, "confirmed_flush_lsn");
    server.psql(DATABASE, "INSERT INTO busy SELECT repeat('x', 1000) FROM generate_series(1, 80000)");
    assert_eq!(job.outcomes(2).await, [committed(0)]);
    assert_eq!(slot(&server, &format!("confirmed_flush_lsn - '{first}'::pg_lsn > 64 * 1024 * 1024")), "t");
    assert_eq!(job.outcomes(3).await, [unchanged()]);
}

#[tokio::test]
async fn what_the_log_does_not_have_any_more_is_refused_until_the_table_is_copied_again() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], SILVER) };
    job.run(1).await.unwrap();
    let moved = "SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) FROM pg_replication_slots";
    let dropped = "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots";
    let anew = "DROP TABLE orders; CREATE TABLE orders (id int PRIMARY KEY, city text)";
    let faults = [(moved, "source-gap"), (dropped, "source-slot-missing")];
    for (run, (fault, code)) in (1..).zip(faults) {
        server.psql(DATABASE, &format!("INSERT INTO orders VALUES ({run}0, 'Ulm')"));
        server.psql(DATABASE, fault);
        let refused = job.run(run * 10).await.unwrap_err();
        assert_eq!(refused.code(), code, "{refused}");
        assert!(!refused.is_transient() && refused.to_string().contains("--full-refresh"), "{refused}");
        job.run_with(run * 10 + 1, |options| options.full_refresh = true).await.unwrap();
        assert_eq!(rows(&job, "silver.orders").await, there(&server, "*", "orders"), "{fault}");
    }
    // These need no option.
    for (run, fault) in (30..).zip([anew, "TRUNCATE orders"]) {
        server.psql(DATABASE, &format!("{fault}; INSERT INTO orders VALUES ({run}, 'Ulm')"));
        job.run(run).await.unwrap();
        assert_eq!(rows(&job, "silver.orders").await, [format!("{run}|Ulm")], "{fault}");
    }
}

#[tokio::test]
async fn a_publication_that_leaves_out_changes_rows_or_columns_is_refused() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], SILVER) };
    job.run(1).await.unwrap();
    let alter = format!("ALTER PUBLICATION {}", server.value(DATABASE, "SELECT pubname FROM pg_publication"));
    let mut parts = vec!["SET (publish = 'insert, update')"];
    if server.value(DATABASE, "SELECT current_setting('server_version_num')::int >= 150000") == "t" {
        parts.extend(["SET TABLE orders (id)", "SET TABLE orders WHERE (id > 5)"]);
    }
    let whole = format!("{alter} SET TABLE orders; {alter} SET (publish = 'insert, update, delete, truncate')");
    for (run, part) in (2..).zip(parts) {
        server.psql(DATABASE, &format!("{alter} {part}; UPDATE orders SET city = 'Ulm'"));
        assert_eq!(job.code(run).await, "source-table", "{part}");
        server.psql(DATABASE, &whole);
    }
    job.run_with(9, |options| options.full_refresh = true).await.unwrap();
    assert_eq!(rows(&job, "silver.orders").await, ["1|Ulm"]);
}

#[tokio::test]
async fn a_history_goes_on_where_start_at_says_after_changes_that_cannot_be_applied() {
    let server = server("CREATE TABLE orders (id int PRIMARY KEY, city text); INSERT INTO orders VALUES (1, 'Rom')");
    let folder = tempfile::tempdir().unwrap();
    let history = SILVER.replace("\"merge\"", "\"scd2\"");
    let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &["orders"], &history) };
    job.run(1).await.unwrap();

    server.psql(DATABASE, "TRUNCATE orders; INSERT INTO orders VALUES (1, 'Ulm'), (2, 'Bonn')");
    job.run_with(3, |options| options.start_at = Start::Beginning).await.unwrap();
    assert_eq!(job.outcomes(4).await, [unchanged()]);

    server.psql(DATABASE, "TRUNCATE orders; INSERT INTO orders VALUES (1, 'Kiel')");
    job.run_with(5, |options| options.start_at = Start::Now).await.unwrap();
    assert_eq!(job.outcomes(6).await, [unchanged()]);
    server.psql(DATABASE, "INSERT INTO orders VALUES (3, 'Jena')");
    job.run(7).await.unwrap();
    let versions: Vec<String> = job
        .rows("silver.orders")
        .await
        .iter()
        .map(|row| row.split('|').take(2).collect::<Vec<_>>().join("|"))
        .collect();
    assert_eq!(versions, ["1|Rom", "1|Ulm", "2|Bonn", "3|Jena"]);
    // It was asked to keep rows that its source lacks, so it is not copied again unasked.
    server.psql(DATABASE, "TRUNCATE orders");
    assert_eq!(job.code(8).await, "source-truncated");
}

#[tokio::test]
async fn what_cannot_be_followed_is_refused_before_anything_is_made_there() {
    let server = server(
        "CREATE TABLE keyless (id int); CREATE VIEW seen AS SELECT 1 AS id; CREATE TABLE orders (id int PRIMARY KEY); \
         CREATE TABLE cut (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE part PARTITION OF cut DEFAULT; \
         ALTER TABLE cut REPLICA IDENTITY FULL; \
         CREATE TABLE late (id int PRIMARY KEY DEFERRABLE); \
         CREATE TABLE shifting (id int PRIMARY KEY DEFERRABLE); ALTER TABLE shifting REPLICA IDENTITY FULL; \
         CREATE TABLE coded (id int PRIMARY KEY, code text NOT NULL UNIQUE); \
         ALTER TABLE coded REPLICA IDENTITY USING INDEX coded_code_key; \
         CREATE TABLE derived (n int, id int GENERATED ALWAYS AS (n + 1) STORED PRIMARY KEY); \
         CREATE TABLE bare (id int NOT NULL); CREATE UNIQUE INDEX gone ON bare (id); \
         ALTER TABLE bare REPLICA IDENTITY USING INDEX gone; DROP INDEX gone; \
         CREATE ROLE reader LOGIN PASSWORD 'p@ss/word'; GRANT SELECT ON orders TO reader; \
         CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE UNLOGGED TABLE quick PARTITION OF parted DEFAULT; \
         CREATE TABLE guarded (id int PRIMARY KEY); GRANT SELECT ON guarded TO reader; \
         ALTER TABLE guarded ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON guarded USING (id < 5)",
    );
    let folder = tempfile::tempdir().unwrap();
    for (table, code, words) in [
        ("keyless", "source-no-key", "REPLICA IDENTITY FULL"),
        ("late", "source-no-key", "not DEFERRABLE"),
        ("shifting", "source-no-key", "the keys are DEFERRABLE"),
        ("coded", "source-no-key", "key 'id' is not in the replica identity"),
        ("derived", "source-no-key", "the generated column 'id'"),
        ("bare", "source-no-key", "replica identity"),
        ("cut", "source-no-key", "a partition of it has not"),
        ("parted", "source-table", "ALTER TABLE quick SET LOGGED"),
        ("seen", "source-table", "no table"),
    ] {
        let silver = SILVER.replace("orders", table);
        let job = Job { folder: &folder, version: 2, body: &body(&folder, &server, &[table], &silver) };
        let refused = job.run(1).await.unwrap_err();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, code), "{refused}");
        assert!(refused.to_string().contains(words), "{refused}");
    }
    let whole = body(&folder, &server, &["orders"], SILVER);
    let reader = whole.replace("postgres@", "reader@");
    let refused = Job { folder: &folder, version: 2, body: &reader }.run(1).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::Denied, "source-denied"), "{refused}");
    assert!(refused.to_string().contains("CREATE PUBLICATION"), "{refused}");
    let guarded = reader.replace("public.orders", "public.guarded");
    let refused = Job { folder: &folder, version: 2, body: &guarded }.run(1).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::Denied, "source-denied"), "{refused}");
    assert!(refused.to_string().contains("row-level security"), "{refused}");
    let made = "SELECT (SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM pg_replication_slots)";
    assert_eq!(server.value(DATABASE, made), "0");

    let plain = Server::start();
    plain.psql(DATABASE, "CREATE TABLE orders (id int PRIMARY KEY)");
    let refused = Job { folder: &folder, version: 2, body: &body(&folder, &plain, &["orders"], SILVER) };
    let refused = refused.run(1).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "source-wal-level"), "{refused}");
}

#[test]
fn tables_that_are_published_together_have_whole_transactions_from_their_first_copy_on() {
    let server = server(
        "CREATE TABLE a (id int PRIMARY KEY, v int); CREATE TABLE b (id int PRIMARY KEY, v int); \
         INSERT INTO a VALUES (1, 0); INSERT INTO b VALUES (1, 0); CREATE TABLE stop (id int)",
    );
    let merged = |name: &str| {
        format!("[[table]]\nname = \"s.{name}\"\nfrom = \"{name}_wal\"\nmode = \"merge\"\nkeys = [\"id\"]\n")
    };
    let folder = tempfile::tempdir().unwrap();
    let job =
        Job { folder: &folder, version: 2, body: &body(&folder, &server, &["a", "b"], &(merged("a") + &merged("b"))) };
    let transfers = "DO $$ BEGIN FOR n IN 1..60000 LOOP EXIT WHEN EXISTS (SELECT FROM stop); \
                     UPDATE a SET v = v - 1; UPDATE b SET v = v + 1; COMMIT; PERFORM pg_sleep(0.002); END LOOP; END $$";
    let (sent, received) = std::sync::mpsc::channel();
    let mut moved = Vec::new();
    std::thread::scope(|scope| {
        scope.spawn(|| server.psql(DATABASE, transfers));
        let runs = scope.spawn(|| {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            for (number, full_refresh) in [(1, false), (2, false), (3, true)] {
                let options = |options: &mut LoadOptions| {
                    super::together::together(options);
                    options.full_refresh = full_refresh;
                };
                runtime.block_on(job.run_with(number, options)).unwrap();
                sent.send((runtime.block_on(rows(&job, "s.a")), runtime.block_on(rows(&job, "s.b")))).unwrap();
            }
        });
        let outcome = runs.join();
        server.psql(DATABASE, "INSERT INTO stop VALUES (1)");
        outcome.unwrap();
    });
    for (a, b) in received.try_iter() {
        assert_eq!(a, [b[0].replace('|', "|-")]);
        moved.push(b[0].clone());
    }
    assert!(moved.len() == 3 && moved[0] != moved[1] && moved[1] != moved[2], "{moved:?}");
}
