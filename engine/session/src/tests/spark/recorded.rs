//! Answers that were recorded from Spark 4.2, where DataFusion by itself gives another one or none.

use super::answers::{Answers, answers};

pub(super) const RECORDED: [Answers; 4] = [
    answers(
        "Values of several types, and dirty texts",
        &[
            ("try_cast('on' AS BOOLEAN)", "NULL"),
            ("CAST(' Yes ' AS BOOLEAN)", "true"),
            ("try_cast(array('y', 'off') AS ARRAY<BOOLEAN>)", "[true, NULL]"),
            ("coalesce(shipped > ordered, 'false')", "true, false, true"),
            ("CAST(1.005D AS DECIMAL(10,2))", "1.01"),
            (
                "CAST(order_id / 10 AS DECIMAL(38,18))",
                "0.100000000000000000, 0.200000000000000000, 0.300000000000000000",
            ),
            ("try_cast(concat(order_id, '.5E-2') AS DECIMAL(10,3))", "0.015, 0.025, 0.035"),
            ("concat(trim(order_id), split_part(ordered, '-', 1))", "12026, 22026, 32024"),
            ("try_cast('2026-01 10:00' AS DATE)", "NULL"),
            ("CAST('2026-01-05T10:00:00+02:00' AS TIMESTAMP_NTZ)", "2026-01-05 10:00:00"),
            ("CAST(ordered AS TIMESTAMP_NTZ) < '9999-12-31'", "true"),
            ("to_date(20260100 + order_id, 'yyyyMMdd')", "2026-01-01, 2026-01-02, 2026-01-03"),
            ("to_timestamp(1767225600)", "2026-01-01 00:00:00"),
            ("typeof(array(1.5, 2D))", "array<double>"),
            ("array_contains(array(order_id), 1.0)", "true, false, false"),
            ("array_join(array(1e10, 0.5D), ';')", "1.0E10;0.5"),
            ("nullif(split(items, ','), array('z'))", "[x, y], NULL, [x, z]"),
            ("try_divide(total, order_id - 2)", "-10.5000000000000, NULL, 0.1000000000000"),
            ("try_divide(total, 3)", "3.500000, 33.300000, 0.033333"),
            ("try_add(order_id, 2147483646)", "2147483647, NULL, NULL"),
            (
                "xxhash64(total, CAST(total AS DECIMAL(38,10)))",
                "-2456174710583075055, -6323897017640545211, 1826908987038827614",
            ),
            ("from_json('{\"at\": 1767225600}', 'at TIMESTAMP').at", "2026-01-01 00:00:00"),
            ("from_json('{\"a\": 1}', 'ARRAY<STRUCT<a: INT>>')", "[{a: 1}]"),
        ],
    ),
    answers(
        "Formats and patterns",
        &[
            ("format_string('%.2f %.0f', 1.005D, 2.5D)", "1.01 3"),
            (
                "format_string('%s %s %s', total, 1e7, shipped > ordered)",
                "10.50 1.0E7 true, 99.90 1.0E7 null, 0.10 1.0E7 true",
            ),
            ("format_string('%.1e %.1e %.3g', 0.125D, 0D, 2.5D)", "1.3e-01 0.0e+00 2.50"),
            ("date_format(ordered, 'QQQ z')", "Q1 UTC"),
            ("to_timestamp('2026-07-05 12:00 EST', 'yyyy-MM-dd HH:mm z')", "2026-07-05 16:00:00"),
            ("length(base64(repeat('a', 60)))", "82"),
            ("initcap('ßa')", "Ssa"),
            ("'Ünal' RLIKE '^\\\\w+$'", "false"),
            ("regexp_replace('a+b.ä', '\\\\p{Punct}|\\\\p{Alpha}', '')", "ä"),
            ("regexp_replace('a.b', '\\\\Q.\\\\E', '')", "ab"),
            ("regexp_replace(customer, '.*', 'x')", "xx"),
            ("note LIKE ALL ('ref%', '%7')", "true, NULL, false"),
            ("customer ILIKE ANY ('a%', 'c%')", "true, false, true"),
        ],
    ),
    Answers {
        about: "Dates beside times with `time_zone = \"Europe/Berlin\"`",
        time_zone: Some("Europe/Berlin"),
        rows: &[
            (
                "string(array(ordered, TIMESTAMP '2026-01-01 12:00:00')[0])",
                "2026-01-30 00:00:00, 2026-01-31 00:00:00, 2024-02-29 00:00:00",
            ),
            ("typeof(map('a', ordered, 'b', TIMESTAMP '2026-01-01 12:00:00')['a'])", "timestamp"),
            (
                "SELECT count(*) AS n FROM orders WHERE timestamp(ordered) IN (SELECT shipped FROM orders UNION ALL SELECT TIMESTAMP '2026-01-30 12:00:00')",
                "0",
            ),
            (
                "string(coalesce(shipped, TIMESTAMP '2026-01-01 12:00:00'))",
                "2026-02-02 00:00:00, 2026-01-01 12:00:00, 2024-03-01 00:00:00",
            ),
            (
                "string(greatest(ordered, TIMESTAMP '2026-01-30 12:00:00'))",
                "2026-01-30 12:00:00, 2026-01-31 00:00:00, 2026-01-30 12:00:00",
            ),
            ("ordered IN (TIMESTAMP '2026-01-30 00:00:00')", "true, false, false"),
            ("ordered IN (SELECT TIMESTAMP '2026-01-30 00:00:00')", "true, false, false"),
            ("CASE ordered WHEN TIMESTAMP '2026-01-30 00:00:00' THEN 1 ELSE 0 END", "1, 0, 0"),
            ("nullif(ordered, TIMESTAMP '2026-01-30 00:00:00')", "NULL, 2026-01-31, 2024-02-29"),
            ("array_contains(array(TIMESTAMP '2026-01-30 00:00:00'), ordered)", "true, false, false"),
            (
                "CAST(array(timestamp(ordered)) AS ARRAY<STRING>)",
                "[2026-01-30 00:00:00], [2026-01-31 00:00:00], [2024-02-29 00:00:00]",
            ),
            (
                "string(lead(timestamp(ordered), 1, '9999-12-31') OVER (ORDER BY order_id))",
                "2026-01-31 00:00:00, 2024-02-29 00:00:00, 9999-12-31 00:00:00",
            ),
            (
                "SELECT string(t) AS t FROM (SELECT ordered AS t FROM orders INTERSECT SELECT TIMESTAMP '2026-01-30 00:00:00')",
                "2026-01-30 00:00:00",
            ),
            (
                "SELECT string(t) AS t FROM (SELECT timestamp(NULL) AS t UNION ALL SELECT '2026-01-01 10:00:00') WHERE t IS NOT NULL",
                "2026-01-01 10:00:00",
            ),
            (
                "SELECT string(t) AS t FROM VALUES (DATE '2026-01-01'), (TIMESTAMP '2026-01-01 10:00:00') AS v(t)",
                "2026-01-01 00:00:00, 2026-01-01 10:00:00",
            ),
            ("date_format(add_months(ordered, 2), 'z, zzzz')", "CEST, Central European Summer Time"),
            ("CAST(TIMESTAMP '2026-03-29 12:00:00' - TIMESTAMP '2026-03-29 00:00:00' AS BIGINT)", "43200"),
            ("timestamp(shipped) - ordered > INTERVAL 2 DAYS", "true, NULL, false"),
            ("INTERVAL 25 HOURS > INTERVAL 1 DAY", "true"),
            (
                "string(ordered + order_id * INTERVAL 12 HOURS)",
                "2026-01-30 12:00:00, 2026-02-01 00:00:00, 2024-03-01 12:00:00",
            ),
            ("ordered + INTERVAL 1 MONTH * order_id", "2026-02-28, 2026-03-31, 2024-05-29"),
            ("timestampadd(HOUR, 1, TIMESTAMP_NTZ '2026-03-29 01:30:00')", "2026-03-29 02:30:00"),
            ("unix_timestamp(TIMESTAMP_NTZ '2026-01-01 00:00:00')", "1767225600"),
        ],
    },
    answers(
        "Subqueries, and names of the list",
        &[
            (
                "SELECT order_id FROM orders WHERE note NOT IN (SELECT note FROM orders WHERE order_id = 1) OR total < 0 ORDER BY order_id",
                "3",
            ),
            (
                "SELECT order_id FROM orders o WHERE ordered NOT IN (SELECT shipped FROM orders p WHERE p.customer = o.customer) ORDER BY order_id",
                "1, 3",
            ),
            ("note IN (SELECT note FROM orders WHERE order_id = 1)", "true, false, false"),
            ("note NOT IN (SELECT note FROM orders WHERE order_id = 1)", "false, false, true"),
            ("ordered IN (SELECT shipped FROM orders)", "false"),
            (
                "SELECT order_id, EXISTS (SELECT 1 FROM orders p WHERE p.customer = o.customer AND p.total > o.total) AS has_larger FROM orders o ORDER BY order_id",
                "1 false, 2 false, 3 true",
            ),
            ("SELECT count_if(customer IN (SELECT customer FROM orders WHERE order_id = 1)) AS n FROM orders", "2"),
            (
                "SELECT order_id, (SELECT p.customer FROM orders p WHERE p.order_id = o.order_id + 1) AS next FROM orders o ORDER BY order_id",
                "1 Ben, 2 Ada, 3 NULL",
            ),
            ("SELECT order_id FROM orders o WHERE EXISTS (SELECT 1 FROM (SELECT 2 AS n) t WHERE N = O.ORDER_ID)", "2"),
            (
                "SELECT order_id FROM (SELECT order_id, 6 / (order_id - 2) AS n FROM orders WHERE order_id <> 2) WHERE n > 0",
                "3",
            ),
            ("SELECT order_id, -total AS TOTAL FROM orders ORDER BY total", "2 -99.90, 1 -10.50, 3 -0.10"),
            ("SELECT customer, sum(total) AS total FROM orders GROUP BY customer HAVING total > 50", "Ben 99.90"),
            (
                "SELECT customer, first(order_id) AS a, last(order_id) AS b FROM (SELECT * FROM orders ORDER BY total) t GROUP BY customer ORDER BY customer",
                "Ada 3 1, Ben 2 2",
            ),
            ("SELECT customer, -order_id AS n FROM orders ORDER BY ALL", "Ada -3, Ada -1, Ben -2"),
            (
                "SELECT n FROM (SELECT int(t) AS n FROM VALUES ('7'), ('x') AS v(t) WHERE t RLIKE '[0-9]') WHERE n > 5",
                "7",
            ),
            (
                "SELECT year(ordered) AS y, count(*) AS n FROM orders GROUP BY ROLLUP (1) ORDER BY n",
                "2024 1, 2026 2, NULL 3",
            ),
            ("count(*) OVER (ORDER BY ordered RANGE BETWEEN 30 PRECEDING AND CURRENT ROW)", "1, 2, 1"),
            ("lag(total, 1, total) OVER (ORDER BY order_id)", "10.50, 10.50, 99.90"),
            (
                "SELECT explode(array(1, 2)) AS n, explode(split(items, ',')) AS item FROM orders WHERE order_id = 1 ORDER BY n, item",
                "1 x, 1 y, 2 x, 2 y",
            ),
            ("SELECT n FROM explode(sequence(1, 3)) AS t(n)", "1, 2, 3"),
            (
                "SELECT item FROM orders CROSS JOIN LATERAL explode(split(items, ',')) AS t(item) WHERE order_id = 1",
                "x, y",
            ),
            ("SELECT typeof(n) AS t FROM (SELECT order_id AS n FROM orders EXCEPT SELECT 1.0)", "decimal(11,1)"),
        ],
    ),
];
