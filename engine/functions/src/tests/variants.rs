use super::{answer, check_errors, check_expressions, session};

#[tokio::test]
async fn variants_have_parts_of_a_type() {
    let json = r#"parse_json('{"b": [1, 2.5, "3"], "a": {"day": "2026-01-05", "none": null}}')"#;
    let calls = [
        ("to_json(V)", r#"{"a":{"day":"2026-01-05","none":null},"b":[1,2.5,"3"]}"#),
        ("variant_get(V, '$.b[0]', 'int')", "1"),
        ("variant_get(V, '$.b[1]', 'int')", "2"),
        ("variant_get(V, '$.b[2]', 'double')", "3.0"),
        ("variant_get(V, '$.b', 'array<string>')", "[1, 2.5, 3]"),
        ("variant_get(V, '$.a.day', 'date')", "2026-01-05"),
        ("variant_get(V, '$.a', 'struct<day: string>')", "{day: 2026-01-05}"),
        ("variant_get(V, '$.b[2]', 'binary')", "33"),
        ("variant_get(V, '$.c', 'int')", "NULL"),
        ("variant_get(V, '$.a.none', 'int')", "NULL"),
        ("to_json(variant_get(V, '$.b'))", r#"[1,2.5,"3"]"#),
        ("is_variant_null(variant_get(V, '$.a.none'))", "true"),
        ("is_variant_null(NULL)", "false"),
        ("is_valid_variant(V)", "true"),
        ("try_variant_get(V, '$.a', 'int')", "NULL"),
        ("try_variant_get(V, '$.b[0]', 'binary')", "NULL"),
        ("schema_of_variant(V)", "OBJECT<a: OBJECT<day: STRING, none: VOID>, b: ARRAY<VARIANT>>"),
    ];
    let session = session("UTC");
    for (call, expected) in calls {
        let query = format!("SELECT {} AS v", call.replace("(V", &format!("({json}")));
        assert_eq!(answer(&session, &query).await, expected, "{call}");
    }
}

#[tokio::test]
async fn variants_are_made_of_texts_and_values() {
    check_expressions(&[
        ("to_json(try_parse_json('{a : 1}'))", "NULL"),
        (r#"to_json([parse_json('{"a": [1]}')])"#, r#"[{"a":[1]}]"#),
        ("to_json(to_variant_object([named_struct('b', 1, 'a', map('c', '2'))]))", r#"[{"a":{"c":"2"},"b":1}]"#),
        ("schema_of_variant(parse_json('[1, 12.5, null]'))", "ARRAY<DECIMAL(21,1)>"),
    ])
    .await;
    check_errors(&[
        ("parse_json('{')", "try_parse_json"),
        ("variant_get('{}', '$', 'int')", "it takes a variant"),
        ("variant_get(parse_json('\"x\"'), '$', 'int')", "try_variant_get"),
        ("variant_get(parse_json('300'), '$', 'tinyint')", "try_variant_get"),
        ("variant_get(parse_json('1'), 'a', 'int')", "is no path"),
        ("to_variant_object(1)", "an array, a map or a struct"),
    ])
    .await;
    let query =
        r#"SELECT schema_of_variant_agg(parse_json(x)) AS v FROM (VALUES ('{"a": 1}'), ('{"b": "x"}')) AS t(x)"#;
    assert_eq!(answer(&session("UTC"), query).await, "OBJECT<a: BIGINT, b: STRING>");
}
