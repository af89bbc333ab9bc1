//! Stored sketches and large estimates here are what Apache DataSketches 5.2 for Python gives.

use datafusion::logical_expr::Volatility;

use super::{all, answer, check_errors, check_expressions, session};

/// Of the integers 1, 2 and 3.
const HLL: &str = "0201070c030803082bf2fb06862ff90d75816607";
const UPDATABLE_HLL: &str = "0201070c030003082bf2fb06862ff90d758166070000000000000000000000000000000000000000";
const THETA: &str = "02030300001acc93030000000000000015f97dcbbd86a105c397fc1281709d1eba40b3c1da06695d";
const COMPRESSED_THETA: &str = "0104033e011acc930316861af72df7e4558fbe9c3477e9eaefb2e5966badaa3dc0";
/// Of the doubles 1, 2 and 3.
const KLL: &str = "05010f00c80008000300000000000000c8000100c5000000000000000000f03f0000000000000840\
                   00000000000008400000000000000040000000000000f03f";

/// Keys `k` with values `v`, and other keys `o`, in parts that are counted each by itself. One of them is empty.
const PARTS: &str = "(SELECT * FROM (VALUES (1, 10, 3), (2, 20, 4), (NULL, 1, 4)) AS a(k, v, o)
    UNION ALL SELECT * FROM (VALUES (2, 5, 5), (3, 30, 6)) AS b(k, v, o)
    UNION ALL SELECT * FROM (VALUES (9, 9, 9)) AS c(k, v, o) WHERE random() < 0) AS parts";

/// Expressions over the rows of a table.
async fn check_over(table: &str, rows: &[(&str, &str)]) {
    let session = session("UTC");
    session.sql("SET datafusion.execution.target_partitions = 3").await.unwrap();
    for (expression, expected) in rows {
        let found = answer(&session, &format!("SELECT {expression} AS answer FROM {table}")).await;
        assert_eq!(found, *expected, "{expression}");
    }
}

#[tokio::test]
async fn sketches_are_stored_as_datasketches_stores_them() {
    let session = session("UTC");
    for (call, values, expected) in [
        ("hll_sketch_agg(x)", "(1), (2), (NULL), (3), (2)", HLL),
        ("hll_sketch_agg(x)", "('a'), ('b'), ('')", "0201070c030802082f823b040aff8004"),
        ("theta_sketch_agg(CAST(x AS INT))", "(1), (2), (3)", THETA),
        ("theta_sketch_agg(x)", "(1.5), (-0.0)", "02030300001acc930200000000000000114115368e63790fe56b61eec8804420"),
        // An array of one `bigint` has the bytes of that number.
        ("theta_sketch_agg(make_array(x))", "(1), (2), (3)", THETA),
        ("kll_sketch_agg_double(x)", "(1), (2), (3)", KLL),
        // The hash of 1, then its summary and the number of the mode, as Java has them.
        ("tuple_sketch_agg_integer(x, 7, 12, 'max')", "(1)", "01030901001acc9315f97dcbbd86a1050700000002"),
    ] {
        let query = format!("SELECT {call} AS v FROM (VALUES {values}) AS t(x)");
        assert_eq!(answer(&session, &query).await, expected, "{call} of {values}");
    }
    for (family, expected) in [("hll", "20137"), ("theta", "19994")] {
        let query =
            format!("SELECT {family}_sketch_estimate({family}_sketch_agg(value)) FROM generate_series(1, 20000)");
        assert_eq!(answer(&session, &query).await, expected, "{family}");
    }
}

#[tokio::test]
async fn stored_sketches_of_others_are_read() {
    check_expressions(&[
        (&format!("hll_sketch_estimate(X'{UPDATABLE_HLL}')"), "3"),
        (&format!("theta_union(X'{COMPRESSED_THETA}', X'{THETA}')"), THETA),
        (&format!("theta_sketch_estimate(theta_difference(X'{THETA}', X'{THETA}'))"), "0"),
        (&format!("kll_sketch_get_quantile_double(X'{KLL}', make_array(0.0, 0.5, 1.0))"), "[1.0, 2.0, 3.0]"),
        (&format!("kll_sketch_get_rank_double(X'{KLL}', 3)"), "1.0"),
        (
            &format!("kll_sketch_to_string_double(X'{KLL}')"),
            "KLL sketch of double: k 200, 3 items, 3 kept, from 1 to 3",
        ),
        (&format!("hll_union(X'{HLL}', NULL)"), "NULL"),
    ])
    .await;
}

#[tokio::test]
async fn sketches_of_parts_are_put_together() {
    let (keys, others) = ("tuple_sketch_agg_integer(k, v)", "theta_sketch_agg(o)");
    let rows: &[(&str, &str)] = &[
        ("hll_sketch_estimate(hll_sketch_agg(k, 15))", "3"),
        ("hll_sketch_estimate(hll_union(hll_sketch_agg(k, 15), hll_sketch_agg(o, 10), true))", "6"),
        ("theta_sketch_estimate(theta_intersection(theta_sketch_agg(k, 4), theta_sketch_agg(o)))", "1"),
        ("kll_sketch_get_quantile_bigint(kll_sketch_agg_bigint(v), 0.5)", "10"),
        ("kll_sketch_get_rank_float(kll_sketch_agg_float(v, 8), 10)", "0.6"),
        ("kll_sketch_get_n_bigint(kll_sketch_merge_bigint(kll_sketch_agg_bigint(k), kll_sketch_agg_bigint(v)))", "9"),
        ("tuple_sketch_summary_double(tuple_sketch_agg_double(k, v))", "65.0"),
        ("tuple_sketch_summary_double(tuple_sketch_agg_double(k, v, 12, 'min'))", "45.0"),
        ("tuple_sketch_theta_double(tuple_sketch_agg_double(k, v))", "1.0"),
        (&format!("tuple_sketch_summary_integer({keys}, 'alwaysone')"), "3"),
        (&format!("tuple_sketch_summary_integer(tuple_union_integer({keys}, {keys}))"), "130"),
        (&format!("tuple_sketch_estimate_integer(tuple_union_theta_integer({keys}, {others}))"), "6.0"),
        (&format!("tuple_sketch_summary_integer(tuple_intersection_theta_integer({keys}, {others}, 'min'))"), "30"),
        (&format!("tuple_sketch_summary_integer(tuple_difference_theta_integer({keys}, {others}))"), "35"),
        ("approx_top_k(k, 2)", "[{item: 2, count: 2}, {item: NULL, count: 1}]"),
    ];
    check_over(PARTS, rows).await;
}

#[tokio::test]
async fn sketches_of_groups_are_put_together() {
    let groups = format!(
        "(SELECT hll_sketch_agg(k, 15) AS h, theta_sketch_agg(k) AS t, tuple_sketch_agg_double(k, v) AS u,
            kll_sketch_agg_bigint(v, 50) AS q FROM {PARTS} GROUP BY v < 15) AS sketches"
    );
    let rows = [
        ("hll_sketch_estimate(hll_union_agg(h))", "3"),
        ("theta_sketch_estimate(theta_union_agg(t))", "3"),
        ("theta_sketch_estimate(theta_intersection_agg(t))", "1"),
        ("tuple_sketch_summary_double(tuple_union_agg_double(u, 12, 'max'))", "60.0"),
        ("tuple_sketch_summary_double(tuple_intersection_agg_double(u))", "25.0"),
        (
            "kll_sketch_to_string_bigint(kll_merge_agg_bigint(q))",
            "KLL sketch of bigint: k 50, 5 items, 5 kept, from 1 to 30",
        ),
    ];
    check_over(&groups, &rows).await;
    let of_none = [("hll_sketch_estimate(hll_union_agg(h))", "0"), ("theta_intersection_agg(t)", "NULL")];
    check_over(&format!("{groups} WHERE random() < 0"), &of_none).await;
}

#[tokio::test]
async fn a_sketch_of_a_growing_window_counts_each_row_once() {
    let query = "SELECT tuple_sketch_summary_integer(tuple_sketch_agg_integer(1, value) OVER (ORDER BY value)) AS v
                 FROM generate_series(1, 3) ORDER BY v";
    assert_eq!(answer(&session("UTC"), query).await, "1\n3\n6");
}

#[tokio::test]
async fn a_frequent_value_is_found_among_more_than_are_tracked() {
    let query = "SELECT approx_top_k(CASE WHEN value % 2 = 0 THEN 0 ELSE value END, 1, 4) FROM generate_series(0, 999)";
    assert_eq!(answer(&session("UTC"), query).await, "[{item: 0, count: 500}]");
}

#[tokio::test]
async fn wrong_sketches_and_settings_are_refused() {
    let other_kind = "no sketch of the kind that the function takes";
    check_errors(&[
        ("hll_sketch_estimate(X'0201070c03080308')", other_kind),
        ("hll_union_agg('text')", other_kind),
        (&format!("theta_sketch_estimate(X'{HLL}')"), other_kind),
        (&format!("tuple_sketch_estimate_double(X'{THETA}')"), other_kind),
        (&format!("kll_sketch_get_n_float(X'{KLL}')"), other_kind),
        ("tuple_sketch_estimate_integer(tuple_sketch_agg_double(1, 0.0))", "another type"),
        (&format!("kll_sketch_get_quantile_double(X'{KLL}', 1.5)"), "rank must be in"),
        (&format!("hll_union(X'{HLL}', hll_sketch_agg(1, 10))"), "the sizes 12 and 10"),
        ("hll_sketch_agg(1, 22)", "from 4 to 21, not 22"),
        ("theta_sketch_agg(1, CAST(random() + 12 AS INT))", "are constants"),
        ("tuple_sketch_agg_double(1, 1.0, 12, 'mean')", "not 'mean'"),
        ("kll_sketch_agg_bigint(1.5)", "it takes an integer"),
        ("approx_top_k(1, 5, 4)", "k <= tracked"),
    ])
    .await;
}

/// A task that runs again may give other bytes, which the scheduler has to know.
#[test]
fn only_kll_sketches_are_made_by_chance() {
    for function in all().aggregate.iter().filter(|function| function.name().contains("_agg")) {
        let is_by_chance = function.signature().volatility == Volatility::Volatile;
        assert_eq!(is_by_chance, function.name().starts_with("spark_kll_"), "{}", function.name());
    }
}
