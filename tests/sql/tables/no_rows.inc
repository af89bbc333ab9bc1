# A union with `no_rows` has an empty partition, so aggregates merge their states. It also reaches workers.

statement ok
CREATE TABLE one_row AS
SELECT 1 AS i

statement ok
CREATE TEMPORARY VIEW no_rows AS SELECT i FROM one_row WHERE random() > i
