# The table of the examples in docs/sql.md.

statement ok
CREATE TABLE orders AS
SELECT CAST(order_id AS INT) AS order_id, customer, ordered, shipped, items,
       CAST(total AS DECIMAL(10,2)) AS total, note AS Note
FROM VALUES (1, 'Ada', DATE '2026-01-30', DATE '2026-02-02', 'x,y', 10.50, 'ref=A17'),
            (2, 'Ben', DATE '2026-01-31', NULL, 'z', 99.90, NULL),
            (3, 'Ada', DATE '2024-02-29', DATE '2024-03-01', 'x,z', 0.10, 'ref=B02')
     AS t(order_id, customer, ordered, shipped, items, total, note)
