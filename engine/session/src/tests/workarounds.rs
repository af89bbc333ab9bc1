//! Queries for which DataFusion's own rules give wrong rows, in the SQL of both versions.

use std::sync::Arc;

use arrow::util::display::{ArrayFormatter, FormatOptions};
use chrono::Utc;
use lake_engine_sql::spark_sql;
use lake_engine_stores::{Profiles, Stores};
use lake_job::Language;

use crate::session;

const TABLES: &str = "WITH
    a AS (SELECT * FROM (VALUES (1, 1, 1), (2, NULL, 1), (3, 2, NULL), (4, NULL, NULL)) AS v(id, k, g)),
    b AS (SELECT * FROM (VALUES (1, 1, 1), (2, NULL, NULL), (3, 2, 2), (4, 2, NULL)) AS v(id, k, g)),
    c AS (SELECT * FROM (VALUES (1, 1), (2, NULL)) AS v(id, g))";

async fn answer(language: Language, sql: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, directory.path()).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let session = session::session_in(language, None, session::local_config(2), runtime, stores, Utc::now()).unwrap();
    let frame = spark_sql::query(&session, &format!("{TABLES} {sql}")).await.unwrap();
    let options = FormatOptions::default().with_null("NULL");
    let mut rows: Vec<String> = Vec::new();
    for batch in frame.collect().await.unwrap() {
        let columns = batch.columns().iter().map(|column| ArrayFormatter::try_new(column.as_ref(), &options).unwrap());
        let columns: Vec<ArrayFormatter<'_>> = columns.collect();
        for row in 0..batch.num_rows() {
            let values: Vec<String> = columns.iter().map(|column| column.value(row).to_string()).collect();
            rows.push(values.join(" "));
        }
    }
    rows.join(", ")
}

#[tokio::test]
async fn null_equals_null_only_in_the_keys_that_ask_for_it() {
    let safe = "(a.k IS NOT DISTINCT FROM b.k)";
    for (tables, expected) in [
        (format!("a JOIN b ON {safe} JOIN c ON a.g = c.g"), "1 1, 2 2"),
        (format!("a JOIN b ON {safe} CROSS JOIN c WHERE c.id = 1"), "1 1, 2 2, 3 3, 3 4, 4 2"),
        ("a JOIN b ON a.k = b.k JOIN c ON (a.g IS NOT DISTINCT FROM c.g)".to_owned(), "1 1, 3 3, 3 4"),
        (format!("a JOIN b ON {safe} WHERE a.g = b.g"), "1 1"),
        (format!("a LEFT JOIN b ON {safe} WHERE a.g = b.g"), "1 1"),
    ] {
        let sql = format!("SELECT a.id AS x, b.id AS y FROM {tables} ORDER BY x, y");
        for language in [Language::DataFusion, Language::Spark] {
            assert_eq!(answer(language, &sql).await, expected, "{sql}");
        }
    }
}

#[tokio::test]
async fn a_key_of_groups_is_not_unique_among_the_items_of_their_lists() {
    for (language, items) in [(Language::DataFusion, "unnest([2, 1, 2])"), (Language::Spark, "explode(array(2, 1, 2))")]
    {
        let items = format!("(SELECT id, {items} AS e FROM (SELECT id FROM c GROUP BY id) AS q) AS u");
        for (sql, expected) in [
            (format!("SELECT DISTINCT id FROM {items} ORDER BY id"), "1, 2"),
            (format!("SELECT id, e FROM {items} ORDER BY id, e"), "1 1, 1 2, 1 2, 2 1, 2 2, 2 2"),
            (format!("SELECT count(*) AS n FROM {items} GROUP BY id, e ORDER BY n"), "1, 1, 2, 2"),
            (format!("SELECT id, sum(e) AS n FROM {items} GROUP BY id ORDER BY id"), "1 5, 2 5"),
            (format!("SELECT sum(e) OVER (ORDER BY id) AS n FROM {items} ORDER BY n"), "5, 5, 5, 10, 10, 10"),
            (format!("SELECT count(*) AS n FROM b JOIN {items} ON b.id = u.id"), "6"),
            (format!("SELECT count(*) AS n FROM b LEFT JOIN {items} ON b.id = u.id"), "8"),
        ] {
            assert_eq!(answer(language, &sql).await, expected, "{sql}");
        }
    }
}

#[tokio::test]
async fn a_key_of_groups_is_not_unique_after_a_join_or_a_cast() {
    let pairs = "SELECT q.k, b.id, count(*) AS n FROM (SELECT k FROM a GROUP BY k) AS q JOIN b ON q.k = b.k
                 GROUP BY q.k, b.id";
    let parts = "(SELECT CAST(id AS DOUBLE) / 10 AS x, max(id) AS m FROM a GROUP BY 1) AS q";
    for (sql, expected) in [
        (format!("SELECT DISTINCT k FROM ({pairs}) AS u ORDER BY k"), "1, 2"),
        (format!("SELECT count(*) AS n FROM c JOIN ({pairs}) AS u ON c.id = u.k"), "3"),
        (format!("SELECT k, id FROM ({pairs}) AS u ORDER BY k, id DESC"), "1 1, 2 4, 2 3"),
        (format!("SELECT sum(m) AS n FROM {parts} GROUP BY CAST(x AS INT), m > 0"), "10"),
        (format!("SELECT count(DISTINCT m) AS n FROM {parts} GROUP BY CAST(x AS INT)"), "4"),
        (format!("SELECT count(*) AS n FROM {parts} GROUP BY CAST(x AS INT), m"), "1, 1, 1, 1"),
    ] {
        for language in [Language::DataFusion, Language::Spark] {
            assert_eq!(answer(language, &sql).await, expected, "{sql}");
        }
    }
}

#[tokio::test]
async fn version_1_may_select_a_column_beside_a_unique_key_of_its_groups() {
    let sql = "SELECT id, n FROM (SELECT id, count(*) AS n FROM c GROUP BY id) AS q GROUP BY id ORDER BY id";
    assert_eq!(answer(Language::DataFusion, sql).await, "1 1, 2 1");
}

#[tokio::test]
async fn a_sum_of_decimals_keeps_its_type_beside_a_count_of_distinct_values() {
    let amounts = "(SELECT k, g, CAST(id AS DECIMAL(12,2)) AS d FROM b) AS q";
    let sql = format!("SELECT k, count(DISTINCT g) AS n, sum(d) AS s FROM {amounts} GROUP BY k HAVING sum(d) > 3");
    for language in [Language::DataFusion, Language::Spark] {
        assert_eq!(answer(language, &sql).await, "2 1 7.00");
    }
}

#[tokio::test]
async fn a_condition_above_an_outer_join_reaches_no_other_column_of_its_name() {
    let sql = "SELECT q.id AS x, q.g AS y FROM b RIGHT JOIN (SELECT * FROM a WHERE id > 0) AS q ON q.id = b.id + 1
               WHERE b.g IS NULL ORDER BY x";
    for language in [Language::DataFusion, Language::Spark] {
        assert_eq!(answer(language, sql).await, "1 1, 3 NULL");
    }
}

const DOUBLES: &str = "(SELECT id, g, CAST(x AS DOUBLE) AS x FROM (VALUES (1, 1, '9'), (2, 1, 'NaN'), (3, 1, '2'),
    (4, 1, '3'), (5, 2, 'Infinity'), (6, 3, '1e20'), (7, 3, '1'), (8, 3, '2'), (9, 4, NULL), (10, 4, NULL))
    AS v(id, g, x)) AS d";

#[tokio::test]
async fn nan_is_the_greatest_number_of_a_group_and_infinity_may_be_its_least() {
    let sql = format!(
        "SELECT min(x) AS l, max(x) AS h, max(CAST(-x AS FLOAT)) FILTER (WHERE id > 2) AS f FROM {DOUBLES}
         WHERE g <> 3 GROUP BY g ORDER BY g"
    );
    for language in [Language::DataFusion, Language::Spark] {
        assert_eq!(answer(language, &sql).await, "2.0 NaN -2.0, inf inf -inf, NULL NULL NULL");
    }
}

#[tokio::test]
async fn a_double_that_has_left_a_moving_frame_leaves_no_trace() {
    let frame = "OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW)";
    let sums = format!("SELECT id, sum(x) {frame} AS s, avg(x) {frame} AS m FROM {DOUBLES}");
    let sql = format!("SELECT s, m FROM ({sums}) AS q WHERE id IN (3, 4, 8, 9, 10) ORDER BY id");
    assert_eq!(answer(Language::Spark, &sql).await, "NaN NaN, 5.0 2.5, 3.0 1.5, 2.0 2.0, NULL NULL");
}

#[tokio::test]
async fn a_constant_has_an_order_where_an_outer_join_or_a_rollup_has_added_null() {
    let flags = "(SELECT id * 2 AS id, 1 AS flag FROM c) AS q RIGHT JOIN a ON a.id = q.id";
    let filtered = "a LEFT JOIN (SELECT id, k FROM b WHERE k = 2) AS q ON a.id = q.id";
    let numbered = "row_number() OVER (ORDER BY q.flag NULLS LAST, a.id)";
    let totals = "SELECT k, id FROM b WHERE k = 2 GROUP BY ROLLUP (k, id)";
    for (sql, expected) in [
        (format!("SELECT a.id FROM {flags} ORDER BY q.flag NULLS LAST, a.id"), "2, 4, 1, 3"),
        (format!("SELECT {numbered} AS n, a.id FROM {flags} ORDER BY n"), "1 2, 2 4, 3 1, 4 3"),
        (format!("SELECT a.id FROM {filtered} ORDER BY q.k NULLS LAST, a.id"), "3, 4, 1, 2"),
        (format!("{totals} ORDER BY k NULLS LAST, id NULLS FIRST"), "2 NULL, 2 3, 2 4, NULL NULL"),
    ] {
        for language in [Language::DataFusion, Language::Spark] {
            assert_eq!(answer(language, &sql).await, expected, "{sql}");
        }
    }
}

#[tokio::test]
async fn the_fields_of_a_struct_that_is_null_are_null() {
    let structs = "SELECT id, nullif(named_struct('v', id), named_struct('v', id * id)) AS s FROM c";
    let sql = format!("SELECT q.s.v AS v FROM ({structs}) AS q ORDER BY id");
    assert_eq!(answer(Language::Spark, &sql).await, "NULL, 2");
    let sql = format!("SELECT get_field(named_struct('o', s), 'o', 'v') AS v FROM ({structs}) AS q ORDER BY id");
    assert_eq!(answer(Language::DataFusion, &sql).await, "NULL, 2");
}

#[tokio::test]
async fn a_column_that_is_computed_under_its_own_name_stays_beside_a_field_of_a_struct() {
    let rows = "SELECT k, p FROM (VALUES (1, named_struct('f', 5)), (2, NULL)) AS v(k, p) WHERE k < 2";
    let sql = format!("SELECT k, p['f'] AS f FROM (SELECT k + 100 AS k, p FROM ({rows}) AS r) AS s");
    for language in [Language::DataFusion, Language::Spark] {
        assert_eq!(answer(language, &sql).await, "101 5");
    }
}

#[tokio::test]
async fn tests_of_truth_and_of_subqueries_can_be_grouped() {
    // The different values in version 1 and in version 2, and the number of rows that are true.
    for (value, first, second, count) in [
        ("(k > 1) IS TRUE", "false, true", "false, true", "1"),
        ("(k > 1) IS NOT FALSE", "false, true", "false, true", "3"),
        ("k IN (SELECT g FROM c)", "true, NULL", "false, true", "1"),
        ("k NOT IN (SELECT g FROM c)", "false, NULL", "false", "0"),
        ("k NOT IN (SELECT g FROM c WHERE id = 1)", "false, true, NULL", "false, true", "1"),
        ("EXISTS (SELECT 1 FROM c WHERE c.g = a.k)", "false, true", "false, true", "1"),
    ] {
        let rows = format!("SELECT {value} AS x FROM a");
        for (language, expected) in [(Language::DataFusion, first), (Language::Spark, second)] {
            for sql in [
                format!("SELECT DISTINCT {value} AS x FROM a ORDER BY x NULLS LAST"),
                format!("SELECT x FROM ({rows}) AS q GROUP BY x ORDER BY x NULLS LAST"),
                format!("SELECT x FROM ({rows} UNION {rows}) AS q ORDER BY x NULLS LAST"),
            ] {
                assert_eq!(answer(language, &sql).await, expected, "{sql}");
            }
            let sql = format!("SELECT sum(CASE WHEN x THEN 1 ELSE 0 END) AS n FROM ({rows}) AS q");
            assert_eq!(answer(language, &sql).await, count, "{sql}");
        }
    }
}

#[tokio::test]
async fn the_results_of_a_frame_that_grows_or_moves_are_sorted_when_a_query_asks_for_it() {
    let moving = "ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW";
    for (call, order, expected) in [
        ("max(k) OVER (ORDER BY id DESC)".to_owned(), "NULLS LAST", "2, 2, 2, NULL"),
        ("min(k) OVER (ORDER BY id DESC)".to_owned(), "DESC NULLS LAST", "2, 2, 1, NULL"),
        (format!("min(id) OVER ({moving})"), "DESC NULLS LAST", "3, 2, 1, 1"),
        ("count(g) OVER (ORDER BY g NULLS LAST ROWS 1 PRECEDING)".to_owned(), "NULLS LAST", "0, 1, 1, 2"),
    ] {
        let sql = format!("SELECT {call} AS n FROM a ORDER BY n {order}");
        for language in [Language::DataFusion, Language::Spark] {
            assert_eq!(answer(language, &sql).await, expected, "{sql}");
        }
    }
}

#[tokio::test]
async fn a_double_that_has_left_a_moving_frame_leaves_no_trace_in_its_variance() {
    let frame = "OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND CURRENT ROW)";
    let calls = format!("var_samp(x) {frame} AS v, stddev_pop(x) {frame} AS s");
    let sql =
        format!("SELECT v, s FROM (SELECT id, {calls} FROM {DOUBLES}) AS q WHERE id IN (3, 4, 8, 9, 10) ORDER BY id");
    for language in [Language::DataFusion, Language::Spark] {
        assert_eq!(answer(language, &sql).await, "NaN NaN, 0.5 0.5, 0.5 0.5, NULL 0.0, NULL NULL");
    }
}

#[tokio::test]
async fn both_zeros_are_in_one_partition() {
    let zeros = "(SELECT id, CAST(x AS DOUBLE) AS x FROM (VALUES (1, '0.0'), (2, '1'), (3, '-0.0')) AS v(id, x)) AS z";
    let calls = "count(*) OVER (PARTITION BY x) AS n, row_number() OVER (PARTITION BY x ORDER BY id) AS r";
    for language in [Language::DataFusion, Language::Spark] {
        assert_eq!(answer(language, &format!("SELECT {calls} FROM {zeros} ORDER BY id")).await, "2 1, 1 1, 2 2");
    }
}

#[tokio::test]
async fn null_stays_in_a_chain_of_xor_that_has_it_twice() {
    let sql = "SELECT k ^ k AS x, (id ^ k) ^ k AS y FROM a ORDER BY id";
    assert_eq!(answer(Language::Spark, sql).await, "0 1, NULL NULL, 0 3, NULL NULL");
}

#[tokio::test]
async fn rows_that_a_join_repeats_are_distinct_by_chance() {
    let sql = "SELECT count(*) AS n FROM (SELECT DISTINCT a.id, random() AS r FROM a JOIN b ON a.k = b.k) AS q";
    for language in [Language::DataFusion, Language::Spark] {
        assert_eq!(answer(language, sql).await, "3");
    }
}

#[tokio::test]
async fn a_window_is_ordered_by_structs_bytes_and_times() {
    let bytes = "CASE WHEN k IS NULL THEN X'00' WHEN k = 1 THEN X'01' ELSE X'FF' END";
    let time = "CASE WHEN k IS NULL THEN TIME '08:00:00' WHEN k = 1 THEN TIME '09:00:00' ELSE TIME '10:00:00' END";
    for key in ["named_struct('k', coalesce(k, 0), 'c', 1)", bytes, time] {
        let rest = "RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING";
        let sql = format!(
            "SELECT rank() OVER (ORDER BY o) AS r, sum(id) OVER (ORDER BY o) AS s, sum(id) OVER (ORDER BY o {rest}) AS t \
             FROM (SELECT id, {key} AS o FROM b) AS keyed ORDER BY id"
        );
        for language in [Language::DataFusion, Language::Spark] {
            assert_eq!(answer(language, &sql).await, "2 3 8, 1 2 10, 3 10 7, 3 10 7", "{sql}");
        }
    }
}
