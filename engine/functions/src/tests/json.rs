use super::{check, check_errors, check_expressions};

#[tokio::test]
async fn paths_find_parts_of_json() {
    check(
        "UTC",
        &[
            ("get_json_object", &[r#"'{"a":"b"}'"#, "'$.a'"], "b"),
            ("get_json_object", &[r#"'{"a":"b"}'"#, "'$.c'"], "NULL"),
            ("get_json_object", &[r#"'{"a": {"b": [1, 2]}}'"#, "'$.a'"], r#"{"b":[1,2]}"#),
            ("get_json_object", &[r#"'{"a": {"b": [1, {"c": true}]}}'"#, "'$.a.b[1].c'"], "true"),
            ("get_json_object", &[r#"'{"a b": 1}'"#, r#"'$[''a b'']'"#], "1"),
            ("get_json_object", &[r#"'[{"a":"b"},{"a":"c"}]'"#, "'$[*].a'"], r#"["b","c"]"#),
            ("get_json_object", &[r#"'{"a":null}'"#, "'$.a'"], "NULL"),
            ("get_json_object", &[r#"'{"a": 10.50}'"#, "'$.a'"], "10.5"),
            ("get_json_object", &["'no JSON'", "'$.a'"], "NULL"),
            ("json_tuple", &[r#"'{"a":1, "b":"x"}'"#, "'a'", "'b'"], "{c0: 1, c1: x}"),
            ("json_array_length", &[r#"'[1,2,3,{"f1":1,"f2":[5,6]},4]'"#], "5"),
            ("json_array_length", &[r#"'{"a":1}'"#], "NULL"),
            ("json_object_keys", &[r#"'{"b":1, "a":{"c":2}}'"#], "[b, a]"),
            ("schema_of_json", &[r#"'[{"col":0}]'"#], "ARRAY<STRUCT<col: BIGINT>>"),
            ("schema_of_json", &[r#"'{"a":[1, 2.5], "b":null}'"#], "STRUCT<a: ARRAY<DOUBLE>, b: STRING>"),
        ],
    )
    .await;
}

#[tokio::test]
async fn json_is_read_by_a_schema() {
    check_expressions(&[
        (r#"from_json('{"a":1, "b":0.8}', 'a INT, b DOUBLE')"#, "{a: 1, b: 0.8}"),
        (r#"from_json('{"a":"x"}', 'STRUCT<a: INT, b: STRING>')"#, "{a: NULL, b: NULL}"),
        (
            r#"from_json('{"a":{"b":[1]}, "c":{"k":true}}', 'a STRUCT<b: ARRAY<INT>>, c MAP<STRING, BOOLEAN>')"#,
            "{a: {b: [1]}, c: {k: true}}",
        ),
        (r#"from_json('{"a":"12.30", "d":"2026-01-05"}', 'a DECIMAL(6, 2), d DATE')"#, "{a: 12.30, d: 2026-01-05}"),
        (r#"from_json('{"at":"2026-01-05T10:00:00+01:00"}', 'at TIMESTAMP')"#, "{at: 2026-01-05 09:00:00}"),
        ("from_json('[1, 2]', 'ARRAY<BIGINT>')", "[1, 2]"),
        (r#"from_json('{"a": {"z": 1.50, "b": "x y"}}', 'a STRING')"#, r#"{a: {"z":1.5,"b":"x y"}}"#),
        (
            "from_json('[12345678901234567890.12, 1.5E3]', 'ARRAY<DECIMAL(30, 2)>')",
            "[12345678901234567890.12, 1500.00]",
        ),
        (r#"from_json('{"a":"Qf8="}', 'a BINARY')"#, "{a: 41ff}"),
        ("from_json('{a: 1}', 'a INT')", "{a: NULL}"),
        ("from_json('{a: 1}', 'a INT', map('allowUnquotedFieldNames', 'true'))", "{a: 1}"),
        ("schema_of_json('{a: 1}', map('allowUnquotedFieldNames', 'true'))", "STRUCT<a: BIGINT>"),
        ("from_json('no JSON', 'a INT')", "{a: NULL}"),
        ("from_json(CAST(NULL AS STRING), 'a INT')", "NULL"),
    ])
    .await;
    check_errors(&[("from_json('{}', 'a NUMBER')", "is no schema"), ("from_json('{}', random()::TEXT)", "a constant")])
        .await;
}

#[tokio::test]
async fn values_are_written_as_json() {
    check(
        "UTC",
        &[
            (
                "to_json",
                &["named_struct('a', 1, 'b', CAST(NULL AS INT), 'c', 'say \"x\"')"],
                r#"{"a":1,"c":"say \"x\""}"#,
            ),
            ("to_json", &["[named_struct('a', 1.5)]"], r#"[{"a":1.5}]"#),
            ("to_json", &["map('a', [1, NULL])"], r#"{"a":[1,null]}"#),
            // As Java writes numbers, and as JSON can have others; bytes in base 64.
            (
                "to_json",
                &["named_struct('a', 1e10, 'b', CAST('Infinity' AS DOUBLE))"],
                r#"{"a":1.0E10,"b":"Infinity"}"#,
            ),
            ("to_json", &["named_struct('a', X'41ff')"], r#"{"a":"Qf8="}"#),
            (
                "to_json",
                &["named_struct('at', TIMESTAMP '2015-08-26 10:00:00')"],
                r#"{"at":"2015-08-26T10:00:00.000"}"#,
            ),
            ("to_json", &["named_struct('at', to_timestamp('2015-08-26'))"], r#"{"at":"2015-08-26T00:00:00.000Z"}"#),
            (
                "to_json",
                &["named_struct('at', to_timestamp('2015-08-26'))", "map('timestampFormat', 'dd/MM/yyyy')"],
                r#"{"at":"26/08/2015"}"#,
            ),
        ],
    )
    .await;
    check_errors(&[("to_json(1)", "a struct, an array or a map")]).await;
}
