//! How often a plan reads the strings of a column from which it extracts several parts.

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::datasource::MemTable;
use datafusion::physical_plan::displayable;
use lake_engine_sql::spark_sql;

use super::Spark;

#[tokio::test]
async fn calls_over_one_column_share_one_pass() {
    let spark = Spark::new(None).await;
    let texts = r#"SELECT * FROM VALUES ('{"a":1,"b":{"c":2}}', '{"a":3,"b":4}') AS t(x, y)"#;
    let rows = spark.run(texts).await.unwrap();
    let table = MemTable::try_new(rows[0].schema(), vec![rows]).unwrap();
    spark.session.register_table("texts", Arc::new(table)).unwrap();
    // The passes that are shared, those of one call, and the rows. `@` is the name of the function.
    for (query, shared, single, expected) in [
        ("SELECT @(x, '$.a') FROM texts", 0, 1, "1"),
        ("SELECT @(x, '$.a'), @(x, '$.b.c'), @(y, '$.a') FROM texts", 1, 1, "1 2 3"),
        ("SELECT @(x, '$.a'), @(y, '$.a'), @(x, '$.b.c'), @(y, '$.b') FROM texts", 2, 0, "1 3 2 4"),
        ("SELECT @(x, '$.a'), upper(@(x, '$.a')), @(x, '$.b.c') FROM texts", 1, 0, "1 1 2"),
        ("SELECT a, concat(a, @(x, '$.b.c')) FROM (SELECT *, @(x, '$.a') AS a FROM texts)", 1, 0, "1 12"),
        ("SELECT a FROM (SELECT @(x, '$.a') AS a, @(x, '$.b') AS b FROM texts)", 0, 1, "1"),
        ("SELECT @(trim(x), '$.a'), @(trim(x), '$.b.c') FROM texts", 1, 0, "1 2"),
        ("SELECT if(y = '', @(x, '$.a'), @(x, '$.b.c')) FROM texts", 1, 0, "2"),
        ("SELECT @(x, '$.a'), max(@(x, '$.b.c')) FROM texts GROUP BY 1", 1, 0, "1 2"),
        ("SELECT @(x, '$.a'), @(x, '$.b.c') FROM texts WHERE @(x, '$.c') IS NULL", 1, 1, "1 2"),
        (
            "SELECT @(x, '$.a'), @(x, '$.b.c'), transform(array(y), v -> concat(length(v), @(x, '$.a'))) FROM texts",
            1,
            0,
            "1 2 [131]",
        ),
        (
            "SELECT @(x, '$.a'), @(x, '$.b'), transform(array(y), v -> concat(length(v), @(x, '$.b.c'))) FROM texts",
            1,
            1,
            r#"1 {"c":2} [132]"#,
        ),
        (
            "SELECT @(x, '$.c'), @(x, '$.a'), a FROM (SELECT @(x, '$.b') AS x, @(x, '$.a') AS a FROM texts)",
            2,
            0,
            "2 NULL 1",
        ),
    ] {
        let query = query.replace('@', "get_json_object");
        assert_eq!(spark.answer(&query).await.unwrap(), expected, "{query}");
        let frame = spark_sql::query(&spark.session, &query).await.unwrap();
        let schema = frame.schema().as_arrow().clone();
        let plan = frame.create_physical_plan().await.unwrap();
        let names =
            |schema: &Schema| -> Vec<String> { schema.fields().iter().map(|field| field.name().clone()).collect() };
        assert_eq!(names(&plan.schema()), names(&schema), "{query}");
        let plan = displayable(plan.as_ref()).indent(false).to_string();
        let counts = ["spark_get_json_objects(", "spark_get_json_object("].map(|call| plan.matches(call).count());
        assert_eq!(counts, [shared, single], "{plan}");
    }
}

#[tokio::test]
async fn a_shared_pass_changes_no_rows_of_larger_queries() {
    let spark = Spark::new(None).await;
    let texts = r#"SELECT order_id AS id, concat('{"a":"', customer, '","b":', order_id, '}') AS x FROM orders"#;
    let rows = spark.run(texts).await.unwrap();
    let table = MemTable::try_new(rows[0].schema(), vec![rows]).unwrap();
    spark.session.register_table("texts", Arc::new(table)).unwrap();
    // `@a` and `@b` are the calls for these members.
    for (query, expected) in [
        ("SELECT @a, sum(CAST(@b AS INT)), count(DISTINCT @b) FROM texts GROUP BY 1 ORDER BY 1", "Ada 4 2, Ben 2 1"),
        ("SELECT @a, count(DISTINCT @b) FROM texts GROUP BY 1 HAVING @a <> 'Ben'", "Ada 2"),
        ("SELECT @a AS a, count(@b) FROM texts GROUP BY ROLLUP(@a) ORDER BY a", "NULL 3, Ada 2, Ben 1"),
        ("SELECT DISTINCT @a, @b FROM texts ORDER BY 2 DESC LIMIT 2", "Ada 3, Ben 2"),
        ("SELECT max_by(@a, @b), count(*) FILTER (WHERE @b > '1') FROM texts", "Ada 2"),
        (
            "SELECT @a, @b, row_number() OVER (PARTITION BY @a ORDER BY @b) FROM texts ORDER BY id",
            "Ada 1 1, Ben 2 1, Ada 3 2",
        ),
        ("SELECT * FROM (SELECT @a AS a, @b AS b FROM texts) WHERE a = 'Ada' AND b <> '1'", "Ada 3"),
        ("SELECT @a, @b FROM orders LEFT JOIN texts ON id = order_id + 1 ORDER BY order_id", "Ben 2, Ada 3, NULL NULL"),
        (
            "SELECT (SELECT max(concat(@a, @b)) FROM texts WHERE id = order_id) FROM orders ORDER BY order_id",
            "Ada1, Ben2, Ada3",
        ),
        (
            "SELECT @a, @b FROM texts WHERE id = 1 UNION ALL SELECT @b, @a FROM texts WHERE id = 2 ORDER BY 1",
            "2 Ben, Ada 1",
        ),
    ] {
        let query = query.replace("@a", "get_json_object(x, '$.a')").replace("@b", "get_json_object(x, '$.b')");
        assert_eq!(spark.answer(&query).await.map_err(|error| error.to_string()).as_deref(), Ok(expected), "{query}");
    }
}

#[tokio::test]
async fn groups_of_one_pattern_share_one_search() {
    let spark = Spark::new(None).await;
    let rows = spark.run("SELECT * FROM VALUES (1, 'a=1'), (2, 'b='), (3, '?'), (4, NULL) AS t(id, x)").await.unwrap();
    let table = MemTable::try_new(rows[0].schema(), vec![rows]).unwrap();
    spark.session.register_table("texts", Arc::new(table)).unwrap();
    for (columns, shared, single, expected) in [
        ("@), @, 2), @, 0)", 1, 0, "a 1 a=1, b  b=,   , NULL NULL NULL"),
        ("@, 2), regexp_extract(x, '(=)', 1)", 0, 2, "1 =,  =,  , NULL NULL"),
        // These can fail, so they stay in their branch.
        ("@, 1), if(id = 3, @, 3), '-')", 0, 2, "a -, b -,  , NULL -"),
        ("regexp_extract(x, '(.)(?==)(.)', 1), regexp_extract(x, '(.)(?==)(.)', 2)", 0, 2, "a =, b =,  , NULL NULL"),
    ] {
        let query =
            format!("SELECT {columns} FROM texts ORDER BY id").replace('@', "regexp_extract(x, '(.)=([0-9])?$'");
        assert_eq!(spark.answer(&query).await.unwrap(), expected, "{query}");
        let plan = spark_sql::query(&spark.session, &query).await.unwrap().create_physical_plan().await.unwrap();
        let plan = displayable(plan.as_ref()).indent(false).to_string();
        let counts = ["spark_regexp_groups(", "spark_regexp_extract("].map(|call| plan.matches(call).count());
        assert_eq!(counts, [shared, single], "{plan}");
    }
}
