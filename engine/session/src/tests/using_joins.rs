//! Joins with USING, sets that count their rows, lists and subqueries, in both versions.

use std::sync::Arc;

use arrow::util::pretty::pretty_format_batches;
use chrono::Utc;
use lake_engine_sql::spark_sql;
use lake_engine_stores::{Profiles, Stores};
use lake_job::Language;

use crate::session;

/// The name of `sales` sorts after that of `buyers`.
const TABLES: &str = "WITH sales AS (SELECT * FROM (VALUES ('x', 1), ('y', 2)) AS v(item, id)),
                           buyers AS (SELECT * FROM (VALUES ('Ben', 2), ('Cy', 3)) AS v(name, id)) ";

/// The names of the columns, and the rows. NULL is `-`.
async fn answer(language: Language, query: &str) -> String {
    let spill = tempfile::tempdir().unwrap();
    let runtime = session::runtime(64 << 20, spill.path()).unwrap();
    let stores = Arc::new(Stores::new(Profiles::default()));
    let session = session::session_in(language, None, session::local_config(1), runtime, stores, Utc::now()).unwrap();
    let rows = match spark_sql::query(&session, &format!("{TABLES}{query}")).await {
        Ok(frame) => match frame.collect().await {
            Ok(rows) => rows,
            Err(error) => return error.to_string(),
        },
        Err(error) => return error.to_string(),
    };
    let table = pretty_format_batches(&rows).unwrap().to_string();
    let row = |line: &str| {
        let cells = line.trim_matches('|').split('|').map(str::trim);
        cells.map(|cell| if cell.is_empty() { "-" } else { cell }).collect::<Vec<_>>().join(" ")
    };
    table.lines().filter(|line| line.starts_with('|')).map(row).collect::<Vec<_>>().join(", ")
}

async fn check(language: Language, answers: &[(&str, &str)]) {
    let mut wrong = Vec::new();
    for (query, expected) in answers {
        let found = answer(language, query).await;
        if found != *expected {
            wrong.push(format!("{query}\n  gives {found}\n  not   {expected}"));
        }
    }
    assert!(wrong.is_empty(), "{language:?}: {}", wrong.join("\n"));
}

#[tokio::test]
async fn a_key_is_that_of_the_side_that_has_the_row() {
    let answers = [
        ("SELECT id FROM sales RIGHT JOIN buyers USING (id) ORDER BY id", "id, 2, 3"),
        ("SELECT id FROM sales FULL JOIN buyers USING (id) ORDER BY id", "id, 1, 2, 3"),
        ("SELECT ID FROM sales NATURAL FULL JOIN buyers ORDER BY 1", "id, 1, 2, 3"),
        ("SELECT name FROM sales FULL JOIN buyers USING (id) WHERE id > 1 ORDER BY id DESC", "name, Cy, Ben"),
        ("SELECT id, buyers.id FROM sales FULL JOIN buyers USING (id) ORDER BY 1", "id id, 1 -, 2 2, 3 3"),
        ("SELECT DISTINCT id FROM sales RIGHT JOIN buyers USING (id) ORDER BY id", "id, 2, 3"),
        ("SELECT id FROM (SELECT 1 AS id) FULL JOIN (SELECT 2 AS id) USING (id) ORDER BY id", "id, 1, 2"),
        ("SELECT id FROM (SELECT 7 AS n) s CROSS JOIN sales RIGHT JOIN buyers USING (id) ORDER BY id", "id, 2, 3"),
        ("SELECT max(id) AS id FROM (SELECT * FROM sales FULL JOIN buyers USING (id)) j", "id, 3"),
        ("SELECT * EXCEPT (item, name) FROM sales LEFT JOIN buyers USING (id) ORDER BY sales.id", "id, 1, 2"),
    ];
    check(Language::DataFusion, &answers).await;
    check(Language::Spark, &answers).await;
}

#[tokio::test]
async fn fields_of_a_struct_have_the_names_that_they_have_without_such_a_join() {
    let query = "SELECT struct(id, name) AS s FROM sales RIGHT JOIN buyers USING (id) WHERE id = 3";
    check(Language::DataFusion, &[(query, "s, {c0: 3, c1: Cy}")]).await;
    check(Language::Spark, &[(query, "s, {id: 3, name: Cy}")]).await;
}

#[tokio::test]
async fn a_subquery_sees_the_key_unless_it_has_such_a_column() {
    let joined = "SELECT id FROM sales FULL JOIN buyers USING (id) WHERE";
    let outer = format!("{joined} EXISTS (SELECT 1 FROM (SELECT 3 AS n) t WHERE n = id)");
    let own = format!("{joined} id IN (SELECT id - 1 FROM sales)");
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &[(&outer, "id, 3"), (&own, "id, 1")]).await;
    }
}

#[tokio::test]
async fn a_star_has_the_key_where_its_version_has_it() {
    let left = "SELECT * FROM sales LEFT JOIN buyers USING (id) ORDER BY item";
    let full = "SELECT * FROM buyers FULL JOIN sales USING (id) ORDER BY id";
    let inner = "SELECT * FROM buyers JOIN sales USING (id)";
    let first = [
        (left, "item name id, x - 1, y Ben 2"),
        (full, "name id item, - 1 x, Ben 2 y, Cy 3 -"),
        (inner, "name id item, Ben 2 y"),
    ];
    check(Language::DataFusion, &first).await;
    let second = [
        (left, "id item name, 1 x -, 2 y Ben"),
        (full, "id name item, 1 - x, 2 Ben y, 3 Cy -"),
        (inner, "id name item, 2 Ben y"),
    ];
    check(Language::Spark, &second).await;
}

#[tokio::test]
async fn a_key_that_a_side_lacks_is_refused_with_its_columns() {
    let error = answer(Language::Spark, "SELECT * FROM sales JOIN buyers USING (item)").await;
    assert!(error.contains("the right side of the join has no column 'item': it has name, id"), "{error}");
}

#[tokio::test]
async fn except_all_and_intersect_all_count_equal_rows() {
    let twice = "(SELECT id FROM sales UNION ALL SELECT id FROM sales)";
    let except = format!("{twice} EXCEPT ALL SELECT id FROM buyers ORDER BY id");
    let intersect = format!("SELECT id FROM ({twice} INTERSECT ALL SELECT id FROM buyers) t");
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &[(&except, "id, 1, 1, 2"), (&intersect, "id, 2")]).await;
    }
}

#[tokio::test]
async fn not_in_is_null_beside_a_null_also_inside_a_condition() {
    let query = "SELECT id FROM sales WHERE id NOT IN (SELECT nullif(id, 3) FROM buyers) OR item = 'y'";
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &[(query, "id, 2")]).await;
    }
}

#[tokio::test]
async fn a_constant_is_not_known_to_be_absent_beside_a_null() {
    let answers = [
        ("SELECT count(*) AS n FROM sales WHERE 7 NOT IN (SELECT nullif(id, 3) FROM buyers)", "n, 0"),
        ("SELECT count(*) AS n FROM sales WHERE 7 NOT IN (SELECT id FROM buyers)", "n, 2"),
        ("SELECT count(*) AS n FROM sales WHERE 3 NOT IN (SELECT id FROM buyers)", "n, 0"),
        ("SELECT count(*) AS n FROM sales WHERE 7 NOT IN (SELECT id FROM buyers UNION SELECT id FROM sales)", "n, 2"),
    ];
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &answers).await;
    }
}

#[tokio::test]
async fn two_lists_for_one_value_may_have_columns_and_null() {
    // `k` is NULL in the row with id 1.
    let rows = "(SELECT id, nullif(id, 1) AS k FROM sales) t";
    let queries = [
        ("k IN (2, 4, 6, 8) AND k IN (id, 9)", "n, 1"),
        ("k IN (2, 4, 6, 8) AND k NOT IN (id, 9)", "n, 0"),
        ("k IN (2, 4, 6, 8) AND k NOT IN (4, NULL)", "n, 0"),
        ("k IN (2, 4, 6, 8) AND k NOT IN (4, 9)", "n, 1"),
        ("k NOT IN (2, 3) OR k NOT IN (4, 5)", "n, 1"),
        ("NOT ((k = 2 OR k = 3) AND (k = 4 OR k = 5))", "n, 1"),
    ]
    .map(|(condition, count)| (format!("SELECT count(*) AS n FROM {rows} WHERE {condition}"), count));
    let filtered = format!("SELECT max(id) FILTER (WHERE k IN (2, 3) AND k IN (id, 4 + 5)) AS n FROM {rows}");
    let mut answers: Vec<(&str, &str)> = queries.iter().map(|(query, count)| (query.as_str(), *count)).collect();
    answers.push((filtered.as_str(), "n, 2"));
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &answers).await;
    }
}

#[tokio::test]
async fn an_aggregate_in_a_subquery_has_its_row_also_without_a_match() {
    let queries = [
        ("EXISTS (SELECT count(*) FROM buyers b WHERE b.id = s.id)", "id, 1, 2"),
        ("EXISTS (SELECT count(*) FROM buyers b WHERE b.id = s.id HAVING count(*) = 0)", "id, 1"),
        ("NOT EXISTS (SELECT count(*) FROM buyers b WHERE b.id = s.id HAVING count(*) = 0)", "id, 2"),
        ("EXISTS (SELECT count(*) FROM buyers b WHERE b.id = s.id HAVING count(*) < s.id)", "id, 1, 2"),
        ("0 IN (SELECT count(*) FROM buyers b WHERE b.id = s.id)", "id, 1"),
        ("id IN (SELECT max(b.id) FROM buyers b WHERE b.id = s.id)", "id, 2"),
        ("EXISTS (SELECT count(*) FROM buyers b WHERE b.id = s.id LIMIT 1)", "id, 1, 2"),
        ("0 IN (SELECT count(*) FROM buyers b WHERE b.id = s.id LIMIT 5)", "id, 1"),
        ("NOT EXISTS (SELECT count(*) FROM buyers b WHERE b.id = s.id LIMIT 0)", "id, 1, 2"),
        ("EXISTS (SELECT 1 FROM (SELECT count(*) AS n FROM buyers b WHERE b.id = s.id) t WHERE n = 0)", "id, 1"),
        ("EXISTS (SELECT 1 FROM buyers b WHERE b.id = s.id LIMIT 1)", "id, 2"),
        ("(SELECT count(*) FROM buyers b WHERE b.id = s.id LIMIT 1) = 0", "id, 1"),
        ("(SELECT max(b.id) FROM buyers b WHERE b.id = s.id HAVING count(*) = 0) IS NULL", "id, 1, 2"),
    ]
    .map(|(condition, ids)| (format!("SELECT id FROM sales s WHERE {condition} ORDER BY id"), ids));
    let answers: Vec<(&str, &str)> = queries.iter().map(|(query, ids)| (query.as_str(), *ids)).collect();
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &answers).await;
    }
}

#[tokio::test]
async fn an_aggregate_in_a_subquery_has_its_row_also_within_an_aggregate() {
    let count = "(SELECT count(*) FROM buyers b WHERE b.id = s.id)";
    let queries = [
        (format!("sum(CASE WHEN EXISTS {count} THEN id END)"), "n, 3"),
        (format!("sum(CASE WHEN 0 IN {count} THEN id END)"), "n, 1"),
        (format!("count({count})"), "n, 2"),
    ]
    .map(|(value, expected)| (format!("SELECT {value} AS n FROM sales s"), expected));
    let answers: Vec<(&str, &str)> = queries.iter().map(|(query, expected)| (query.as_str(), *expected)).collect();
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &answers).await;
    }
}

#[tokio::test]
async fn a_condition_without_columns_stays_above_an_aggregate() {
    let labelled = "SELECT 'a' AS k, count(*) AS n FROM sales UNION ALL SELECT 'b' AS k, count(*) AS n FROM buyers";
    let queries = [
        ("SELECT count(*) AS n FROM sales HAVING (SELECT max(id) FROM buyers) > 5".to_owned(), "c, 0"),
        ("SELECT count(*) AS n FROM sales HAVING (SELECT max(id) FROM buyers) > 2".to_owned(), "c, 1"),
        ("SELECT count(*) AS n FROM sales HAVING random() > 2".to_owned(), "c, 0"),
        (format!("SELECT n FROM ({labelled}) u WHERE k = 'a'"), "c, 1"),
    ]
    .map(|(rows, expected)| (format!("SELECT count(n) AS c FROM ({rows}) t"), expected));
    let mut answers: Vec<(&str, &str)> = queries.iter().map(|(query, expected)| (query.as_str(), *expected)).collect();
    // Each of the groups has two rows, and chance takes or leaves it as a whole.
    let groups = "SELECT g, count(*) AS n FROM range(100) AS r(g), sales GROUP BY g HAVING random() < 0.5";
    let least = format!("SELECT min(n) AS c FROM ({groups}) t");
    answers.push((least.as_str(), "c, 2"));
    for language in [Language::DataFusion, Language::Spark] {
        check(language, &answers).await;
    }
}

#[tokio::test]
async fn a_subquery_is_refused_where_its_condition_would_come_too_late() {
    let chosen = "FROM buyers b WHERE b.id = s.id";
    let numbered =
        |window: &str| format!("SELECT 1 FROM (SELECT b.id, row_number() OVER ({window}) AS n {chosen}) t WHERE n = 1");
    let asking = |subquery: &str| format!("SELECT id FROM sales s WHERE EXISTS ({subquery})");
    for language in [Language::DataFusion, Language::Spark] {
        for (subquery, what) in [
            (numbered("ORDER BY name DESC"), "a window function"),
            (format!("SELECT 1 {chosen} LIMIT 1 OFFSET 1"), "OFFSET"),
            (format!("SELECT 1 FROM (SELECT name {chosen} LIMIT 1) t WHERE name = 'Ben'"), "above a LIMIT"),
            (
                format!("SELECT 1 FROM (SELECT b.id {chosen} LIMIT 1) t GROUP BY t.id HAVING count(*) > 1"),
                "above a LIMIT",
            ),
            (format!("SELECT 1 FROM (SELECT count(*) AS n {chosen}) t, buyers a"), "without GROUP BY in this place"),
            (format!("SELECT 1 FROM buyers a LEFT JOIN (SELECT b.id {chosen}) t ON a.id = t.id"), "an outer join"),
        ] {
            let error = answer(language, &asking(&subquery)).await;
            assert!(error.contains(&format!("{what} over rows that a subquery chooses")), "{subquery}: {error}");
        }
        let whole = asking(&numbered("PARTITION BY b.id ORDER BY name DESC"));
        assert_eq!(answer(language, &whole).await, "id, 2");
    }
}
