//! PostgreSQL's grammar by pairs of texts that mean the same, its refusals, and its limits.

use crate::*;

const QUERIES: [&str; 6] = [
    "WITH RECURSIVE r (n) AS MATERIALIZED (VALUES (1) UNION ALL SELECT n + 1 FROM r) TABLE r ORDER BY 1 FETCH FIRST 3 ROWS WITH TIES",
    r#"SELECT DISTINCT ON ( a ) t.* , v ->> 'a' , x [ 1 : 2 ] :: numeric (4, 1) [] , U&"d\0061t" FROM ONLY t@v1 FOR UPDATE"#,
    "SELECT sum ( a ) FILTER (WHERE b) OVER w FROM t GROUP BY DISTINCT ROLLUP (a, b), CUBE ( a ) WINDOW w AS ( ROWS 1 PRECEDING )",
    "SELECT FROM a JOIN b LEFT JOIN c ON x USING (y) , unnest ( a.z ) WITH ORDINALITY u (v, n) JOIN d TABLESAMPLE SYSTEM (1) ON true",
    r"SELECT CASE a WHEN - 1.5e3 THEN INTERVAL '1 2:3' DAY TO MINUTE END , f ( E'é\xC3\xA9\uD83D\uDE00' , n := $q$b$q$ ) , X'1F'",
    "SELECT ( a , b ) <> ALL ( SELECT 1, $1 ) , s NOT LIKE ANY ( ARRAY [ 'a' ] ) , trim ( BOTH 'x' FROM s ) BETWEEN SYMMETRIC 1 AND 2 -- end",
];

fn parsed(text: &str) -> Query {
    parse_postgres_query(text).unwrap_or_else(|error| panic!("{text}: {error}")).canonical()
}

fn assert_same(pairs: &[(&str, &str)]) {
    for (text, same) in pairs {
        assert_eq!(parsed(&format!("SELECT {text}")), parsed(&format!("SELECT {same}")), "{text}");
    }
}

fn expression(text: &str) -> Expr {
    let mut parser = Parser::postgres(text);
    let root = parser.expression().unwrap();
    assert!(parser.is_at_end(), "{text}");
    parser.tree()[root].clone()
}

fn joins(from: &str) -> Vec<(JoinKind, bool)> {
    let join = |(plan, _)| if let Plan::Join(join) = plan { Some((join.kind, join.is_lateral)) } else { None };
    parsed(&format!("SELECT FROM {from}")).tree.plans.into_iter().filter_map(join).collect()
}

#[test]
fn operators_bind_as_in_postgres() {
    assert_same(&[
        ("a || b + c * d ^ e", "a || (b + (c * (d ^ e)))"),
        ("-a ^ 2, -2 ^ 2, -1::text", "(-a) ^ 2, (-2) ^ 2, -(1::text)"),
        ("1 | 2 & 3 << 4 >> 5 # 6", "((((1 | 2) & 3) << 4) >> 5) # 6"),
        ("~ a + 1, |/ 9 || b", "~ (a + 1), (|/ 9) || b"),
        ("NOT a = b IS NULL AND c OR d", "((NOT ((a = b) ISNULL)) AND c) OR d"),
        ("a = b IN (c), a < b LIKE c || d", "a = (b IN (c)), a < (b LIKE (c || d))"),
        ("a IS DISTINCT FROM b = c, a IS NOT UNKNOWN", "NOT (a IS NOT DISTINCT FROM (b = c)), a NOTNULL"),
        ("a + b AT TIME ZONE 'UTC' AT TIME ZONE z", "a + timezone(z, timezone('UTC', b))"),
        ("a || b COLLATE pg_catalog.\"C\"", "a || (b COLLATE \"C\")"),
        ("a*-b, a<-1, a!=-1, a==b, a+/* c */b", "a * (-b), a < (-1), a <> (-1), a = b, a + b"),
        ("a OPERATOR(pg_catalog.*) b + c, a ->> 'k' = b", "a * (b + c), \"->>\"(a, 'k') = b"),
        ("a NOT BETWEEN ASYMMETRIC 1 AND 2 AND b", "(NOT (a BETWEEN 1 AND 2)) AND b"),
        ("a NOT LIKE b ESCAPE '!', a SIMILAR TO b", "NOT (a LIKE like_escape(b, '!')), a ~ similar_to_escape(b)"),
        ("a NOT ILIKE ALL (b), a LIKE ANY (TABLE t)", "a !~~* ALL (b), a ~~ SOME (ARRAY(TABLE t))"),
    ]);
}

#[test]
fn names_and_strings_are_read_as_in_postgres() {
    assert_same(&[
        (r#"Abc, Äb, a$1, U&"d\0061t", U&"d!0061t" UESCAPE '!'"#, r#""abc", "Äb", "a$1", dat, dat"#),
        (r"'a\', 'it''s', $t$a$$b$t$, N'n'", r"E'a\\', E'it\'s', 'a$$b', 'n'"),
        (r"E'\101\x41\u0041\xC3\xA9\q\uD83D\uDE00', U&'\+01F600\\'", r"'AAAéq😀', '😀\'"),
        ("'a' -- comment\n 'b', E'a'\n'\\t'", "'ab', 'a\t'"),
        ("1 day, 2 \"Order\", 3 AS from, t.select, end", "1 AS day, 2 AS \"Order\", 3 \"from\", t.\"select\", \"end\""),
        ("- 2147483648, - - 1, 1_000, 0x1F", "-(2147483648), 1, 1000, X'1f'"),
    ]);
    assert_eq!(expression("-2147483648"), Expr::Literal(Literal::Int(i32::MIN)));
    assert_eq!(expression("-9223372036854775808"), Expr::Literal(Literal::BigInt(i64::MIN)));
    let numeric = Literal::Typed { data_type: NamedType::new("numeric").into(), value: "-1.50e3".to_owned() };
    assert_eq!(expression("-1.50e3"), Expr::Literal(numeric));
    assert!(matches!(expression("\"Lower\"(a)"), Expr::Call(call) if call.name == "Lower"));
    assert!(matches!(expression("a BETWEEN SYMMETRIC 1 AND 2"), Expr::Binary { op: BinaryOp::Or, .. }));
}

#[test]
fn types_have_their_names_of_the_catalogue() {
    assert_same(&[
        ("a::integer, a::float, a::float(24), a::double precision", "a::int4, a::float8, a::float4, a::float8"),
        ("a::char, a::national character varying(3), char 'ab'", "a::bpchar(1), a::varchar(3), 'ab'::bpchar"),
        ("timestamp(3) with time zone 'x', a::time without time zone", "'x'::timestamptz(3), a::pg_catalog.time"),
        ("a::dec(4, -1) ARRAY[2], CAST(a AS int[3][])", "a::numeric(4, -1)[], a::int4[][]"),
        ("interval '1' day to second(2), interval(1) 'x'", "'1'::interval day to second(2), 'x'::interval(1)"),
        ("INTERVAL -1 DAY, INTERVAL '2' WEEKS", "'-1 day'::interval, '2 weeks'::interval"),
        ("a::array<array<int>>, a::int(11)", "a::int[][], a::int"),
    ]);
    for (text, data_type) in [
        ("\"char\"", NamedType::new("char").into()),
        ("double", DataType::Double),
        ("string", DataType::String { collation: None }),
        ("bigint unsigned", DataType::Unsigned { bits: 64 }),
    ] {
        assert_eq!(Parser::postgres(text).data_type(), Ok(data_type), "{text}");
    }
}

#[test]
fn special_forms_are_calls() {
    assert_same(&[
        ("extract(YEAR FROM d), position('a' IN s)", "\"extract\"('year', d), position(s, 'a')"),
        ("trim(s), trim(LEADING 'x' FROM s), trim(TRAILING FROM s)", "btrim(s), ltrim(s, 'x'), rtrim(s)"),
        ("substring(s FOR 2 FROM 3), substring(s FOR 2)", "substring(s, 3, 2), substring(s, 1, 2::int)"),
        ("substring(s SIMILAR p ESCAPE e), overlay(s PLACING t FROM 1)", "substring(s, p, e), overlay(s, t, 1)"),
        ("(a, b) OVERLAPS (c, d), ROW(a, b), current_date", "overlaps(a, b, c, d), (a, b), \"current_date\"()"),
        (
            "ARRAY[[1], []], a[:2], a[1:]",
            "array(array(1), array()), _slice(a, -2147483648, 2), _slice(a, 1, 2147483647)",
        ),
        ("f(1, VARIADIC ARRAY[2, 3]::text[]), f(a := 1)", "f(1, 2::text, 3::text), f(a => 1)"),
        ("(f(x)).Field, (t).*, * EXCLUDE a", "f(x)['field'], t.*, * EXCEPT (a)"),
    ]);
}

#[test]
fn clauses_are_read_as_in_postgres() {
    assert_same(&[
        ("FROM t ORDER BY a, b USING >", "FROM ONLY t ORDER BY a NULLS LAST, b DESC NULLS FIRST"),
        ("a FROM t OFFSET 2 ROWS FETCH NEXT ROW ONLY", "a FROM t * LIMIT 1 OFFSET 2"),
        ("a FROM t GROUP BY ALL (a, b), c LIMIT ALL", "a FROM t GROUP BY a, b, c"),
        ("a FROM t GROUP BY ALL ORDER BY 1", "a FROM t GROUP BY \"all\" ORDER BY 1"),
        ("FROM t GROUP BY DISTINCT ROLLUP (a), ROLLUP (a)", "FROM t GROUP BY GROUPING SETS ((), (a))"),
        ("FROM a, b RIGHT JOIN c ON x", "FROM a CROSS JOIN (b RIGHT JOIN c ON x)"),
        ("FROM a JOIN b LEFT JOIN c ON x USING (y)", "FROM a JOIN (b LEFT JOIN c ON x) USING (y)"),
        ("FROM a JOIN b JOIN c ON x", "FROM (a CROSS JOIN b) JOIN c ON x"),
        ("FROM a, f(a.x) JOIN c ON y", "FROM a CROSS JOIN LATERAL ROWS FROM (f(a.x)) JOIN c ON y"),
        ("FROM t@v3 SEMI JOIN u ON x", "FROM t VERSION AS OF 3 LEFT SEMI JOIN u ON x"),
        (
            "f() OVER \"W\" WINDOW w AS (), \"W\" AS (w ROWS 1 PRECEDING EXCLUDE NO OTHERS)",
            "f() OVER (ROWS 1 PRECEDING)",
        ),
    ]);
    assert_eq!(joins("a, f(1) g RIGHT JOIN h(2) ON x"), [(JoinKind::Right, false), (JoinKind::Inner, true)]);
    assert_eq!(joins("a, LATERAL (TABLE b) c, d"), [(JoinKind::Inner, true), (JoinKind::Inner, false)]);
    assert!(parse_postgres_query("SELECT (SELECT a FROM t FOR NO KEY UPDATE OF t NOWAIT)").unwrap().tree.locks_rows());
    assert!(!parse_postgres_query("TABLE t FOR READ ONLY").unwrap().tree.locks_rows());
}

#[test]
fn ties_are_ranked_by_the_expressions_behind_positions_and_aliases() {
    let Query { tree, root } = parsed("SELECT a + 1 AS b, c FROM t ORDER BY b, 2 FETCH FIRST 2 ROWS WITH TIES");
    let Plan::Select(select) = &tree[root] else { panic!("{tree:?}") };
    let Expr::Binary { left, op: BinaryOp::LtEq, .. } = tree[select.qualify.unwrap()] else { panic!("{tree:?}") };
    let Expr::Call(rank) = &tree[left] else { panic!("{tree:?}") };
    let keys: Vec<&Expr> = rank.window.iter().flat_map(|window| &window.order_by).map(|key| &tree[key.value]).collect();
    assert!(matches!(keys[..], [Expr::Binary { .. }, Expr::Column { .. }]), "{keys:?}");
}

#[test]
fn into_is_kept_for_the_statement() {
    let mut parser = Parser::postgres("SELECT 1 INTO TEMP TABLE s.\"T\" FROM u");
    parser.query().unwrap();
    let into = parser.into.take().unwrap();
    assert_eq!((into.name.join("."), into.is_temporary, parser.expect_end()), ("s.T".to_owned(), true, Ok(())));
}

#[test]
fn a_mistake_has_its_place_and_condition() {
    for (text, column, condition) in [
        ("SELECT 'é', FROM t", 13, ParseError::SYNTAX),
        ("SELECT \"\"", 8, ParseError::SYNTAX),
        (r"SELECT E'\xFF'", 8, ParseError::SYNTAX),
        (r"SELECT U&'\D83D'", 8, ParseError::SYNTAX),
        ("SELECT 1 FETCH FIRST ROW WITH TIES", 10, ParseError::SYNTAX),
        ("SELECT 1 INTO t", 10, ParseError::MISPLACED),
        ("SELECT (SELECT 1 INTO t)", 18, ParseError::MISPLACED),
        ("SELECT B'101'", 8, ParseError::UNSUPPORTED),
        ("SELECT f(VARIADIC a)", 19, ParseError::UNSUPPORTED),
        ("SELECT f() OVER (ROWS 1 PRECEDING EXCLUDE TIES)", 35, ParseError::UNSUPPORTED),
        ("SELECT FROM ROWS FROM (f(), g())", 27, ParseError::UNSUPPORTED),
        ("SELECT FROM f() AS (a int)", 23, ParseError::UNSUPPORTED),
        ("WITH d AS (DELETE FROM t) TABLE d", 11, ParseError::UNSUPPORTED),
        ("WITH d AS (TABLE t) CYCLE a SET b USING c TABLE d", 21, ParseError::UNSUPPORTED),
    ] {
        let error = parse_postgres_query(text).unwrap_err();
        assert_eq!((error.position.column, error.condition), (column, condition), "{text}: {error}");
    }
}

#[test]
fn long_chains_are_read_and_deep_nesting_is_refused() {
    for (open, close) in [("(", ")"), ("trim(", ")"), ("(SELECT ", ")"), ("FROM (SELECT ", ")"), ("@ ", ""), ("[", "]")]
    {
        let nested = |levels: usize| format!("SELECT {}1{}", open.repeat(levels), close.repeat(levels));
        parsed(&nested(60));
        assert_eq!(parse_postgres_query(&nested(1_000)).unwrap_err().condition, "FAILED_TO_PARSE_TOO_COMPLEX");
    }
    for (first, link) in [("1", "||1"), ("1", "::int"), ("FROM t", " JOIN t ON true"), ("FROM t", ", f()")] {
        parsed(&format!("SELECT {first}{}", link.repeat(2_000)));
        assert!(parse_postgres_query(&format!("SELECT {first}{}", link.repeat(10_001))).is_err(), "{link}");
    }
    assert!(parse_postgres_query(&format!("SELECT a{}", " BETWEEN SYMMETRIC 1 AND 2".repeat(40))).is_err());
}

#[test]
fn mutated_queries_are_refused_at_a_place_or_survive_encoding() {
    for text in QUERIES {
        parsed(text);
    }
    let ends = [' ', '\'', '"', '\\', '.', '$'];
    let pieces: Vec<&str> = QUERIES.iter().flat_map(|text| text.split_inclusive(ends)).collect();
    let (mut state, mut accepted) = (7_u64, 0);
    let mut below = |bound: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(state >> 33).unwrap() % bound
    };
    for _ in 0..10_000 {
        let mut words: Vec<&str> = QUERIES[below(QUERIES.len())].split_inclusive(ends).collect();
        for _ in 0..=below(3) {
            let at = below(words.len());
            match below(3) {
                0 => words.truncate(at + 1),
                1 => words[at] = pieces[below(pieces.len())],
                _ => words.insert(at, pieces[below(pieces.len())]),
            }
        }
        let text = words.concat();
        match parse_postgres_query(&text) {
            Ok(query) => {
                assert_eq!(parse_query(&query.encode()), Ok(query.canonical()), "{text}");
                accepted += 1;
            }
            Err(error) => assert!(text.is_char_boundary(error.position.offset), "{text}"),
        }
    }
    assert!(accepted > 300, "{accepted}");
}
