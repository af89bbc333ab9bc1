statement ok
CREATE TEMPORARY VIEW sales AS SELECT * FROM VALUES
    (1, 'north', 2,    10D, TIMESTAMP '2026-03-01 08:05:00'),
    (2, 'north', 5,    20D, TIMESTAMP '2026-03-01 08:15:00'),
    (3, 'south', 5,    15D, TIMESTAMP '2026-03-01 08:50:00'),
    (4, 'south', NULL, 40D, TIMESTAMP '2026-03-01 09:00:00'),
    (5, 'south', 8,    25D, TIMESTAMP '2026-03-01 09:10:00')
    AS t(id, shop, qty, price, sold)
