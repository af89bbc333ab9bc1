# Queries begin with `$tables`. In one process that is a WITH clause, whose projections the optimizer rewrites together
# with the query. On a cluster they are stored tables, because only those reach workers.
# The name of `sales` sorts after that of `buyers`.

control substitution on

onlyif local
let tables
SELECT 'WITH sales AS (SELECT * FROM (VALUES (''x'', 1), (''y'', 2)) AS v(item, id)), '
    || 'buyers AS (SELECT * FROM (VALUES (''Ben'', 2), (''Cy'', 3)) AS v(name, id))'

onlyif cluster
let tables
SELECT '/* stored tables */'

onlyif cluster
statement ok
CREATE TABLE sales AS SELECT * FROM (VALUES ('x', 1), ('y', 2)) AS v(item, id)

onlyif cluster
statement ok
CREATE TABLE buyers AS SELECT * FROM (VALUES ('Ben', 2), ('Cy', 3)) AS v(name, id)
