"""Short queries in the shapes that single rules of the optimizers look for."""
from relations import ALL, Relations, scan
from selections import Column, Selection, input_rows, own_columns
from tables import COLUMNS, TABLES
from tree import sql, translated

# Each has the columns `a`, of the kind of @C, and the integer `b`. `{0}` and `{1}` are relations, and `{2}` and `{3}` conditions
# on the first. A pair has Spark's SQL and DuckDB's.
SHAPES: list[str | tuple[str, str]] = [
    "SELECT @C AS a, 0 AS b FROM {0} r GROUP BY @C ORDER BY @ORDER LIMIT @LIMIT",
    "SELECT a, 0 AS b FROM (SELECT k, @EXTREME(@C) AS a FROM {0} r GROUP BY k ORDER BY @ORDER LIMIT @LIMIT) q",
    "SELECT max(@NULL) AS a, count(*) AS b FROM (SELECT DISTINCT @C FROM {0} r LIMIT @LIMIT) q",
    "SELECT @C AS a, row_number() OVER (ORDER BY @KEY) AS b FROM {0} r ORDER BY b LIMIT @LIMIT",
    "SELECT @C AS a, count(@C) OVER (ORDER BY @KEY ROWS BETWEEN 1 PRECEDING AND 2 FOLLOWING) AS b "
    "FROM (SELECT DISTINCT @C FROM {0} r) r ORDER BY @ORDER LIMIT @LIMIT",
    "SELECT @C AS a, row_number() OVER (PARTITION BY @C ORDER BY id) * 0 AS b FROM {0} r ORDER BY @ORDER LIMIT @LIMIT",
    "SELECT @C AS a, 0 AS b FROM {0} r WHERE {2} ORDER BY @ORDER, @ORDER LIMIT @LIMIT",
    "SELECT @C AS a, 1 AS b FROM {0} r WHERE {2} UNION ALL SELECT @C, 2 FROM {1} r ORDER BY @ORDER, b LIMIT @LIMIT",
    "SELECT @C AS a, n AS b FROM {0} r WHERE {2} UNION SELECT @C, n FROM {0} r WHERE {3} UNION (SELECT @C, n FROM {1} r LIMIT 0)",
    "SELECT a, sum(b) AS b FROM (SELECT @C AS a, count(*) AS b FROM {0} r GROUP BY 1 UNION ALL "
    "SELECT @C, count(*) FROM {1} r GROUP BY 1) q GROUP BY a",
    "SELECT r.@C AS a, q.n AS b FROM {0} r, data.parts p, {1} q WHERE r.k = p.k AND p.id = q.id AND {2}",
    "SELECT r.@C AS a, q.n AS b FROM {1} q FULL JOIN {0} r ON r.id = q.id WHERE {2}",
    "SELECT r.@C AS a, q.n AS b FROM {0} r LEFT JOIN (SELECT * FROM {1} q WHERE 1 = 0) q ON r.id = q.id",
    "SELECT DISTINCT r.@C AS a, 0 AS b FROM {0} r JOIN {1} q ON r.id = q.id",
    "SELECT /*+ @HINT(q) */ r.@C AS a, q.n AS b FROM {0} r @JOIN JOIN {1} q ON r.id = q.id AND {2}",
    "SELECT a, q.n AS b FROM (SELECT k, max(@C) AS a FROM {0} r GROUP BY k) r JOIN data.few q ON r.k = q.k WHERE q.n = 3",
    "SELECT r.@C AS a, q.n AS b FROM {0} r CROSS JOIN data.blanks q WHERE {2}",
    "SELECT @C AS a, n AS b FROM {0} r WHERE @NOT EXISTS (SELECT 1 FROM {1} q WHERE q.n = r.n AND q.@C @COMPARISON r.@C)",
    "SELECT @C AS a, n AS b FROM {0} r WHERE {2} OR s @NOT IN (SELECT s FROM {1} q WHERE q.s > 'a')",
    "SELECT @C AS a, count(DISTINCT n) AS b FROM {0} r GROUP BY @C, 'x' || 'y', @C",
    "SELECT @C AS a, CAST(CAST(CAST(d AS string) AS decimal(20,2)) * 100 AS bigint) AS b FROM {0} r",
    "SELECT @C AS a, rank() OVER (ORDER BY CASE WHEN k % 10 < 8 THEN 0 ELSE 1 END, @KEY) AS b FROM {0} r",
    "SELECT r.@C AS a, q.n AS b FROM {0} r JOIN {1} q ON r.id = q.id AND q.n >= 1 AND 1 @COMPARISON q.n",
    ("SELECT @C AS a, rank() OVER (ORDER BY id DESC) AS b FROM {0} r WHERE id DIV 20 = 1",
     "SELECT @C AS a, rank() OVER (ORDER BY id DESC) AS b FROM {0} r WHERE id // 20 = 1"),
    "SELECT max(@NULL) AS a, count(*) AS b FROM (SELECT DISTINCT n, count(*) OVER (PARTITION BY n) FROM {0} r LIMIT @LIMIT) q",
    "SELECT @C AS a, x + y + rank() OVER (PARTITION BY q.j ORDER BY @KEY) AS b FROM "
    "(SELECT @C, n AS i, rank() OVER (PARTITION BY n ORDER BY @KEY) AS x FROM data.few r) r @JOIN JOIN "
    "(SELECT n AS j, count(*) OVER (PARTITION BY n) AS y FROM data.parts q) q ON i = j",
    "SELECT @C AS a, n AS b FROM {0} r WHERE " + " AND ".join(f"id + n <> {7 * step}" for step in range(130)),
    "SELECT @C AS a, n AS b FROM (SELECT * FROM {0} r WHERE n <> 0) r WHERE k % n = 1",
    "SELECT @C AS a, n AS b FROM {0} r WHERE k NOT IN (SELECT k FROM {1} q WHERE q.k @COMPARISON 9 OR q.n = 9)",
    "SELECT max(@NULL) AS a, count(*) AS b FROM data.parts r",
    "SELECT @NULL AS a, count(*) AS b FROM (VALUES (1), (NULL), (@LIMIT)) r(n)",
    "SELECT @C AS a, CAST(least(abs(@EXTREME(f)), 5000) * 4 AS bigint) AS b FROM {0} r GROUP BY @C",
    "SELECT a, count(*) AS b FROM (SELECT n, max(@C) AS a FROM {0} r GROUP BY n) r JOIN data.few q ON r.n = q.n GROUP BY r.n, a, q.s",
    "SELECT a, q.n AS b FROM (SELECT k, max(@C) AS a FROM data.sales r GROUP BY k) r JOIN data.few q ON r.k = q.k WHERE q.d > 9",
    "SELECT a, rank() OVER (ORDER BY x NULLS FIRST, @ORDER, y NULLS FIRST) AS b "
    "FROM (SELECT k AS x, @C AS a, k AS y FROM {0} r UNION ALL SELECT 0, @NULL, 9 FROM data.few r) q",
    "SELECT @C AS a, n AS b FROM {0} r UNION ALL (SELECT @C, k FROM {1} r UNION ALL SELECT @C, n FROM data.few r)",
    "SELECT r.@C AS a, rank() OVER (PARTITION BY q.k ORDER BY q.id NULLS FIRST) * q.x AS b FROM data.parts r @JOIN JOIN "
    "(SELECT k, id, rank() OVER (PARTITION BY k ORDER BY id NULLS FIRST) AS x FROM data.sales q) q ON r.k = q.k AND r.n <> q.x",
    "WITH RECURSIVE c AS (SELECT @C AS a, CAST(n AS bigint) AS b FROM data.few r WHERE {2} UNION ALL "
    "SELECT a, p.id + 1 FROM c JOIN data.parts p ON p.id = c.b WHERE b < 22) SELECT * FROM c",
    ("SELECT r.@C AS a, r.n AS b FROM {0} r JOIN padded.few q ON r.k = q.k WHERE q.s @NOT IN ('a', 'ab ')",
     "SELECT r.@C AS a, r.n AS b FROM {0} r JOIN data.few q ON r.k = q.k WHERE rtrim(q.s) @NOT IN ('a', 'ab')"),
    ("SELECT @C AS a, transform(array(n, k), x -> x * @LIMIT)[1] AS b FROM data.few r WHERE d > 5 AND id > 1",
     "SELECT @C AS a, k * @LIMIT AS b FROM data.few r WHERE d > 5 AND id > 1"),
    "SELECT @C AS a, rank() OVER (PARTITION BY n ORDER BY @KEY) AS b FROM {0} r WHERE n <= -2",
    "SELECT a, rank() OVER (ORDER BY c, @ORDER) + count(*) OVER (ORDER BY c) AS b "
    "FROM (SELECT count(*) AS c, max(@C) AS a FROM {0} r GROUP BY k) q",
    "SELECT a, b FROM (SELECT count(*) AS b, max(@C) AS a FROM {0} r GROUP BY k ORDER BY b LIMIT 1000000) q ORDER BY b, @ORDER LIMIT @LIMIT",
    "SELECT @C AS a, n AS b FROM {0} r WHERE 1 = 0",
    ("SELECT @C AS a, (n ^ k) ^ n AS b FROM {0} r", "SELECT @C AS a, xor(xor(n, k), n) AS b FROM {0} r"),
    ("SELECT @C AS a, explode(array(n, k)) AS b FROM {0} r WHERE {2}", "SELECT @C AS a, unnest([n, k]) AS b FROM {0} r WHERE {2}"),
    ("SELECT @C AS a, transform(array(n, k), x -> x + id)[1] AS b FROM {0} r WHERE {2}", "SELECT @C AS a, k + id AS b FROM {0} r WHERE {2}"),
    ("SELECT first(a) AS a, count(*) AS b FROM (SELECT @C AS a FROM {0} r ORDER BY @ORDER) q",
     "SELECT first(@C ORDER BY @KEY) AS a, count(*) AS b FROM {0} r"),
    ("SELECT max(@C) AS a, count(*) AS b FROM {0} r GROUP BY window(m, '2 hours', '1 hour')",
     "SELECT max(@C) AS a, count(*) AS b FROM {0} r, range(2) w(i) WHERE m IS NOT NULL GROUP BY epoch_us(m) // 3600000000 - i"),
    ("SELECT max(@C) AS a, count(*) AS b FROM {0} r GROUP BY n, session_window(m, '1 minute')",
     "SELECT max(@C) AS a, count(*) AS b FROM {0} r WHERE m IS NOT NULL GROUP BY n, date_trunc('minute', m)"),
    ("SELECT @C AS a, n AS b FROM data.items r WHERE input_file_name() LIKE '%.parquet' AND {2}",
     "SELECT @C AS a, n AS b FROM data.items r WHERE {2}"),
    (f"SELECT o['c'] AS a, (SELECT count(*) FROM data.few q WHERE q.@C < o['c'] AND {{2}}) AS b "
     f"FROM (SELECT {ALL}, map('c', @C) AS o FROM {{0}} r @ALL_ROWS) r",
     "SELECT @C AS a, (SELECT count(*) FROM data.few q WHERE q.@C < r.@C AND {2}) AS b FROM {0} r"),
]


def shaped(made: Relations) -> Selection:
    pick, column = made.chance.choice, made.chance.choice([column for column in COLUMNS if column != "p"])
    shape, direction = pick(SHAPES), made.order([""])
    words = {"@COMPARISON": pick(["<>", "<", ">="]), "@C": column, "@ORDER": f"a{direction}", "@KEY": f"{column}{direction}",
             "@LIMIT": str(pick([1, 3, 20, 200])), "@EXTREME": "max" if "DESC" in direction else "min", "@NULL": made.filler(column),
             "@HINT": pick(["BROADCAST", "MERGE", "SHUFFLE_HASH"]), "@JOIN": pick(["", "LEFT", "RIGHT", "FULL"]),
             "@NOT": pick(["", "NOT"]), "@ALL_ROWS": pick(["", "LIMIT 1000000"])}
    spark, duckdb = (shape, shape) if isinstance(shape, str) else shape
    for word, value in words.items():
        spark, duckdb = spark.replace(word, value), duckdb.replace(word, value)
    rows = translated(spark, duckdb, input_rows(made), input_rows(made), made.condition(["r"], 1), made.test(["r"]))
    return Selection([Column(column, "a")], [Column("id", "b")], sql("({}) shape", rows))


def totals(made: Relations) -> Selection:
    """Aggregates over a whole table, which statistics may answer and for which a scan may skip rows."""
    # A scan gets a filter only if all calls are extremes.
    has_only_extremes = made.happens(70)
    results: list[Column] = []
    for own in own_columns("r", made.some(1, 4) if made.happens(30) else made.some(2, 2)):
        argument = made.value(["r"], own.kind) if made.happens(70 if results else 10) else own.value
        extreme = sql(made.chance.choice(["min({})", "max({})"]), argument)
        results.append(Column(own.kind, extreme if has_only_extremes or made.happens(50) else made.aggregate("r", own.kind)))
    where = sql(" WHERE {}", made.test(["r"]), plain="") if made.happens(25) else ""
    table = scan(made.chance.choices(TABLES, [table.weight for table in TABLES])[0])
    return Selection(results[:1], results[1:], sql("{} r{}", table, where))
