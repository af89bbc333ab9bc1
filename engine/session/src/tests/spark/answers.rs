//! What Spark 4 answers. The examples of docs/sql.md are these.

/// What is written, and the values that it gives: blanks between those of a row, commas between rows. A value of each row
/// of `orders` stands there once where all are the same.
type Rows = &'static [(&'static str, &'static str)];

pub(super) struct Answers {
    pub(super) about: &'static str,
    pub(super) time_zone: Option<&'static str>,
    pub(super) rows: Rows,
}

pub(super) const fn answers(about: &'static str, rows: Rows) -> Answers {
    Answers { about, time_zone: None, rows }
}

pub(super) const ANSWERS: [Answers; 7] = [
    answers(
        "Operators",
        &[
            ("order_id / 2", "0.5, 1.0, 1.5"),
            ("order_id DIV 2", "0, 1, 1"),
            ("total DIV 3", "3, 33, 0"),
            ("-7 % 3", "-1"),
            ("0.1 + 0.2", "0.3"),
            ("total * 1.19", "12.4950, 118.8810, 0.1190"),
            ("total / 3", "3.500000, 33.300000, 0.033333"),
            ("CAST(1 AS DECIMAL(38,18)) * CAST(3 AS DECIMAL(38,18))", "3.000000"),
            ("2147483647 + 1L", "2147483648"),
            ("1 + '2'", "3"),
            ("5 ^ 3", "6"),
            ("~5", "-6"),
            ("customer || '-' || note", "Ada-ref=A17, NULL, Ada-ref=B02"),
            ("1 || 2", "12"),
            ("order_id = '01'", "true, false, false"),
            ("ordered > '2026-01-30'", "false, true, false"),
            ("ordered BETWEEN '2026-01-01' AND '2026-01-31'", "true, true, false"),
            ("note <=> NULL", "false, true, false"),
            ("customer NOT IN ('Ben', NULL)", "NULL, false, NULL"),
            ("customer RLIKE '^A'", "true, false, true"),
            ("note LIKE 'ref=_1%'", "true, NULL, false"),
            ("note LIKE ANY ('%7', '%2')", "true, NULL, true"),
            ("order_id <> 2 AND 6 / (order_id - 2) < 0", "true, false, false"),
            ("order_id = 2 OR 6 / (order_id - 2) < 0", "true, true, false"),
            ("order_id <> 2 AND unix_timestamp(if(order_id = 2, 'x', '2026'), 'yyyy') > 0", "true, false, true"),
            ("CASE WHEN order_id = 2 THEN 0 ELSE total END", "10.50, 0.00, 0.10"),
            ("(CASE WHEN order_id = 2 THEN 0 ELSE total END) * 1.19", "12.4950, 0.0000, 0.1190"),
            ("(CASE customer WHEN 'Ben' THEN 0 ELSE total END) / 3", "3.500000, 0.000000, 0.033333"),
            ("total / nullif(order_id - 2, 0)", "-10.5000000000000, NULL, 0.1000000000000"),
            ("if(total > 1, 'big', 'small')", "big, big, small"),
            ("ordered LIKE '2026%'", "true, true, false"),
            ("mod(order_id, 2)", "1, 0, 1"),
            ("decode(customer, 'Ada', 1, 'Ben', 2, 0)", "1, 2, 1"),
            ("decode(note, NULL, 'none', 'some')", "some, none, some"),
            ("pow(10, 20) > 0.5", "true"),
            ("pow(10, 20) BETWEEN 0.5 AND 1.5", "false"),
            ("pow(10, 20) IN (0.5, 1.5)", "false"),
            ("CASE pow(10, 20) WHEN 0.5 THEN 'half' ELSE 'more' END", "more"),
            ("0.1D + 0.2D = 0.3", "false"),
            ("nullif(0.1D + 0.2D, 0.3) IS NULL", "false"),
            ("total = '99.9000001'", "false"),
            ("total IN ('10.504', '0.1')", "false, false, true"),
            ("(total > 1) = 'true'", "true, true, false"),
            ("nvl(nullif(total, 0.10), '0.005')", "10.5, 99.9, 0.005"),
            ("typeof(~order_id & 1)", "int"),
        ],
    ),
    answers(
        "Names, texts, and what is in a value",
        &[
            ("customer = \"Ada\"", "true, false, true"),
            ("`customer`", "Ada, Ben, Ada"),
            ("CUSTOMER", "Ada, Ben, Ada"),
            ("Orders.note", "ref=A17, NULL, ref=B02"),
            (r"'it\'s' ' mine'", "it's mine"),
            (r"length(r'\d')", "2"),
            ("split(items, ',')[0]", "x, z, x"),
            ("array(1, 2)[1]", "2"),
            ("map('a', 1)['a']", "1"),
            ("map('a', 1)['b']", "NULL"),
            ("named_struct('Total', total).total", "10.50, 99.90, 0.10"),
            ("struct(1 AS a, 2 AS b).B", "2"),
            ("array(struct(1 AS a), struct(2 AS a)).a", "[1, 2]"),
            ("to_json((1, 'x'))", r#"{"col1":1,"col2":"x"}"#),
            ("size(split(concat_ws(';', *), ';'))", "7, 5, 7"),
            ("ltrim('0', '0071')", "71"),
            ("transform(array(1, 2), x -> x * 2)", "[2, 4]"),
            ("filter(array(1, 2), X -> x > 1)", "[2]"),
            ("exists(array(1, 2), x -> x > 2)", "false"),
        ],
    ),
    answers(
        "Casts",
        &[
            ("CAST(' 12 ' AS INT)", "12"),
            ("int('7') + bigint(1)", "8"),
            ("try_cast('x12' AS INT)", "NULL"),
            ("CAST(' 12.345 ' AS DECIMAL(10,2))", "12.35"),
            ("CAST(total AS INT)", "10, 99, 0"),
            ("CAST(NULL AS MAP<STRING, INT>)", "NULL"),
            ("CAST(total > 1 AS STRING)", "true, true, false"),
            ("CAST(total > 1 AS INT)", "1, 1, 0"),
            ("CAST(1e10 AS STRING)", "1.0E10"),
            ("1.5D || 'x'", "1.5x"),
            ("CAST(total > 1 AS DECIMAL(3,1))", "1.0, 1.0, 0.0"),
            ("CAST(array(order_id, NULL) AS STRING)", "[1, null], [2, null], [3, null]"),
            ("CAST(map('a', total) AS STRING)", "{a -> 10.50}, {a -> 99.90}, {a -> 0.10}"),
            ("string(struct(customer, shipped))", "{Ada, 2026-02-02}, {Ben, null}, {Ada, 2024-03-01}"),
        ],
    ),
    answers(
        "Dates and times",
        &[
            ("ordered + 1", "2026-01-31, 2026-02-01, 2024-03-01"),
            ("ordered + INTERVAL 1 MONTH", "2026-02-28, 2026-02-28, 2024-03-29"),
            ("DATE '2026-01-01' + INTERVAL 1 DAY 2 HOURS", "2026-01-02 02:00:00"),
            ("INTERVAL 2 HOURS + DATE '2026-01-01'", "2026-01-01 02:00:00"),
            ("ordered + INTERVAL '1-1' YEAR TO MONTH", "2027-02-28, 2027-02-28, 2025-03-29"),
            ("CAST(INTERVAL 1 YEAR AS STRING)", "INTERVAL '1' YEAR"),
            ("concat('in ', INTERVAL 90 MINUTES)", "in INTERVAL '90' MINUTE"),
            ("INTERVAL 1 DAY 2 HOURS || '!'", "INTERVAL '1 02' DAY TO HOUR!"),
            (
                "SELECT string(span) AS span FROM (SELECT INTERVAL '-1 02:03:04.5' DAY TO SECOND AS span)",
                "INTERVAL '-1 02:03:04.5' DAY TO SECOND",
            ),
            ("coalesce(shipped, '1900-01-01')", "2026-02-02, 1900-01-01, 2024-03-01"),
            ("timestampdiff(HOUR, ordered, shipped)", "72, NULL, 24"),
            ("dateadd(MONTH, 1, ordered)", "2026-02-28 00:00:00, 2026-02-28 00:00:00, 2024-03-29 00:00:00"),
            ("to_char(ordered, 'yyyy')", "2026, 2026, 2024"),
            ("extract(week FROM ordered)", "5, 5, 9"),
            ("date_part('dow', ordered)", "6, 7, 5"),
            ("CAST('2026-1-5' AS DATE)", "2026-01-05"),
            ("try_cast('2026-13-01' AS DATE)", "NULL"),
            ("CAST(ordered AS STRING)", "2026-01-30, 2026-01-31, 2024-02-29"),
            ("CAST(TIMESTAMP '2026-01-01 12:00:00' AS STRING)", "2026-01-01 12:00:00"),
            ("CAST(TIMESTAMP '2026-01-01 00:00:00' AS BIGINT)", "1767225600"),
            ("CAST(CAST(1767225600 AS TIMESTAMP) AS STRING)", "2026-01-01 00:00:00"),
        ],
    ),
    Answers {
        about: "Times with `time_zone = \"Europe/Berlin\"`",
        time_zone: Some("Europe/Berlin"),
        rows: &[
            ("TIMESTAMP '2026-01-01 12:00:00' = TIMESTAMP '2026-01-01 11:00:00Z'", "true"),
            ("CAST(TIMESTAMP '2026-01-01 11:00:00Z' AS STRING)", "2026-01-01 12:00:00"),
            ("CAST(TIMESTAMP '2026-01-01 00:30:00' AS DATE)", "2026-01-01"),
            ("TIMESTAMP '2026-01-01 00:00:00' = DATE '2026-01-01'", "true"),
            ("TIMESTAMP '2026-01-01 00:00:00' < '2026-01-01 00:30:00'", "true"),
            (
                "CAST(CASE WHEN order_id = 1 THEN ordered ELSE TIMESTAMP '2026-01-01 12:00:00' END AS STRING)",
                "2026-01-30 00:00:00, 2026-01-01 12:00:00, 2026-01-01 12:00:00",
            ),
            (
                "CAST(nvl2(note, ordered, TIMESTAMP '2026-01-01 12:00:00') AS STRING)",
                "2026-01-30 00:00:00, 2026-01-01 12:00:00, 2024-02-29 00:00:00",
            ),
            // Clocks go forward in the night.
            ("CAST(TIMESTAMP '2026-03-28 12:00:00' + INTERVAL 1 DAY AS STRING)", "2026-03-29 12:00:00"),
            ("CAST(TIMESTAMP '2026-03-28 12:00:00' + INTERVAL 24 HOURS AS STRING)", "2026-03-29 12:00:00"),
            (
                "SELECT CAST(t AS STRING) AS t
                 FROM (SELECT TIMESTAMP '2026-01-01 12:00:00' AS t UNION ALL SELECT DATE '2026-01-02')",
                "2026-01-01 12:00:00, 2026-01-02 00:00:00",
            ),
        ],
    },
    answers(
        "Queries",
        &[
            ("SELECT note FROM orders ORDER BY note LIMIT 1", "NULL"),
            ("SELECT note FROM orders ORDER BY note DESC LIMIT 1", "ref=B02"),
            (
                "SELECT id, email FROM VALUES (1, 'new', DATE '2026-03-01'), (1, 'import', NULL) AS t(id, email, day)
                 QUALIFY row_number() OVER (PARTITION BY id ORDER BY day DESC) = 1",
                "1 new",
            ),
            ("SELECT year(ordered) AS y, count(*) AS n FROM orders GROUP BY y ORDER BY y", "2024 1, 2026 2"),
            ("SELECT customer, count(*) AS n FROM orders GROUP BY 1 HAVING n > 1", "Ada 2"),
            (
                "SELECT CASE WHEN total > 1 THEN 1 ELSE 0 END AS big, count(*) AS n FROM orders
                 GROUP BY CASE WHEN total > 1 THEN 1 ELSE 0 END ORDER BY big",
                "0 1, 1 2",
            ),
            ("SELECT customer, count(*) AS n FROM orders GROUP BY ALL ORDER BY n", "Ben 1, Ada 2"),
            (
                "SELECT customer, sum(order_id) AS n FROM orders GROUP BY customer WITH ROLLUP ORDER BY n",
                "Ben 2, Ada 4, NULL 6",
            ),
            ("SELECT count(DISTINCT customer, note) AS n FROM orders", "2"),
            (
                "SELECT sum(total) AS a, sum(CAST(total AS INT)) AS b, sum(double(total)) AS c FROM orders",
                "110.50 109 110.5",
            ),
            (
                "SELECT date(t) AS day, t, count(*) AS n FROM (SELECT CAST(ordered AS TIMESTAMP) AS t FROM orders)
                 WHERE year(t) = 2024 GROUP BY day, t",
                "2024-02-29 2024-02-29 00:00:00 1",
            ),
            ("SELECT avg(part) AS part FROM VALUES (0.01), (0.02), (0.02) AS t(part)", "0.016667"),
            (
                "SELECT order_id, avg(total) OVER (ORDER BY order_id) AS average FROM orders ORDER BY order_id",
                "1 10.500000, 2 55.200000, 3 36.833333",
            ),
            ("SELECT order_id * 2 AS d, D + 1 AS e FROM orders ORDER BY d", "2 3, 4 5, 6 7"),
            ("SELECT * FROM VALUES (1, 'a'), (2, 'b') AS t(id, name)", "1 a, 2 b"),
            ("SELECT * FROM VALUES (0.5), (pi()) AS t(x)", "0.5, 3.141592653589793"),
            ("SELECT * EXCEPT (id) FROM VALUES (1, 'a'), (2, 'b') AS t(id, name)", "a, b"),
            ("SELECT a.order_id FROM orders a LEFT ANTI JOIN (SELECT 2 AS order_id) b USING (order_id)", "1, 3"),
            ("SELECT A.order_id FROM orders a LEFT SEMI JOIN (SELECT 2 AS id) b ON a.order_id = B.id", "2"),
            ("SELECT customer FROM orders MINUS SELECT 'Ben'", "Ada"),
            ("SELECT customer FROM orders EXCEPT ALL SELECT 'Ada' ORDER BY customer", "Ada, Ben"),
            ("SELECT count(*) AS n FROM (SELECT customer FROM orders INTERSECT ALL SELECT 'Ada')", "1"),
            (
                "SELECT * FROM (SELECT 'a' AS name, 1 AS id) x FULL JOIN (SELECT 2 AS id, 7 AS n) y USING (id)
                 ORDER BY id",
                "1 a NULL, 2 NULL 7",
            ),
            ("SELECT id FROM (SELECT 1 AS id) x RIGHT JOIN (SELECT 2 AS id) y USING (id)", "2"),
            (
                "SELECT id, count(*) AS n
                 FROM (SELECT 1 AS id) x FULL JOIN (SELECT 2 AS id) y USING (id) FULL JOIN (SELECT 2 AS id) z USING (id)
                 WHERE id > 0 GROUP BY id ORDER BY id",
                "1 1, 2 1",
            ),
            (
                "SELECT name FROM (SELECT 1 AS id, 'a' AS name) x FULL JOIN (SELECT 0 AS id) y USING (ID) ORDER BY id",
                "NULL, a",
            ),
            (
                "SELECT x.id AS x, y.id AS y, id FROM (SELECT 1 AS id) x FULL JOIN (SELECT 2 AS id) y USING (id)
                 WHERE x.id IS NULL",
                "NULL 2 2",
            ),
            (
                "SELECT transform(array(7), id -> id + 1) AS a, id
                 FROM (SELECT 1 AS id) x FULL JOIN (SELECT 1 AS id) y USING (id)",
                "[8] 1",
            ),
            ("SELECT 0 AS n UNION ALL SELECT total FROM orders WHERE order_id = 1", "0.00, 10.50"),
            ("SELECT 0 AS n UNION ALL SELECT CAST(1 AS BIGINT) * 5000000000", "0, 5000000000"),
            ("SELECT 1.5D AS n UNION ALL SELECT 0.3", "1.5, 0.3"),
            ("SELECT CAST(1 AS FLOAT) AS n UNION ALL SELECT 16777217", "1.0, 16777217.0"),
            ("SELECT sum(n) * 1.1 AS n FROM (SELECT 0 AS n UNION ALL SELECT total FROM orders)", "121.550"),
            (
                "WITH t AS (SELECT 0 AS n UNION ALL SELECT total FROM orders WHERE order_id = 1)
                 SELECT n * 1.19 AS n FROM t ORDER BY n",
                "0.0000, 12.4950",
            ),
            (
                "SELECT order_id, last(shipped, true) OVER (ORDER BY order_id) AS day FROM orders ORDER BY order_id",
                "1 2026-02-02, 2 2026-02-02, 3 2024-03-01",
            ),
            (
                "SELECT order_id, lag(order_id) OVER (ORDER BY order_id) AS before,
                        row_number() OVER (ORDER BY order_id DESC) AS n FROM orders ORDER BY order_id",
                "1 NULL 3, 2 1 2, 3 2 1",
            ),
            (
                "SELECT order_id, sum(total) OVER (ORDER BY ordered RANGE BETWEEN INTERVAL 1 DAY PRECEDING AND CURRENT
                 ROW) AS sum FROM orders ORDER BY order_id",
                "1 10.50, 2 110.40, 3 0.10",
            ),
            (
                "SELECT order_id FROM orders
                 WHERE (customer, total) IN (SELECT customer, max(total) FROM orders GROUP BY 1) ORDER BY order_id",
                "1, 2",
            ),
            ("SELECT listagg(customer, ',') WITHIN GROUP (ORDER BY customer DESC) AS names FROM orders", "Ben,Ada,Ada"),
            (
                "SELECT customer, grouping_id(customer) AS g, count(*) AS n FROM orders GROUP BY ROLLUP (customer)
                 ORDER BY n",
                "Ben 0 1, Ada 0 2, NULL 1 3",
            ),
            (
                "SELECT customer, grouping_id() AS g, count(*) AS n FROM orders GROUP BY CUBE (customer) ORDER BY n",
                "Ben 0 1, Ada 0 2, NULL 1 3",
            ),
            (
                "SELECT order_id, s.* FROM (SELECT order_id, struct(customer AS who, total) AS s FROM orders)
                 WHERE order_id = 1",
                "1 Ada 10.50",
            ),
            ("SELECT to_json(struct(*)) AS json FROM VALUES (1, 'a') AS t(id, name)", r#"{"id":1,"name":"a"}"#),
            ("SELECT NULL, NULL, 'x', 'x', 1 AS a, 2 AS a", "NULL NULL x x 1 2"),
            ("SELECT order_id, CAST(order_id AS STRING) FROM orders ORDER BY order_id DESC LIMIT 1", "3 3"),
            ("SELECT upper(customer), count(*) FROM orders GROUP BY customer ORDER BY 1", "ADA 2, BEN 1"),
            (
                "SELECT order_id, sum(total) OVER (w) AS s FROM orders WINDOW w AS (PARTITION BY customer) ORDER BY 1",
                "1 10.60, 2 99.90, 3 10.60",
            ),
            ("SELECT order_id FROM orders QUALIFY count(*) OVER W = 1 WINDOW w AS (PARTITION BY customer)", "2"),
            (
                "SELECT * FROM (SELECT 1 AS a, customer, total FROM orders)
                 PIVOT (sum(total) FILTER (WHERE total > 1) FOR customer IN ('Ada'))",
                "1 10.50",
            ),
            (
                "SELECT * FROM orders |> WHERE total > 1 |> ORDER BY total DESC |> SELECT order_id, total |> LIMIT 1",
                "2 99.90",
            ),
            (
                "SELECT * FROM orders |> EXTEND year(ordered) AS y |> AGGREGATE count(*) AS n GROUP BY y |> ORDER BY y",
                "2024 1, 2026 2",
            ),
            (
                "SELECT order_id, NULL, NULL FROM orders WHERE order_id = 1 UNION ALL SELECT 9, 'a', 'b' ORDER BY 1",
                "1 NULL NULL, 9 a b",
            ),
            (
                "WITH sales AS (SELECT CAST(a AS DECIMAL(18,2)) AS amount, CAST(d AS DECIMAL(18,2)) AS discount, units
                                FROM VALUES (0.10, 0.00, 3), (0.20, 0.05, 1), (19.99, 0.33, 2) AS t(a, d, units))
                 SELECT sum(discount) / sum(amount) AS rate, avg(amount) AS average, sum(amount * (1 - discount)) AS net,
                        sum(amount) / count(*) AS per_sale, count(*) / sum(units) AS per_unit
                 FROM Sales",
                "0.0187284377 6.763333 13.6833 6.763333333333 0.5",
            ),
        ],
    ),
    answers(
        "Rows of what a row holds",
        &[
            ("SELECT order_id, explode(split(items, ',')) AS item FROM orders WHERE order_id < 3", "1 x, 1 y, 2 z"),
            ("SELECT posexplode(split(items, ',')) AS (place, item) FROM orders WHERE order_id = 1", "0 x, 1 y"),
            ("SELECT order_id, explode(map('total', total)) FROM orders WHERE order_id = 1", "1 total 10.50"),
            ("SELECT inline(array(struct(order_id AS a, 'x' AS b))) FROM orders WHERE order_id = 1", "1 x"),
            ("SELECT inline(array((1, 'x'), (2, 'y'))) AS (a, b) FROM orders WHERE order_id = 1", "1 x, 2 y"),
            ("SELECT posexplode(map('total', total)) AS (n, k, v) FROM orders WHERE order_id = 1", "0 total 10.50"),
            (
                r#"SELECT json_tuple('{"a":1,"b":"x"}', 'a', 'b') AS (a, b) FROM orders WHERE order_id = 1"#,
                "1 x",
            ),
            ("SELECT value AS old, explode(map('a', 1)) FROM (SELECT 'v' AS value) WHERE value = 'v'", "v a 1"),
            ("SELECT item FROM orders, LATERAL explode(split(items, ',')) AS t(item) WHERE order_id = 1", "x, y"),
            (
                "SELECT stack(2, 'total', total, 'vat', total * 0.19) AS (name, value) FROM orders WHERE order_id = 2",
                "total 99.9000, vat 18.9810",
            ),
            ("SELECT stack(2, 'a', order_id, 'b') AS (name, value) FROM orders WHERE order_id = 1", "a 1, b NULL"),
            (
                "SELECT order_id, Item FROM orders LATERAL VIEW explode(split(items, ',')) t AS item WHERE item <> 'y'",
                "1 x, 2 z, 3 x, 3 z",
            ),
            (
                "SELECT o.order_id, v.place, letter
                 FROM orders o JOIN (SELECT 1 AS order_id) p ON o.order_id = p.order_id
                      LATERAL VIEW posexplode(split(o.items, ',')) V AS place, letter",
                "1 0 x, 1 1 y",
            ),
            (
                "SELECT id, a.key, value, n FROM VALUES (1, map('x', 2, 'y', 3)), (4, NULL) AS t(id, prices)
                 LATERAL VIEW OUTER explode(prices) a LATERAL VIEW explode(array(id)) b AS n",
                "1 x 2 1, 1 y 3 1, 4 NULL NULL 4",
            ),
            (
                "SELECT i, key FROM VALUES (1, map('a', 1)), (2, map()) AS t(i, m) LATERAL VIEW OUTER explode(m) v",
                "1 a, 2 NULL",
            ),
            ("SELECT a, b FROM VALUES (array(struct(1 AS a, 'x' AS b))) AS t(l) LATERAL VIEW inline(l) v", "1 x"),
            (
                "SELECT * FROM (SELECT customer, year(ordered) AS Year, total FROM orders)
                 PIVOT (sum(total) FOR year IN (2024, 2026 AS now)) ORDER BY customer",
                "Ada 0.10 10.50, Ben NULL 99.90",
            ),
            (
                "SELECT * FROM (SELECT customer, year(ordered) AS y, total FROM orders)
                 PIVOT (count(*) AS n, max(total) AS m FOR y IN (2024, 2026)) ORDER BY `2024_n`",
                "Ben NULL NULL 1 99.90, Ada 1 0.10 1 10.50",
            ),
            (
                "SELECT * FROM (SELECT order_id, total, nullif(total, total) AS vat FROM orders WHERE order_id < 3)
                 UNPIVOT (value FOR name IN (Total AS gross, vat))",
                "1 gross 10.50, 2 gross 99.90",
            ),
            (
                "SELECT * FROM (SELECT order_id, total, nullif(total, total) AS vat FROM orders WHERE order_id = 1)
                 UNPIVOT INCLUDE NULLS (value FOR name IN (total, vat))",
                "1 total 10.50, 1 vat NULL",
            ),
        ],
    ),
];

/// Queries that are refused, and a part of the error.
pub(super) const REFUSED: Rows = &[
    ("1 / 0", "division by zero"),
    ("1 DIV 0", "division by zero"),
    ("1.5 % 0", "division by zero"),
    ("2147483647 + 1", "overflow"),
    ("CAST('12.7' AS INT)", "'12.7'"),
    ("CAST('x' AS DATE)", "'x'"),
    ("CAST(300 AS TINYINT)", "300"),
    ("CAST('on' AS BOOLEAN)", "cannot read 'on' as boolean"),
    ("year(order_id)", "cannot call 'year(int)': it takes a date"),
    ("count(*) OVER (ORDER BY timestamp(ordered) RANGE 60 PRECEDING)", "write INTERVAL 60 SECONDS"),
    ("SELECT (SELECT p.total FROM orders p WHERE p.customer = o.customer) AS t FROM orders o", "has several rows"),
    ("SELECT (SELECT max(p.total) FROM orders p WHERE p.ordered < o.ordered) AS t FROM orders o", "write a JOIN"),
    ("array(1)[1]", "no item 1"),
    ("uppr(customer)", "there is no function 'uppr'"),
    ("getdate()", "write now()"),
    ("group_concat(customer)", "write listagg(column, ',')"),
    ("hll_sketch_estimate(to_binary('00'))", "the bytes are no sketch"),
    ("input_file_name()", "a source of files"),
    ("rand(order_id)", "the seed of rand is a number"),
    ("SELECT * FROM orders WHERE rand(7) < 0.1", "write QUALIFY rand("),
    ("note:a.b", "write get_json_object(note, '$.a.b')"),
    ("aggregate(array(1.5), 0, (sum, x) -> sum + x)", "write both with one type"),
    ("transform_keys(map('a', 1, 'b', 2), (k, v) -> 1)", "a key twice"),
    ("SELECT sum(n) AS n FROM VALUES (9223372036854775807L), (1L) AS t(n)", "overflow"),
    ("SELECT * FROM orders WHERE (customer, total) NOT IN (SELECT 'Ada', 1)", "write NOT EXISTS"),
    ("assert_true(total > 1, 'an order of nothing')", "an order of nothing"),
    ("to_number('12.5', '99')", "try_to_number gives NULL"),
    ("SELECT window(ordered, '10 minutes', '15 minutes') AS w FROM orders", "no longer than a window"),
    (
        "SELECT count(*) AS n FROM orders GROUP BY ROLLUP (session_window(ordered, '1 day'))",
        "session_window cannot be in ROLLUP",
    ),
    ("shipped - ordered", "write datediff("),
    ("CAST(ordered AS INT)", "write unix_date("),
    ("date_part('epoch', ordered)", "write year to minute, or second("),
    ("INTERVAL '1-12' YEAR TO MONTH", "write one as in INTERVAL '1-2' YEAR TO MONTH"),
    ("INTERVAL '3'", "write INTERVAL '3' DAY"),
    ("SELECT * FROM orders JOIN (SELECT 2 AS id) y USING (id)", "the left side of the join has no column 'id'"),
    ("SELECT * FROM orders SORT BY total", "write ORDER BY, or leave it out"),
    ("SELECT * FROM orders DISTRIBUTE BY total", "leave them out"),
    ("SELECT * FROM orders TABLESAMPLE (10 PERCENT)", "TABLESAMPLE"),
    ("SELECT * FROM (SELECT 1 AS a) TABLESAMPLE (10 PERCENT)", "write WHERE random() < 0.1"),
    ("SELECT sum(total) OVER v AS s FROM orders", "there is no window 'v'"),
    ("abs(order_id) OVER ()", "abs is a function of one row"),
    ("SELECT inline(array(struct(1 AS a)))", "write FROM … LATERAL VIEW inline(…) v AS a, b"),
    ("SELECT json_tuple('{}', 'a') AS a", "write FROM … LATERAL VIEW json_tuple(…) v AS a, b"),
    ("SELECT * FROM orders LATERAL VIEW explode(items) v", "explode, posexplode, inline, stack or json_tuple"),
    ("SELECT * FROM orders LATERAL VIEW explode(split(items, ',')) v AS a, b", "explode gives 1 column, not 2"),
    ("SELECT * FROM orders PIVOT (sum(total) FOR customer IN (SELECT 'Ada'))", "write FOR column IN ('a', 'b')"),
];
