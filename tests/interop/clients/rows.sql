-- Runs on PostgreSQL and on a gateway. Each value has a type of its own, and the second row has none of them.
CREATE SCHEMA gold;
CREATE TABLE gold.sales (
    id bigint, small smallint, customer text, day date, sold timestamp, seen timestamptz, amount numeric(12, 2), share float8,
    paid boolean, picture bytea
);
INSERT INTO gold.sales VALUES
    (1, 7, 'Ana', '2026-02-28', '2026-02-28 23:59:59.25', '2026-03-01 01:00:00+01', 12.50, 0.25, true, decode('00ff', 'hex')),
    (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL),
    (3, -7, 'it''s "Bo" ü', '1969-12-31', '1969-12-31 12:00:00', '1970-01-01 00:00:00+00', -0.01, -1.5, false, decode('', 'hex'));
CREATE TABLE gold.customers (name text, country text);
INSERT INTO gold.customers VALUES ('Ana', 'AT'), ('Cy', 'DE');
CREATE VIEW gold.paid AS SELECT id, amount FROM gold.sales WHERE paid;
COMMENT ON TABLE gold.sales IS 'all shops';
COMMENT ON COLUMN gold.sales.amount IS 'in euros';
