use super::{check_errors, check_expressions};

#[tokio::test]
async fn lines_of_csv_are_rows() {
    check_expressions(&[
        (
            r#"from_csv('"a,b","say \"x\"",,""', 'a STRING, b STRING, c STRING, d STRING')"#,
            r#"{a: a,b, b: say "x", c: NULL, d: NULL}"#,
        ),
        ("from_csv('1.5,2.5,true', 'a INT, b DOUBLE, c BOOLEAN, d DATE')", "{a: NULL, b: 2.5, c: true, d: NULL}"),
        ("from_csv('1,2,3', 'a INT')", "{a: 1}"),
        ("from_csv('  x ,y', 'a STRING')", "{a:   x }"),
        ("from_csv('  x ,y', 'a STRING', map('ignoreLeadingWhiteSpace', 'True'))", "{a: x }"),
        ("to_csv(named_struct('a', ' x '), map('ignoreTrailingWhiteSpace', 'false'))", "x "),
        ("from_csv(CAST(NULL AS STRING), 'a INT')", "NULL"),
        ("to_csv(named_struct('a', 1e10, 'b', 0.5))", "1.0E10,0.5"),
        (
            r#"to_csv(named_struct('a', ' say "x" ', 'b', 'a\b', 'c', to_timestamp('2015-08-26')))"#,
            r#""say \"x\"",a\b,2015-08-26T00:00:00.000Z"#,
        ),
    ])
    .await;
    check_errors(&[
        ("from_csv('1', 'ARRAY<INT>')", "has columns"),
        ("from_csv('1', 'a INT', map('mode', 'FAILFAST'))", "the option mode = 'FAILFAST' is not supported"),
        ("to_csv(1)", "takes a struct"),
    ])
    .await;
}
