//! Exports into a real server, read back by SQL.

mod positions;
mod values;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use arrow::array::{ArrayRef, Int64Array, RecordBatch, StringArray};
use datafusion::physical_plan::memory::MemoryStream;
use lake_engine_stores::Profiles;
use lake_engine_testing::postgres::Server;
use lake_job::{ConnectionProfile, Setting};

use super::*;

/// A database of its own at the shared server.
struct Database {
    server: Arc<Server>,
    name: String,
    stores: Stores,
}

impl Database {
    fn new(sql: &str) -> Self {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let (server, name) = (Server::shared(), format!("export_{}", NEXT.fetch_add(1, Ordering::Relaxed)));
        server.psql("postgres", &format!("CREATE DATABASE {name}"));
        if !sql.is_empty() {
            server.psql(&name, sql);
        }
        let profile = ConnectionProfile::Postgres { url: Setting::Literal(server.url(&name)), password: None };
        let connections = BTreeMap::from([("crm".to_owned(), profile)]);
        let stores = Stores::new(Profiles { connections, ..Profiles::default() });
        Self { server, name, stores }
    }

    fn psql(&self, sql: &str) {
        self.server.psql(&self.name, sql);
    }

    /// All rows of a table as one text.
    fn rows(&self, table: &str) -> String {
        let sql = format!("SELECT string_agg(t::text, ' ' ORDER BY t::text) FROM {table} t");
        self.server.psql(&self.name, &sql).into_iter().flatten().flatten().collect()
    }

    async fn send(&self, to: &DatabaseTarget, number: i64, rows: RecordBatch) -> Result<Sent> {
        self.send_when(to, number, rows, Box::pin(async { Ok(()) })).await
    }

    async fn send_when(
        &self,
        to: &DatabaseTarget,
        number: i64,
        rows: RecordBatch,
        permission: Permission<'_>,
    ) -> Result<Sent> {
        let columns = rows.schema();
        let rows = Box::pin(MemoryStream::try_new(vec![rows], columns, None)?);
        Box::pin(send(&self.stores, to, &run("daily", number), None, rows, permission)).await
    }
}

fn run(job: &str, number: i64) -> Run {
    Run { job: job.to_owned(), export: "crm_customers".to_owned(), number, id: format!("run-{number}") }
}

fn to(mode: ExportMode) -> DatabaseTarget {
    let keys = if mode == ExportMode::Upsert { vec!["id".to_owned()] } else { Vec::new() };
    let (connection, schema) = ("crm".to_owned(), Some("public".to_owned()));
    DatabaseTarget { connection, schema, table: "customers".to_owned(), mode, keys }
}

/// Rows with the columns `id` and `word`.
fn words(rows: &[(i64, &str)]) -> RecordBatch {
    let ids: Int64Array = rows.iter().map(|(id, _)| Some(*id)).collect();
    let words: StringArray = rows.iter().map(|(_, word)| Some(*word)).collect();
    RecordBatch::try_from_iter([("id", Arc::new(ids) as ArrayRef), ("word", Arc::new(words) as ArrayRef)]).unwrap()
}

#[tokio::test]
async fn replaced_rows_leave_indexes_grants_and_views_as_they_are_and_readers_see_all_or_nothing() {
    let database = Database::new("");
    let to = to(ExportMode::Replace);
    let sent = database.send(&to, 1, words(&[(1, "a"), (2, "b")])).await.unwrap();
    assert_eq!((sent.rows, sent.is_repeat), (2, false));
    database.psql(
        "CREATE INDEX by_word ON customers (word); GRANT SELECT ON customers TO PUBLIC; \
         CREATE VIEW seen AS SELECT * FROM customers",
    );
    let still_old: Permission<'_> = Box::pin(async {
        assert_eq!(database.rows("seen"), "(1,a) (2,b)");
        Ok(())
    });
    database.send_when(&to, 2, words(&[(3, "c")]), still_old).await.unwrap();
    assert_eq!(database.rows("seen"), "(3,c)");
    let kept = "SELECT count(*) FROM pg_indexes i JOIN information_schema.table_privileges g \
                ON g.table_name = i.tablename AND g.grantee = 'PUBLIC' WHERE i.indexname = 'by_word'";
    assert_eq!(database.server.value(&database.name, kept), "1");
}

#[tokio::test]
async fn a_run_whose_driver_was_lost_in_the_middle_sends_its_rows_once() {
    let database = Database::new("CREATE TABLE customers (id int PRIMARY KEY, word varchar(5))");
    let to = to(ExportMode::Append);
    let (arrived, all_staged) = tokio::sync::oneshot::channel();
    let lost: Permission<'_> = Box::pin(async move {
        arrived.send(()).unwrap();
        std::future::pending().await
    });
    tokio::select! {
        _ = database.send_when(&to, 7, words(&[(1, "a")]), lost) => panic!("it has no permission"),
        staged = all_staged => staged.unwrap(),
    }
    assert_eq!(database.rows("customers"), "");
    for is_repeat in [false, true] {
        let sent = database.send(&to, 7, words(&[(1, "a")])).await.unwrap();
        assert_eq!((sent.is_repeat, database.rows("customers").as_str()), (is_repeat, "(1,a)"));
    }
    database.send(&to, 8, words(&[(2, "b")])).await.unwrap();
    assert_eq!(database.rows("customers"), "(1,a) (2,b)");
    assert!(Box::pin(is_done(&database.stores, &to, &run("daily", 0))).await.unwrap());
    assert!(!Box::pin(is_done(&database.stores, &to, &run("weekly", 0))).await.unwrap());
}

#[tokio::test]
async fn a_run_that_was_given_up_or_overtaken_sends_nothing_any_more() {
    let database = Database::new("");
    let to = to(ExportMode::Append);
    database.send(&to, 2, words(&[(2, "b")])).await.unwrap();
    for (number, is_there) in [(2, true), (3, false)] {
        let settled = Box::pin(settle(&database.stores, &to, &run("daily", number))).await;
        assert_eq!(settled.unwrap(), is_there);
    }
    for late in [1, 3] {
        let error = database.send(&to, late, words(&[(9, "z")])).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "export-overtaken"), "{error}");
    }
    assert_eq!(database.rows("customers"), "(2,b)");
}

#[tokio::test]
async fn rows_with_known_keys_are_updated_and_all_others_inserted() {
    let database = Database::new("CREATE TABLE customers (id bigint, word text, more int DEFAULT 5)");
    let to = to(ExportMode::Upsert);
    let error = database.send(&to, 1, words(&[(1, "a")])).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "export-keys"), "{error}");
    database.psql("CREATE UNIQUE INDEX ON customers (id); INSERT INTO customers VALUES (1, 'old', 1), (2, 'old', 2)");
    database.send(&to, 1, words(&[(1, "new"), (3, "new")])).await.unwrap();
    assert_eq!(database.rows("customers"), "(1,new,1) (2,old,2) (3,new,5)");
    let error = database.send(&to, 2, words(&[(4, "x"), (4, "y")])).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "export-keys"), "{error}");
    assert_eq!(database.rows("customers"), "(1,new,1) (2,old,2) (3,new,5)");
}

#[tokio::test]
async fn what_does_not_fit_is_refused_before_the_first_row_and_changes_nothing() {
    let database = Database::new(
        "CREATE TABLE customers (id date, word text); CREATE TABLE theirs (id bigint, word text); \
         INSERT INTO theirs VALUES (1, 'kept'); CREATE VIEW seen AS SELECT * FROM theirs",
    );
    let at = |table: &str| DatabaseTarget { table: table.to_owned(), ..to(ExportMode::Replace) };
    let nowhere = DatabaseTarget { schema: Some("nowhere".to_owned()), ..at("x") };
    let columns = words(&[]).schema();
    for (to, code, expected) in [
        (at("customers"), "export-type", "'id' is bigint, there date"),
        (at("theirs"), "export-owner", "has rows that this export has not sent"),
        (at("seen"), "export-table", "public.seen is no table of its own"),
        (nowhere, "export-schema", "there is no schema 'nowhere'"),
    ] {
        let never: Permission<'_> = Box::pin(async { Err(EngineError::internal("a permission is wanted")) });
        let sending = database.send_when(&to, 1, words(&[(1, "a")]), never).await;
        let checking = Box::pin(check(&database.stores, &to, &run("daily", 1), None, &columns)).await;
        for error in [sending.unwrap_err(), checking.unwrap_err()] {
            assert!(error.code() == code && error.to_string().contains(expected), "{error}");
        }
    }
    assert_eq!(database.rows("theirs"), "(1,kept)");
    Box::pin(check(&database.stores, &at("fresh"), &run("daily", 1), None, &columns)).await.unwrap();
    let made = "SELECT count(*) FROM pg_tables WHERE tablename = 'fresh'";
    assert_eq!(database.server.value(&database.name, made), "0", "a check makes no table");
}

#[tokio::test]
async fn a_row_that_the_target_refuses_keeps_all_others_away() {
    let database = Database::new("CREATE TABLE customers (id bigint CHECK (id < 10), word varchar(3))");
    let to = to(ExportMode::Append);
    for refused in [(10, "a"), (2, "long")] {
        let error = database.send(&to, 1, words(&[(1, "a"), refused])).await.unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "export-value"), "{error}");
    }
    assert_eq!(database.rows("customers"), "");
}

#[tokio::test]
async fn names_that_the_server_cuts_off_are_found_again_by_the_next_run() {
    // The server's limit falls into the middle of a letter.
    let long = "ä".repeat(40);
    for mode in [ExportMode::Replace, ExportMode::Upsert] {
        let database = Database::new("");
        let keys = if mode == ExportMode::Upsert { vec![long.clone()] } else { Vec::new() };
        let target = DatabaseTarget { keys, ..to(mode) };
        for (number, word) in [(1, "old"), (2, "new")] {
            let given = words(&[(1, word)]);
            let columns = [(long.as_str(), given.column(0).clone()), ("word", given.column(1).clone())];
            database.send(&target, number, RecordBatch::try_from_iter(columns).unwrap()).await.unwrap();
        }
        assert_eq!(database.rows("customers"), "(1,new)");
    }
}

#[tokio::test]
async fn a_text_with_the_character_0_is_refused_with_its_column() {
    let database = Database::new("");
    let error = database.send(&to(ExportMode::Append), 1, words(&[(1, "a"), (2, "b\0")])).await.unwrap_err();
    let text = error.to_string();
    assert!(error.code() == "export-value" && text.contains("column 'word'") && text.contains("chr(0)"), "{text}");
}

#[tokio::test]
async fn a_null_key_is_upserted_only_where_the_next_run_finds_its_row() {
    let database = Database::new("CREATE TABLE customers (id bigint UNIQUE, word text)");
    let to = to(ExportMode::Upsert);
    let keyless = |word: &str| {
        let ids: ArrayRef = Arc::new(Int64Array::new_null(1));
        RecordBatch::try_from_iter([("id", ids), ("word", words(&[(1, word)]).column(1).clone())]).unwrap()
    };
    let error = database.send(&to, 1, keyless("a")).await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "export-keys"), "{error}");
    database.psql("CREATE UNIQUE INDEX ON customers (id) NULLS NOT DISTINCT");
    for (number, word) in [(2, "b"), (3, "c")] {
        database.send(&to, number, keyless(word)).await.unwrap();
    }
    assert_eq!(database.rows("customers"), "(,c)");
}
