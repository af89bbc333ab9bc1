use super::{check_errors, check_expressions};

#[tokio::test]
async fn xml_is_read_by_a_schema() {
    check_expressions(&[
        ("from_xml('<p><a>1</a><a>2</a></p>', 'a ARRAY<BIGINT>')", "{a: [1, 2]}"),
        ("from_xml('<p><a>1</a></p>', 'a INT, b STRING')", "{a: 1, b: NULL}"),
        (
            r#"from_xml('<p id="7"><a at="x">1.5</a></p>', '_id INT, a STRUCT<_at: STRING, _VALUE: DOUBLE>')"#,
            "{_id: 7, a: {_at: x, _VALUE: 1.5}}",
        ),
        ("from_xml('<p><day>5.1.2026</day></p>', 'day DATE', map('dateFormat', 'd.M.yyyy'))", "{day: 2026-01-05}"),
        ("from_xml('<p><a>x &lt; y</a></p>', 'a STRING')", "{a: x < y}"),
        ("from_xml('<p><a></a><b/></p>', 'a STRING, b INT, c STRING')", "{a: , b: NULL, c: NULL}"),
        ("from_xml('<p>', 'a INT')", "{a: NULL}"),
        ("from_xml(CAST(NULL AS STRING), 'a INT')", "NULL"),
    ])
    .await;
    check_errors(&[("from_xml('<p/>', 'ARRAY<INT>')", "has columns")]).await;
}

#[tokio::test]
async fn paths_lead_through_any_number_of_elements() {
    check_expressions(&[
        ("xpath('<a><b>1</b><c><b>2</b></c></a>', '//b/text()')", "[1, 2]"),
        ("xpath('<a><b>1</b><c><b>2</b></c></a>', 'a/*/b/text()')", "[2]"),
        ("xpath('<a><a><b>1</b></a></a>', '//a//a/b/text()')", "[1]"),
        ("xpath_boolean(concat(repeat('<a>', 100000), repeat('</a>', 100000)), '//b')", "false"),
    ])
    .await;
}

#[tokio::test]
async fn an_example_of_xml_has_a_schema() {
    check_expressions(&[
        ("schema_of_xml('<p><a>1</a></p>')", "STRUCT<a: BIGINT>"),
        ("schema_of_xml('<p><a>1</a><a>2.5</a></p>')", "STRUCT<a: ARRAY<DOUBLE>>"),
        (r#"schema_of_xml('<p><a attr="2">1</a></p>')"#, "STRUCT<a: STRUCT<_VALUE: BIGINT, _attr: BIGINT>>"),
        (r#"schema_of_xml('<p><a attr="2">1</a></p>', map('excludeAttribute', 'true'))"#, "STRUCT<a: BIGINT>"),
        (
            "schema_of_xml('<root><person><name>Alice</name><day>2026-01-05</day></person></root>')",
            "STRUCT<person: STRUCT<day: DATE, name: STRING>>",
        ),
    ])
    .await;
    check_errors(&[("schema_of_xml('<p>')", "is no XML")]).await;
}

#[tokio::test]
async fn structs_are_written_as_xml() {
    check_expressions(&[
        (
            "to_xml(named_struct('age', 2, 'name', 'A & B'), map('rowTag', 'person'))",
            "<person>\n    <age>2</age>\n    <name>A &amp; B</name>\n</person>",
        ),
        (
            "to_xml(named_struct('_id', 7, 'l', [1, 2], 'none', CAST(NULL AS INT)))",
            "<ROW id=\"7\">\n    <l>1</l>\n    <l>2</l>\n</ROW>",
        ),
        ("to_xml(named_struct('a', named_struct('_VALUE', 'x', '_at', 1)))", "<ROW>\n    <a at=\"1\">x</a>\n</ROW>"),
    ])
    .await;
    check_errors(&[("to_xml([1])", "takes a struct")]).await;
}
