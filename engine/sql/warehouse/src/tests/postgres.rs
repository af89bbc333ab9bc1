//! Sessions in PostgreSQL's language. The expected values are those of PostgreSQL 15.

use lake_pg_values::Type;

use super::*;

impl Client {
    async fn prepare_with(&self, text: &str, declared: &[Option<Type>], path: &[&str]) -> Prepared {
        let path: Vec<String> = path.iter().map(|schema| (*schema).to_owned()).collect();
        let statement = self.session.parse(text).unwrap();
        self.session
            .prepare_postgres(statement, declared, &path)
            .await
            .unwrap_or_else(|error| panic!("{text}: {error}"))
    }

    async fn run_with(&self, prepared: &Prepared, values: &[&str]) -> Result<Vec<String>> {
        answer(self.session.run(prepared, values.iter().map(|value| ScalarValue::from(*value)).collect()).await?).await
    }
}

#[tokio::test]
async fn each_row_of_values_takes_the_types_of_its_columns() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE t (n int, word text, day date, doc jsonb, amount numeric)").await;
    client
        .run(r#"INSERT INTO t VALUES (1.5, '007', '2026-01-31', '{"b":1,"a":2}', 1.25), ('3', 8, NULL, DEFAULT, '7')"#)
        .await;
    client.run("INSERT INTO t VALUES (4)").await;
    client.run("INSERT INTO t (n, word, day) SELECT *, '2026-02-01' FROM (VALUES (5, 'x')) AS v").await;
    let rows = client.run("SELECT n, word, day::text, doc::text, doc ->> 'a', amount::text FROM t ORDER BY n").await;
    assert_eq!(rows, [r#"2|007|2026-01-31|{"a": 2, "b": 1}|2|1.25"#, "3|8||||7", "4|||||", "5|x|2026-02-01|||"]);
}

#[tokio::test]
async fn each_clause_of_a_change_assigns_its_own_values() {
    let client = client(Language::Postgres).await;
    client.run(r#"CREATE TABLE "T" (id int, word text, day date)"#).await;
    client.run(r#"INSERT INTO "T" VALUES (1, 'a', NULL), (2, 'b', NULL)"#).await;
    client.run(r#"UPDATE "T" SET (word, day) = (DEFAULT, '2026-01-31') WHERE id = 1"#).await;
    let merge = r#"MERGE INTO "T" t USING (VALUES (2), (3)) AS s (id) ON t.id = s.id
        WHEN MATCHED THEN UPDATE SET word = '007' WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.id * 1.5, '2026-02-01')"#;
    assert_eq!(client.run(merge).await, ["MERGE 2"]);
    let rows = client.run(r#"SELECT id, word, day::text FROM "T" ORDER BY id"#).await;
    assert_eq!(rows, ["1||2026-01-31", "2|007|", "3|4.5|2026-02-01"]);
    let merge = r#"MERGE INTO "T" t USING (VALUES (1), (2), (3)) AS s (id) ON t.id = s.id
        WHEN MATCHED AND word = '007' THEN DO NOTHING WHEN MATCHED THEN DELETE"#;
    assert_eq!(client.run(merge).await, ["MERGE 2"]);
}

#[tokio::test]
async fn a_merge_leaves_out_timestamps_with_and_without_a_zone() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE t (id int, local timestamp, instant timestamptz)").await;
    let merge = "MERGE INTO t USING (SELECT 1 AS k) AS s ON id = k WHEN NOT MATCHED THEN INSERT (id) VALUES (k)";
    assert_eq!(client.run(merge).await, ["MERGE 1"]);
}

#[tokio::test]
async fn a_parameter_without_a_type_is_a_string_and_one_that_is_not_used_has_that_of_its_cast() {
    let client = client(Language::Postgres).await;
    let query = client.prepare_with("WITH w AS (SELECT $2::int) SELECT $1", &[], &[]).await;
    assert_eq!(query.parameters().last(), Some(&Some(DataType::Int32)));
    assert_eq!(client.run_with(&query, &["a", "1"]).await.unwrap(), ["a"]);
}

#[tokio::test]
async fn a_string_that_is_too_long_for_its_column_is_refused() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE t (a varchar(2), b char(3))").await;
    client.run("INSERT INTO t VALUES ('ab  ', 'c')").await;
    assert_eq!(client.run("SELECT a || '.', b || '.', length(b) FROM t").await, ["ab.|c.|1"]);
    for text in ["INSERT INTO t VALUES ('abc', 'c'), ('a', 'c')", "UPDATE t SET b = 'abcd'"] {
        assert_eq!(client.error(text).await.class(), ErrorClass::DataQuality, "{text}");
    }
}

#[tokio::test]
async fn a_parameter_has_the_type_that_is_declared_or_that_of_its_place() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE t (id bigint, day date)").await;
    let insert = client.prepare_with("INSERT INTO t VALUES ($1, $2)", &[], &[]).await;
    assert_eq!(insert.parameters(), [Some(DataType::Int64), Some(DataType::Date32)]);
    client.run_with(&insert, &["7", "2026-01-31"]).await.unwrap();
    let query = client.prepare_with("SELECT $1, day::text FROM t WHERE id = $2", &[Some(Type::Int2)], &[]).await;
    assert_eq!(query.parameters(), [Some(DataType::Int16), Some(DataType::Int64)]);
    assert_eq!(query.columns().field(0).name(), "?column?");
    assert_eq!(client.run_with(&query, &["3", "7"]).await.unwrap(), ["3|2026-01-31"]);
    client.run("CREATE OR REPLACE TABLE t AS SELECT 7 AS id, 1 AS day").await;
    let changed = client.prepare_with("SELECT day FROM t WHERE id = $1", &[], &[]).await;
    client.run("CREATE OR REPLACE TABLE t AS SELECT 7 AS id, 'x' AS day").await;
    assert_eq!(client.run_with(&changed, &["7"]).await.unwrap_err().code(), "columns-changed");
}

#[tokio::test]
async fn the_search_path_finds_tables_and_a_view_keeps_those_that_it_has_found() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE gold.t AS SELECT 1 AS n").await;
    for (text, expected) in [
        ("INSERT INTO t SELECT n + 1 FROM t", "INSERT 0 1"),
        ("WITH t AS (SELECT 9 AS n) SELECT max(n) FROM t", "9"),
        ("DELETE FROM t WHERE n < (SELECT max(n) FROM t)", "DELETE 1"),
        ("CREATE VIEW v AS SELECT n FROM t", "CREATE VIEW"),
        ("CREATE TABLE t AS SELECT n * 10 AS n FROM t", "SELECT 1"),
        ("SELECT n FROM t", "20"),
        ("SELECT n FROM v", "2"),
    ] {
        let prepared = client.prepare_with(text, &[], &["public", "gold"]).await;
        assert_eq!(client.run_with(&prepared, &[]).await.unwrap(), [expected], "{text}");
    }
}

#[tokio::test]
async fn a_view_has_the_values_of_its_query_and_other_languages_read_it() {
    let client = client(Language::Postgres).await;
    let view = r#"CREATE VIEW v (share) AS SELECT n / 4.0, '{"a":1}'::jsonb AS doc, 7 / n AS whole FROM (VALUES (2)) AS t (n)"#;
    client.run(view).await;
    assert_eq!(client.run("SELECT share::text, doc ->> 'a', whole FROM v").await, ["0.50000000000000000000|1|3"]);
    assert_eq!(client.run("SHOW CREATE VIEW v").await.concat().matches(view).count(), 1);
    for language in BOTH {
        let other = client.warehouse.session(language).unwrap();
        let rows = run(&other, "SELECT CAST(share AS DOUBLE) AS share, doc, whole FROM v").await.unwrap();
        assert_eq!(rows, [r#"0.5|{"a": 1}|3"#], "{language:?}");
    }
}

#[tokio::test]
async fn a_computed_numeric_column_refuses_what_it_would_round() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE prices (net numeric(10, 2))").await;
    client.run("INSERT INTO prices VALUES (10.005)").await;
    client.run("CREATE TABLE gross AS SELECT net * 1.2 AS gross FROM prices").await;
    client.run("CREATE TABLE copied AS SELECT * FROM gross").await;
    for text in [
        "INSERT INTO gross SELECT net * 1.19 FROM prices",
        "INSERT INTO copied VALUES (1), (1.2345)",
        "UPDATE gross SET gross = gross / 17",
    ] {
        assert!(client.error(text).await.to_string().contains("would round"), "{text}");
    }
    client.run("INSERT INTO gross VALUES (1.23400)").await;
    client.run("ALTER TABLE gross ALTER COLUMN gross TYPE numeric").await;
    client.run("INSERT INTO gross VALUES (1.2345)").await;
    assert_eq!(client.run("SELECT gross::text FROM gross ORDER BY gross.gross").await, ["1.234", "1.2345", "12.012"]);
}

#[tokio::test]
async fn an_upsert_rounds_its_rows_before_it_compares_their_keys() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE t (at timestamp(0), key numeric(5, 1), n numeric(10, 2))").await;
    let upsert = "INSERT INTO t VALUES ('2024-01-01 10:00:00.6', 1.26, 1.004) \
                  ON CONFLICT (at, key) DO UPDATE SET n = excluded.n * 100";
    client.run(upsert).await;
    client.run(upsert).await;
    assert_eq!(client.run("SELECT at::text, key::text, n::text FROM t").await, ["2024-01-01 10:00:01|1.3|100.00"]);
}

#[tokio::test]
async fn an_array_with_other_dimensions_than_its_column_is_refused() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE t (flat text[], grid int[][])").await;
    client.run("INSERT INTO t VALUES ('{a}', '{{1},{2}}'), ('{}', '{}')").await;
    for text in ["INSERT INTO t (flat) VALUES ('{{a,b},{c,d}}')", "UPDATE t SET grid = ARRAY[1]"] {
        assert!(client.error(text).await.to_string().contains("-dimensional"), "{text}");
    }
}

#[tokio::test]
async fn of_two_transactions_that_insert_one_key_only_one_commits() {
    let client = client(Language::Postgres).await;
    client.run("CREATE TABLE t (id int PRIMARY KEY)").await;
    let other = client.warehouse.session(Language::Spark).unwrap();
    client.session.begin();
    client.run("INSERT INTO t VALUES (1)").await;
    run(&other, "INSERT INTO t VALUES (1)").await.unwrap();
    assert_eq!(client.session.commit().await.unwrap_err().class(), ErrorClass::Conflict);
    assert_eq!(run(&other, "INSERT INTO t VALUES (1)").await.unwrap_err().class(), ErrorClass::DataQuality);
    assert_eq!(client.run("SELECT id FROM t").await, ["1"]);
}
