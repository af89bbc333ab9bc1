use super::{answer, check, check_errors, check_expressions, session};

#[tokio::test]
async fn arrays_have_items() {
    check(
        "UTC",
        &[
            ("size", &["[1, 2, NULL]"], "3"),
            ("size", &["NULL"], "NULL"),
            ("element_at", &["[1, 2, 3]", "2"], "2"),
            ("element_at", &["[1, 2, 3]", "-1"], "3"),
            ("try_element_at", &["[1, 2, 3]", "4"], "NULL"),
            ("get", &["[1, 2, 3]", "0"], "1"),
            ("get", &["[1, 2, 3]", "-1"], "NULL"),
            ("get_item", &["[1, 2, 3]", "2"], "3"),
            ("array_contains", &["[1, 2, 3]", "2"], "true"),
            ("array_contains", &["[1, NULL]", "2"], "NULL"),
            ("array_position", &["[3, 2, 1]", "1"], "3"),
            ("array_position", &["['a']", "'b'"], "0"),
            ("array_max", &["[1, 20, NULL, 3]"], "20"),
            ("array_join", &["['hello', 'world']", "' '"], "hello world"),
        ],
    )
    .await;
    check_errors(&[
        ("element_at([1], 0)", "counted from 1"),
        ("element_at([1], 2)", "try_element_at"),
        ("get_item([1], 1)", "has no item 1"),
        ("size(1)", "an array or a map"),
    ])
    .await;
}

#[tokio::test]
async fn arrays_are_made_of_others() {
    check(
        "UTC",
        &[
            ("slice", &["[1, 2, 3, 4]", "2", "2"], "[2, 3]"),
            ("slice", &["[1, 2, 3, 4]", "-2", "2"], "[3, 4]"),
            ("array_repeat", &["'123'", "2"], "[123, 123]"),
            ("array_remove", &["[1, 2, 3, NULL, 3]", "3"], "[1, 2, NULL]"),
            ("array_distinct", &["[1, 2, 3, NULL, 3]"], "[1, 2, 3, NULL]"),
            ("sort_array", &["['b', 'd', NULL, 'c', 'a']"], "[NULL, a, b, c, d]"),
            ("sort_array", &["['b', 'd', NULL, 'c', 'a']", "false"], "[d, c, b, a, NULL]"),
            ("array_sort", &["['b', 'd', NULL, 'c', 'a']"], "[a, b, c, d, NULL]"),
            ("reverse", &["[2, 1, 4, 3]"], "[3, 4, 1, 2]"),
            ("concat", &["[1, 2, 3]", "[4, 5]", "[6]"], "[1, 2, 3, 4, 5, 6]"),
            ("concat", &["[1]", "NULL"], "NULL"),
            ("flatten", &["[[1, 2], [3, 4]]"], "[1, 2, 3, 4]"),
        ],
    )
    .await;
    check_expressions(&[
        ("sort_array(shuffle([3, 1, 2]))", "[1, 2, 3]"),
        ("shuffle_by_seed([1, 20, 3, 5], 123) OVER ()", "[5, 1, 20, 3]"),
        ("shuffle_by_seed([1, 20, NULL, 5], 234) OVER ()", "[NULL, 5, 20, 1]"),
        ("shuffle_by_seed([1, 2, 2, 3, 3, 3], 345) OVER ()", "[2, 3, 3, 1, 2, 3]"),
    ])
    .await;
}

#[tokio::test]
async fn sequences_go_up_and_down() {
    check(
        "UTC",
        &[
            ("sequence", &["1", "5"], "[1, 2, 3, 4, 5]"),
            ("sequence", &["5", "1", "-2"], "[5, 3, 1]"),
            ("sequence", &["1", "1"], "[1]"),
            ("sequence", &["1", "NULL"], "NULL"),
            ("sequence", &["DATE '2018-01-02'", "DATE '2018-01-01'"], "[2018-01-02, 2018-01-01]"),
            (
                "sequence",
                &["DATE '2018-01-31'", "DATE '2018-03-31'", "INTERVAL '1 month'"],
                "[2018-01-31, 2018-02-28, 2018-03-31]",
            ),
        ],
    )
    .await;
    // An hour that clocks skip is not there.
    check(
        "Europe/Berlin",
        &[(
            "sequence",
            &["to_timestamp('2026-03-29 01:00:00')", "to_timestamp('2026-03-29 03:00:00')", "INTERVAL '1 hour'"],
            "[2026-03-29 00:00:00, 2026-03-29 01:00:00]",
        )],
    )
    .await;
    check_errors(&[
        ("sequence(1, 5, -1)", "does not get"),
        ("sequence(1, 5, 0)", "does not get"),
        ("sequence(1, 1000000000000)", "items together"),
        ("sequence('a', 'b')", "integers, dates or timestamps"),
    ])
    .await;
}

#[tokio::test]
async fn maps_have_values_by_keys() {
    check(
        "UTC",
        &[
            ("map", &["'a'", "1", "'b'", "2"], "{a: 1, b: 2}"),
            ("size", &["map('a', 1, 'b', 2)"], "2"),
            ("element_at", &["map('a', 1, 'b', 2)", "'b'"], "2"),
            ("element_at", &["map('a', 1, 'b', 2)", "'c'"], "NULL"),
            ("map_contains_key", &["map('a', 1)", "'a'"], "true"),
            ("map_keys", &["map('a', 1, 'b', 2)"], "[a, b]"),
            ("map_values", &["map('a', 1, 'b', 2)"], "[1, 2]"),
            ("map_concat", &["map('a', 1)", "map('b', 2)"], "{a: 1, b: 2}"),
            ("map_from_arrays", &["['a', 'b']", "[1, 2]"], "{a: 1, b: 2}"),
            ("str_to_map", &["'a:1,b:2'"], "{a: 1, b: 2}"),
        ],
    )
    .await;
    check_expressions(&[("map_from_entries([struct('a', 1), struct('b', 2)])", "{a: 1, b: 2}")]).await;
    check_errors(&[("map_concat(map('a', 1), map('a', 2))", "twice"), ("map('a', 1, 'b')", "even number")]).await;
}

#[tokio::test]
async fn conditions_choose_values() {
    check(
        "UTC",
        &[
            ("if", &["1 < 2", "'a'", "'b'"], "a"),
            ("if", &["NULL", "'a'", "'b'"], "b"),
            ("nvl", &["NULL", "'a'"], "a"),
            ("ifnull", &["1", "2"], "1"),
            ("nvl2", &["NULL", "1", "2"], "2"),
            ("nullif", &["2", "2"], "NULL"),
            ("coalesce", &["NULL", "1"], "1"),
            ("coalesce", &["CAST(NULL AS DATE)", "'2026-01-05'"], "2026-01-05"),
            ("typeof", &["coalesce(1.5::DOUBLE, 0.1::DECIMAL(10,2))"], "double"),
            ("greatest", &["10", "NULL", "2"], "10"),
            ("least", &["10", "NULL", "2"], "2"),
            ("equal_null", &["NULL", "NULL"], "true"),
            ("isnull", &["1"], "false"),
            ("isnotnull", &["1"], "true"),
            ("isnan", &["CAST('NaN' AS DOUBLE)"], "true"),
            ("isnan", &["NULL"], "false"),
            ("zeroifnull", &["CAST(NULL AS INT)"], "0"),
            ("nullifzero", &["0"], "NULL"),
            ("typeof", &["[1]"], "array<bigint>"),
        ],
    )
    .await;
    // What is not chosen is not computed.
    check_expressions(&[("if(random() >= 0, 'a', raise_error('b'))", "a")]).await;
    check_errors(&[("raise_error('the order has no customer')", "the order has no customer")]).await;
}

#[tokio::test]
async fn lambda_functions_see_each_item() {
    let session = session("UTC");
    session.sql("SET datafusion.sql_parser.dialect = 'databricks'").await.unwrap();
    for (query, expected) in [
        ("SELECT transform(array(1, 2, 3), x -> x + 1)", "[2, 3, 4]"),
        ("SELECT filter(array(1, 2, 3), x -> x > 1)", "[2, 3]"),
        ("SELECT exists(array(1, 2, 3), x -> x > 3)", "false"),
        (
            "SELECT aggregate(CASE WHEN n < 9 THEN filter(array(1, 2, 3), x -> x <= n) END, 0, (sum, x) -> sum + x + n)
             FROM (VALUES (3), (0), (9), (1)) AS t(n)",
            "15\n0\nNULL\n2",
        ),
        ("SELECT array_sort_by(array(5, 6, 1, 6, 2), (l, r) -> r - l)", "[6, 6, 5, 2, 1]"),
    ] {
        assert_eq!(answer(&session, query).await, expected, "{query}");
    }
}

#[tokio::test]
async fn fields_of_a_struct_are_added_replaced_and_dropped() {
    let row = "named_struct('a', 1, 'e', named_struct('f', 2, 'g', 3))";
    let session = session("UTC");
    for (call, expected) in [
        ("with_field(s, 'x', 'a')", "{a: x, e: {f: 2, g: 3}}"),
        ("with_field(s, i, 'e', 'h')", "{a: 1, e: {f: 2, g: 3, h: 1}}"),
        ("drop_field(s, 'E')", "{a: 1}"),
        ("drop_field(s, 'e', 'f')", "{a: 1, e: {g: 3}}"),
        ("drop_field(s, 'nope')", "{a: 1, e: {f: 2, g: 3}}"),
        ("get_field(with_field(s, 4, 'b'), 'b')", "4"),
    ] {
        let rows = format!("SELECT i, CASE WHEN i = 1 THEN {row} END AS s FROM (VALUES (1), (2)) AS r(i)");
        let query = format!("SELECT {call} AS v FROM ({rows}) ORDER BY i");
        assert_eq!(answer(&session, &query).await, format!("{expected}\nNULL"), "{call}");
    }
    check_errors(&[
        ("with_field(1, 2, 'a')", "only a struct has fields"),
        ("with_field(named_struct('a', 1), 2, 'b', 'c')", "has no field 'b'"),
        ("drop_field(named_struct('a', 1), 'a')", "the last field"),
    ])
    .await;
}
