-- Each line goes to PostgreSQL and to the gateway. Names, types, rows and their order must be equal, or the class of the error.
CREATE SCHEMA q
SET search_path TO q
CREATE TABLE t (id int, g text, n numeric(10, 2), u numeric, f float, d date, ts timestamp, tz timestamptz, j jsonb, k uuid, a int[])
INSERT INTO t VALUES (1, 'a', 1.5, 1234.123456789012345, 1234567.89, '2025-03-29', '2025-03-30 01:30', '2025-03-29 01:30+01', '{"b": 1, "a": [1, 2]}', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', '{1,2}'), (2, 'b', 263.15, 0.1, 2.5, '2024-02-29', '9999-12-31', '2025-10-26 02:30+02', '{"a": null}', NULL, '{}'), (3, 'a', NULL, NULL, '-0', NULL, NULL, NULL, NULL, NULL, NULL), (4, NULL, -2, 7, 'NaN', '0001-01-01', '2025-01-01 10:00:00.5', '2025-01-01 00:00Z', '[]', NULL, '{3,NULL}')
CREATE TABLE s (id int, g text)
INSERT INTO s VALUES (1, 'x'), (1, 'y'), (2, NULL), (NULL, NULL), (9, 'z')
SELECT * FROM t ORDER BY id

-- Untyped constants, and numbers.
SELECT 1, 2147483648, 1.50, 1e3, 'a', true, 1::text, 1 + 1, pg_typeof(1), pg_typeof(1.0), pg_typeof(1::float)
SELECT id, id = '1', d - '2024-01-01', coalesce(d, '2099-12-31'), true = 't' FROM t ORDER BY id
SELECT id, n / 3, n * 1.19, round(n * 0.5, 2), n % 1, -n, u + 1, u * n, id / 2, id / 2.0, n::int, f::text FROM t ORDER BY id
SELECT sum(id), sum(id::bigint), avg(id), sum(n), avg(n), sum(n / 3), avg(n / 7), min(n / 3), max(n / 3), variance(id), stddev_pop(n) FROM t
SELECT sum(id), avg(n), sum(n / 3), max(ts - ts), array_agg(id), string_agg(g, ','), json_agg(id), count(*) FROM t WHERE id > 9
SELECT x, count(*) FROM (VALUES (1.0), (1.00), (2)) v(x) GROUP BY x HAVING count(*) = 1
SELECT id FROM t WHERE id > 1.5 AND id <= 3.5 AND id <> 2.5 ORDER BY id
SELECT id, n > 1.499, n >= 1.501, n = 1.500, n < 1e40, f = 0, f IN (0, 2.5), f > 1e308 FROM t ORDER BY id
SELECT id, n > (SELECT avg(n) FROM t), n = n / 1, n / 2 >= id, u <= n / 3, n IN (n / 1, 0), id IS DISTINCT FROM n / n, n / 3 = NULL FROM t ORDER BY id
SELECT a.id, b.id FROM t a JOIN t b ON a.n = b.n / 1 AND a.n > (SELECT min(n / 7) FROM t) ORDER BY 1, 2
SELECT extract(year FROM x), extract(quarter FROM x), extract(month FROM x), extract(day FROM x), extract(dow FROM x), date_part('doy', x) FROM (SELECT date '0001-01-01' + i * 9973 AS x FROM generate_series(0, 366) i) v ORDER BY x
SELECT extract(year FROM x), extract(day FROM x), extract(hour FROM x), date_part('minute', x), extract(hour FROM x::timestamptz) FROM (SELECT timestamp '1968-12-31 23:59:59.5' + i * interval '9973 minutes' AS x FROM generate_series(0, 99) i) v ORDER BY x
SELECT extract(year FROM date '0001-01-02' - id) FROM t ORDER BY id
SELECT extract(hour FROM d) FROM t
SELECT 2147483647 + id FROM t
SELECT n / (id - id) FROM t
SELECT f * 1e308 * 1e308 FROM t WHERE id = 2
SELECT id FROM t WHERE id <> 1 AND 10 / (id - 1) > 3 ORDER BY id
SELECT x::int FROM (VALUES ('1'), ('x')) v(x) WHERE x ~ '^\d+$' AND x::int > 0
SELECT id FROM t WHERE id = 'x'
SELECT '2025-01-01' AS d UNION ALL SELECT max(d) FROM t ORDER BY 1
SELECT NULL UNION SELECT 1 ORDER BY 1

-- Intervals and zones.
SELECT interval '36 hours' > interval '1 day', interval '1 day' = interval '24 hours', 3 * interval '1 day'
SELECT id, tz - ts, tz - timestamptz '2025-01-01 00:00Z' > '7 days' FROM t WHERE id <> 2 ORDER BY tz - ts
SELECT count(DISTINCT x), min(x), max(x), sum(x), avg(x) FROM (VALUES (interval '1 mon'), ('30 days'), ('25 hours'), ('32 days')) v(x)
SELECT id, d <= timestamp '2025-03-29 10:00', d > timestamp '2025-03-28 10:00', d = timestamp '2025-03-29 10:00' FROM t ORDER BY id
SET timezone = 'Europe/Vienna'
SELECT id, tz, tz + interval '1 day', tz AT TIME ZONE 'Asia/Tokyo', tz::date, date_trunc('day', tz), tz::text, extract(hour FROM tz) FROM t ORDER BY id
SELECT id FROM t WHERE tz >= '2025-03-29 01:30' AND tz < date '2025-03-30'
SET timezone = 'UTC'

-- Names, groups and order.
SELECT -id AS id FROM t ORDER BY id + 1
SELECT -id AS id FROM t ORDER BY id
SELECT id / 2 AS id, count(*) FROM t GROUP BY id / 2 HAVING id / 2 > 0 ORDER BY 1
SELECT g, count(*) FROM t GROUP BY ROLLUP (g) ORDER BY g, 2
SELECT g, count(*), grouping(g) FROM t WHERE id > 9 GROUP BY ROLLUP (g)
SELECT g FROM t ORDER BY g DESC, id
SELECT 1 AS "A", 2 AS a, (SELECT max(id) FROM s), CASE WHEN true THEN 1 END, 'x'::text, ARRAY[1], EXISTS (SELECT FROM s)
SELECT "ID" FROM t
SELECT * FROM (SELECT id FROM t ORDER BY n DESC, id) x LIMIT 2
SELECT array_agg(id), string_agg(id::text, ',') FROM (SELECT id FROM t ORDER BY id DESC) x
SELECT DISTINCT ON (g) g, id FROM t ORDER BY g, id DESC
SELECT id FROM s ORDER BY id FETCH FIRST 1 ROW WITH TIES
SELECT * FROM t JOIN s USING (id) ORDER BY id, s.g
SELECT t.id, count(s.*), count(s) FROM t LEFT JOIN (SELECT NULL::int AS z FROM s WHERE id = 9) s ON t.id = 1 GROUP BY 1 ORDER BY 1
SELECT row_to_json(s) FROM s ORDER BY id, g

-- Windows and aggregates.
SELECT id, sum(id) OVER (w ORDER BY id), rank() OVER (ORDER BY id) - rank() OVER (ORDER BY id DESC), lead(id, 1, 1.5) OVER (ORDER BY id) = 1.5 FROM t WINDOW w AS (PARTITION BY g) ORDER BY id
SELECT id, avg(n) OVER (ORDER BY id ROWS 1 PRECEDING), sum(n / 3) OVER (ORDER BY id ROWS 1 PRECEDING), max(n / 3) OVER (), ntile(2) OVER (ORDER BY id) FROM t ORDER BY id
SELECT id, lag(id, NULL) OVER w, lead(id, NULL::int, 7) OVER w, nth_value(id, NULL::int) OVER w FROM t WINDOW w AS (ORDER BY id) ORDER BY id
SELECT nth_value(id, 0) OVER (ORDER BY id) FROM t
SELECT id, bool_and(n > 0) OVER w, bool_or(n < 0) OVER w, every(n > 2) OVER w FROM t WINDOW w AS (ORDER BY id ROWS 1 PRECEDING) ORDER BY id
SELECT x, count(*) OVER (ORDER BY x RANGE 0.005 PRECEDING), count(*) OVER (ORDER BY x DESC RANGE BETWEEN 0.004 FOLLOWING AND 0.015 FOLLOWING), count(*) OVER (ORDER BY x RANGE BETWEEN 0.029 PRECEDING AND 0.011 PRECEDING) FROM (SELECT y::numeric(10, 2) FROM (VALUES (9.99), (10.00), (10.01), (10.02)) u(y)) v(x) ORDER BY x
SELECT x, count(*) OVER (ORDER BY x RANGE 0.005 PRECEDING) FROM (VALUES (9.99), (10.00)) v(x) ORDER BY x
SELECT string_agg(DISTINCT g, ','), array_agg(DISTINCT g), array_agg(DISTINCT n / 1), jsonb_agg(j ORDER BY id), json_object_agg(id, g ORDER BY id) FROM t
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY id), percentile_disc(0.5) WITHIN GROUP (ORDER BY n DESC), mode() WITHIN GROUP (ORDER BY g) FROM t

-- Subqueries, rows and arrays.
SELECT id, id > ALL (SELECT id FROM t WHERE id < 3), id = ANY (SELECT id FROM s), id <> ALL (SELECT id FROM s) FROM t ORDER BY id
SELECT id, 1 = ANY (a), 3 <> ALL (a), id < ANY ('{2,NULL}'), g LIKE ANY (ARRAY['a%']), a[1], a[2:], a || id, cardinality(a) FROM t ORDER BY id
SELECT id, (id, g) < (3, 'b'), (id, g) IN ((1, 'a'), (4, 'x')), (id, g) IS NULL, (id, g) IS NOT NULL, ROW(id, g)::text FROM t ORDER BY id
SELECT id, ARRAY(SELECT g FROM s WHERE s.id = t.id ORDER BY g DESC) FROM t ORDER BY id
SELECT (SELECT g FROM s WHERE s.id = t.id) FROM t
SELECT * FROM (VALUES ((SELECT 1))) v(x)
WITH RECURSIVE r(n) AS (SELECT 1 UNION SELECT (n + 1) % 3 FROM r) SELECT * FROM r ORDER BY n
WITH RECURSIVE r(n, x) AS (SELECT 1, 1.5 UNION ALL SELECT n + 1, x * 1.1 FROM r WHERE n < 3) SELECT * FROM r ORDER BY n

-- Functions that give rows, and JSON.
SELECT generate_series(1, 3), unnest(ARRAY['a', 'b'])
SELECT d, d + 1 FROM generate_series(1, 2) AS d
SELECT id, x, n FROM t, unnest(a) WITH ORDINALITY u(x, n) ORDER BY id, n
SELECT id, x FROM t LEFT JOIN LATERAL unnest(a) x ON true ORDER BY id, x
SELECT * FROM generate_series(date '2025-01-31', date '2025-03-31', '1 month')
SELECT id, e.key, e.value FROM t, jsonb_each(j) e WHERE id < 3 ORDER BY id, key
SELECT e, e.value, e ->> 0 FROM jsonb_array_elements('[[1], 2]') e
SELECT id, j -> 'a', j ->> 'b', j #> '{a,1}', j ? 'a', j @> '{"b": 1}', j['a'], j = '{"a":null}', k::text FROM t ORDER BY id
SELECT id FROM t WHERE k = 'a0eebc999c0b4ef8bb6d6bb9bd380a11'

-- What is stored.
CREATE TABLE c AS SELECT id, 1.5 AS x, j, k, NULL AS z FROM t
INSERT INTO c (id, x, j) VALUES (5, 1234.5678, '{"z":1,  "a":2}')
UPDATE c SET x = x / 4, j = j || '{"n": 1}' WHERE id = 5
SELECT id, x = 308.64195, j FROM c ORDER BY id
INSERT INTO c (j) VALUES ('{')
CREATE VIEW v AS SELECT id, n / 3 AS third, j -> 'a' AS a, tz - ts AS gap FROM t WHERE id <> 2
SELECT * FROM v WHERE third > 0.1 OR gap > '0' ORDER BY id

-- Expressions that differ only in a zone, and a recursion for each outer row.
SET timezone = 'Europe/Vienna'
SELECT x::timestamp AS a, x::timestamptz AS b FROM (VALUES ('2020-01-01 10:00'), (NULL)) v(x) ORDER BY x
SELECT CASE WHEN id = 1 THEN timestamp '2020-01-01' END AS a, CASE WHEN id = 1 THEN timestamptz '2020-01-01 00:00Z' END AS b FROM t ORDER BY id
SELECT id, (WITH RECURSIVE r(x) AS (SELECT t.id UNION ALL SELECT x + t.id FROM r WHERE x < 6) SELECT sum(x) FROM r) FROM t ORDER BY id
SELECT id, (WITH RECURSIVE r(x, n) AS (SELECT s.id, 0 FROM s WHERE s.id = t.id UNION SELECT s.id, n + 1 FROM s, r WHERE s.id = x + 1) SELECT x FROM r ORDER BY n DESC LIMIT 1) FROM t ORDER BY id
SELECT id, generate_series(40, 1, -1), unnest(a) FROM t ORDER BY id DESC LIMIT 50
SELECT v, to_json(v) FROM (SELECT * FROM s) v ORDER BY id, g
SELECT count(*), sum(id) FROM t WHERE id > 9 GROUP BY GROUPING SETS ((), ())
SELECT count(*), sum(id) FROM t GROUP BY GROUPING SETS ((), ())
SELECT id, var_pop(f), stddev_samp(f) FROM t GROUP BY id, f ORDER BY id
SELECT json_each_text('{"a": 1, "b": null}')
SELECT variance(DISTINCT x), stddev_pop(DISTINCT x * 1.5) FROM (VALUES (1), (1), (-1), (4), (NULL)) v(x)

-- Distinct values keep their own order.
SELECT array_agg(DISTINCT id ORDER BY id), array_agg(DISTINCT id ORDER BY id DESC), string_agg(DISTINCT g, ',' ORDER BY g DESC), string_agg(DISTINCT g, ',') FROM s
SELECT id, array_agg(g ORDER BY g DESC), array_agg(DISTINCT g), json_agg(DISTINCT g ORDER BY g) FROM s GROUP BY id ORDER BY id
SELECT array_agg(DISTINCT id ORDER BY id) FROM (SELECT id FROM s ORDER BY id DESC LIMIT 4) v

-- Arrays of several dimensions, and a query that names a later one.
SELECT ARRAY[[1, 2], [3, NULL]], '{{a,"b c"},{c,d}}'::text[], ARRAY[[[1.5]], [[2.5]]], array_agg(ARRAY[id, id] ORDER BY id) FROM t
WITH RECURSIVE first(x) AS (SELECT id + 1 FROM s), s(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM s WHERE id < 3) SELECT * FROM first ORDER BY x

-- The constants of a view are read in the zone of its author.
CREATE VIEW zoned AS SELECT id, timestamptz '2025-01-01 00:30' AS since, tz >= '2025-01-01 00:30' AS is_late, tz::date AS day FROM t
SET timezone = 'America/New_York'
SELECT * FROM zoned ORDER BY id

-- Columns that round times.
CREATE TABLE rounding (id int, whole timestamp(0), milli timestamptz(3))
INSERT INTO rounding VALUES (1, '2025-01-01 10:00:00.5', '2025-01-01 10:00:00.12345Z'), (2, NULL, NULL)
INSERT INTO rounding SELECT id, ts, ts + interval '0.0005 s' FROM t WHERE id = 4
UPDATE rounding SET whole = timestamp '2025-01-01 23:59:59.7' WHERE id = 2
ALTER TABLE rounding ALTER COLUMN milli TYPE timestamptz(1)
CREATE TABLE rounding_copy AS SELECT * FROM rounding
INSERT INTO rounding_copy VALUES (5, '2025-01-01 10:00:00.4', '2025-01-01 10:00:00.46Z')
SELECT * FROM rounding_copy ORDER BY id
CREATE TABLE declared AS SELECT n, (n * 2)::numeric(8, 1) AS twice, n * 1.19 AS gross FROM t WHERE id = 1
INSERT INTO declared VALUES (1.234, 1.26, 1.2345)
SELECT * FROM declared ORDER BY n

-- The keys of USING keep their places in their tables, and the case of quoted names counts.
SELECT b.*, row_to_json(b) FROM s a JOIN (SELECT g AS a, id FROM t) b USING (id) ORDER BY a.id, a.g
SELECT *, a.id, b.id, c.* FROM s a FULL JOIN (SELECT n, id FROM t) b USING (id) LEFT JOIN (SELECT u, id FROM t) c USING (id) ORDER BY 1, 2
SELECT id FROM t "A" WHERE EXISTS (SELECT 1 FROM s a WHERE a.id = "A".id) ORDER BY id
SELECT * FROM (SELECT 1 AS "ID") a NATURAL JOIN (SELECT 2 AS id) b

-- A random value is drawn once, ties are those of the output column, and a `real` is compared as PostgreSQL does.
SELECT count(CASE floor(random() * 3)::int WHEN 0 THEN 1 WHEN 1 THEN 2 WHEN 2 THEN 3 END), count(CASE floor(random() * 2) WHEN 0 THEN 1 WHEN 1 THEN 2 END) FROM generate_series(1, 500)
SELECT variance((random() * 10)::int) > 4 FROM generate_series(1, 2000)
SELECT x::int FROM (VALUES (1.1), (1.2), (2.0)) v(x) ORDER BY x FETCH FIRST 1 ROW WITH TIES
SELECT r IN (0.1), r IN (0.1, 0.2), r = ANY (ARRAY[0.1, 0.2]), r <> ALL (ARRAY[0.1]) FROM (VALUES (0.1::real)) v(r)
SELECT current_setting('app.none', true), current_setting('app.none', false)
SELECT 1::numeric(5, -2147483648)

-- The key of USING has the type of both sides, and the constants of a view's UNION have its author's zone.
SELECT id / 2, a.id / 2 FROM (SELECT id FROM t) a JOIN (VALUES (1.0), (3.0)) b(id) USING (id) ORDER BY 1
SELECT * FROM (SELECT d, id FROM t) a LEFT JOIN (VALUES (timestamp '2025-03-29', 1::bigint)) b(d, id) USING (d, id) ORDER BY id
CREATE VIEW united AS SELECT tz FROM t WHERE id = 1 UNION ALL SELECT '2025-01-01'
SET timezone = 'Asia/Tokyo'
SELECT * FROM united ORDER BY tz
SELECT column_name::text, datetime_precision::int FROM information_schema.columns WHERE table_name = 'rounding' ORDER BY 1
SELECT id, a.id, count(*) FROM s a LEFT JOIN (VALUES (1::bigint)) b(id) USING (id) GROUP BY ROLLUP (a.id) ORDER BY 1, 3

-- Keys and checks.
CREATE TABLE keyed (id int PRIMARY KEY CHECK (id > 0) CHECK (id <> 13), a text, b numeric(4, 1) NOT NULL, CONSTRAINT pair UNIQUE (a, b), CHECK (b BETWEEN -0.5 AND 99 AND a NOT IN ('it''s', 'a\b')))
INSERT INTO keyed VALUES (1, 'x', 1), (2, NULL, 1), (3, NULL, 1)
INSERT INTO keyed VALUES (1, 'y', 2)
INSERT INTO keyed VALUES (4, 'y', 2), (5, 'y', 2.04)
INSERT INTO keyed VALUES (NULL, 'z', 1)
INSERT INTO keyed VALUES (13, 'z', 1)
INSERT INTO keyed VALUES (6, 'it''s', 1)
INSERT INTO keyed VALUES (6, 'a\b', 1)
INSERT INTO keyed VALUES (6, 'z', -0.6)
UPDATE keyed SET a = 'x' WHERE id = 2
UPDATE keyed SET id = id + 10 WHERE id = 2
INSERT INTO keyed VALUES (1, 'w', 3), (7, 'v', 3) ON CONFLICT (id) DO UPDATE SET a = excluded.a
INSERT INTO keyed VALUES (8, 'v', 3) ON CONFLICT (id) DO NOTHING
INSERT INTO keyed VALUES (20, 'p', 1); INSERT INTO keyed VALUES (20, 'q', 1)
DELETE FROM keyed WHERE id = 3; INSERT INTO keyed VALUES (3, 'again', 1)
CREATE TEMPORARY TABLE keyed_too (id int, UNIQUE (id))
INSERT INTO keyed_too VALUES (1), (NULL), (NULL)
INSERT INTO keyed_too VALUES (1)
ALTER TABLE keyed DROP CONSTRAINT pair
INSERT INTO keyed VALUES (8, 'v', 3)
SELECT * FROM keyed ORDER BY id
CREATE TABLE pairs (a int, b int, c int UNIQUE, PRIMARY KEY (a, b))
INSERT INTO pairs VALUES (1, 1, 1), (1, 2, 2)
ALTER TABLE pairs RENAME COLUMN c TO d
ALTER TABLE pairs DROP COLUMN b
INSERT INTO pairs VALUES (1, 3)
INSERT INTO pairs VALUES (2, 3)
CREATE TABLE pairs_too (LIKE pairs INCLUDING ALL)
INSERT INTO pairs_too SELECT a, 0 FROM pairs
SELECT * FROM pairs ORDER BY d

-- The catalogue has the types of a temporary table, and of one that is not committed.
CREATE TEMPORARY TABLE typed_first AS SELECT '{}'::json AS j
BEGIN
CREATE TABLE typed_second (k uuid, j jsonb)
SELECT data_type::text FROM information_schema.columns WHERE table_name LIKE 'typed%' ORDER BY 1
ROLLBACK
