use super::{answer, check, check_errors, session};

#[tokio::test]
async fn texts_are_cut_filled_and_put_together() {
    check(
        "UTC",
        &[
            // In quotes, or DataFusion takes it as its own syntax, which `spark::plan` has replaced before.
            (r#""substring""#, &["'Spark SQL'", "5"], "k SQL"),
            (r#""substring""#, &["'Spark SQL'", "5", "1"], "k"),
            (r#""substring""#, &["'Spark SQL'", "0", "2"], "Sp"),
            (r#""substr""#, &["'Spark SQL'", "-3"], "SQL"),
            ("left", &["'Spark SQL'", "3"], "Spa"),
            ("right", &["'Spärk'", "3"], "ärk"),
            ("right", &["'Spark'", "-1"], ""),
            ("lpad", &["'hi'", "5", "'??'"], "???hi"),
            ("lpad", &["'hi'", "1", "'??'"], "h"),
            ("rpad", &["'hi'", "4"], "hi  "),
            ("rpad", &["'hi'", "5", "''"], "hi"),
            ("repeat", &["'123'", "2"], "123123"),
            ("space", &["2"], "  "),
            ("concat", &["'Spark'", "1"], "Spark1"),
            ("concat", &["'Spark'", "NULL"], "NULL"),
            ("concat_ws", &["'/'", "'foo'", "NULL", "'bar'"], "foo/bar"),
            ("elt", &["2", "'scala'", "'java'"], "java"),
            ("reverse", &["'Spark SQL'"], "LQS krapS"),
            ("replace", &["'ABCabc'", "'abc'", "'DEF'"], "ABCDEF"),
            ("replace", &["'ABCabc'", "'abc'"], "ABC"),
            ("translate", &["'AaBbCc'", "'abc'", "'123'"], "A1B2C3"),
            ("substring_index", &["'www.apache.org'", "'.'", "-2"], "apache.org"),
            ("format_string", &["'Hello World %d %s'", "100", "'days'"], "Hello World 100 days"),
            ("initcap", &["'sPark sql-server'"], "Spark Sql-server"),
            ("lcase", &["'SparkSql'"], "sparksql"),
            ("ucase", &["'SparkSql'"], "SPARKSQL"),
            ("mask", &["'abcd-EFGH-8765-4321'"], "xxxx-XXXX-nnnn-nnnn"),
            ("mask", &["'AbCD123-@$#'", "'Q'", "'q'", "'d'", "'o'"], "QqQQdddoooo"),
        ],
    )
    .await;
    check_errors(&[("reverse('a', 'b')", "expected 1, found 2")]).await;
}

#[tokio::test]
async fn texts_are_searched_and_measured() {
    check(
        "UTC",
        &[
            ("length", &["'Spark SQL '"], "10"),
            ("char_length", &["'ä'"], "1"),
            ("ascii", &["'222'"], "50"),
            ("chr", &["65"], "A"),
            ("instr", &["'SparkSQL'", "'SQL'"], "6"),
            ("instr", &["'SparkSQL'", "'x'"], "0"),
            ("locate", &["'bar'", "'foobarbar'"], "4"),
            ("locate", &["'bar'", "'foobarbar'", "5"], "7"),
            ("locate", &["'bar'", "'foobarbar'", "0"], "0"),
            ("startswith", &["'Spark SQL'", "'Spark'"], "true"),
            ("endswith", &["'Spark SQL'", "'Spark'"], "false"),
            ("levenshtein", &["'kitten'", "'sitting'"], "3"),
            ("soundex", &["'Miller'"], "M460"),
            ("luhn_check", &["'8112189876'"], "true"),
            ("base64", &["'Spark SQL'"], "U3BhcmsgU1FM"),
            ("unbase64", &["'U3BhcmsgU1FM'"], "537061726b2053514c"),
            ("to_base32", &["'foobar'"], "MZXW6YTBOI======"),
            ("from_base32", &["'MZXW6YTBOI======'"], "666f6f626172"),
            ("jaro_winkler_similarity", &["'MARTHA'", "'MARHTA'"], "0.9611111111111111"),
            ("parse_url", &["'http://spark.apache.org/path?query=1'", "'HOST'"], "spark.apache.org"),
            ("try_parse_url", &["'http://spark.apache.org/path?query=1'", "'QUERY'", "'query'"], "1"),
            ("url_encode", &["'https://spark.apache.org'"], "https%3A%2F%2Fspark.apache.org"),
            ("url_decode", &["'https%3A%2F%2Fspark.apache.org'"], "https://spark.apache.org"),
            ("try_url_decode", &["'%2'"], "NULL"),
        ],
    )
    .await;
}

#[tokio::test]
async fn patterns_find_split_and_replace() {
    check(
        "UTC",
        &[
            ("regexp_like", &["'order 12'", "'\\d+'"], "true"),
            ("regexp_like", &["'order'", "NULL"], "NULL"),
            ("split", &["'oneAtwoBthreeC'", "'[ABC]'"], "[one, two, three, ]"),
            ("split", &["'oneAtwoBthreeC'", "'[ABC]'", "2"], "[one, twoBthreeC]"),
            ("split", &["'abc'", "''"], "[a, b, c]"),
            ("regexp_extract", &["'100-200'", "'(\\d+)-(\\d+)'"], "100"),
            ("regexp_extract", &["'100-200'", "'(\\d+)-(\\d+)'", "2"], "200"),
            ("regexp_extract", &["'foo'", "'\\d+'", "0"], ""),
            ("regexp_extract_all", &["'100-200, 300-400'", "'(\\d+)-(\\d+)'"], "[100, 300]"),
            ("regexp_substr", &["'Stephen Smith'", "'Ste(v|ph)en'"], "Stephen"),
            ("regexp_substr", &["'Stephen Smith'", "'Jones'"], "NULL"),
            ("regexp_replace", &["'100-200'", "'(\\d+)'", "'num'"], "num-num"),
            ("regexp_replace", &["'a1 b2'", "'([a-z])(\\d)'", "'$2\\$$1'"], "1$a 2$b"),
            ("regexp_replace", &["'aaa'", "'a'", "'b'", "2"], "abb"),
            ("regexp_count", &["'Steven Jones and Stephen Smith'", "'Ste(v|ph)en'"], "2"),
            ("regexp_instr", &["'user@spark.apache.org'", "'@[^.]*'"], "5"),
        ],
    )
    .await;
    check_errors(&[
        ("regexp_extract('a', '(a)', 2)", "groups from 0 to 1"),
        ("regexp_like('a', '(?<=a)b')", "look-around"),
        ("regexp_replace('a', 'a', '$1')", "no group"),
        ("regexp_replace('a', 'a', 'b', 0)", "counts from 1"),
    ])
    .await;
    let patterns = "(VALUES ('(?<n>a)(?<m>b)'), ('(?<m>a)(?<n>b)')) AS t(p)";
    let query = format!("SELECT regexp_replace('ab', p, '${{n}}') AS v FROM {patterns}");
    assert_eq!(answer(&session("UTC"), &query).await, "a\nb");
}
