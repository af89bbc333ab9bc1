//! The grammar by pairs of texts that mean the same, its errors, and its limits.

use super::*;

const QUERIES: [&str; 6] = [
    "WITH RECURSIVE r (n) MAX RECURSION LEVEL 5 AS (VALUES 1 UNION ALL SELECT n + 1 FROM r) TABLE r ORDER BY n DESC LIMIT 3",
    "SELECT /*+ REPARTITION(3, a) */ DISTINCT t.* EXCEPT (s.a) , v:a[0].b :: MAP<INT, ARRAY<INT>> FROM t@v1 CLUSTER BY a",
    "SELECT sum ( a ) FILTER (WHERE b) OVER w FROM t GROUP BY GROUPING SETS ( (a, b), CUBE (c) ) WINDOW w AS ( ROWS 1 PRECEDING )",
    "FROM ( a NATURAL JOIN stream(b) ) TABLESAMPLE (1 PERCENT) LATERAL VIEW explode(x) v AS y |> SET y = r'\\$é' |> DROP x",
    "SELECT CASE a WHEN -1.5e3BD THEN INTERVAL '1 2:3' DAY TO MINUTE END , f ( (x, y) -> x LIKE ANY ('a', $$b$$), n => X'1F' )",
    "SELECT ( a , b ) IN ( SELECT 1, :p ) FROM t PIVOT ( max(a) FOR b IN (1 one) ) UNPIVOT ( v FOR k IN (`one`) ) -- end",
];

fn parsed(text: &str) -> Query {
    parse_query(text).unwrap_or_else(|error| panic!("{text}: {error}")).canonical()
}

#[test]
fn operators_bind_and_literals_are_read_as_in_spark() {
    for (text, same) in [
        ("a DIV b + c || d", "((a DIV b) + c) || d"),
        ("1 & 2 >> 1 | ~a * b ^ c", "(1 & (2 >> 1)) | (((~a) * b) ^ c)"),
        ("p AND NOT a IS DISTINCT FROM b OR c", "(p AND (NOT (NOT (a <=> b)))) OR c"),
        ("a = b IS NULL", "(a == b) IS NULL"),
        ("a NOT BETWEEN 1 AND 2 AND b", "(!(a BETWEEN 1 AND 2)) AND b"),
        ("a -- comment\r+ 1", "a + 1"),
        ("-a::int", "-(CAST(a AS INTEGER))"),
        ("((SELECT 1) + 1)", "(((SELECT 1))) + 1"),
        (r"'it''s' 'one'", r#""it'sone""#),
        (r"'\d\u0041\101\%\uD83D\uDE00'", r"r'dAA\%😀'"),
        ("30d_total, t.1st, 1e3", "`30d_total`, t.`1st`, 1000D"),
        ("1.50E-2BD, 20E2BD, -2147483649", "0.0150, 2000., -2147483649L"),
        ("INTERVAL -'1-6' YEAR TO MONTH", "INTERVAL -1 YEAR -6 MONTHS"),
        ("INTERVAL '1.5d'", "INTERVAL '1 12:00:00.0000009' DAY TO SECOND"),
        ("interval - 1, from, (values), 1 order, all", "`interval` - 1, `from`, `values`, 1 AS `order`, `all`"),
        (
            "CASE end WHEN 1 THEN 2 END FROM t values ORDER BY case DESC",
            "CASE `end` WHEN 1 THEN 2 END FROM t `values` ORDER BY `case` DESC",
        ),
        ("TIMESTAMP(3) 'x'", "date_trunc('MILLISECOND', 'x'::TIMESTAMP_NTZ)::TIMESTAMP_NTZ"),
        (
            "a 'x', 0x1F, s !~~* $$b$$ FROM \"t\" OFFSET 1 ROWS LIMIT 2",
            "a x, X'1f', s NOT ILIKE 'b' FROM t LIMIT 2 OFFSET 1",
        ),
        ("IDENTIFIER('a' || '.`b c`') /* a /* nested */ comment */", "a.`b c`"),
        ("trim(LEADING 'x' FROM s), dateadd(day, 1, d)", "ltrim('x', s), timestampadd('DAY', 1, d)"),
        ("f() OVER (w ORDER BY b) WINDOW W AS (PARTITION BY a)", "f() OVER (PARTITION BY a ORDER BY b)"),
        ("1 UNION SELECT 2 INTERSECT SELECT 3", "1 UNION (SELECT 2 INTERSECT SELECT 3)"),
        ("a FROM t, u RIGHT JOIN v", "a FROM (t JOIN u) RIGHT OUTER JOIN v"),
    ] {
        assert_eq!(parsed(&format!("SELECT {text}")), parsed(&format!("SELECT {same}")), "{text}");
    }
    assert_eq!(parsed("FROM t |> WHERE a | SELECT b | c | LIMIT 1"), parsed("SELECT b | c FROM t WHERE a LIMIT 1"));
}

#[test]
fn a_mistake_has_its_place_and_condition() {
    for (text, column, condition) in [
        ("SELECT 'é', FROM t", 13, ParseError::SYNTAX),
        ("SELECT * FROM t WHERE ", 22, ParseError::SYNTAX),
        ("SELECT 1 > > 2", 12, ParseError::SYNTAX),
        ("SELECT 1; DROP TABLE t", 11, ParseError::MISPLACED),
        ("SELECT a::TIMESTAMP(2)", 20, "UNSUPPORTED_DATATYPE"),
        ("FROM range(3 ORDER BY 1)", 6, ParseError::SYNTAX),
        ("SELECT 128Y", 8, "INVALID_NUMERIC_LITERAL_RANGE"),
        ("SELECT 1 /* /* */", 10, "UNCLOSED_BRACKETED_COMMENT"),
        ("SELECT INTERVAL '1-12' YEAR TO MONTH", 17, "INVALID_INTERVAL_FORMAT"),
        ("SELECT 1 WINDOW w AS (ORDER BY f() OVER w)", 41, "MISSING_WINDOW_SPECIFICATION"),
    ] {
        let error = parse_query(text).unwrap_err();
        assert_eq!((error.position.column, error.condition), (column, condition), "{text}: {error}");
    }
}

#[test]
fn long_chains_are_read_and_deep_nesting_is_refused() {
    for (open, close) in [("(", ")"), ("f(", ")"), ("(SELECT ", ")"), ("* FROM (SELECT ", ")"), ("NOT ", "")] {
        let nested = |levels: usize| format!("SELECT {}1{}", open.repeat(levels), close.repeat(levels));
        parsed(&nested(90));
        assert_eq!(parse_query(&nested(1_000)).unwrap_err().condition, "FAILED_TO_PARSE_TOO_COMPLEX", "{open}");
    }
    for link in ["+1", " UNION TABLE t", " |> AS t"] {
        parsed(&format!("SELECT 1{}", link.repeat(5_000)));
        assert!(parse_query(&format!("SELECT 1{}", link.repeat(10_001))).is_err(), "{link}");
    }
}

#[test]
fn a_plan_that_is_too_high_or_doubles_too_often_is_refused() {
    let sum = |levels: usize, right: fn(ExprId) -> ExprId| {
        let mut tree = Tree::default();
        let mut left = tree.add_expr(Expr::Literal(Literal::Int(1)), Origin::Unknown);
        for _ in 0..levels {
            left = tree.add_expr(Expr::Binary { left, op: BinaryOp::Plus, right: right(left) }, Origin::Unknown);
        }
        let root = tree.add_plan(Plan::Values(vec![vec![left]]), Origin::Unknown);
        Query { tree, root }.encode()
    };
    parsed(&sum(5_000, |_| ExprId(0)));
    let likes = format!("SELECT a{}", " LIKE ANY ('x', 'y')".repeat(40));
    for text in [sum(10_000, |_| ExprId(0)), sum(40, |left| left), likes] {
        assert_eq!(parse_query(&text).unwrap_err().condition, "FAILED_TO_PARSE_TOO_COMPLEX");
    }
}

#[test]
fn a_cte_hides_a_table_only_in_its_scope() {
    let text = "SELECT * FROM (WITH a AS (TABLE a), b AS (TABLE A) SELECT (TABLE b) FROM s.b, a@v1), b";
    let Query { tree, root } = parse_query(text).unwrap();
    let columns: Vec<u64> = tree.tables(root).into_iter().map(|table| tree.span(table).unwrap().start.column).collect();
    assert_eq!(columns, [33, 74, 79, 86]);
}

#[test]
fn a_damaged_plan_is_refused() {
    for json in ["2 [{\"Plan\":\"OneRow\"}]", "1 []", "1 [", r#"1 [{"Plan":{"Frame":{"input":0,"id":0}}}]"#] {
        assert!(parse_query(&format!("LAKE PLAN {json}")).is_err(), "{json}");
    }
}

#[test]
fn stored_plans_are_read() {
    let stored: Vec<&str> = include_str!("tests/plans_v1.txt").lines().collect();
    assert_eq!(stored.len(), QUERIES.len(), "\n{}\n", QUERIES.map(|text| parsed(text).encode()).join("\n"));
    for (stored, text) in stored.into_iter().zip(QUERIES) {
        assert_eq!(parsed(stored), parsed(text), "{text}");
    }
}

#[test]
fn mutated_queries_are_refused_at_a_place_or_survive_encoding() {
    let pieces: Vec<&str> = QUERIES.iter().flat_map(|text| text.split_inclusive([' ', '\'', '*', '.', '$'])).collect();
    let (mut state, mut accepted) = (7_u64, 0);
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(state >> 33).unwrap() % bound
    };
    for _ in 0..10_000 {
        let mut words: Vec<&str> = QUERIES[below(QUERIES.len())].split_inclusive([' ', '\'']).collect();
        for _ in 0..=below(3) {
            let at = below(words.len());
            match below(3) {
                0 => words.truncate(at + 1),
                1 => words[at] = pieces[below(pieces.len())],
                _ => words.insert(at, pieces[below(pieces.len())]),
            }
        }
        let text = words.concat();
        match parse_query(&text) {
            Ok(query) => {
                assert_eq!(parse_query(&query.encode()), Ok(query.canonical()), "{text}");
                accepted += 1;
            }
            Err(error) => assert!(text.is_char_boundary(error.position.offset), "{text}"),
        }
    }
    assert!(accepted > 300, "{accepted}");
}
