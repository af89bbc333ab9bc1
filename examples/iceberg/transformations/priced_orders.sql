CREATE MATERIALIZED VIEW staging.priced_orders
USING iceberg
AS
SELECT order_id, customer_id, ordered_at, quantity * unit_price AS amount
FROM landing.orders;
