//! Queries that ask which file a row is from.

use lake_engine_files::with_file_names;
use lake_engine_sql::spark_sql;

use crate::tests::*;

/// Two files as `src`, in a session with Spark's SQL.
async fn two_files() -> Fixture {
    let mut fixture = Fixture::new();
    let (runtime, stores) = (fixture.context.runtime_env(), fixture.stores.clone());
    let spark = session::spark_at(session::local_config(2), runtime, stores, chrono::Utc::now(), None).unwrap();
    fixture.context = with_file_names(spark);
    fixture.write("in/n=1/a.csv", "id\n1\n2\n").write("in/n=2/b.csv", "id\n3\n");
    fixture.register(&fixture.source(FileFormat::Csv, "in/", ParseMode::Permissive)).await.unwrap();
    fixture
}

/// Header and rows, with the files' names below their source.
async fn answer(fixture: &Fixture, sql: &str) -> Result<String> {
    let frame = Box::pin(spark_sql::query(&fixture.context, sql)).await?;
    let batches = Box::pin(frame.collect()).await?;
    Ok(rows(&batches).join(" ").replace(&fixture.url("in/"), ""))
}

#[tokio::test]
async fn a_row_knows_its_file_and_no_other_column_is_added() {
    let fixture = two_files().await;
    for (sql, expected) in [
        (
            "SELECT id, n, input_file_name() AS f FROM src ORDER BY id",
            "id|n|f 1|1|n=1/a.csv 2|1|n=1/a.csv 3|2|n=2/b.csv",
        ),
        ("SELECT *, input_file_name() AS f FROM (SELECT id FROM src WHERE id > 2) AS t", "id|f 3|n=2/b.csv"),
        ("SELECT * FROM (SELECT id FROM src) AS t WHERE input_file_name() LIKE '%b.csv'", "id 3"),
        (
            "SELECT id, input_file_name() AS f FROM (SELECT id FROM src) AS t WHERE input_file_name() LIKE '%b.csv'",
            "id|f 3|n=2/b.csv",
        ),
        (
            "SELECT f, count(*) AS c FROM (SELECT input_file_name() AS f FROM src) AS t GROUP BY f ORDER BY f",
            "f|c n=1/a.csv|2 n=2/b.csv|1",
        ),
    ] {
        assert_eq!(answer(&fixture, sql).await.unwrap(), expected, "{sql}");
    }
}

#[tokio::test]
async fn a_row_of_a_group_has_no_file() {
    let fixture = two_files().await;
    let sql = "SELECT input_file_name() AS f FROM (SELECT count(*) AS c FROM src) AS t";
    let error = answer(&fixture, sql).await.unwrap_err().to_string();
    assert!(error.contains("straight from a source of files"), "{error}");
}
