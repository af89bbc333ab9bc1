use super::{answer, session};

/// Over rows of one column `x`, or two with `y`. The second part of them is empty, so that two states are put together.
async fn check(rows: &[(&str, &str, &str)]) {
    let session = session("UTC");
    for (call, values, expected) in rows {
        let columns = if values.contains("', ") { "x, y" } else { "x" };
        let part = format!("SELECT * FROM (VALUES {values}) AS part({columns})");
        let query = format!("SELECT {call} AS v FROM ({part} UNION ALL {part} WHERE random() < 0) AS all_parts");
        assert_eq!(answer(&session, &query).await, *expected, "{call} of {values}");
    }
}

#[tokio::test]
async fn values_are_collected_and_counted() {
    check(&[
        ("collect_list(x)", "(1), (NULL), (2), (1)", "[1, 2, 1]"),
        ("collect_list(x)", "(CAST(NULL AS INT))", "[]"),
        ("array_agg(DISTINCT x)", "(1), (1)", "[1]"),
        ("collect_set(x)", "(1), (NULL), (1)", "[1]"),
        ("count_if(x > 1)", "(1), (NULL), (2), (3)", "2"),
        ("approx_count_distinct(x)", "(1), (1), (3)", "2"),
        ("approx_count_distinct(x)", "(1.5), (NULL), (1.5), (1.25)", "2"),
        ("string_agg(x, ',')", "('a'), (NULL), ('b')", "a,b"),
        ("listagg(x, ',')", "('a'), ('b')", "a,b"),
        ("listagg(DISTINCT x, ',')", "('b'), ('a'), ('b')", "a,b"),
        ("listagg(x, X'42')", "(X'01'), (NULL), (X'02')", "014202"),
        ("listagg(DISTINCT x, X'42')", "(X'02'), (X'01'), (X'02')", "014202"),
        ("listagg(x, '' ORDER BY x DESC)", "(X'01'), (X'02')", "0201"),
        ("listagg(x, ',')", "(CAST(NULL AS STRING))", "NULL"),
        ("collect_union(x)", "([2, 1]), (NULL), ([2, NULL, 3])", "[1, 2, 3]"),
        ("every(x > 1)", "(1), (2)", "false"),
        ("some(x > 1)", "(1), (2)", "true"),
        ("first(x ORDER BY x)", "(2), (1)", "1"),
        ("last(x ORDER BY x)", "(2), (1)", "2"),
        ("any_value(x)", "(7), (7)", "7"),
        ("max_by(x, y)", "('a', 10), ('b', 50), ('c', 20), ('d', NULL)", "b"),
        ("min_by(x, y)", "('a', 10), ('b', 50), ('c', 20)", "a"),
        ("mode(x)", "(0), (10), (10), (NULL), (NULL), (NULL)", "10"),
        ("mode(x)", "(CAST(NULL AS INT))", "NULL"),
    ])
    .await;
}

#[tokio::test]
async fn numbers_have_a_distribution() {
    check(&[
        ("median(x)", "(0), (10)", "5.0"),
        ("percentile(x, 0.3)", "(0), (10)", "3.0"),
        ("percentile(x, [0.25, 0.75])", "(0), (10)", "[2.5, 7.5]"),
        ("percentile(x, 0.3, 1)", "(0), (10)", "3.0"),
        // 1, 3, 3, 3
        ("percentile(x, [0.0, 0.25, 0.5, 1.0], x)", "(3), (0), (NULL), (1)", "[1.0, 2.5, 3.0, 3.0]"),
        ("percentile(x, 0.5, 0)", "(1)", "NULL"),
        ("product(x)", "(2), (NULL), (-3), (4)", "-24.0"),
        ("product(x)", "(CAST(NULL AS INT))", "NULL"),
        ("percentile_disc(x, 0.25)", "(0), (10)", "0.0"),
        ("percentile_disc(x, [0.0, 0.5, 0.51, 1.0])", "(0), (10)", "[0.0, 0.0, 10.0, 10.0]"),
        ("percentile_approx(x, 0.5, 100)", "(0), (6), (7), (9), (10)", "7"),
        ("percentile_approx(x, [0.5, 0.4, 0.1], 100)", "(0), (1), (2), (10)", "[1, 1, 0]"),
        ("approx_percentile(x, 0.5)", "(0.1), (10.5), (99.9)", "10.5"),
        ("round(skewness(x), 9)", "(-10), (-20), (100), (1000)", "1.113565747"),
        ("round(kurtosis(x), 9)", "(-10), (-20), (100), (1000)", "-0.701436805"),
        ("skewness(x)", "(1), (1)", "NULL"),
        ("std(x)", "(1), (2), (3)", "1.0"),
        ("variance(x)", "(1), (2), (3)", "1.0"),
        ("percentile(x, 0.5)", "(CAST(NULL AS INT))", "NULL"),
        ("histogram_numeric(x, 2)", "(1), (2), (10), (NULL)", "[{x: 1, y: 2.0}, {x: 10, y: 1.0}]"),
        ("histogram_numeric(x, 2)", "(CAST(NULL AS INT))", "NULL"),
        ("try_sum(x)", "(5), (NULL), (10)", "15"),
        ("try_sum(x)", "(9223372036854775807), (1)", "NULL"),
        ("try_avg(x::DECIMAL(4, 2))", "(0.01), (0.02), (0.02)", "0.016667"),
        ("try_avg(DISTINCT x::DECIMAL(4, 2))", "(0.01), (0.02), (0.02), (0.04)", "0.023333"),
    ])
    .await;
}

#[tokio::test]
async fn sketches_have_the_bytes_of_spark() {
    let session = session("UTC");
    for (arguments, expected) in [
        ("3.0, 0.1, 1", "0000000100000000000000640000000100000001000000005d8d6ab90000000000000064"),
        ("1.0, 0.3, 2", "0000000100000000000000640000000100000002000000005d96391c00000000000000320000000000000032"),
        (
            "1.5, 0.2, 1111111111111111111",
            "00000001000000000000006400000001000000020000000044078ba100000000000000320000000000000032",
        ),
    ] {
        let query = format!("SELECT count_min_sketch(value, {arguments}) AS v FROM generate_series(0, 99)");
        assert_eq!(answer(&session, &query).await, expected, "{arguments}");
    }
    let wrong = answer(&session, "SELECT count_min_sketch(value, 0.0, 0.5) AS v FROM generate_series(0, 9)").await;
    assert!(wrong.contains("an error above 0"), "{wrong}");
}

#[tokio::test]
async fn windows_number_rows_with_integers() {
    let session = session("UTC");
    for (call, expected) in [
        ("row_number() OVER (ORDER BY x)", "1\n2\n3\n4"),
        ("rank() OVER (ORDER BY x)", "1\n1\n3\n4"),
        ("dense_rank() OVER (ORDER BY x)", "1\n1\n2\n3"),
        ("ntile(2) OVER (ORDER BY x)", "1\n1\n2\n2"),
        ("first(x) OVER (ORDER BY x)", "1\n1\n1\n1"),
    ] {
        let query = format!("SELECT {call} AS v FROM (VALUES (1), (1), (2), (3)) AS t(x) ORDER BY x, v");
        assert_eq!(answer(&session, &query).await, expected, "{call}");
    }
}
