# Queries begin with `$tables`. In one process that is a WITH clause, whose projections the optimizer rewrites together
# with the query. On a cluster they are stored tables, because only those reach workers.

control substitution on

onlyif local
let tables
SELECT 'WITH a AS (SELECT * FROM (VALUES (1, 1, 1), (2, NULL, 1), (3, 2, NULL), (4, NULL, NULL)) AS v(id, k, g)), '
    || 'b AS (SELECT * FROM (VALUES (1, 1, 1), (2, NULL, NULL), (3, 2, 2), (4, 2, NULL)) AS v(id, k, g)), '
    || 'c AS (SELECT * FROM (VALUES (1, 1), (2, NULL)) AS v(id, g))'

onlyif cluster
let tables
SELECT '/* stored tables */'

onlyif cluster
statement ok
CREATE TABLE a AS SELECT * FROM (VALUES (1, 1, 1), (2, NULL, 1), (3, 2, NULL), (4, NULL, NULL)) AS v(id, k, g)

onlyif cluster
statement ok
CREATE TABLE b AS SELECT * FROM (VALUES (1, 1, 1), (2, NULL, NULL), (3, 2, 2), (4, 2, NULL)) AS v(id, k, g)

onlyif cluster
statement ok
CREATE TABLE c AS SELECT * FROM (VALUES (1, 1), (2, NULL)) AS v(id, g)
