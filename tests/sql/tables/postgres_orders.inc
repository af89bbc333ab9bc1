statement ok
CREATE TABLE orders (id int, customer text, total numeric(8, 2), placed timestamptz)

statement ok
INSERT INTO orders VALUES (1, 'Ada', 10.50, '2026-01-31 23:30:00+00'), (2, 'Ada', 2.25, '2026-03-29 00:30:00+00'), (3, 'Ben', NULL, NULL), (4, NULL, 7.00, '2026-02-01 08:00:00+00')
