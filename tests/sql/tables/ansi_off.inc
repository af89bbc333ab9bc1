# Turns ANSI mode off, and makes tables of values that are invalid or at a limit.

statement ok
SET spark.sql.ansi.enabled = false

statement ok
CREATE TABLE strings AS
SELECT * FROM VALUES (0, '12'), (1, ' 12 '), (2, '+7'), (3, '-3.7'), (4, '3.'), (5, '.5'), (6, '.'), (7, '-'), (8, ''),
    (9, '1e2'), (10, '1.5E-2'), (11, '1d'), (12, '2.5F'), (13, '12x'), (14, '1.2.3'), (15, '1,000'), (16, '300'),
    (17, '2147483648'), (18, '9223372036854775808'), (19, '999.995'), (20, 'NaN'), (21, 'nan'), (22, '-inf'),
    (23, 'Infinity'), (24, 'yes'), (25, '0'), (26, '\t5\n'), (27, '2026-03-01'), (28, '2026-02-30'),
    (29, '2026-3-1 8:30'), (30, '2026'), (31, NULL) AS t(id, s)

statement ok
CREATE TABLE edges AS
SELECT 'n/a' AS bad, '3.7' AS frac, '07' AS seven, '3000000000' AS huge, '2026-03-01' AS iso, 0 AS zero, 3 AS three,
    2147483647 AS imax, CAST(-2147483648 AS INT) AS imin, 9223372036854775807 AS lmax,
    CAST('-9223372036854775808' AS BIGINT) AS lmin, CAST(127 AS TINYINT) AS tiny, CAST('1e20' AS DOUBLE) AS dbl,
    CAST('NaN' AS DOUBLE) AS dnan, CAST(0 AS DOUBLE) AS dzero, CAST(1.5 AS FLOAT) AS flt,
    CAST(999.99 AS DECIMAL(5,2)) AS price, CAST('99999999999999999999999999999999999999' AS DECIMAL(38,0)) AS wide,
    CAST('99999999999999999999.5' AS DECIMAL(38,18)) AS fine, true AS yes, DATE '2026-03-01' AS dt,
    TIMESTAMP '2046-03-01 08:30:00' AS ts, array(1, 2) AS arr, CAST(NULL AS ARRAY<INT>) AS noarr
